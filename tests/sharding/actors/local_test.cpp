// SPDX-License-Identifier: Apache-2.0
/// Entities of one node that talk to each other on its workers.
#include "node/node_internals.hpp"
#include "probe_nodes.hpp"

namespace muster::test {
namespace {

class LocalMessages : public ProbeNodes {
protected:
    void SetUp() override {
        workers = 2;
        add_host();
        ASSERT_TRUE(settle());
    }
    sim::Runtime& worker(std::size_t index) {
        return dynamic_cast<sim::Runtime&>(*world[0].daemon().workers()[index]);
    }
    std::string key_in(std::size_t shard) {
        for (int key = 0;; ++key)
            if (types.at(0).group().shard_of(std::to_string(key)) == shard) return std::to_string(key);
    }
    void hold_node_loop() {
        world[0].runtime->post([this] { world[0].runtime->spend(100ms); });
        run_for(1ms);
    }
    /// What an entity on worker 0 gets from one on worker 1, while the node's loop is held up.
    template <class Message>
    result<std::string> ask_across(
        const Message& message, const std::function<void()>& meanwhile = [] {}) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        scripts.by_name["ask"] = [=, to = key_in(1)](Probe& self) -> awaitable<result<std::string>> {
            *outcome = co_await self.actors().ask(to, message);
            co_return "";
        };
        hold_node_loop();
        types.at(0).tell(key_in(0), with<Do>("ask")).value();
        run_for(1ms);
        meanwhile();
        run_for(20ms);
        const auto in_time = *outcome;
        run_for(200ms);
        return in_time.value();
    }
    result<std::string> reply_of(const result<std::string>& reply) {
        scripts.by_name["reply"] = [reply](Probe& self) -> awaitable<result<std::string>> {
            co_await self.sleep(1ms);
            co_return reply;
        };
        return ask_across(with<Do>("reply"));
    }
};

TEST_F(LocalMessages, RepliesAndFailuresOfEveryKindBypassTheNodesLoop) {
    EXPECT_EQ(ask_across(with<Add>("a")).value(), "a");
    EXPECT_THAT(ask_across(with<Add>("throw")),
                FailsWith(Errc::closed, AllOf(HasSubstr("told to throw"), HasSubstr("shard 1 of probes"))));
    EXPECT_EQ(reply_of(application_error(7, "no")).error().application_code(), 7);
    const std::string large(1'000'000, 'l');
    EXPECT_TRUE(reply_of(large).value() == large);
    EXPECT_EQ(
        reply_of(std::string(NodeInternals{world[0].daemon()}.messenger().tell_bytes_max(), 'l')).error(),
        Errc::too_large);
    define("answer", [](Probe& self) { self.waiting.reply("late"); });
    EXPECT_EQ(ask_across(Later{}, [&] { send(key_in(1), with<Do>("answer")); }).value(), "late");
    define("drop", [](Probe& self) { self.waiting = {}; });
    EXPECT_EQ(ask_across(Later{}, [&] { send(key_in(1), with<Do>("drop")); }).error(), Errc::closed);
    EXPECT_EQ(total("sharding.asks.failed"), 4);
}

TEST_F(LocalMessages, ABusyKeyRefusesThemWithoutTheNodesLoop) {
    define_nap(1s);
    send("key", with<Do>("nap"));
    hold_node_loop();
    int told = 0;
    for (; told < 10'000 && types.at(0).tell("key", Add{}); ++told) run_for(1us);
    EXPECT_LT(told, 4200);
}

TEST_F(LocalMessages, AnEndlessChainCountsAsLoadAndLeavesTimeForTimersAndOtherShards) {
    define("spin", [this](Probe& self) {
        worker(0).spend(200us);
        self.actors().tell(self.key(), with<Do>("spin")).value();
    });
    define_nap(1ms);
    send(key_in(0), with<Do>("spin"));
    run_for(2500ms);
    EXPECT_GT(total("node.workers.busy_us"), 1'000'000);
    const Instant start = world.network.now();
    EXPECT_TRUE(run(key_in(2), "nap"));
    EXPECT_LT(world.network.now() - start, 5ms);
}

TEST_F(LocalMessages, WaitingAsksFailWhenTheTypeStops) {
    worker(0).pause();
    const Outcome outcome = send(key_in(0), Add{});
    types.clear();
    EXPECT_EQ(await(outcome).error(), Errc::closed);
    EXPECT_EQ(total("sharding.messages.dropped.stopped"), 1);
}

TEST_F(LocalMessages, AsksInAWindowOrABacklogFollowTheirShardInOrder) {
    define_nap(5s);
    std::vector<Outcome> outcomes;
    for (std::size_t shard = 0; shard < options.count; ++shard) {
        send(key_in(shard), with<Do>("nap"));
        outcomes.push_back(send(key_in(shard), with<Add>("a")));
    }
    run_for(1ms);
    worker(0).pause();
    worker(1).pause();
    for (std::size_t shard = 0; shard < options.count; ++shard)
        outcomes.push_back(send(key_in(shard), with<Add>("b")));
    add_host();
    run_for(1s);
    worker(0).resume();
    worker(1).resume();
    for (std::size_t i = 0; i < outcomes.size(); ++i)
        EXPECT_EQ(await(outcomes[i]).value(), i < options.count ? "()a" : "()ab");
    EXPECT_GT(total("sharding.messages.resent"), 0);
}

} // namespace
} // namespace muster::test
