// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/typed.hpp>

#include "entity_fixture.hpp"
#include <boost/asio/deferred.hpp>

namespace muster::test {
namespace {

struct TypedTally final : TypedEntity<TypedTally, int, std::string> {
    using TypedEntity::TypedEntity;
    int on(int amount) { return sum += amount; }
    void on(const std::string& word, const Delivery& message) {
        if (!message.is_question()) sum += static_cast<int>(word.size());
    }
    int sum = 0;
};

class TypedSharding : public EntityNodes {
protected:
    void SetUp() override {
        codec->add<int>("number").value();
        codec->add<std::string>("word").value();
        codec->add<double>("real").value();
        host.create = [this](const EntityStart&) { return std::make_unique<TypedTally>(*codec); };
        form(2);
    }
    auto keep() {
        return [this](result<int> r) { reply = std::move(r); };
    }
    result<int> wait() {
        world.run_until([&] { return reply.has_value(); });
        return std::exchange(reply, {}).value();
    }

    std::shared_ptr<wire::Codec> codec = std::make_shared<wire::Codec>();
    std::optional<result<int>> reply;
};

TEST_F(TypedSharding, EntitiesReceiveAndAnswerValues) {
    const Typed typed{types.at(0), codec};
    EXPECT_TRUE(typed.try_tell("alice", 5));
    EXPECT_TRUE(typed.try_tell("alice", std::string{"four"}));
    auto later = typed.async_ask<int>(std::string{"alice"}, 100, 5s, boost::asio::deferred);
    typed.async_ask<int>("alice", 1, 5s, keep());
    EXPECT_EQ(wait().value(), 10);
    std::move(later)(keep());
    EXPECT_EQ(wait().value(), 110);
}

TEST_F(TypedSharding, TryTellSucceedsExactlyForTheTellsThatArrive) {
    constexpr int tells = 5000; // more than a shard's window
    const Typed typed{types.at(0), codec};
    int queued = 0;
    for (int i = 0; i < tells; ++i) queued += typed.try_tell("alice", 1) ? 1 : 0;
    EXPECT_EQ(typed.try_tell("alice", 1).error(), Errc::limit_reached);
    run_for(5s);
    typed.async_ask<int>("alice", 0, 5s, keep());
    EXPECT_EQ(wait().value(), queued);
}

TEST_F(TypedSharding, TellsThatWaitForRoomCarryValues) {
    constexpr int tells = 5000; // more than a shard's window
    int queued = 0;
    std::vector<Errc> errors;
    const auto note = [&](const result<void>& outcome) {
        if (outcome) ++queued;
        if (!outcome) errors.push_back(outcome.error().code);
    };
    const Typed typed{types.at(0), codec};
    auto later = typed.async_tell(std::string{"alice"}, std::string(100, 'w'), 5s, boost::asio::deferred);
    for (int i = 0; i < tells; ++i) typed.async_tell("alice", 1, 5s, note);
    std::move(later)(note);
    typed.async_tell("alice", 'c', 5s, note);
    types.at(0).async_tell("bob", {}, 5s, note);
    ASSERT_TRUE(world.run_until([&] { return queued == tells + 2; }));
    EXPECT_EQ(errors, std::vector{Errc::not_found});
    run_for(100ms);
    typed.async_ask<int>("alice", 0, 5s, keep());
    EXPECT_EQ(wait().value(), tells + 100);

    std::vector<std::string> manifests;
    const auto single =
        Singleton::start(
            world[0].daemon(), {.name = "single"},
            {.begin = [](const ShardStart&) {},
             .end = [] { return std::string{}; },
             .receive = [&](const Delivery& message) { manifests.emplace_back(message.manifest()); }})
            .value();
    Typed{single, codec}.async_tell(1, 5s, note);
    single.async_tell(text("plain"), 5s, note);
    ASSERT_TRUE(world.run_until([&] { return manifests.size() == 2 && queued == tells + 4; }));
    EXPECT_EQ(manifests, (std::vector<std::string>{"number", "text"}));
}

TEST_F(TypedSharding, AGroupThatEndsAtOnceIsNoDroppedSubscription) {
    const SingletonHost idle{.begin = [](const ShardStart&) {}, .end = [] { return std::string{}; }};
    world[0].runtime->post([&] { Singleton::start(world[0].daemon(), {.name = "brief"}, idle).value(); });
    run_for(1s);
    EXPECT_EQ(world[0].log->count("node.subscription.dropped"), 0U);
}

TEST_F(TypedSharding, AWrongTypeFailsTheAsk) {
    const Typed typed{types.at(0), codec};
    EXPECT_EQ(typed.try_tell("alice", 'c').error(), Errc::not_found);
    typed.async_ask<int>("alice", 'c', 5s, keep());
    EXPECT_EQ(wait().error(), Errc::not_found);
    typed.async_ask<int>("alice", 1.5, 5s, keep());
    EXPECT_NE(wait().error().message().find("\"real\""), std::string::npos);
}

TEST_F(TypedSharding, SingletonsAndTopicsCarryValues) {
    ClusterDaemonHandle& node = world[0].daemon();
    int sum = 0;
    const auto add =
        TypedNode{node, codec}.handler_for<int>([&](int amount) { return sum += amount; }).value();
    const SingletonHost work{
        .begin = [](const ShardStart&) {}, .end = [] { return std::string{}; }, .receive = add};
    const auto singleton = Singleton::start(node, {.name = "adder"}, work).value();
    const Typed adder{singleton, codec};
    EXPECT_TRUE(adder.try_tell(1));
    EXPECT_TRUE(adder.try_tell(0));
    adder.async_ask<int>(2, 5s, keep());
    EXPECT_EQ(wait().value(), 3);

    auto topics = Topics::start(node).value();
    const auto subscription = topics.subscribe("amounts", add).value();
    const Typed publisher{topics, codec};
    EXPECT_EQ(publisher.publish("amounts", 4).value().queued, 1U);
    EXPECT_TRUE(world.run_until([&] { return sum == 7; }));
}

} // namespace
} // namespace muster::test
