// SPDX-License-Identifier: Apache-2.0
/// Runs a test program with I/O loops, without compiling it again (test-suite.md, I/O loops).
///
/// The linker sends every call of TcpClusterTransport::listen() here (--wrap), including those of the
/// library, so no fixture can be forgotten. Without the variables below, nothing changes.
///
///     MUSTER_TEST_IO_LOOPS=N             a transport that asks for no loops gets N
///     MUSTER_TEST_IO_LOOPS_RECORD=FILE   gets the current test's name for each transport that has loops
#include "io_loops_switch.hpp"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>
#include <muster/metrics.hpp>
#include <muster/net/runtime.hpp>
#include <muster/transport/tcp.hpp>
#include <string>

namespace muster::test {

using ListenResult = result<std::unique_ptr<TcpClusterTransport>>;

ListenResult real_listen(net::Runtime& runtime,
                         TcpTransportOptions options) asm("__real_" MUSTER_LISTEN_SYMBOL);
ListenResult listen_with_io_loops(net::Runtime& runtime,
                                  TcpTransportOptions options) asm("__wrap_" MUSTER_LISTEN_SYMBOL);

namespace {

/// Only a transport that has started its I/O loops registers this counter.
bool has_io_loops(net::Runtime& runtime) {
    return std::ranges::any_of(runtime.metrics().snapshot(), [](const MetricValue& metric) {
        return metric.name == "transport.io_loops.commands.dropped";
    });
}

/// Empty outside a test.
std::string current_test_name() {
    const testing::TestInfo* const test = testing::UnitTest::GetInstance()->current_test_info();
    return test == nullptr ? std::string{} : std::string{test->test_suite_name()} + '.' + test->name();
}

void record_current_test(const char* file) {
    const std::string name = current_test_name();
    // One write, because all programs append to one file.
    if (!name.empty()) std::ofstream{file, std::ios::app} << name + '\n';
}

} // namespace

std::size_t forced_io_loops() {
    const char* const count = std::getenv("MUSTER_TEST_IO_LOOPS");
    return count == nullptr ? 0 : std::stoul(count);
}

ListenResult listen_with_io_loops(net::Runtime& runtime, TcpTransportOptions options) {
    const char* const record = std::getenv("MUSTER_TEST_IO_LOOPS_RECORD");
    // A decorator is promised the Runtime's thread. The other nodes of its test still get loops.
    if (options.io_loops == 0 && !options.decorate_connection) options.io_loops = forced_io_loops();

    ListenResult transport = real_listen(runtime, std::move(options));
    if (transport && record != nullptr && has_io_loops(runtime)) record_current_test(record);
    return transport;
}

} // namespace muster::test
