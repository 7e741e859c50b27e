// SPDX-License-Identifier: Apache-2.0
#include "poll_duty.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

/// With every second poll.
constexpr std::chrono::milliseconds pulse_interval_min{400};
constexpr std::chrono::milliseconds holder_silence_max{1250};
/// Hosts volunteer one after another.
constexpr std::chrono::milliseconds volunteer_step{500};
constexpr std::chrono::milliseconds clocks_wait_max{200};
constexpr std::chrono::seconds cut_off_poll_interval{2};
constexpr unsigned unanswered_pulses_max = 2;
/// A smaller difference may be the network's delay.
constexpr std::chrono::milliseconds clock_tolerance{200};
/// Longer than a change of the poller. A host hears only the poller, so its other readings grow old.
constexpr std::chrono::seconds clock_reading_age_max{3};

} // namespace

void PollDuty::set_hosts(NodeId self, std::span<const NodeId> peers) {
    self_ = self;
    const auto is_gone = [peers](const auto& one) { return !std::ranges::binary_search(peers, one.first); };
    std::erase_if(peers_, is_gone);
    std::erase_if(clocks_, is_gone);
    for (const NodeId peer : peers) peers_.try_emplace(peer);
}

void PollDuty::on_pulse(NodeId from, const Pulse& pulse, Instant now) {
    const auto peer = peers_.find(from);
    if (peer == peers_.end()) return;
    constexpr std::int64_t wall_ms_max = std::int64_t{1} << 60U;
    peer->second.unanswered = 0;
    clocks_[from] = {.monotonic = now, .wall = {std::clamp(pulse.wall_ms, -wall_ms_max, wall_ms_max)}};
    if (!pulse.has_polled || !pulse.hears_half) return;
    if (is_on_duty_ && self_ < from && now < polled_at_ + holder_silence_max && hears_half()) return;
    resign(now);
    holder_ = from;
}

bool PollDuty::volunteers(Instant now) {
    if (is_on_duty_) return false;
    if (!changed_at_) changed_at_ = now;
    const Duration patience = holder_ == self_ || peers_.contains(holder_) ? holder_silence_max : Duration{};
    if (!peers_.empty() && now < *changed_at_ + patience) return false; // without a walk over all hosts
    const auto rank = std::ranges::count_if(peers_, [this](const auto& one) {
        return holder_ == self_ || (one.first < self_ && one.first != holder_);
    });
    if (!peers_.empty() && now < *changed_at_ + volunteer_step * rank + patience) return false;
    is_on_duty_ = true;
    holder_ = self_;
    changed_at_ = now;
    for (auto& [id, peer] : peers_) peer.unanswered = unanswered_pulses_max + 1;
    return true;
}

bool PollDuty::on_polled(Instant now) {
    polled_at_ = now;
    if (!is_on_duty_ || now < pulsed_at_ + pulse_interval_min) return false;
    pulsed_at_ = now;
    for (auto& [id, peer] : peers_) ++peer.unanswered;
    return true;
}

void PollDuty::resign(Instant now) noexcept {
    is_on_duty_ = false;
    changed_at_ = now;
}

std::size_t PollDuty::silent() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        peers_, [](const auto& one) { return one.second.unanswered > unanswered_pulses_max; }));
}

bool PollDuty::may_poll(Instant now) const {
    if (!is_on_duty_ || hears_all()) return is_on_duty_;
    return now >= (hears_half() ? *changed_at_ + clocks_wait_max
                                : std::max(*changed_at_, polled_at_) + cut_off_poll_interval);
}

std::optional<WallTime> PollDuty::second_clock(Now now) const {
    const Instant since = now.monotonic - clock_reading_age_max;
    const auto is_fresh = [since](const auto& one) { return one.second.monotonic >= since; };
    if (std::ranges::none_of(clocks_, is_fresh)) return std::nullopt;
    const auto [lower, upper] = medians(now, since);
    return now.wall.ms - lower.ms > upper.ms - now.wall.ms ? lower : upper;
}

AgreedTime PollDuty::medians(Now now, Instant heard_since) const {
    std::vector clocks{now.wall};
    for (const auto& [id, clock] : clocks_) {
        if (clock.monotonic < heard_since) continue;
        const WallTime theirs =
            clock.wall + std::chrono::floor<std::chrono::milliseconds>(now.monotonic - clock.monotonic);
        clocks.push_back(std::abs(theirs.ms - now.wall.ms) <= clock_tolerance.count() ? now.wall : theirs);
    }
    std::ranges::sort(clocks);
    return {clocks[(clocks.size() - 1) / 2], clocks[clocks.size() / 2]};
}

} // namespace muster::sharding
