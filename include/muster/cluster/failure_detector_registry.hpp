// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/cluster/failure/failure_detector_registry.hpp> // IWYU pragma: export
