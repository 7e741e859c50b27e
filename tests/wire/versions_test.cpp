// SPDX-License-Identifier: Apache-2.0
/// What may change between versions: the table of frames, reasons, how an older and a newer peer understand
/// each other, and the recorded frames of every earlier version.
#include "../support/source_path.hpp"
#include "cluster/protocol/bootstrap_messages.hpp"
#include "cluster/protocol/electorate.hpp"
#include "hex.hpp"
#include "newer_version.hpp"
#include "samples.hpp"
#include "wire/extensions.hpp"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <fstream>
#include <gtest/gtest.h>
#include <muster/wire/gossip_packet.hpp>
#include <set>
#include <sstream>

namespace muster::wire {
namespace {

Slice body_in(const Slice& frame) { return frame.sub(frame_header_bytes, frame.size() - frame_header_bytes); }

constexpr Agreement version_1{1, features_known};

boost::json::array recorded_frames(const std::string& file_name, std::string_view list) {
    std::ifstream file(test::source_path("tests/wire/golden/" + file_name));
    std::stringstream text;
    text << file.rdbuf();
    boost::json::array recorded = boost::json::parse(text.str()).at(list).as_array();
    const auto is_retired = [](const boost::json::value& frame) {
        const auto* const name = frame.as_object().if_contains("name");
        return name != nullptr && std::ranges::any_of(retired_frames, [&](const RetiredFrame& retired) {
                   return std::string_view{name->as_string()} == retired.name;
               });
    };
    recorded.erase(std::remove_if(recorded.begin(), recorded.end(), is_retired), recorded.end());
    return recorded;
}

boost::json::array frames_of_version_1() { return recorded_frames("frames_v1.json", "own_frames"); }

TEST(FramesOfVersion1, AreStillReadAndWrittenByteForByte) {
    for (const auto& golden : frames_of_version_1()) {
        const auto bytes = unhex(golden.at("frame_hex").as_string());
        const Slice frame{bytes};
        const auto decoded = decode_frame(body_in(frame), {.agreement = version_1});
        ASSERT_TRUE(decoded) << golden.at("name") << ": " << decoded.error().message();
        const auto again = encode_frame(*decoded, frame_bytes_max_default, version_1);
        ASSERT_TRUE(again) << golden.at("name");
        EXPECT_EQ(hex(again->bytes()), golden.at("frame_hex").as_string()) << golden.at("name");
    }
}

/// The recorded values stay at the beginning of the list in samples.hpp, unchanged and in their order.
TEST(FramesOfVersion1, AreWhatTheSameValuesAreEncodedToToday) {
    const auto golden = frames_of_version_1();
    const auto samples = samples::frames();
    std::size_t compared = 0;
    for (; compared < golden.size() && !golden[compared].as_object().contains("refusal"); ++compared) {
        const auto frame = encode_frame(samples.at(compared), frame_bytes_max_default, version_1);
        ASSERT_TRUE(frame);
        EXPECT_EQ(hex(frame->bytes()), golden[compared].at("frame_hex").as_string())
            << golden[compared].at("name");
    }
    EXPECT_EQ(compared, 27U);
}

TEST(FramesOfVersion1, KeepTheirNumbersAndNamesForEver) {
    for (const auto& golden : frames_of_version_1()) {
        const auto number = golden.at("number").to_number<std::uint32_t>();
        const std::string_view name = golden.at("name").as_string();
        const bool retired = std::ranges::any_of(retired_frames, [&](const RetiredFrame& frame) {
            return frame.number == number && frame.name == name;
        });
        EXPECT_TRUE(retired || Frames::name_of(number) == name) << number << " was " << name;
    }
}

TEST(FramesOfVersion1, KeepTheirReasons) {
    std::size_t reasons = 0;
    for (const auto& golden : frames_of_version_1()) {
        const auto bytes = unhex(golden.at("frame_hex").as_string());
        const auto frame = *decode_frame(body_in(Slice{bytes}));
        if (const auto* name = golden.as_object().if_contains("refusal")) {
            const auto& reply = std::get<HelloReply>(frame);
            EXPECT_EQ(to_string(std::get<HelloRefused>(reply.answer).reason), name->as_string());
            ++reasons;
        }
        if (const auto* name = golden.as_object().if_contains("goodbye")) {
            EXPECT_EQ(to_string(std::get<Goodbye>(frame).reason), name->as_string());
            ++reasons;
        }
    }
    EXPECT_EQ(reasons, 15U);
}

// --- releases

constexpr Agreement with_0_15_0{1, features_known&(feature_release_0_16 - 1)};

boost::json::array released_frames(std::string_view list) {
    return recorded_frames("frames_6725581b.json", list);
}

void expect_read_and_written(const boost::json::array& recorded, std::size_t count) {
    EXPECT_EQ(recorded.size(), count);
    for (const auto& golden : recorded) {
        const auto bytes = unhex(golden.at("frame_hex").as_string());
        const auto decoded = decode_frame(body_in(Slice{bytes}), {.agreement = with_0_15_0});
        ASSERT_TRUE(decoded) << golden.at("name") << ": " << decoded.error().message();
        const Slice again = encode_frame(*decoded, frame_bytes_max_default, with_0_15_0).value();
        EXPECT_EQ(hex(again.bytes()), golden.at("frame_hex").as_string()) << golden.at("name");
    }
}

TEST(ReleasedFrames, AreStillReadAndWrittenByteForByte) {
    expect_read_and_written(released_frames("own_frames"), 43);
    expect_read_and_written(released_frames("votes_with_an_electorate"), 2);
    expect_read_and_written(released_frames("bootstrap_with_last_fields"), 11);
}

/// The recorded values stay in samples.hpp unchanged. A later frame or field gets a further value.
TEST(ReleasedFrames, AreWhatTheSameValuesAreEncodedToToday) {
    std::set<std::string> today;
    for (const ClusterFrame& sample : samples::frames())
        if (const auto frame = encode_frame(sample, frame_bytes_max_default, with_0_15_0))
            today.insert(hex(frame->bytes()));
    for (const auto& golden : released_frames("own_frames"))
        EXPECT_TRUE(today.contains(std::string{golden.at("frame_hex").as_string()})) << golden.at("name");
}

/// The values of "with_fields_of_sides" in frames_6725581b.json.
std::vector<ClusterFrame> frames_with_fields_of_sides() {
    using samples::node;
    const SideReport serving{.cluster = ClusterId{5, 9},
                             .data_center = "west",
                             .is_up_voter = true,
                             .receiver = SideReport::Receiver::Removed,
                             .answering = 3,
                             .serves = true,
                             .electorate = {7, 8},
                             .unanimous_at_ms = 1'700'000'000'000,
                             .leader = node(3)};
    // Any two flags differ in one of the reports.
    const SideReport counting{
        .is_up_voter = true, .receiver = SideReport::Receiver::Member, .counts_rival = true};
    const SideReport confirmed{.is_confirmed = true};

    std::vector<ClusterFrame> frames;
    for (const SideReport& side : {serving, counting, confirmed}) {
        HelloReply reply{.cluster_name = "shop", .from = node(2), .answer = HelloAccepted{1, 3}};
        add_extension(reply.extensions, side);
        frames.emplace_back(std::move(reply));
        const ClusterInfoDetail detail{.voters = {}, .side = side};
        frames.emplace_back(
            ClusterInfo{node(1), node(2), 77, {}, std::make_shared<ClusterInfoDetail>(detail)});
    }
    const ClusterProbeQuery query{.voters_digest = {}, .wants_side = true};
    frames.emplace_back(ClusterProbe{node(1), 77, {}, std::make_shared<ClusterProbeQuery>(query)});
    for (const std::vector<std::uint16_t>& ages : {std::vector<std::uint16_t>{}, {0, 300}}) {
        VoteReply reply{node(2), node(1)};
        reply.electorate = std::make_shared<SbrElectorateInfo>(
            SbrElectorateInfo{.id = {7, 8}, .answer_ages = ages, .unknown_to_silent = 2});
        frames.emplace_back(std::move(reply));
    }
    return frames;
}

TEST(ReleasedFrames, KeepTheBytesOfTheFieldsOfSides) {
    const auto recorded = released_frames("with_fields_of_sides");
    const auto frames = frames_with_fields_of_sides();
    expect_read_and_written(recorded, frames.size());
    for (std::size_t i = 0; i < frames.size(); ++i)
        EXPECT_EQ(hex(encode_frame(frames[i], frame_bytes_max_default, with_0_15_0).value().bytes()),
                  recorded.at(i).at("frame_hex").as_string())
            << i;
}

/// A packet names its sender's features, so a later release writes other bytes.
TEST(ReleasedFrames, AreStillReadFromGossipPackets) {
    const auto recorded = released_frames("gossip_packets");
    const auto messages = samples::messages();
    ASSERT_EQ(recorded.size(), 27U);
    for (std::size_t i = 0; i < recorded.size(); ++i) {
        SCOPED_TRACE(name_of(messages.at(i)));
        const GossipPacket packet =
            decode_gossip_packet(unhex(recorded[i].at("packet_hex").as_string())).value();
        EXPECT_EQ(hex(encode_gossip_packet(packet.to, packet.message).value().bytes()),
                  hex(encode_gossip_packet(samples::node(2), messages[i]).value().bytes()));
    }
}

/// 0.16.0 adds these. They need no agreement, because 0.15.0 skips the last bytes of a newer peer.
TEST(ReleasedFrames, KeepTheBytesOfTheFieldsOfNotes) {
    const UniqueAddress from{Address::remote("a", "s", "h", 1), Uid{1}};
    const ElectorNote note{{5, 9}, 4, {{Uid{-1}, Uid{2}}, {Uid{2}}}, {Uid{2}}};
    const ClusterProbeQuery query{.notes = NoteQuery::Erase};
    const ClusterInfoDetail detail{.voters = {}, .notes = NoteReport{note, true}};
    const BootstrapTerms terms{BootstrapRule::Forced, {}, true};
    const std::string from_hex = "01610173010168010102";
    const std::string note_hex = "0a09040202010401040104";
    const auto hex_of = [](const ClusterMessage& message) {
        return hex(encode_frame(message).value().bytes());
    };

    EXPECT_EQ(hex_of(ClusterProbe{from, 7, {}, std::make_shared<ClusterProbeQuery>(query)}),
              "0000002222" + from_hex + "0700000000000000000000000000000000000000000003");
    EXPECT_EQ(hex_of(ClusterInfo{from, from, 7, {}, std::make_shared<ClusterInfoDetail>(detail)}),
              "0000003a23" + from_hex + from_hex + "07000000000000000000000000000000000000000000000101" +
                  note_hex + "01");
    EXPECT_EQ(hex_of(BootstrapRequest{from, 7, std::make_shared<BootstrapTerms>(terms)}),
              "0000000f25" + from_hex + "07030001");
    EXPECT_EQ(hex_of(BootstrapCommit{from, from, 7, std::make_shared<ElectorNote>(note)}),
              "0000002126" + from_hex + from_hex + "07" + note_hex);
}

// --- the table

TEST(FrameTable, ARetiredFrameIsRefused) {
    const auto bytes = unhex("000000011e");
    EXPECT_FALSE(decode_frame(body_in(Slice{bytes})));
    EXPECT_FALSE(Frames::has(30));
}

TEST(FrameTable, ANumberIsOfOneFrameAndARetiredOneOfNone) {
    using Twice = detail::FrameTable<detail::FrameRow<3, "A", Heartbeat>, detail::FrameRow<3, "B", SeenAck>>;
    static_assert(!Twice::numbers_are_unique());
    using Once = detail::FrameTable<detail::FrameRow<3, "A", Heartbeat>, detail::FrameRow<4, "B", SeenAck>>;
    static_assert(Once::numbers_are_unique());
    constexpr std::array retired{RetiredFrame{4, "Old", 1}};
    static_assert(!Once::numbers_are_unique(retired));
}

TEST(FrameTable, ARowNeedsNothingThatNoPeerCanAgreeTo) {
    using Later =
        detail::FrameTable<detail::FrameRow<3, "A", Heartbeat, Needs{.version = wire_version_max + 1}>>;
    static_assert(!Later::needs_can_be_met(Agreement{}));
    using Featured = detail::FrameTable<detail::FrameRow<3, "A", Heartbeat, Needs{1, ~features_known}>>;
    static_assert(!Featured::needs_can_be_met(Agreement{}));
}

TEST(FrameTable, HasANameForEveryNumberAndUnknownForTheRest) {
    EXPECT_EQ(name_of(FrameKind::RemoteTell), "RemoteTell");
    EXPECT_EQ(name_of(static_cast<FrameKind>(frame_number_end)), "unknown");
    EXPECT_EQ(newer::Table::name_of(17), "Heartbeat");
    EXPECT_EQ(newer::Table::name_of(18), "unknown");
    for (const ClusterMessage& message : samples::messages())
        EXPECT_EQ(name_of(kind_of(message)), muster::name_of(message))
            << "the log and the wire call it alike";
}

TEST(FrameTable, WhatVersion1SendsNeedsNoAgreement) {
    for (const ClusterMessage& message : samples::messages()) {
        if (message.index() > ClusterMessage{ExitingConfirmed{}}.index()) break; // later ones have features
        EXPECT_TRUE(agreed_by_all.meets(needs_of(message))) << muster::name_of(message);
        EnvelopeEncoder encoder;
        EXPECT_TRUE(encode_message(message, encoder)->same_for_all) << muster::name_of(message);
    }
}

TEST(FrameTable, AFrameOfAFeatureThatIsNotInForceIsRefused) {
    const Slice define = body_in(*encode_frame(Define{1, "/user/a"}));
    EXPECT_TRUE(decode_frame(define, {.agreement = {1, feature_interned_tells}}));
    const auto refused = decode_frame(define, {.peer_is_newer = true, .agreement = {1, feature_tell_parts}});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::malformed);
    EXPECT_NE(refused.error().message().find("Define"), std::string::npos);
    EXPECT_FALSE(agreed_by_all.meets(Frames::needs_of(20)) || agreed_by_all.meets(Frames::needs_of(22)));
}

// --- a newer version beside this one

const newer::LoadedHeartbeat loaded{samples::node(1).address(), 7, -5, 300};
const Heartbeat same_heartbeat{loaded.from, loaded.sequence_nr, loaded.creation_time_ns};

TEST(NewerVersion, AnAppendedFieldIsLeftOutForAPeerWithoutIt) {
    const auto common = agree(newer::offer, Offer{});
    ASSERT_TRUE(common);
    const auto to_this = newer::Codec::encode(loaded, *common);
    ASSERT_TRUE(to_this);
    EXPECT_EQ(*to_this, *encode_frame(ClusterMessage{same_heartbeat})) << "the very bytes of this version";
    EXPECT_TRUE(decode_frame(body_in(*to_this))) << "which refuses anything behind the last field";
}

TEST(NewerVersion, AnAppendedFieldReachesAPeerThatHasIt) {
    const auto frame = newer::Codec::encode(loaded, newer::both_newer);
    const auto back = newer::Codec::decode(body_in(*frame), {.agreement = newer::both_newer});
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_EQ(std::get<newer::LoadedHeartbeat>(*back), loaded);
}

TEST(NewerVersion, AnOlderPeersFrameLeavesTheAppendedFieldAtItsDefault) {
    const auto frame = encode_frame(ClusterMessage{same_heartbeat});
    const auto back = newer::Codec::decode(body_in(*frame), {.agreement = *agree(newer::offer, Offer{})});
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_EQ(std::get<newer::LoadedHeartbeat>(*back).load, 0U);
    EXPECT_EQ(std::get<newer::LoadedHeartbeat>(*back).sequence_nr, 7);
}

TEST(NewerVersion, BytesOfAFrameWithAppendedFieldsDependOnThePeer) {
    BufferSink sink;
    OArchive out{sink};
    EXPECT_FALSE(newer::Codec::put(out, loaded, agreed_by_all, detail::GossipBody::Apart));
    EXPECT_TRUE(newer::Codec::put(out, newer::Probe{}, newer::both_newer, detail::GossipBody::Apart));
}

/// A peer should not send such bytes. If it does, the part that is understood counts.
TEST(NewerVersion, WhatStandsBehindTheLastFieldIsSkippedFromANewerPeerOnly) {
    const Slice body = body_in(*newer::Codec::encode(loaded, newer::both_newer));
    bool skipped = false;
    const auto heard = decode_frame(body, {.peer_is_newer = true, .rest_skipped = &skipped});
    ASSERT_TRUE(heard) << heard.error().message();
    EXPECT_TRUE(skipped);
    EXPECT_EQ(std::get<Heartbeat>(std::get<ClusterMessage>(*heard)).sequence_nr, 7);
    EXPECT_FALSE(decode_frame(body)) << "a peer of this version has nothing to say there";
}

/// The bytes that follow such a message are read as that field.
bool omits_last_field(const ClusterMessage& message) {
    if (const auto* request = std::get_if<VoteRequest>(&message)) return !request->electorate;
    if (const auto* probe = std::get_if<ClusterProbe>(&message)) return !probe->query;
    if (const auto* info = std::get_if<ClusterInfo>(&message)) return !info->detail;
    if (const auto* request = std::get_if<BootstrapRequest>(&message)) return !request->terms;
    if (const auto* commit = std::get_if<BootstrapCommit>(&message)) return !commit->note;
    const auto* reply = std::get_if<VoteReply>(&message);
    return reply != nullptr && !reply->electorate;
}

TEST(NewerVersion, NothingIsSkippedInFramesThatAreNotExtendedThatWay) {
    for (const ClusterFrame& frame : samples::frames()) {
        const auto* message = std::get_if<ClusterMessage>(&frame);
        const bool carries_gossip = message != nullptr && (std::holds_alternative<Welcome>(*message) ||
                                                           std::holds_alternative<GossipEnvelope>(*message));
        const bool grows = (message != nullptr && !carries_gossip && !omits_last_field(*message)) ||
                           std::holds_alternative<Goodbye>(frame) || std::holds_alternative<Define>(frame) ||
                           std::holds_alternative<Credit>(frame) || std::holds_alternative<Proof>(frame);
        const Slice body = body_in(*encode_frame(frame));
        std::vector<std::byte> longer(body.bytes().begin(), body.bytes().end());
        longer.push_back(std::byte{0x80}); // an unfinished varint, so it is no valid last field
        EXPECT_EQ(decode_frame(Slice{longer}, {.peer_is_newer = true}).has_value(), grows)
            << hex(body.bytes().first(1));
        EXPECT_FALSE(decode_frame(Slice{longer})) << hex(body.bytes().first(1));
    }
}

TEST(NewerVersion, AMessageOfItsOwnIsUnknownHereAndSkipped) {
    const newer::Probe probe{samples::node(1), "how are you"};
    const Slice body = body_in(*newer::Codec::encode(probe, newer::both_newer));
    EXPECT_EQ(std::get<newer::Probe>(*newer::Codec::decode(body, {.agreement = newer::both_newer})), probe);
    EXPECT_FALSE(newer::Codec::decode(body, {.agreement = *agree(newer::offer, Offer{})}));
    EXPECT_EQ(std::get<UnknownFrame>(*decode_frame(body, {.peer_is_newer = true})).variant, 40U);
    EXPECT_FALSE(decode_frame(body));
}

TEST(NewerVersion, IsRecognisedByItsVersionOrByAFeatureWithoutANameHere) {
    EXPECT_TRUE(is_newer(newer::offer, Offer{}));
    EXPECT_TRUE(is_newer(Offer{1, wire_version_max, newer::feature_probe}, Offer{}));
    EXPECT_FALSE(is_newer(Offer{}, Offer{}));
    EXPECT_FALSE(is_newer(Offer{1, wire_version_max, features_known}, Offer{}));
    EXPECT_FALSE(is_newer(Offer{1, 1, 0x3'ffff'7fff}, Offer{})) << "0.15.0 offers bits that are retired";
    EXPECT_TRUE(is_newer(Offer{1, 1, std::uint64_t{feature_release_0_16} << 1U}, Offer{}));
    EXPECT_FALSE(is_newer(Offer{}, newer::offer));
    EXPECT_FALSE(is_newer(Offer{1, 1, newer::feature_probe}, newer::offer));
}

// --- reasons

TEST(Reasons, ANumberWithoutANameIsReadAndHasAMeaning) {
    const auto later = static_cast<GoodbyeReason>(300);
    const auto goodbye = decode_frame(body_in(*encode_frame(Goodbye{later, "maintenance"})));
    ASSERT_TRUE(goodbye) << goodbye.error().message();
    EXPECT_EQ(std::get<Goodbye>(*goodbye), (Goodbye{later, "maintenance"}));
    EXPECT_EQ(meaning_of(later), GoodbyeReason::Link);
    EXPECT_EQ(to_string(later), "unknown-300");

    const auto refusal = static_cast<RefusalReason>(9);
    const HelloReply reply{
        .cluster_name = "c", .from = samples::node(1), .answer = HelloRefused{refusal, "not on Sundays"}};
    const auto back = decode_frame(body_in(*encode_frame(reply)));
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_EQ(std::get<HelloReply>(*back), reply);
    EXPECT_EQ(meaning_of(refusal), RefusalReason::Overloaded);
    EXPECT_EQ(to_string(refusal), "unknown-9");
}

TEST(Reasons, ALaterOneIsReplacedForAPeerThatWouldNotReadIt) {
    enum class Why : std::uint32_t { First, Later };
    constexpr std::array rows{
        ReasonRow<Why>{Why::First, "first", {}},
        ReasonRow<Why>{Why::Later, "later", {.version = 2}, Why::First},
    };
    const std::span<const ReasonRow<Why>> all{rows};
    EXPECT_EQ(said_to_peer(all, Why::Later, agreed_by_all), Why::First);
    EXPECT_EQ(said_to_peer(all, Why::Later, Agreement{1, feature_open_reasons}), Why::Later);
    EXPECT_EQ(said_to_peer(all, Why::Later, Agreement{2, 0}), Why::Later);
    EXPECT_EQ(said_to_peer(all, Why::First, agreed_by_all), Why::First);
}

TEST(Reasons, ThoseOfVersion1AreSaidToEverybody) {
    for (const auto& row : refusal_reasons) EXPECT_EQ(said_to_peer(row.reason, agreed_by_all), row.reason);
    for (const auto& row : goodbye_reasons) EXPECT_EQ(said_to_peer(row.reason, agreed_by_all), row.reason);
}

} // namespace
} // namespace muster::wire
