// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/node/coordinated_shutdown.hpp> // IWYU pragma: export
