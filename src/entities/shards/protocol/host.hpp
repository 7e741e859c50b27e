// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Host: decides for each shard on this node whether the shard begins here or moves to another host.
///
/// Most moves are suggested by the advisor. Some moves cannot wait for an advisor, so the Host chooses their
/// targets itself: when this node leaves, when a shard keeps failing here, and for shards that this node has
/// created. A created shard neither begins nor moves until its target is chosen.
#include "arrivals.hpp"
#include "departures.hpp"
#include "directory.hpp"

namespace muster::sharding {

class Host {
public:
    Host(const GroupSettings& settings, Roster& roster, Standings& standings, Holdings& holdings,
         const ShardDirectory& directory, Placement& placement, Port& port);

    void on(NodeId from, Offer offer);
    void on(NodeId from, const OfferPart& part) { arrivals_.on(from, part); }
    void on(NodeId from, const Commit& commit) { arrivals_.on(from, commit); }
    void on(NodeId from, const Abort& abort) { arrivals_.on(from, abort); }
    void on(NodeId from, const Suggest& suggest);
    void on(NodeId from, const OfferReply& reply, Instant now) { departures_.on(from, reply, now); }
    void on(NodeId from, const MarkRequest& request) { tenures_.on(from, request); }
    void on_admitted(NodeId node) { tenures_.on_admitted(node); }
    void on_dismissed(NodeId node);
    void on_heard(NodeId node, Instant now) { tenures_.on_heard(node, now); }
    /// A routed message names a tenure that is not here. Its queue may be open afterwards.
    void on_stray(NodeId sender, Shard shard, Stamp stamp);

    void create(std::span<const Shard> shards, FencingToken tenure, StateOrigin origin, bool is_unlent);
    /// Aborts all moves, and drops the offers that it holds. No message and no tend() may follow.
    void halt();
    /// After halt(): no message to a tenure is handled any more, and the senders are told.
    void end_tenures(Instant now) { tenures_.end_all(now); }

    void tend(Instant now);
    Instant next_due() const noexcept;

    std::vector<Sighting> sightings() const { return tenures_.sightings(); }
    bool holds_offers() const noexcept { return !arrivals_.is_empty(); }
    /// For a leaver: whether the heirs have their shards, and the reachable senders know of them.
    bool has_passed_on() const noexcept { return has_passed_on_; }

private:
    bool has_older_build(NodeId participant) const;
    struct Farewell {
        std::uint64_t commits = 0;
        std::map<NodeId, std::uint64_t> hails;
        Instant deadline;
    };

    bool must_move(Shard shard, const Standing& own) const;
    bool has_forced_moves(const Standing& own) const;
    std::vector<Placement::Position> positions(const Standing& own) const;
    void choose_targets(Instant now);
    void begin_or_move(Shard shard, Instant now);
    void tend_farewell(Instant now);

    const GroupSettings& settings_;
    Roster& roster_;
    Standings& standings_;
    Holdings& holdings_;
    const ShardDirectory& directory_;
    Placement& placement_;
    Port& port_;
    Tenures tenures_;
    Arrivals arrivals_;
    Departures departures_;
    std::set<Shard> homeless_;              ///< created here, and without a target yet
    std::set<Shard> undecided_;             ///< to be begun, unless they move
    std::uint64_t chosen_at_version_ = 0;   ///< of the standings
    std::optional<Instant> choose_more_at_; ///< set while targets are chosen in batches
    std::optional<Farewell> farewell_;
    bool has_passed_on_ = false;
    Instant prune_at_{};
};

} // namespace muster::sharding
