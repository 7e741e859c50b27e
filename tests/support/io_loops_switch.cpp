// SPDX-License-Identifier: Apache-2.0
/// Runs a test program with I/O loops or fair queues, without compiling it again (test-suite.md, I/O loops).
///
/// The linker sends every call of TcpClusterTransport::listen() here (--wrap), including those of the
/// library, so no fixture can be forgotten. Without the variables below, nothing changes.
///
///     MUSTER_TEST_IO_LOOPS=N             a transport that asks for no loops gets N
///     MUSTER_TEST_IO_LOOPS_RECORD=FILE   gets the current test's name for each transport that has loops
///     MUSTER_TEST_FAIR_QUEUES=1          a transport gets fair-queues, unless its test is a listed exception
///     MUSTER_TEST_BOUNDED_BACKLOGS=1     such a transport also gets bounded-backlogs, likewise
#include "io_loops_switch.hpp"

#include "fair_queues_exceptions.hpp"
#include <algorithm>
#include <cstdlib>
#include <fnmatch.h>
#include <fstream>
#include <gtest/gtest.h>
#include <muster/metrics.hpp>
#include <muster/net/runtime.hpp>
#include <muster/transport/tcp.hpp>
#include <string>
#include <string_view>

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

bool is_forced(const char* variable, std::span<const char* const> exceptions) {
    const char* const value = std::getenv(variable);
    if (value == nullptr || std::string_view{value} != "1") return false;
    const std::string name = current_test_name();
    return std::ranges::none_of(exceptions,
                                [&](const char* pattern) { return fnmatch(pattern, name.c_str(), 0) == 0; });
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

bool has_forced_fair_queues() { return is_forced("MUSTER_TEST_FAIR_QUEUES", fair_queues_exceptions); }

ListenResult listen_with_io_loops(net::Runtime& runtime, TcpTransportOptions options) {
    const char* const record = std::getenv("MUSTER_TEST_IO_LOOPS_RECORD");
    // A decorator is promised the Runtime's thread. The other nodes of its test still get loops.
    if (options.io_loops == 0 && !options.decorate_connection) options.io_loops = forced_io_loops();
    if (has_forced_fair_queues()) options.fair_queues = true;
    if (has_forced_fair_queues() && is_forced("MUSTER_TEST_BOUNDED_BACKLOGS", bounded_backlogs_exceptions))
        options.bounded_backlogs = true;

    ListenResult transport = real_listen(runtime, std::move(options));
    if (transport && record != nullptr && has_io_loops(runtime)) record_current_test(record);
    return transport;
}

} // namespace muster::test
