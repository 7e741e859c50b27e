// SPDX-License-Identifier: Apache-2.0
#include <muster/wire/gossip_packet.hpp>

#include "frame_codec.hpp"
#include "old_release.hpp"
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <utility>
#include <variant>

namespace muster {
namespace {

/// "MSGP". A head with another layout needs another number.
constexpr std::uint32_t gossip_packet_magic = 0x5047534d;
constexpr std::size_t gossip_packet_bytes_max = wire::frame_bytes_max_default;

/// What precedes the body of the frame.
struct GossipPacketHead {
    wire::Offer offer{.features = wire::features_known};
    Address to{};
    std::optional<Uid> to_uid{};
    std::optional<UniqueAddress> beat_from{};

    template <class Fields>
    void visit(Fields& f) {
        f("version_min", offer.version_min)("version_max", offer.version_max)("features", offer.features);
        f("to", to)("to_uid", to_uid)("beat_from", beat_from);
    }
};

Error bad_gossip_packet(Errc code, std::string advice) { return {code, "gossip packet", std::move(advice)}; }

/// Returns the bytes behind the head.
result<Slice> read_packet_head(const Slice& packet, GossipPacketHead& head) {
    wire::IArchive in{packet.bytes(), wire::detail::frame_limits};
    wire::detail::FieldReader reader{in, packet, wire::agreed_by_all, nullptr};
    try {
        reader.set_field("magic");
        reader.check(in.get_fixed<std::uint32_t>() == gossip_packet_magic,
                     "pass the bytes of one encode_gossip_packet(), which begin with MSGP");
        head.visit(reader);
        return Slice{packet.bytes().subspan(in.offset())};
    } catch (...) {
        return wire::detail::decode_error("GossipPacket", reader.field());
    }
}

} // namespace

result<Slice> encode_gossip_packet(const Destination& to, const ClusterMessage& message) {
    const auto frame = wire::encode_frame(ClusterFrame{message});
    if (!frame) return frame.error();
    GossipPacketHead head{.to = to.address, .to_uid = to.uid};
    if (const auto* const beat = std::get_if<Beat>(&message)) head.beat_from = beat->from;

    try {
        const Slice framed = wire::detail::framed(0, gossip_packet_bytes_max, [&](wire::OArchive& out) {
            out.put_fixed(gossip_packet_magic);
            wire::detail::FieldWriter writer{out, wire::agreed_by_all, wire::detail::GossipBody::Included};
            head.visit(writer);
            out.put_bytes(frame->bytes().subspan(wire::frame_header_bytes));
        });
        return framed.sub(wire::frame_header_bytes, framed.size() - wire::frame_header_bytes);
    } catch (...) {
        return wire::detail::encode_error("GossipPacket");
    }
}

result<GossipPacket> decode_gossip_packet(std::span<const std::byte> bytes) {
    if (bytes.size() > gossip_packet_bytes_max)
        return bad_gossip_packet(Errc::too_large, "a packet has at most 16 MiB");
    GossipPacketHead head;
    const wire::Offer own = head.offer;
    const auto body = read_packet_head(Slice{bytes}, head);
    if (!body) return body.error();

    const auto agreement = wire::agree(own, head.offer);
    if (!agreement)
        return bad_gossip_packet(Errc::mismatch,
                                 fmt::format("its sender has wire versions {} to {}, and this node {} to {}",
                                             head.offer.version_min, head.offer.version_max, own.version_min,
                                             own.version_max));
    if (wire::is_old_release(head.offer.features))
        return bad_gossip_packet(Errc::mismatch, wire::old_release_advice("its sender"));
    auto frame = wire::decode_frame(
        *body, {.peer_is_newer = wire::is_newer(head.offer, own), .agreement = *agreement});
    if (!frame) return std::move(frame).error();
    if (std::holds_alternative<wire::UnknownFrame>(*frame))
        return bad_gossip_packet(Errc::not_supported, "only a later release knows its message: drop it");
    auto* const message = std::get_if<ClusterMessage>(&*frame);
    if (message == nullptr) return bad_gossip_packet(Errc::malformed, "it must hold a membership message");

    auto* const beat = std::get_if<Beat>(message);
    if ((beat != nullptr) != head.beat_from.has_value())
        return bad_gossip_packet(Errc::malformed, "its head must name a sender exactly if it holds a Beat");
    if (beat != nullptr) beat->from = *head.beat_from;
    GossipPacket packet{std::move(head.to), std::move(*message)};
    packet.to.uid = head.to_uid;
    return packet;
}

} // namespace muster
