// SPDX-License-Identifier: Apache-2.0
/// A leave waits for the readers of typed subscriptions, and for no subscription that has none.
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::test::leaving_readers {
namespace {

using namespace std::chrono_literals;
using boost::asio::awaitable;

struct Tick {
    static constexpr auto manifest = "tick";
    long number = 0;
};

struct Recorder : Actor<Recorder, Tick> {
    explicit Recorder(long* shared) : recorded(shared) {}
    void on(Tick /*tick*/) const { ++*recorded; }
    long* recorded;
};

/// Node 0 publishes, and node 1 reads and leaves.
class LeavingReaders : public testing::Test {
protected:
    /// Of a node that has nothing to wait for.
    static constexpr std::chrono::seconds idle_leave_max{2};

    LeavingReaders() { kit.advance(1s); }
    sim::Runtime& loop() { return *kit.world()[1].runtime; }

    awaitable<void> read(std::chrono::milliseconds call_time, long count) {
        for (long i = 0; i < count; ++i) {
            const result<Tick> tick = co_await ticks.next();
            if (!tick) break;
            auto pause = loop().sleep_for(call_time);
            if (const result<void> slept = co_await std::move(pause); !slept) break;
            ++handled;
            if (recorders) static_cast<void>(recorders->tell("r", *tick));
        }
    }
    awaitable<void> read_both(const TopicSubscription<Tick>& others,
                              std::chrono::milliseconds call_time = 20ms) {
        while (true) {
            auto both = next_of({}, ticks, others);
            const auto next = co_await std::move(both);
            if (!next || !std::visit([](const result<Tick>& tick) { return tick.has_value(); }, *next)) break;
            auto pause = loop().sleep_for(call_time);
            if (const result<void> slept = co_await std::move(pause); !slept) break;
            ++handled;
        }
    }
    void spawn(awaitable<void> reader) {
        boost::asio::co_spawn(loop().executor(), std::move(reader), boost::asio::detached);
        kit.advance(1s);
    }
    void publish(long count, std::string_view topic = "ticks") {
        for (long i = 0; i < count; ++i)
            ASSERT_EQ(kit.on(0, topics).publish_value(topic, Tick{i}).value().queued, 1U);
        kit.advance(100ms);
    }
    result<void> leave() {
        const Instant began = kit.world().now();
        const auto left = std::make_shared<result<void>>(Error{Errc::cancelled, "leave", "it has not ended"});
        kit.world()[1].node->async_leave([left](const result<void>& outcome) { *left = outcome; });
        kit.world().run_until([&] { return !kit.world()[1].running(); }, 300s);
        leave_time = kit.world().now() - began;
        return *left;
    }

    long handled = 0;
    long recorded = 0;
    Duration leave_time{};
    sim::EntityKit kit;
    sim::EntityKit::PerNode<Topics> topics =
        kit.on_each_node([](Node& node) { return Topics::start(node).value(); });
    TopicSubscription<Tick> ticks = kit.on(1, topics).subscribe<Tick>("ticks").value();
    std::optional<ActorsRef<Recorder>> recorders;
};

TEST_F(LeavingReaders, FinishTheirBacklog) {
    spawn(read(20ms, 1000));
    publish(900);
    EXPECT_TRUE(leave());
    EXPECT_EQ(handled, 900);
    EXPECT_LT(leave_time, 900 * 20ms + idle_leave_max);
}

TEST_F(LeavingReaders, MayTakeSecondsForEachMessage) {
    spawn(read(4s, 1000));
    publish(4);
    EXPECT_TRUE(leave());
    EXPECT_EQ(handled, 4);
}

TEST_F(LeavingReaders, FinishTheBacklogsOfSeveralSubscriptions) {
    const auto others = kit.on(1, topics).subscribe<Tick>("others").value();
    spawn(read_both(others));
    publish(200);
    publish(300, "others");
    EXPECT_TRUE(leave());
    EXPECT_EQ(handled, 500);
}

TEST_F(LeavingReaders, KeepTheBacklogOfOneSubscriptionWhileTheyWorkOnAnother) {
    const auto others = kit.on(1, topics).subscribe<Tick>("others").value();
    spawn(read_both(others, 3s));
    publish(1);
    publish(3, "others");
    EXPECT_TRUE(leave());
    EXPECT_EQ(handled, 4);
}

TEST_F(LeavingReaders, StillReachEntities) {
    const auto started = kit.on_each_node([this](Node& node) {
        return Actors<Recorder>::start(node, {.name = "recorders", .count = 6}, &recorded).value();
    });
    recorders = kit.on(1, started).ref();
    spawn(read(20ms, 1000));
    publish(400);
    EXPECT_TRUE(leave());
    EXPECT_EQ(recorded, 400);
}

TEST_F(LeavingReaders, ThatStallFailTheLeaveWithTheNumberOfUnreadMessages) {
    publish(10);
    spawn(read(1h, 1000));
    const result<void> left = leave();
    ASSERT_FALSE(left);
    EXPECT_THAT(left.error().message(), testing::HasSubstr("9 messages"));
    EXPECT_LT(leave_time, 5s + idle_leave_max);
}

TEST_F(LeavingReaders, ASubscriptionThatWasNeverReadNeitherDelaysNorFailsALeave) {
    publish(10);
    EXPECT_TRUE(leave());
    EXPECT_LT(leave_time, idle_leave_max);
}

TEST_F(LeavingReaders, OneThatHasEndedEarlierNeitherDelaysNorFailsALeave) {
    spawn(read(1ms, 3));
    publish(10);
    kit.advance(10s);
    EXPECT_TRUE(leave());
    EXPECT_LT(leave_time, idle_leave_max);
}

TEST_F(LeavingReaders, OneThatHasJustEndedWithNothingLeftFailsNoLeave) {
    spawn(read(1ms, 1));
    publish(1);
    publish(10);
    EXPECT_TRUE(leave());
    EXPECT_EQ(handled, 1);
}

TEST_F(LeavingReaders, OneThatWasJustCancelledFailsNoLeave) {
    boost::asio::cancellation_signal stop;
    ticks.async_next({}, boost::asio::bind_cancellation_slot(stop.slot(), [](const result<Tick>&) {}));
    stop.emit(boost::asio::cancellation_type::terminal);
    publish(10);
    EXPECT_TRUE(leave());
    EXPECT_LT(leave_time, idle_leave_max);
}

} // namespace
} // namespace muster::test::leaving_readers
