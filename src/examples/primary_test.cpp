// SPDX-License-Identifier: Apache-2.0
// A primary that serves reads from its memory is replaced within seconds, and never serves a stale value.
#include "primary.hpp"
#include <boost/asio/co_spawn.hpp>
#include <gtest/gtest.h>
#include <iostream>
#include <muster/sim/world.hpp>

using namespace std::chrono_literals;

namespace {

/// A counter of which the primary keeps a copy, so that a read needs no database.
class CachedCounter {
public:
    explicit CachedCounter(muster::Node& node) : primary(node) {}

    std::optional<int> read(const int& database) {
        if (!primary.is_active()) return std::nullopt;
        if (!copy_) copy_ = database;
        return copy_;
    }
    void increment(int& database) {
        if (const auto value = read(database)) copy_ = database = *value + 1;
    }

    example::Primary primary;

private:
    std::optional<int> copy_;
};

/// The parameter is the seed.
class PrimaryOfThree : public testing::TestWithParam<std::uint64_t> {
protected:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
        serve_for(10s);
        first = world.find(world[0].snapshot().oldest().value().address()).value();
        ASSERT_TRUE(counter(first).primary.is_active());
        first_epoch = counter(first).primary.epoch().value();
    }
    CachedCounter& counter(std::size_t node) { return world[node].program<CachedCounter>(); }

    /// Clients write to every node, and then read from every node, also across a partition.
    void serve() {
        for (const std::size_t node : world.running()) counter(node).increment(database);
        for (const std::size_t node : world.running())
            if (counter(node).read(database).value_or(database) != database) ++stale_reads;
    }
    /// The clients come after every step of the simulation.
    bool serve_until(const std::function<bool()>& done, muster::Duration limit) {
        return world.run_until(
            [&] {
                serve();
                return done();
            },
            limit);
    }
    void serve_for(muster::Duration time) {
        serve_until([] { return false; }, time);
    }
    std::optional<std::size_t> successor() {
        for (const std::size_t node : world.running())
            if (node != first && counter(node).primary.is_active()) return node;
        return std::nullopt;
    }

    /// Whether the first primary serves a request that arrives now.
    bool serves_request() {
        std::optional<bool> may_serve;
        boost::asio::co_spawn(world[first].node->runtime().executor(), counter(first).primary.may_serve(),
                              [&](const std::exception_ptr&, bool outcome) { may_serve = outcome; });
        serve_until([&] { return may_serve.has_value(); }, 10s);
        return may_serve.value();
    }

    /// Call it right after the fault.
    void expect_a_take_over_in_seconds() {
        fault_at = world.now();
        ASSERT_TRUE(serve_until([this] { return successor().has_value(); }, 60s));
        const muster::Duration took = world.now() - fault_at;
        std::cout << "take_over() after " << took / 1ms << " ms\n";
        EXPECT_LT(took, 6s);
        EXPECT_GT(counter(*successor()).primary.epoch().value(), first_epoch);
    }
    /// The wait that the lease saves.
    void expect_removals_to_settle_after_40_seconds() {
        world[successor().value()].node->on_removals_settled([this] { are_removals_settled = true; });
        ASSERT_TRUE(serve_until([this] { return are_removals_settled; }, 60s));
        const muster::Duration took = world.now() - fault_at;
        std::cout << "on_removals_settled() after " << took / 1ms << " ms\n";
        EXPECT_GT(took, 38s);
        EXPECT_LT(took, 43s);
    }

    int database = 0;
    int stale_reads = 0;
    std::size_t first = 0; ///< the first primary
    muster::OwnershipLease::Epoch first_epoch = 0;
    muster::Instant fault_at{};
    bool are_removals_settled = false;
    muster::sim::World world{
        {.seed = GetParam(), .nodes = 3, .application = muster::sim::each_runs<CachedCounter>()}};
};

TEST_P(PrimaryOfThree, IsReplacedInSecondsAfterACrash) {
    world.crash(first);
    ASSERT_NO_FATAL_FAILURE(expect_a_take_over_in_seconds());
    expect_removals_to_settle_after_40_seconds();
    EXPECT_EQ(stale_reads, 0);
}

TEST_P(PrimaryOfThree, ServesNoStaleReadWhileItIsCutOff) {
    world.partition({first});
    ASSERT_NO_FATAL_FAILURE(expect_a_take_over_in_seconds());
    ASSERT_TRUE(world[first].running());
    EXPECT_EQ(world[first].snapshot().oldest().value().address(), world[first].address)
        << "only the lease keeps it from serving";
    expect_removals_to_settle_after_40_seconds();
    EXPECT_EQ(stale_reads, 0);
}

TEST_P(PrimaryOfThree, ServesNoStaleReadAfterAPauseThatOutlastsTheMargin) {
    world.pause(first, 60s);
    ASSERT_NO_FATAL_FAILURE(expect_a_take_over_in_seconds());
    expect_removals_to_settle_after_40_seconds();
    ASSERT_TRUE(world[first].running());
    EXPECT_TRUE(serve_until([this] { return !world[first].running(); }, 120s));
    EXPECT_EQ(stale_reads, 0);
}

TEST_P(PrimaryOfThree, ServesARequestThatHasWaitedThroughALapse) {
    world.partition({first});
    serve_for(700ms);
    ASSERT_FALSE(counter(first).primary.is_active());
    world.after(300ms, [this] { world.heal(); });
    EXPECT_TRUE(serves_request());
}

TEST_P(PrimaryOfThree, FailsAWaitingRequestWhenItsLeaseExpires) {
    world.partition({first});
    serve_for(700ms);
    EXPECT_FALSE(serves_request());
    EXPECT_EQ(stale_reads, 0);
}

TEST_P(PrimaryOfThree, IsReplacedInSecondsAfterALeave) {
    world.leave(first);
    expect_a_take_over_in_seconds();
    EXPECT_EQ(stale_reads, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, PrimaryOfThree, testing::Values(1, 2, 3));

} // namespace
