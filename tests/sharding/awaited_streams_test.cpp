// SPDX-License-Identifier: Apache-2.0
/// Awaited streams to handlers, topics and entities, on links with a delay and a rate.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <gtest/gtest.h>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>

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
    std::size_t keys = 1; ///< of entities; tells to several may overtake each other
};

/// Node 1 streams to node 0.
class AwaitedStreams : public testing::TestWithParam<StreamTo> {
protected:
    void start(const StreamSetup& chosen) {
        setup = chosen;
        payload.resize(setup.tell_bytes, ' ');
        sim::WorldOptions options{.nodes = 2};
        options.config.daemon.workers = 1;
        options.links.delay.min = options.links.delay.max = setup.round_trip / 2;
        options.links.bytes_per_second = setup.bytes_per_second;
        options.network.window_bytes = std::size_t{64} << 20;
        options.network.hash_payloads = false;
        world.emplace(options);
        world->start_all();
        ASSERT_TRUE(world->run_until_agreed(60s));
        start_recipients();
        world->run_for(5s);
    }
    void start_recipients() {
        const auto handler = [this](const Delivery& tell) {
            const std::size_t number = std::stoul(std::string{tell.text().substr(0, 10)});
            EXPECT_TRUE(number == arrived || setup.keys > 1) << number << " in place of " << arrived;
            ++arrived;
        };
        kept.push_back(node(0).receive("/user/sink", handler).value());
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
            return entities[1].async_tell(std::to_string(started % setup.keys), tell, 30s, std::move(token));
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
    void expect_burst_not_to_wait(std::size_t bytes = 3'000'000) {
        tells_max = started + bytes / setup.tell_bytes;
        spawn();
        world->run_for(1ms);
        EXPECT_EQ(succeeded, tells_max);
    }
    void finish() {
        tells_max = 0;
        EXPECT_TRUE(world->run_until([this] { return arrived == started && succeeded == started; }, 30s));
    }

    StreamSetup setup;
    std::string payload;
    std::size_t tells_max = SIZE_MAX;
    std::size_t started = 0;
    std::size_t succeeded = 0;
    std::size_t failed = 0;
    std::size_t arrived = 0;
    std::optional<sim::World> world;
    std::vector<Topics> topics;
    std::vector<Entities> entities;
    std::vector<Registration> kept;
};

TEST_P(AwaitedStreams, DoNotHoldABurstThatFits) {
    start({});
    expect_burst_not_to_wait();
    world->leave(1);
    finish();
}

TEST_P(AwaitedStreams, DoNotHoldABurstOfLargeTellsThatFits) {
    start({.tell_bytes = 400'000});
    expect_burst_not_to_wait();
}

TEST_P(AwaitedStreams, FillTheirQueueAgainAndAgain) {
    start({});
    spawn();
    world->run_for(4s);
    const auto is_far_ahead = [this] { return succeeded > arrived + 3'000'000 / setup.tell_bytes; };
    EXPECT_TRUE(world->run_until(is_far_ahead, 2s));
}

TEST_P(AwaitedStreams, DoNotHoldABurstRightAfterOneThatFilledItsQueue) {
    start({});
    tells_max = 12'000'000 / setup.tell_bytes;
    spawn();
    ASSERT_TRUE(world->run_until([this] { return arrived == tells_max; }, 10s));
    world->run_for(2 * setup.round_trip);
    expect_burst_not_to_wait(1'000'000);
}

class AwaitedEntityStreams : public AwaitedStreams {};

TEST_P(AwaitedEntityStreams, FillTheBufferOfTheirTypeBehindAFullLane) {
    start({.tell_bytes = 1000, .bytes_per_second = 12'500'000, .round_trip = 2ms, .keys = 1000});
    expect_burst_not_to_wait(20'000'000);
    world->leave(1);
    finish();
}

std::string name_of_stream(const testing::TestParamInfo<StreamTo>& test) {
    return std::array{"Handler", "Topic", "Entity"}.at(static_cast<std::size_t>(test.param));
}

INSTANTIATE_TEST_SUITE_P(To, AwaitedStreams,
                         testing::Values(StreamTo::Handler, StreamTo::Topic, StreamTo::Entity),
                         name_of_stream);
INSTANTIATE_TEST_SUITE_P(To, AwaitedEntityStreams, testing::Values(StreamTo::Entity), name_of_stream);

} // namespace
} // namespace muster::test
