// SPDX-License-Identifier: Apache-2.0
/// Entities and topics on real threads.
#include "running_node.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <gtest/gtest.h>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>
#include <thread>

namespace muster {
namespace {

class EntityThreads : public testing::Test {
protected:
    std::atomic<int> living{0};
    int next_number = 0; ///< only for the Runtime's thread
    std::promise<void> heard_all;
    boost::asio::thread_pool pool{2};
    test::RunningNode running; ///< stops before the members above are destroyed
};

/// Passes a message on for ever, and sends one from its destructor.
class RestlessEntity final : public Entity {
public:
    RestlessEntity(const EntityStart& start, std::atomic<int>& living)
        : entities_(start.entities), living_(living) {
        ++living_;
    }
    ~RestlessEntity() override {
        entities_.tell("mourner", {});
        --living_;
    }
    void receive(const Delivery& message) override {
        if (message.is_question()) message.reply({});
        if (key() != "mourner") entities_.tell(std::to_string(std::stoi(std::string{key()}) + 1), {});
    }

private:
    const Entities& entities_;
    std::atomic<int>& living_;
};

net::Task<> yield_in_hook() { co_await boost::asio::post(boost::asio::use_awaitable); }

TEST_F(EntityThreads, MayBeDestroyedWhileEntitiesSendAndArePassivated) {
    for (int repeat = 0; repeat < 12; ++repeat) {
        EntityHost host{.create = [this](const EntityStart& start) {
            return std::make_unique<RestlessEntity>(start, living);
        }};
        host.idle_timeout = std::chrono::milliseconds{4};
        if (repeat % 2 == 0) host.executor = pool.get_executor();
        if (repeat % 3 == 0) host.before_begin = [](std::size_t, FencingToken) { return yield_in_hook(); };
        if (repeat % 4 < 2) host.before_end = [](std::size_t) { return yield_in_hook(); };
        const ShardGroupOptions options{.name = "restless-" + std::to_string(repeat), .count = 8};
        const std::int64_t passivated = running.runtime->metrics().value("sharding.entities.passivated");
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
        {
            const auto entities = Entities::start(*running.node, options, std::move(host)).value();
            entities.tell("0", {});
            while (running.runtime->metrics().value("sharding.entities.passivated") == passivated) {
                ASSERT_LT(std::chrono::steady_clock::now(), deadline);
                ASSERT_TRUE(
                    entities.async_ask("mourner", {}, std::chrono::minutes{1}, boost::asio::use_future)
                        .get());
            }
        }
        EXPECT_EQ(living, 0);
    }
}

/// Replies how many messages have come in the order of their numbers.
class SequenceEntity final : public Entity {
public:
    void receive(const Delivery& message) override {
        if (message.is_question()) message.reply(text(std::to_string(next_)));
        if (message.text() == std::to_string(next_)) ++next_;
    }

private:
    int next_ = 0;
};

/// Returns the entity's count, or the error of a tell.
net::Task<std::string> flood_entity(const Entities& entities, std::string key, int tells) {
    constexpr std::chrono::minutes timeout{1};
    for (int number = 0; number < tells; ++number) {
        const std::string payload = std::to_string(number);
        const Tell message = text(payload);
        const auto queued = co_await entities.async_tell(key, message, timeout, boost::asio::use_awaitable);
        if (!queued) co_return queued.error().message();
    }
    const Tell question;
    for (;;) { // the last tell may have filled the window
        const auto count = co_await entities.async_ask(key, question, timeout, boost::asio::use_awaitable);
        if (count || count.error() != Errc::limit_reached)
            co_return std::string{count.value().payload.text()};
    }
}

TEST_F(EntityThreads, AFloodFromSeveralThreadsWaitsForRoomAndLosesNothing) {
    constexpr int tells = 6000; // more than a shard's window
    std::promise<void> resume;
    const std::shared_future<void> resumed = resume.get_future();
    const auto create = [resumed](const EntityStart& start) {
        if (start.key != "first") resumed.wait();
        return std::make_unique<SequenceEntity>();
    };
    const auto entities = Entities::start(*running.node, {.name = "flooded", .count = 1},
                                          {.create = create, .executor = pool.get_executor()})
                              .value();
    ASSERT_TRUE(entities.async_ask("first", {}, std::chrono::minutes{1}, boost::asio::use_future).get());
    boost::asio::thread_pool senders{2};
    auto alice =
        boost::asio::co_spawn(senders, flood_entity(entities, "alice", tells), boost::asio::use_future);
    auto bob = boost::asio::co_spawn(senders, flood_entity(entities, "bob", tells), boost::asio::use_future);
    while (running.runtime->metrics().value("sharding.tells.waited") < 2 &&
           alice.wait_for(std::chrono::milliseconds{1}) != std::future_status::ready) {
    }
    resume.set_value();
    EXPECT_EQ(alice.get(), std::to_string(tells));
    EXPECT_EQ(bob.get(), std::to_string(tells));
    senders.join();
}

TEST_F(EntityThreads, TopicsKeepTheOrderWhileAnotherThreadSubscribes) {
    constexpr int messages = 2000;
    auto topics = Topics::start(*running.node).value();
    const auto check = [this](const Delivery& message) {
        EXPECT_EQ(message.text(), std::to_string(next_number));
        if (++next_number == messages) heard_all.set_value();
    };
    const auto steady = topics.subscribe("numbers", check).value();
    std::thread churn{[&] {
        for (int i = 0; i < messages; ++i)
            topics.subscribe(i % 2 == 0 ? "numbers" : "other", [](const Delivery&) {}).value().end();
    }};
    for (int i = 0; i < messages; ++i)
        EXPECT_EQ(topics.publish("numbers", text(std::to_string(i))).value().queued, 1U);
    churn.join();
    EXPECT_EQ(heard_all.get_future().wait_for(std::chrono::minutes{1}), std::future_status::ready);
}

} // namespace
} // namespace muster
