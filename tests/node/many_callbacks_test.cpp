// SPDX-License-Identifier: Apache-2.0
/// One event that is due to many callbacks, or many events that are due to a slow one.
#include "sim/world/runner/iteration_watch.hpp"
#include "world.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

class ManyCallbacks : public testing::Test {
protected:
    static constexpr std::size_t many = 1000;
    static constexpr Duration cost = 2ms;

    void SetUp() override {
        for (std::size_t node = 0; node < 3; ++node) world.add_host();
        for (std::size_t node = 0; node < 3; ++node) world.start(node);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        const auto keep = [this](const Delivery& ask) { unanswered.push_back(ask.responder()); };
        registrations.push_back(world[2].daemon().receive("/user/mute", keep).value());
    }
    ClusterDaemonHandle& node() { return world[0].daemon(); }
    ActorAddress mute() { return ActorAddress::of(world[2].address(), "/user/mute").value(); }
    void work() {
        world[0].runtime->spend(cost);
        ++calls;
    }
    [[nodiscard]] bool all_are_called() {
        return world.run_until([&] { return calls == many; }, 200s);
    }
    void ask_many(std::chrono::milliseconds timeout, Errc expected) {
        for (std::size_t i = 0; i < many; ++i)
            node().async_ask(mute(), text(""), timeout, [this, expected](const result<Answer>& reply) {
                EXPECT_EQ(reply.error(), expected);
                work();
            });
    }
    /// Appends the updates of node 1 to `seen`.
    void observe(std::vector<int>& seen, Duration each) {
        registrations.push_back(node().on_metadata([this, &seen, each](const MetadataChanged& event) {
            world[0].runtime->spend(each);
            if (event.metadata.empty()) return;
            EXPECT_TRUE(node().events().state()->latest().has_member(event.member));
            seen.push_back(std::stoi(event.metadata.at("n")));
        }));
    }
    void update(int count, Duration interval) {
        for (int n = 1; n <= count; ++n) {
            ASSERT_TRUE(world[1].daemon().set_metadata({{"n", std::to_string(n)}}));
            world.network.run_for(interval);
        }
    }

    std::size_t calls = 0;
    std::vector<int> slow;
    std::vector<int> quick;
    sim::IterationWatch iterations;
    World world;
    std::vector<Responder> unanswered;
    std::vector<Registration> registrations;
};

TEST_F(ManyCallbacks, ALaggingMetadataObserverSkipsToTheNewestStateAndAQuickOneMissesNone) {
    observe(slow, 30ms);
    observe(quick, {});
    update(300, 10ms);
    world.network.run_for(300ms);
    ASSERT_LT(slow.size(), 150U);
    EXPECT_TRUE(std::ranges::is_sorted(slow));
    EXPECT_EQ(slow.back(), 300);
    EXPECT_EQ(world[0].runtime->metrics().value("node.metadata.events.skipped"), 300 - std::ssize(slow));
    EXPECT_EQ(quick.size(), 300U);
    EXPECT_LE(iterations.longest_span(), 30ms);
}

TEST_F(ManyCallbacks, QuickMetadataObserversCatchUpAfterAPauseOfTheProcess) {
    const auto observe_and_pause_once = [this](std::vector<int>& seen, Duration pause) {
        registrations.push_back(node().on_metadata([this, &seen, pause](const MetadataChanged& event) {
            seen.push_back(std::stoi(event.metadata.at("n")));
            if (seen.size() == 10) world[0].runtime->spend(pause);
        }));
    };
    // The long pause falls between two batches of the first observer, and into a batch of the second.
    std::vector<int> first;
    std::vector<int> second;
    observe_and_pause_once(first, 1ms);
    observe_and_pause_once(second, 150ms);
    update(1, 1s);
    update(100, {});
    world.network.run_for(1s);
    EXPECT_EQ(first.size(), 100U);
    EXPECT_EQ(second.size(), 100U);
    EXPECT_EQ(world[0].runtime->metrics().value("node.metadata.events.skipped"), 0);
    registrations.clear();
}

TEST_F(ManyCallbacks, AMetadataObserverWithABacklogGetsALeaversLastUpdateBeforeItsRemoval) {
    observe(slow, 900us);
    update(1, 1s);
    update(100, {});
    world[1].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return node().snapshot().members().size() == 2; }));
    world.network.run_for(1s);
    EXPECT_EQ(slow.back(), 100);
}

TEST_F(ManyCallbacks, TimersThatAreDueTogetherRunInSlicesAndInOrder) {
    for (std::size_t i = 0; i < many; ++i)
        registrations.push_back(node().call_after(1s, [this, i] {
            EXPECT_EQ(calls, i);
            work();
            node().call_after(1h, [] {}).detach(); // which must not start another slice
        }));
    ASSERT_TRUE(all_are_called());
    EXPECT_LE(iterations.longest_span(), cost);
}

TEST_F(ManyCallbacks, TheWatchesOfARemovedMemberEndInSlices) {
    for (std::size_t i = 0; i < many; ++i)
        registrations.push_back(node().watch(mute(), [this](ActorFate) { work(); }));
    world.network.run_for(1s);
    world[2].kill();
    ASSERT_TRUE(all_are_called());
    EXPECT_LE(iterations.longest_span(), cost);
}

TEST_F(ManyCallbacks, AsksThatTimeOutTogetherFailInBatches) {
    ask_many(1s, Errc::timed_out);
    world.network.run_for(500ms);
    const sim::IterationWatch after_delivery;
    ASSERT_TRUE(all_are_called());
    EXPECT_LT(after_delivery.most_calls(), many / 5);
}

TEST_F(ManyCallbacks, TheAsksToACrashedMemberFailInBatches) {
    ask_many(1h, Errc::reset);
    world.network.run_for(1s);
    const sim::IterationWatch after_crash;
    world[2].kill();
    ASSERT_TRUE(all_are_called());
    EXPECT_LT(after_crash.most_calls(), many / 5);
}

TEST_F(ManyCallbacks, TheSimulatorReportsAnIterationThatGoesOnCalling) {
    const auto violation_of = [this](std::size_t count, Duration each) {
        const sim::IterationWatch watch;
        world[0].runtime->post([this, count, each] {
            for (std::size_t i = 0; i < count; ++i) {
                net::note_application_call();
                world[0].runtime->spend(each);
            }
        });
        world.network.run_for(1s);
        return watch.violation().value_or("");
    };
    EXPECT_EQ(violation_of(100, 1ms), "");
    EXPECT_THAT(violation_of(200, 1ms), testing::HasSubstr("150 of them after 50 ms"));
    EXPECT_THAT(violation_of(40'000, {}), testing::HasSubstr("40000 application calls"));
}

} // namespace
} // namespace muster::test
