// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Nodes, and the messages in flight between them. A schedule decides what arrives and when. A cluster is a
/// value, so a search can branch by copying it. Safety is checked after every input that changes a node.
#include "node.hpp"
#include <array>
#include <map>
#include <set>
#include <variant>

namespace muster::electorate_model {

struct Message {
    std::size_t from = 0;
    std::size_t to = 0;
    std::variant<GossipPtr, VoteRequest, VoteReply> content;

    bool is_gossip() const noexcept { return std::holds_alternative<GossipPtr>(content); }
};

enum class Violation : std::uint8_t {
    None,
    TwoDecrees,    ///< two nodes that stay have held different electorates of one version
    TwoGroups,     ///< two sets of running Up nodes each take themselves for the whole cluster
    MutualDowns,   ///< two Up nodes have each other Down or removed, and no version has both Down
    DownedElector, ///< a member votes in a later version than its Down entry
    MessageLoop,   ///< messages cause each other without a tick
};

class Cluster {
public:
    /// All `members` are Up and have converged. Those in `previous` run the previous release.
    Cluster(const Deployment& deployment, NodeSet members, NodeSet previous = 0);

    const Node& node(std::size_t index) const { return *nodes_.at(index); }
    NodeSet started() const noexcept { return started_; }
    NodeSet running() const noexcept { return running_; }
    /// The running nodes that no node has ever seen Down or Exiting.
    NodeSet staying() const noexcept { return running_ & ~ending_; }
    /// The first one.
    Violation violation() const noexcept { return violation_; }
    /// The latest changes of a node's statuses or version, up to the first violation.
    std::string history() const;

    void join(std::size_t joiner, std::size_t contact, Release release = Release::Current);
    void leave(std::size_t index);
    void stop(NodeSet nodes);
    /// The leaver stops, and only `receivers` get its goodbye.
    void depart(std::size_t leaver, NodeSet receivers);
    void make_joiners_weakly_up(std::size_t index);
    /// Successors of the stopped `nodes` answer that node, which downs them without a vote.
    void prove_restarts(std::size_t index, NodeSet nodes);
    /// Without a vote, and for a reason that the gossip does not show, as when a node downs itself.
    void down(std::size_t index, NodeSet nodes);
    /// The operator's word reaches all nodes at once.
    void down_by_operator(std::size_t index, NodeSet nodes);
    void wait(Duration time) noexcept;
    void accuse(std::size_t index, NodeSet nodes);
    /// Until the next call, every node takes the accusations of `nodes` for less than 3 s old.
    void set_newly_accused(NodeSet nodes) noexcept { newly_accused_ = nodes; }
    /// Until the next call, every node takes `nodes` for members that have only just become Up.
    void set_new_members(NodeSet nodes) noexcept { new_members_ = nodes; }
    void tick(std::size_t index, NodeSet verdict = 0);
    void send_gossip(std::size_t from, std::size_t to);

    const std::vector<Message>& in_flight() const noexcept { return in_flight_; }
    void deliver(std::size_t position);
    void lose(std::size_t position);
    void lose_all() noexcept { in_flight_.clear(); }

    /// Delivers the oldest message within `side`, or else one gossip that has news. False: there is neither.
    bool step(NodeSet side);
    void finish_steps(NodeSet side);
    /// Delivers one gossip within `side` that has news. False: there is none.
    bool spread_gossip(NodeSet side);
    /// Gossip spreads within `side`, and all other messages are lost.
    void spread_only_gossip(NodeSet side);
    /// Delivers the messages in flight within `side`, and their replies, but sends no gossip.
    void deliver_all(NodeSet side);
    /// Lets the running nodes of `side` accuse all others, and talk among themselves for some ticks.
    void run(NodeSet side, std::size_t ticks = 2);
    /// As run(). After stable-after, each node in turn proposes to down all members outside `side`.
    void resolve(NodeSet side);

private:
    /// The history is a list that copies of a cluster share.
    struct Record {
        std::shared_ptr<const Record> previous;
        std::string text;
    };

    template <class Input>
    void feed(std::size_t index, Input input);
    bool deliver_oldest(NodeSet side);
    void record(std::string text);
    void report(Violation violation, std::string text);
    void check_electorate(std::size_t index);
    void check_groups(std::size_t index);
    bool are_decreed_down(NodeSet nodes) const;
    bool is_in_surviving_group(std::size_t index) const;

    const Deployment* deployment_;
    std::array<std::optional<Node>, nodes_max> nodes_;
    std::vector<Message> in_flight_;
    Now now_{Instant{} + std::chrono::hours{1}, WallTime{1'000'000}};
    NodeSet started_ = 0;
    NodeSet running_ = 0;
    NodeSet ending_ = 0;
    NodeSet newly_accused_ = 0;
    NodeSet new_members_ = 0;
    NodeSet downed_by_operator_ = 0;
    NodeSet electors_ = 0;                    ///< of any version
    std::map<ElectorateId, NodeSet> holders_; ///< now or earlier
    std::array<std::optional<ElectorateId>, nodes_max> downed_in_{};
    std::set<NodeSet> down_entries_; ///< of each version
    Violation violation_ = Violation::None;
    std::shared_ptr<const Record> history_;
};

} // namespace muster::electorate_model
