// SPDX-License-Identifier: Apache-2.0
/// When a monitor that keeps stalling takes itself to be with the majority (protocol.md §12.9).
#include "../core_support.hpp"
#include "cluster/failure/mutual_heartbeats.hpp"
#include "cluster/protocol/electorate.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::testing::starved_monitor_test {
namespace {

UniqueAddress numbered(int number) { return node("n" + std::to_string(100 + number)); }

/// The members are numbered from 0, and the joiners come last.
struct Monitor {
    explicit Monitor(int electors, int joiners = 0, int own_number = 0) : self(numbered(own_number)) {
        for (int i = 0; i < electors; ++i) {
            members.push_back(up(numbered(i), i + 1));
            electorate.entries.push_back({numbered(i), ElectorStatus::Voting});
        }
        for (int i = 0; i < joiners; ++i)
            members.push_back(member(numbered(electors + i), MemberStatus::Joining));
        health->expect_majority_to_survive();
        publish({});
        is_starved_after_stalls();
    }

    void publish(const Reachability& records) {
        auto gossip = std::make_shared<const Gossip>(gossip_of(members, {self}).with_reachability(records));
        auto next = std::make_shared<const MembershipState>(self, "default", std::move(gossip));
        heartbeats.on_published(*next, diff_events(state.get(), next.get()), at(elapsed).monotonic);
        state = std::move(next);
    }
    bool is_starved_after_stalls() {
        heartbeats.on_electorate(std::make_shared<const SbrElectorate>(electorate));
        for (int stall = 0; stall < 6; ++stall) {
            elapsed += std::chrono::seconds{3};
            Effects out;
            heartbeats.on_timer(at(elapsed), out);
            for (const Effect& effect : out) echo(effect);
        }
        return health->is_starved();
    }
    void echo(const Effect& effect) {
        const auto* const send = std::get_if<effect::Send>(&effect);
        const auto* const beat = send != nullptr ? std::get_if<Beat>(&send->message) : nullptr;
        if (beat == nullptr) return;
        const UniqueAddress peer{send->to.address, self.uid()};
        Effects ignored;
        if (!silent.contains(peer))
            heartbeats.on_beat({peer, 1, beat->number, 0, false}, at(elapsed), ignored);
    }

    UniqueAddress self;
    std::vector<Member> members;
    SbrElectorate electorate{.id = {}, .is_in_force = true};
    std::set<UniqueAddress> silent;
    std::shared_ptr<LocalHealth> health = std::make_shared<LocalHealth>(FailureDetectorSettings::lan());
    MutualHeartbeats heartbeats{self, ClusterSettings{}, health};
    std::shared_ptr<const MembershipState> state;
    Duration elapsed{};
};

TEST(StarvedMonitor, CountsOnlyElectorsAsHeard) {
    Monitor monitor{5};
    monitor.silent = {numbered(3), numbered(4)};
    EXPECT_TRUE(monitor.is_starved_after_stalls());
    monitor.electorate.entries[1].status = ElectorStatus::Leaving;
    EXPECT_FALSE(monitor.is_starved_after_stalls());
}

TEST(StarvedMonitor, CountsMissedJoinersForTheOtherSide) {
    Monitor monitor{3, 2};
    monitor.silent = {numbered(2)};
    EXPECT_TRUE(monitor.is_starved_after_stalls());
    monitor.silent = {numbered(2), numbered(3), numbered(4)};
    EXPECT_FALSE(monitor.is_starved_after_stalls());
}

TEST(StarvedMonitor, BreaksNoTieWithoutAVote) {
    Monitor joiner{4, 1, 4};
    EXPECT_TRUE(joiner.is_starved_after_stalls());
    joiner.silent = {numbered(0), numbered(1)};
    EXPECT_FALSE(joiner.is_starved_after_stalls());
}

TEST(StarvedMonitor, NeedsAnElectorateThatIsInForce) {
    Monitor monitor{3};
    monitor.electorate.is_in_force = false;
    EXPECT_FALSE(monitor.is_starved_after_stalls());
}

TEST(StarvedMonitor, NoticesTheDeathOfTheMajorityBeforeItsNextStall) {
    Monitor monitor{3};
    monitor.heartbeats.mark_dead(numbered(1));
    EXPECT_TRUE(monitor.health->is_starved());
    monitor.heartbeats.mark_dead(numbered(2));
    EXPECT_FALSE(monitor.health->is_starved());
}

TEST(StarvedMonitor, DoesNotRelyOnItsMonitorsOnceAThirdIsUnreachable) {
    Monitor monitor{60};
    Reachability records;
    for (int i = 2; records.records().size() < 20; ++i) {
        EXPECT_TRUE(monitor.health->is_starved());
        if (!monitor.heartbeats.is_active(numbered(i)))
            records = records.unreachable(numbered(1), numbered(i));
        monitor.publish(records);
    }
    EXPECT_FALSE(monitor.health->is_starved());
}

TEST(StarvedMonitor, DoesNotCountTheReplacementsOfUnreachableMonitors) {
    Monitor monitor{60};
    const std::vector<UniqueAddress> regular = monitor.heartbeats.active();
    Reachability records;
    for (std::size_t i = 0; 2 * i < regular.size(); ++i) {
        monitor.silent.insert(regular[i]);
        records = records.unreachable(monitor.self, regular[i]);
    }
    monitor.publish(records);
    ASSERT_GT(monitor.heartbeats.active().size(), 2 * monitor.silent.size());
    EXPECT_FALSE(monitor.is_starved_after_stalls());
}

} // namespace
} // namespace muster::testing::starved_monitor_test
