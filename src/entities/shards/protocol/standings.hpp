// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Standings: which participants are ready, leaving, failing, accused or silent.
#include "holdings.hpp"
#include "placement.hpp"
#include "roster.hpp"

namespace muster::sharding {

class Standings {
public:
    Standings(const GroupSettings& settings, Roster& roster, const Holdings& holdings);

    void on(NodeId from, const Hail& hail);
    void on(NodeId from, Standing standing);
    void on_admitted(NodeId node);
    void on_dismissed(NodeId node);
    /// The members that a reachable member finds unreachable.
    void set_accused(std::set<NodeId> accused);
    /// Meanwhile this host is failing and shuns every shard, so it runs only those that no other host can
    /// take.
    void set_withdrawn(bool is_withdrawn) noexcept {
        is_withdrawn_ = is_withdrawn;
        holdings_version_.reset();
    }
    /// Meanwhile this host shuns every shard, unless it is the oldest and all others do so too. A singleton
    /// that starts nowhere therefore waits on the host where it would be without any shunning.
    void set_starts_failing(bool are_failing) noexcept { are_starts_failing_ = are_failing; }
    /// See Standing::misfit. Only the first 4 096 bytes are kept.
    void set_misfit(std::string_view why);
    /// One host's misfit if every host has one, and otherwise empty.
    const std::string& misfit_of_all_hosts() const;
    bool is_failing() const noexcept { return is_withdrawn_ || holdings_.failures().is_failing(); }
    void note_epoch(Epoch epoch) noexcept;
    /// The highest one that this node or another participant has accepted.
    Epoch epoch() const noexcept { return own_.epoch; }
    /// Tells all participants if this node's standing has changed.
    void publish();
    /// The owners have handled this leaver's last messages.
    void note_sent_all() noexcept { has_sent_all_ = true; }

    /// Returns the number for has_answered().
    std::uint64_t hail(NodeId node);
    bool has_answered(NodeId node, std::uint64_t hail) const;
    /// The node is no target until it is heard again.
    void note_silence(NodeId node);

    /// Whether the host may be offered a shard now. Only a leaver offers to an accused one.
    bool can_receive(NodeId node) const;
    const std::set<NodeId>& accused() const noexcept { return accused_; }
    /// Null until it is known.
    const Standing* of(NodeId node) const;
    /// Whether every host that is not accused has told its standing, and before that its shards.
    bool is_complete() const;
    /// Whether the standing of every host says that it is ready.
    bool are_hosts_ready() const;
    bool is_any_host_leaving() const;
    /// The ready hosts.
    std::vector<Placement::Host> hosts() const;
    /// The oldest ready host that is neither accused nor leaving.
    NodeId advisor() const;
    /// Who stays, apart from this node.
    Remaining remaining() const;
    /// Rises with every change of the above.
    std::uint64_t version() const noexcept { return version_ + roster_.version(); }
    /// Rises whenever a host becomes ready, this node included.
    std::uint64_t arrivals() const noexcept { return arrivals_; }

private:
    struct Peer {
        std::optional<Standing> standing;
        std::uint64_t answered = 0;
        bool is_silent = false;
    };

    NodeId find_advisor() const;
    bool is_last_resort() const;
    std::string find_misfit_of_all_hosts() const;
    Placement::Health health_of(NodeId node, const Peer& peer) const;

    const GroupSettings& settings_;
    Roster& roster_;
    const Holdings& holdings_;
    std::map<NodeId, Peer> peers_;
    std::set<NodeId> accused_;
    Standing own_;
    bool has_sent_all_ = false;
    bool is_withdrawn_ = false;
    bool are_starts_failing_ = false;
    bool shuns_all_ = false; ///< in own_
    std::string misfit_;
    std::optional<std::uint64_t> holdings_version_ = 0; ///< of own_
    std::uint64_t hails_ = 0;
    std::uint64_t arrivals_ = 0;
    std::uint64_t version_ = 0;
    mutable std::optional<std::pair<std::uint64_t, NodeId>> advisor_; ///< cached, with its version()
    mutable std::pair<std::uint64_t, std::string> misfit_of_all_;     ///< cached, with its version()
};

} // namespace muster::sharding
