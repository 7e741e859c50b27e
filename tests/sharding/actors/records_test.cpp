// SPDX-License-Identifier: Apache-2.0
/// The bytes that hosts of Actors exchange and store.
#include "entities/runtime/common/records.hpp"
#include "entities/runtime/turns/call_chain.hpp"
#include <gtest/gtest.h>
#include <muster/sim/random.hpp>

namespace muster::sharding {
namespace {

TEST(ActorRecords, AStoredReminderKeepsItsBytes) {
    const std::string bytes{"\xff\x12\x04tick\x02hi\x78"}; // as 0.4.0 has stored it, without the attempts
    const std::string of_0_5{"\xff\x19\x01\x04tick\x02hix\x03\x08"};
    EXPECT_EQ(decode_record<ReminderRecord>(of_0_5).value().attempts, 3U);
    EXPECT_EQ(decode_record<ReminderRecord>(of_0_5).value().time_ms, 4);
    const std::string of_0_6 = "\xff\x2b\x02\x04tick\x02hix\x03\x08" + std::string(9, '\0');
    EXPECT_EQ(decode_record<ReminderRecord>(of_0_6).value().attempts, 3U);
    EXPECT_EQ(decode_record<ReminderRecord>(of_0_6).value().shape, "");
    EXPECT_EQ(encode_record(ReminderRecord{.manifest = "tick",
                                           .payload = "hi",
                                           .period_ms = 60,
                                           .attempts = 3,
                                           .time_ms = 4,
                                           .shape = "i64",
                                           .ask_digest = "z"}),
              "\xff\x37\x04\x04tick\x02hix\x03\x08" + std::string(9, '\0') + "\x03i64\x01z");
    const std::string of_0_14 = "\xff\x33\x03\x04tick\x02hix\x03\x08" + std::string(9, '\0') + "\x03i64";
    EXPECT_EQ(decode_record<ReminderRecord>(of_0_14).value().shape, "i64");
    EXPECT_EQ(decode_record<ReminderRecord>(of_0_14).value().ask_digest, "");
    const ReminderRecord read = decode_record<ReminderRecord>(bytes).value();
    EXPECT_EQ(read.manifest, "tick");
    EXPECT_EQ(read.payload, "hi");
    EXPECT_EQ(read.period_ms, 60);
}

TEST(ActorRecords, AStoredLifeKeepsItsBytes) {
    const std::string bytes{"\xff\x08\x07\x02id"};
    EXPECT_EQ(encode_record(LifeRecord{7, "id"}), bytes);
    EXPECT_EQ(decode_record<LifeRecord>(bytes).value().identity, "id");
}

TEST(ActorRecords, ABeatAndALifeReadEachOthersBytes) {
    const std::string bytes{"\xff\x11\x01\x07\x02id\x03\x05\x01"};
    EXPECT_EQ(decode_record<BeatRecord>(bytes).value().non_member, 5U); // as 0.12.0 has stored it
    EXPECT_TRUE(decode_record<BeatRecord>(bytes).value().members.empty());
    const std::string with_members{"\xff\x1b\x02\x07\x02id\x03\x05\x01\x02\x03\x09\x08\x01"};
    EXPECT_EQ(encode_record(BeatRecord{7, "id", 3, 5, true, {3, 9}, 4, true}), with_members);
    EXPECT_EQ(decode_record<LifeRecord>(with_members).value().identity, "id");
    EXPECT_EQ(decode_record<LifeRecord>(bytes).value().generation, 7U);
    EXPECT_EQ(decode_record<LifeRecord>(bytes).value().identity, "id");
    const BeatRecord unnamed = decode_record<BeatRecord>(encode_record(LifeRecord{7, "id"})).value();
    EXPECT_EQ(unnamed.identity, "id");
    EXPECT_EQ(unnamed.writer, 0U);
}

TEST(ActorRecords, ADamagedKeyRecordIsRefusedOrReadsAsItIsWrittenAgain) {
    KeyRecord record{
        Inheritance{true, "state", 7}, Borrow{{"holder", 1, 2}}, {{"m", "payload", "", "", {"asker"}}}};
    record.inheritance->timers.push_back({"t", "m", "p", 5, 6});
    const std::string bytes = encode_record(record);
    ASSERT_EQ(encode_record(decode_record<KeyRecord>(bytes).value()), bytes);
    sim::Random random{1};
    int refused = 0;
    for (int round = 0; round < 2000; ++round) {
        std::string damaged = bytes.substr(0, round % 4 == 0 ? random.below(bytes.size()) + 1 : bytes.size());
        damaged[random.below(damaged.size())] = static_cast<char>(random.below(256));
        const auto read = decode_record<KeyRecord>(damaged);
        refused += read ? 0 : 1;
        if (!read) continue;
        const std::string again = encode_record(*read);
        EXPECT_EQ(encode_record(decode_record<KeyRecord>(again).value()), again);
    }
    EXPECT_GT(refused, 500);
}

TEST(CallChain, ALongOneKeepsItsNewestTurns) {
    std::string bytes{"payload\0\0", 9};
    for (std::uint64_t id = 1; id <= 1000; ++id) {
        fmt::memory_buffer trailer;
        append_chain(trailer, split_chain(bytes).value().chain, id, "turn " + std::to_string(id), {},
                     std::chrono::milliseconds{id});
        bytes = "payload" + fmt::to_string(trailer);
    }
    const ChainedPayload parts = split_chain(bytes).value();
    EXPECT_EQ(parts.payload, "payload");
    EXPECT_LT(parts.chain.size(), 5000U);
    EXPECT_EQ(cycle_in(parts.chain, 999), "turn 999 -> turn 1000 -> turn 999");
    EXPECT_EQ(cycle_in(parts.chain, 1), std::nullopt);
    std::string_view chain = parts.chain;
    EXPECT_EQ(take_timeout(chain), std::chrono::milliseconds{1000});
    EXPECT_EQ(take_timeout(chain), std::nullopt);
}

TEST(CallChain, RandomBytesAreSplitWithoutLossOrRefused) {
    sim::Random random{2};
    for (int round = 0; round < 5000; ++round) {
        std::string bytes(random.below(40), '\0');
        for (char& byte : bytes) byte = static_cast<char>(random.below(2) * random.below(30));
        const auto parts = split_chain(bytes);
        if (!parts) continue;
        EXPECT_EQ(parts->payload.size() + parts->chain.size() + 2, bytes.size());
        EXPECT_LE(cycle_in(parts->chain, 0).value_or("").size(), 2 * bytes.size());
        std::string_view chain = parts->chain;
        EXPECT_EQ(take_timeout(chain), std::nullopt);
    }
}

} // namespace
} // namespace muster::sharding
