// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/cluster/failure/phi_accrual.hpp> // IWYU pragma: export
