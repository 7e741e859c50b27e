// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A Join that has had no Welcome yet (protocol.md §5.6).
///
/// A node that is no member drops a Join without a reply, so the joiner probes its target. It repeats the
/// Join only if that may have been lost, because a needless one can cost the member a second Welcome.
#include "core_state.hpp"
#include <cstdint>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <string>

namespace muster {

/// The Join of this incarnation.
Join own_join(const CoreState& core);

class PendingJoin {
public:
    /// Sends the Join. `is_member`: the target has replied as a member.
    PendingJoin(const CoreState& core, Address target, bool is_member, Instant now, Effects& out);

    /// Sends the Join or the probe that is due.
    void tick(Instant now, Effects& out);
    void on_deferred(const JoinDeferred& m, Instant now);
    void on_info(const ClusterInfo& m, Effects& out);
    void on_disconnected(const Address& peer, Instant now);
    /// No process runs at `peer`.
    void on_gone(const Address& peer) noexcept;

    const Address& target() const noexcept { return target_; }
    /// Whether retry-unsuccessful-join-after has passed.
    bool is_overdue(Instant now) const noexcept { return retry_at_ && now > *retry_at_; }
    /// Whether the target was a member and no longer is. Always false if the settings forbid an early retry.
    bool has_target_left() const noexcept { return was_member_ && is_outside_ && watches_target(); }
    /// Whether the target was last seen to be no member, so that no Welcome is on its way.
    bool is_target_outside() const noexcept { return is_outside_; }
    /// False also for a Join that is never retried, which must not hold up other nodes for ever.
    bool expects_welcome() const noexcept { return !is_outside_ && watches_target(); }
    /// Why the target has deferred the Join; empty if it has not.
    const std::string& deferred_because() const noexcept { return deferred_because_; }

private:
    bool watches_target() const noexcept { return retry_at_.has_value(); }

    const CoreState& core_;
    Address target_;
    bool was_member_;
    bool is_outside_ = false;  ///< the target was last seen to be no member
    bool may_be_lost_ = false; ///< the last Join that was sent
    std::optional<Instant> retry_at_;
    std::optional<Instant> repeat_at_; ///< after a JoinDeferred
    Instant probe_at_;
    std::uint64_t nonce_ = 0; ///< of the unanswered probes; 0 if there is none
    std::string deferred_because_;
};

} // namespace muster
