// SPDX-License-Identifier: Apache-2.0
#include "heartbeat_monitor.hpp"

#include "base/milliseconds.hpp"
#include <algorithm>
#include <iterator>

namespace muster {

namespace {

/// A timer is named by the peer's digest: setting it again replaces it, and two peers never share one.
std::uint64_t timer_number(const UniqueAddress& node) noexcept { return node.key().high ^ node.key().low; }

} // namespace

HeartbeatMonitor::HeartbeatMonitor(UniqueAddress self, const ClusterSettings& settings,
                                   std::shared_ptr<LocalHealth> health)
    : self_(std::move(self)), multi_dc_(settings.multi_dc), mutual_(self_, settings, std::move(health)),
      cross_(self_, settings.multi_dc) {}

void HeartbeatMonitor::on_published(const MembershipState& state, std::span<const ClusterEvent> events,
                                    const Now& now) {
    mutual_.on_published(state, events, now.monotonic);
    bool members_changed = false;
    for (const ClusterEvent& event : events) {
        const Member* member = member_of(event);
        if (member == nullptr) continue;
        members_changed = true;
        if (std::holds_alternative<MemberRemoved>(event)) cross_.detectors().remove(member->unique_address());
    }
    if (!members_changed) return;
    if (!state.is_all_own_dc() || !cross_.receivers().empty()) cross_.update(state.members());
    std::erase_if(round_trips_, [this](const auto& item) { return !cross_.is_receiver(item.first); });
    std::erase_if(expecting_, [this](const auto& item) { return !cross_.is_receiver(item.second); });
}

void HeartbeatMonitor::tick_cross_dc(const Now& now, Effects& out) {
    if (cross_.receivers().empty()) return;
    const Heartbeat heartbeat{self_.address(), ++sequence_nr_, now.monotonic.time_since_epoch().count()};
    for (const UniqueAddress& peer : cross_.receivers()) {
        out.push_back(effect::Send{Destination(peer.address()), heartbeat});
        if (is_monitoring(peer)) continue;
        // A peer that never answers has no detector that could suspect it, so after a while a heartbeat is
        // made up for it.
        const std::uint64_t number = timer_number(peer);
        if (expecting_.try_emplace(number, peer).second)
            out.push_back(effect::SetTimer{{CoreTimer::ExpectFirstCrossDcHeartbeat, number},
                                           multi_dc_.expected_response_after});
    }
    out.push_back(effect::Count{heartbeat_code::sent, cross_.receivers().size()});
}

void HeartbeatMonitor::on_reply(const HeartbeatReply& reply, const Now& now, Effects& out) {
    const std::optional<HeartbeatRecorded> recorded = cross_.on_reply(reply.from, now.monotonic);
    if (!recorded) {
        out.push_back(effect::Count{heartbeat_code::reply_ignored});
        return;
    }
    out.push_back(effect::Count{heartbeat_code::received});
    expecting_.erase(timer_number(reply.from));
    // An echoed time counts only if it can be from this process: a reply to an earlier incarnation at this
    // address carries another clock. Either reply proves that the peer lives.
    const Instant sent{Duration{reply.creation_time_ns}};
    if (reply.sequence_nr >= 1 && reply.sequence_nr <= sequence_nr_ && sent <= now.monotonic)
        round_trips_[reply.from] = now.monotonic - sent;
    if (recorded->growing)
        out.push_back(effect::Log{LogLevel::Warning,
                                  heartbeat_code::interval_growing,
                                  reply.from.to_string(),
                                  {{"interval_ms", ms_text(recorded->interval)},
                                   {"acceptable_pause_ms", ms_text(multi_dc_.acceptable_heartbeat_pause)}}});
}

void HeartbeatMonitor::on_timer(TimerKey key, const Now& now) {
    if (key.timer != CoreTimer::ExpectFirstCrossDcHeartbeat) return;
    const auto expected = expecting_.find(key.number);
    if (expected == expecting_.end()) return;
    const UniqueAddress node = expected->second;
    expecting_.erase(expected);
    if (!is_monitoring(node)) cross_.detectors().heartbeat(node, now.monotonic);
}

void HeartbeatMonitor::restore(const UniqueAddress& node, bool cross_dc, Instant last, Instant now) {
    if (cross_dc)
        cross_.detectors().heartbeat(node, last);
    else
        mutual_.restore(node, last, now);
}

void HeartbeatMonitor::forget(const Address& address) {
    mutual_.forget(address);
    cross_.detectors().remove(address);
    std::erase_if(round_trips_, [&](const auto& item) { return item.first.address() == address; });
}

bool HeartbeatMonitor::is_available(const Member& member, Instant now) const noexcept {
    return member.data_center() == multi_dc_.self_data_center
               ? mutual_.is_available(member.unique_address())
               : cross_.detectors().is_available(member.unique_address(), now);
}

std::vector<UniqueAddress> HeartbeatMonitor::unavailable(Instant now) const {
    const std::vector<UniqueAddress> own = mutual_.unavailable();
    const std::vector<UniqueAddress> cross = cross_.detectors().unavailable(now);
    std::vector<UniqueAddress> all;
    std::set_union(own.begin(), own.end(), cross.begin(), cross.end(), std::back_inserter(all));
    return all;
}

bool HeartbeatMonitor::is_monitoring(const UniqueAddress& node) const noexcept {
    return mutual_.is_active(node) || cross_.detectors().is_monitoring(node);
}

bool HeartbeatMonitor::is_active(const UniqueAddress& node) const noexcept {
    return is_watched(node) || cross_.is_receiver(node);
}

void HeartbeatMonitor::ping(const UniqueAddress& node, const Now& now, Effects& out) {
    mutual_.ping(node, now.monotonic, out);
    mutual_.arm(now, out);
}

void HeartbeatMonitor::mark_dead(const UniqueAddress& node) {
    mutual_.mark_dead(node);
    if (cross_.is_receiver(node)) cross_.detectors().mark_dead(node);
}

void HeartbeatMonitor::unmark_dead(const UniqueAddress& node) noexcept {
    mutual_.unmark_dead(node);
    cross_.detectors().unmark_dead(node);
}

void HeartbeatMonitor::on_handshake(const UniqueAddress& node, Instant now) {
    mutual_.on_handshake(node, now);
    cross_.detectors().revive(node, now);
}

std::vector<PeerHealth> HeartbeatMonitor::peers(Instant now) const {
    std::vector<PeerHealth> healths = mutual_.peers(now);
    for (const UniqueAddress& node : cross_.receivers()) {
        PeerHealth health{node, true, cross_.detectors().is_available(node, now), 0.0, 0.0, {}, {}};
        const DeadlineFailureDetector* const detector = cross_.detectors().find(node);
        if (const auto last = detector != nullptr ? detector->last_heartbeat() : std::nullopt)
            health.since_last = now - *last;
        const auto round_trip = round_trips_.find(node);
        if (round_trip != round_trips_.end()) health.round_trip = round_trip->second;
        healths.push_back(std::move(health));
    }
    return healths;
}

} // namespace muster
