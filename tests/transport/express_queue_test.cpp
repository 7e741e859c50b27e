// SPDX-License-Identifier: Apache-2.0
// The order of one recipient's tells across the queues of a fair lane. The test acts as the lane's writer.
#include "transport/sending/express_queue.hpp"

#include "transport/sending/asks_in_frames.hpp"
#include "transport/sending/large_tells.hpp"
#include "transport/sending/outbox.hpp"
#include <gtest/gtest.h>
#include <muster/wire/frame.hpp>
#include <string>
#include <vector>

namespace muster::transport {
namespace {

class FairLane : public testing::Test {
protected:
    static constexpr std::size_t lane_bytes = std::size_t{1} << 20;

    FairLane() { outbox.make_fair(); }

    static Tell tell_of(std::string_view path, std::string_view payload) {
        return {.target_path = path, .payload = std::as_bytes(std::span{payload})};
    }
    bool put_express(const Tell& tell) { return outbox.put_express(tell, outbox.flow_for(tell)).has_value(); }
    bool put_large(std::string_view path) {
        const Tell tell = tell_of(path, large_payload);
        return large.put(tell, wire::tell_frame_bytes(tell)) != Outbox::Put::Full;
    }
    void fill_outbox() {
        while (outbox.put(Slice::copy_of(stream_frame), flow_of("/stream")) != Outbox::Put::Full) continue;
    }
    std::string take(std::size_t bytes_max = 2 * lane_bytes) {
        std::vector<Slice> parts;
        outbox.take(parts, bytes_max);
        std::string all;
        for (const Slice& part : parts) all += part.text();
        return all;
    }
    LargeTells::Taken take_large() {
        std::vector<Slice> parts;
        return large.take(parts, large_payload.size() / 2);
    }

    const std::string stream_frame = std::string(1000, 's');
    const std::string large_payload = std::string(300'000, 'l');
    Outbox outbox{ChunkPool::create(), {.bytes_max = lane_bytes, .body_bytes_max = lane_bytes}};
    LargeTells large{outbox, lane_bytes};
};

TEST_F(FairLane, ALargeTellFollowsTheExpressTellsThatAreDue) {
    fill_outbox();
    take(lane_bytes / 4);
    ASSERT_TRUE(put_express(tell_of("/quiet", "earlier")));
    ASSERT_TRUE(put_large("/quiet"));
    EXPECT_EQ(take_large().bytes, 0U);
    EXPECT_NE(take(1000).find("earlier"), std::string::npos);
    EXPECT_GT(take_large().bytes, 0U);
}

TEST_F(FairLane, ReportsTheExpressAsksThatItDrops) {
    fill_outbox();
    take();
    Tell ask = tell_of("/quiet", stream_frame);
    ask.sender_path = "/temp/ask/7";
    ASSERT_TRUE(put_express(ask));
    std::vector<Slice> frames;
    EXPECT_EQ(outbox.drop_all(&frames).frames, 1U);
    EXPECT_EQ(asks_in_frames(frames), std::vector<std::uint64_t>{7});
}

TEST(ExpressFlows, StayBehindTheirBacklogWhenTheirTableOverflows) {
    constexpr std::size_t flows = 300;
    constexpr std::size_t tell_bytes = 10;
    const auto flow = [](std::size_t number) { return flow_of("/user/" + std::to_string(number)); };
    ExpressQueue queue{flows * tell_bytes};
    for (std::size_t i = 0; i < flows; ++i) queue.note_in_outbox(flow(i), tell_bytes, 1, {0, i * tell_bytes});
    for (std::size_t i = 0; i < flows; ++i)
        ASSERT_GE(queue.end_of(flow(i), {0, flows * tell_bytes}), (i + 1) * tell_bytes) << i;
}

} // namespace
} // namespace muster::transport
