// SPDX-License-Identifier: Apache-2.0
#include "fallback.hpp"

#include "base/mutants.hpp"
#include <bit>
#include <utility>

namespace muster::ownership {
namespace {

/// The last wave leaves two renewal intervals for its round.
constexpr std::size_t waves = 5;
/// Renewals that the first holder in the order waits when it has no lease to lose.
constexpr std::size_t patience_min = 3;
/// The last resort needs so many renewals without a message from a relay, which are two whole intervals. It
/// comes when fewer intervals of the lease are left than `last_resort_left`.
constexpr std::size_t last_resort_silence = 3;
constexpr int last_resort_left = 3;

/// The waves end at the ranks 2, 4, 8 and 16. The last one has all others.
std::size_t wave_of(std::size_t rank) noexcept {
    return std::clamp<std::size_t>(std::bit_width(rank), 1, waves);
}

} // namespace

bool Fallback::on_renewal(Instant valid_until, bool is_late, const View& view, Duration interval,
                          Instant now) {
    if (MUSTER_MUTANT(lagging_holder_asks_all)) {
        const bool lags = is_lagging(valid_until, interval, now);
        return std::exchange(was_low_, lags) && lags;
    }
    const bool is_first_lease = valid_until > now && seen_until_ == Instant::min();
    if (is_first_lease || !is_lagging(valid_until, interval, now)) has_last_resort_ = true;
    ++silent_renewals_;
    if (!is_own_wave(valid_until, is_late, view, interval, now) &&
        !is_last_resort(valid_until, interval, now))
        return false;
    has_asked_ = true;
    has_last_resort_ = false;
    return true;
}

/// The waves come too late for a lease that was short already, and for a holder that is late itself. Relays
/// that are merely slow are still heard, so an overload does not make every holder use this.
bool Fallback::is_last_resort(Instant valid_until, Duration interval, Instant now) const noexcept {
    return has_last_resort_ && silent_renewals_ >= last_resort_silence &&
           valid_until < now + last_resort_left * interval;
}

bool Fallback::is_own_wave(Instant valid_until, bool is_late, const View& view, Duration interval,
                           Instant now) {
    if (valid_until <= now) {
        // No deadline is left. With these periods, all holders together start fewer than ln N rounds per
        // interval.
        missed_ = 0;
        was_low_ = false;
        if (!view.has_self_joined() || ++waited_ < patience_min + view.substitute_rank()) return false;
        waited_ = 0;
        return true;
    }
    waited_ = 0;

    // The grants of a relay that has lost its quorum differ only by their delays.
    const bool has_grown = valid_until >= seen_until_ + interval / 2;
    if (has_grown) {
        seen_until_ = valid_until;
        has_asked_ = false;
    }
    const bool is_low = valid_until < now + renewals_per_lease / 2 * interval;
    const bool stays_low = std::exchange(was_low_, is_low) && is_low;

    // A late node may not have read its grants yet, and the relays may be as late as it is.
    bool has_missed = false;
    if (has_grown || !is_lagging(valid_until, interval, now))
        missed_ = 0;
    else
        has_missed = !is_late;
    if (has_missed) ++missed_;
    if (!has_missed && !stays_low) return false;

    const std::size_t wave = wave_of(view.substitute_rank());
    return wave == 1 || (has_missed && missed_ == wave && !has_asked_);
}

bool Fallback::on_round_of(const UniqueAddress& from, bool is_failing, const View& view, Duration interval,
                           Instant now) {
    if (MUSTER_MUTANT(lagging_holder_asks_all)) return false;
    if (view.is_relay(from)) silent_renewals_ = 0;
    if (now >= substitute_until_) substitute_.reset();
    // Only a member earlier in the order is taken, so substitutes cannot keep each other at work.
    if (view.is_relay(from) || !substitutes_before(from, view.self())) return false;
    const bool is_new = substitute_ != from;
    if (is_failing) {
        if (!is_new) substitute_.reset();
        return false;
    }
    if (substitute_ && substitutes_before(*substitute_, from)) return false;
    substitute_ = from;
    substitute_until_ = now + 2 * interval;
    return is_new;
}

const UniqueAddress* Fallback::substitute(Duration interval, Instant now) const noexcept {
    if (!substitute_ || now >= substitute_until_) return nullptr;
    return is_lagging(regular_until_, interval, now) ? &*substitute_ : nullptr;
}

} // namespace muster::ownership
