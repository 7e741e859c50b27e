// SPDX-License-Identifier: Apache-2.0
/// Shards with so many keys that they end and begin in batches, and what may happen between two of those.
#include "../simulation/runner/iteration_watch.hpp"
#include "actors/probe_nodes.hpp"
#include "entity_fixture.hpp"
#include "group_fixture.hpp"
#include <boost/asio/this_coro.hpp>

namespace muster::test {
namespace {

/// Node 1 has all shards, and node 2 gets them when it leaves.
class LargeMoves : public ProbeNodes {
protected:
    LargeMoves() {
        options.count = 1;
        options.placement = ShardPlacement::Sticky;
        options.idle_timeout.reset();
        scripts.on_stop = [this](Probe& self, StopReason) -> awaitable<void> {
            spend(self.node, stop_cost);
            co_return;
        };
    }
    void spend(std::size_t node, Duration cost) {
        (workers == 0 ? *world[node].runtime
                      : dynamic_cast<sim::Runtime&>(*world[node].daemon().workers()[0]))
            .spend(cost);
    }
    /// Returns how many keys have replied `expected`.
    template <class Message>
    std::size_t ask_all(const Message& message, std::string_view expected) {
        std::vector<Outcome> outcomes(keys);
        for (std::size_t key = 0; key < keys; ++key) outcomes[key] = send(std::to_string(key), message);
        return std::ranges::count_if(outcomes, [&](const Outcome& outcome) {
            const auto reply = await(outcome);
            return reply && *reply == expected;
        });
    }
    void fill(std::size_t count) {
        keys = count;
        form(2);
        ASSERT_EQ(ask_all(with<Add>("x"), "x"), keys);
    }
    std::size_t kept_states() { return ask_all(with<Add>(""), "x"); }
    void leave_until_some_have_stopped() {
        world[1].daemon().leave();
        ASSERT_TRUE(world.run_until([&] { return scripts.stops.size() >= 10; }));
        ASSERT_LT(scripts.stops.size(), keys / 2);
    }
    std::size_t stopped_once_as(StopReason reason) const {
        return std::ranges::count_if(scripts.stops,
                                     [&](const auto& one) { return one.second == std::vector{reason}; });
    }
    std::size_t living() const {
        return std::ranges::count_if(scripts.living, [](const auto& one) { return one.second != 0; });
    }

    std::size_t keys = 0;
    Duration stop_cost = 100us;
};

TEST_F(LargeMoves, AnIterationStopsABoundedNumberOfKeysEvenIfTheyTakeNoTime) {
    stop_cost = {};
    fill(3000);
    const sim::IterationWatch iterations;
    ASSERT_TRUE(leave(1));
    EXPECT_LT(iterations.most_calls(), 2 * net::TimeBudget::steps_max + 50); // on_stop, and the saving
    EXPECT_EQ(kept_states(), keys);
}

TEST_F(LargeMoves, AnEndThatMakesProgressMayOutlastTheCallTimeout) {
    workers = 1;
    stop_cost = 30ms;
    fill(1000);
    const sim::IterationWatch iterations;
    ASSERT_TRUE(leave(1));
    EXPECT_LE(iterations.longest_span(), stop_cost);
    EXPECT_EQ(kept_states(), keys);
}

TEST_F(LargeMoves, AWorkerThatIsStuckBetweenSlicesLosesItsShardAndKeepsNoEntity) {
    workers = 1;
    fill(1000);
    leave_until_some_have_stopped();
    spend(1, 10'500ms);
    run_for(11s);
    EXPECT_THAT(logged("sharding.end.failed"), HasSubstr("call_timeout"));
    EXPECT_LT(scripts.stops.size(), keys / 2);
    EXPECT_EQ(living(), 0U);
}

TEST_F(LargeMoves, OnlyTwoLargeShardsPauseAtOnceHoweverLongTheyTake) {
    options.count = 5;
    fill(15'000);
    world[1].daemon().leave();
    std::size_t most_paused = 0;
    ASSERT_TRUE(world.run_until([&] {
        std::size_t paused = 0;
        for (std::size_t shard = 0; shard < options.count; ++shard)
            paused += types.at(1).group().runs(shard) || types.at(2).group().runs(shard) ? 0 : 1;
        most_paused = std::max(most_paused, paused);
        return scripts.stops.size() >= 2500;
    }));
    EXPECT_EQ(most_paused, 2U);
}

TEST_F(LargeMoves, AHostWhoseWorkerIsNeverIdleHandsOverBeforeItsLeaveTimesOut) {
    workers = 1;
    stop_cost = 1ms;
    fill(4000);
    net::Runtime& worker = *world[1].daemon().workers()[0];
    std::function<void()> other_work = [&] {
        if (scripts.stops.size() == keys || world[1].stopped) return;
        spend(1, 20ms);
        worker.schedule(worker.monotonic_now(), other_work);
    };
    worker.post(other_work);
    EXPECT_TRUE(leave(1));
    EXPECT_EQ(kept_states(), keys);
}

TEST_F(LargeMoves, AHaltBetweenSlicesStopsTheOtherKeysForGood) {
    stop_cost = 10ms;
    fill(300);
    leave_until_some_have_stopped();
    world[2].daemon().leave();
    world[0].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }));
    EXPECT_GT(stopped_once_as(StopReason::Shutdown), 0U);
    EXPECT_EQ(stopped_once_as(StopReason::Moved) + stopped_once_as(StopReason::Shutdown), keys);
    EXPECT_EQ(living(), 0U);
}

TEST_F(LargeMoves, KeysThatMeetALostLeaseStopOnlyWhenItReturns) {
    tolerate_failures_for(1min);
    stop_cost = 30ms;
    fill(500);
    const OwnershipLease lease{world[1].daemon()};
    leave_until_some_have_stopped();
    isolate(1);
    ASSERT_TRUE(world.run_until([&] { return !lease.is_valid(); }));
    const std::size_t stopped = scripts.stops.size();
    run_for(100ms);
    EXPECT_EQ(scripts.stops.size(), stopped);
    EXPECT_GT(total("sharding.keys.lent"), 0);
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }));
    EXPECT_EQ(kept_states(), keys);
}

TEST_F(LargeMoves, TheTypeMayBeDestroyedBetweenSlices) {
    fill(300);
    leave_until_some_have_stopped();
    types.erase(1);
    EXPECT_EQ(living(), 0U);
    run_for(1s);
    EXPECT_LT(scripts.stops.size(), keys / 2);
}

TEST_F(LargeMoves, KeysThatWereLentByAnySliceReturnWithTheirStates) {
    scripts.on_stop = [](Probe& self, StopReason) -> awaitable<void> { co_await self.sleep(0ms); };
    fill(5000);
    ASSERT_TRUE(leave(1));
    EXPECT_EQ(total("sharding.keys.lent"), 5000);
    EXPECT_EQ(kept_states(), keys);
}

TEST_F(LargeMoves, EveryKeyWithATimerStartsOnTheNextHost) {
    define("timer", [](Probe& self) { self.start_timer("t", with<Add>("."), 1h); });
    fill(3000);
    ASSERT_EQ(ask_all(with<Do>("timer"), "x"), keys);
    ASSERT_TRUE(leave(1));
    EXPECT_EQ(living(), keys);
}

/// Node 0 has the one shard. Its entities take 5 ms to save, and to be passivated.
class LargeEntityShard : public EntityNodes {
protected:
    static constexpr std::size_t keys = 500;

    class Slow final : public Entity {
    public:
        Slow(LargeEntityShard& test, std::string_view state) : test_(test), text_(state) {}
        void receive(const Delivery& message) override { message.reply(text(text_ += message.text())); }
        std::optional<std::string> save() override {
            test_.world[0].runtime->spend(5ms);
            if (++test_.saves == test_.throwing_save) throw std::runtime_error{"cannot save"};
            return text_;
        }
        bool on_idle() override {
            test_.world[0].runtime->spend(5ms);
            return true;
        }

    private:
        LargeEntityShard& test_;
        std::string text_;
    };

    void TearDown() override { types.clear(); }
    void fill() {
        options = {.name = "slow", .count = 1, .placement = ShardPlacement::Sticky, .call_timeout = 1s};
        host.create = [this](const EntityStart& start) { return std::make_unique<Slow>(*this, start.state); };
        form(2);
        for (std::size_t key = 0; key < keys; ++key) ask(1, std::to_string(key), "x");
    }
    std::size_t kept_states() {
        std::size_t kept = 0;
        for (std::size_t key = 0; key < keys; ++key) kept += ask(1, std::to_string(key), "").size();
        return kept;
    }

    std::size_t saves = 0;
    std::size_t throwing_save = 0;
    sim::IterationWatch iterations;
};

TEST_F(LargeEntityShard, ASaveThatThrowsInALaterSliceLosesOnlyItsOwnState) {
    throwing_save = keys / 2;
    fill();
    leave(0);
    EXPECT_LE(iterations.longest_span(), 5ms);
    EXPECT_EQ(kept_states(), keys - 1);
}

TEST_F(LargeEntityShard, IsSavedInSlicesAlsoAfterABeforeEndThatReturnsTooLate) {
    host.before_end = [this](std::size_t) -> awaitable<void> {
        co_await boost::asio::this_coro::reset_cancellation_state(boost::asio::disable_cancellation());
        static_cast<void>(co_await world[0].runtime->sleep_for(3s));
    };
    fill();
    leave(0);
    EXPECT_EQ(total("sharding.entities.before_end_timeouts"), 1);
    EXPECT_LE(iterations.longest_span(), 5ms);
    EXPECT_EQ(kept_states(), keys);
}

TEST_F(LargeEntityShard, TheDestructorSavesTheEntitiesThatAnEndHasNotReached) {
    fill();
    world[0].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return saves >= 10; }));
    ASSERT_LT(saves, keys);
    types.erase(0);
    EXPECT_EQ(saves, keys);
}

TEST_F(LargeEntityShard, IsPassivatedInSlices) {
    host.idle_timeout = 10s;
    fill();
    ASSERT_TRUE(world.run_until([&] { return held() == 0; }));
    EXPECT_LE(iterations.longest_span(), 5ms);
}

using LargeStates = GroupedNodes;

TEST_F(LargeStates, FewOfThemWaitForTheLinkOnceTheirSizeIsKnown) {
    options.count = 24;
    options.placement = ShardPlacement::Sticky;
    form(2, 2);
    for (std::size_t shard = 0; shard < options.count; ++shard) state(shard).resize(std::size_t{1} << 20);
    const std::size_t from = owner(0).value();
    start_leave(from);
    std::size_t most_paused = 0;
    ASSERT_TRUE(world.run_until([&] {
        const std::size_t moved = shards_on(1 - from).size();
        if (moved >= 8) most_paused = std::max(most_paused, options.count - running());
        return moved == options.count;
    }));
    EXPECT_LE(most_paused, 3U); // two, and one whose Commit is on its way
}

} // namespace
} // namespace muster::test
