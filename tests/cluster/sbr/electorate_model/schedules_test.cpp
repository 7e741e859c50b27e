// SPDX-License-Identifier: Apache-2.0
/// Seeded schedules of up to ten production nodes. MUSTER_SCHEDULES sets their number per test, and
/// MUSTER_SCHEDULE_SEED the first seed.
#include "base/split_mix64.hpp"
#include "cluster.hpp"
#include "cluster/state/changes.hpp"
#include <algorithm>
#include <cstdlib>
#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

enum class Releases : std::uint8_t {
    Current,
    Mixed,
    Rollback, ///< begins with joiners of the previous release, before any decree has named them
};

class Schedule {
public:
    Schedule(const Deployment& deployment, std::uint64_t seed, Releases releases)
        : numbers_(seed), releases_(releases), cluster_(first_cluster(deployment)) {}

    Cluster run() && {
        if (releases_ == Releases::Rollback) begin_rollback();
        const std::size_t periods = releases_ == Releases::Rollback ? below(4) : 10;
        for (std::size_t i = 0; i < periods && cluster_.violation() == Violation::None; ++i) {
            if (cluster_.staying() != 0) change_a_member();
            if (cluster_.running() != 0) run_period();
        }
        const NodeSet side = releases_ == Releases::Rollback ? previous_ : some_of(cluster_.running());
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
        for (std::size_t more = releases_ == Releases::Rollback ? below(3) : 1 + below(4); more > 0; --more)
            members |= only(one_of(first_nodes(successor_of_b) & ~members));
        return {deployment, members, releases_ == Releases::Mixed ? few_of(members) : 0};
    }

    /// Only gossip arrives, so a joiner may come to lead while the electorate is in force.
    void begin_rollback() {
        const NodeSet members = cluster_.running();
        for (std::size_t joiners = 3 + below(2); joiners > 0; --joiners) {
            const std::size_t joiner = one_of(first_nodes(successor_of_b) & ~cluster_.started());
            cluster_.join(joiner, one_of(members), Release::Previous);
            previous_ |= only(joiner);
        }
        cluster_.spread_only_gossip(cluster_.running());
        for (std::size_t changes = 1 + below(4); changes > 0 && cluster_.staying() != 0; --changes) {
            const std::size_t index = one_of(cluster_.staying());
            if (one_in(2)) cluster_.accuse(index, one_in(2) ? members : few_of(cluster_.running()));
            if (one_in(3))
                cluster_.down(index, only(index));
            else if (one_in(2))
                cluster_.leave(index);
            cluster_.spread_only_gossip(one_in(2) ? cluster_.running() : some_of(cluster_.running()));
        }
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
        case 9: return cluster_.make_joiners_weakly_up(index);
        case 10: return let_a_leaver_depart();
        default: return restart_b_at(index);
        }
    }

    void join_at(std::size_t contact) {
        const NodeSet unused = first_nodes(successor_of_b) & ~cluster_.started();
        const Release release =
            releases_ != Releases::Current && one_in(3) ? Release::Previous : Release::Current;
        if (unused != 0) cluster_.join(one_of(unused), contact, release);
    }

    /// Without an electorate, nothing stops a member that has missed joins when all that it knows have ended.
    bool may_learn_of_ends(std::size_t index) const {
        return releases_ == Releases::Current || (cluster_.staying() & ~cluster_.node(index).group()) == 0;
    }

    void prove_restarts_to(std::size_t contact) {
        if (may_learn_of_ends(contact))
            cluster_.prove_restarts(contact, cluster_.started() & ~cluster_.running());
    }

    /// The new incarnation is admitted once `contact` has removed the old one (protocol.md §5.6).
    void restart_b_at(std::size_t contact) {
        if (contact == B || has(cluster_.started(), successor_of_b)) return;
        cluster_.stop(only(B));
        prove_restarts_to(contact);
        cluster_.run(some_of(cluster_.running()) | only(contact));
        if (!cluster_.node(contact).gossip().has_member(address_of(B)))
            cluster_.join(successor_of_b, contact);
    }

    void let_a_leaver_depart() {
        for (const std::size_t leaver : each_of(cluster_.running())) {
            if (cluster_.node(leaver).state().self_status() != MemberStatus::Leaving) continue;
            NodeSet receivers = some_of(cluster_.running());
            for (const std::size_t index : each_of(receivers))
                if (!may_learn_of_ends(index)) receivers &= ~only(index);
            if (releases_ != Releases::Current) cluster_.lose_all();
            return cluster_.depart(leaver, receivers);
        }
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
        cluster_.set_newly_accused(few_of(cluster_.started()));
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
    Releases releases_;
    NodeSet previous_ = 0; ///< the joiners with which a rollback begins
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
    cluster.set_newly_accused(0);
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
        if (dead != 0) cluster.down_by_operator(first, dead);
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

void check_schedules(const Deployment& deployment, Releases releases) {
    const std::uint64_t first = number_from("MUSTER_SCHEDULE_SEED", 1);
    const std::uint64_t count = number_from("MUSTER_SCHEDULES", is_full_run() ? 5000 : 400);
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        Cluster cluster = Schedule{deployment, seed, releases}.run();
        if (cluster.violation() == Violation::None) heal(cluster);
        EXPECT_TRUE(cluster.violation() == Violation::None && has_recovered(cluster))
            << "seed " << seed << cluster.history();
    }
}

using ElectorateSchedules = ::testing::TestWithParam<Deployment>;

TEST_P(ElectorateSchedules, AreSafeAndRecover) { check_schedules(GetParam(), Releases::Current); }

TEST_P(ElectorateSchedules, AreSafeAndRecoverBesideThePreviousRelease) {
    check_schedules(GetParam(), Releases::Mixed);
}

TEST_P(ElectorateSchedules, AreSafeAndRecoverWhenARollbackBegins) {
    check_schedules(GetParam(), Releases::Rollback);
}

INSTANTIATE_TEST_SUITE_P(, ElectorateSchedules, ::testing::ValuesIn(deployments()),
                         ::testing::PrintToStringParamName());

} // namespace
} // namespace muster::electorate_model
