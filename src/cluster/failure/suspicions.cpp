// SPDX-License-Identifier: Apache-2.0
#include "suspicions.hpp"

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include "heartbeat_codes.hpp"
#include <algorithm>

namespace muster {
namespace {

/// Above the time slices of a busy scheduler.
constexpr Duration shortest_grace = std::chrono::milliseconds{15};
/// A pause above that of the preset lan says that longer delays are usual, and raises the grace in step.
constexpr int graces_per_pause = 24;
/// The longest delay loses an eighth in this time, and so halves in about 5 s.
constexpr Duration delay_decay_interval = std::chrono::seconds{1};

} // namespace

Suspicions::Suspicions(const FailureDetectorSettings& settings) noexcept
    : grace_min_(std::max(shortest_grace, Duration(settings.acceptable_heartbeat_pause) / graces_per_pause)),
      delay_max_(settings.acceptable_heartbeat_pause), ping_interval_(settings.heartbeat_interval) {}

bool Suspicions::expect(const UniqueAddress& node, Instant due) {
    const auto [entry, is_new] = awaited_.try_emplace(node, Awaited{due});
    if (!is_new && entry->second.due <= due) return false;
    entry->second.due = due;
    return true;
}

void Suspicions::on_heard(const UniqueAddress& node, Instant now) {
    if (const auto entry = awaited_.find(node); entry != awaited_.end())
        note_delay(now - entry->second.due, now);
    forget(node);
}

void Suspicions::expect_only(std::span<const UniqueAddress> nodes) {
    std::erase_if(awaited_, [nodes](const auto& entry) {
        return !entry.second.is_suspected && !sorted_contains(nodes, entry.first);
    });
}

void Suspicions::forget(const UniqueAddress& node) {
    awaited_.erase(node);
    sorted_erase(suspected_, node);
}

void Suspicions::note_delay(Duration delay, Instant now) noexcept {
    if (now >= decays_at_) {
        longest_delay_ -= longest_delay_ / 8;
        decays_at_ = now + delay_decay_interval;
    }
    // An outage says nothing about the usual delays.
    if (delay <= delay_max_) longest_delay_ = std::max(longest_delay_, delay);
}

/// A Beat has to be missing twice. The first time it may lie unread, after a pause of this process.
Instant Suspicions::next_for(const Awaited& awaited) const noexcept {
    if (!awaited.missed_at) return awaited.due + grace() - grace() / 4;
    if (awaited.is_suspected) return *awaited.missed_at + ping_interval_;
    return std::max(awaited.due + grace(), *awaited.missed_at + grace() / 4);
}

Instant Suspicions::next() const noexcept {
    Instant first = Instant::max();
    for (const auto& [node, awaited] : awaited_) first = std::min(first, next_for(awaited));
    return first;
}

std::vector<UniqueAddress> Suspicions::on_timer(Instant now, Duration lateness, Effects& out) {
    note_delay(lateness, now);
    std::vector<UniqueAddress> to_ping;
    for (auto& [node, awaited] : awaited_) {
        if (now < next_for(awaited)) continue;
        if (awaited.is_suspected) {
            to_ping.push_back(node);
        } else if (awaited.missed_at) {
            awaited.is_suspected = true;
            sorted_insert(suspected_, node);
            out.emplace_back(effect::Count{heartbeat_code::suspicions});
        }
        awaited.missed_at = now;
    }
    MUSTER_ENSURE(suspected_.size() <= awaited_.size(), "a Beat of each suspected member is awaited");
    return to_ping;
}

} // namespace muster
