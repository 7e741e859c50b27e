// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The frames of sessions (wire.md, Sessions). They are not part of the public ClusterFrame, which released
/// programs may visit exhaustively.
#include <array>
#include <cstdint>
#include <muster/wire/frame.hpp>
#include <optional>
#include <span>
#include <string_view>
#include <variant>

namespace muster::wire {

/// One of the byte streams of a session.
enum class Lane : std::uint8_t { Priority, Reply, Ordinary };
inline constexpr std::array all_lanes{Lane::Priority, Lane::Reply, Lane::Ordinary};

template <class T>
struct PerLane {
    T& operator[](Lane lane) noexcept { return items[static_cast<std::size_t>(lane)]; }
    const T& operator[](Lane lane) const noexcept { return items[static_cast<std::size_t>(lane)]; }
    bool operator==(const PerLane&) const = default;
    std::array<T, all_lanes.size()> items{};
};

/// The receiver's state of a lane, counted from the start of the session. No field ever decreases.
struct LanePosition {
    std::uint64_t received = 0; ///< bytes
    std::uint64_t consumed = 0; ///< bytes; every tell that ends within them was delivered
    std::uint64_t tells = 0;    ///< delivered
    std::uint64_t limit = 0;    ///< bytes that may be sent
    bool operator==(const LanePosition&) const = default;
};

/// Attaches a session to the connection.
struct Resume {
    Token token{};
    std::uint64_t session = 0; ///< the attempt that opened it; equal to `attempt` for a new one
    std::uint64_t attempt = 0; ///< rises with every Resume that has this token
    /// In place of an opening that had early data and got no reply: the SessionTicket's number. 0 is not
    /// written.
    std::uint64_t ticket = 0;
    bool operator==(const Resume&) const = default;
};

/// The reply to Resume.
struct Resumed {
    bool known = false; ///< false: the receiver has no such session
    std::uint64_t tell_bytes_max = 0;
    PerLane<LanePosition> lanes;
    bool operator==(const Resumed&) const = default;
};

/// Announces that the next `bytes` bytes of the connection belong to a lane.
struct Segment {
    Lane lane{};
    bool ack_now = false;
    bool blocked = false; ///< it uses up the sender's credit
    std::uint32_t bytes = 0;
    bool operator==(const Segment&) const = default;
};

struct Ack {
    Lane lane{};
    LanePosition position;
    /// The bytes of wide numbers that the lane may define (wire.md, Compact tells).
    std::uint64_t text_credit = 0;
    /// The receiver's monotonic time when it sent this frame. 0 is not written.
    std::uint64_t microseconds = 0;
    bool operator==(const Ack&) const = default;
};
/// 71 years, so that sums of such times do not overflow.
inline constexpr std::uint64_t ack_microseconds_max = std::uint64_t{1} << 51U;

/// The receiver will deliver no further tell of the lane.
struct LaneClosed {
    Lane lane{};
    bool operator==(const LaneClosed&) const = default;
};

/// The sender's monotonic time, to which its deadlines refer.
struct ClockSample {
    std::uint64_t nanoseconds = 0;
    bool operator==(const ClockSample&) const = default;
};

/// Allows the peer to send the first segments of a new session right behind its Resume.
struct SessionTicket {
    std::uint64_t number = 0; ///< above 0
    ClockSample clock;        ///< for the early data of the opposite direction
    bool operator==(const SessionTicket&) const = default;
};

/// Changes one of the rules by which the receiver pauses recipients of the ordinary lane.
struct PauseRule {
    enum class Effect : std::uint8_t { None, Paused, Exception };
    static constexpr std::size_t path_bytes_max = 1024;

    Effect effect{};
    bool is_prefix = false;
    std::string_view path; ///< a view into the frame, if it was parsed
    bool operator==(const PauseRule&) const = default;
};

/// The rules that the receiver has stated since its Resumed replace those that the sender obeys.
struct ApplyRules {
    bool operator==(const ApplyRules&) const = default;
};

/// The receiver leaves. The sender refuses further tells of the application, and answers with TellsSent.
struct IntakeClosing {
    bool operator==(const IntakeClosing&) const = default;
};

/// All tells that the sender had accepted before IntakeClosing precede this frame.
struct TellsSent {
    bool operator==(const TellsSent&) const = default;
};

/// A part of the sender's log of declarations (wire.md, Declarations).
struct Shapes {
    static constexpr std::size_t bytes_max = 1024;

    std::uint64_t offset = 0;
    std::string_view bytes; ///< a view into the frame, if it was parsed
    bool operator==(const Shapes&) const = default;
};

/// In the order of their numbers on the wire.
using SessionFrame = std::variant<Resume, Resumed, Segment, Ack, LaneClosed, ClockSample, SessionTicket,
                                  PauseRule, ApplyRules, IntakeClosing, TellsSent, Shapes>;
inline constexpr std::uint32_t session_frame_number_first = 64;
static_assert(frame_number_end <= session_frame_number_first);

/// The credit with which each lane of a session begins.
inline constexpr std::size_t lane_credit_initial = 64 * 1024;
inline constexpr std::size_t segment_bytes_max = 512 * 1024;
/// Of any encoded session frame, with its length prefix and without the text of a PauseRule or Shapes.
inline constexpr std::size_t session_frame_bytes_max = 128;

inline bool is_session_frame(std::span<const std::byte> body) noexcept {
    return !body.empty() && std::to_integer<std::uint32_t>(body.front()) - session_frame_number_first <
                                std::variant_size_v<SessionFrame>;
}
inline bool is_session_ticket(std::span<const std::byte> body) noexcept {
    constexpr std::size_t number = session_frame_number_first + SessionFrame{SessionTicket{}}.index();
    return !body.empty() && std::to_integer<std::size_t>(body.front()) == number;
}
/// Empty if `body` is no well-formed session frame.
std::optional<SessionFrame> parse_session_frame(std::span<const std::byte> body) noexcept;
/// Writes the frame with its length prefix, and returns its end.
std::byte* write_session_frame(std::byte* out, const SessionFrame& frame) noexcept;

} // namespace muster::wire
