// SPDX-License-Identifier: Apache-2.0
/// Adjacent numbers are saved and loaded in bulk, with the bytes and the limits of single ones.
#include "hex.hpp"

#include <gtest/gtest.h>
#include <muster/wire/archive.hpp>
#include <random>
#include <vector>

namespace muster::wire {
namespace {

/// Its elements have no count.
template <class T>
struct MadeArray {
    std::vector<T> elements;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& boost::serialization::make_array(elements.data(), elements.size());
    }
};

/// Of every width and both signs.
template <class T>
std::vector<T> random_numbers(std::mt19937_64& random, std::size_t count) {
    std::vector<T> numbers(count);
    for (T& number : numbers) {
        const auto bits = static_cast<std::int64_t>(random());
        number = static_cast<T>(bits >> (random() % 64));
    }
    return numbers;
}

template <class T>
std::string hex_one_by_one(const std::vector<T>& numbers) {
    std::string text;
    for (const T number : numbers) text += hex(encode(number).value().bytes());
    return text;
}

template <class T>
class ArchiveArrays : public testing::Test {};
using ArchiveArrayElements = testing::Types<std::uint8_t, std::int16_t, std::uint16_t, std::int32_t,
                                            std::uint32_t, std::int64_t, std::uint64_t, float, double>;
TYPED_TEST_SUITE(ArchiveArrays, ArchiveArrayElements);

TYPED_TEST(ArchiveArrays, HaveTheBytesOfTheirElements) {
    std::mt19937_64 random{1};
    for (std::size_t count = 0; count < 600; count += 1 + count / 8) {
        const auto numbers = random_numbers<TypeParam>(random, count);
        const std::string elements = hex_one_by_one(numbers);
        const std::string counted = hex(encode(count).value().bytes()) + elements;
        ASSERT_EQ(hex(encode(numbers).value().bytes()), counted);
        ASSERT_EQ(decode<std::vector<TypeParam>>(unhex(counted)).value(), numbers);
        ASSERT_EQ(hex(encode(MadeArray<TypeParam>{numbers}).value().bytes()), elements);

        const std::vector<std::byte> bytes = unhex(elements);
        MadeArray<TypeParam> loaded{std::vector<TypeParam>(count)};
        IArchive archive{bytes};
        archive >> loaded;
        ASSERT_EQ(archive.remaining(), 0U);
        ASSERT_EQ(loaded.elements, numbers);
    }
}

TYPED_TEST(ArchiveArrays, FitASinkOfExactlyTheirSizeAndNoSmallerOne) {
    std::mt19937_64 random{2};
    const auto numbers = random_numbers<TypeParam>(random, 30);
    const Slice whole = encode(numbers).value();
    for (std::size_t size = 1; size <= whole.bytes().size(); ++size) {
        std::vector<std::byte> memory(size);
        FixedSink sink{memory};
        const result<void> done = encode(numbers, sink);
        ASSERT_EQ(done.has_value(), size == whole.bytes().size()) << size;
        ASSERT_EQ(hex(memory) == hex(whole.bytes()), done.has_value()) << size;
    }
}

TYPED_TEST(ArchiveArrays, AreRefusedAtEveryCut) {
    std::mt19937_64 random{3};
    const Slice whole = encode(random_numbers<TypeParam>(random, 30)).value();
    for (std::size_t size = 0; size < whole.bytes().size(); ++size) {
        const auto cut = decode<std::vector<TypeParam>>(whole.bytes().first(size));
        ASSERT_FALSE(cut) << size;
        EXPECT_EQ(cut.error().code, Errc::malformed);
    }
}

TEST(ArchiveIntegers, Of128BitsHaveTheBytesOfTheirElements) {
    const std::vector<Int128> numbers{0, -1, 300, Int128{1} << 100, -(Int128{1} << 100)};
    const std::string counted = "05" + hex_one_by_one(numbers);
    EXPECT_EQ(hex(encode(numbers).value().bytes()), counted);
    EXPECT_TRUE(decode<std::vector<Int128>>(unhex(counted)).value() == numbers);
}

TEST(ArchiveIntegers, AreRefusedIfOneIsWiderThanItsType) {
    EXPECT_TRUE(decode<std::vector<std::uint32_t>>(unhex("0301fc0100000002")));
    EXPECT_FALSE(decode<std::vector<std::uint16_t>>(unhex("0301fc0100000002")));
}

TEST(ArchiveIntegers, CountTowardsTheLimitOfMemory) {
    const Slice bytes = encode(std::vector<std::uint64_t>(100)).value();
    EXPECT_TRUE(decode<std::vector<std::uint64_t>>(bytes.bytes(), {.memory_base = 800, .memory_factor = 0}));
    EXPECT_FALSE(decode<std::vector<std::uint64_t>>(bytes.bytes(), {.memory_base = 799, .memory_factor = 0}));
}

TEST(ArchiveIntegers, ReplaceTheElementsOfAVector) {
    const std::vector<std::byte> bytes = unhex("020204");
    std::vector<int> numbers{7, 8, 9};
    IArchive{bytes} >> numbers;
    EXPECT_EQ(numbers, (std::vector{1, 2}));
}

} // namespace
} // namespace muster::wire
