// SPDX-License-Identifier: Apache-2.0
// A published state sorts its members at the first query, which several threads may make at once.
#include "../cluster/sample.hpp"

#include <gtest/gtest.h>
#include <latch>
#include <muster/cluster/state/questions.hpp>
#include <thread>
#include <vector>

namespace muster {
namespace {

TEST(MembershipThreads, AllGetTheSameListsFromANewState) {
    constexpr int readers = 4;
    const Gossip gossip =
        sample::gossip({sample::member("a", MemberStatus::Up, 2), sample::member("b", MemberStatus::Up, 1),
                        sample::member("c", MemberStatus::WeaklyUp)});
    for (int round = 0; round < 100; ++round) {
        const MembershipState state = sample::state("a", gossip);
        std::latch start{readers};
        std::vector<std::jthread> threads(readers);
        for (std::jthread& thread : threads)
            thread = std::jthread{[&] {
                start.arrive_and_wait();
                EXPECT_EQ(sample::hosts(available_by_age(state)), (sample::Names{"b", "a", "c"}));
                EXPECT_EQ(sample::hosts(up_by_age(MembershipState{state})), (sample::Names{"b", "a"}));
            }};
    }
}

} // namespace
} // namespace muster
