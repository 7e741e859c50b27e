// SPDX-License-Identifier: Apache-2.0
// Tells outside of sessions, and their credit (wire.md, Credit).
#include "link.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace muster::transport {
namespace {

/// Between two looks whether more can be granted: doubled from the first to the last.
constexpr std::chrono::milliseconds grant_after_min{1};
constexpr std::chrono::milliseconds grant_after_max{100};
/// That the sink does not keep up is said again after this.
constexpr std::chrono::seconds withheld_said_every{10};

} // namespace

/// What tell() did not take. False when the link ends.
bool Link::tell_frame(const FrameReader::Frame& frame, Instant now, LinkActions& out) {
    const std::size_t bytes = wire::frame_header_bytes + frame.body.size();
    if (wire::frame_variant(frame.body) == static_cast<std::uint32_t>(wire::FrameKind::Define))
        grants_.defined(bytes);
    else
        grants_.came(bytes);
    about_.acquainted = node_.acquainted(about_.peer.address());
    return survives(tells_.frame(frame, about_.acquainted, now, out), now, out);
}

bool Link::survives(const TellDecoder::Outcome& fault, Instant now, LinkActions& out) {
    if (!fault) return true;
    if (fault->reason == wire::GoodbyeReason::Protocol)
        malformed(fault->detail, now, out);
    else
        close(fault->reason, fault->detail, now, out);
    return false;
}

// --- credit

void Link::serve(Instant now, LinkActions& out) {
    served_ = true;
    if (!dials() || !both_ways_) return;
    // Behind a move to another connection: what is granted belongs to the one that stays.
    about_.last_received = now;
    if (grants_credit()) grants_.begin();
    grant(now, out);
}

void Link::grant(Instant now, LinkActions& out) {
    if (phase_ != Phase::Open || !survives(tells_.settle(about_.acquainted, out), now, out)) return;
    if (grants_.is_overrun()) {
        count(Counted::frames_malformed, out);
        return malformed("the peer's tells exceed its flow-control credit", now, out);
    }
    const bool keeps_up = node_.takes_tells(about_.peer.address(), about_.acquainted);
    if (tells_.assembly().waits_for_room() || (grants_.is_due() && !keeps_up)) return withhold(now, out);
    grant_after_ = {};
    deadline_.reset();
    if (!grants_.is_due()) return;
    auto credit = wire::encode_frame(wire::Credit{grants_.grant(), limits_.tell_bytes_max});
    if (credit) out.emplace_back(action::Grant{std::move(*credit)});
}

/// Looks again a little later.
void Link::withhold(Instant now, LinkActions& out) {
    if (deadline_) return;
    if (grant_after_ == Duration{}) count(Counted::credit_withheld, out);
    grant_after_ = std::clamp<Duration>(2 * grant_after_, grant_after_min, grant_after_max);
    deadline_ = now + grant_after_;
    if (!grants_.is_used_up() || (withheld_said_ && now - *withheld_said_ < withheld_said_every)) return;
    withheld_said_ = now;
    out.emplace_back(action::Log{LogLevel::Warning, "transport.credit.withheld", {{"from", remote_}}});
}

} // namespace muster::transport
