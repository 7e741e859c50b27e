// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/cluster/lease.hpp>             // IWYU pragma: export
#include <muster/cluster/protocol/settings.hpp> // IWYU pragma: export
#include <muster/cluster/sbr/runtime.hpp>       // IWYU pragma: export
