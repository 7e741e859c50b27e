// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Feeds the session frames that a fuzzed link accepts to both ends of a session.
#include "base/ensure.hpp"
#include "script.hpp"
#include "transport/link/tell_decoder.hpp"
#include "transport/session/session_receiver.hpp"
#include "transport/session/session_sender.hpp"
#include "wire/shape_directory.hpp"

namespace muster::transport::fuzz {

class SessionModel {
public:
    explicit SessionModel(const TellOrigin& origin) : receiver_(origin.peer, 1) { decoder_.begin(origin); }

    /// The bytes of a segment come from `script`.
    void take(const wire::SessionFrame& frame, muster::fuzz::Script& script, Instant now) {
        std::array<std::byte, wire::session_frame_bytes_max + wire::PauseRule::path_bytes_max> bytes{};
        std::byte* const end = wire::write_session_frame(bytes.data(), frame);
        MUSTER_ENSURE(wire::parse_session_frame({bytes.data() + wire::frame_header_bytes, end}) == frame,
                      "a session frame round-trips");
        if (const auto* resume = std::get_if<wire::Resume>(&frame)) return take(*resume);
        if (const auto* shapes = std::get_if<wire::Shapes>(&frame)) return take(*shapes);
        if (const auto* segment = std::get_if<wire::Segment>(&frame))
            return take(*segment, script.bytes(segment->bytes), now);
        if (const auto* ack = std::get_if<wire::Ack>(&frame)) {
            sender_.acknowledged(*ack, now);
        } else if (const auto* resumed = std::get_if<wire::Resumed>(&frame)) {
            if (sender_.is_attached() || !sender_.is_connected()) reconnect(now);
            sender_.resumed(*resumed, now);
        } else if (const auto* ticket = std::get_if<wire::SessionTicket>(&frame)) {
            reconnect(now);
            sender_.allow_early_data(ticket->number);
        }
        send(now);
    }

private:
    void reconnect(Instant now) {
        sender_.disconnect();
        sender_.connect({}, 1, now);
    }
    void take(const wire::Shapes& part) {
        static const wire::detail::MessageType order{[] { return std::string{"Order"}; },
                                                     [] { return std::string{"struct<id:i64,cents:i64>"}; }};
        const UniqueAddress& peer = receiver_.peer();
        if (!shapes_.receive(peer, part.offset, part.bytes, false)) return;
        const auto fit = shapes_.check({.type = &order, .key = "order", .root = "order"}, {&peer, 0});
        MUSTER_ENSURE(fit || fit.error().advice.size() < 4096, "the error of a misfit is short");
        static_cast<void>(shapes_.relay("order", {&peer, 0}));
    }
    void take(const wire::Resume& resume) {
        const auto resumes = [&] {
            return receiver_.judge(receiver_.peer(), resume) == SessionReceiver::Verdict::Resume;
        };
        if (resumes()) receiver_.accept(resume, 0);
        MUSTER_ENSURE(!resumes(), "an attempt counts once");
    }
    void take(const wire::Segment& segment, std::span<const std::byte> bytes, Instant now) {
        UndeliveredBytes& undelivered = receiver_.undelivered(segment.lane);
        if (!undelivered.admits(segment)) return;
        undelivered.push(Slice{bytes});
        undelivered.complete(segment);
        MUSTER_ENSURE(undelivered.backlog() <= undelivered.window(), "credit bounds the backlog");
        while (segment.lane == wire::Lane::Ordinary && !undelivered.empty() && !failed_)
            decode(undelivered.pop(), now);
        undelivered.consumed(0, 0);
        undelivered.grant(limit);
        undelivered.acknowledge();
    }
    void decode(Slice bytes, Instant now) {
        reader_.feed(std::move(bytes));
        FrameReader::Frame frame;
        FrameReader::Next next{};
        while ((next = reader_.next(frame)) == FrameReader::Next::Frame) {
            if (delivers(frame.body)) continue;
            LinkActions out;
            if (decoder_.frame(frame, true, now, out)) break;
            for (const LinkAction& action : out)
                if (const auto* assembled = std::get_if<action::Assembled>(&action))
                    MUSTER_ENSURE(delivers(assembled->body.bytes()), "what was assembled is a tell");
        }
        failed_ = next != FrameReader::Next::NeedMore;
    }
    bool delivers(std::span<const std::byte> body) {
        ReceivedTell tell;
        if (!decoder_.reader().read(body, tell)) return false;
        check(tell);
        while (decoder_.reader().recipients_left() != 0) {
            decoder_.reader().next_recipient(tell);
            check(tell);
        }
        return true;
    }
    void check(const ReceivedTell& tell) const {
        MUSTER_ENSURE(tell.from && *tell.from == receiver_.peer(), "a tell comes from the session's peer");
        for (const std::string_view text : {tell.target_path, tell.manifest, tell.sender_path.value_or("")})
            MUSTER_ENSURE(wire::is_utf8(text), "paths and manifests are UTF-8");
        for (std::uint64_t* const tag : {tell.target_tag, tell.manifest_tag, tell.sender_tag})
            if (tag != nullptr) ++*tag;
    }
    void send(Instant now) {
        for (const wire::Lane lane : wire::all_lanes) {
            Slice tell = Slice::copy_of("a tell");
            const std::uint64_t end = sender_.append(lane, {&tell, 1}, 1);
            std::vector<Slice> parts;
            if (sender_.is_attached() || sender_.can_send(lane)) sender_.cut(lane, parts, now);
            MUSTER_ENSURE(sender_.consumed(lane) + sender_.unsent(lane) <= end && !sender_.is_settled(),
                          "only sent bytes are confirmed");
        }
    }

    static constexpr std::size_t limit = 1 << 20;
    SessionSender sender_{limit, limit};
    SessionReceiver receiver_;
    MemoryBudget memory_{limit};
    TellDecoder decoder_{memory_, memory_, limit};
    FrameReader reader_{limit};
    wire::ShapeDirectory shapes_{Address::remote("akka", "fuzz", "reader", 1)};
    bool failed_ = false;
};

} // namespace muster::transport::fuzz
