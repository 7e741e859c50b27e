// SPDX-License-Identifier: Apache-2.0
#include "base/brief_mutex.hpp"

#include <gtest/gtest.h>
#include <mutex>
#include <thread>
#include <vector>

namespace muster {
namespace {

TEST(BriefMutex, AdmitsOneThreadAtATimeAndWakesThoseThatSleep) {
    constexpr int threads = 4;
    constexpr int each = 20'000;
    BriefMutex mutex;
    int count = 0;
    {
        std::vector<std::jthread> all(threads);
        for (std::jthread& thread : all)
            thread = std::jthread{[&] {
                for (int i = 0; i < each; ++i) {
                    const std::scoped_lock lock{mutex};
                    const int before = count;
                    if (i % 500 == 0) std::this_thread::yield(); // longer than the others spin
                    count = before + 1;
                }
            }};
    }
    EXPECT_EQ(count, threads * each);
    ASSERT_TRUE(mutex.try_lock());
    EXPECT_FALSE(mutex.try_lock());
    mutex.unlock();
}

} // namespace
} // namespace muster
