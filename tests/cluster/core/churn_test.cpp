// SPDX-License-Identifier: Apache-2.0
// Whole cores under many changes, or with a late leader: a delay adds little work (protocol.md §6.6, §12.4).
#include "../core_support.hpp"

#include <gtest/gtest.h>
#include <set>

namespace muster::testing {
namespace {

/// A settled cluster with default settings, whose gossip is counted.
struct Churn : ::testing::Test {
    static constexpr std::size_t size = 100;

    void SetUp() override {
        for (std::size_t i = 0; i < size; ++i) world.start(i);
        for (std::size_t i = 0; i < size; ++i) world.join(i, 0);
        ASSERT_TRUE(world.run_until(
            [&] { return world.living_members().size() == size && world.is_agreed(); }, seconds{5}));
        world.run_for(seconds{3});
        for (std::size_t i = 0; i < size; ++i) by_address.push_back(i);
        std::ranges::sort(by_address, {}, [&](std::size_t i) { return world.node(i).core->self(); });
        leader = by_address[0];
        world.filter = [this](std::size_t from, std::size_t to, const ClusterMessage& message) {
            const auto* envelope = std::get_if<GossipEnvelope>(&message);
            if (envelope != nullptr) ++(from == leader ? gossip_of_leader : gossip_of_followers);
            return !drops || !drops(from, to, message);
        };
    }
    void leave(std::size_t index) {
        world.input(index, [](ClusterCore& core, const Now& now, Effects& out) {
            core.leave(core.self().address(), now, out);
        });
    }
    /// Whether all members but `except` hold `subject` for unreachable.
    bool is_known_unreachable(std::size_t subject, const std::set<std::size_t>& except) {
        const UniqueAddress& accused = world.node(subject).core->self();
        return std::ranges::all_of(world.living(), [&](std::size_t i) {
            return except.contains(i) || !world.gossip(i).reachability().is_reachable(accused);
        });
    }
    bool is_anybody_accusing(std::size_t subject) {
        const UniqueAddress& accused = world.node(subject).core->self();
        return std::ranges::any_of(world.living(), [&](std::size_t i) {
            return !world.gossip(i).reachability().is_reachable(accused);
        });
    }

    CoreWorld world{1, ClusterSettings{}};
    std::vector<std::size_t> by_address;
    std::size_t leader = 0;
    std::size_t gossip_of_leader = 0;
    std::size_t gossip_of_followers = 0;
    std::function<bool(std::size_t from, std::size_t to, const ClusterMessage&)> drops;
};

TEST_F(Churn, ALateLeaderCausesNoFlood) {
    world.pause(leader, milliseconds{500});
    leave(by_address[50]);
    world.run_for(milliseconds{499});
    EXPECT_LT(gossip_of_followers, size / 3);
}

TEST_F(Churn, TheSuccessorCarriesAChangeRoundABrokenLinkToTheLeader) {
    const std::size_t author = by_address[50];
    drops = [&](std::size_t from, std::size_t to, const ClusterMessage& message) {
        return from != by_address[1] && to == leader && std::holds_alternative<GossipEnvelope>(message);
    };
    leave(author);
    EXPECT_TRUE(world.run_until([&] { return world.status_of(leader, author) != MemberStatus::Up; },
                                milliseconds{400}));
}

TEST_F(Churn, ALoneFaultIsRelayedAtOnce) {
    const std::size_t victim = by_address[50];
    world.pause(victim, seconds{60});
    ASSERT_TRUE(world.run_until([&] { return is_anybody_accusing(victim); }, seconds{1}));
    world.run_for(milliseconds{2});
    EXPECT_TRUE(is_known_unreachable(victim, {victim}));
}

TEST_F(Churn, ADownDoesNotWaitForTheBatchWindowOfRecords) {
    const std::size_t victim = by_address[50];
    world.pause(victim, seconds{60});
    ASSERT_TRUE(world.run_until([&] { return is_known_unreachable(victim, {victim}); }, seconds{1}));
    world.input(leader, [&](ClusterCore& core, const Now& now, Effects& out) {
        core.down(world.node(victim).address, now, out);
    });
    world.run_for(milliseconds{20});
    EXPECT_NE(world.status_of(by_address[10], victim), MemberStatus::Up);
}

TEST_F(Churn, AWaveOfFaultsSharesAFewRelays) {
    std::set<std::size_t> victims;
    for (std::size_t i = 0; i < 15; ++i) {
        victims.insert(by_address[50 + i]);
        world.pause(by_address[50 + i], seconds{60});
        world.run_for(milliseconds{10});
    }
    world.run_for(milliseconds{900});
    for (const std::size_t victim : victims) EXPECT_TRUE(is_known_unreachable(victim, victims));
    EXPECT_LT(gossip_of_leader, 4 * size);
}

TEST_F(Churn, ChangesWaitForTheRelayInFlightAndSoDoesItsRepair) {
    drops = [](std::size_t, std::size_t, const ClusterMessage& message) {
        return std::holds_alternative<SeenAck>(message);
    };
    for (std::size_t i = 0; i < 15; ++i) {
        leave(by_address[50 + i]);
        world.run_for(milliseconds{10});
    }
    world.run_for(milliseconds{150});
    EXPECT_LT(gossip_of_leader, 2 * size);
    world.run_for(milliseconds{110});
    EXPECT_EQ(world.status_of(by_address[10], by_address[64]), MemberStatus::Leaving)
        << "the hold has a limit";
}

TEST_F(Churn, FollowersPauseTheirRoundsAfterARelayAndResumeThemIfItNeverSettles) {
    const std::size_t unheard = by_address[20];
    drops = [&](std::size_t from, std::size_t to, const ClusterMessage& message) {
        const bool is_heartbeat = std::holds_alternative<Beat>(message);
        return from == unheard && to == leader && !is_heartbeat;
    };
    const std::size_t leaver = by_address[50];
    leave(leaver);
    world.run_for(milliseconds{900});
    EXPECT_LT(gossip_of_followers, 20U);
    ASSERT_EQ(world.status_of(leader, leaver), MemberStatus::Leaving);
    EXPECT_TRUE(world.run_until([&] { return world.status_of(leader, leaver) != MemberStatus::Leaving; },
                                seconds{20}))
        << "the rounds carry the missing ack to the leader";
}

TEST_F(Churn, AMonitorWithdrawsOneAccusationAtOnceAndTheOthersTogetherAtTheEndOfItsWindow) {
    const std::size_t monitor = by_address[50];
    std::vector<int> sides(size);
    sides[monitor] = 1;
    world.partition(sides);
    world.run_for(seconds{4});
    ClusterCore& core = *world.node(monitor).core;
    const auto accused = [&] {
        return world.gossip(monitor).reachability().all_unreachable_from(core.self());
    };
    // Each accused member answers the monitor's next heartbeat, and nothing else arrives.
    std::map<UniqueAddress, std::uint8_t> last_beats;
    drops = [&](std::size_t from, std::size_t to, const ClusterMessage& message) {
        if (const auto* beat = std::get_if<Beat>(&message); beat != nullptr && from == monitor)
            last_beats[world.node(to).core->self()] = beat->number;
        return from == monitor || to == monitor;
    };
    world.heal();
    world.run_for(milliseconds{1800});
    // The monitor goes on to accuse the members that replace its neighbours, and each record opens a window.
    std::vector<UniqueAddress> before;
    while (before != accused()) {
        before = accused();
        world.run_for(milliseconds{101});
    }
    ASSERT_GE(before.size(), 8U);
    for (const UniqueAddress& peer : before) {
        ASSERT_TRUE(last_beats.contains(peer));
        world.input(monitor, [&](ClusterCore& own, const Now& now, Effects& out) {
            own.on_message(Beat{peer, 1, last_beats.at(peer), 0, false}, now.monotonic, now, out);
        });
    }
    const auto still_accused = [&] {
        return std::ranges::count_if(before, [&](const UniqueAddress& peer) {
            return !world.gossip(monitor).reachability().is_reachable(core.self(), peer);
        });
    };
    EXPECT_EQ(still_accused(), std::ssize(before) - 1);
    world.run_for(milliseconds{101});
    EXPECT_EQ(still_accused(), 0);
}

} // namespace
} // namespace muster::testing
