// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Generated scenarios, for the named ones that build on them.
#include "scenario.hpp"

namespace muster::sim {

/// Scenario::draw() before its last step. Scenario::named() draws the I/O loops itself.
Scenario draw_without_io_loops(std::uint64_t seed);

} // namespace muster::sim
