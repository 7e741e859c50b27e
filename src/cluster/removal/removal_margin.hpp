// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Until when a removed member may go on with its work (protocol.md §15.7, §15.13).
///
/// A member that is cut off learns nothing of its removal, and stops only when its own resolver decides. So
/// each removal that was no graceful leave starts a margin. The end of the margins never moves back, and a
/// joiner is told no later end than this node observes itself.
#include <chrono>
#include <functional>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/cluster/sbr/model.hpp>
#include <muster/cluster/state/events.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>

namespace muster::removal {

/// A value; time is passed in.
class RemovalMargin {
public:
    /// What early verdicts add to the margin of one member.
    using Extension = std::function<std::chrono::milliseconds(const Member&)>;

    RemovalMargin(std::chrono::milliseconds configured, std::chrono::milliseconds extension_max) noexcept
        : configured_(configured), longest_(configured + extension_max) {}

    /// Fills in MemberRemoved::removal_margin of `events`, which were published together.
    void on_removed(std::span<ClusterEvent> events, const UniqueAddress& self, const Extension& extension,
                    Instant now);
    /// Tells a joiner what is left of the margins of members with crash-after. Changes only vote messages.
    void add_to(ClusterMessage& message, const SbrModel& model, Instant now) const;
    /// Takes what a member has told this node by add_to().
    void adopt(std::uint64_t left_ms, Instant now);
    /// For the first gossip of a joiner that keeps no electorate, and so is told no margin.
    void estimate_from(const Gossip& gossip, const Now& now);

    /// Nothing if no margin has ever started.
    std::optional<Instant> settled_at() const noexcept { return settled_at_; }

private:
    void extend_to(Instant until);
    /// Invariants (ENSURE).
    void check(std::optional<Instant> settled_before) const;

    std::chrono::milliseconds configured_;
    std::chrono::milliseconds longest_;
    std::optional<Instant> settled_at_;
    Instant crash_margin_ends_ = Instant::min(); ///< of the removed members that had crash-after
};

} // namespace muster::removal
