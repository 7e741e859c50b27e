// SPDX-License-Identifier: Apache-2.0
#include "asks_in_frames.hpp"

#include "wire/ask_path.hpp"
#include "wire/compact_tell.hpp"
#include "wire/field_cursor.hpp"
#include <algorithm>
#include <array>
#include <muster/wire/frame.hpp>
#include <optional>
#include <string>

namespace muster::transport {
namespace {

/// So much of the end of a sender's text tells whether it is the path of an ask, and its number.
constexpr std::size_t sender_end_bytes = wire::ask_path_front.size() + wire::ask_digits_max;

/// A position in pieces that form one stream of bytes.
class PieceCursor {
public:
    explicit PieceCursor(std::span<const Slice> pieces) noexcept : pieces_(pieces) {}

    PieceCursor after(std::size_t bytes) const noexcept {
        PieceCursor later = *this;
        later.offset_ += bytes;
        while (!later.pieces_.empty() && later.offset_ >= later.pieces_.front().size()) {
            later.offset_ -= later.pieces_.front().size();
            later.pieces_ = later.pieces_.subspan(1);
        }
        return later;
    }
    /// False if the stream ends before `out` is full.
    bool peek(std::span<std::byte> out) const noexcept {
        for (PieceCursor next = after(0); !out.empty() && !next.pieces_.empty();) {
            const std::span<const std::byte> piece = next.pieces_.front().bytes().subspan(next.offset_);
            const std::size_t count = std::min(out.size(), piece.size());
            std::ranges::copy(piece.first(count), out.begin());
            out = out.subspan(count);
            next = next.after(count);
        }
        return out.empty();
    }
    /// The length of the body of the frame that begins here. Nothing at the end of the stream.
    std::optional<std::size_t> body_bytes() const noexcept {
        std::array<std::byte, wire::frame_header_bytes> length{};
        if (!peek(length)) return std::nullopt;
        return wire::get_frame_length(length.data());
    }
    /// The last sender_end_bytes, at most, of the next `bytes`.
    std::string end_of(std::size_t bytes) const {
        std::string end(std::min(bytes, sender_end_bytes), '\0');
        after(bytes - end.size()).peek(std::as_writable_bytes(std::span{end}));
        return end;
    }
    std::vector<Slice> rest() const {
        std::vector<Slice> pieces{pieces_.begin(), pieces_.end()};
        if (!pieces.empty()) pieces.front().remove_prefix(offset_);
        return pieces;
    }

private:
    std::span<const Slice> pieces_;
    std::size_t offset_ = 0; ///< in the first piece
};

std::optional<std::uint64_t> ask_at_end_of(std::string_view text) noexcept {
    const auto ask = wire::split_ask_path(text);
    return ask ? std::optional{ask->number} : std::nullopt;
}

/// Reads the frames of one lane in their order.
class AskFinder {
public:
    std::optional<std::uint64_t> ask_in(const PieceCursor& body, std::size_t bytes) {
        const std::span<std::byte> head = std::span{head_}.first(std::min(bytes, head_.size()));
        if (head.empty() || !body.peek(head)) return std::nullopt;
        if (wire::is_compact_tell(head)) return ask_in_compact_tell(body);

        const auto is = [&head](wire::FrameKind kind) {
            return head.front() == static_cast<std::byte>(kind);
        };
        if (is(wire::FrameKind::TellPart)) return ask_in_fragment(body, bytes, head);
        // These two end with the text of their sender, or with a zero byte if they have none.
        if (is(wire::FrameKind::RemoteTell) || is(wire::FrameKind::TracedTell))
            return ask_at_end_of(body.end_of(bytes));
        return std::nullopt;
    }

private:
    std::optional<std::uint64_t> ask_in_compact_tell(const PieceCursor& body) const {
        const wire::CompactText target = wire::compact_word(head_.data(), 0);
        const wire::CompactText manifest = wire::compact_word(head_.data(), 1);
        const wire::CompactText sender = wire::compact_word(head_.data(), 2);
        const PieceCursor text =
            body.after(wire::compact_head_bytes + target.extra_bytes() + manifest.extra_bytes());
        if (sender.form == wire::CompactText::Form::Inline) return ask_at_end_of(text.end_of(sender.value));

        std::array<std::byte, sizeof sender.question> number{};
        if (sender.form != wire::CompactText::Form::Question || !text.peek(number)) return std::nullopt;
        return wire::get_question(number.data());
    }

    std::optional<std::uint64_t> ask_in_fragment(const PieceCursor& body, std::size_t bytes,
                                                 std::span<const std::byte> head) {
        wire::FieldCursor fields{head};
        wire::TellPartView part;
        std::uint64_t count = 0;
        if (!fields.kind(wire::FrameKind::TellPart) || !fields.u64(part.tell) ||
            !fields.u64(part.total_bytes) || !fields.u64(part.offset) || !fields.u64(count))
            return std::nullopt;

        if (part.offset == 0) fragments_end_.clear();
        fragments_end_ += body.after(bytes - count).end_of(count);
        fragments_end_.erase(0, fragments_end_.size() - std::min(fragments_end_.size(), sender_end_bytes));
        return part.offset + count == part.total_bytes ? ask_at_end_of(fragments_end_) : std::nullopt;
    }

    /// Of the current frame: its kind and the four numbers of a fragment, which is the longest head.
    std::array<std::byte, 1 + 4 * wire::varint_bytes_max> head_{};
    std::string fragments_end_; ///< of the fragmented tell so far, since a cut may divide its sender
};

} // namespace

std::vector<std::uint64_t> asks_in_frames(std::span<const Slice> frames) {
    std::vector<std::uint64_t> numbers;
    AskFinder finder;
    PieceCursor frame{frames};
    while (const auto bytes = frame.body_bytes()) {
        const PieceCursor body = frame.after(wire::frame_header_bytes);
        if (const auto number = finder.ask_in(body, *bytes)) numbers.push_back(*number);
        frame = body.after(*bytes);
    }
    return numbers;
}

std::vector<Slice> frames_ending_after(std::span<const Slice> frames, std::uint64_t bytes) {
    PieceCursor frame{frames};
    while (const auto body_bytes = frame.body_bytes()) {
        const std::size_t frame_bytes = wire::frame_header_bytes + *body_bytes;
        if (frame_bytes > bytes) break;
        bytes -= frame_bytes;
        frame = frame.after(frame_bytes);
    }
    return frame.rest();
}

} // namespace muster::transport
