// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <cstddef>

namespace muster::test {

/// How many I/O loops each transport gets in the second run (io_loops_switch.cpp); 0 in the first.
std::size_t forced_io_loops();

} // namespace muster::test
