// SPDX-License-Identifier: Apache-2.0
/// Reminders and shards beside a host that is dead, has lost the database, or has a wrong clock.
#include "probe_nodes.hpp"
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {
namespace {

class Degraded : public ProbeNodes {
protected:
    enum class Access : std::uint8_t { Sound, Refused, Silent };
    struct Rhythm {
        Instant last;
        int ticks = 0;
        Duration longest{};
    };

    Degraded() {
        options.count = 30;
        options.placement = ShardPlacement::Balanced;
        scripts.by_name["wind"] = [](Probe& self) -> awaitable<result<std::string>> {
            const auto tick = with<Do>("tick");
            co_await self.remind_every("tick", tick, 2s);
            co_return "";
        };
        define("tick", [this](Probe& self) {
            const Instant now = world.network.now();
            Rhythm& rhythm = rhythms.try_emplace(std::string{self.key()}, Rhythm{now}).first->second;
            rhythm = {now, rhythm.ticks + 1, std::max(rhythm.longest, now - rhythm.last)};
        });
    }
    ~Degraded() override { types.clear(); }

    void add_hosts(std::size_t count) {
        using Store = MemoryEntityStore;
        for (; count > 0; --count) {
            const std::size_t node = world.hosts.size();
            const auto fault = [this, node](const Store::Call& call) {
                ++calls;
                if (call.kind == Store::CallKind::TakeDue) poller = node;
                return access[node] == Access::Refused ? Store::Fault::Unreachable : Store::Fault::None;
            };
            const auto schedule = [this, node](const auto&, auto, UniqueFunction<void()> step) {
                if (access[node] != Access::Silent) step();
            };
            const auto client = database.another_client();
            client->set_hooks({fault, schedule});
            options.store = client;
            add_host();
        }
        options.store.reset();
        run_for(10s);
    }
    void wind_up() {
        for (int key = 0; key < 30; ++key) ASSERT_TRUE(run(std::to_string(key), "wind"));
        rhythms.clear();
        run_for(3s);
    }
    /// Of the keys that are on other hosts than the poller when `harm` strikes that.
    Rhythm rhythm_beside(const std::function<void(std::size_t)>& harm) {
        wind_up();
        std::vector<std::string> keys;
        for (const auto& [key, rhythm] : rhythms)
            if (owner_of(key) != poller) keys.push_back(key);
        EXPECT_GT(keys.size(), 5U);
        harm(poller);
        run_for(40s);
        Rhythm all;
        for (const std::string& key : keys) {
            const Rhythm& one = rhythms.at(key);
            all.ticks = std::max(all.ticks, one.ticks);
            all.longest = std::max({all.longest, one.longest, world.network.now() - one.last});
        }
        return all;
    }
    void remind_many(int keys, const std::string& script) {
        scripts.by_name["once"] = [script](Probe& self) -> awaitable<result<std::string>> {
            const auto message = with<Do>(script);
            co_await self.remind("once", message, 10s);
            co_return "";
        };
        for (int key = 0; key < keys; ++key) {
            ASSERT_TRUE(types.at(0).tell("many " + std::to_string(key), with<Do>("once")));
            if (key % 500 == 0) run_for(10ms);
        }
        run_for(1s);
    }
    ShardGroupStatus status(std::size_t node) const { return types.at(node).group().status(); }

    MemoryEntityStore database;
    std::map<std::size_t, Access> access;
    std::map<std::string, Rhythm> rhythms;
    std::size_t poller = 0;
    int calls = 0;
};

TEST_F(Degraded, RemindersGoOnWhenThePollerCrashes) {
    add_hosts(3);
    EXPECT_LE(rhythm_beside([this](std::size_t node) { crash(node); }).longest / 1ms, 4000);
}

TEST_F(Degraded, RemindersGoOnWhenThePollerLosesTheDatabase) {
    add_hosts(3);
    for (const Access loss : {Access::Refused, Access::Silent})
        EXPECT_LE(rhythm_beside([&](std::size_t node) { access[node] = loss; }).longest / 1ms, 5000);
}

/// One that it has taken comes again after 3 s.
TEST_F(Degraded, APollerThatIsCutOffDoesNotKeepTakingTheReminders) {
    add_hosts(3);
    EXPECT_LE(rhythm_beside([this](std::size_t node) { isolate(node); }).longest / 1ms, 6000);
}

/// The number of hosts, and the error in minutes.
class WrongClock : public Degraded, public testing::WithParamInterface<std::tuple<int, int>> {};
INSTANTIATE_TEST_SUITE_P(, WrongClock, testing::Combine(testing::Values(2, 3), testing::Values(-60, 60)));

TEST_P(WrongClock, ThePollersClockChangesOnlyItsOwnKeys) {
    add_hosts(static_cast<std::size_t>(std::get<0>(GetParam())));
    const Rhythm others = rhythm_beside([this](std::size_t node) {
        world[node].runtime->set_clock({.wall_offset = std::chrono::minutes{std::get<1>(GetParam())}});
        run_for(20s);
        world[node].runtime->set_clock({});
    });
    EXPECT_LE(others.ticks, 31); // in 63 s
    EXPECT_LE(others.longest / 1ms, 5500);
}

TEST_F(Degraded, TheCallsOfAnIdleTypeDoNotGrowWithItsHosts) {
    const auto calls_with = [this](std::size_t more_hosts) {
        add_hosts(more_hosts);
        calls = 0;
        run_for(60s);
        return calls;
    };
    const int of_two = calls_with(2);
    EXPECT_NEAR(calls_with(8), of_two, 10);
}

TEST_F(Degraded, RemindersAreFetchedAsFastAsTheyAreHandled) {
    int running = 0;
    int running_max = 0;
    int handled = 0;
    scripts.by_name["slow"] = [&](Probe& self) -> awaitable<result<std::string>> {
        running_max = std::max(running_max, ++running);
        co_await self.sleep(5s);
        --running;
        ++handled;
        co_return "";
    };
    add_hosts(1);
    remind_many(5000, "slow");
    run_for(28s);
    EXPECT_EQ(running_max, 2048);
    EXPECT_EQ(handled, 5000);
    EXPECT_LT(total("sharding.reminders.postponed"), 100);
}

TEST_F(Degraded, TheRemindersOfADeadHostDoNotHoldUpTheOthers) {
    tolerate_failures_for(20s); // so that the window of the dead host fills
    define("nothing", [](Probe&) {});
    add_hosts(3);
    remind_many(7500, "nothing");
    EXPECT_LE(rhythm_beside([this](std::size_t node) { crash(node); }).longest / 1ms, 4000);
    EXPECT_GT(total("sharding.reminders.postponed"), 0);
}

TEST_F(Degraded, AHostWithoutTheDatabaseHandsItsShardsOverAndTakesThemBack) {
    options.save_interval = 1h;
    add_hosts(3);
    const std::string key = key_on(1);
    ASSERT_TRUE(add(key, "unsaved"));
    access = {{1, Access::Refused}, {2, Access::Silent}};
    run_for(15s);
    EXPECT_EQ(status(0).running.size(), 30U);
    EXPECT_THAT(status(1).obstacle.value().message(), HasSubstr("while others reach it"));
    // Host 1 notices its loss first, so the key may have gone to host 2. An ask then ends with the start that
    // hangs there.
    if (const auto first = add(key, ""); !first)
        EXPECT_THAT(first.error().message(), HasSubstr("did not start"));
    EXPECT_EQ(state_of(key), "unsaved");
    access.clear();
    run_for(9s);
    EXPECT_TRUE(status(1).obstacle && status(2).obstacle);
    run_for(5s);
    EXPECT_FALSE(status(1).obstacle || status(2).obstacle);
    EXPECT_EQ(status(0).running.size(), 10U);
}

TEST_F(Degraded, AHostWhoseDatabaseComesAndGoesStaysAway) {
    add_hosts(2);
    for (int round = 0; round < 20; ++round) {
        access[1] = round % 2 == 0 ? Access::Refused : Access::Sound;
        run_for(15s);
    }
    EXPECT_EQ(total("sharding.host.withdrawn"), 2);
}

TEST_F(Degraded, NothingMovesWhenAllHostsLoseTheDatabaseSecondsApart) {
    add_hosts(3);
    wind_up();
    for (const Access next : {Access::Refused, Access::Sound, Access::Silent, Access::Sound}) {
        for (std::size_t node = 0; node < 3; ++node) {
            access[node] = next;
            run_for(3s);
        }
        run_for(30s);
        EXPECT_FALSE(status(0).obstacle || status(1).obstacle || status(2).obstacle);
    }
    EXPECT_EQ(total("sharding.host.withdrawn"), 0);
    for (const auto& [key, rhythm] : rhythms)
        EXPECT_LE((world.network.now() - rhythm.last) / 1ms, 2500) << key;
}

TEST_F(Degraded, TheLastHostIsReadyAndTakesTheShardsEvenWithoutTheDatabase) {
    add_hosts(2);
    access[1] = Access::Refused;
    run_for(15s);
    EXPECT_TRUE(status(1).obstacle);
    EXPECT_TRUE(leave(0));
    run_for(6s);
    EXPECT_FALSE(status(1).obstacle);
    EXPECT_EQ(status(1).running.size(), 30U);
}

} // namespace
} // namespace muster::test
