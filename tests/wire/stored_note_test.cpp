// SPDX-License-Identifier: Apache-2.0
/// The bytes of a note file (wire.md, Stored formats).
#include "wire/stored_note.hpp"

#include "../support/source_path.hpp"
#include <algorithm>
#include <fstream>
#include <gtest/gtest.h>
#include <muster/hash.hpp>
#include <random>

namespace muster::wire {
namespace {

using NoteBytes = std::vector<std::byte>;

std::vector<Uid> drawn_note_uids(std::mt19937_64& random, std::size_t count) {
    std::vector<Uid> uids(count);
    for (Uid& uid : uids) uid.value = static_cast<std::int64_t>(random());
    std::ranges::sort(uids);
    return uids;
}

StoredNote drawn_stored_note(std::mt19937_64& random) {
    const auto number = [&random] {
        const std::uint64_t shift = random() % 64;
        return random() >> shift;
    };
    StoredNote stored{{number(), number()}, {number(), number()}};
    stored.note.cluster = {static_cast<std::int64_t>(number()), number()};
    stored.note.version = number() / 4;
    stored.note.sets.resize(1 + random() % ElectorNote::sets_max);
    for (auto& set : stored.note.sets) set = drawn_note_uids(random, 1 + random() % 4);
    stored.note.own = drawn_note_uids(random, random() % 3);
    return stored;
}

NoteBytes with_note_checksum(NoteBytes bytes) {
    const std::uint64_t checksum = Hasher{"muster-note"}.add(bytes).finish().low;
    for (unsigned shift = 0; shift < 64; shift += 8)
        bytes.push_back(static_cast<std::byte>(checksum >> shift));
    return bytes;
}

TEST(StoredNote, IsReadBackAndEveryTruncationAndFlippedBitIsRefused) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937_64 random{seed};
        const StoredNote stored = drawn_stored_note(random);
        NoteBytes bytes = encode_stored_note(stored);
        ASSERT_EQ(decode_stored_note(bytes).value(), stored);

        for (std::size_t size = 0; size < bytes.size(); ++size)
            ASSERT_FALSE(decode_stored_note(std::span{bytes}.first(size))) << size;
        for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
            const std::byte mask = std::byte{1} << (bit % 8);
            bytes[bit / 8] ^= mask;
            ASSERT_FALSE(decode_stored_note(bytes)) << bit;
            bytes[bit / 8] ^= mask;
        }
        bytes.emplace_back();
        ASSERT_FALSE(decode_stored_note(bytes));
    }
}

TEST(StoredNote, WithARightChecksumIsStillRefusedUnlessItsFieldsAreValid) {
    std::mt19937_64 random{1};
    for (int round = 0; round < 2000; ++round) {
        NoteBytes bytes = encode_stored_note(drawn_stored_note(random));
        bytes.resize(bytes.size() - 8);
        const std::size_t at = 8 + random() % (bytes.size() - 8);
        bytes[at] = static_cast<std::byte>(random());

        const auto stored = decode_stored_note(with_note_checksum(bytes));
        if (stored)
            ASSERT_EQ(decode_stored_note(encode_stored_note(*stored)).value(), *stored) << round;
        else
            ASSERT_EQ(stored.error().code, Errc::malformed) << round;
    }
    EXPECT_FALSE(decode_stored_note(encode_stored_note({}))) << "a note without a set";
}

TEST(StoredNote, OfALaterFormatIsToldFromADamagedOne) {
    std::mt19937_64 random{1};
    NoteBytes bytes = encode_stored_note(drawn_stored_note(random));
    bytes.resize(bytes.size() - 8);
    bytes[4] = std::byte{2};
    EXPECT_EQ(decode_stored_note(with_note_checksum(bytes)).error().code, Errc::not_supported);
}

TEST(StoredNote, ThatWasSavedInFormat1IsRead) {
    std::ifstream hex{muster::test::source_path("tests/compat/stored/electors_1.hex")};
    NoteBytes bytes;
    for (unsigned byte = 0; hex >> std::hex >> byte;) bytes.push_back(static_cast<std::byte>(byte));

    const std::vector<Uid> electors{Uid{-7'000'000'000}, Uid{5}, Uid{300}};
    const StoredNote saved{{131'074, 1'767'225'600'000'000'001},
                           {131'075, 0},
                           {{1'767'225'600'123, 300}, 4, {electors, {Uid{5}, Uid{300}}}, {Uid{5}}}};
    EXPECT_EQ(decode_stored_note(bytes).value(), saved);
}

} // namespace
} // namespace muster::wire
