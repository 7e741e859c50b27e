// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a holder does while the relays do not renew its lease (protocol.md §23.1).
#include "view.hpp"
#include <optional>

namespace muster::ownership {

/// While its relay is healthy, a lease has lost at most two renewal intervals.
constexpr bool is_lagging(Instant valid_until, Duration interval, Instant now) noexcept {
    return valid_until < now + (renewals_per_lease - 3) * interval;
}

/// Holders begin to ask all members in an agreed order, a few at first. The others take the first one that
/// they hear as a substitute relay, and so never begin. No holder makes a silent member a relay: if it were
/// merely slow, its rounds would add to the delay.
///
/// A value; time is passed in. `interval` is the holder's renewal interval.
class Fallback {
public:
    /// Once per renewal. True: the holder asks all members now. `is_late`: its own timer was.
    bool on_renewal(Instant valid_until, bool is_late, const View& view, Duration interval, Instant now);
    /// `from` asks all members. True: it has become the substitute.
    bool on_round_of(const UniqueAddress& from, bool is_failing, const View& view, Duration interval,
                     Instant now);
    /// One of View::relays() has a lease for this node until then.
    void on_regular_lease(Instant until) noexcept {
        regular_until_ = std::max(regular_until_, until);
        silent_renewals_ = 0;
    }

    /// The member to ask besides the relays. Null while they are healthy.
    const UniqueAddress* substitute(Duration interval, Instant now) const noexcept;

private:
    bool is_own_wave(Instant valid_until, bool is_late, const View& view, Duration interval, Instant now);
    bool is_last_resort(Instant valid_until, Duration interval, Instant now) const noexcept;

    Instant regular_until_ = Instant::min();
    Instant seen_until_ = Instant::min(); ///< the end of the lease when it last grew
    std::size_t missed_ = 0;              ///< punctual renewals in a row at which it lagged and had not grown
    std::size_t waited_ = 0;          ///< renewals without a lease, since this node last asked all members
    bool was_low_ = false;            ///< less than half was left at the last renewal
    bool has_asked_ = false;          ///< all members, since the lease last grew
    bool has_last_resort_ = false;    ///< it has not asked all members since the lease was last healthy
    std::size_t silent_renewals_ = 0; ///< in a row, without a message from a relay
    std::optional<UniqueAddress> substitute_;
    Instant substitute_until_ = Instant::min(); ///< by then its next round is overdue
};

} // namespace muster::ownership
