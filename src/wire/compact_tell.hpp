// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The frame of small tells in sessions (wire.md, Compact tells). Like the session frames, it is not part of
/// the public ClusterFrame.
#include "ask_path.hpp"
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <muster/wire/frame.hpp>
#include <span>
#include <string_view>

namespace muster::wire {

inline constexpr std::byte compact_tell_number{48};
/// With compact tells, Define may assign numbers below this. Those from interned_texts_max on are *wide*.
inline constexpr std::uint32_t compact_texts_max = 1U << 20U;
/// What a wide number uses of the lane's text credit, beside the bytes of its text.
inline constexpr std::size_t text_overhead_bytes = 80;

/// A target, manifest or sender as it travels.
struct CompactText {
    enum class Form : std::uint8_t { Absent, Number, Question, Inline };

    /// What it takes behind the head.
    std::size_t extra_bytes() const noexcept {
        if (form == Form::Inline) return value;
        return form == Form::Question ? sizeof(question) : 0;
    }

    Form form = Form::Absent;
    std::uint32_t value = 0;     ///< the text's number, or its length if it is inline
    std::uint64_t question = 0;  ///< the decimal number that follows the text
    const char* bytes = nullptr; ///< of an inline text
};

struct CompactTell {
    CompactText target{};
    CompactText manifest{};
    CompactText sender{};
    std::span<const std::byte> trace_context;
    std::span<const std::byte> payload;
};

/// The frame number, three words of 24 bits and the length of the trace context.
inline constexpr std::size_t compact_head_bytes = 11;

inline bool is_compact_tell(std::span<const std::byte> body) noexcept {
    return body.size() >= compact_head_bytes && body.front() == compact_tell_number;
}

/// Word `index` (0 target, 1 manifest, 2 sender) of a body that is_compact_tell().
inline CompactText compact_word(const std::byte* body, std::size_t index) noexcept {
    std::uint32_t word = 0;
    std::memcpy(&word, body + 1 + 3 * index, sizeof word);
    return {static_cast<CompactText::Form>(word & 3U), (word & 0xff'ffffU) >> 2U};
}

/// Where word `index` lies in a frame, length prefix included.
inline std::byte* compact_word_at(std::byte* frame, std::size_t index) noexcept {
    return frame + frame_header_bytes + 1 + 3 * index;
}
/// Makes that word the number of an interned text.
inline void set_compact_number(std::byte* word, std::uint32_t number) noexcept {
    const std::uint32_t value = number << 2U | static_cast<std::uint32_t>(CompactText::Form::Number);
    std::memcpy(word, &value, 3);
}

/// Checks the layout only, not the numbers or the encoding of inline texts.
[[gnu::always_inline]] inline bool parse_compact_tell(std::span<const std::byte> body,
                                                      CompactTell& out) noexcept {
    using Form = CompactText::Form;
    if (!is_compact_tell(body)) return false;
    out.target = compact_word(body.data(), 0);
    out.manifest = compact_word(body.data(), 1);
    out.sender = compact_word(body.data(), 2);
    const auto trace_bytes = std::to_integer<std::size_t>(body[compact_head_bytes - 1]);
    const std::size_t head_bytes = compact_head_bytes + out.target.extra_bytes() +
                                   out.manifest.extra_bytes() + out.sender.extra_bytes() + trace_bytes;
    if (head_bytes > body.size() || trace_bytes > trace_context_bytes_max ||
        out.target.form == Form::Absent || out.manifest.form == Form::Absent ||
        out.manifest.form == Form::Question || (out.sender.form == Form::Absent && out.sender.value != 0))
        return false;
    const std::byte* in = body.data() + compact_head_bytes;
    const auto take = [&in](CompactText& text) {
        if (text.form == Form::Question) text.question = get_question(in);
        text.bytes = reinterpret_cast<const char*>(in);
        in += text.extra_bytes();
    };
    take(out.target);
    take(out.manifest);
    take(out.sender);
    out.trace_context = {in, trace_bytes};
    out.payload = body.subspan(head_bytes);
    return true;
}

/// Length prefix included.
inline std::size_t compact_frame_bytes(const CompactTell& tell) noexcept {
    return frame_header_bytes + compact_head_bytes + tell.target.extra_bytes() + tell.manifest.extra_bytes() +
           tell.sender.extra_bytes() + tell.trace_context.size() + tell.payload.size();
}

/// Writes all that precedes the payload, and returns where that goes.
[[gnu::always_inline]] inline std::byte* write_compact_head(std::byte* out, const CompactTell& tell,
                                                            std::size_t frame_bytes) noexcept {
    out = put_frame_length(out, frame_bytes - frame_header_bytes);
    *out++ = compact_tell_number;
    const auto put_word = [&out](const CompactText& text) { // the next field overwrites the fourth byte
        out = put_raw(out, text.value << 2U | static_cast<std::uint32_t>(text.form)) - 1;
    };
    const auto put_extra = [&out](const CompactText& text) {
        if (text.form == CompactText::Form::Question) out = put_question(out, text.question);
        if (text.form == CompactText::Form::Inline)
            out = put_bytes(out, std::string_view{text.bytes, text.value});
    };
    put_word(tell.target);
    put_word(tell.manifest);
    put_word(tell.sender);
    *out++ = static_cast<std::byte>(tell.trace_context.size());
    put_extra(tell.target);
    put_extra(tell.manifest);
    put_extra(tell.sender);
    return put_bytes(out, tell.trace_context);
}

} // namespace muster::wire
