// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Three nodes with a worker each, of which the first two run Topics.
#include "../node/world.hpp"
#include "../support/short_times.hpp"
#include <array>
#include <muster/sharding/topics.hpp>

namespace muster::test {

class TopicFlow : public testing::Test {
protected:
    using Outcome = std::shared_ptr<std::optional<result<void>>>;

    virtual bool has_early_verdicts() const { return true; }
    void SetUp() override {
        for (std::size_t i = 0; i < 3; ++i) world.add_host();
        for (std::size_t i = 0; i < 3; ++i) {
            auto config = has_early_verdicts() ? world.config(i) : without_early_verdicts(world.config(i));
            config.daemon.workers = 1;
            world.start(i, config);
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        start(0);
        start(1);
    }
    void start(std::size_t node, const std::optional<MailboxOptions>& mailbox = {}) {
        topics[node].reset();
        topics[node].emplace(Topics::start(world[node].daemon(), mailbox).value());
    }
    sim::Runtime& worker(std::size_t node) {
        return dynamic_cast<sim::Runtime&>(*world[node].daemon().workers()[0]);
    }
    static auto record(const Outcome& outcome) {
        return [outcome](result<void> done) { *outcome = std::move(done); };
    }
    Outcome subscribed(std::size_t node, TopicOrFilter topic, std::chrono::milliseconds timeout = 5s) {
        Outcome outcome = std::make_shared<Outcome::element_type>();
        topics[node]->async_subscribed(topic, timeout, record(outcome));
        return outcome;
    }
    Outcome publish_later(std::string_view topic) {
        Outcome outcome = std::make_shared<Outcome::element_type>();
        topics[0]->async_publish(topic, text(next_text()), record(outcome));
        return outcome;
    }
    result<void> wait(const Outcome& outcome) {
        world.run_until([&] { return outcome->has_value(); });
        return outcome->value_or(Error{Errc::cancelled, "the test", "the call has not completed"});
    }
    std::string next_text() { return std::to_string(sent++) + std::string(20'000, ' '); }
    /// Checks the order of next_text().
    Dispatcher::Handler in_order() {
        return [this](const Delivery& message) {
            EXPECT_EQ(std::stoul(std::string{message.text().substr(0, 10)}), heard++);
        };
    }
    /// Node 0 publishes, with time for receipts, until a copy is dropped.
    void fill(std::string_view topic) {
        const std::size_t before = sent;
        while (topics[0]->publish(topic, text(next_text())).value().dropped == 0) {
            ASSERT_LT(sent - before, 1000U);
            world.network.run_for(2ms);
        }
        --sent;
    }
    /// Node 1 gets a subscriber of "slow" whose worker stands still, and node 0 fills its window.
    void stall() {
        keep(topics[1]->subscribe("slow", in_order(), {.tells_max = 10, .worker = 0}));
        ASSERT_TRUE(wait(subscribed(1, "slow")));
        worker(1).pause();
        fill("slow");
    }
    testing::AssertionResult answers_within(std::size_t node, std::chrono::milliseconds timeout) {
        const auto echo =
            world[node].daemon().receive("/user/echo", [](const Delivery& ask) { ask.reply({}); });
        std::optional<std::string> error;
        world[0].daemon().async_ask(
            world[node].address(), {.target_path = "/user/echo"}, timeout,
            [&](const result<Answer>& answer) { error = answer ? "" : answer.error().message(); });
        world.run_until([&] { return error.has_value(); });
        return testing::AssertionResult{error == ""} << error.value_or("the ask has not completed");
    }
    void keep(result<Registration> registration) { kept.push_back(std::move(registration).value()); }
    std::int64_t metric(std::size_t node, std::string_view name) {
        return world[node].runtime->metrics().value(name);
    }

    std::size_t sent = 0;
    std::size_t heard = 0;
    std::vector<std::string> paths;
    World world;
    std::array<std::optional<Topics>, 23> topics;
    std::vector<Registration> kept;
};

} // namespace muster::test
