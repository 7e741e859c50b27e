// SPDX-License-Identifier: Apache-2.0
// How the tells that wait for room enter the queues of a fair lane. The test acts as the lane's writer.
#include "transport/sending/lane_waits.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/sim/runtime.hpp>
#include <string>
#include <vector>

namespace muster::transport {
namespace {

/// Each payload begins with its name in angle brackets.
class LaneWithWaitingTells : public testing::Test {
protected:
    static constexpr std::size_t lane_bytes = 100'000;
    static constexpr std::size_t large_bytes = 30'000;
    using Names = std::vector<std::string>;
    struct CountingOwner final : QueueOwner {
        void kick() override { ++kicks; }
        int kicks = 0;
    };

    LaneWithWaitingTells() { lane.outbox().make_fair(); }

    Tell tell_of(std::string_view path, const std::string& name, std::size_t bytes) {
        payload = "<" + name + ">" + std::string(bytes, '.');
        return {.target_path = path, .payload = std::as_bytes(std::span{payload})};
    }
    bool tell(std::string_view path, const std::string& name = "", std::size_t bytes = 1000) {
        return lane.tell_in_turn(tell_of(path, name, bytes)) == TellResult::Queued;
    }
    bool ask(std::string_view path) {
        Tell one = tell_of(path, "", 50);
        one.sender_path = "/temp/ask/1";
        return lane.tell_in_turn(one) == TellResult::Queued;
    }
    WaitTicket wait(std::string_view path, const std::string& name = "", std::size_t bytes = 1000) {
        const auto done = [this, name](TellResult told) {
            completed.push_back(told == TellResult::Queued ? name : "failed");
        };
        return lane.tell_when_room(tell_of(path, name, bytes), done, WaitKind::Tell, nullptr);
    }
    void fill(std::string_view path, std::size_t bytes = 1000) {
        while (tell(path, "", bytes)) continue;
    }
    LaneQueue::Taken take(std::size_t bytes_max = lane_bytes) {
        std::vector<Slice> parts;
        const LaneQueue::Taken taken = lane.take(parts, bytes_max);
        for (const Slice& part : parts) wire_bytes += part.text();
        return taken;
    }
    void send_all() {
        while (!lane.empty()) lane.release(take());
        network.run_until_idle();
    }
    /// Those of `names` that were taken, in that order.
    Names sent(Names names) const {
        const auto position = [this](const std::string& name) { return wire_bytes.find("<" + name + ">"); };
        std::erase_if(names, [&](const std::string& name) { return position(name) == std::string::npos; });
        std::ranges::sort(names, {}, position);
        return names;
    }

    sim::Network network;
    const std::unique_ptr<sim::Runtime> runtime = network.make_runtime(network.add_host("a"));
    Counters counters{runtime->metrics()};
    Lifeline lifeline{*runtime, *runtime, counters};
    const std::shared_ptr<CountingOwner> owner = std::make_shared<CountingOwner>();
    std::atomic<std::uint8_t> flags{0};
    LaneQueue lane{*owner,
                   lifeline,
                   ChunkPool::create(),
                   {.bytes_max = lane_bytes, .body_bytes_max = 20'000},
                   1'000'000,
                   {.tells_max = 100, .bytes_max = 1'000'000, .flags = flags, .bit = 1}};
    std::string payload;
    std::string wire_bytes;
    Names completed;
};

TEST_F(LaneWithWaitingTells, QueuesThemInOrderOnceAQuarterIsFree) {
    ASSERT_TRUE(tell("/a", "", 10'000));
    const LaneQueue::Taken tenth = take();
    fill("/a");
    for (const char* const name : {"1", "2", "3"}) ASSERT_TRUE(wait("/a", name));
    lane.release(tenth);
    network.run_until_idle();
    EXPECT_THAT(completed, testing::IsEmpty());
    EXPECT_FALSE(tell("/a", "", 0)) << "it would pass them";
    send_all();
    EXPECT_EQ(completed, (Names{"1", "2", "3"}));
    EXPECT_EQ(sent(completed), completed);
    EXPECT_FALSE(lane.has_waiting());
}

TEST_F(LaneWithWaitingTells, LetsOnlyOtherFlowsPassThemAndOnlyBesideTheirRoom) {
    fill("/quiet");
    const LaneQueue::Taken all = take(10 * lane_bytes);
    ASSERT_TRUE(wait("/quiet"));
    EXPECT_FALSE(ask("/quiet"));
    EXPECT_FALSE(tell("/quiet", "", large_bytes));
    EXPECT_TRUE(tell("/other", "", 10));
    EXPECT_TRUE(tell("/file", "", large_bytes));
    int asks = 0;
    while (ask("/asked")) ++asks;
    EXPECT_GT(asks, 0);
    lane.release(all);
    EXPECT_FALSE(lane.has_waiting());
}

TEST_F(LaneWithWaitingTells, KeepsTheOrderOfAFlowAcrossSizesWhileOthersAlwaysWait) {
    fill("/stream");
    fill("/files", large_bytes);
    while (!wait("/a")) continue;
    const Names names{"small", "large", "next", "larger", "last"};
    for (const std::string& name : names)
        ASSERT_TRUE(wait("/a", name, name.starts_with("large") ? large_bytes : 10));
    for (int round = 0; round < 30; ++round) {
        while (!wait("/stream")) continue;
        while (!wait("/files", "", large_bytes)) continue;
        lane.release(take());
    }
    EXPECT_EQ(sent(names), names);
}

TEST_F(LaneWithWaitingTells, StarvesNoLargeOneBehindEverNewRecipients) {
    fill("/stream", large_bytes);
    ASSERT_TRUE(wait("/stream", "", large_bytes));
    for (int round = 0; round < 40 && lane.has_waiting(); ++round) {
        tell("/new/" + std::to_string(round), "", large_bytes);
        lane.release(take(large_bytes / 2));
    }
    EXPECT_FALSE(lane.has_waiting());
}

TEST_F(LaneWithWaitingTells, NeverSendsAWithdrawnOneAndCountsItAsPassed) {
    fill("/a");
    const WaitTicket first = wait("/a", "withdrawn");
    LaneMark mark = lane.mark_tells();
    const WaitTicket second = wait("/a", "kept");
    EXPECT_FALSE(lane.place(mark));
    network.run_until_idle();
    const int kicks = owner->kicks;

    EXPECT_TRUE(first.withdraw());
    EXPECT_FALSE(first.withdraw());
    EXPECT_TRUE(lane.place(mark));
    network.run_until_idle();
    EXPECT_GT(owner->kicks, kicks);
    send_all();
    EXPECT_FALSE(second.withdraw());
    EXPECT_EQ(completed, Names{"kept"});
    EXPECT_EQ(sent({"withdrawn", "kept"}), Names{"kept"});
}

TEST_F(LaneWithWaitingTells, PlacesAMarkBeforeTheLaterOnesThatAreAdmittedWithIt) {
    fill("/a");
    wait("/a");
    LaneMark mark = lane.mark_tells();
    wait("/a", "", 5000);
    lane.release(take(10 * lane_bytes));
    ASSERT_TRUE(lane.place(mark));
    EXPECT_NEAR(static_cast<double>(lane.outbox().progress().accepted - mark.position), 5000, 100);
}

TEST_F(LaneWithWaitingTells, FailsThemAndKeepsWhatIsQueued) {
    fill("/a");
    wait("/a");
    const std::size_t queued = lane.outbox().bytes();
    EXPECT_EQ(lane.drop_waiting(TellResult::NoRoute), 1U);
    EXPECT_EQ(lane.outbox().bytes(), queued);
    send_all();
    EXPECT_EQ(completed, Names{"failed"});
}

} // namespace
} // namespace muster::transport
