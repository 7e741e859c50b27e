// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a member remembers of its grants, and so of the leases of removed members (protocol.md §23.2).
///
/// A *record* says until when a grant to one holder lasts. A *change* makes a member Up or Exiting, or
/// removes one, and so ends a view. A removed member's records are *lost*, unless it has *handed them over*.
/// A view is *covered* if its members whose records are not lost are a quorum of it. Every lease of a covered
/// view is in the records of some member. For any other view the ledger assumes the longest grant.
#include "message.hpp"
#include "view.hpp"
#include <map>
#include <muster/cluster/state/events.hpp>

namespace muster::ownership {

/// A value; time is passed in. Its tables have an entry per member, or per member removed a short time ago.
/// Quorum tests are expensive, so they wait until a takeover needs their result.
class Ledger {
public:
    /// Beyond so many recent changes, the view before the oldest counts as not covered.
    static constexpr std::size_t changes_max = 64;

    explicit Ledger(Duration removal_margin) noexcept : removal_margin_(removal_margin) {}

    void on_granted(const UniqueAddress& holder, Duration length, Instant now);
    /// Takes a Release or a Records. False if `from` is neither a member nor a recent one.
    bool on_handed_over(const UniqueAddress& from, const Message& message, const View& view, Instant now);
    /// `events` lead from the view `before` to `after`.
    void on_events(const View& before, const MembershipState& after, std::span<const ClusterEvent> events,
                   Instant now);
    /// All members know of the changes so far, so none grants to a removed member any more.
    void on_converged(Instant now);

    /// For a Release or a Records. An entry for the key zero stands for all holders that have none.
    std::vector<FormerLease> records(Instant own_lease_until, Instant now) const;
    std::vector<FormerLease> former_leases(const View& view, Instant now);

private:
    /// What is known of a member, before and after its removal.
    struct Account {
        Instant granted_until = Instant::min();
        bool is_over = false;                ///< it has released its lease, or its process has ended
        bool has_handed_over_all = false;    ///< with its Release
        std::uint64_t handed_over_at_up = 0; ///< the Message::members of its latest Records
    };
    struct Former : Account {
        Instant margin_until{}; ///< void once its removal is known to have left a quorum
        bool is_older = false;  ///< than this node
        std::optional<Instant> converged_at{};
    };
    struct Change {
        std::shared_ptr<const MembershipState> before;
        Instant at;
        std::optional<Instant> converged_at{};
        std::uint64_t up = 0; ///< youngest_up()
        bool is_own_up = false;
        std::vector<UniqueAddress> removed{}; ///< sorted
        bool is_margin_checked = false;
        std::optional<bool> is_covered{}; ///< of `before`, until the next removal or hand-over
    };

    void on_removed(const MemberRemoved& removal, const View& before, Instant now);
    void add_change(Change change, const View& view, Instant now);
    void forget_coverage() noexcept;
    bool has_holders(const Change& change) const;
    void check_margin(Change& change, const View& view, Instant now);
    Instant recorded_until(Instant now) const;
    Instant unrecorded_until(const View& view, bool is_oldest, Instant now);

    Duration removal_margin_;
    std::map<UniqueAddress, Account> members_;
    std::map<UniqueAddress, Former> formers_;
    std::vector<Change> changes_;              ///< oldest first
    Instant inherited_until_ = Instant::min(); ///< records that others have handed over, for any member
    Instant forgotten_until_ = Instant::min(); ///< of the views beyond `changes_max`
    Instant unknown_until_ = Instant::min();   ///< of members that were removed before this node joined
};

/// Names the youngest member that `events` make Up, the same on every node; 0 if there is none.
std::uint64_t youngest_up(const MembershipState& state, std::span<const ClusterEvent> events);

} // namespace muster::ownership
