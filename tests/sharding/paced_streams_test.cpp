// SPDX-License-Identifier: Apache-2.0
/// Awaited streams to handlers, topics and entities, on links with a delay and a rate.
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>
#include <thread>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

enum class StreamTo : std::uint8_t { Handler, Topic, Entity };

struct StreamedEntity final : Entity {
    explicit StreamedEntity(Dispatcher::Handler on_tell) : handler(std::move(on_tell)) {}
    void receive(const Delivery& tell) override { handler(tell); }
    Dispatcher::Handler handler;
};

struct StreamSetup {
    std::size_t tell_bytes = 16'384;
    std::uint64_t bytes_per_second = 5'000'000;
    Duration round_trip = 30ms;
    std::size_t io_loops = 0;
    std::size_t socket_bytes = std::size_t{64} << 20;
    std::size_t keys = 1; ///< of entities; tells to several may overtake each other
};

/// Node 1 streams to node 0. At the default rate, a full queue would delay an ask by 1.7 s.
class PacedStreams : public testing::TestWithParam<StreamTo> {
protected:
    void start(const StreamSetup& chosen) {
        setup = chosen;
        payload.resize(setup.tell_bytes, ' ');
        sim::WorldOptions options{.nodes = 2};
        options.config.daemon.workers = 1;
        options.config.transport.io_loops = setup.io_loops;
        if (paces_bursts) options.config.transport.pace_bursts = true;
        options.links.delay.min = options.links.delay.max = setup.round_trip / 2;
        options.links.bytes_per_second = setup.bytes_per_second;
        options.network.window_bytes = setup.socket_bytes;
        options.network.hash_payloads = false;
        world.emplace(options);
        world->start_all();
        ASSERT_TRUE(world->run_until_agreed(60s));
        start_recipients();
        world->run_for(5s);
    }
    void start_recipients() {
        const auto handler = [this](const Delivery& tell) {
            if (tell.is_question()) return static_cast<void>(tell.reply({}));
            const std::size_t number = std::stoul(std::string{tell.text().substr(0, 10)});
            EXPECT_TRUE(number == arrived || setup.keys > 1) << number << " in place of " << arrived;
            ++arrived;
        };
        for (const char* const path : {"/user/sink", "/user/other"})
            kept.push_back(node(0).receive(path, handler).value());
        for (std::size_t i = 0; i < 2; ++i) topics.push_back(Topics::start(node(i)).value());
        kept.push_back(topics[0].subscribe("news", handler).value());
        const auto make = [handler](auto&&...) { return std::make_unique<StreamedEntity>(handler); };
        entities.push_back(Entities::start(node(0), {.name = "sinks"}, {make}).value());
        entities.push_back(Entities::start_proxy(node(1), {.name = "sinks"}).value());
    }
    ClusterDaemonHandle& node(std::size_t index) { return (*world)[index].daemon(); }

    template <class Token>
    auto send(Token token) {
        std::ranges::copy(std::to_string(started++), payload.begin());
        const Tell tell{.target_path = "/user/sink", .payload = payload_of(payload)};
        if (GetParam() == StreamTo::Topic) return topics[1].async_publish("news", tell, std::move(token));
        if (GetParam() == StreamTo::Entity)
            return entities[1].async_tell(std::to_string(started % setup.keys), tell, timeout,
                                          std::move(token));
        return node(1).async_tell((*world)[0].address, tell, std::move(token));
    }
    auto count_success() {
        return [this](const result<void>& outcome) { ++(outcome ? succeeded : failed); };
    }
    boost::asio::awaitable<void> stream() {
        while (started < tells_max && failed == 0) {
            const result<void> outcome = co_await send(boost::asio::use_awaitable);
            count_success()(outcome);
        }
    }
    void spawn() { boost::asio::co_spawn((*world)[1].runtime->executor(), stream(), boost::asio::detached); }
    /// Queues more than the link takes in three seconds, so that the next call is held.
    void start_with_backlog() {
        start({.bytes_per_second = 500'000});
        for (int i = 0; i < 100; ++i) send([](const result<void>&) {});
        world->run_for(1ms);
    }

    Duration time_of_ask() {
        const Instant asked = world->now();
        bool has_ended = false;
        node(1).async_ask((*world)[0].address, {.target_path = "/user/other"}, 10s,
                          [&](const result<Answer>& reply) {
                              EXPECT_TRUE(reply);
                              has_ended = true;
                          });
        EXPECT_TRUE(world->run_until([&] { return has_ended; }, 20s));
        return world->now() - asked;
    }
    /// From one arrival to another, because large tells arrive in steps.
    double share_of_link(Duration time) {
        const auto await_arrival = [this] {
            EXPECT_TRUE(world->run_until([this, seen = arrived] { return arrived != seen; }, 5s));
        };
        await_arrival();
        const Instant since = world->now();
        const std::size_t before = arrived;
        world->run_for(time);
        await_arrival();
        return static_cast<double>((arrived - before) * setup.tell_bytes) /
               static_cast<double>(setup.bytes_per_second) /
               std::chrono::duration<double>{world->now() - since}.count();
    }
    void expect_quick_asks_on_a_full_link() {
        for (int i = 0; i < 15; ++i) EXPECT_LT(time_of_ask() / 1ms, 250) << "ask " << i;
        EXPECT_GT(share_of_link(1s), 0.9);
        finish();
    }
    void finish() {
        tells_max = 0;
        EXPECT_TRUE(world->run_until([this] { return arrived == started && succeeded == started; }, 30s));
    }

    bool paces_bursts = true;
    StreamSetup setup;
    std::string payload;
    std::chrono::milliseconds timeout = 30s;
    std::size_t tells_max = SIZE_MAX;
    std::size_t started = 0;
    std::size_t succeeded = 0;
    std::size_t failed = 0;
    std::size_t arrived = 0;
    boost::asio::cancellation_signal cancellation;
    std::optional<sim::World> world;
    std::vector<Topics> topics;
    std::vector<Entities> entities;
    std::vector<Registration> kept;
};

TEST_P(PacedStreams, DelayNoAskWithSmallTellsOnASlowLink) {
    start({.tell_bytes = 1000, .bytes_per_second = 1'000'000});
    spawn();
    expect_quick_asks_on_a_full_link();
}

TEST_P(PacedStreams, DelayNoAskWithLargeTellsAndQueueFewOfThem) {
    start({.tell_bytes = 400'000, .bytes_per_second = 1'000'000});
    spawn();
    world->run_for(3s);
    EXPECT_LE(started - arrived, 3U);
    expect_quick_asks_on_a_full_link();
}

TEST_P(PacedStreams, DelayNoAskFromAWorkerWithIoLoops) {
    start({.tell_bytes = 2000, .io_loops = 2});
    boost::asio::co_spawn(node(1).workers()[0]->executor(), stream(), boost::asio::detached);
    expect_quick_asks_on_a_full_link();
}

TEST_P(PacedStreams, DelayNoAskWhenThereAreMany) {
    start({.tell_bytes = 2000});
    for (int i = 0; i < 50; ++i) spawn();
    expect_quick_asks_on_a_full_link();
}

TEST_P(PacedStreams, DelayNoAskFromAThreadOutsideTheNode) {
    start({});
    while (started < 500) {
        send(count_success());
        ASSERT_TRUE(world->run_until([this] { return succeeded == started; }, 5s));
    }
    EXPECT_LT(time_of_ask() / 1ms, 250);
}

TEST_P(PacedStreams, QueueLittleBehindASocketThatTakesLessThanTheWindow) {
    start({.bytes_per_second = 100'000'000, .socket_bytes = 1'000'000});
    spawn();
    world->run_for(1s);
    for (int i = 0; i < 20; ++i) {
        world->run_for(7ms);
        EXPECT_LT((started - arrived) * setup.tell_bytes, setup.socket_bytes + 250'000);
    }
    finish();
}

TEST_P(PacedStreams, FillALinkThatHoldsMostOfATopicWindow) {
    start({.bytes_per_second = 32'000'000, .round_trip = 100ms});
    spawn();
    world->run_for(2s);
    for (int second = 0; second < 6; ++second) EXPECT_GT(share_of_link(1s), 0.9) << "second " << second;
    finish();
}

TEST_P(PacedStreams, OverlapTellsOfMoreThanHalfTheQueue) {
    start({.tell_bytes = 5'000'000, .bytes_per_second = 32'000'000, .round_trip = 100ms});
    spawn();
    world->run_for(2s);
    EXPECT_GT(share_of_link(4s), 0.9);
    finish();
}

TEST_P(PacedStreams, DoNotHoldASingleTellOfAnySize) {
    start({.tell_bytes = 2'000'000});
    send(count_success());
    world->run_for(1ms);
    EXPECT_EQ(succeeded, 1U);
}

TEST_P(PacedStreams, BufferABurstWhileThePeerPausesAndArePacedAgainAfterwards) {
    start({});
    world->pause(0, 1500ms);
    spawn();
    world->run_for(700ms);
    EXPECT_GT(succeeded, 200U);
    world->run_for(1s);
    // The stream adds to the backlog until the calls since the stall are a quarter of it.
    for (int round = 0; round < 2; ++round)
        EXPECT_TRUE(world->run_until([this, burst = started] { return arrived >= burst; }, 20s));
    expect_quick_asks_on_a_full_link();
}

TEST_P(PacedStreams, BufferABurstWhileTheLaneIsHeld) {
    start({});
    std::shared_ptr<void> hold;
    const auto hold_lane = [&hold](const Delivery& tell) { hold = (*tell.raw().gate)->hold(); };
    const Registration holder = node(0).receive("/user/hold", hold_lane).value();
    node(1).tell((*world)[0].address, {.target_path = "/user/hold"});
    ASSERT_TRUE(world->run_until([&] { return hold != nullptr; }, 1s));
    spawn();
    world->run_for(700ms);
    EXPECT_GT(succeeded, 200U);
    EXPECT_EQ(arrived, 0U);
    hold.reset();
    finish();
}

TEST_P(PacedStreams, GoOnBesideAFullMailbox) {
    start({});
    kept.push_back(
        node(0).receive("/user/full", [](const Delivery&) {}, {.tells_max = 1, .worker = 0}).value());
    auto& worker = dynamic_cast<sim::Runtime&>(*node(0).workers()[0]);
    worker.pause();
    for (int i = 0; i < 100; ++i) node(1).tell((*world)[0].address, {.target_path = "/user/full"});
    spawn();
    expect_quick_asks_on_a_full_link();
    worker.resume();
}

TEST_P(PacedStreams, DoNotHoldAFutureOfTheThreadThatRunsTheLoop) {
    start_with_backlog();
    EXPECT_EQ(send(boost::asio::use_future).wait_for(20s), std::future_status::ready);
}

TEST_P(PacedStreams, AreNotSlowedByABacklogOfPlainTells) {
    start({.tell_bytes = 100});
    const std::string chunk(10'000, 'x');
    kept.push_back(node(0).receive("/user/plain", [](const Delivery&) {}).value());
    for (int i = 0; i < 400; ++i)
        ASSERT_EQ(
            node(1).tell((*world)[0].address, {.target_path = "/user/plain", .payload = payload_of(chunk)}),
            TellResult::Queued);
    tells_max = 1000;
    spawn();
    world->run_for(10ms);
    EXPECT_EQ(succeeded, tells_max);
    finish();
}

TEST(PacedFutures, CompleteBeforeTheLoopHasRun) {
    std::thread{[] { // the thread of the other tests has run a loop
        sim::WorldOptions options{.nodes = 2};
        options.config.transport.pace_bursts = true;
        sim::World world{options};
        world.start_all();
        const std::string chunk(100'000, 'x');
        const Tell tell{.target_path = "/user/sink", .payload = payload_of(chunk)};
        for (int i = 0; i < 3; ++i)
            EXPECT_EQ(
                world[1].daemon().async_tell(world[0].address, tell, boost::asio::use_future).wait_for(20s),
                std::future_status::ready);
    }}
        .join();
}

TEST_P(PacedStreams, HoldACallNoLongerThanASecondOrItsTimeout) {
    start_with_backlog();
    timeout = GetParam() == StreamTo::Entity ? 200ms : 1s;
    send(count_success());
    world->run_for(timeout - 20ms);
    EXPECT_EQ(succeeded, 0U);
    world->run_for(21ms);
    EXPECT_EQ(succeeded, 1U);
}

TEST_P(PacedStreams, ReportAQueuedTellAsSentWhenItsCallbackIsCancelled) {
    start_with_backlog();
    send(boost::asio::bind_cancellation_slot(cancellation.slot(), count_success()));
    world->run_for(50ms);
    EXPECT_EQ(succeeded, 0U);
    cancellation.emit(boost::asio::cancellation_type::terminal);
    world->run_for(1ms);
    EXPECT_EQ(succeeded, 1U);
    EXPECT_TRUE(world->run_until([this] { return arrived == started; }, 10s));
}

TEST_P(PacedStreams, ReportAQueuedTellAsSentWhenItsCoroutineIsCancelled) {
    start_with_backlog();
    tells_max = started + 1;
    boost::asio::co_spawn((*world)[1].runtime->executor(), stream(),
                          boost::asio::bind_cancellation_slot(cancellation.slot(), boost::asio::detached));
    world->run_for(50ms);
    EXPECT_EQ(succeeded, 0U);
    cancellation.emit(boost::asio::cancellation_type::terminal);
    world->run_for(1ms);
    EXPECT_EQ(succeeded, 1U);
}

TEST_P(PacedStreams, ReportAQueuedTellAsSentWhenThePeerCrashes) {
    start_with_backlog();
    send(count_success());
    world->run_for(50ms);
    world->crash(0);
    world->run_for(700ms);
    EXPECT_EQ(succeeded, 1U);
}

TEST_P(PacedStreams, ReportAQueuedTellAsSentWhenTheirNodeStops) {
    start_with_backlog();
    send(count_success());
    world->leave(1);
    EXPECT_TRUE(world->run_until([this] { return !(*world)[1].running(); }, 30s));
    EXPECT_EQ(succeeded, 1U);
}

/// Without pace_bursts.
class DefaultStreams : public PacedStreams {
protected:
    DefaultStreams() { paces_bursts = false; }

    void expect_burst_not_to_wait(std::size_t bytes = 3'000'000) {
        tells_max = started + bytes / setup.tell_bytes;
        spawn();
        world->run_for(1ms);
        EXPECT_EQ(succeeded, tells_max);
    }
};

TEST_P(DefaultStreams, DoNotHoldABurstThatFits) {
    start({});
    expect_burst_not_to_wait();
    world->leave(1);
    finish();
}

TEST_P(DefaultStreams, DoNotHoldABurstOfLargeTellsThatFits) {
    start({.tell_bytes = 400'000});
    expect_burst_not_to_wait();
}

TEST_P(DefaultStreams, FillTheirQueueAgainAndAgain) {
    start({});
    spawn();
    world->run_for(4s);
    const auto is_far_ahead = [this] { return succeeded > arrived + 3'000'000 / setup.tell_bytes; };
    EXPECT_TRUE(world->run_until(is_far_ahead, 2s));
}

TEST_P(DefaultStreams, DoNotHoldABurstRightAfterOneThatFilledItsQueue) {
    start({});
    tells_max = 12'000'000 / setup.tell_bytes;
    spawn();
    ASSERT_TRUE(world->run_until([this] { return arrived == tells_max; }, 10s));
    world->run_for(2 * setup.round_trip);
    expect_burst_not_to_wait(1'000'000);
}

class DefaultEntityStreams : public DefaultStreams {};

TEST_P(DefaultEntityStreams, FillTheBufferOfTheirTypeBehindAFullLane) {
    start({.tell_bytes = 1000, .bytes_per_second = 12'500'000, .round_trip = 2ms, .keys = 1000});
    expect_burst_not_to_wait(20'000'000);
    world->leave(1);
    finish();
}

std::string name_of_stream(const testing::TestParamInfo<StreamTo>& test) {
    return std::array{"Handler", "Topic", "Entity"}.at(static_cast<std::size_t>(test.param));
}

INSTANTIATE_TEST_SUITE_P(To, PacedStreams,
                         testing::Values(StreamTo::Handler, StreamTo::Topic, StreamTo::Entity),
                         name_of_stream);
INSTANTIATE_TEST_SUITE_P(To, DefaultStreams,
                         testing::Values(StreamTo::Handler, StreamTo::Topic, StreamTo::Entity),
                         name_of_stream);
INSTANTIATE_TEST_SUITE_P(To, DefaultEntityStreams, testing::Values(StreamTo::Entity), name_of_stream);

} // namespace
} // namespace muster::test
