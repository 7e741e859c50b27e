// SPDX-License-Identifier: Apache-2.0
#include "shared_cpu.hpp"

#include <algorithm>
#include <utility>

namespace muster::sim {
namespace {

/// Sockets, associations and the close cost each end as much as this many segments. The handshake's own
/// segments come on top.
constexpr std::int64_t segments_per_connection = 8;
/// Encoding or decoding this much costs as much as a segment.
constexpr std::int64_t bytes_per_segment = 4096;
/// Each state that a node publishes, even one that differs only in who has seen it, is compared with the last
/// one and counted by the resolver. This many members or records cost as much as a segment.
constexpr std::int64_t state_entries_per_segment = 100;

} // namespace

SharedCpu::SharedCpu(std::size_t cores, Duration segment_cost) noexcept
    : cores_(static_cast<std::int64_t>(cores)), segment_cost_(segment_cost) {}

Duration SharedCpu::cost_of(const Segment& segment) const {
    if (segment.kind == Segment::Kind::Connect) return segments_per_connection * segment_cost_;
    if (segment.kind != Segment::Kind::Data) return {};
    return segment_cost_ + segment_cost_ * static_cast<std::int64_t>(segment.bytes) / bytes_per_segment;
}

Duration SharedCpu::cost_of_state(std::size_t entries) const noexcept {
    return segment_cost_ * static_cast<std::int64_t>(entries) / state_entries_per_segment;
}

Duration SharedCpu::begin_turn(Account& account, Instant now) {
    if (now > account.busy_until) account.slice_left = {};
    // However much work a busy process has, it runs for one slice before the next one does.
    std::erase_if(busy_until_, [now](const auto& process) { return process.second <= now; });
    const std::int64_t ahead = std::max<std::int64_t>(std::ssize(busy_until_) - cores_ + 1, 0);
    account.wait = std::min(std::max(idle_at_, now) - now, ahead * time_slice / cores_);
    return run(account, std::exchange(account.unpaid, {}), now);
}

Duration SharedCpu::send(Account& account, const Segment& segment, Instant now) {
    if (segment.kind == Segment::Kind::Connect) segments_ += segments_per_connection;
    if (segment.kind == Segment::Kind::Data) segments_ += 1 + segment.bytes / bytes_per_segment;
    return run(account, cost_of(segment), now);
}

Duration SharedCpu::run(Account& account, Duration work, Instant now) {
    const Slowdown slowdown = slowdowns_[account.host];
    const Instant began = std::max(account.busy_until, now);
    Instant at = began;
    Duration used{};
    for (;;) {
        if (account.slice_left <= Duration{}) {
            at += account.wait;
            account.slice_left += time_slice;
        }
        const std::int64_t factor = at < slowdown.until ? slowdown.factor : 1;
        if (work <= Duration{} || factor == 0) break;
        const Duration part = std::min(work * factor, account.slice_left);
        work -= (part + Duration{factor - 1}) / factor;
        account.slice_left -= part;
        used += part;
        at += part;
    }
    idle_at_ = std::max(idle_at_, now) + used / cores_;
    busy_until_[{account.host, account.thread}] = account.busy_until = at;
    return at - began;
}

} // namespace muster::sim
