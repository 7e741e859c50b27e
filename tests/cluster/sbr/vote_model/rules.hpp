// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The production rules of the vote, applied to the model's views and memoised.
#include "view.hpp"
#include <array>
#include <memory>
#include <muster/cluster/sbr/model.hpp>
#include <muster/cluster/sbr/strategy.hpp>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace muster::vote_model {

/// The rule that a run leaves out, to show that it is needed.
enum class Dropped : std::uint8_t {
    Nothing,
    CountDowned,           ///< Down members count as absent until their removal has converged
    CompleteFoundValue,    ///< a value that may have been chosen replaces the proposer's own
    RepeatFoundValue,      ///< a new value repeats the complete one
    RepeatDowned,          ///< and the members that are Down
    RefuseLowerBallot,     ///< an acceptor keeps its promise
    IgnoreDownProposer,    ///< an acceptor ignores a proposer that is Down or removed
    IgnoreExitingProposer, ///< and one that is Exiting
    AbandonOnChange,       ///< phase 2 ends when the proposer's view of the members changes
    JoinerHasNoQuorum,     ///< a joining member cannot win a vote
    AllowForOtherViews,    ///< a quorum allows for views that are ahead or behind in joins and leaves
    EndOnlySelf,           ///< without a vote a node downs nobody but itself
    LeaverOnlyProposes,    ///< a Leaving proposer leaves it to the acceptors to apply its value
    RoundsFollowClock,     ///< a round is at least the wall-clock time
    IgnoreNonVoting,       ///< no quorum counts a non-voting member
    RefuseRelayedDecision, ///< a voting member takes no decision about another one from a non-voting member
    CountUnreplaced,       ///< an early verdict counts the removed members
};

struct Deployment {
    std::shared_ptr<const DowningStrategy> strategy;
    /// One letter per node, which is its role. With g it has the role x, and does not vote.
    std::string roles;
    /// For keep-oldest. The following nodes are ever younger, wrapping around.
    std::optional<std::size_t> oldest = {};
};

/// For each node, the nodes to which its link is broken.
using Topology = std::array<Mask, nodes_max>;

/// An Acceptor without its value, which its accepted ballot determines. Ballot 0 is none.
struct Ballots {
    std::uint8_t promised = 0;
    std::uint8_t accepted = 0;
};

const UniqueAddress& address_of(std::size_t node);

class Rules {
public:
    explicit Rules(Deployment deployment, Dropped dropped = Dropped::Nothing);

    const Deployment& deployment() const noexcept { return deployment_; }
    bool drops(Dropped rule) const noexcept { return dropped_ == rule; }

    /// The rules as one node with one view applies them.
    class AtNode {
    public:
        AtNode(const Rules& rules, View view, std::size_t self);
        bool is_quorum(Mask voters);
        /// Whether the node keeps running if `answered` answer its roll call.
        bool is_answering_quorum(Mask answered) const;
        Mask value_to_propose(Mask found, Mask wanted);
        Mask not_yet_downed(Mask value);

    private:
        static constexpr std::size_t masks = 1U << nodes_max;
        bool compute_is_quorum(Mask voters) const;

        const Rules& rules_;
        SbrModel model_;
        bool is_joining_;
        std::array<std::optional<bool>, masks> quorums_;
        std::array<std::optional<Mask>, masks * masks> values_;
        std::array<std::optional<Mask>, masks> remaining_;
    };
    AtNode& at(View view, std::size_t self);

    Mask non_voting() const noexcept { return non_voting_; }
    /// Whether a voting member with the view `own` merges `relayed` from a non-voting member.
    bool takes_relayed(View relayed, View own);

    /// Both return false if the acceptor refuses.
    bool prepare(Ballots& acceptor, std::uint8_t ballot) const;
    bool accept(Ballots& acceptor, std::uint8_t ballot) const;

    /// Whom `self` downs without a vote once `topology` has been stable; nobody unless it leads there.
    Mask downed_by_verdict(View view, std::size_t self, const Topology& topology) const;
    /// Whether an early verdict may down `wanted`, if no member has joined or left.
    bool allows_early(View view, Mask wanted) const;
    /// Whether the strategy keeps `side` in a clean partition, without a vote.
    bool keeps(View view, std::size_t self, Mask side) const;

private:
    std::vector<Member> members_of(View view) const;
    SbrModel model_of(View view, std::size_t self, bool counts_downed) const;

    Deployment deployment_;
    Dropped dropped_;
    Mask non_voting_ = 0;
    std::unordered_map<std::uint64_t, AtNode> at_;
    std::unordered_map<std::uint64_t, bool> takes_relayed_;
};

} // namespace muster::vote_model
