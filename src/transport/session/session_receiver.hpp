// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The receiving end of a session (sessions.md, Resuming).
#include "undelivered_bytes.hpp"
#include <algorithm>
#include <muster/address.hpp>

namespace muster::transport {

class SessionReceiver {
public:
    enum class Verdict : std::uint8_t {
        Resume,  ///< the session moves to the new connection
        Replace, ///< the sender has ended this session and opens its successor
        Unknown, ///< it names a session that is not here
        Stale,   ///< a later attempt has already arrived
        Foreign, ///< the token belongs to another incarnation
    };

    /// Whether `resume` asks for a new session, unless that is here already.
    static bool opens(const wire::Resume& resume) noexcept {
        return resume.session == resume.attempt || resume.ticket != 0;
    }

    SessionReceiver(UniqueAddress peer, std::uint64_t id) : peer_(std::move(peer)), id_(id) {}

    /// Judges a Resume that has this session's token, on a connection with `from`.
    Verdict judge(const UniqueAddress& from, const wire::Resume& resume) const noexcept {
        if (from != peer_) return Verdict::Foreign;
        if (resume.attempt <= attempt_) return Verdict::Stale;
        if (resume.session == id_) return Verdict::Resume;
        return opens(resume) ? Verdict::Replace : Verdict::Unknown;
    }
    /// Returns the reply. From now on only segments of that connection may be pushed.
    wire::Resumed accept(const wire::Resume& resume, std::uint64_t tell_bytes_max) noexcept {
        attempt_ = resume.attempt;
        wire::Resumed reply{true, tell_bytes_max, {}};
        for (const wire::Lane lane : wire::all_lanes) reply.lanes[lane] = lanes_[lane].acknowledge();
        return reply;
    }

    std::uint64_t id() const noexcept { return id_; }
    const UniqueAddress& peer() const noexcept { return peer_; }
    UndeliveredBytes& undelivered(wire::Lane lane) noexcept { return lanes_[lane]; }
    AckDue ack_due() const noexcept {
        AckDue due = AckDue::No;
        for (const UndeliveredBytes& lane : lanes_.items) due = std::max(due, lane.ack_due());
        return due;
    }
    /// Bytes that were received since the last Acks.
    std::size_t unacknowledged() const noexcept {
        std::size_t bytes = 0;
        for (const UndeliveredBytes& lane : lanes_.items) bytes += lane.unacknowledged();
        return bytes;
    }
    /// Bytes that were received and not delivered.
    std::size_t backlog() const noexcept {
        std::size_t bytes = 0;
        for (const UndeliveredBytes& lane : lanes_.items) bytes += lane.backlog();
        return bytes;
    }

private:
    const UniqueAddress peer_;
    const std::uint64_t id_;
    std::uint64_t attempt_ = 0;
    wire::PerLane<UndeliveredBytes> lanes_;
};

} // namespace muster::transport
