// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Three simulated nodes. Node 0 serves /store with a coroutine.
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <deque>
#include <gmock/gmock.h>
#include <muster/sim/world.hpp>
#include <string>
#include <vector>

namespace muster::test {

using namespace std::chrono_literals;
using boost::asio::awaitable;
using boost::asio::use_awaitable;
using Texts = std::vector<std::string>;

/// Keeps coroutines waiting until the test lets them go on.
class Turnstile {
public:
    awaitable<result<void>> wait() { return detail::initiate<result<void>>({}, use_awaitable, enlist()); }
    awaitable<result<void>> wait_ignoring_cancellation() {
        return detail::initiate<result<void>>(
            {}, boost::asio::bind_cancellation_slot(boost::asio::cancellation_slot{}, use_awaitable),
            enlist());
    }
    /// The one that has waited for longest.
    void release_one() {
        auto oldest = std::move(waiting_.front());
        waiting_.pop_front();
        oldest({});
    }
    void release_all() {
        while (!waiting_.empty()) release_one();
    }

private:
    using Done = UniqueFunction<void(result<void>)>;
    std::function<void(Done)> enlist() {
        return [this](Done done) { waiting_.push_back(std::move(done)); };
    }

    std::deque<Done> waiting_;
};

enum class Place : std::uint8_t { NodeLoop, Worker, Executor };

class CoroutineFixture : public testing::Test {
protected:
    CoroutineFixture() {
        options.links.delay.min = options.links.delay.max = 1ms;
        options.config.daemon.workers = 1;
        options.log_level = LogLevel::Info;
    }
    void TearDown() override {
        registration.end();
        turnstile.release_all();
        if (world) run_for(10ms);
    }
    void start() {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        store = node(0).actor("/store");
    }
    Node& node(std::size_t index) { return *(*world)[index].node; }
    MailboxOptions at(Place place, MailboxOptions mailbox = {}) {
        if (place == Place::Worker) mailbox.worker = 0;
        if (place == Place::Executor) mailbox.executor = executor.get_executor();
        return mailbox;
    }
    /// Each call waits at the turnstile, and then replies with its own text.
    void serve(const MailboxOptions& mailbox) {
        registration = node(0).receive("/store", echo_later(), mailbox).value();
    }
    std::function<awaitable<void>(const Delivery&)> echo_later() {
        return [this](const Delivery& message) -> awaitable<void> {
            begun.emplace_back(message.text());
            auto wait = ignores_cancellation ? turnstile.wait_ignoring_cancellation() : turnstile.wait();
            const result<void> released = co_await std::move(wait);
            (released ? finished : cancelled).emplace_back(message.text());
            if (released && message.is_question()) static_cast<void>(message.reply(text(message.text())));
        };
    }
    void tell(std::size_t from, const Texts& texts) {
        for (const std::string& one : texts) ASSERT_EQ(node(from).tell(store, text(one)), TellResult::Queued);
    }
    void ask(std::size_t from, const std::string& question, std::chrono::milliseconds timeout = 100s) {
        node(from).async_ask(store, text(question), timeout, [this](const result<Answer>& answer) {
            if (answer)
                replies.emplace_back(answer->payload.text());
            else
                errors.push_back(answer.error());
        });
    }
    /// The executor runs too, unless the test has stopped it.
    void run_for(Duration time) {
        for (const Instant end = world->now() + time; world->now() < end; world->run_for(1ms)) {
            if (!executor_runs) continue;
            executor.restart();
            executor.poll();
        }
    }
    std::int64_t metric(std::string_view name) { return (*world)[0].runtime->metrics().value(name); }
    std::string log() {
        std::string lines;
        for (const LogRecord& record : (*world)[0].log->records()) lines += record.to_line() + '\n';
        return lines;
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    ActorAddress store;
    bool executor_runs = true;
    bool ignores_cancellation = false;
    Texts begun;
    Texts finished;
    Texts cancelled;
    Texts replies;
    std::vector<Error> errors;
    boost::asio::io_context executor;
    std::optional<sim::World> world;
    Turnstile turnstile;
    Registration registration;
};

/// For the rules that hold wherever the calls run.
class CoroutineAnywhere : public CoroutineFixture, public testing::WithParamInterface<Place> {
protected:
    void SetUp() override { start(); }
    MailboxOptions here(const MailboxOptions& mailbox = {}) { return at(GetParam(), mailbox); }
};

inline std::string name_of_place(const testing::TestParamInfo<Place>& info) {
    if (info.param == Place::NodeLoop) return "NodeLoop";
    return info.param == Place::Worker ? "Worker" : "Executor";
}

inline auto all_places() { return testing::Values(Place::NodeLoop, Place::Worker, Place::Executor); }

} // namespace muster::test
