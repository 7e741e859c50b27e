// SPDX-License-Identifier: Apache-2.0
/// Seeded schedules of up to ten production nodes. MUSTER_SCHEDULES sets their number per test, and
/// MUSTER_SCHEDULE_SEED the first seed.
#include "base/split_mix64.hpp"
#include "cluster.hpp"
#include <algorithm>
#include <cstdlib>
#include <gtest/gtest.h>
#include <muster/cluster/state/changes.hpp>

namespace muster::electorate_model {
namespace {

class Schedule {
public:
    Schedule(const Deployment& deployment, std::uint64_t seed, bool has_previous_release)
        : numbers_(seed), has_previous_release_(has_previous_release), cluster_(first_cluster(deployment)) {}

    Cluster run() && {
        constexpr std::size_t periods = 10;
        for (std::size_t i = 0; i < periods && cluster_.violation() == Violation::None; ++i) {
            if (cluster_.staying() != 0) change_a_member();
            if (cluster_.running() != 0) run_period();
        }
        const NodeSet side = some_of(cluster_.running());
        cluster_.resolve(side);
        cluster_.resolve(~side);
        return std::move(cluster_);
    }

private:
    std::size_t below(std::size_t limit) { return numbers_() % limit; }
    bool one_in(std::size_t cases) { return below(cases) == 0; }
    std::size_t one_of(NodeSet nodes) { return each_of(nodes)[below(each_of(nodes).size())]; }
    NodeSet some_of(NodeSet nodes) { return static_cast<NodeSet>(numbers_()) & nodes; }
    NodeSet few_of(NodeSet nodes) { return some_of(some_of(nodes)); }

    Cluster first_cluster(const Deployment& deployment) {
        NodeSet members = only(1); // the referee
        for (std::size_t more = 1 + below(4); more > 0; --more)
            members |= only(one_of(first_nodes(nodes_max) & ~members));
        return {deployment, members, has_previous_release_ ? few_of(members) : 0};
    }

    void change_a_member() {
        const std::size_t index = one_of(cluster_.staying());
        switch (below(12)) {
        case 0:
        case 1:
        case 2:
        case 3: return join_at(index);
        case 4:
        case 5: return cluster_.leave(index);
        case 6: return cluster_.stop(only(index));
        case 7: return one_in(2) ? cluster_.down(index, only(index)) : prove_restarts_to(index);
        case 8: return stop_ended_nodes();
        default: return;
        }
    }

    void join_at(std::size_t contact) {
        const NodeSet unused = first_nodes(nodes_max) & ~cluster_.started();
        const Release release = has_previous_release_ && one_in(3) ? Release::Previous : Release::Current;
        if (unused != 0) cluster_.join(one_of(unused), contact, release);
    }

    /// ElectorateLimit.* shows what happens if `contact` does not know all running nodes.
    void prove_restarts_to(std::size_t contact) {
        if ((cluster_.staying() & ~cluster_.node(contact).group()) == 0)
            cluster_.down(contact, cluster_.started() & ~cluster_.running());
    }

    void stop_ended_nodes() {
        for (const std::size_t index : each_of(cluster_.running()))
            if (!has(cluster_.node(index).group(), index)) cluster_.stop(only(index));
    }

    /// The nodes outside the side are paused, or cut off.
    void run_period() {
        const NodeSet running = cluster_.running();
        const NodeSet side = one_in(2) ? running : running & ~few_of(running);
        if (side == 0) return;
        switch (below(8)) {
        case 0: return cluster_.run(side, 1);
        case 1: return cluster_.resolve(side);
        case 2: return run_briefly(side);
        case 3: return run_with_faults(some_of(running) | only(one_of(running)));
        default: return run_with_faults(side);
        }
    }

    void run_briefly(NodeSet side) {
        for (std::size_t steps = below(40); steps > 0; --steps) cluster_.step(side);
    }

    void run_with_faults(NodeSet side) {
        const NodeSet without_gossip = one_in(3) ? few_of(side) : 0;
        const NodeSet without_votes = one_in(3) ? few_of(side) : 0;
        const NodeSet proposers = few_of(side);
        for (const std::size_t index : each_of(one_in(2) ? side : some_of(side)))
            cluster_.accuse(index, ~side | (one_in(16) ? few_of(side) : 0));

        for (std::size_t steps = below(200); steps > 0; --steps) {
            const std::size_t index = one_of(side);
            if (one_in(10)) {
                cluster_.tick(index, has(proposers, index) ? cluster_.node(index).unreachable() : 0);
            } else if (const std::size_t to = one_of(side);
                       to != index && !has(without_gossip, to) && one_in(2)) {
                cluster_.send_gossip(index, to);
            }
            move_a_message(side & ~without_gossip, side & ~without_votes);
        }
        // The rest may arrive in any later period.
        constexpr std::size_t late_messages_max = 24;
        while (cluster_.in_flight().size() > late_messages_max)
            cluster_.lose(below(cluster_.in_flight().size()));
    }

    void move_a_message(NodeSet gossip_receivers, NodeSet vote_receivers) {
        const std::size_t count = cluster_.in_flight().size();
        const std::size_t start = below(count + 1);
        for (std::size_t i = 0; i < count; ++i) {
            const std::size_t position = (start + i) % count;
            const Message& message = cluster_.in_flight()[position];
            if (has(message.is_gossip() ? gossip_receivers : vote_receivers, message.to))
                return one_in(12) ? cluster_.lose(position) : cluster_.deliver(position);
        }
    }

    SplitMix64 numbers_;
    bool has_previous_release_;
    Cluster cluster_;
};

/// An operator cannot down such an elector (ElectorateLimit.*).
bool has_unknown_elector(const Node& node) {
    return std::ranges::any_of(
        node.electorate().nodes_with(ElectorStatus::Voting), [&](const UniqueAddress& elector) {
            return !node.gossip().has_member(elector) && !node.gossip().is_tombstoned(elector);
        });
}

/// Ends the faults. Nodes stop if they are Down or Exiting in any view, and an operator downs the stopped
/// ones.
void heal(Cluster& cluster) {
    cluster.lose_all();
    constexpr std::size_t rounds = 6;
    for (std::size_t i = 0; i < rounds; ++i) {
        cluster.run(cluster.running(), 4);
        cluster.stop(~cluster.staying());
        for (const std::size_t index : each_of(cluster.running()))
            if (has_unknown_elector(cluster.node(index))) cluster.stop(only(index));
        if (cluster.running() == 0) return;

        // A joiner whose contact has ended may be unknown to the others.
        const std::size_t first = each_of(cluster.running()).front();
        for (const std::size_t index : each_of(cluster.running()))
            if (cluster.node(index).gossip().version_id() != cluster.node(first).gossip().version_id())
                cluster.stop(only(index));
        const NodeSet dead =
            nodes_at(not_yet_down(cluster.node(first).gossip().members())) & ~cluster.running();
        if (dead != 0) cluster.down(first, dead);
    }
}

/// Whether just the running nodes are members, all are Up, and all vote unless one runs the previous release.
bool has_recovered(const Cluster& cluster) {
    const std::vector<std::size_t>& running = each_of(cluster.running());
    const bool is_suspended = std::ranges::any_of(
        running, [&](std::size_t index) { return cluster.node(index).release() == Release::Previous; });
    return std::ranges::all_of(running, [&](std::size_t index) {
        const Node& node = cluster.node(index);
        const NodeSet electors = nodes_at(node.electorate().nodes_with(ElectorStatus::Voting));
        return node.state().self_status() == MemberStatus::Up &&
               node.state().member_count() == running.size() &&
               (is_suspended ? !node.electorate().is_in_force : electors == cluster.running());
    });
}

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
    const char* const text = std::getenv(variable);
    return text == nullptr ? otherwise : std::stoull(text);
}

void check_schedules(const Deployment& deployment, bool has_previous_release) {
    const std::uint64_t first = number_from("MUSTER_SCHEDULE_SEED", 1);
    const std::uint64_t count = number_from("MUSTER_SCHEDULES", is_full_run() ? 5000 : 400);
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        Cluster cluster = Schedule{deployment, seed, has_previous_release}.run();
        if (cluster.violation() == Violation::None) heal(cluster);
        EXPECT_TRUE(cluster.violation() == Violation::None && has_recovered(cluster))
            << "seed " << seed << cluster.history();
    }
}

using ElectorateSchedules = ::testing::TestWithParam<Deployment>;

TEST_P(ElectorateSchedules, AreSafeAndRecover) { check_schedules(GetParam(), false); }

TEST_P(ElectorateSchedules, AreSafeAndRecoverBesideThePreviousRelease) { check_schedules(GetParam(), true); }

INSTANTIATE_TEST_SUITE_P(, ElectorateSchedules, ::testing::ValuesIn(deployments()),
                         ::testing::PrintToStringParamName());

} // namespace
} // namespace muster::electorate_model
