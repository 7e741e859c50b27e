// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Round: the coordinator's work in one epoch, with a fixed set of participants. It claims the epoch,
/// collects what the hosts hold, pauses the shards that move, orders the moves, and publishes the new owners.
/// Any disturbance ends the round, and the next one starts from the reports again.
#include "../placement.hpp"
#include "../roster.hpp"
#include <map>
#include <set>

namespace muster::sharding {

class Round {
public:
    /// Sends the Claim. The last round moves, creates and begins nothing. It only pauses all shards, discards
    /// surplus copies and tells the hosts what to drain, so that direct moves can take over.
    Round(const GroupSettings& settings, Roster& roster, Epoch epoch, bool is_last);

    // The caller has checked the epoch.
    void on(NodeId from, const Report& report);
    void on(NodeId from, const Paused& paused);
    void on(NodeId from, const Progress& progress);

    bool is_ready_to_plan() const noexcept { return phase_ == Phase::Claiming && awaited_.empty(); }
    /// Whether a shard has no holder, although a host could take it. Valid once all have reported.
    bool lacks_shards() const noexcept { return held_ < shards_.size() && !staying_hosts_.empty(); }
    /// `creates`: the missing shards are created on this node, and move from there like any other.
    void plan(Placement& placement, bool creates, Instant now);
    void tend(Instant now);
    Instant next_due() const noexcept;

    Epoch epoch() const noexcept { return epoch_; }
    bool has_settled() const noexcept { return is_last_ && phase_ == Phase::Moving; }
    /// Shards were resumed instead of moved, and it is time for another round.
    bool has_failed() const noexcept { return phase_ == Phase::Failed; }

private:
    enum class Phase : std::uint8_t { Claiming, Pausing, Moving, Failed };
    struct Entry {
        NodeId holder{};
        NodeId target{};
        Copy copy{};
        bool is_pinned = false;
        bool is_published = false;
    };

    void assign_targets(Placement& placement);
    Plan common_plan();
    void order_moves();
    void order_begin(Shard shard);
    void publish();

    const GroupSettings& settings_;
    Roster& roster_;
    const Epoch epoch_;
    const bool is_last_;
    Phase phase_ = Phase::Claiming;
    std::vector<NodeId> participants_;
    std::set<NodeId> awaited_; ///< their Report or Paused
    std::set<NodeId> staying_hosts_;
    bool has_staying_proxy_ = false;
    bool has_existed_ = false;
    std::vector<Entry> shards_;
    std::size_t held_ = 0;
    std::map<NodeId, std::vector<Shard>> surplus_;
    std::map<NodeId, Release> releases_; ///< by source
    std::uint64_t counter_ = 0;          ///< of the last token
    Instant pause_deadline_ = Instant::max();
    bool has_postponed_ = false; ///< since the last tend()
    Instant retry_at_ = Instant::max();

    std::size_t unsettled_ = 0; ///< held shards that do not yet run at their target
    std::vector<ShardAt> unpublished_;
    Instant publish_at_ = Instant::max();
    Duration publish_after_;
};

} // namespace muster::sharding
