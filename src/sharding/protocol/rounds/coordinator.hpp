// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Coordinator: runs rounds while this node is the oldest host. Two nodes may believe that at the same time;
/// only the one whose epoch every participant has accepted gives orders.
#include "../takeover.hpp"
#include "round.hpp"

namespace muster::sharding {

class Coordinator {
public:
    Coordinator(const GroupSettings& settings, Roster& roster, Takeover& takeover, Placement& placement);

    template <class Reply>
    void on(NodeId from, const Reply& reply) {
        if (is_current() && reply.epoch == round_->epoch()) round_->on(from, reply);
    }
    void on(NodeId from, const Reject& reject);
    void on(NodeId from, const Leaving& leaving);
    void on_takeover() noexcept { is_outdated_ = true; }
    void resign() noexcept;

    /// Without a participant of 0.3.0 it runs the last round. Returns its epoch once that has settled.
    std::optional<Epoch> tend(Instant now);
    Instant next_due() const noexcept;

private:
    bool is_current() const noexcept { return round_ && !is_outdated_ && version_ == roster_.version(); }

    const GroupSettings& settings_;
    Roster& roster_;
    Takeover& takeover_;
    Placement& placement_;
    std::optional<Round> round_;
    bool is_outdated_ = false;
    std::uint64_t version_ = 0; ///< of the roster, at the start of the round
    Instant next_round_at_{};
    Instant due_ = Instant::max();
};

} // namespace muster::sharding
