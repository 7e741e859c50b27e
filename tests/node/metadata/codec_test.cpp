// SPDX-License-Identifier: Apache-2.0
#include "node/metadata/frame.hpp"
#include "node/metadata/pairs.hpp"
#include "node/metadata/table.hpp"
#include <gtest/gtest.h>
#include <muster/buffer.hpp>
#include <muster/sim/random.hpp>
#include <set>

namespace muster::metadata {
namespace {

MemberMetadata draw_metadata(sim::Random& random) {
    MemberMetadata metadata;
    for (std::uint64_t left = random.below(6); left > 0; --left) {
        // A key may be the start of another, and go on with a character below or above '='.
        constexpr std::array keys{"b", "k", "k-", "k0", "k00", "kA", "kk", "z"};
        const std::string key = keys.at(random.below(keys.size()));
        metadata[key] = std::string(1 + random.below(2), '=');
    }
    return metadata;
}

/// Of any width on the wire.
std::uint64_t draw_number(sim::Random& random) {
    const std::uint64_t shift = 1 + random.below(63);
    return 1 + (random.next() >> shift);
}

/// For a record, which does not own its pairs.
std::string_view lasting(std::string pairs) {
    static std::set<std::string> all;
    return *all.insert(std::move(pairs)).first;
}

std::size_t encoded_bytes(const Record& record) {
    std::array<std::byte, 2 * Frame::bytes_max> bytes{};
    return static_cast<std::size_t>(put_record(bytes.data(), record) - bytes.data());
}

Record draw_record(sim::Random& random) {
    const Stamp stamp{OwnerId{random.next()}, draw_number(random)};
    switch (random.below(std::variant_size_v<Record>)) {
    case 0: return record::Change{stamp, lasting("a=\n" + to_pairs(draw_metadata(random)))};
    case 1: return record::Snapshot{stamp, lasting(to_pairs(draw_metadata(random)))};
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
    const Member listed{member, MemberStatus::Up, {dc_role("default")}, 1};
    table.set_members({&listed, 1});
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
    const Stamp widest{owner_id_max, std::numeric_limits<Version>::max()};
    EXPECT_LE(encoded_bytes(record::Change{widest, std::string(pairs_bytes_max, 'x')}), room);
    EXPECT_LE(encoded_bytes(record::Digest{owner_id_max, owner_id_max, true, {Frame::stamps_max, widest}}),
              room);
}

TEST(MetadataPairs, LeadFromAnyStateToAnyOther) {
    sim::Random random{3};
    for (int round = 0; round < 2000; ++round) {
        std::string state = to_pairs(draw_metadata(random));
        const std::string next = to_pairs(draw_metadata(random));
        const std::string pairs = pairs_between(state, next);
        ASSERT_EQ(pairs.empty(), state == next);
        ASSERT_TRUE(are_valid_pairs(pairs) && apply_pairs(pairs, state));
        ASSERT_EQ(state, next);
    }
}

TEST(MetadataPairs, SetOneKeyWithinTheLimitsWhateverTheHint) {
    sim::Random random{6};
    const std::array<std::string, 6> values{
        "", "x", "y", "k=k=", std::string(510, 'x'), std::string(511, 'x')};
    MemberMetadata expected;
    std::string state;
    std::size_t hint = 0;
    for (int round = 0; round < 10'000; ++round) {
        const std::string key(1 + random.below(3), 'k');
        const std::string& value = values.at(random.below(values.size()));
        MemberMetadata next = expected;
        next.erase(key);
        if (!value.empty()) next[key] = value;
        const bool fits = check(next).has_value();
        if (fits) expected = next;

        if (random.chance(1, 2)) hint = random.below(20);
        ASSERT_EQ(apply_pairs(to_pairs({{key, value}}), state, hint), fits);
        ASSERT_EQ(state, to_pairs(expected));
    }
}

TEST(MetadataPairs, LeaveNothingOfTheMapThatTheyAreAssignedTo) {
    sim::Random random{4};
    MemberMetadata reused;
    for (int round = 0; round < 2000; ++round) {
        const MemberMetadata next = draw_metadata(random);
        assign_state(reused, to_pairs(next));
        ASSERT_EQ(reused, next);
    }
}

TEST(MetadataPairs, AreAssignedIfOneCharacterDiffers) {
    for (std::size_t size = 1; size <= 40; ++size)
        for (std::size_t at = 0; at < size; ++at) {
            const std::string text(size, 'a');
            const std::string other = std::string{text}.replace(at, 1, "b");
            for (const auto& [key, value] : {std::pair{text, other}, std::pair{other, text}}) {
                MemberMetadata reused{{text, text}};
                assign_state(reused, to_pairs({{key, value}}));
                ASSERT_EQ(reused, (MemberMetadata{{key, value}}));
            }
        }
}

TEST(MetadataPairs, ChangeNothingIfTheResultExceedsALimit) {
    const std::string full = "b=" + std::string(metadata_bytes_max - 1, 'x') + "\n";
    std::string state;
    ASSERT_TRUE(apply_pairs(full, state));
    EXPECT_FALSE(apply_pairs("a=1\n", state));
    EXPECT_EQ(state, full);
    EXPECT_TRUE(apply_pairs("a=1\nb=\n", state));

    for (std::size_t i = 1; i < metadata_keys_max; ++i)
        ASSERT_TRUE(apply_pairs(std::to_string(i) + "=x\n", state));
    EXPECT_FALSE(apply_pairs("0=1\n", state));
    EXPECT_FALSE(apply_pairs("z=1\n", state));
}

TEST(MetadataPairs, AreNotFormedByTheTextOfAKeyOrValue) {
    std::string state = "a=1\n";
    EXPECT_FALSE(apply_changes({{"b", "1\nc=2"}}, state));
    EXPECT_FALSE(apply_changes({{"b=1", "2"}}, state));
    EXPECT_TRUE(apply_changes({{"a=2", ""}, {std::string(5000, 'k'), ""}}, state))
        << "there are no such keys";
    EXPECT_EQ(state, "a=1\n");
}

TEST(MetadataHistory, HasTheLatestChangesWithinItsLimits) {
    sim::Random random{5};
    History history;
    Instant now;
    for (const std::size_t padding : {0U, 500U}) {
        const auto change = [&](std::size_t n) {
            return std::to_string(10'000 + n) + std::string(padding, 'x');
        };
        const std::size_t kept_max = std::min(History::changes_max, History::bytes_max / change(0).size());
        for (std::size_t n = 1; n <= 3 * History::changes_max; ++n) {
            history.push(change(n), now);
            ASSERT_EQ(history.size(), std::min(n, kept_max));
            const std::size_t back = random.below(history.size());
            ASSERT_EQ(history.first_of_last(back + 1, now), change(n - back));
            ASSERT_EQ(history.first_of_last(history.size() + 1, now), "");
        }
        now += 2 * History::age_max;
        EXPECT_EQ(history.first_of_last(1, now), "");
        history.forget_old(now);
        EXPECT_EQ(history.size() + history.bytes(), 0U);
    }
}

} // namespace
} // namespace muster::metadata
