// SPDX-License-Identifier: Apache-2.0
#include "field_cursor.hpp"
#include "shared_payloads.hpp"
#include <cstring>
#include <fmt/format.h>
#include <muster/wire/frame.hpp>

// Tells: parsed in place and written to memory of known length. No exception, no allocation, no temporary.

namespace muster::wire {
namespace {

constexpr std::uint32_t index_of(FrameKind kind) noexcept { return static_cast<std::uint32_t>(kind); }

std::byte* put_kind(std::byte* out, FrameKind kind) noexcept {
    *out = static_cast<std::byte>(index_of(kind));
    return out + 1;
}

std::byte* put_text(std::byte* out, std::string_view text) noexcept {
    return put_bytes(put_varint(out, text.size()), text);
}

std::size_t text_bytes(std::string_view text) noexcept { return varint_bytes(text.size()) + text.size(); }

/// What a TracedTell has more than a RemoteTell.
std::size_t trace_bytes(const Tell& tell) noexcept {
    const std::size_t size = tell.trace_context.size();
    return size == 0 ? 0 : varint_bytes(size) + size;
}

/// The fields before the length of the payload.
bool read_tell_head(FieldCursor& in, Tell& out) noexcept {
    std::uint32_t kind = 0;
    if (!in.u32(kind)) return false;
    out.trace_context = {};
    if (kind == index_of(FrameKind::TracedTell)) {
        if (!in.bytes(out.trace_context) || out.trace_context.empty() ||
            out.trace_context.size() > trace_context_bytes_max)
            return false;
    } else if (kind != index_of(FrameKind::RemoteTell)) {
        return false;
    }
    return in.text(out.target_path) && in.text(out.manifest);
}

/// The fields after the payload.
bool read_tell_tail(FieldCursor& in, Tell& out) noexcept {
    bool has_sender = false;
    if (!in.option(has_sender)) return false;
    if (has_sender) {
        if (!in.text(out.sender_path.emplace())) return false;
    } else {
        out.sender_path.reset();
    }
    return in.at_end();
}

} // namespace

std::optional<std::uint32_t> frame_variant(std::span<const std::byte> body) noexcept {
    std::uint32_t index = 0;
    if (!FieldCursor{body}.u32(index)) return std::nullopt;
    return index;
}

bool parse_tell(std::span<const std::byte> body, Tell& out) noexcept {
    FieldCursor in{body};
    return read_tell_head(in, out) && in.bytes(out.payload) && read_tell_tail(in, out);
}

bool parse_tell_around(std::span<const std::byte> head, std::span<const std::byte> payload,
                       std::span<const std::byte> tail, Tell& out) noexcept {
    FieldCursor before{head};
    FieldCursor after{tail};
    std::uint64_t payload_bytes = 0;
    out.payload = payload;
    return read_tell_head(before, out) && before.u64(payload_bytes) && before.at_end() &&
           payload_bytes == payload.size() && read_tell_tail(after, out);
}

bool parse_tell(std::span<const std::byte> body, InternedTellView& out) noexcept {
    FieldCursor in{body};
    bool has_sender = false;
    if (!in.kind(FrameKind::InternedTell) || !in.u32(out.target) || !in.u32(out.manifest) ||
        !in.option(has_sender))
        return false;
    if (has_sender) {
        if (!in.u32(out.sender.emplace())) return false;
    } else {
        out.sender.reset();
    }
    return in.bytes(out.payload) && in.at_end();
}

bool parse_tell(std::span<const std::byte> body, TellAllView& out) noexcept {
    FieldCursor in{body};
    std::uint64_t count = 0;
    if (!in.kind(FrameKind::TellAll) || !in.u64(count)) return false;
    const std::byte* const begin = in.cursor();
    std::uint32_t target = 0;
    for (std::uint64_t i = 0; i < count; ++i)
        if (!in.u32(target)) return false;
    out.count = static_cast<std::size_t>(count);
    out.targets = {begin, in.cursor()};
    bool has_sender = false;
    if (!in.u32(out.manifest) || !in.option(has_sender)) return false;
    out.sender.reset();
    if (has_sender && !in.u32(out.sender.emplace())) return false;
    return in.bytes(out.payload) && in.at_end();
}

std::uint32_t take_target(std::span<const std::byte>& targets) noexcept {
    FieldCursor in{targets};
    std::uint32_t target = 0;
    static_cast<void>(in.u32(target)); // it was parsed before
    targets = {in.cursor(), targets.data() + targets.size()};
    return target;
}

bool parse_tell_part(std::span<const std::byte> body, TellPartView& out) noexcept {
    FieldCursor in{body};
    if (!in.kind(FrameKind::TellPart) || !in.u64(out.tell) || !in.u64(out.total_bytes) ||
        !in.u64(out.offset) || !in.bytes(out.bytes) || !in.at_end())
        return false;
    return out.offset <= out.total_bytes && out.bytes.size() <= out.total_bytes - out.offset;
}

bool tell_is_sendable(const Tell& tell, std::size_t frame_bytes_max) noexcept {
    return tell_frame_bytes(tell) - frame_header_bytes <= frame_bytes_max &&
           tell.trace_context.size() <= trace_context_bytes_max && is_utf8(tell.target_path) &&
           is_utf8(tell.manifest) && (!tell.sender_path || is_utf8(*tell.sender_path));
}

result<void> check_tell(const Tell& tell, std::size_t frame_bytes_max) {
    if (tell_is_sendable(tell, frame_bytes_max)) return {};
    const auto not_utf8 = [](std::string_view what) {
        return Error{.code = Errc::invalid_argument,
                     .subject = fmt::format("{} of a tell", what),
                     .advice = "use UTF-8: the peer refuses anything else"};
    };
    if (!is_utf8(tell.target_path)) return not_utf8("target path");
    if (!is_utf8(tell.manifest)) return not_utf8("manifest");
    if (tell.sender_path && !is_utf8(*tell.sender_path)) return not_utf8("sender path");
    if (tell.trace_context.size() > trace_context_bytes_max)
        return Error{.code = Errc::too_large,
                     .subject = fmt::format("a trace context of {} bytes", tell.trace_context.size()),
                     .advice = fmt::format("use at most {}", trace_context_bytes_max)};
    return Error{.code = Errc::too_large,
                 .subject = fmt::format("a tell whose frame has {} bytes",
                                        tell_frame_bytes(tell) - frame_header_bytes),
                 .advice = fmt::format("use at most {}", frame_bytes_max)};
}

std::size_t tell_tail_bytes(const Tell& tell) noexcept {
    return 1 + (tell.sender_path ? text_bytes(*tell.sender_path) : 0);
}

std::size_t tell_frame_bytes(const Tell& tell) noexcept {
    return frame_header_bytes + 1 + trace_bytes(tell) + text_bytes(tell.target_path) +
           text_bytes(tell.manifest) + varint_bytes(tell.payload.size()) + tell.payload.size() +
           tell_tail_bytes(tell);
}

std::size_t tell_frame_bytes(const InternedTellView& tell) noexcept {
    return frame_header_bytes + 1 + varint_bytes(tell.target) + varint_bytes(tell.manifest) + 1 +
           (tell.sender ? varint_bytes(*tell.sender) : 0) + varint_bytes(tell.payload.size()) +
           tell.payload.size();
}

std::byte* write_tell_head(std::byte* out, const Tell& tell, std::size_t frame_bytes) noexcept {
    out = put_frame_length(out, frame_bytes - frame_header_bytes);
    if (tell.trace_context.empty()) {
        out = put_kind(out, FrameKind::RemoteTell);
    } else {
        out = put_kind(out, FrameKind::TracedTell);
        out = put_bytes(put_varint(out, tell.trace_context.size()), tell.trace_context);
    }
    out = put_text(out, tell.target_path);
    out = put_text(out, tell.manifest);
    return put_varint(out, tell.payload.size());
}

/// The new head takes the end of the old one's place.
std::size_t forget_trace(std::byte* frame) noexcept {
    std::byte* const context = frame + frame_header_bytes + 1; // whose length is one byte
    const std::size_t forgotten = 1 + std::to_integer<std::size_t>(*context);
    const std::size_t body_bytes = get_frame_length(frame) - forgotten;
    put_kind(put_frame_length(frame + forgotten, body_bytes), FrameKind::RemoteTell);
    return forgotten;
}

std::byte* write_tell_tail(std::byte* out, const Tell& tell) noexcept {
    *out++ = std::byte{tell.sender_path ? std::uint8_t{1} : std::uint8_t{0}};
    return tell.sender_path ? put_text(out, *tell.sender_path) : out;
}

std::byte* write_tell(std::byte* out, const Tell& tell, std::size_t frame_bytes) noexcept {
    return write_tell_tail(put_bytes(write_tell_head(out, tell, frame_bytes), tell.payload), tell);
}

std::byte* write_tell_head(std::byte* out, const InternedTellView& tell, std::size_t frame_bytes) noexcept {
    out = put_frame_length(out, frame_bytes - frame_header_bytes);
    out = put_kind(out, FrameKind::InternedTell);
    out = put_varint(out, tell.target);
    out = put_varint(out, tell.manifest);
    *out++ = std::byte{tell.sender ? std::uint8_t{1} : std::uint8_t{0}};
    if (tell.sender) out = put_varint(out, *tell.sender);
    return put_varint(out, tell.payload.size());
}

std::byte* write_tell(std::byte* out, const InternedTellView& tell, std::size_t frame_bytes) noexcept {
    return put_bytes(write_tell_head(out, tell, frame_bytes), tell.payload);
}

std::size_t define_frame_bytes(std::uint32_t number, std::string_view text) noexcept {
    return frame_header_bytes + 1 + varint_bytes(number) + text_bytes(text);
}

std::byte* write_define(std::byte* out, std::uint32_t number, std::string_view text) noexcept {
    out = put_frame_length(out, define_frame_bytes(number, text) - frame_header_bytes);
    out = put_kind(out, FrameKind::Define);
    return put_text(put_varint(out, number), text);
}

std::size_t tell_part_head_bytes(const TellPartView& part) noexcept {
    return frame_header_bytes + 1 + varint_bytes(part.tell) + varint_bytes(part.total_bytes) +
           varint_bytes(part.offset) + varint_bytes(part.bytes.size());
}

std::byte* write_tell_part_head(std::byte* out, const TellPartView& part) noexcept {
    out = put_frame_length(out, tell_part_head_bytes(part) + part.bytes.size() - frame_header_bytes);
    out = put_kind(out, FrameKind::TellPart);
    out = put_varint(out, part.tell);
    out = put_varint(out, part.total_bytes);
    out = put_varint(out, part.offset);
    return put_varint(out, part.bytes.size());
}

} // namespace muster::wire

namespace muster {

KeptTell::KeptTell(const KeptTell& other)
    : tell_(other.tell_), payload_(other.payload_), rest_(other.rest_), borrows_(false) {
    tell_.ask = {}; // it refers to the borrowed text
    if (!other.borrows_) return;
    const std::size_t sender_bytes = tell_.sender_path ? tell_.sender_path->size() : 0;
    const std::size_t bytes =
        tell_.target_path.size() + tell_.manifest.size() + sender_bytes + tell_.trace_context.size();
    Buffer* const owner = wire::owner_of_payload(tell_);
    payload_ = owner ? Slice{tell_.payload, owner} : Slice::copy_of(tell_.payload);
    tell_.payload = payload_.bytes();
    tell_.payload_owner = payload_.owner();
    if (bytes == 0) return;
    Buffer* const buffer = Buffer::allocate(bytes);
    rest_ = Slice::adopt(buffer, {buffer->data(), bytes});
    std::byte* end = buffer->data();
    const auto keep = [&end](std::span<const std::byte> what) {
        std::byte* const begin = end;
        end = wire::put_bytes(end, what);
        return std::span<const std::byte>{begin, end};
    };
    const auto keep_text = [&keep](std::string_view text) {
        return Slice{keep(std::as_bytes(std::span{text}))}.text();
    };
    tell_.target_path = keep_text(tell_.target_path);
    tell_.manifest = keep_text(tell_.manifest);
    if (tell_.sender_path) tell_.sender_path = keep_text(*tell_.sender_path);
    tell_.trace_context = keep(tell_.trace_context);
}

} // namespace muster
