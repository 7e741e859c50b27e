// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: stays here until 1.0.
#include <muster/cluster/lease.hpp>             // IWYU pragma: export
#include <muster/cluster/protocol/settings.hpp> // IWYU pragma: export
#include <muster/cluster/sbr/runtime.hpp>       // IWYU pragma: export
