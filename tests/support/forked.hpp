// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Child processes for tests of signals, forks and restarts.
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <functional>
#include <gtest/gtest.h>
#include <string>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>

namespace muster::test {

/// False if `condition` does not hold within a time that no machine needs.
inline bool comes_true(const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{30};
    for (; !condition(); std::this_thread::sleep_for(std::chrono::milliseconds{1}))
        if (std::chrono::steady_clock::now() > deadline) return false;
    return true;
}

/// The child exits with the result of `body`. It writes no core, and ends after two minutes at the latest.
inline pid_t fork_child(const std::function<int()>& body) {
    const pid_t child = ::fork();
    if (child < 0) std::abort();
    if (child != 0) return child;
    const rlimit no_core{};
    ::setrlimit(RLIMIT_CORE, &no_core);
    ::alarm(120);
    ::_exit(body());
}

/// Reaps `child`. Returns its exit code, the negative number of its signal, or -SIGKILL if it hangs.
inline int end_of(pid_t child) {
    int status = 0;
    if (!comes_true([&] { return ::waitpid(child, &status, WNOHANG) == child; })) {
        ::kill(child, SIGKILL);
        ::waitpid(child, &status, 0);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

inline void kill_and_reap(pid_t child) {
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
}

[[noreturn]] inline int sleep_until_killed() {
    for (;;) ::pause();
}

/// A number that a process shares with the children that it forks later. It starts at 0.
class SharedNumber {
public:
    SharedNumber()
        : number_(::new(::mmap(nullptr, sizeof(std::atomic<int>), PROT_READ | PROT_WRITE,
                               MAP_SHARED | MAP_ANONYMOUS, -1, 0)) std::atomic<int>{0}) {}
    ~SharedNumber() { ::munmap(number_, sizeof *number_); }
    SharedNumber(const SharedNumber&) = delete;
    SharedNumber& operator=(const SharedNumber&) = delete;

    void set(int number) const { *number_ = number; }
    /// Waits until it is set; 0 if that does not happen.
    int await() const {
        comes_true([this] { return *number_ != 0; });
        return *number_;
    }

private:
    std::atomic<int>* number_;
};

/// In a scenario of expect_in_new_process(), where GoogleTest reports nothing: ends it unless `holds`.
inline void demand(bool holds, const char* what) {
    if (holds) return;
    std::fprintf(stderr, "expected that %s\n", what);
    ::_exit(1);
}

/// Runs `scenario` in a process that has no thread from an earlier test, and that inherits the orphans of its
/// children. The standard error of them all must match `said`.
inline void expect_in_new_process(const std::function<void()>& scenario, const char* said = "") {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto run = [&] {
        ::prctl(PR_SET_CHILD_SUBREAPER, 1);
        scenario();
        ::_exit(0);
    };
    EXPECT_EXIT(run(), ::testing::ExitedWithCode(0), said);
}

} // namespace muster::test
