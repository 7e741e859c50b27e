// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <cstddef>

namespace muster::test {

/// How many I/O loops each transport gets in the second run (io_loops_switch.cpp); 0 in the first.
std::size_t forced_io_loops();
/// Whether each transport of the current test gets fair-queues, whatever the test asks for.
bool has_forced_fair_queues();

} // namespace muster::test
