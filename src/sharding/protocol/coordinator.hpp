// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Coordinator: runs rounds while this node is the oldest host. Two nodes may believe that at the same time;
/// only the one whose epoch every participant has accepted gives orders.
#include "round.hpp"

namespace muster::sharding {

class Coordinator {
public:
    Coordinator(const GroupSettings& settings, Roster& roster, Port& port);

    template <class Reply>
    void on(NodeId from, const Reply& reply) {
        if (is_current() && reply.epoch == round_->epoch()) round_->on(from, reply);
    }
    void on(NodeId from, const Reject& reject);
    void on(NodeId from, const Leaving& leaving);
    /// The removed member may still run shards, so none is created before the next on_takeover().
    void on_removal() noexcept { is_cleared_ = false; }
    /// The same for a member that has not said goodbye. A takeover that it has already answered does not
    /// count.
    void on_unconfirmed_exit() noexcept {
        is_cleared_ = false;
        is_takeover_stale_ = awaits_takeover_;
    }
    /// No removed member has a lease any more. `lease_epoch` is above all earlier ones in the cluster.
    void on_takeover(Epoch lease_epoch);
    void resign() noexcept { round_.reset(); }

    void tend(Instant now);
    Instant next_due() const noexcept;
    bool is_active() const noexcept { return round_.has_value(); }

private:
    bool is_current() const noexcept { return round_ && !is_outdated_ && version_ == roster_.version(); }
    bool can_create();

    const GroupSettings& settings_;
    Roster& roster_;
    Port& port_;
    Placement placement_;
    std::optional<Round> round_;
    bool is_outdated_ = false;
    std::uint64_t version_ = 0; ///< of the roster, at the start of the round
    Epoch highest_ = 0;         ///< the next epoch is above it
    bool is_cleared_ = false;
    bool awaits_takeover_ = false;
    bool is_takeover_stale_ = false;
    Instant next_round_at_{};
    Instant due_ = Instant::max();
};

} // namespace muster::sharding
