// SPDX-License-Identifier: Apache-2.0
/// Two pipelines in opposite directions, on entities and on mailboxes. On each of two nodes, a source feeds
/// a mapper on the other node, which feeds a counter on the first. So each lane carries two stages.
#include "node/node_internals.hpp"
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::test::pipelines {
namespace {

using namespace std::chrono_literals;
using boost::asio::awaitable;
using boost::asio::use_awaitable;

/// The items of one source are more than a queue, a shard's window and a recipient hold together.
constexpr std::size_t item_count = 20'000;
constexpr std::size_t item_bytes = 4096;
constexpr std::array<std::size_t, 2> both_nodes{0, 1};
/// Longer than the default turn_timeout, so that a mapper's wait for room is too.
constexpr std::chrono::seconds counter_pause{12};

struct Item {
    static constexpr auto manifest = "item";
    std::string counter;
    std::string bytes;
};
struct Totals {
    std::size_t counted = 0;
    std::size_t refused = 0;
    std::size_t cancelled = 0; ///< of those refused
};

struct Counter : Actor<Counter, Item> {
    explicit Counter(Totals* all) : totals(all) {}
    awaitable<void> on(Item /*item*/) {
        if (++totals->counted % 1000 == 0) co_await sleep(counter_pause);
    }
    Totals* totals;
};

struct Mapper : Actor<Mapper, Item> {
    Mapper(Totals* all, bool waits) : totals(all), waits_for_room(waits) {}
    awaitable<void> on(Item item) {
        const auto counters = actors<Counter>();
        result<void> sent;
        if (waits_for_room)
            sent = co_await counters.async_tell(item.counter, item, 5min, use_awaitable);
        else
            sent = counters.tell(item.counter, item);
        if (!sent) ++totals->refused;
        if (!sent && sent.error() == Errc::cancelled) ++totals->cancelled;
    }
    Totals* totals;
    bool waits_for_room;
};

/// Gives the test a handle that sends from this entity's node.
struct Source : Actor<Source, Item> {
    explicit Source(std::vector<ActorsRef<Mapper>>* all) : senders(all) {}
    void on(const Item& /*item*/) { senders->push_back(actors<Mapper>()); }
    std::vector<ActorsRef<Mapper>>* senders;
};

class EntityPipeline : public testing::Test {
public:
    void run(bool waits_for_room, const ActorOptions& mappers = {.name = "mappers"}) {
        kit.start<Counter>({.name = "counters", .turn_timeout = 5min}, &totals);
        kit.start<Mapper>(mappers, &totals, waits_for_room);
        kit.start<Source>({.name = "sources"}, &senders);
        kit.advance(10s);
        for (const std::size_t node : both_nodes) kit.ask<Source>(key_on<Source>(node), Item{}).value();
        for (const std::size_t node : both_nodes) {
            Item item{key_on<Counter>(node), std::string(item_bytes, 'x')};
            co_spawn(NodeInternals{*kit.world()[node].node}.executor(),
                     feed(senders.at(node), key_on<Mapper>(1 - node), std::move(item)),
                     boost::asio::detached);
        }
        EXPECT_TRUE(
            kit.world().run_until([&] { return totals.counted + totals.refused == 2 * item_count; }, 20min))
            << totals.counted << " counted, " << totals.refused << " refused";
    }
    static awaitable<void> feed(ActorsRef<Mapper> mappers, std::string key, Item item) {
        for (std::size_t i = 0; i < item_count; ++i) {
            const auto sent = co_await mappers.async_tell(key, item, 5min, use_awaitable);
            EXPECT_TRUE(sent);
        }
    }
    template <class Self>
    std::string key_on(std::size_t node) {
        for (int i = 0; i < 1000; ++i)
            if (kit.host_of<Self>(std::to_string(i)) == node) return std::to_string(i);
        throw std::runtime_error{"one node hosts all keys"};
    }

    Totals totals;
    sim::EntityKit kit{{.nodes = 2}};
    std::vector<ActorsRef<Mapper>> senders;
};

TEST_F(EntityPipeline, CancelsATellThatWaitsBeyondTheTurnTimeout) {
    run(true);
    EXPECT_GT(totals.refused, 0U);
    EXPECT_EQ(totals.cancelled, totals.refused);
}

TEST_F(EntityPipeline, LosesNothingIfEachStageMayWaitForTheWholeBacklogOfTheNext) {
    run(true, {.name = "mappers", .turn_timeout = 5min});
    EXPECT_EQ(totals.refused, 0U);
}

TEST_F(EntityPipeline, RefusesTheTellsOfAStageThatDoesNotWait) {
    run(false);
    EXPECT_GT(totals.refused, 0U);
}

/// The mappers forward each item, and their executor starts only after a pause.
class MailboxPipeline : public testing::Test {
public:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
        for (const std::size_t node : both_nodes) {
            const auto map = [this, counter = at(1 - node, "/user/count")](const Delivery& item) {
                if (!item.forward(counter)) ++totals.refused;
            };
            const auto count = [this](const Delivery& item) {
                ++totals.counted;
                if (item.is_question()) item.reply({});
            };
            handlers.push_back(
                world[node].node->receive("/user/map", map, {.executor = mappers.get_executor()}).value());
            handlers.push_back(world[node].node->receive("/user/count", count).value());
        }
    }
    ActorAddress at(std::size_t node, std::string_view path) {
        return ActorAddress::of(world[node].node->address(), path).value();
    }
    void ask_next(std::size_t node) {
        if (sent[node]++ >= item_count) return;
        world[node].node->async_ask(at(1 - node, "/user/map"), text(payload), 5min,
                                    [this, node](const result<Answer>& reply) {
                                        if (reply) ask_next(node);
                                    });
    }
    void tell_next(std::size_t node) {
        if (sent[node]++ >= item_count) return;
        world[node].node->async_tell(at(1 - node, "/user/map"), text(payload),
                                     [this, node](const result<void>& queued) {
                                         if (queued) tell_next(node);
                                     });
    }
    void run() {
        world.run_for(3s);
        for (int step = 0; step < 6000 && totals.counted + totals.refused < 2 * item_count; ++step) {
            mappers.restart();
            mappers.poll();
            world.run_for(10ms);
        }
        EXPECT_EQ(totals.counted + totals.refused, 2 * item_count);
    }

    const std::string payload = std::string(item_bytes, 'x');
    std::array<std::size_t, 2> sent{};
    Totals totals;
    boost::asio::io_context mappers;
    sim::World world{{.nodes = 2}};
    std::vector<Registration> handlers;
};

TEST_F(MailboxPipeline, LosesNothingIfTheSourceLimitsItsOpenAsks) {
    for (const std::size_t node : both_nodes)
        for (int i = 0; i < 256; ++i) ask_next(node);
    run();
    EXPECT_EQ(totals.refused, 0U);
}

TEST_F(MailboxPipeline, RefusesForwardsIfTheSourceOnlyWaitsForRoom) {
    for (const std::size_t node : both_nodes) tell_next(node);
    run();
    EXPECT_GT(totals.refused, 0U);
}

} // namespace
} // namespace muster::test::pipelines
