// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reports a test that the host forbids. tests/checks/run_tests.py counts it neither as passed nor as failed.
#include <gtest/gtest.h>
#include <iostream>
#include <string>
#include <string_view>

namespace muster::test {

/// What the host lacks, with its cure. Each value repeats one of tests/checks/not_run.py.
class NotRun {
public:
    static NotRun another_user() { return {"another-user", "run as root"}; }
    static NotRun descriptors() { return {"descriptors", "raise the hard limit of open files, ulimit -Hn"}; }
    static NotRun ipv6() { return {"ipv6", "enable IPv6 on the loopback interface"}; }
    static NotRun netns() { return {"netns", "run as root, outside a container or in a privileged one"}; }
    static NotRun pidfd() { return {"pidfd", "use Linux 6.5 or later"}; }
    static NotRun scheduling() {
        return {"scheduling", "run where SCHED_BATCH and CPU affinity are allowed"};
    }
    static NotRun seccomp() { return {"seccomp", "run outside a container, on a kernel with seccomp"}; }
    static NotRun uring() { return {"uring", "use a recent kernel that allows io_uring"}; }

    /// Marks the running test as skipped. It should then return.
    void report(std::string_view detail) const {
        const auto* const running = ::testing::UnitTest::GetInstance()->current_test_info();
        report_for(std::string{running->test_suite_name()} + "." + running->name(), detail);
        GTEST_SKIP();
    }

    /// Reports tests that are not instantiated on this host.
    void report_for(std::string_view tests, std::string_view detail) const {
        std::cout << "not run: " << tests << " (" << cause_ << ": " << detail << "; " << cure_ << ")\n";
    }

private:
    NotRun(std::string_view cause, std::string_view cure) : cause_(cause), cure_(cure) {}

    std::string_view cause_;
    std::string_view cure_;
};

} // namespace muster::test
