// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/cluster/state/gossip.hpp> // IWYU pragma: export
