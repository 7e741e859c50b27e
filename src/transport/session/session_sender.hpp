// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sending end of a session (sessions.md).
///
/// A connection may break with bytes in flight, and no tell may be lost or delivered twice because of that.
/// So each lane is one stream of bytes across connections, and a *position* counts from its start. The peer
/// reports how far it has *received* the stream, how far its handlers have *consumed* it, and the *limit* of
/// its credit. The sender keeps all bytes that were not received, and continues there on the next connection.
///
/// In each lane, consumed <= received <= sent <= limit. Only `sent` ever decreases, when the session resumes.
#include "fifo.hpp"
#include "flight_window.hpp"
#include "replay_buffer.hpp"
#include "wire/session_frames.hpp"
#include <optional>
#include <string_view>

namespace muster::transport {

/// What the peer did wrong. The input that returns one has changed nothing.
using Violation = std::optional<std::string_view>;

/// On each connection: send the frame that connect() returns, and pass the reply to resumed(). Then append()
/// to a lane while it is_hungry(), send what cut() returns, and pass every Ack to
/// acknowledged().
class SessionSender {
public:
    /// The limits of the lanes' queues: acknowledgements are requested before they fill.
    /// `uplink`: the same for all sessions of a node.
    SessionSender(std::size_t priority_bytes_max, std::size_t other_bytes_max,
                  std::shared_ptr<Uplink> uplink = std::make_shared<Uplink>())
        : uplink_(std::move(uplink)) {
        for (LaneState& lane : lanes_.items) lane.queue_bytes_max = other_bytes_max;
        lanes_[wire::Lane::Priority].queue_bytes_max = priority_bytes_max;
    }

    wire::Resume connect(const wire::Token& token, std::uint64_t attempt, Instant now);
    /// Lets a new session send before the reply to its Resume. Has no effect on any other session.
    void allow_early_data(std::uint64_t ticket) noexcept;
    void disconnect() noexcept;
    /// If the reply is valid but not `known`, the session is over.
    Violation resumed(const wire::Resumed& reply, Instant now);
    Violation acknowledged(const wire::Ack& ack, Instant now);

    /// Adapts the window to what the node's other sessions send. To be called before each round of sends.
    void share_uplink(Instant now) noexcept;
    /// The other sessions disregard this one's bytes in flight, until its next send or Ack.
    void release_uplink() noexcept { uplink_.set({}); }
    /// Takes `frames`, which complete `tells` tells. Returns the position of their end.
    std::uint64_t append(wire::Lane lane, std::span<Slice> frames, std::uint64_t tells);
    /// Frees the frames up to `end`, which append() has returned and the peer has consumed.
    void release(wire::Lane lane, std::uint64_t end) noexcept { lanes_[lane].bytes.release(end); }
    /// The whole frames that are not released.
    const ReplayBuffer& frames(wire::Lane lane) const noexcept { return lanes_[lane].bytes; }
    /// What was appended so far shall be acknowledged without delay.
    void request_ack(wire::Lane lane) noexcept { lanes_[lane].ack_at = lanes_[lane].bytes.end(); }
    /// Appends as many unsent bytes to `out` as there is room() for, and returns their header. An empty
    /// segment is a keepalive.
    wire::Segment cut(wire::Lane lane, std::vector<Slice>& out, Instant now);
    /// Whether to append() to a lane. A settled session takes frames without room too, so that it has a
    /// reason for keepalives while credit is withheld.
    bool is_hungry(wire::Lane lane) const noexcept {
        return may_send() && unsent(lane) == 0 && (room(lane) != 0 || is_settled());
    }
    bool can_send(wire::Lane lane) const noexcept { return unsent(lane) != 0 && room(lane) != 0; }
    /// How many bytes the next segment of a lane may have.
    std::size_t room(wire::Lane lane) const noexcept;
    const FlightWindow& window() const noexcept { return window_; }
    std::size_t unsent(wire::Lane lane) const noexcept { return lanes_[lane].bytes.unsent(); }
    std::uint64_t consumed(wire::Lane lane) const noexcept { return lanes_[lane].acked.consumed; }

    bool is_connected() const noexcept { return state_ != State::Detached; }
    /// The peer has replied on this connection.
    bool is_attached() const noexcept { return state_ == State::Attached; }
    /// Whether the peer has ever accepted this session.
    bool is_established() const noexcept { return established_; }
    /// Whether the session has to go on under its name, because the peer has it or may have its early data.
    bool has_begun() const noexcept { return established_ || !is_settled(); }
    /// Whether everything appended was consumed.
    bool is_settled() const noexcept;
    bool is_settled(wire::Lane lane) const noexcept { return consumed(lane) == lanes_[lane].bytes.end(); }
    /// The peer has sent LaneClosed.
    void note_closed(wire::Lane lane) noexcept { lanes_[lane].is_closed = true; }
    bool is_closed(wire::Lane lane) const noexcept { return lanes_[lane].is_closed; }
    /// How many tells were appended to a lane, and how many of them the peer has confirmed.
    std::uint64_t tells(wire::Lane lane) const noexcept { return lanes_[lane].tells; }
    std::uint64_t confirmed(wire::Lane lane) const noexcept { return lanes_[lane].acked.tells; }
    /// Rises whenever the peer acknowledges new bytes, or all that were sent.
    std::uint64_t progress() const noexcept { return progress_; }
    /// By how much the oldest unacknowledged send exceeds the window's drain time.
    Duration overdue(Instant now) const noexcept;
    /// How long an acknowledgement has been awaited without progress. Empty: none is awaited.
    std::optional<Duration> stalled(Instant now) const noexcept;

private:
    enum class State : std::uint8_t { Detached, Resuming, SendingEarly, Attached };
    struct InFlight {
        std::uint64_t end = 0;
        Instant sent_at;
        std::size_t flight = 0;           ///< of all lanes, including this segment
        std::size_t flight_of_others = 0; ///< of the node's other sessions
        bool requests_ack = false;
    };
    struct LaneState {
        ReplayBuffer bytes;
        std::size_t queue_bytes_max = 0;
        std::uint64_t tells = 0;
        wire::LanePosition acked;
        std::uint64_t ack_at = 0;
        std::size_t unrequested = 0; ///< bytes since the last request for an acknowledgement
        Fifo<InFlight> segments;
        bool is_closed = false;
    };

    bool may_send() const noexcept { return state_ == State::Attached || state_ == State::SendingEarly; }
    bool awaits_reply() const noexcept { return state_ == State::Resuming || state_ == State::SendingEarly; }
    static Violation validate(const LaneState& lane, const wire::LanePosition& position) noexcept;
    void measure(LaneState& lane, const wire::Ack& ack, Instant now);
    void publish_load(bool is_full) noexcept;
    wire::PerLane<wire::LanePosition> acked_positions() const noexcept;
    /// Invariants (ENSURE), at the end of an input. `before`: acked_positions() at its start.
    void check(const wire::PerLane<wire::LanePosition>& before) const noexcept;
    std::size_t flight() const noexcept;
    std::optional<Instant> oldest_send() const noexcept;

    State state_ = State::Detached;
    bool established_ = false;
    std::uint64_t id_ = 0;
    std::uint64_t ticket_ = 0; ///< under which the session was allowed early data
    std::uint64_t progress_ = 0;
    Instant progress_at_{}; ///< or the time of the Resume
    FlightWindow window_;
    wire::PerLane<LaneState> lanes_;
    UplinkShare uplink_;
};

} // namespace muster::transport
