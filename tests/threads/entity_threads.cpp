// SPDX-License-Identifier: Apache-2.0
/// Entities and topics on real threads.
#include "running_node.hpp"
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
