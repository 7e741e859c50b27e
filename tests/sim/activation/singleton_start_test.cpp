// SPDX-License-Identifier: Apache-2.0
/// A SingletonActor leaves a host on which it cannot start.
#include <gtest/gtest.h>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::sim::singleton_start_test {
namespace {

using namespace std::chrono_literals;

struct Machines {
    std::set<Address> broken;
    bool hangs = false;
    int failed_starts = 0;
    int ticks = 0;
};
struct Count {
    static constexpr auto manifest = "count";
    using Reply = int;
    bool is_tick = false;
};

/// Only its first message starts the timer, so later ticks prove that the timer has moved.
struct Job : Actor<Job, Count> {
    Job(Machines* all, const Address& own) : machines(all), host(own) {}
    boost::asio::awaitable<void> on_start(StartReason /*reason*/) {
        if (!machines->broken.contains(host)) co_return;
        ++machines->failed_starts;
        if (machines->hangs) co_await sleep(1h);
        throw std::runtime_error{"no route to the broker"};
    }
    int on(const Count& message) {
        if (message.is_tick) return ++machines->ticks;
        if (state == 0) start_periodic_timer("tick", Count{true}, 1s);
        return ++state;
    }

    Machines* machines;
    Address host;
    int state = 0;
};

class SingletonStart : public testing::Test {
protected:
    static WorldOptions options() {
        WorldOptions made{.nodes = 4};
        made.links.delay.min = made.links.delay.max = 5ms;
        return made;
    }
    /// The oldest node runs the singleton and leaves. It cannot start on the next `broken` ones.
    void move_to_broken_hosts(std::size_t broken) {
        kit.start_singleton<Job>({.name = "job"}, &machines, addresses);
        ASSERT_EQ(kit.ask_singleton<Job>(Count{}).value(), 1);
        by_age = kit.world()[0].snapshot().up_members();
        for (std::size_t age = 1; age <= broken; ++age) machines.broken.insert(by_age[age].address());
        kit.world().leave(kit.host_of<Job>());
        ASSERT_TRUE(kit.world().run_until([this] { return machines.failed_starts != 0; }, 10s));
    }
    void expect_state_and_timer_within(Duration limit) {
        machines.ticks = 0;
        ASSERT_TRUE(kit.world().run_until([this] { return machines.ticks != 0; }, limit));
        EXPECT_EQ(kit.ask_singleton<Job>(Count{}).value(), 2);
    }

    Machines machines;
    std::vector<Member> by_age;
    EntityKit kit{options()};
    EntityKit::PerNode<Address> addresses = kit.on_each_node([](Node& node) { return node.address(); });
};

TEST_F(SingletonStart, MovesPastBrokenHostsWithItsStateAndTimersAndStaysThere) {
    move_to_broken_hosts(2);
    expect_state_and_timer_within(3s);
    kit.world().run_for(90s);
    EXPECT_EQ(machines.failed_starts, 6);
    EXPECT_GE(machines.ticks, 90);
}

TEST_F(SingletonStart, TakesItsWaitingTellsAlong) {
    by_age = kit.world()[0].snapshot().up_members();
    machines.broken = {by_age[0].address(), by_age[1].address()};
    const auto jobs = kit.on_each_node([this](Node& node) {
        return SingletonActor<Job>::start(node, {.name = "job"}, &machines, node.address()).value();
    });
    ASSERT_TRUE(kit.world().run_until([this] { return machines.failed_starts != 0; }, 10s));
    ASSERT_TRUE(kit.on(0, jobs).tell(Count{}));
    kit.world().run_for(5s);
    EXPECT_EQ(machines.failed_starts, 6);
    EXPECT_GT(machines.ticks, 0);
}

TEST_F(SingletonStart, MovesIfTheStartHangs) {
    machines.hangs = true;
    move_to_broken_hosts(1);
    expect_state_and_timer_within(35s);
}

TEST_F(SingletonStart, WaitsOnTheOldestHostIfItFailsEverywhere) {
    move_to_broken_hosts(3);
    kit.world().run_for(100s);
    EXPECT_LT(machines.failed_starts, 60);
    machines.broken.erase(by_age[1].address());
    expect_state_and_timer_within(6s);
}

TEST_F(SingletonStart, TriesTheOtherHostsAgain) {
    move_to_broken_hosts(3);
    kit.world().run_for(10s);
    machines.broken.erase(by_age[2].address());
    expect_state_and_timer_within(55s);
}

TEST_F(SingletonStart, AKeyThatCannotStartMovesNoShard) {
    kit.start<Job>({.name = "jobs", .count = 1}, &machines, addresses);
    ASSERT_TRUE(kit.ask<Job>("good", Count{}));
    const std::size_t host = kit.host_of<Job>("good");
    machines.broken.insert(kit.world()[host].address);
    for (int attempt = 0; attempt < 10; ++attempt) EXPECT_FALSE(kit.ask<Job>("bad", Count{}));
    kit.world().run_for(5s);
    EXPECT_EQ(kit.host_of<Job>("good"), host);
}

} // namespace
} // namespace muster::sim::singleton_start_test
