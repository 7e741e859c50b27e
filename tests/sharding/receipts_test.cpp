// SPDX-License-Identifier: Apache-2.0
/// A reply confirms its ask, and the sender's earlier messages to that shard.
#include "group_fixture.hpp"

namespace muster::test {
namespace {

/// Node 0 hosts all shards, and node 1 is a proxy.
class ShardReceipts : public GroupedNodes {
protected:
    void SetUp() override {
        workers = 1;
        form(3, 1);
        start_proxy(1);
        ASSERT_TRUE(ask(1, 0));
        run_for(1s);
    }
    ShardHost host_of(std::size_t node) override {
        ShardHost host = GroupedNodes::host_of(node);
        host.receive = [plain = host.receive](std::size_t shard, std::string_view key,
                                              const Delivery& message) {
            if (key == "fails") return message.fail("on purpose");
            plain(shard, key, message);
        };
        return host;
    }
    /// The tells of the proxy that `traffic` causes, including its probes. Pings and leases have a period of
    /// their own, so the time after it gives the idle count.
    std::int64_t tells_caused_by(const std::function<void()>& traffic) {
        const auto tells_in_a_period = [this](const std::function<void()>& action) {
            const Instant end = world.network.now() + 60s;
            const std::int64_t before = metric(1, "transport.tells.sent");
            action();
            run_for(end - world.network.now());
            return metric(1, "transport.tells.sent") - before;
        };
        const std::int64_t busy = tells_in_a_period(traffic);
        return busy - tells_in_a_period([] {});
    }
    void each_second(const std::function<void(std::size_t shard)>& action) {
        for (std::size_t i = 0; i < rounds; ++i) {
            action(i % count);
            run_for(1s);
        }
    }

    static constexpr std::int64_t rounds = 50;
    static constexpr std::int64_t jitter = 10;
};

TEST_F(ShardReceipts, AnAnsweredAskNeedsNoProbe) {
    const auto asks = [this] { each_second([this](std::size_t shard) { EXPECT_TRUE(ask(1, shard)); }); };
    EXPECT_LE(tells_caused_by(asks), rounds + jitter);
}

TEST_F(ShardReceipts, AReplyConfirmsTheTellsBeforeItsAsk) {
    const auto tell_and_ask = [this](std::size_t shard) {
        EXPECT_EQ(groups.at(1).tell(shard, "key", text("a")), TellResult::Queued);
        EXPECT_TRUE(ask(1, shard));
    };
    EXPECT_LE(tells_caused_by([&] { each_second(tell_and_ask); }), 2 * rounds + jitter);
}

TEST_F(ShardReceipts, AFailureIsNoReceiptBecauseADroppedAskFailsToo) {
    const auto fails = [this](std::size_t shard) { EXPECT_FALSE(ask(1, shard, "fails")); };
    EXPECT_GE(tells_caused_by([&] { each_second(fails); }), 2 * rounds - jitter);
}

TEST_F(ShardReceipts, OnlyMessagesBehindTheLastReplyCountAsUnconfirmedAfterACrash) {
    start(2);
    ASSERT_TRUE(settle());
    const std::size_t shard = shards_on(2).at(0);
    ASSERT_EQ(groups.at(1).tell(shard, "key", text("a")), TellResult::Queued);
    ASSERT_TRUE(ask(1, shard));
    ASSERT_EQ(groups.at(1).tell(shard, "key", text("b")), TellResult::Queued);
    crash(2);
    ASSERT_TRUE(settle());
    EXPECT_EQ(metric(1, "sharding.messages.unconfirmed"), 1);
}

TEST_F(ShardReceipts, ATellBehindAnAnsweredAskFollowsAMove) {
    for (std::size_t shard = 0; shard < count; ++shard) ASSERT_TRUE(ask(1, shard));
    worker_of(0).pause();
    for (std::size_t shard = 0; shard < count; ++shard)
        ASSERT_EQ(groups.at(1).tell(shard, "key", text("b")), TellResult::Queued);
    start(2);
    run_for(400ms);
    worker_of(0).resume();
    ASSERT_TRUE(settle());
    run_for(2s);
    EXPECT_FALSE(shards_on(2).empty());
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_EQ(state(shard), "b") << shard;
}

} // namespace
} // namespace muster::test
