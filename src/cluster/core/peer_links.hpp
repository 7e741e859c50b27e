// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What this node's connections with each incarnation say about it (protocol.md §5.6, §12.7).
#include "core_state.hpp"
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/time.hpp>
#include <optional>
#include <vector>

namespace muster {

/// Two refusals mean that nobody listens when they are so far apart: a full accept queue or a restart may
/// refuse once (§12.7).
inline constexpr Duration refusals_apart = std::chrono::milliseconds{20};

/// A refusal shows an exit only if it is this near to the close of the silent connection (§15.13).
inline constexpr Duration exit_refusal_within = std::chrono::seconds{1};

/// One incarnation's connections as ClusterCore::on_link() reported them.
struct PeerLink {
    std::uint32_t open = 0;
    bool was_open = false;
    bool said_goodbye = false; ///< the last one that ended did so in order
    std::optional<Instant> first_refusal;
    Instant last_refusal{}; ///< only with first_refusal
    bool refused_twice = false;
    bool stopping = false;                   ///< GoodbyeStopping
    bool replaced = false;                   ///< another uid answers at its address
    bool has_ended = false;                  ///< ProcessEnded
    bool proven = false;                     ///< it has answered at its address, and nobody else since
    std::optional<Instant> silent_closed_at; ///< SilentClosed, unless it has connected or answered since

    /// §15.13. Without has_ended a proxy that keeps the ports may be the cause, so a connection voids it.
    bool has_exited() const noexcept {
        return has_ended || (open == 0 && silent_closed_at && first_refusal &&
                             *first_refusal - *silent_closed_at <= exit_refusal_within &&
                             *silent_closed_at - last_refusal <= exit_refusal_within);
    }
};

/// The links of all incarnations, strangers included. Nothing is kept of a removed one without a connection,
/// and beyond 8 192 links nothing of strangers without one. Evidence, Admission and Leaving decide what they
/// mean for the membership.
class PeerLinks {
public:
    explicit PeerLinks(const CoreState& core) noexcept : core_(core) {}

    /// Answers with what is known of `peer` now. ReconnectRefused changes nothing: see on_refused().
    PeerLink on_event(const UniqueAddress& peer, LinkEvent event);
    /// Notes a refusal. Two that are far enough apart mean that nobody listens.
    void on_refused(const UniqueAddress& peer, Instant now);
    void on_silent_closed(const UniqueAddress& peer, Instant now);
    /// Only what is refused from now on counts.
    void forget_refusals();
    /// Another process answers at this member's address.
    void mark_replaced(const UniqueAddress& node);
    /// `fresh` answers, so every other incarnation of its address is replaced, whether a member or not.
    void on_answered(const UniqueAddress& fresh);
    void on_removed(const UniqueAddress& node);
    /// Self is another incarnation now, about which nobody has said anything. Connections of the former one
    /// stay counted until they end, or their ends would be taken for those of new ones.
    void on_new_incarnation();

    /// nullptr: nothing was heard of it.
    const PeerLink* find(const UniqueAddress& node) const noexcept;
    const std::map<UniqueAddress, PeerLink>& all() const noexcept { return links_; }
    /// No connection with this incarnation is left, or another one answers at its address (§5.6 rule 3).
    bool is_over(const UniqueAddress& node) const noexcept;
    bool is_proven(const UniqueAddress& node) const noexcept;
    /// This node can send to it without a new connection: one is open, and it has proven where it lives.
    bool is_linked(const UniqueAddress& node) const noexcept;
    /// Of whom that is true, in member order.
    std::vector<UniqueAddress> linked() const;
    /// Invariants (ENSURE).
    void check() const;

private:
    PeerLink& link_of(const UniqueAddress& peer);

    const CoreState& core_;
    std::map<UniqueAddress, PeerLink> links_;
    std::size_t trim_at_ = 0; ///< with so many the old ones of strangers are dropped
};

} // namespace muster
