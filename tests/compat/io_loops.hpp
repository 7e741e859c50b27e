// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For the nodes of mixed_cluster.py, which are also built against 0.6.0.
#include <cstdlib>
#include <string>

/// Sets TcpTransportOptions::io_loops from the variable IO_LOOPS, if the release has that setting.
template <class Options>
void set_io_loops_from_environment(Options& options) {
    if constexpr (requires { options.io_loops; }) {
        if (const char* const count = std::getenv("IO_LOOPS")) options.io_loops = std::stoul(count);
    }
}
