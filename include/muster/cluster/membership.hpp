// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/cluster/compat/membership.hpp> // IWYU pragma: export
#include <muster/cluster/protocol/settings.hpp> // IWYU pragma: export
#include <muster/cluster/state/membership.hpp>  // IWYU pragma: export
