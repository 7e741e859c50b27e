// SPDX-License-Identifier: Apache-2.0
/// The histories of the lease's model: a change of the electors, and then the removal of a node that runs on.
#include "model.hpp"
#include <gtest/gtest.h>
#include <numeric>

namespace muster::lease_model {
namespace {

using namespace std::chrono_literals;

/// What happens before the victim is cut off. All but the last two concern the *other* node.
enum class Prelude : std::uint8_t {
    None,
    Join,
    HiddenJoin, ///< only the victim and the joiner see it become Up
    Down,       ///< it runs on, and reaches only the victim
    Leave,
    VictimLeaves,
    Suspension,
};

struct History {
    Setup setup; ///< the victim has the slow clock
    Prelude prelude = Prelude::None;
    bool is_victim_aware = true; ///< of the prelude
    Duration gap{};              ///< after the prelude
    bool is_other_late = false;  ///< it still reaches the victim, and learns of the removal a second later

    std::size_t victim() const { return setup.slow; }
    bool has_join() const { return prelude == Prelude::Join || prelude == Prelude::HiddenJoin; }
    /// The other node reaches the victim, and no takeover asks it.
    bool is_other_outside() const {
        return prelude == Prelude::HiddenJoin || prelude == Prelude::Down || prelude == Prelude::Leave;
    }
    std::optional<std::size_t> other() const {
        if (has_join()) return setup.electors;
        return setup.electors > 2 ? std::optional{setup.electors - 2} : std::nullopt;
    }
};

Nodes without(Nodes nodes, std::optional<std::size_t> node) {
    std::erase(nodes, node);
    return nodes;
}

/// False if no quorum can decide it.
bool play_prelude(Cluster& cluster, const History& history, const Nodes& all) {
    const std::size_t victim = history.victim();
    const Nodes learners = history.is_victim_aware ? all : without(all, victim);
    if (history.prelude == Prelude::None) return true;
    if (history.prelude == Prelude::Suspension)
        return cluster.decree(victim, ElectorStatus::Voting, learners, false);
    if (history.prelude == Prelude::VictimLeaves) {
        cluster.set_status(victim, MemberStatus::Leaving, all);
        return cluster.decree(victim, ElectorStatus::Leaving, learners);
    }
    if (!history.other()) return false;
    const std::size_t other = *history.other();
    if (history.has_join()) {
        cluster.start_joiner();
        cluster.set_status(other, MemberStatus::Joining, learners);
        if (!cluster.decree(other, ElectorStatus::Voting, learners)) return false;
        if (history.prelude == Prelude::Join) cluster.set_status(other, MemberStatus::Up, learners);
        if (history.prelude == Prelude::HiddenJoin)
            cluster.set_status(other, MemberStatus::Up, {victim, other});
        return true;
    }
    const bool leaves = history.prelude == Prelude::Leave;
    const Nodes staying = without(learners, other);
    if (!cluster.decree(other, leaves ? ElectorStatus::Leaving : ElectorStatus::Down,
                        leaves ? learners : staying))
        return false;
    leaves ? cluster.release(other) : cluster.cut_off(other, victim);
    cluster.set_status(other, MemberStatus::Removed, staying);
    return true;
}

/// False if no quorum can decide one of its steps. The cluster then stops, and nobody takes over.
bool play(Cluster& cluster, const History& history) {
    const std::size_t victim = history.victim();
    Nodes all(history.setup.electors + (history.has_join() ? 1 : 0));
    std::iota(all.begin(), all.end(), 0);
    if (!play_prelude(cluster, history, all)) return false;
    cluster.run_for(history.gap);

    const auto companion =
        history.is_other_late || history.is_other_outside() ? history.other() : std::nullopt;
    const Nodes survivors = without(without(all, victim), companion);
    cluster.cut_off(victim, companion);
    if (!cluster.decree(victim, ElectorStatus::Down, survivors)) return false;
    cluster.set_status(victim, MemberStatus::Removed, survivors);
    cluster.take_over(survivors.front());
    cluster.run_for(1s);
    if (companion && !history.is_other_outside()) {
        cluster.learn_last_decree(*companion);
        cluster.set_status(victim, MemberStatus::Removed, {*companion});
    }
    cluster.run_for(6s);
    return true;
}

std::vector<History> histories_of(std::size_t electors, Prelude prelude) {
    std::vector<History> all;
    for (const std::size_t victim : {std::size_t{0}, electors - 1}) { // a relay and chair, and the youngest
        for (unsigned choices = 0; choices < 8; ++choices) {
            History history{{electors, victim},
                            prelude,
                            (choices & 1U) == 0,
                            (choices & 2U) == 0 ? 7s : 0s,
                            (choices & 4U) != 0};
            if (history.is_other_late && (history.is_other_outside() || !history.other())) continue;
            all.push_back(history);
            if (!history.is_victim_aware || history.gap == 0s) continue;
            for (const std::size_t old : {victim, history.other().value_or(electors - 1 - victim)}) {
                history.setup.old = old;
                all.push_back(history);
            }
        }
    }
    return all;
}

using LeaseModel = testing::TestWithParam<Prelude>;

TEST_P(LeaseModel, NoRemovedNodeHasAValidLeaseAfterATakeover) {
    std::size_t takeovers = 0;
    for (const std::size_t electors : {2U, 3U, 5U}) {
        for (const History& history : histories_of(electors, GetParam())) {
            SCOPED_TRACE(testing::Message()
                         << "victim " << history.victim() << " of " << electors << ", aware "
                         << history.is_victim_aware << ", gap " << history.gap / 1s << ", late "
                         << history.is_other_late << ", old " << testing::PrintToString(history.setup.old));
            Cluster cluster{history.setup};
            if (!play(cluster, history)) continue;
            ++takeovers;
            EXPECT_TRUE(cluster.takeover_time().has_value());
            EXPECT_FALSE(cluster.has_had_two_owners());
        }
    }
    EXPECT_GE(takeovers, 16U);
}

INSTANTIATE_TEST_SUITE_P(, LeaseModel,
                         testing::Values(Prelude::None, Prelude::Join, Prelude::HiddenJoin, Prelude::Down,
                                         Prelude::Leave, Prelude::VictimLeaves, Prelude::Suspension));

TEST(LeaseModelTakeover, WaitsOnlyForTheContactTimeOnceAnEarlierChangeIsOld) {
    for (const Prelude prelude : {Prelude::None, Prelude::Join, Prelude::Down, Prelude::Leave}) {
        for (const std::size_t victim : {0U, 4U}) {
            const History history{.setup = {5, victim}, .prelude = prelude, .gap = 7s};
            Cluster cluster{history.setup};
            ASSERT_TRUE(play(cluster, history));
            EXPECT_LE(cluster.takeover_time().value(),
                      ownership::grant_length_of(Cluster::contact_length) + 5 * Cluster::step);
        }
    }
}

bool has_two_owners(const History& history) {
    Cluster cluster{history.setup};
    EXPECT_TRUE(play(cluster, history));
    return cluster.has_had_two_owners();
}

TEST(ContactRule, TheLastNodeOfThePreviousReleaseIsWaitedForInFull) {
    EXPECT_FALSE(has_two_owners({{.electors = 3, .slow = 2, .old = 2}}));
    EXPECT_TRUE(has_two_owners({{.electors = 3, .slow = 2, .old = 2, .dropped = Rule::HolderAnnounces}}));
}

TEST(ContactRule, AHolderThatHasMissedADownIsWaitedForInFull) {
    History history{.setup = {5, 4}, .prelude = Prelude::Down, .is_victim_aware = false, .gap = 7s};
    EXPECT_FALSE(has_two_owners(history));
    history.setup.dropped = Rule::VersionIsCurrent;
    EXPECT_TRUE(has_two_owners(history));
}

} // namespace
} // namespace muster::lease_model
