// SPDX-License-Identifier: Apache-2.0
#include <muster/wire/payload_sink.hpp>

#include <gtest/gtest.h>
#include <muster/wire/archive.hpp>
#include <random>
#include <string>
#include <vector>

namespace muster::wire {
namespace {

/// Lines of 1 000 bytes, so that the sink grows in steps.
std::vector<std::string> lines_of(std::size_t kilobytes, char letter) {
    return {kilobytes, std::string(1000, letter)};
}

Slice written_to(PayloadSink& sink, const std::vector<std::string>& value) {
    encode(value, sink, {}).value();
    return sink.finish();
}

TEST(PayloadSink, SmallPayloadsBorrowTheSameMemory) {
    PayloadSink sink;
    const Slice first = written_to(sink, lines_of(1, 'a'));
    EXPECT_EQ(first.owner(), nullptr);
    EXPECT_EQ(written_to(sink, lines_of(30, 'b')).data(), first.data());
}

TEST(PayloadSink, ALargePayloadIsSharedWhereItWasWritten) {
    PayloadSink sink;
    written_to(sink, lines_of(200, 'a'));
    const std::byte* const start = sink.more(sink.window().begin, 1).begin;
    const Slice payload = written_to(sink, lines_of(200, 'b'));
    EXPECT_NE(payload.owner(), nullptr);
    EXPECT_EQ(payload.data(), start);
}

TEST(PayloadSink, SharedPayloadsKeepTheirBytesAndFillHalfTheirBuffer) {
    std::mt19937 random{37};
    PayloadSink sink;
    std::vector<std::pair<Slice, Slice>> kept;
    for (int i = 0; i < 60; ++i) {
        const std::size_t kilobytes_max = std::size_t{1} << (random() % 12);
        const auto value = lines_of(random() % kilobytes_max, static_cast<char>('A' + i));
        const Slice expected = encode(value).value();
        const Slice payload = written_to(sink, value);
        ASSERT_TRUE(payload == expected);
        ASSERT_EQ(payload.owner() != nullptr, payload.size() >= PayloadSink::shared_bytes_min);
        if (payload.owner() == nullptr) continue;
        EXPECT_LE(payload.owner()->size(), 2 * payload.size());
        kept.emplace_back(payload, expected);
    }
    ASSERT_GT(kept.size(), 5U);
    for (const auto& [payload, expected] : kept) EXPECT_TRUE(payload == expected);
}

} // namespace
} // namespace muster::wire
