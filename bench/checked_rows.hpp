// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Makes a row of Google Benchmark fail if its work was skipped. SkipWithError() would leave the exit status
/// 0.
#include <benchmark/benchmark.h>
#include <cstdlib>
#include <iostream>
#include <source_location>

namespace muster::bench {

/// Ends the process with status 1, and names the caller's line.
inline void require(bool is_done, std::source_location where = std::source_location::current()) {
    if (is_done) return;
    std::cerr << where.file_name() << ':' << where.line() << ": the benchmark did not do its work\n";
    std::exit(1);
}

/// Times `work`, which returns whether it had the expected result.
template <class Work>
void repeat(benchmark::State& state, Work work,
            std::source_location where = std::source_location::current()) {
    while (state.KeepRunning()) {
        require(work(), where);
        benchmark::ClobberMemory();
    }
}

} // namespace muster::bench
