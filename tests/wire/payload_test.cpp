// SPDX-License-Identifier: Apache-2.0
// What a Tell owns. tests/node/copies_test.cpp follows its payload to the socket.
#include <muster/wire/payload.hpp>

#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <array>
#include <boost/core/detail/string_view.hpp>
#include <gtest/gtest.h>
#include <memory_resource>
#include <new>

namespace muster {
namespace {

std::string_view payload_text(const Tell& tell) { return Slice{tell.payload}.text(); }
const void* payload_address(const Tell& tell) { return tell.payload.data(); }

TEST(TextTell, OwnsACopyOfATemporaryString) {
    const std::string symbol = "ACME";
    std::vector<Tell> kept;
    for (const std::string_view front : {"", "the last price that was paid for "}) {
        const Tell question = text(std::string{front} + symbol);
        kept.push_back(question);
    }
    kept.emplace_back() = text(std::pmr::string(100, 'p'));
    EXPECT_EQ(kept[0].manifest, "text");
    EXPECT_EQ(payload_text(kept[0]), "ACME");
    EXPECT_EQ(payload_text(kept[1]), "the last price that was paid for ACME");
    EXPECT_EQ(payload_text(kept[2]), std::string(100, 'p'));
    for (const Tell& tell : kept) EXPECT_EQ(tell.hold.buffer()->references(), 1U);
    EXPECT_TRUE(text(std::string{}).payload.empty());
}

TEST(TextTell, LeavesAMovedStringForARetry) {
    std::string line(100, 'x');
    const Tell first = text(std::move(line));
    const Tell again = text(std::move(line)); // NOLINT(bugprone-use-after-move): as a released program may
    EXPECT_EQ(payload_text(again), std::string(100, 'x'));
    EXPECT_NE(first.payload.data(), again.payload.data());
}

TEST(TextTell, BorrowsAVariableAViewAndAPointer) {
    const std::string line = "a line";
    const auto address = &text; // it is not overloaded
    for (const Tell& tell :
         {text(line), text(std::string_view{line}), text(line.c_str()), text({line.data(), line.size()}),
          text({line.begin(), line.end()}), address(line)}) {
        EXPECT_EQ(payload_address(tell), line.data());
        EXPECT_EQ(tell.payload.size(), line.size());
    }
    EXPECT_EQ(payload_address(text(boost::core::string_view{line})), line.data());
    EXPECT_TRUE(text({}).payload.empty());
}

TEST(TextTell, SharesItsCopyOnlyWhileThatIsItsPayload) {
    Tell tell = text(std::string(wire::referred_payload_bytes_min, 'x'));
    EXPECT_EQ(wire::referred_payload(tell).data(), tell.payload.data());
    const std::string other(wire::referred_payload_bytes_min, 'y');
    tell.payload = payload_of(other);
    EXPECT_TRUE(wire::referred_payload(tell).empty());
    const KeptTell borrowed{tell};
    EXPECT_NE(payload_address(KeptTell{borrowed}.view()), other.data());
}

TEST(ZeroCopyTell, KeepsTheAddressOfAStringAndOfAVector) {
    std::string line(1000, 'x');
    const void* const characters = line.data();
    EXPECT_EQ(zero_copy_tell("line", std::move(line)).payload.data(), characters);

    std::vector<float> samples(1000);
    const void* const elements = samples.data();
    const Tell tell = zero_copy_tell("samples", std::move(samples));
    EXPECT_EQ(tell.payload.data(), elements);
    EXPECT_EQ(tell.payload.size(), 1000 * sizeof(float));
}

TEST(ZeroCopyTell, OwnsItsManifestAndAShortOrEmptyPayload) {
    std::string manifest = "the name of a type";
    const Tell tell = zero_copy_tell(manifest, std::string{"short"});
    std::ranges::fill(manifest, '!');
    EXPECT_EQ(tell.manifest, "the name of a type");
    EXPECT_EQ(payload_text(tell), "short");
    EXPECT_TRUE(zero_copy_tell("empty", std::vector<std::byte>{}).payload.empty());
}

TEST(ZeroCopyTell, ReleasesItsOwnerWithItsLastCopy) {
    const auto block = std::make_shared<std::array<char, 100>>();
    Tell copy;
    {
        const Tell tell = zero_copy_tell("part", block, std::span{*block}.subspan(10, 20));
        copy = tell;
        copy = std::as_const(copy);
    }
    EXPECT_EQ(payload_address(copy), block->data() + 10);
    EXPECT_EQ(copy.payload.size(), 20U);
    EXPECT_EQ(block.use_count(), 2);
    copy = {};
    EXPECT_EQ(block.use_count(), 1);
}

TEST(ZeroCopyTell, CopiesAPayloadWithoutAnOwner) {
    std::string line = "unowned";
    const Tell tell = zero_copy_tell("line", std::shared_ptr<void>{}, std::span{line});
    std::ranges::fill(line, '!');
    EXPECT_EQ(payload_text(tell), "unowned");
}

TEST(ZeroCopyTell, SharesTheBufferOfASlice) {
    const Slice whole = Slice::copy_of("head and body");
    {
        const Tell tell = zero_copy_tell(std::string{"a manifest that is a temporary"}, whole.sub(9, 4));
        EXPECT_EQ(tell.manifest, "a manifest that is a temporary");
        EXPECT_EQ(payload_address(tell), whole.data() + 9);
        EXPECT_EQ(payload_text(tell), "body");
        EXPECT_EQ(tell.payload_owner, whole.owner());
        EXPECT_EQ(whole.owner()->references(), 2U);
    }
    EXPECT_EQ(whole.owner()->references(), 1U);
}

TEST(ZeroCopyTell, CopiesABorrowedSlice) {
    std::string line = "borrowed";
    const Tell tell = zero_copy_tell("line", Slice{payload_of(line)});
    std::ranges::fill(line, '!');
    EXPECT_EQ(payload_text(tell), "borrowed");
    EXPECT_TRUE(zero_copy_tell("empty", Slice{}).payload.empty());
}

TEST(ZeroCopyTell, IsNotReleasedByABitwiseDuplicate) {
    const auto block = std::make_shared<std::array<char, 100>>();
    const Tell tell = zero_copy_tell("block", block, std::span{*block});
    alignas(Tell) std::array<std::byte, sizeof(Tell)> duplicate{}; // as g++ 12 makes one in a co_await
    std::ranges::copy(std::as_bytes(std::span{&tell, 1}), duplicate.begin());
    std::destroy_at(std::launder(reinterpret_cast<Tell*>(duplicate.data())));
    EXPECT_EQ(block.use_count(), 2);
}

} // namespace
} // namespace muster
