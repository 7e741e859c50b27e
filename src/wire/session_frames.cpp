// SPDX-License-Identifier: Apache-2.0
#include "session_frames.hpp"

#include "field_cursor.hpp"
#include <algorithm>

namespace muster::wire {
namespace {

// One list of fields per frame serves both directions.
bool session_fields(auto& f, detail::Like<LanePosition> auto& m) {
    return f(m.received) && f(m.consumed) && f(m.tells) && f(m.limit);
}
bool session_fields(auto& f, detail::Like<Resume> auto& m) {
    return f(m.token) && f(m.session) && f(m.attempt) && f.unless_zero(m.ticket);
}
bool session_fields(auto& f, detail::Like<Resumed> auto& m) {
    return f(m.known) && f(m.tell_bytes_max) &&
           std::ranges::all_of(m.lanes.items, [&](auto& lane) { return session_fields(f, lane); });
}
bool session_fields(auto& f, detail::Like<Segment> auto& m) {
    return f(m.lane) && f(m.ack_now) && f(m.blocked) && f(m.bytes) && m.bytes <= segment_bytes_max;
}
bool session_fields(auto& f, detail::Like<Ack> auto& m) {
    return f(m.lane) && session_fields(f, m.position) && f.unless_zero(m.text_credit, m.microseconds) &&
           m.microseconds <= ack_microseconds_max;
}
bool session_fields(auto& f, detail::Like<LaneClosed> auto& m) { return f(m.lane); }
bool session_fields(auto& f, detail::Like<ClockSample> auto& m) { return f(m.nanoseconds); }
bool session_fields(auto& f, detail::Like<SessionTicket> auto& m) {
    return f(m.number) && m.number != 0 && session_fields(f, m.clock);
}
bool session_fields(auto& f, detail::Like<PauseRule> auto& m) {
    return f(m.effect) && f(m.is_prefix) && f(m.path) && m.path.size() <= PauseRule::path_bytes_max;
}
bool session_fields(auto& /*f*/, detail::Like<ApplyRules> auto& /*m*/) { return true; }
bool session_fields(auto& /*f*/, detail::Like<IntakeClosing> auto& /*m*/) { return true; }
bool session_fields(auto& /*f*/, detail::Like<TellsSent> auto& /*m*/) { return true; }
bool session_fields(auto& f, detail::Like<Shapes> auto& m) {
    return f(m.offset) && f.any_bytes(m.bytes) && m.bytes.size() <= Shapes::bytes_max;
}

struct SessionFieldWriter {
    bool operator()(const Token& token) noexcept {
        out = put_bytes(put_varint(out, token.size()), token);
        return true;
    }
    bool operator()(std::string_view text) noexcept {
        out = put_bytes(put_varint(out, text.size()), std::as_bytes(std::span{text}));
        return true;
    }
    bool operator()(auto number) noexcept {
        out = put_varint(out, static_cast<std::uint64_t>(number));
        return true;
    }
    bool any_bytes(std::string_view bytes) noexcept { return (*this)(bytes); }
    bool unless_zero(std::uint64_t number) noexcept { return number == 0 || (*this)(number); }
    bool unless_zero(std::uint64_t first, std::uint64_t last) noexcept {
        return last == 0 ? unless_zero(first) : (*this)(first) && (*this)(last);
    }
    std::byte* out;
};

struct SessionFieldReader {
    bool operator()(Token& token) noexcept {
        std::span<const std::byte> bytes;
        if (!in.bytes(bytes) || bytes.size() != token.size()) return false;
        std::ranges::copy(bytes, token.begin());
        return true;
    }
    bool operator()(std::uint64_t& number) noexcept { return in.u64(number); }
    bool operator()(std::uint32_t& number) noexcept { return in.u32(number); }
    bool operator()(bool& flag) noexcept { return below(2, flag); }
    bool operator()(std::string_view& text) noexcept { return in.text(text); }
    bool operator()(PauseRule::Effect& effect) noexcept { return below(3, effect); }
    bool operator()(Lane& lane) noexcept { return below(all_lanes.size(), lane); }
    bool any_bytes(std::string_view& bytes) noexcept {
        std::span<const std::byte> raw;
        if (!in.bytes(raw)) return false;
        bytes = {reinterpret_cast<const char*>(raw.data()), raw.size()};
        return true;
    }
    bool unless_zero(std::uint64_t& number) noexcept {
        return in.at_end() || (in.u64(number) && number != 0);
    }
    bool unless_zero(std::uint64_t& first, std::uint64_t& last) noexcept {
        return in.at_end() || (in.u64(first) && unless_zero(last) && (first != 0 || last != 0));
    }

    template <class T>
    bool below(std::uint64_t end, T& value) noexcept {
        std::uint64_t number = 0;
        if (!in.u64(number) || number >= end) return false;
        value = static_cast<T>(number);
        return true;
    }
    FieldCursor in;
};

template <class Frame>
std::optional<SessionFrame> parse_session_fields(std::span<const std::byte> body) noexcept {
    SessionFieldReader reader{FieldCursor{body.subspan(1)}};
    Frame frame;
    if (!session_fields(reader, frame) || !reader.in.at_end()) return std::nullopt;
    return frame;
}

} // namespace

std::optional<SessionFrame> parse_session_frame(std::span<const std::byte> body) noexcept {
    if (!is_session_frame(body)) return std::nullopt;
    switch (std::to_integer<std::uint32_t>(body.front()) - session_frame_number_first) {
    case 0: return parse_session_fields<Resume>(body);
    case 1: return parse_session_fields<Resumed>(body);
    case 2: return parse_session_fields<Segment>(body);
    case 3: return parse_session_fields<Ack>(body);
    case 4: return parse_session_fields<LaneClosed>(body);
    case 5: return parse_session_fields<ClockSample>(body);
    case 6: return parse_session_fields<SessionTicket>(body);
    case 7: return parse_session_fields<PauseRule>(body);
    case 8: return parse_session_fields<ApplyRules>(body);
    case 9: return parse_session_fields<IntakeClosing>(body);
    case 10: return parse_session_fields<TellsSent>(body);
    default: return parse_session_fields<Shapes>(body);
    }
}

std::byte* write_session_frame(std::byte* out, const SessionFrame& frame) noexcept {
    std::byte* const body = out + frame_header_bytes;
    SessionFieldWriter writer{put_varint(body, session_frame_number_first + frame.index())};
    std::visit([&](const auto& one) { session_fields(writer, one); }, frame);
    put_frame_length(out, static_cast<std::size_t>(writer.out - body));
    return writer.out;
}

} // namespace muster::wire
