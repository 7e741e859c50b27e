// SPDX-License-Identifier: Apache-2.0
#include "tell_decoder.hpp"

#include "wire/field_cursor.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::transport {
namespace {

/// Bytes of a foreign sender's path in the log.
constexpr std::size_t sender_logged_max = 200;
constexpr wire::Needs part_needs = wire::Frames::needs_of(wire::Frames::number_of<wire::TellPart>);
constexpr wire::Needs all_needs = wire::Frames::needs_of(wire::Frames::number_of<wire::TellAll>);
constexpr wire::Needs define_needs = wire::Frames::needs_of(wire::Frames::number_of<wire::Define>);

/// A Define without trailing fields, read without allocation.
struct DefineView {
    bool parse(std::span<const std::byte> body) noexcept {
        wire::FieldCursor in{body};
        return in.kind(wire::FrameKind::Define) && in.u32(number) && in.text(text) && in.at_end();
    }
    std::uint32_t number = 0;
    std::string_view text;
};

StreamFault malformed_tell(std::string detail, LinkActions& out) {
    out.emplace_back(action::Count{Counted::frames_malformed});
    return {wire::GoodbyeReason::Protocol, std::move(detail)};
}

} // namespace

action::Log foreign_frame_record(const TellOrigin& origin, std::string_view frame, std::string_view sender) {
    return {LogLevel::Warning,
            "transport.frame.foreign",
            {{"frame", std::string{frame}},
             {"sender", std::string{sender.substr(0, sender_logged_max)}},
             {"peer", origin.peer.to_string()},
             {"from", origin.remote}}};
}

StreamFault no_room_fault(std::size_t bytes, std::size_t in_use, LinkActions& out) {
    out.emplace_back(action::Count{Counted::frames_no_room});
    out.emplace_back(action::Log{LogLevel::Warning,
                                 "transport.link.no_room",
                                 {{"bytes", fmt::to_string(bytes)}, {"in_use", fmt::to_string(in_use)}}});
    return {wire::GoodbyeReason::Overloaded, "too many partly received frames"};
}

bool TellDecoder::takes(std::span<const std::byte> body) noexcept {
    switch (static_cast<wire::FrameKind>(wire::frame_variant(body).value_or(wire::frame_number_end))) {
    case wire::FrameKind::RemoteTell:
    case wire::FrameKind::TracedTell:
    case wire::FrameKind::TellPart:
    case wire::FrameKind::TellAll:
    case wire::FrameKind::InternedTell:
    case wire::FrameKind::Define: return true;
    default: return false;
    }
}

void TellDecoder::begin(TellOrigin origin) {
    origin_ = std::move(origin);
    const wire::Agreement& agreement = origin_.agreement;
    reader_.begin(origin_.peer, agreement.meets(all_needs),
                  agreement.meets({.features = wire::feature_traces}));
    if (origin_.may_name_any_sender) reader_.admit_any_sender();
}

TellDecoder::Outcome TellDecoder::frame(const FrameReader::Frame& frame, bool acquainted, Instant now,
                                        LinkActions& out) {
    if (reader_.takes_compact_tells() && !frame.body.empty() &&
        frame.body.front() == wire::compact_tell_number)
        return undelivered_compact(frame.body, out);
    if (!takes(frame.body)) return malformed_tell("a lane contains a frame that is not a tell", out);
    if (DefineView view; view.parse(frame.body) && origin_.agreement.meets(define_needs))
        return define(view.number, view.text, acquainted, out);
    if (wire::TellPartView part;
        wire::parse_tell_part(frame.body, part) && origin_.agreement.meets(part_needs))
        return assembled(assembly_.add(part, acquainted, now), out);

    bool rest_skipped = false;
    auto decoded = wire::decode_frame(Slice{frame.body, frame.owner}, {.peer_is_newer = origin_.peer_is_newer,
                                                                       .agreement = origin_.agreement,
                                                                       .rest_skipped = &rest_skipped});
    if (rest_skipped) out.emplace_back(action::Count{Counted::frames_rest});
    if (!decoded) return malformed_tell(decoded.error().message(), out);
    if (const auto* text = std::get_if<wire::Define>(&*decoded))
        return define(text->number, text->text, acquainted, out);
    if (const auto* tell = std::get_if<wire::InternedTell>(&*decoded)) return undelivered(*tell, out);
    if (const auto* tell = std::get_if<wire::TellAll>(&*decoded)) return undelivered(*tell, out);
    const auto* const traced = std::get_if<wire::TracedTell>(&*decoded);
    const auto* const tell = traced ? &traced->tell : std::get_if<wire::RemoteTell>(&*decoded);
    if (tell && !reader_.admits(tell->sender_path))
        return foreign(traced ? "TracedTell" : "RemoteTell", *tell->sender_path, out);
    return malformed_tell(fmt::format("frame variant {} was not negotiated in the handshake",
                                      wire::frame_variant(frame.body).value_or(0)),
                          out);
}

/// A head that is incomplete or wrong is left to frame(), which gets the whole frame.
bool TellDecoder::begin_cut_fragment(FrameReader& frames) noexcept {
    const std::span<const std::byte> start = frames.ahead().body;
    if (start.size() <= FrameReader::prefix_bytes || !origin_.agreement.meets(part_needs)) return false;
    wire::FieldCursor in{start.subspan(FrameReader::prefix_bytes)};
    wire::TellPartView part;
    std::uint64_t count = 0;
    if (!in.kind(wire::FrameKind::TellPart) || !in.u64(part.tell) || !in.u64(part.total_bytes) ||
        !in.u64(part.offset) || !in.u64(count) || in.at_end())
        return false;

    const auto head_bytes = static_cast<std::size_t>(in.cursor() - start.data());
    const std::size_t frame_bytes = FrameReader::prefix_bytes + FrameReader::read_length(start.data());
    const bool fills_frame = head_bytes < frame_bytes && count == frame_bytes - head_bytes;
    if (!fills_frame || part.offset > part.total_bytes || count > part.total_bytes - part.offset)
        return false;

    frames.skip(head_bytes);
    cut_fragment_ = part;
    cut_bytes_left_ = frame_bytes - head_bytes;
    return true;
}

TellDecoder::Outcome TellDecoder::continue_fragment(FrameReader& frames, bool acquainted, Instant now,
                                                    LinkActions& out) {
    const Slice bytes = frames.take(cut_bytes_left_);
    wire::TellPartView piece = cut_fragment_;
    piece.bytes = bytes.bytes();
    cut_fragment_.offset += bytes.size();
    cut_bytes_left_ -= bytes.size();
    return assembled(assembly_.add(piece, acquainted, now), out);
}

TellDecoder::Outcome TellDecoder::undelivered(const wire::TellAll& tell, LinkActions& out) {
    const std::size_t recipients = tell.targets.size();
    if (recipients == 0 || recipients > wire::tell_all_targets_max)
        return malformed_tell(fmt::format("TellAll has {} recipients, but 1 to {} are allowed", recipients,
                                          wire::tell_all_targets_max),
                              out);
    const auto undefined =
        std::ranges::find_if(tell.targets, [&](std::uint32_t n) { return !reader_.texts().find(n); });
    const std::uint32_t target = undefined != tell.targets.end() ? *undefined : tell.targets.front();
    if (Outcome fault = undelivered(wire::InternedTell{target, tell.manifest, tell.sender, {}}, out))
        return fault;
    for (std::size_t i = 1; i < recipients; ++i)
        out.emplace_back(action::Count{Counted::tells_foreign_sender});
    return std::nullopt;
}

/// The reader refused it, so it is malformed or names a foreign sender.
TellDecoder::Outcome TellDecoder::undelivered(const wire::InternedTell& tell, LinkActions& out) {
    std::optional<std::uint32_t> undefined;
    const auto look = [&](std::uint32_t number) {
        const DefinedText* const text = reader_.texts().find(number);
        if (!text) undefined = number;
        return text;
    };
    look(tell.target);
    look(tell.manifest);
    const DefinedText* const sender = tell.sender ? look(*tell.sender) : nullptr;
    if (undefined)
        return malformed_tell(
            fmt::format("InternedTell uses interned text {} before its Define frame", *undefined), out);
    if (sender && !reader_.admits(sender->view())) return foreign("InternedTell", sender->view(), out);
    return malformed_tell("InternedTell has an invalid layout", out);
}

/// The same for a CompactTell.
TellDecoder::Outcome TellDecoder::undelivered_compact(std::span<const std::byte> body, LinkActions& out) {
    using Form = wire::CompactText::Form;
    wire::CompactTell tell;
    if (!wire::parse_compact_tell(body, tell))
        return malformed_tell("CompactTell has a header that is invalid or longer than the frame", out);
    std::string_view last; // the sender, in the end
    for (const wire::CompactText& text : {tell.target, tell.manifest, tell.sender}) {
        if (text.form == Form::Absent) continue;
        if (text.form == Form::Inline) {
            last = {text.bytes, text.value};
            if (!wire::is_utf8(last)) return malformed_tell("CompactTell has a text that is not UTF-8", out);
        } else if (const DefinedText* const defined = reader_.texts().find(text.value)) {
            last = defined->view();
        } else {
            return malformed_tell(
                fmt::format("CompactTell uses interned text {} before its Define frame", text.value), out);
        }
    }
    return foreign("CompactTell", last, out);
}

TellDecoder::Outcome TellDecoder::foreign(std::string_view frame, std::string_view sender,
                                          LinkActions& out) const {
    out.emplace_back(action::Count{Counted::tells_foreign_sender});
    out.emplace_back(foreign_frame_record(origin_, frame, sender));
    return std::nullopt;
}

TellDecoder::Outcome TellDecoder::define(std::uint32_t number, std::string_view text, bool acquainted,
                                         LinkActions& out) {
    const std::size_t bytes = text.size();
    switch (reader_.texts().define(number, text, acquainted)) {
    case DefinedTexts::Outcome::Taken: return std::nullopt;
    case DefinedTexts::Outcome::NumberTooHigh:
        return malformed_tell(fmt::format("Define has text number {}, which must be less than {}", number,
                                          reader_.texts().numbers_max()),
                              out);
    case DefinedTexts::Outcome::TextTooLong:
        return malformed_tell(fmt::format("Define has a text of {} bytes, but at most {} are allowed", bytes,
                                          wire::interned_text_bytes_max),
                              out);
    case DefinedTexts::Outcome::NoRoom: break;
    }
    // The next handshake does not agree upon interned tells while so much is in use.
    out.emplace_back(action::Count{Counted::texts_no_room});
    out.emplace_back(action::Log{
        LogLevel::Warning, "transport.texts.no_room", {{"in_use", fmt::to_string(texts_.bytes())}}});
    return StreamFault{wire::GoodbyeReason::Overloaded, "too many interned texts"};
}

TellDecoder::Outcome TellDecoder::assembled(Assembly::Outcome outcome, LinkActions& out) {
    switch (outcome) {
    case Assembly::Outcome::More: return std::nullopt;
    case Assembly::Outcome::Complete: break;
    case Assembly::Outcome::NoRoom: return no_room_fault(assembly_.total_bytes(), fragments_.bytes(), out);
    case Assembly::Outcome::Wrong: return malformed_tell(fmt::format("TellPart: {}", assembly_.wrong()), out);
    }
    Slice body = assembly_.take();
    if (ReceivedTell shown; reader_.read(body.bytes(), shown)) {
        out.emplace_back(action::Assembled{std::move(body)});
        return std::nullopt;
    }
    if (Tell tell; wire::parse_tell(body.bytes(), tell))
        return foreign("RemoteTell", tell.sender_path.value_or(""), out);
    return malformed_tell("TellPart: the reassembled frame is not a tell", out);
}

} // namespace muster::transport
