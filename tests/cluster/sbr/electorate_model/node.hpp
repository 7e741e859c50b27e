// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One process, made of the production gossip, vote, exchange of versions and leader's mandate. It connects
/// them as the daemon does, but has no timers: its caller decides what it suspects and when it proposes.
#include "cluster/sbr/consultation.hpp"
#include "deployment.hpp"

namespace muster::electorate_model {

/// A node of the previous release keeps no electorate.
enum class Release : std::uint8_t { Current, Previous };

class Node {
public:
    Node(std::size_t index, Release release, const Deployment& deployment);

    Release release() const noexcept { return release_; }
    const MembershipState& state() const noexcept { return state_; }
    const Gossip& gossip() const noexcept { return state_.latest(); }
    /// Version 0 on the previous release.
    const SbrElectorate& electorate() const noexcept { return *mandate_.electorate; }
    /// The members that are neither Down nor Exiting.
    NodeSet group() const { return nodes_at(model_.downable()); }
    NodeSet unreachable() const { return nodes_at(model_.unreachable()); }
    std::string describe() const;

    // Each input is to be followed by react().
    void admit(std::size_t joiner);
    void leave();
    /// `leaver` has said goodbye and closed its connections (protocol.md §11.1 d).
    void note_goodbye(std::size_t leaver);
    /// The leader's step after a long wait for convergence.
    void make_joiners_weakly_up();
    void down(NodeSet nodes);
    /// Successors have answered at the addresses of `nodes` (protocol.md §5.6).
    void note_restarts(NodeSet nodes);
    /// Withdraws all other accusations of this node.
    void accuse(NodeSet nodes);
    /// The accusations of `nodes` are so new that those may only be pausing. All others are old.
    void set_newly_accused(NodeSet nodes) noexcept { newly_accused_ = nodes; }
    /// `nodes` have only just become Up.
    void set_new_members(NodeSet nodes) noexcept { new_members_ = nodes; }
    /// An operator has given its word for `nodes`, so they do not count among the electors that have ended.
    void set_downed_by_operator(NodeSet nodes) noexcept { downed_by_operator_ = nodes; }
    void receive(std::size_t from, const Gossip& theirs);
    void receive(const VoteRequest& request, Effects& out);
    void receive(const VoteReply& reply, const Now& now, Effects& out);
    /// `verdict`: the members that this node wants to down, if any.
    void tick(NodeSet verdict, const Now& now, Effects& out);
    /// Plans decrees and takes the leader's actions, until nothing is due. False: that does not end.
    bool react(const Now& now, Effects& out);

private:
    bool is_down() const noexcept { return state_.self_status() == MemberStatus::Down; }
    std::vector<UniqueAddress> departed() const;
    void change(const Gossip& changed);
    void install(Gossip next);
    void update_model();
    void carry_out(const std::optional<SbrResolution>& resolution);
    void advance_casting_vote(Instant now, Effects& out);
    void reconfigure(const Now& now, Effects& out);
    bool lead();

    const Deployment* deployment_;
    Release release_;
    MembershipState state_;
    NodeSet goodbyes_ = 0;
    NodeSet newly_accused_ = 0;
    NodeSet new_members_ = 0;
    NodeSet downed_by_operator_ = 0;
    NodeSet replaced_ = 0; ///< were newly accused when a joiner became Up, and are still unreachable
    SbrModel model_;
    Consultation consultation_;
    LeaderMandate mandate_;
};

} // namespace muster::electorate_model
