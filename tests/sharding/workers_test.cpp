// SPDX-License-Identifier: Apache-2.0
/// Entities and topic subscribers on simulated workers.
#include "../node/world.hpp"
#include <gmock/gmock.h>
#include <map>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

class ShardsOnWorkers : public testing::Test {
protected:
    static constexpr std::size_t workers = 8;

    void TearDown() override { is_over = true; }

    /// Its state is the number of its messages, each of which says how many came before.
    class Tally final : public Entity {
    public:
        Tally(ShardsOnWorkers& test, std::size_t node, const EntityStart& start)
            : test_(test), worker_(test.worker(node, start.shard % workers)),
              count_(start.state.empty() ? 0 : std::stoul(std::string{start.state})) {}
        void receive(const Delivery& message) override {
            EXPECT_TRUE(worker_.in_runtime_thread());
            EXPECT_EQ(message.text(), std::to_string(count_++)) << key();
            worker_.spend(test_.work);
            ++test_.handled;
            if (message.is_question()) message.reply({});
        }
        std::optional<std::string> save() override {
            EXPECT_TRUE(worker_.in_runtime_thread() || test_.is_over);
            return std::to_string(count_);
        }
        bool on_idle() override { return worker_.in_runtime_thread(); }

    private:
        ShardsOnWorkers& test_;
        sim::Runtime& worker_;
        std::size_t count_;
    };

    std::size_t add_node(bool is_host = true) {
        const std::size_t node = world.hosts.size();
        world.add_host();
        RemoteAdapterConfig config = world.config(node);
        config.daemon.cluster.seed_nodes = {world.address_of(0)};
        config.daemon.workers = workers;
        SimNode& started = world.start(node, std::move(config));
        EntityHost host{.idle_timeout = idle_timeout, .on_workers = true};
        host.create = [this, node](const EntityStart& start) {
            return std::make_unique<Tally>(*this, node, start);
        };
        types.emplace(node, (is_host ? Entities::start(started.daemon(), options, host)
                                     : Entities::start_proxy(started.daemon(), options))
                                .value());
        return node;
    }
    void form() {
        add_node(false);
        add_node();
        ASSERT_TRUE(world.run_until([&] { return types.at(0).group().status().unrouted == 0; }));
    }
    void tell_all(std::size_t keys) {
        for (std::size_t key = 0; key < keys; ++key)
            ASSERT_EQ(types.at(0).tell(std::to_string(key), text(std::to_string(rounds))),
                      TellResult::Queued);
        ++rounds;
        told += keys;
    }
    sim::Runtime& worker(std::size_t node, std::size_t index) {
        return dynamic_cast<sim::Runtime&>(*world[node].daemon().workers()[index]);
    }

    bool is_over = false; ///< the destructor of Entities ends the shards on its own thread
    Duration work{};
    std::optional<std::chrono::milliseconds> idle_timeout;
    std::size_t rounds = 0;
    std::size_t told = 0;
    std::size_t handled = 0;
    ShardGroupOptions options{.name = "tallies"};
    World world;
    std::map<std::size_t, Entities> types;
};

TEST_F(ShardsOnWorkers, TwoHundredKeysOfTenMillisecondsTakeUnderFourHundred) {
    form();
    work = 10ms;
    tell_all(200);
    EXPECT_TRUE(world.run_until([&] { return handled == 200; }, 390ms)) << handled;
}

TEST_F(ShardsOnWorkers, AMoveKeepsTheMessagesOfAStalledWorker) {
    form();
    worker(1, 3).pause();
    for (int round = 0; round < 3; ++round) tell_all(200);
    world.network.run_for(100ms);
    add_node();
    world.network.run_for(2s);
    tell_all(200);
    world.network.run_for(1s);
    worker(1, 3).resume();
    EXPECT_TRUE(
        world.run_until([&] { return handled == told && !types.at(2).group().status().running.empty(); }));
}

TEST_F(ShardsOnWorkers, ALeaveUnderLoadLosesNoStateAndKeepsTheOrder) {
    form();
    add_node();
    world.network.run_for(3s);
    work = 200us;
    for (int round = 0; round < 100; ++round) {
        if (round == 30) world[1].daemon().leave();
        tell_all(200);
        world.network.run_for(5ms);
    }
    EXPECT_TRUE(world.run_until([&] { return handled == told && world[1].stopped; }));
}

TEST_F(ShardsOnWorkers, ALeavingSenderWaitsUntilEveryWorkerHasHandledItsMessages) {
    form();
    worker(1, 5).pause();
    tell_all(200);
    world[0].daemon().leave();
    world.network.run_for(3s);
    EXPECT_FALSE(world[0].stopped);
    worker(1, 5).resume();
    EXPECT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_EQ(handled, told);
}

TEST_F(ShardsOnWorkers, EachWorkerPassivatesItsOwnEntities) {
    idle_timeout = 1s;
    form();
    tell_all(200);
    world.network.run_for(500ms);
    EXPECT_EQ(types.at(1).group().status().entities, 200U);
    world.network.run_for(1s);
    EXPECT_EQ(types.at(1).group().status().entities, 0U);
}

TEST_F(ShardsOnWorkers, AnEntityWhoseMessageWaitsBehindAHotKeyIsNotIdle) {
    options.count = 1;
    idle_timeout = 1s;
    form();
    work = 100ms;
    for (const char* key : {"patient", "idle"}) types.at(0).tell(key, text("0"));
    for (int i = 0; i < 40; ++i) types.at(0).tell("hot", text(std::to_string(i)));
    types.at(0).tell("patient", text("1")); // which a new entity would not expect
    ASSERT_TRUE(world.run_until([&] { return handled == 43; }));
    EXPECT_EQ(world[1].runtime->metrics().value("sharding.entities.passivated"), 1);
}

TEST_F(ShardsOnWorkers, AnActionRunsOnTheWorkerOfItsShard) {
    form();
    bool has_run = false;
    EXPECT_TRUE(types.at(1).group().post(13, [&] { has_run = worker(1, 5).in_runtime_thread(); }));
    EXPECT_FALSE(types.at(1).group().post(options.count, [] {}));
    world.network.run_for(10ms);
    EXPECT_TRUE(has_run);
}

TEST_F(ShardsOnWorkers, ExcludeAnExecutor) {
    form();
    const EntityHost host{.create = [](const EntityStart&) { return nullptr; },
                          .executor = world[1].runtime->executor(),
                          .on_workers = true};
    EXPECT_THAT(Entities::start(world[1].daemon(), {.name = "both"}, host).error().message(),
                testing::HasSubstr("not both"));
}

TEST_F(ShardsOnWorkers, EachSubscriberOfATopicMayHaveItsOwn) {
    form();
    auto here = Topics::start(world[0].daemon()).value();
    auto there = Topics::start(world[1].daemon()).value();
    std::map<std::size_t, std::string> heard;
    std::vector<Registration> subscriptions;
    for (const std::size_t index : {1U, 2U}) {
        const auto listen = [&, index](const Delivery& message) {
            heard[index] += worker(1, index).in_runtime_thread() ? message.text() : "?";
        };
        subscriptions.push_back(there.subscribe("news", listen, on_worker(index)).value());
    }
    EXPECT_FALSE(there.subscribe(
        "news", [](const Delivery&) {}, on_worker(workers)));
    world.network.run_for(1s);
    worker(1, 1).pause();
    for (const char* letter : {"a", "b", "c"}) here.publish("news", text(letter)).value();
    world.network.run_for(100ms);
    EXPECT_EQ(heard[2], "abc");
    worker(1, 1).resume();
    world.network.run_for(100ms);
    EXPECT_EQ(heard[1], "abc");
}

} // namespace
} // namespace muster::test
