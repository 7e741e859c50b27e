// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Departures: hands this host's shards to their targets. A move hails the target, ends the shard, offers its
/// state, and commits once that is accepted. Until then it can be aborted, and the shard stays.
#include "standings.hpp"
#include "tenures.hpp"

namespace muster::sharding {

class Departures {
public:
    Departures(Roster& roster, Standings& standings, Holdings& holdings, Tenures& tenures, Port& port);

    /// The shard must be here and not moving. `advisor`, if any, is told if the move fails.
    void start(Shard shard, NodeId target, NodeId advisor);
    /// For a moving shard.
    void on_parked(Shard shard, Instant now);
    void on(NodeId from, const OfferReply& reply, Instant now);
    void on_dismissed(NodeId target);
    void abort_all();

    void tend(Instant now);
    Instant next_due() const noexcept { return due_; }

    /// The shards whose move has failed since the last call.
    std::vector<Shard> take_aborted() { return std::exchange(aborted_, {}); }
    /// None if the shard is not moving.
    NodeId target(Shard shard) const noexcept;
    bool is_empty() const noexcept { return moves_.empty(); }
    /// Whether every Commit has arrived, or its target is gone.
    bool are_commits_delivered() const;
    std::uint64_t commits() const noexcept { return commits_; }

private:
    enum class Phase : std::uint8_t { Waiting, Ending, Offered };
    struct Move {
        Participant target;
        NodeId advisor{};
        Phase phase = Phase::Waiting;
        Instant started_at{};
        Instant parked_at{};
        std::size_t bytes = 0; ///< of its state; while it is Ending, Target::expected_bytes
        FencingToken tenure{};
        std::optional<std::size_t> sent_bytes{}; ///< nothing until the Offer is sent

        bool is_sent() const noexcept { return sent_bytes == bytes; }
    };
    /// A target of at least one move, or of states that it has not acknowledged.
    struct Target {
        std::unique_ptr<HandoverWindow::Sender> sender;
        std::deque<Shard> waiting; ///< may hold shards whose move is over, as may the next
        std::deque<Shard> sending;
        std::size_t moves = 0;
        std::size_t offers = 0;
        std::size_t sent_offers = 0;  ///< those whose whole state is sent
        std::size_t paused = 0;       ///< the moves beyond Waiting
        std::size_t paused_bytes = 0; ///< the sum of their Move::bytes
        /// The size of the last state, if its transfer took longer than its end. Otherwise states do not pile
        /// up, and it is 0.
        std::size_t expected_bytes = 0;
        std::uint64_t hail = 0; ///< 0 once it is answered
        Instant hailed_at{};
        std::optional<Instant> answered_at;
        std::uint64_t acknowledged = 0;
        Duration silent_for{};
        Instant blocked_at = Instant::min(); ///< when a state last waited for the window
    };

    /// False if the target has been silent for too long.
    bool watch(NodeId node, Target& target, Duration elapsed, Instant now);
    void end_some(NodeId node, Target& target, Instant now);
    void send_some(NodeId node, Target& target, Instant now);
    /// Drops the shards from the front of Target::sending that have nothing to send.
    bool has_unsent(NodeId node, Target& target) const;
    /// Sends from the first of Target::sending. True if that state is complete.
    bool send_part(NodeId node, Target& target, std::size_t bytes_max);
    bool may_pause_another(const Target& target, Instant now) const;
    Duration longest_move(Instant blocked_at, Instant now) const;
    std::size_t moves_in_transit(std::size_t moves_at_once) const;
    void abort(Shard shard);
    void abort_moves_to(NodeId target);
    void finish(Shard shard);

    Roster& roster_;
    Standings& standings_;
    Holdings& holdings_;
    Tenures& tenures_;
    Port& port_;
    std::map<Shard, Move> moves_;
    std::map<NodeId, Target> targets_;
    std::set<std::pair<Instant, Shard>> active_; ///< the moves beyond Waiting, by their start
    std::vector<Shard> aborted_;
    std::map<NodeId, std::uint64_t> commit_offsets_; ///< in the channel, behind the last Commit
    std::uint64_t commits_ = 0;
    Instant tended_at_{};
    Instant walked_at_{}; ///< when Port::has_long_walk() was last true
    Instant due_ = Instant::max();
};

} // namespace muster::sharding
