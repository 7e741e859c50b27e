// SPDX-License-Identifier: Apache-2.0
#include "transport/sending/outbox.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <gtest/gtest.h>
#include <muster/wire/frame.hpp>
#include <span>
#include <string>
#include <thread>

namespace muster::transport {
namespace {

constexpr Outbox::Limits roomy{.bytes_max = 1 << 20};

struct OutboxTest : testing::Test {
    std::shared_ptr<ChunkPool> chunks = ChunkPool::create();

    static Outbox::Put put(Outbox& outbox, std::string_view text) {
        const std::array<std::span<const std::byte>, 1> parts{std::as_bytes(std::span{text})};
        return outbox.put(parts);
    }
    static std::string take(Outbox& outbox, std::size_t bytes_max = 1 << 20) {
        std::vector<Slice> parts;
        const auto batch = outbox.take(parts, bytes_max);
        std::string all;
        for (const Slice& part : parts) all += part.text();
        EXPECT_EQ(all.size(), batch.bytes);
        return all;
    }
    /// As a tell that has waited, with a frame of `size` bytes, of at least 200.
    static bool put_waited(Outbox& outbox, std::size_t size) {
        std::vector<std::byte> payload(size);
        payload.resize(2 * size - wire::tell_frame_bytes(Tell{.payload = payload}));
        const Tell tell{.payload = payload};
        return outbox.put_waited(tell, wire::tell_frame_bytes(tell), true);
    }
    static Slice frame(std::size_t size) { return Slice::copy_of(std::string(size, 'x')); }
};

TEST_F(OutboxTest, GivesFramesBackToBackInTheOrderTheyCame) {
    Outbox outbox{chunks, roomy};
    put(outbox, "one");
    outbox.put(Slice::copy_of("TWO"));
    put(outbox, "three");
    EXPECT_EQ(take(outbox), "oneTWOthree");
}

TEST_F(OutboxTest, ShardSegmentsMayHaveALargerLimitThanTells) {
    const std::string state(400, 's');
    const Tell segment{.target_path = "/group", .payload = std::as_bytes(std::span{state})};
    const std::size_t size = wire::tell_frame_bytes(segment);
    Outbox outbox{chunks, {.bytes_max = size, .shard_bytes_max = 3 * size}};
    for (int i = 0; i < 3; ++i) EXPECT_NE(outbox.put_shard_segment(segment, size), Outbox::Put::Full);
    EXPECT_EQ(outbox.put_shard_segment(segment, size), Outbox::Put::Full);
    EXPECT_EQ(outbox.put(frame(size)), Outbox::Put::Queued);
    EXPECT_EQ(outbox.put(frame(1)), Outbox::Put::Full);
}

TEST_F(OutboxTest, ShardSegmentsAndTellsEachHaveTheWholeLimitAndNoMore) {
    const std::string state(400, 's');
    const Tell segment{.target_path = "/group", .payload = std::as_bytes(std::span{state})};
    const std::size_t size = wire::tell_frame_bytes(segment);
    Outbox outbox{chunks, {.bytes_max = 2 * size}};
    for (int i = 0; i < 2; ++i) {
        EXPECT_NE(outbox.put_shard_segment(segment, size), Outbox::Put::Full);
        EXPECT_EQ(outbox.put(frame(size)), Outbox::Put::Queued);
    }
    EXPECT_EQ(outbox.put_shard_segment(segment, size), Outbox::Put::Full);
    EXPECT_EQ(outbox.put(frame(1)), Outbox::Put::Full);
    take(outbox);

    outbox.sent(size);
    EXPECT_FALSE(put_waited(outbox, size)) << "a segment makes no room for a waiting tell";
    EXPECT_EQ(outbox.put_shard_segment(segment, size), Outbox::Put::Queued);
    outbox.sent(size);
    EXPECT_TRUE(put_waited(outbox, size));
    EXPECT_EQ(outbox.put_shard_segment(segment, size), Outbox::Put::Full);

    outbox.drop_before(outbox.mark());
    outbox.sent(2 * size);
    outbox.check();
    for (int i = 0; i < 2; ++i) EXPECT_EQ(outbox.put_shard_segment(segment, size), Outbox::Put::Queued);
    EXPECT_TRUE(outbox.is_worth_retrying(2 * size));
}

TEST_F(OutboxTest, PacksSmallFramesIntoOnePiece) {
    Outbox outbox{chunks, roomy};
    for (int i = 0; i < 600; ++i) put(outbox, std::string(100, 'a'));
    std::vector<Slice> parts;
    const auto batch = outbox.take(parts, 1 << 20);
    EXPECT_EQ(batch.frames, 600U);
    EXPECT_EQ(parts.size(), 1U);
}

TEST_F(OutboxTest, SendsASharedPayloadFromWhereItLiesAndNeverCutsItsFrame) {
    for (const std::size_t bytes_max : {1U, 7U, 100U, 1U << 20U}) {
        Outbox outbox{chunks, roomy};
        const Slice payload = Slice::copy_of(std::string(50, 'p'));
        put(outbox, "first");
        const auto bytes_of = [](std::string_view text) { return std::as_bytes(std::span{text}); };
        ASSERT_EQ(outbox.put(bytes_of("head"), payload, bytes_of("tail")), Outbox::Put::Queued);
        put(outbox, "last");
        std::string all;
        std::size_t frames = 0;
        bool shared = false;
        while (!outbox.empty()) {
            std::vector<Slice> parts;
            const auto batch = outbox.take(parts, bytes_max);
            frames += batch.frames;
            for (const Slice& part : parts) {
                all += part.text();
                shared = shared || part.data() == payload.data();
            }
            EXPECT_TRUE(all.ends_with("first") || all.ends_with("tail") || all.ends_with("last")) << all;
            outbox.sent(batch.bytes);
        }
        EXPECT_EQ(all, "firsthead" + std::string(50, 'p') + "taillast");
        EXPECT_EQ(frames, 3U);
        EXPECT_TRUE(shared);
        EXPECT_EQ(outbox.bytes(), 0U);
    }
}

TEST_F(OutboxTest, GoesOnInTheSameChunkBehindWhatIsBeingSent) {
    Outbox outbox{chunks, roomy};
    put(outbox, "sent");
    std::vector<Slice> in_flight;
    outbox.take(in_flight, 1 << 20);
    put(outbox, "next");
    EXPECT_EQ(chunks->in_use(), 1U);
    EXPECT_EQ(in_flight.at(0).text(), "sent");
    EXPECT_EQ(take(outbox), "next");
}

TEST_F(OutboxTest, WakesTheWriterOncePerSleep) {
    Outbox outbox{chunks, roomy};
    EXPECT_EQ(put(outbox, "a"), Outbox::Put::Wake);
    EXPECT_EQ(put(outbox, "b"), Outbox::Put::Queued);
    EXPECT_FALSE(outbox.sleep()) << "there is something to take";
    take(outbox);
    EXPECT_TRUE(outbox.sleep());
    EXPECT_EQ(put(outbox, "c"), Outbox::Put::Wake);
}

TEST_F(OutboxTest, AnIdleWriterFindsWhatItsOwnConfirmationHasAdmitted) {
    Outbox outbox{chunks, {.bytes_max = 1000}};
    put(outbox, std::string(900, 'a'));
    take(outbox);
    ASSERT_TRUE(outbox.sleep());
    EXPECT_TRUE(outbox.sleep());
    EXPECT_EQ(take(outbox), "");
    outbox.sent(900);
    ASSERT_TRUE(outbox.sleep());
    ASSERT_TRUE(put_waited(outbox, 200));
    EXPECT_FALSE(outbox.sleep());
    EXPECT_EQ(take(outbox).size(), 200U);
}

TEST_F(OutboxTest, IsFullAtItsLimitUntilWhatWasTakenIsSent) {
    Outbox outbox{chunks, {.bytes_max = 100}};
    EXPECT_EQ(put(outbox, std::string(60, 'a')), Outbox::Put::Wake);
    EXPECT_EQ(put(outbox, std::string(60, 'b')), Outbox::Put::Full);
    EXPECT_EQ(outbox.put(frame(60)), Outbox::Put::Full);
    EXPECT_EQ(outbox.probe(41), Outbox::Put::Full);
    EXPECT_EQ(outbox.probe(40), Outbox::Put::Queued);
    take(outbox);
    EXPECT_EQ(put(outbox, std::string(60, 'b')), Outbox::Put::Full) << "taken is not sent";
    outbox.sent(60);
    EXPECT_EQ(put(outbox, std::string(60, 'b')), Outbox::Put::Queued);
}

TEST_F(OutboxTest, TakesOneFrameAboveItsLimitWhenItIsEmpty) {
    Outbox outbox{chunks, {.bytes_max = 100}};
    EXPECT_EQ(outbox.put(frame(5000)), Outbox::Put::Wake);
    EXPECT_EQ(outbox.put(frame(1)), Outbox::Put::Full);
    take(outbox);
    outbox.sent(5000);
    EXPECT_EQ(outbox.put(frame(1)), Outbox::Put::Queued);
}

TEST_F(OutboxTest, GivesAtLeastOnePieceHoweverSmallTheBatch) {
    Outbox outbox{chunks, roomy};
    outbox.put(Slice::copy_of("abcdef"));
    outbox.put(Slice::copy_of("ghi"));
    EXPECT_EQ(take(outbox, 1), "abcdef");
    EXPECT_EQ(take(outbox, 1), "ghi");
}

TEST_F(OutboxTest, UsesTheSameChunkAgainForTheNextBurstUntilItIsTrimmed) {
    Outbox outbox{chunks, roomy};
    put(outbox, "a");
    std::vector<Slice> parts;
    outbox.take(parts, 1 << 20);
    const std::byte* place = parts.at(0).data();
    EXPECT_TRUE(outbox.sleep());
    put(outbox, "b");
    EXPECT_EQ(parts.at(0).text(), "a") << "not while somebody looks at it";
    parts.clear();
    take(outbox);
    EXPECT_TRUE(outbox.sleep());
    put(outbox, "c");
    outbox.take(parts, 1 << 20);
    EXPECT_EQ(parts.at(0).data(), place);
    EXPECT_EQ(chunks->in_use(), 1U);
    parts.clear();
    EXPECT_TRUE(outbox.sleep());
    outbox.trim();
    EXPECT_EQ(chunks->in_use(), 0U);
}

/// "N:" and N times a letter, which shows where a frame begins and ends.
std::string marked(std::size_t size, char letter) {
    return std::to_string(size) + ":" + std::string(size, letter);
}

/// Whether `bytes` consists of whole frames of marked().
bool whole_frames(std::string_view bytes) {
    while (!bytes.empty()) {
        const auto colon = bytes.find(':');
        if (colon == std::string_view::npos) return false;
        const std::size_t size = std::stoul(std::string{bytes.substr(0, colon)});
        if (bytes.size() < colon + 1 + size) return false;
        const std::string_view body = bytes.substr(colon + 1, size);
        if (body.find_first_not_of(body.front()) != std::string_view::npos) return false;
        bytes.remove_prefix(colon + 1 + size);
    }
    return true;
}

TEST_F(OutboxTest, RunsLargeFramesOnFromChunkToChunkAndStillGivesWholeFrames) {
    // Sizes around that of a chunk: frames that end with a chunk, begin with one, and fill several.
    const std::vector<std::size_t> sizes{70'000, 1,       65'000, 65'529,  200'000, 20,
                                         65'536, 131'066, 9,      250'000, 100,     65'530};
    for (const std::size_t bytes_max : {1UL, 1000UL, 65'536UL, 100'000UL, 131'072UL, 1UL << 20}) {
        Outbox outbox{chunks, {.bytes_max = 1 << 30}};
        std::string expected;
        std::size_t frames = 0;
        for (int round = 0; round < 3; ++round)
            for (const std::size_t size : sizes) {
                const std::string frame = marked(size, static_cast<char>('a' + frames++ % 26));
                const std::string_view view{frame};
                const std::array<std::span<const std::byte>, 3> parts{
                    std::as_bytes(std::span{view.substr(0, 1)}), std::as_bytes(std::span{view.substr(1)}),
                    std::span<const std::byte>{}};
                EXPECT_NE(outbox.put(parts), Outbox::Put::Full);
                expected += frame;
            }
        EXPECT_EQ(outbox.bytes(), expected.size());
        std::string all;
        std::size_t taken_frames = 0;
        for (;;) {
            std::vector<Slice> parts;
            const auto batch = outbox.take(parts, bytes_max);
            if (batch.bytes == 0) break;
            std::string bytes;
            for (const Slice& part : parts) bytes += part.text();
            ASSERT_EQ(bytes.size(), batch.bytes);
            ASSERT_TRUE(whole_frames(bytes)) << bytes_max;
            // A send may exceed its limit only by the end of its last frame.
            EXPECT_LE(batch.bytes, std::max(bytes_max, ChunkPool::default_chunk_bytes) + 250'007);
            taken_frames += batch.frames;
            all += bytes;
        }
        EXPECT_EQ(taken_frames, frames);
        EXPECT_TRUE(all == expected);
    }
    EXPECT_EQ(chunks->in_use(), 0U);
}

TEST_F(OutboxTest, DropsALargeFrameAsAWhole) {
    Outbox outbox{chunks, roomy};
    const std::string frame = marked(150'000, 'x');
    const std::array<std::span<const std::byte>, 1> parts{std::as_bytes(std::span{std::string_view{frame}})};
    outbox.put(parts);
    const auto mark = outbox.mark();
    put(outbox, "next");
    EXPECT_EQ(outbox.drop_before(mark).frames, 1U);
    EXPECT_EQ(take(outbox), "next");
}

TEST_F(OutboxTest, DropsExactlyWhatLiesBeforeTheMark) {
    Outbox outbox{chunks, roomy};
    put(outbox, "old");
    put(outbox, "old");
    const auto mark = outbox.mark();
    put(outbox, "new");
    const auto dropped = outbox.drop_before(mark);
    EXPECT_EQ(dropped.frames, 2U);
    EXPECT_EQ(dropped.bytes, 6U);
    EXPECT_EQ(take(outbox), "new");
    EXPECT_EQ(outbox.drop_before(mark).frames, 0U) << "a mark that has been passed drops nothing";
}

TEST_F(OutboxTest, DropsEverythingAndReturnsItsMemory) {
    Outbox outbox{chunks, {.bytes_max = 10}};
    put(outbox, std::string(10, 'a'));
    EXPECT_EQ(outbox.drop_all().frames, 1U);
    EXPECT_TRUE(outbox.empty());
    EXPECT_EQ(outbox.bytes(), 0U);
    EXPECT_EQ(chunks->in_use(), 0U);
}

TEST_F(OutboxTest, RefusesWhileClosedAndKeepsWhatItHas) {
    Outbox outbox{chunks, roomy};
    put(outbox, "kept");
    outbox.set_closed(true);
    EXPECT_EQ(put(outbox, "no"), Outbox::Put::Closed);
    EXPECT_EQ(outbox.put(frame(9000)), Outbox::Put::Closed);
    EXPECT_EQ(take(outbox), "kept");
    outbox.set_closed(false);
    EXPECT_EQ(put(outbox, "yes"), Outbox::Put::Queued);
}

TEST_F(OutboxTest, KeepsTheOrderOfEachThread) {
    Outbox outbox{chunks, {.bytes_max = 1 << 30}};
    constexpr int threads = 4, each = 5000;
    std::vector<std::thread> tellers;
    for (int t = 0; t < threads; ++t)
        tellers.emplace_back([&outbox, t] {
            for (int i = 0; i < each; ++i) {
                const std::array<int, 2> text{t, i};
                const std::array<std::span<const std::byte>, 1> parts{std::as_bytes(std::span{text})};
                outbox.put(parts);
            }
        });
    std::string all;
    std::array<int, threads> next{};
    int seen = 0;
    while (seen < threads * each) {
        all += take(outbox, 1000);
        std::size_t at = 0;
        for (; at + 8 <= all.size(); at += 8, ++seen) {
            std::array<int, 2> text{};
            std::memcpy(&text, all.data() + at, 8);
            ASSERT_EQ(text[1], next[static_cast<std::size_t>(text[0])]++);
        }
        all.erase(0, at);
    }
    for (auto& teller : tellers) teller.join();
}

struct FullOutbox : OutboxTest {
    static constexpr std::size_t limit = 40'000;

    FullOutbox() { outbox.put(frame(limit)); }
    /// Returns how many bytes of asks to `recipient` are accepted.
    std::size_t flood(NamedParty recipient, std::size_t payload_bytes = 50) {
        const std::string payload(payload_bytes, 'p');
        const Tell ask{.target_path = "/user/x",
                       .payload = std::as_bytes(std::span{payload}),
                       .sender_path = "/temp/ask/1"};
        const std::size_t before = outbox.bytes();
        while (outbox.put_in_reserve(ask, wire::tell_frame_bytes(ask), recipient) != Outbox::Put::Full)
            continue;
        return outbox.bytes() - before;
    }

    Outbox outbox{chunks, {.bytes_max = limit}};
};

TEST_F(FullOutbox, GivesEachRecipientsAsksHalfOfTheFreeReserve) {
    for (int round = 0; round < 2; ++round) {
        EXPECT_EQ(flood(2, AskReserve::ask_bytes_max), 0U);
        EXPECT_NEAR(static_cast<double>(flood(2)), 5000, 100);
        EXPECT_NEAR(static_cast<double>(flood(3)), 2500, 100);
        const std::size_t taken = take(outbox).size();
        outbox.trim();
        EXPECT_EQ(flood(2), 0U) << "unconfirmed asks still count";
        outbox.sent(taken);
        outbox.put(frame(limit));
    }
}

TEST_F(FullOutbox, LetsNoAsksStarveAWaitingTell) {
    take(outbox);
    ASSERT_GT(flood(2), 0U);
    outbox.sent(limit);
    EXPECT_TRUE(put_waited(outbox, limit));
}

} // namespace
} // namespace muster::transport
