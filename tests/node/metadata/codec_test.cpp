// SPDX-License-Identifier: Apache-2.0
#include "node/metadata/frame.hpp"
#include "node/metadata/message.hpp"
#include "node/metadata/pairs.hpp"
#include "node/metadata/table.hpp"
#include <gtest/gtest.h>
#include <muster/buffer.hpp>
#include <muster/sim/random.hpp>

namespace muster::metadata {
namespace {

MemberMetadata draw_metadata(sim::Random& random) {
    MemberMetadata metadata;
    for (std::uint64_t left = random.below(6); left > 0; --left) {
        const std::string key = "k" + std::to_string(random.below(8));
        metadata[key] = std::string(1 + random.below(2), '=');
    }
    return metadata;
}

/// Of any width on the wire.
std::uint64_t draw_number(sim::Random& random) {
    const std::uint64_t shift = 1 + random.below(63);
    return 1 + (random.next() >> shift);
}

Record draw_record(sim::Random& random) {
    const Stamp stamp{OwnerId{random.next()}, draw_number(random)};
    switch (random.below(std::variant_size_v<Record>)) {
    case 0: return record::Change{stamp, "a=\n" + pairs_between({}, draw_metadata(random))};
    case 1: return record::Snapshot{stamp, pairs_between({}, draw_metadata(random))};
    case 2: return record::Request{stamp};
    case 3: return record::Summary{random.next(), random.chance(1, 2)};
    case 4: return record::Digest{.wants_reply = random.chance(1, 2), .stamps = {{OwnerId{0}, 1}, stamp}};
    case 5: return record::Ack{draw_number(random)};
    case 6: return record::Poll{stamp, draw_number(random)};
    default: return record::PollReply{stamp.owner, draw_number(random), 70'000};
    }
}

Frame draw_frame(sim::Random& random) {
    Frame frame{random.chance(1, 2), random.chance(1, 2), random.chance(1, 2)};
    if (frame.wants_ack) frame.position = draw_number(random);
    for (std::uint64_t left = random.below(5); left > 0; --left) frame.records.push_back(draw_record(random));
    return frame;
}

bool is_decoded(Record record) {
    return Frame::decode(Frame{.records = {std::move(record)}}.encode()).has_value();
}

TEST(MetadataFrame, HasTheDocumentedLayout) {
    const Frame frame{.is_tree_link = true,
                      .is_eager = true,
                      .wants_ack = true,
                      .position = 300,
                      .records = {record::Change{{OwnerId{9}, 2}, "a=b\n"}, record::Ack{7}}};
    const std::vector<std::byte> bytes = frame.encode();
    using namespace std::string_view_literals;
    EXPECT_EQ(Slice{bytes}.text(), "\7\xfb\x2c\1"
                                   "\0\x09\2\4a=b\n"
                                   "\5\7"sv);
}

TEST(MetadataFrame, ComesBackFromItsBytesAndKnowsTheirNumber) {
    sim::Random random{1};
    for (int round = 0; round < 2000; ++round) {
        Frame frame = draw_frame(random);
        ASSERT_EQ(Frame::decode(frame.encode()), frame);
        const std::size_t before = frame.encode().size();
        const std::size_t more = encoded_bytes(frame.records.emplace_back(draw_record(random)));
        ASSERT_EQ(frame.encode().size(), before + more);
    }
}

TEST(MetadataFrame, DamagedBytesAreRefusedOrKeepATableValid) {
    sim::Random random{2};
    const UniqueAddress member{Address::remote("akka.tcp", "test", "h", 1), Uid{1}};
    Table table;
    table.set_members({&member, 1});
    std::size_t refused = 0;
    for (int round = 0; round < 10'000; ++round) {
        std::vector<std::byte> bytes = draw_frame(random).encode();
        random.fill(std::span{bytes}.subspan(random.below(bytes.size()), 1));
        if (random.chance(1, 3)) bytes.resize(random.below(bytes.size()));
        const std::optional<Frame> frame = Frame::decode(bytes);
        refused += frame ? 0 : 1;
        if (!frame) continue;

        ASSERT_EQ(Frame::decode(frame->encode()), frame);
        for (const Record& one : frame->records)
            if (const auto* change = std::get_if<record::Change>(&one))
                table.apply({{id_of(member), table.version(id_of(member)) + 1}, change->pairs}, {});
        ASSERT_TRUE(check(table.of(member)));
    }
    table.check_invariants();
    EXPECT_GT(refused, 2000U);
    EXPECT_LT(refused, 9000U);
}

TEST(MetadataFrame, RefusesWhatNoNodeWrites) {
    const Stamp stamp{OwnerId{5}, 1};
    ASSERT_TRUE(is_decoded(record::Change{stamp, "a=1\nb=\n"}));
    for (const char* pairs :
         {"", "a=1", "a\n", "=1\n", "b=1\na=1\n", "a=1\na=2\n", "a b=1\n", "a=\t\n", "a=\xff\n"})
        EXPECT_FALSE(is_decoded(record::Change{stamp, pairs})) << pairs;
    EXPECT_FALSE(is_decoded(record::Change{stamp, "a=" + std::string(pairs_bytes_max, 'x') + "\n"}));
    EXPECT_FALSE(is_decoded(record::Change{{stamp.owner, 0}, "a=1\n"}));
    EXPECT_FALSE(is_decoded(record::Snapshot{{stamp.owner, version_direct}, "a=1\n"}));
    EXPECT_FALSE(is_decoded(record::Digest{.stamps = {stamp, stamp}}));
    EXPECT_FALSE(is_decoded(record::Digest{.first = OwnerId{6}, .stamps = {stamp}}));

    record::Digest digest;
    while (digest.stamps.size() <= Frame::stamps_max)
        digest.stamps.push_back({OwnerId{digest.stamps.size()}, 1});
    EXPECT_FALSE(is_decoded(digest));
    EXPECT_FALSE(Frame::decode(std::vector(Frame::bytes_max + 1, std::byte{5})));
}

TEST(MetadataFrame, HoldsTheLargestRecords) {
    const std::size_t room = Frame::bytes_max - Frame::header_bytes_max;
    const Stamp widest{owner_id_max, version_direct};
    EXPECT_LE(encoded_bytes(record::Change{widest, std::string(pairs_bytes_max, 'x')}), room);
    EXPECT_LE(encoded_bytes(record::Digest{owner_id_max, owner_id_max, true, {Frame::stamps_max, widest}}),
              room);
}

TEST(MetadataPairs, LeadFromAnyStateToAnyOther) {
    sim::Random random{3};
    for (int round = 0; round < 2000; ++round) {
        MemberMetadata state = draw_metadata(random);
        const MemberMetadata next = draw_metadata(random);
        const std::string pairs = pairs_between(state, next);
        ASSERT_EQ(pairs.empty(), state == next);
        ASSERT_TRUE(are_valid_pairs(pairs) && apply_pairs(pairs, state));
        ASSERT_EQ(state, next);
    }
}

TEST(MetadataPairs, ChangeNothingIfTheResultExceedsALimit) {
    const MemberMetadata full{{"b", std::string(metadata_bytes_max - 1, 'x')}};
    MemberMetadata state = full;
    EXPECT_FALSE(apply_pairs("a=1\n", state));
    EXPECT_EQ(state, full);
    EXPECT_TRUE(apply_pairs("a=1\nb=\n", state));

    while (state.size() < metadata_keys_max) state.emplace(std::to_string(state.size()), "x");
    EXPECT_FALSE(apply_pairs("z=1\n", state));
}

TEST(MetadataMessage, DecodesOnlyWhatItWouldEncode) {
    const Message good{Message::Kind::Update, Uid{-7}, 3, {{"a", "x=y"}, {"b/c", "ü, <i>"}}};
    ASSERT_EQ(Message::decode(good.encode()), good);
    sim::Random random{1};
    for (int round = 0; round < 5000; ++round) {
        std::string bytes = good.encode();
        bytes[random.below(bytes.size())] = static_cast<char>(random.below(256));
        if (random.below(2) == 0) bytes.resize(random.below(bytes.size()));
        const auto decoded = Message::decode(bytes);
        ASSERT_TRUE(!decoded || (decoded->encode() == bytes && check(decoded->metadata)));
    }
}

} // namespace
} // namespace muster::metadata
