// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides without a vote, by a stable timer, a guard against instability and perhaps a lease (protocol.md
/// §15.1, §15.3, §15.5).
///
/// By itself it asks no other member, and is what the public SbrRuntime does; runtime.hpp has the contracts.
/// A node runs a PollingDecider, which adds the evidence of a poll through the virtual functions.
#include "decision_log.hpp"
#include "down_all_guard.hpp"
#include "lease_gate.hpp"
#include "quorum_watch.hpp"
#include "stable_view.hpp"
#include <muster/cluster/sbr/runtime.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace muster {

class LoneDecider {
public:
    explicit LoneDecider(const DeciderSetup& setup);
    LoneDecider(const LoneDecider&) = default;
    LoneDecider(LoneDecider&&) noexcept = default;
    LoneDecider& operator=(const LoneDecider&) = default;
    LoneDecider& operator=(LoneDecider&&) noexcept = default;
    virtual ~LoneDecider() = default;

    void on_events(std::span<const ClusterEvent> events, const Now& now, Effects& out);
    void set_departed(std::vector<UniqueAddress> departed) { view_.set_departed(std::move(departed)); }
    virtual SbrAction tick(const Now& now, Effects& out);
    /// In place of tick(), for a node that must give no verdict for now.
    void tick_without_verdict(const Now& now);
    SbrAction on_timer(TimerKey key, const Now& now, Effects& out);
    SbrAction on_lease(std::uint64_t generation, const LeaseAnswer& answer, const Now& now, Effects& out);
    SbrAction quarantined_by_remote(const UniqueAddress& remote, const Now& now, Effects& out);
    void overslept(const Now& now);

    void add_quorum_observer(std::shared_ptr<QuorumObserver> observer) {
        quorum_.add(std::move(observer), view_);
    }
    void remove_quorum_observer(const std::shared_ptr<QuorumObserver>& observer) { quorum_.remove(observer); }

    const StableView& view() const noexcept { return view_; }
    const LeaseGate& lease() const noexcept { return lease_; }
    SbrDecisionRecord explain(const Now& now) const;
    /// One sentence about what the next decision waits for. Empty while no decision is needed.
    std::string decision_wait(const Now& now) const;

protected:
    /// Why a decision may be due at this tick.
    struct Grounds {
        bool is_unstable = false;
        bool may_decide = false; ///< on a stable view: this node is deciding, and somebody is unreachable
    };

    StableView& mutable_view() noexcept { return view_; }
    /// The node leads, or has the lease that a decision needs.
    bool is_deciding() const noexcept;
    void note_stall(Instant now) noexcept;

private:
    /// At each tick: whether the view is fresh enough for a decision.
    virtual bool has_evidence(Grounds /*grounds*/, Instant /*now*/, Effects& /*out*/) { return true; }
    virtual bool is_left_to_leader(const DowningVerdict& /*verdict*/, Instant /*now*/) const { return false; }
    /// Whether an accused member with this name for the lease is known to be on this side.
    virtual bool has_heard_from(std::string_view /*owner*/) const { return false; }
    virtual void discard_evidence() {}

    std::optional<SbrTrigger> due_trigger(Instant now, Effects& out);
    /// Whether a decision has to wait for more gossip.
    bool is_view_in_doubt(Instant now) const;
    SbrAction decide(SbrTrigger trigger, const Now& now, Effects& out);
    SbrAction carry_out(SbrDecisionRecord decision, Instant now, Effects& out);
    /// Unless the wait goes on, also applies the inputs that were kept meanwhile.
    SbrAction follow(LeaseGate::Outcome outcome, const Now& now, Effects& out);

    StableView view_;
    DownAllGuard guard_;
    LeaseGate lease_;
    QuorumWatch quorum_;
    DecisionLog log_;
    std::optional<Instant> listens_since_; ///< the latest stall that was excused
};

} // namespace muster
