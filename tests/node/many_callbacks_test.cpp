// SPDX-License-Identifier: Apache-2.0
/// One event that is due to many callbacks, or many events that are due to a slow one.
#include "../simulation/runner/iteration_watch.hpp"
#include "node/metadata/observer_queue.hpp"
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
    update(900, 10ms);
    world.network.run_for(metadata::ObserverQueue::lag_max + 300ms);
    ASSERT_LT(slow.size(), 450U);
    EXPECT_TRUE(std::ranges::is_sorted(slow));
    EXPECT_EQ(slow.back(), 900);
    EXPECT_EQ(world[0].runtime->metrics().value("node.metadata.events.skipped"), 900 - std::ssize(slow));
    EXPECT_EQ(quick.size(), 900U);
    EXPECT_LE(iterations.longest_span(), 30ms);
}

TEST_F(ManyCallbacks, AMetadataObserverThatIsSlowNowAndThenMissesNoUpdate) {
    registrations.push_back(node().on_metadata([this](const MetadataChanged& event) {
        slow.push_back(std::stoi(event.metadata.at("n")));
        const bool is_slow = slow.size() == 50 || slow.size() == 53 || slow.size() == 56;
        world[0].runtime->spend(is_slow ? 300ms : 1ms);
    }));
    update(300, 10ms);
    world.network.run_for(1s);
    EXPECT_EQ(slow.size(), 300U);
    registrations.clear();
}

TEST(WaitingMetadata, IsMergedOnlyAtItsLimitOfMemory) {
    constexpr std::size_t value_bytes = 1000;
    constexpr std::size_t values_max = metadata::ObserverQueue::bytes_max / value_bytes;
    metadata::ObserverQueue queue;
    const auto push = [&queue](std::size_t count, char letter) {
        const std::string state = "k=" + std::string(value_bytes, letter) + "\n";
        const metadata::MemberState change{{}, state};
        for (std::size_t i = 0; i < count; ++i) queue.push({&change, 1}, Instant{});
    };
    for (int round = 0; round < 2; ++round) { // what has left the queue counts no longer
        push(values_max / 2, 'a');
        EXPECT_EQ(queue.take_skipped(), 0U);
        push(values_max / 2, 'b');
        const std::uint64_t skipped = queue.take_skipped();
        EXPECT_GT(skipped, values_max / 2);

        std::size_t reported = 0;
        for (; !queue.is_empty(); ++reported) ASSERT_TRUE(queue.pop().state.starts_with("k=b"));
        EXPECT_EQ(reported + skipped, values_max / 2 * 2);
    }
}

class FirstMetadataReport : public ManyCallbacks {
protected:
    /// How many members an observer has got when a later call_after(0) runs, and when a later post does.
    std::vector<std::size_t> reported_to_later_calls(Duration each) {
        for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(world[i].daemon().set_metadata({{"n", "1"}}));
        world.network.run_for(3s);

        std::vector<std::size_t> reported;
        observe(slow, each);
        registrations.push_back(node().call_after(0ms, [&] { reported.push_back(slow.size()); }));
        world[0].runtime->post([&] { reported.push_back(slow.size()); });
        world.network.run_for(3s);
        EXPECT_EQ(slow.size(), 3U);
        return reported;
    }
};

TEST_F(FirstMetadataReport, HasEveryMemberBeforeLaterCallsRun) {
    EXPECT_THAT(reported_to_later_calls(200ms), testing::ElementsAre(3U, 3U));
}

TEST_F(FirstMetadataReport, GivesUpTheLoopAfterASecond) {
    EXPECT_THAT(reported_to_later_calls(1100ms), testing::Contains(testing::Lt(3U)));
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
    observe_and_pause_once(second, metadata::ObserverQueue::lag_max + 50ms);
    update(1, 1s);
    update(100, {});
    world.network.run_for(metadata::ObserverQueue::lag_max + 1s);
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

TEST_F(ManyCallbacks, AMetadataObserverWithASmallBacklogGetsEveryUpdateOfALeaver) {
    observe(slow, 900us);
    update(1, 1s);
    update(50, {});
    world[1].daemon().leave();
    std::size_t before_removal = 0;
    ASSERT_TRUE(world.run_until([&] {
        if (node().snapshot().members().size() == 2) return true;
        before_removal = slow.size();
        return false;
    }));
    world.network.run_for(1s);
    EXPECT_LT(before_removal, 48U) << "there was a backlog";
    EXPECT_EQ(slow.size(), 50U);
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

TEST_F(ManyCallbacks, MembershipEventsDoNotLengthenAnIterationThatHasRunLong) {
    auto& runtime = *world[0].runtime;
    bool has_timer_run = false;
    std::optional<bool> came_after_timer;
    world.network.run_for(5s);
    const auto subscription = node().events().subscribe([&](const ClusterEvent&) {
        if (!came_after_timer) came_after_timer = has_timer_run;
    });
    world.network.run_for(1ms);
    came_after_timer.reset();
    runtime.post([&] {
        runtime.schedule(runtime.monotonic_now(), [&] { has_timer_run = true; });
        runtime.spend(30ms);
        node().leave();
    });
    world.network.run_for(1s);
    EXPECT_EQ(came_after_timer, true);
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
