// SPDX-License-Identifier: Apache-2.0
#include "transport/link/block_pool.hpp"

#include "transport/link/assembly.hpp"
#include "transport/link/frame_reader.hpp"
#include <gtest/gtest.h>
#include <muster/wire/frame.hpp>

namespace muster::transport {
namespace {

class PooledBlocks : public testing::Test {
protected:
    static constexpr std::size_t large = std::size_t{2} << 20;
    static constexpr std::size_t smaller = large - large / 8;

    Slice take(std::size_t bytes) {
        Buffer* const block = pool->take(bytes);
        return Slice::adopt(block, {block->data(), block->size()});
    }
    void take_together(std::size_t count, std::size_t bytes) {
        std::vector<Slice> blocks;
        while (blocks.size() < count) blocks.push_back(take(bytes));
    }
    Assembly::Outcome add(Assembly& to, std::size_t begin, std::size_t end) const {
        return to.add({1, smaller, begin, std::span{body}.subspan(begin, end - begin)}, true, now);
    }

    std::shared_ptr<BlockPool> pool = std::make_shared<BlockPool>();
    const std::vector<std::byte> body = std::vector(smaller, std::byte{7});
    Instant now{};
};

TEST_F(PooledBlocks, AreReusedOnlyForASizeThatNearlyFillsThem) {
    take(large);
    EXPECT_EQ(take(smaller).size(), large);
    EXPECT_EQ(take(large / 2).size(), large / 2);
    EXPECT_EQ(take(large + 1).size(), large + 1);
}

TEST_F(PooledBlocks, AreLimitedInBytesAndNumber) {
    take_together(BlockPool::free_bytes_max / large + 2, large);
    EXPECT_EQ(pool->free_bytes(), BlockPool::free_bytes_max);
    take_together(BlockPool::free_blocks_max + 2, BlockPool::block_bytes_min);
    take(BlockPool::free_bytes_max + 1);
    EXPECT_EQ(pool->free_bytes(), BlockPool::free_blocks_max * BlockPool::block_bytes_min);
}

TEST_F(PooledBlocks, AreFreedWhenNobodyNeedsThem) {
    Slice late = take(large);
    take_together(3, large);
    EXPECT_TRUE(pool->sweep(now));
    take(large);
    EXPECT_TRUE(pool->sweep(now += BlockPool::idle_time));
    EXPECT_EQ(pool->free_bytes(), large);
    EXPECT_FALSE(pool->sweep(now += BlockPool::idle_time));
    late = {};
    EXPECT_EQ(pool->free_bytes(), 0U);
}

TEST_F(PooledBlocks, OutliveThePoolWithoutKeepingIt) {
    const Slice kept = take(smaller);
    const std::weak_ptr<BlockPool> ended = std::exchange(pool, nullptr);
    EXPECT_TRUE(ended.expired());
    std::ranges::copy(body, kept.owner()->data());
    EXPECT_TRUE(kept == Slice{body});
}

TEST_F(PooledBlocks, CountWholeForAFragmentedTellAndNeverKeepItOut) {
    take(large);
    for (const std::size_t limit : {large, smaller}) {
        MemoryBudget budget{limit};
        Assembly assembly{budget, large, pool.get()};
        add(assembly, 0, 1);
        EXPECT_EQ(budget.bytes(), limit);
        ASSERT_EQ(add(assembly, 1, smaller), Assembly::Outcome::Complete);
        const Slice tell = assembly.take();
        EXPECT_TRUE(tell == Slice{body});
        EXPECT_EQ(tell.owner()->size(), limit);
        EXPECT_EQ(budget.bytes(), 0U);
    }
}

TEST_F(PooledBlocks, CountWholeForAFrameAndNeverKeepItOut) {
    take(large);
    std::array<std::byte, wire::frame_header_bytes> length{};
    wire::put_frame_length(length.data(), smaller);
    for (const std::size_t limit : {large, smaller}) {
        MemoryBudget budget{2 * limit}; // a non-member gets half
        FrameReader reader{large, &budget, pool.get()};
        FrameReader::Frame frame;
        reader.feed(Slice{length});
        ASSERT_EQ(reader.next(frame), FrameReader::Next::NeedMore);
        reader.feed(Slice{body});
        ASSERT_EQ(reader.next(frame), FrameReader::Next::Frame);
        EXPECT_TRUE(Slice{frame.body} == Slice{body});
        EXPECT_EQ(frame.owner->size(), limit);
        EXPECT_EQ(budget.bytes(), limit);
        reader.trim();
        EXPECT_EQ(budget.bytes(), 0U);
    }
}

TEST_F(PooledBlocks, KeepOnlyWhatHasArrivedOfATellThatIsSetAside) {
    std::fill_n(take(large).owner()->data(), large, std::byte{1});
    MemoryBudget budget{large};
    MemoryBudget aside{large};
    Assembly assembly{budget, large, pool.get()};
    add(assembly, 0, 100'001);
    ASSERT_TRUE(assembly.set_aside_if_stalled(aside, now + Assembly::stall_time));
    assembly.settle(true);
    ASSERT_EQ(add(assembly, 100'001, smaller), Assembly::Outcome::Complete);

    const Slice tell = assembly.take();
    EXPECT_TRUE(tell == Slice{body});
    ASSERT_EQ(tell.owner()->size(), large);
    EXPECT_EQ(tell.owner()->data()[smaller], std::byte{0}) << "a discarded page";
    EXPECT_EQ(budget.bytes() + aside.bytes(), 0U);
}

} // namespace
} // namespace muster::transport
