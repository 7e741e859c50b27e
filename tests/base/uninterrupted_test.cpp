// SPDX-License-Identifier: Apache-2.0
#include "base/uninterrupted.hpp"

#include <csignal>
#include <gtest/gtest.h>
#include <pthread.h>
#include <thread>

namespace muster {
namespace {

TEST(Uninterrupted, RepeatsACallOnlyAfterEintr) {
    int calls = 0;
    const auto fails = [&calls] {
        errno = ++calls < 3 ? EINTR : EIO;
        return -1;
    };
    EXPECT_EQ(uninterrupted(fails), -1);
    EXPECT_EQ(calls, 3);
}

TEST(Uninterrupted, APollLastsItsWholeTimeoutUnderSignals) {
    struct sigaction nothing {};
    struct sigaction before {};
    nothing.sa_handler = [](int) {};
    ::sigaction(SIGURG, &nothing, &before);
    {
        const std::jthread profiler{[waiter = pthread_self()](const std::stop_token& stop) {
            for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds{1}))
                pthread_kill(waiter, SIGURG);
        }};
        constexpr std::chrono::milliseconds timeout{50};
        const auto began = std::chrono::steady_clock::now();
        pollfd never{-1, POLLIN, 0};
        EXPECT_EQ(poll_uninterrupted(never, timeout), 0);
        EXPECT_GE(std::chrono::steady_clock::now() - began, timeout);
    }
    ::sigaction(SIGURG, &before, nullptr);
}

} // namespace
} // namespace muster
