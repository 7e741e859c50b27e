// SPDX-License-Identifier: Apache-2.0
/// The time left of an ask on each way that it can take, and asks_expire.
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using testing::ElementsAre;

constexpr std::int64_t no_deadline = -1;

auto about(std::int64_t ms) { return testing::AllOf(testing::Ge(ms - 60), testing::Le(ms + 60)); }

class HandlerSink final : public RemoteMessageSink {
public:
    explicit HandlerSink(Dispatcher::Handler handler) : handler_(std::move(handler)) {}
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells) handler_(Delivery::of(tell));
    }
    bool accepts_calls_on_io_loops() const noexcept override { return true; }

private:
    Dispatcher::Handler handler_;
};

/// Node 0 asks. Each node has the recipients /loop, /worker and /sink.
class Deadlines : public testing::Test {
protected:
    void start() {
        start_without_ask();
        ask("/loop", 1s);
        run_for(200ms);
        errors.clear();
    }
    void start_without_ask() {
        options.config.daemon.sbr.reset(); // a pause removes nobody
        options.config.daemon.workers = 1;
        options.make_sink = [this](std::size_t) { return std::make_shared<HandlerSink>(record); };
        options.check = false;
        world.emplace(options);
        world->start_all();
        ASSERT_TRUE(world->run_until_agreed(60s));

        // The clocks end up 10 s apart.
        world->set_clock(0, {.drift_ppb = 100'000'000});
        world->run_for(100s);
        world->set_clock(0, {});
        for (const std::size_t i : {0U, 1U}) {
            node(i).receive("/loop", record).value().detach();
            node(i).receive("/worker", record, on_worker()).value().detach();
        }
    }
    ClusterDaemonHandle& node(std::size_t i) { return (*world)[i].daemon(); }
    ActorAddress at(std::string_view path, std::size_t i = 1) {
        return ActorAddress::of((*world)[i].address, path).value();
    }
    void ask(const ActorAddress& to, milliseconds timeout, const Tell& message = {}) {
        node(0).async_ask(to, message, timeout, [this](const result<Answer>& answer) {
            if (!answer) errors.push_back(answer.error().code);
        });
    }
    void ask(std::string_view path, milliseconds timeout) { ask(at(path), timeout); }
    /// Returns the milliseconds left of what was handled since the last call.
    std::vector<std::int64_t> run_for(Duration time) {
        world->run_for(time);
        return std::exchange(seen, {});
    }
    void receive_on_executor(const std::string& path, std::optional<bool> asks_expire = {}) {
        node(1)
            .receive(path, record, {.executor = context.get_executor(), .asks_expire = asks_expire})
            .value()
            .detach();
    }
    void receive_slowly(const std::string& path, Duration work) {
        const auto handler = [this, work](const Delivery& request) {
            dynamic_cast<sim::Runtime&>(*node(1).workers()[0]).spend(work);
            record(request);
        };
        node(1).receive(path, handler, on_worker()).value().detach();
    }
    std::int64_t expired() { return (*world)[1].runtime->metrics().value("node.asks.expired"); }

    sim::WorldOptions options{.nodes = 2};
    std::vector<std::int64_t> seen;
    std::vector<Errc> errors;
    const Dispatcher::Handler record = [this](const Delivery& request) {
        seen.push_back(request.time_left().value_or(milliseconds{no_deadline}).count());
        request.reply(text("done"));
    };
    boost::asio::io_context context;
    std::optional<sim::World> world;
};

TEST_F(Deadlines, ReachEveryRecipientInEveryEncodingAndNeverATell) {
    start();
    const auto send_all = [this](const ActorAddress& to, const Tell& message) {
        ask(to, 5s, message);
        node(0).tell(to, text("between"));
        ask(to, 7s);
        ask(to, 9s, text(std::string(20'000, 'x')));
    };
    std::vector<Tell> messages{{.trace_context = payload_of("trace")},
                               zero_copy_tell("shared", std::string(50'000, 'x'))};
    for (const std::size_t bytes : {0U, 3000U, 8120U, 100'000U, 600'000U})
        messages.push_back(text(std::string(bytes, 'x')));

    for (net::Runtime* const loop :
         std::array<net::Runtime*, 2>{(*world)[0].runtime.get(), node(0).workers()[0]})
        for (const ActorAddress& to :
             {at("/loop"), at("/worker"), at("/sink"), at("/loop", 0), at("/worker", 0)})
            for (const Tell& message : messages) {
                loop->post([&] { send_all(to, message); });
                EXPECT_THAT(run_for(500ms), ElementsAre(about(5000), no_deadline, about(7000), about(9000)))
                    << to.to_string() << ", " << message.payload.size() << " bytes";
            }
    EXPECT_THAT(errors, ElementsAre());
}

TEST_F(Deadlines, CountAPauseOfEitherProcess) {
    start();
    for (const std::size_t paused : {0U, 1U}) {
        world->pause(paused, 3s);
        ask("/loop", 5s);
        EXPECT_THAT(run_for(3200ms), ElementsAre(about(2000))) << paused;
    }
}

TEST_F(Deadlines, CountAPauseThatBeganBeforeTheFirstAskOfASession) {
    start_without_ask();
    node(0).tell(at("/loop"), text("opens the session"));
    ASSERT_THAT(run_for(200ms), ElementsAre(no_deadline));

    world->pause(1, 3s);
    ask("/loop", 5s);
    EXPECT_THAT(run_for(3200ms), ElementsAre(about(2000)));
}

TEST_F(Deadlines, CountAPauseThatBeganBeforeTheSessionOpened) {
    start_without_ask();
    run_for(5min);

    world->pause(1, 3s);
    ask("/loop", 5s);
    EXPECT_THAT(run_for(3200ms), ElementsAre(about(2000)));
}

TEST_F(Deadlines, CountTheTimeUntilAReconnect) {
    start();
    world->partition({0});
    const Instant deadline = world->now() + 20s;
    ask("/loop", 20s); // is sent twice
    run_for(1s);
    world->reset_connections(0, 1);
    run_for(1s);
    ask("/loop", 18s); // waits in the outbox
    run_for(2s);
    world->heal();
    ASSERT_TRUE(world->run_until([&] { return seen.size() == 2; }, 15s));
    EXPECT_THAT(seen, testing::Each(about((deadline - world->now()) / 1ms)));
}

TEST_F(Deadlines, CountTheTimeInAPausedLaneAMailboxAndAfterAForward) {
    start();
    std::shared_ptr<void> hold;
    const auto holder =
        node(1).receive("/hold", [&](const Delivery& tell) { hold = (*tell.raw().gate)->hold(); });
    const auto forwarder =
        node(1).receive("/forward", [&](const Delivery& request) { request.forward(at("/loop", 0)).value(); },
                        {.executor = context.get_executor()});
    node(0).tell(at("/hold"), text(""));
    run_for(100ms);

    ask("/forward", 5s);
    run_for(1s);
    hold.reset();
    run_for(1s);
    context.poll();
    EXPECT_THAT(run_for(1s), ElementsAre(about(3000)));
}

TEST_F(Deadlines, RunDownInAResponder) {
    start();
    Responder responder;
    EXPECT_FALSE(responder.time_left());
    const auto later =
        node(1).receive("/later", [&](const Delivery& request) { responder = request.responder(); });
    ask("/later", 3s);
    run_for(1s);
    EXPECT_THAT(responder.time_left().value().count(), about(2000));
    run_for(3s);
    EXPECT_EQ(responder.time_left(), 0ms);
}

TEST_F(Deadlines, DoNotStopAnAskUnlessAsksExpire) {
    options.config.daemon.asks_expire = false;
    start();
    world->pause(1, 2s);
    for (const char* path : {"/loop", "/worker", "/sink"}) ask(path, 1s);
    EXPECT_THAT(run_for(3s), ElementsAre(0, 0, 0));
    EXPECT_EQ(expired(), 0);
}

TEST_F(Deadlines, StopOnlyTheLateAsksIfAsksExpire) {
    start();
    for (const char* path : {"/loop", "/worker", "/sink"}) {
        world->pause(1, 2s);
        ask(path, 1s);
        node(0).tell(at(path), text(""));
        ask(path, 2040ms); // it has no time for the way back
        ask(path, 10s);
        EXPECT_THAT(run_for(2200ms), ElementsAre(no_deadline, about(8000))) << path;
        EXPECT_THAT(std::exchange(errors, {}), ElementsAre(Errc::timed_out, Errc::overloaded)) << path;
    }
    EXPECT_EQ(expired(), 6);
}

TEST_F(Deadlines, FollowTheOptionOfAMailbox) {
    for (const bool of_node : {false, true}) {
        options.config.daemon.asks_expire = of_node;
        start();
        receive_on_executor("/own", !of_node);
        world->pause(1, 2s);
        ask("/own", 1s);
        run_for(3s);
        context.restart();
        context.poll();
        EXPECT_EQ(seen.size(), of_node ? 1U : 0U);
        EXPECT_EQ(expired(), of_node ? 0 : 1);
    }
}

TEST_F(Deadlines, StopAnAskThatHasLessTimeThanItsHandlerTakes) {
    start();
    receive_slowly("/slow", 400ms);
    for (int i = 0; i < 16; ++i) ask("/slow", 1min);
    run_for(10s);
    for (int i = 0; i < 3; ++i) ask("/slow", 1s);
    EXPECT_EQ(run_for(2s).size(), 2U);
    EXPECT_THAT(errors, ElementsAre(Errc::overloaded));
}

TEST_F(Deadlines, StopTheAsksOfANodeThatHasEnded) {
    start();
    receive_on_executor("/own");
    ask("/own", 1min);
    node(0).tell(at("/own"), text(""));
    run_for(1s);
    world->crash(1);
    context.poll();
    EXPECT_THAT(seen, ElementsAre(no_deadline));
}

TEST_F(Deadlines, LetCallersThatWaitRecoverWithinTwoTimeouts) {
    start();
    receive_slowly("/slow", 10ms);
    int idle_callers = 80;
    int failures = 0;
    const auto failures_in = [&](Duration time) {
        for (; time > 0s; time -= 10ms, run_for(10ms))
            for (; idle_callers > 0; --idle_callers)
                node(0).async_ask(at("/slow"), text(""), 1s, [&](const result<Answer>& answer) {
                    ++idle_callers;
                    failures += answer ? 0 : 1;
                });
        return std::exchange(failures, 0);
    };
    EXPECT_EQ(failures_in(2s), 0);
    world->pause(1, 500ms);
    EXPECT_GT(failures_in(500ms + 2s), 0);
    EXPECT_EQ(failures_in(5s), 0);
    run_for(2s); // the callbacks use this test's variables
}

TEST_F(Deadlines, LetAHandlerRecoverWithinTwoTimeoutsAlthoughCallersRetry) {
    start();
    receive_slowly("/slow", 7ms);
    const auto offer = [this](Duration time) {
        for (; time > 0s; time -= 10ms, run_for(10ms))
            node(0).async_ask(at("/slow"), text(""), 1s, [this](const result<Answer>& answer) {
                if (!answer) ask("/slow", 1s);
            });
    };
    offer(1s);
    world->pause(1, 3s);
    offer(3s + 2s);
    EXPECT_GT(std::exchange(errors, {}).size(), 50U);
    offer(5s);
    run_for(3s);
    EXPECT_THAT(errors, ElementsAre());
}

} // namespace
} // namespace muster::test
