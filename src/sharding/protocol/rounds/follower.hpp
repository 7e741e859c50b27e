// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Follower: a participant's part in rounds, from a Claim until the Survey that ends them.
#include "../holdings.hpp"
#include "../roster.hpp"

namespace muster::sharding {

class Follower {
public:
    Follower(const GroupSettings& settings, Roster& roster, Holdings& holdings, Port& port);

    /// Drops the orders and transfers of the previous epoch. False if the claim is rejected.
    bool on(NodeId from, const Claim& claim);
    /// Answers the last Claim, if that is still open. No offer may be undecided here.
    void report();
    /// Whether an order of this sender and epoch counts. The caller checks that for the next four.
    bool obeys(NodeId from, Epoch epoch) const noexcept { return from == followed_ && epoch == epoch_; }
    void on(const Plan& plan, Instant now);
    void on(const Release& release, Instant now);
    void on(const Begin& begin);
    void on(const Routes& routes);
    void on(NodeId from, Chunk chunk);
    void on(NodeId from, const Accepted& accepted, Instant now);
    void on_dismissed(NodeId node);
    void leave();
    /// Follows no round any more.
    void stop();

    void tend(Instant now);
    Instant next_due() const noexcept { return due_; }

    bool is_active() const noexcept { return epoch_ != 0; }
    Epoch epoch() const noexcept { return epoch_; }
    /// Whether messages from before the pause are still to be handled.
    bool is_draining() const noexcept { return drain_.has_value(); }
    /// Whether a shard may be on its way here.
    bool expects_shards() const noexcept { return may_get_shards_ || owes_report_ || !arriving_.empty(); }
    /// By the plan. Hosts while that is missing or outdated.
    Remaining remaining() const;

private:
    struct Move {
        NodeId target{};
        bool is_sending = false;
        std::size_t sent_bytes = 0;
    };
    struct Arriving {
        NodeId source{};
        std::string state{};
    };
    struct Drain {
        std::vector<ShardAt> moves;
        std::vector<Mark> marks; ///< not yet reached
        Instant nudge_at;
        Instant deadline;
    };

    void drop_orders();
    void tend_pause(Instant now);
    void tend_drain(Instant now);
    void tend_transfers();
    void on_parked(Shard shard);
    void progress(Shard shard, Step step);

    const GroupSettings& settings_;
    Roster& roster_;
    Holdings& holdings_;
    Port& port_;
    NodeId followed_{}; ///< the coordinator of epoch_
    Epoch epoch_ = 0;
    bool owes_report_ = false;
    bool may_get_shards_ = false;        ///< it has reported as a staying host in epoch_
    std::optional<Remaining> remaining_; ///< by the plan of epoch_
    std::vector<NodeId> planned_;        ///< its participants, sorted
    /// The plan's sources, until Paused is sent.
    std::optional<std::vector<NodeId>> pausing_;
    Instant abandon_at_ = Instant::max(); ///< unconfirmed messages to tenures
    std::map<Shard, Move> moves_;
    std::map<Shard, Arriving> arriving_;
    std::map<NodeId, std::deque<Shard>> transfers_;
    std::optional<Drain> drain_;
    Instant released_at_{};
    Instant last_drain_deadline_ = Instant::max(); ///< of a leave
    Instant due_ = Instant::max();
};

} // namespace muster::sharding
