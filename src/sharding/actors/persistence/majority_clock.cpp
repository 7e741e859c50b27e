// SPDX-License-Identifier: Apache-2.0
#include "majority_clock.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace muster::sharding {
namespace {

/// During a lasting disagreement, a host sends one request in this time on average.
constexpr std::chrono::seconds round_interval_per_peer{1};
/// Fewer peers cannot outvote a host.
constexpr std::size_t outvoting_peers_min = 2;

std::chrono::milliseconds wall_offset_of(Now now) noexcept {
    return std::chrono::milliseconds{now.wall.ms} -
           std::chrono::floor<std::chrono::milliseconds>(now.monotonic.time_since_epoch());
}

bool offsets_agree(std::chrono::milliseconds one, std::chrono::milliseconds other) noexcept {
    return clocks_agree(WallTime{one.count()}, WallTime{other.count()});
}

} // namespace

TimeBounds MajorityClock::read(Now now) const noexcept {
    const Offset overruling = overruling_;
    const Offset expected = overruling != none ? overruling : accepted_.load();
    if (expected == none) return {now.wall, now.wall};
    const WallTime time = now.wall + (expected - wall_offset_of(now));
    return overruling != none ? TimeBounds{time, time} : bounds_of(now.wall, time);
}

void MajorityClock::note_poll(WallTime median, Now now) noexcept {
    const auto [earliest, latest] = read(now);
    if (earliest != latest && clocks_agree(median, now.wall) && !clocks_agree(median, earliest))
        accepted_ = wall_offset_of(now);
}

std::optional<std::uint64_t> MajorityClock::advance(std::size_t peers, Now now) {
    const Offset before = std::exchange(own_, wall_offset_of(now));
    const bool has_stepped = before != none && !offsets_agree(before, own_);
    // The last verdict was about another clock, so it lasts only until the end of the next round.
    if (has_stepped) overruled_until_ = Instant::min();
    if (round_ && (has_stepped || now.monotonic > round_->began_at + round_timeout)) round_.reset();
    if (round_) return std::nullopt;

    const bool has_voters = peers >= outvoting_peers_min;
    if (now.monotonic >= overruled_until_ && !(has_stepped && has_voters)) {
        accepted_ = has_voters ? own_ : none;
        overruling_ = none;
    }
    const bool is_due = (has_disagreement_ || is_overruled()) && now.monotonic >= next_round_at_;
    if (!has_voters || (!has_stepped && !is_due)) return std::nullopt;

    round_ = Round{.began_at = now.monotonic, .hosts = peers + 1};
    has_disagreement_ = false;
    next_round_at_ = now.monotonic + round_interval_per_peer * static_cast<std::int64_t>(peers);
    return ++rounds_;
}

void MajorityClock::on_clock(NodeId peer, WallTime theirs, std::uint64_t round, Now now) {
    constexpr std::int64_t wall_ms_max = std::int64_t{1} << 60U;
    theirs.ms = std::clamp(theirs.ms, -wall_ms_max, wall_ms_max);
    // Replies start no further round, or one wrong host would keep all the others asking.
    if (round == 0) has_disagreement_ = has_disagreement_ || !clocks_agree(theirs, now.wall);
    if (!round_ || round != rounds_) return;

    const Duration round_trip = now.monotonic - round_->began_at;
    if (round_trip > round_timeout) return;
    round_->replies[peer] = wall_offset_of({.monotonic = now.monotonic - round_trip / 2, .wall = theirs});
    count_votes(*round_, now);
}

/// Ends the round once a majority agrees with this host, or with the median of the replies.
void MajorityClock::count_votes(const Round& round, Now now) {
    std::vector<Offset> clocks;
    clocks.reserve(round.replies.size());
    for (const auto& [peer, offset] : round.replies) clocks.push_back(offset);
    const auto median = clocks.begin() + std::ssize(clocks) / 2;
    std::ranges::nth_element(clocks, median);
    const auto votes_for = [&clocks](Offset clock) {
        return static_cast<std::size_t>(
            std::ranges::count_if(clocks, [clock](Offset one) { return offsets_agree(one, clock); }));
    };

    if (2 * (votes_for(own_) + 1) > round.hosts) {
        accepted_ = own_;
        overruling_ = none;
        overruled_until_ = Instant::min();
        round_.reset();
    } else if (2 * votes_for(*median) > round.hosts) {
        overruling_ = *median;
        overruled_until_ = now.monotonic + HostsClock::disagreement_kept_for;
        round_.reset();
    }
}

} // namespace muster::sharding
