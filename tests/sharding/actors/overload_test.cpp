// SPDX-License-Identifier: Apache-2.0
/// More asks, bytes and keys than a host can take, and failures that repeat.
#include "probe_nodes.hpp"
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::test {
namespace {

/// The parameters: the sending node (1 is the host), and the workers.
class Overload : public ProbeNodes, public testing::WithParamInterface<std::tuple<std::size_t, std::size_t>> {
protected:
    struct Tally {
        int answered = 0;
        int refused = 0;
        int refused_at_once = 0;
        int failed = 0;
    };

    Overload() {
        workers = std::get<1>(GetParam());
        scripts.by_name["work"] = [this](Probe& self) -> awaitable<result<std::string>> {
            const auto time = length_of(turns++);
            co_await self.sleep(time);
            co_return "";
        };
        scripts.by_name["save"] = [](Probe& self) -> awaitable<result<std::string>> {
            self.state += 's';
            co_await self.save();
            co_return self.state;
        };
    }
    ~Overload() override { types.clear(); }

    const Actors<Probe>& sender() const { return types.at(std::get<0>(GetParam())); }
    void offer(int count, Duration gap, const std::string& script = "work") {
        for (int ask = 0; ask < count; ++ask) {
            sender().async_ask("hot", with<Do>(script), 1s,
                               [this, at = world.network.now()](const result<std::string>& reply) {
                                   const bool is_refused = !reply && reply.error() == Errc::overloaded;
                                   ++(reply ? tally.answered : is_refused ? tally.refused : tally.failed);
                                   if (is_refused && world.network.now() - at < 20ms) ++tally.refused_at_once;
                               });
            if (gap > Duration{}) run_for(gap);
        }
    }
    std::size_t saved_keys(int keys) const {
        std::size_t saved = 0;
        for (int key = 0; key < keys; ++key)
            if (const auto row = store->row({"test", "default", "probes"}, std::to_string(key)))
                saved += row->stored.version;
        return saved;
    }

    std::function<std::chrono::milliseconds(int)> length_of = [](int) { return 10ms; };
    int turns = 0;
    Tally tally;
    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
};
INSTANTIATE_TEST_SUITE_P(, Overload, testing::Combine(testing::Values(0, 1), testing::Values(0, 2)));

TEST_P(Overload, AKeyAnswersAtItsCapacityRefusesTheRestAtOnceAndRecovers) {
    form(1);
    for (const bool is_even : {true, false})
        for (const auto gap : {8ms, 1ms}) {
            length_of = [is_even](int turn) { return is_even ? 10ms : (turn % 10 == 0 ? 91ms : 1ms); };
            offer(static_cast<int>(6s / gap), gap);
            tally = {};
            offer(static_cast<int>(3s / gap), gap);
            EXPECT_GE(tally.answered, 270);
            EXPECT_GE(tally.refused_at_once, tally.refused * 9 / 10);
            offer(50, 20ms);
            tally = {};
            offer(100, 20ms);
            EXPECT_EQ(tally.refused + tally.failed, 0);
        }
}

TEST_P(Overload, SoDoesAKeyWhoseTurnsKeepTheirLoopBusy) {
    options.count = 1;
    define("spin", [this](Probe&) {
        net::Runtime* const loop = workers > 0 ? world[1].daemon().workers().front() : &*world[1].runtime;
        dynamic_cast<sim::Runtime&>(*loop).spend(10ms);
    });
    form(1);
    offer(1500, 2ms, "spin");
    tally = {};
    offer(1500, 2ms, "spin");
    EXPECT_GE(tally.answered, 270);
}

TEST_P(Overload, CallersThatWaitAreAllAnsweredAgainWithinTwoTimeoutsOfASlowTurn) {
    form(1);
    for (const int callers : {48, 70, 92}) {
        // Each caller asks again within 10 ms of its outcome.
        int sent = 0;
        tally = {};
        const auto failures_in = [&](Duration time) {
            const int before = tally.refused + tally.failed;
            for (; time > 0s; time -= 10ms, run_for(10ms))
                for (; sent - tally.answered - tally.refused - tally.failed < callers; ++sent) offer(1, {});
            return tally.refused + tally.failed - before;
        };
        ASSERT_EQ(failures_in(2s), 0) << callers;
        length_of = [slow = turns](int turn) { return turn == slow ? 700ms : 10ms; };
        EXPECT_GT(failures_in(710ms + 2s), 0) << callers;
        EXPECT_EQ(failures_in(3s), 0) << callers;
        run_for(1s);
    }
}

TEST_P(Overload, ATurnThatGivesItsAskOnlyTheTimeThatItMayWaitEndsInTime) {
    scripts.by_name["order"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto work = with<Do>("work");
        const auto reply = co_await self.actors().ask("hot", work, 500ms);
        if (reply) co_await self.sleep(400ms);
        co_return reply;
    };
    form(1);
    int late = 0;
    // For 6 s, 150 % of the hot key's capacity.
    for (int order = 0; order < 900; ++order, run_for(6667us))
        sender().async_ask(
            std::to_string(order), with<Do>("order"), 1s,
            [this, &late, deadline = world.network.now() + 1s](const result<std::string>& reply) {
                tally.answered += reply ? 1 : 0;
                late += world.network.now() >= deadline ? 1 : 0;
            });
    run_for(2s);
    EXPECT_THAT(tally.answered, AllOf(testing::Ge(570), testing::Le(650)));
    EXPECT_EQ(late, 0);
}

TEST_P(Overload, BurstsAndUnevenTurnsAreNotRefusedBelowTheCapacity) {
    form(1);
    for (int burst = 0; burst < 3; ++burst, run_for(1s)) offer(90, {});
    length_of = [](int turn) { return turn % 200 == 0 ? 600ms : 1ms; };
    offer(2000, 5ms);
    run_for(1s);
    EXPECT_EQ(tally.answered, 2270);
}

TEST_P(Overload, AnExpiredAskDoesNotRunAlsoAfterAMove) {
    define_nap(3s);
    form(1);
    ASSERT_TRUE(sender().tell("hot", with<Do>("nap")));
    offer(10, 1ms);
    add_host();
    ASSERT_TRUE(leave(1) && add("hot", ""));
    EXPECT_EQ(turns, 0);
}

TEST_P(Overload, WithoutTheOptionAnExpiredAskRunsAndIsLogged) {
    options.asks_expire = false;
    form(1);
    offer(200, {});
    run_for(3s);
    EXPECT_EQ(turns, 200);
    EXPECT_THAT(logged("sharding.asks.handled_late"), HasSubstr("asks_expire"));
}

TEST_P(Overload, ATurnPassesItsDeadlineOnButNoRefusal) {
    std::optional<std::chrono::milliseconds> left;
    define("look", [&left](Probe& self) { left = self.entity_context().time_left(); });
    scripts.by_name["pass"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto look = with<Do>("look");
        co_await self.sleep(400ms);
        EXPECT_TRUE(co_await self.actors().ask("other", look));
        co_return Error{Errc::overloaded, {}, {}};
    };
    form(1);
    offer(1, 1s, "pass");
    EXPECT_THAT(left.value(), AllOf(testing::Gt(590ms), testing::Le(600ms)));
    EXPECT_EQ(tally.failed, 1);
}

TEST_P(Overload, AtTheMemoryBoundSendersWaitAndNothingIsDropped) {
    options.store = store;
    options.count = 1;
    const auto large = with<Do>(std::string(std::size_t{1} << 20U, 'x'));
    define(large.text, [this](Probe&) { ++turns; });
    form(1);
    store->set_hooks({.fault = [](const auto&) { return MemoryEntityStore::Fault::Unreachable; }});
    int accepted = 0;
    for (int key = 0; key < 560; ++key, run_for(20ms))
        accepted += sender().tell(std::to_string(key), large) ? 1 : 0;
    EXPECT_THAT(accepted, AllOf(testing::Ge(512), testing::Le(524)));
    const auto asks = total("node.asks");
    run_for(1s);
    EXPECT_LT(total("node.asks") - asks, 10);
    store->set_hooks({});
    run_for(10s);
    EXPECT_EQ(turns, accepted);
}

TEST_P(Overload, ManyKeysThatWakeOnASlowStoreAreAllSavedAndAnAskGoesAhead) {
    options.store = store;
    form(1);
    Instant free_at{};
    store->set_hooks({.schedule = [&](const auto&, auto, UniqueFunction<void()> step) {
        free_at = std::max(free_at, world[0].runtime->monotonic_now()) + 1ms;
        world[0].runtime->schedule(free_at, std::move(step));
    }});
    for (int key = 0; key < 8000; ++key) ASSERT_TRUE(sender().tell(std::to_string(key), with<Do>("save")));
    run_for(1s);
    const Instant before = world.network.now();
    EXPECT_TRUE(add("other", ""));
    EXPECT_LT(world.network.now() - before, 4s);
    run_for(40s);
    EXPECT_EQ(saved_keys(8000), 8000U);
    EXPECT_EQ(total("sharding.turn.timed_out"), 0);
    store->set_hooks({});
}

TEST_P(Overload, AFullHostPassivatesItsLeastRecentlyUsedEntity) {
    options.store = store;
    options.idle_timeout = 1h;
    options.entities_max = 40;
    form(1);
    for (int key = 0; key < 100; ++key) ASSERT_TRUE(run(std::to_string(key), "save") && add("hot", ""));
    EXPECT_EQ(scripts.starts["hot"].size(), 1U);
    for (int key = 100; key < 500; ++key) ASSERT_TRUE(sender().tell(std::to_string(key), with<Do>("save")));
    run_for(2s);
    EXPECT_EQ(saved_keys(500), 500U);
    EXPECT_LE(types.at(1).group().status().entities, 40U);
}

struct TimedJob {
    static constexpr auto manifest = "job";
    using Reply = int;
    int length_ms = 0;
};

struct PlainWorker : Actor<PlainWorker, TimedJob> {
    awaitable<int> on(TimedJob job) {
        co_await sleep(job.length_ms * 1ms);
        co_return job.length_ms;
    }
};

TEST(APlainActor, AnswersAtItsCapacityUnderTwiceThatLoadWithoutAnyOption) {
    constexpr int capacity = 2000; // in 20 s
    int answered = 0;
    sim::EntityKit kit{{.nodes = 3}};
    kit.start<PlainWorker>({.name = "workers"});
    ASSERT_TRUE(kit.ask<PlainWorker>("key", TimedJob{}));

    const auto workers = kit.actors<PlainWorker>();
    for (int ask = 0; ask < 2 * capacity; ++ask, kit.advance(5ms))
        workers.async_ask("key", TimedJob{10}, 2s,
                          [&](const result<int>& reply) { answered += reply ? 1 : 0; });
    kit.advance(3s);
    EXPECT_GE(answered, capacity * 9 / 10);
}

} // namespace
} // namespace muster::test
