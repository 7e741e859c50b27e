// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/singleton.hpp>

#include "entity_fixture.hpp"

namespace muster::test {
namespace {

class SingletonNodes : public EntityNodes {
protected:
    void add_host() {
        const std::size_t node = add_node();
        SingletonHost work{.begin =
                               [this, node](ShardStart start) {
                                   began_on.push_back(node);
                                   state = std::move(start.state);
                               },
                           .end = [this] { return std::exchange(state, {}); },
                           .receive = [this](const Delivery& d) { d.reply(text(state += d.text())); }};
        singletons.emplace(node, Singleton::start(world[node].daemon(), options, std::move(work)).value());
        run_for(1s);
    }
    std::string ask_singleton(std::size_t from) {
        std::optional<result<Answer>> answer;
        singletons.at(from).async_ask(text("?"), 30s, [&](result<Answer> a) { answer = std::move(a); });
        world.run_until([&] { return answer.has_value(); });
        return std::string{answer.value().value().payload.text()};
    }

    std::vector<std::size_t> began_on;
    std::string state;
    std::map<std::size_t, Singleton> singletons;
};

TEST_F(SingletonNodes, StaysWhenMembersJoinAndAnswersEveryNode) {
    for (int i = 0; i < 6; ++i) add_host();
    for (std::size_t node = 0; node < 6; ++node) {
        EXPECT_EQ(ask_singleton(node), std::string(node + 1, '?'));
        EXPECT_EQ(singletons.at(node).runs(), node == 0);
    }
    EXPECT_EQ(began_on, std::vector<std::size_t>{0});
}

TEST_F(SingletonNodes, MovesToTheOldestHostWithItsStateAndMessages) {
    add_node();
    singletons.emplace(0, Singleton::start_proxy(world[0].daemon(), options).value());
    for (int i = 0; i < 3; ++i) add_host();
    const FencingToken first = singletons.at(1).token().value();
    world[1].daemon().leave();
    std::string sent;
    for (char letter = 'a'; letter <= 'z'; ++letter, run_for(1ms)) {
        ASSERT_EQ(singletons.at(0).tell(text({&letter, 1})), TellResult::Queued);
        sent += letter;
    }
    run_for(1s);
    EXPECT_EQ(ask_singleton(0), sent + '?');
    EXPECT_EQ(began_on, (std::vector<std::size_t>{1, 2}));
    EXPECT_GT(singletons.at(2).token().value(), first);
}

TEST_F(EntityNodes, AwaitedTellsReachAnEntityAndASingleton) {
    form(2);
    std::vector<std::string> received;
    const auto single =
        Singleton::start(world[0].daemon(), {.name = "single"},
                         {.begin = [](const ShardStart&) {},
                          .end = [] { return std::string{}; },
                          .receive = [&](const Delivery& message) { received.emplace_back(message.text()); }})
            .value();
    int queued = 0;
    const auto note = [&](const result<void>& outcome) { queued += outcome ? 1 : 0; };
    types.at(0).async_tell("bob", {}, 5s, note);
    single.async_tell(text("plain"), 5s, note);
    ASSERT_TRUE(world.run_until([&] { return queued == 2 && living == 1 && !received.empty(); }));
    EXPECT_EQ(received, std::vector<std::string>{"plain"});
}

TEST_F(EntityNodes, AGroupThatEndsAtOnceIsNoDroppedSubscription) {
    form(2);
    const SingletonHost idle{.begin = [](const ShardStart&) {}, .end = [] { return std::string{}; }};
    world[0].runtime->post([&] { Singleton::start(world[0].daemon(), {.name = "brief"}, idle).value(); });
    run_for(1s);
    EXPECT_EQ(world[0].log->count("node.subscription.dropped"), 0U);
}

} // namespace
} // namespace muster::test
