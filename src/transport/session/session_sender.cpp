// SPDX-License-Identifier: Apache-2.0
#include "session_sender.hpp"

#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "base/mutants.hpp"
#include <algorithm>

namespace muster::transport {
namespace {

constexpr std::size_t unrequested_bytes_max = 1024 * 1024;
/// A segment of this size is cheap enough. Waiting for more room would leave a large window partly unused.
constexpr std::size_t awaited_room_max = 64 * 1024;
/// A window is not divided into smaller segments, which would fill hardly more than one packet.
constexpr std::size_t divided_bytes_min = 2 * 1024;
/// Fewer bytes in flight do not count as load, so that small messages write no memory that loops share.
constexpr std::size_t load_bytes_min = FlightWindow::bytes_initial / 2;

std::optional<Instant> time_of(const wire::Ack& ack) noexcept {
    if (ack.microseconds == 0) return std::nullopt;
    return Instant{std::chrono::microseconds{ack.microseconds}};
}

} // namespace

wire::Resume SessionSender::connect(const wire::Token& token, std::uint64_t attempt, Instant now) {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    if (!has_begun()) {
        id_ = attempt;
        ticket_ = 0;
    }
    state_ = State::Resuming;
    progress_at_ = now;
    return {token, id_, attempt, established_ ? 0 : ticket_};
}

void SessionSender::allow_early_data(std::uint64_t ticket) noexcept {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    if (state_ != State::Resuming || has_begun()) return;
    ticket_ = ticket;
    state_ = State::SendingEarly;
    for (LaneState& lane : lanes_.items) lane.acked.limit = wire::lane_credit_initial;
}

void SessionSender::disconnect() noexcept {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    state_ = State::Detached;
    for (LaneState& lane : lanes_.items) lane.segments.clear();
    release_uplink();
}

Violation SessionSender::validate(const LaneState& lane, const wire::LanePosition& position) noexcept {
    if (position.received > lane.bytes.sent() || position.consumed > position.received ||
        position.tells > lane.tells)
        return "the peer acknowledges more than was sent";
    if (position.received < lane.acked.received || position.consumed < lane.acked.consumed ||
        position.tells < lane.acked.tells || position.limit < lane.acked.limit)
        return "the peer's acknowledgement goes backwards";
    return std::nullopt;
}

Violation SessionSender::resumed(const wire::Resumed& reply, Instant now) {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    if (!awaits_reply()) return "the peer sent Resumed without a request";
    if (!reply.known)
        return state_ == State::Resuming && has_begun() ? Violation{}
                                                        : "the peer refused to open a new session";
    for (const wire::Lane id : wire::all_lanes)
        if (const Violation wrong = validate(lanes_[id], reply.lanes[id])) return wrong;
    for (const wire::Lane id : wire::all_lanes) {
        LaneState& lane = lanes_[id];
        if (established_ && MUSTER_MUTANT(requeued_after_loss)) {
            lane.bytes.rewind(lane.acked.received);
            continue;
        }
        if (reply.lanes[id].received > lane.acked.received) ++progress_;
        lane.acked = reply.lanes[id];
        // Early data is on its way behind the Resume.
        if (state_ == State::Resuming) lane.bytes.rewind(lane.acked.received);
    }
    window_ = FlightWindow{now - progress_at_};
    state_ = State::Attached;
    established_ = true;
    publish_load(false);
    return std::nullopt;
}

Violation SessionSender::acknowledged(const wire::Ack& ack, Instant now) {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    if (state_ != State::Attached) return "the peer sent Ack before Resumed";
    LaneState& lane = lanes_[ack.lane];
    if (const Violation wrong = validate(lane, ack.position)) return wrong;
    if (ack.position.received > lane.acked.received || flight() == 0) {
        ++progress_;
        progress_at_ = now;
    }
    measure(lane, ack, now);
    lane.acked = ack.position;
    publish_load(uplink_.own().full_windows != 0);
    return std::nullopt;
}

/// Forgets the acknowledged segments, and gives the window the round trip of the newest byte. That byte
/// may be inside a segment: on a path that has become slow, the end of a large one comes too late.
void SessionSender::measure(LaneState& lane, const wire::Ack& ack, Instant now) {
    const std::uint64_t received = ack.position.received;
    Fifo<InFlight>& segments = lane.segments;
    if (received > lane.acked.received) {
        std::optional<std::size_t> requested_behind;
        for (;; segments.pop_front()) {
            const InFlight& oldest = segments.front();
            if (oldest.requests_ack && oldest.end <= received && !requested_behind)
                requested_behind = oldest.flight + oldest.flight_of_others;
            if (oldest.end >= received) break;
        }
        const InFlight& newest = segments.front();
        UplinkLoad others = uplink_.of_others();
        others.bytes = std::max(others.bytes, newest.flight_of_others);
        window_.measured(newest.flight - (newest.end - received), now - newest.sent_at, now, time_of(ack),
                         others, requested_behind);
    }
    while (!segments.empty() && segments.front().end <= received) segments.pop_front();
}

void SessionSender::share_uplink(Instant now) noexcept { window_.share(flight(), uplink_.of_others(), now); }

/// `is_full`: the last send has nearly filled the window.
void SessionSender::publish_load(bool is_full) noexcept {
    const std::size_t bytes = flight();
    if (bytes < load_bytes_min) return release_uplink();
    uplink_.set(
        {.bytes = bytes, .waking_bytes = window_.is_idle() ? bytes : 0, .full_windows = is_full ? 1U : 0U});
}

std::uint64_t SessionSender::append(wire::Lane id, std::span<Slice> frames, std::uint64_t tells) {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    LaneState& lane = lanes_[id];
    lane.tells += tells;
    for (Slice& bytes : frames) lane.bytes.append(std::move(bytes));
    return lane.bytes.end();
}

std::size_t SessionSender::flight() const noexcept {
    std::size_t bytes = 0;
    for (const LaneState& lane : lanes_.items) bytes += lane.bytes.sent() - lane.acked.received;
    return bytes;
}

std::size_t SessionSender::room(wire::Lane id) const noexcept {
    const std::size_t used = flight();
    const std::size_t window = window_.bytes();
    // Waiting for an eighth of the window keeps segments from getting ever smaller.
    if (!may_send() || used + std::min(window / 8, awaited_room_max) > window) return 0;
    const LaneState& lane = lanes_[id];
    return std::min<std::uint64_t>(
        {window - used, lane.acked.limit - lane.bytes.sent(), wire::segment_bytes_max});
}

wire::Segment SessionSender::cut(wire::Lane id, std::vector<Slice>& out, Instant now) {
    const CheckOnReturn checked{[this, before = acked_positions()] { check(before); }};
    LaneState& lane = lanes_[id];
    // Replies carry the Acks of their asks, so there is nothing to request, however small the window is.
    if (lane.acked.consumed == lane.bytes.sent()) lane.unrequested = 0;
    std::size_t bytes = std::min(room(id), lane.bytes.unsent());
    // A window that leaves as one segment gets one Ack, and the link idles until that arrives.
    if (const std::size_t quarter = window_.bytes() / 4; bytes > quarter && flight() + bytes > 3 * quarter)
        bytes = std::min(bytes, std::max(quarter, divided_bytes_min));
    lane.bytes.read(bytes, out);
    lane.unrequested += bytes;
    const bool queue_fills = lane.bytes.end() - lane.acked.consumed >= lane.queue_bytes_max / 2 &&
                             lane.unrequested >= lane.queue_bytes_max / 16;
    const bool ack_now = bytes == 0 || room(id) == 0 || queue_fills || lane.bytes.sent() == lane.ack_at ||
                         lane.unrequested >= std::min(window_.bytes() / 4, unrequested_bytes_max);
    if (ack_now) lane.unrequested = 0;
    lane.segments.push_back({lane.bytes.sent(), now, flight(), uplink_.of_others().bytes, ack_now});
    publish_load(flight() >= window_.bytes() / 4 * 3);
    return {id, ack_now, lane.bytes.sent() == lane.acked.limit, static_cast<std::uint32_t>(bytes)};
}

bool SessionSender::is_settled() const noexcept {
    return std::ranges::all_of(wire::all_lanes, [this](wire::Lane lane) { return is_settled(lane); });
}

std::optional<Instant> SessionSender::oldest_send() const noexcept {
    if (awaits_reply()) return progress_at_;
    std::optional<Instant> oldest;
    for (const LaneState& lane : lanes_.items)
        if (!lane.segments.empty())
            oldest = std::min(oldest.value_or(Instant::max()), lane.segments.front().sent_at);
    return oldest;
}

Duration SessionSender::overdue(Instant now) const noexcept {
    // The round trip is unknown before the reply, so only early data that can block the stream counts.
    if (!may_send() || (awaits_reply() && flight() <= FlightWindow::bytes_min)) return {};
    return std::max(now - oldest_send().value_or(now) - window_.drain_time(), Duration{});
}

std::optional<Duration> SessionSender::stalled(Instant now) const noexcept {
    const std::optional<Instant> oldest = oldest_send();
    if (!oldest) return std::nullopt;
    return now - std::max(*oldest, progress_at_);
}

wire::PerLane<wire::LanePosition> SessionSender::acked_positions() const noexcept {
    wire::PerLane<wire::LanePosition> positions;
    for (const wire::Lane id : wire::all_lanes) positions[id] = lanes_[id].acked;
    return positions;
}

void SessionSender::check(const wire::PerLane<wire::LanePosition>& before) const noexcept {
    MUSTER_ENSURE(established_ || state_ != State::Attached, "an attached session was accepted by the peer");
    MUSTER_ENSURE(uplink_.own().bytes <= (is_connected() ? flight() : 0),
                  "only bytes in flight load the uplink");
    for (const wire::Lane id : wire::all_lanes) {
        const LaneState& lane = lanes_[id];
        const wire::LanePosition& acked = lane.acked;
        const std::uint64_t sent = lane.bytes.sent();
        MUSTER_ENSURE(acked.consumed <= acked.received && acked.received <= sent && sent <= lane.bytes.end(),
                      "bytes are appended, sent, received and consumed in this order");
        MUSTER_ENSURE(sent <= acked.limit, "nothing is sent without credit");
        MUSTER_ENSURE(acked.tells <= lane.tells, "only tells that were appended are confirmed");
        MUSTER_ENSURE(acked.consumed >= before[id].consumed && acked.received >= before[id].received &&
                          acked.limit >= before[id].limit && acked.tells >= before[id].tells,
                      "no acknowledged position decreases");
        if (!may_send()) continue;
        MUSTER_ENSURE((lane.segments.empty() ? acked.received : lane.segments.back().end) == sent,
                      "the segments in flight cover all bytes that were sent and not received");
    }
}

} // namespace muster::transport
