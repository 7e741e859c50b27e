// SPDX-License-Identifier: Apache-2.0
#include "tell_reader.hpp"

#include "small_memory.hpp"
#include "wire/ask_path.hpp"
#include <algorithm>
#include <array>
#include <charconv>
#include <muster/wire/frame.hpp>

namespace muster::transport {
namespace {

/// The variant index of each is one byte long.
constexpr std::byte first_byte_of(wire::FrameKind kind) noexcept {
    return static_cast<std::byte>(static_cast<std::uint32_t>(kind));
}

} // namespace

void TellReader::begin(const UniqueAddress& peer, bool takes_all, bool takes_questions, bool takes_traces) {
    peer_ = peer;
    senders_ = SenderPaths{peer.address()};
    takes_all_ = takes_all;
    takes_questions_ = takes_questions;
    takes_traces_ = takes_traces;
}

bool TellReader::read(std::span<const std::byte> body, ReceivedTell& out) {
    to_all_.count = 0;
    if (body.empty()) return false;
    if (body.front() == wire::compact_tell_number) [[likely]]
        return takes_compact_ && read_compact(body, out);
    if (body.front() == first_byte_of(wire::FrameKind::InternedTell)) return read_interned(body, out);
    if (body.front() == first_byte_of(wire::FrameKind::TellAll)) return read_to_all(body, out);
    Tell tell;
    const bool is_traced = body.front() == first_byte_of(wire::FrameKind::TracedTell);
    if ((is_traced && !takes_traces_) || !wire::parse_tell(body, tell) || !admits(tell.sender_path))
        return false;
    out = ReceivedTell{.target_path = tell.target_path,
                       .manifest = tell.manifest,
                       .sender_path = tell.sender_path,
                       .payload = tell.payload,
                       .from = &peer_,
                       .trace_context = tell.trace_context};
    return true;
}

void TellReader::prefetch(std::span<const std::byte> stream, std::size_t count) const noexcept {
    if (!texts_.are_many()) return;
    std::array<std::uint32_t, 2 * std::size_t{TurnBudget::light_per_look}> numbers{};
    std::size_t found = 0;
    for (count = std::min(count, numbers.size() / 2); count != 0 && stream.size() > wire::frame_header_bytes;
         --count) {
        const std::size_t bytes = wire::get_frame_length(stream.data());
        stream = stream.subspan(wire::frame_header_bytes);
        if (bytes > stream.size()) break;
        if (wire::is_compact_tell(stream.first(bytes))) {
            for (const auto& text :
                 {wire::compact_word(stream.data(), 0), wire::compact_word(stream.data(), 2)})
                if (text.form == wire::CompactText::Form::Number) numbers[found++] = text.value;
        }
        stream = stream.subspan(bytes);
    }
    texts_.prefetch(std::span{numbers}.first(found));
}

/// False for an undefined number, and for an inline text that is not UTF-8. `defined` is null if it is
/// inline.
[[gnu::always_inline]] inline bool TellReader::resolve(const wire::CompactText& text, std::string_view& shown,
                                                       DefinedText*& defined) {
    if (text.form == wire::CompactText::Form::Inline) {
        defined = nullptr;
        shown = {text.bytes, text.value};
        return wire::is_utf8(shown);
    }
    defined = texts_.find(text.value);
    if (!defined) return false;
    shown = defined->text.view();
    if (text.form == wire::CompactText::Form::Question) shown = numbered(shown, text.question);
    return true;
}

[[gnu::always_inline]] inline bool TellReader::may_send(DefinedText& sender) const {
    if (!sender.may_send) sender.may_send = senders_.allow(sender.text.view());
    return *sender.may_send;
}

bool TellReader::read_compact(std::span<const std::byte> body, ReceivedTell& out) {
    using Form = wire::CompactText::Form;
    wire::CompactTell tell;
    DefinedText* target = nullptr;
    DefinedText* manifest = nullptr;
    if (!wire::parse_compact_tell(body, tell) || !resolve(tell.target, out.target_path, target) ||
        !resolve(tell.manifest, out.manifest, manifest))
        return false;
    out.payload = tell.payload;
    out.from = &peer_;
    out.target_tag = tell.target.form == Form::Number ? &target->target_tag : nullptr;
    out.manifest_tag = manifest ? &manifest->manifest_tag : nullptr;
    out.trace_context = tell.trace_context;
    out.sender_tag = nullptr;
    if (tell.sender.form == Form::Absent) {
        out.sender_path.reset();
        return true;
    }
    DefinedText* sender = nullptr;
    if (!resolve(tell.sender, out.sender_path.emplace(), sender)) return false;
    if (!sender) return senders_.allow(*out.sender_path);
    if (tell.sender.form == Form::Number) out.sender_tag = &sender->sender_tag;
    return may_send(*sender);
}

bool TellReader::read_interned(std::span<const std::byte> body, ReceivedTell& out) {
    wire::InternedTellView view;
    if (!wire::parse_tell(body, view)) return false;
    const std::span<const std::byte> payload = body.last(view.payload.size());
    if (std::max(view.target, view.sender.value_or(0)) >= wire::interned_texts_max) [[unlikely]]
        return takes_questions_ && read_question(view, payload, out);
    return show(view, payload, out);
}

/// A number from interned_texts_max on is that of a text with a question's number behind it.
bool TellReader::read_question(wire::InternedTellView view, std::span<const std::byte> payload,
                               ReceivedTell& out) {
    constexpr std::uint32_t first = wire::interned_texts_max;
    constexpr std::size_t number_bytes = sizeof(std::uint64_t);
    const bool is_answer = view.target >= first;
    const bool is_question = view.sender && *view.sender >= first;
    const std::size_t before = number_bytes * (std::size_t{is_answer} + std::size_t{is_question});
    if (payload.size() < before) return false;
    if (is_answer) view.target -= first;
    if (is_question) *view.sender -= first;
    if (!show(view, payload.subspan(before), out)) return false;
    // A text with a number behind it comes once, so nothing is remembered of it.
    if (is_answer) {
        out.target_path = numbered(out.target_path, wire::get_question(payload.data()));
        out.target_tag = nullptr;
    }
    if (is_question) {
        out.sender_path =
            numbered(*out.sender_path, wire::get_question(payload.data() + before - number_bytes));
        out.sender_tag = nullptr;
    }
    return true;
}

std::string_view TellReader::numbered(std::string_view front, std::uint64_t number) {
    constexpr std::size_t ring = 2 * std::size_t{TurnBudget::light_per_look};
    if (made_.size() < ring) made_.resize(ring);
    std::string& room = made_[next_made_++ % ring];
    constexpr std::size_t digits_max = 20;
    if (room.size() < front.size() + digits_max) room.resize(front.size() + digits_max);
    const auto out = std::as_writable_bytes(std::span{room});
    copy_small(out.data(), std::as_bytes(std::span{front}));
    return {room.data(), std::to_chars(room.data() + front.size(), room.data() + room.size(), number).ptr};
}

bool TellReader::show(const wire::InternedTellView& view, std::span<const std::byte> payload,
                      ReceivedTell& out) {
    DefinedText* const target = texts_.find(view.target);
    DefinedText* const manifest = texts_.find(view.manifest);
    if (!target || !manifest) return false;
    // Member by member, and the payload by itself: to copy as a whole what was just written in pieces makes
    // the processor wait for longer than all else here takes.
    out.target_path = target->text.view();
    out.manifest = manifest->text.view();
    out.payload = payload;
    out.from = &peer_;
    out.target_tag = &target->target_tag;
    out.manifest_tag = &manifest->manifest_tag;
    out.sender_path.reset();
    out.sender_tag = nullptr;
    out.trace_context = {};
    if (!view.sender) return true;
    DefinedText* const sender = texts_.find(*view.sender);
    if (!sender) return false;
    out.sender_path = sender->text.view();
    out.sender_tag = &sender->sender_tag;
    return may_send(*sender);
}

/// All of them are defined before the first one is shown: a frame is taken or not.
bool TellReader::read_to_all(std::span<const std::byte> body, ReceivedTell& out) {
    wire::TellAllView all;
    if (!takes_all_ || !wire::parse_tell(body, all)) return false;
    if (all.count == 0 || all.count > wire::tell_all_targets_max) return false;
    for (std::span<const std::byte> rest = all.targets; !rest.empty();)
        if (!texts_.find(wire::take_target(rest))) return false;
    const std::uint32_t first = wire::take_target(all.targets);
    if (!show({first, all.manifest, all.sender, {}}, all.payload, out)) return false;
    --all.count;
    to_all_ = all;
    return true;
}

void TellReader::next_recipient(ReceivedTell& out) {
    --to_all_.count;
    const std::uint32_t target = wire::take_target(to_all_.targets);
    static_cast<void>(show({target, to_all_.manifest, to_all_.sender, {}}, to_all_.payload, out));
}

} // namespace muster::transport
