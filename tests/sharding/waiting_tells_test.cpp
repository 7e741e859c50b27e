// SPDX-License-Identifier: Apache-2.0
/// async_tell to a shard whose host is behind, or that has no host.
#include "group_fixture.hpp"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

class WaitingTellsOfAProxy : public GroupedNodes {
protected:
    static constexpr std::size_t window = sharding::limits::window_messages;

    void fill_window() {
        for (std::size_t i = 0; i < window; ++i)
            ASSERT_EQ(groups.at(1).tell(0, "", text("")), TellResult::Queued);
    }
    auto token() {
        return [this](result<void> outcome) {
            if (outcome) ++queued;
            if (!outcome) errors.push_back(std::move(outcome).error());
        };
    }
    void send(std::string_view message, std::chrono::milliseconds timeout = 1h, std::size_t shard = 0) {
        groups.at(1).async_tell(shard, "alice", text(message), timeout, token());
    }
    /// Returns what the shard should have got.
    std::string send_numbers(std::size_t messages, std::size_t padding = 0) {
        std::string all;
        for (std::size_t i = 0; i < messages; ++i) {
            const std::string message = std::to_string(i) + std::string(padding + 1, ' ');
            send(message);
            all += message;
        }
        return all;
    }
    Error next_error() {
        const std::size_t before = errors.size();
        world.run_until([&] { return errors.size() > before; });
        return errors.at(before);
    }

    std::size_t queued = 0;
    std::vector<Error> errors;
};

/// Node 1 sends to a host that runs only inside drive(): an executor of node 0, or with the parameter its own
/// worker.
class WaitingTells : public WaitingTellsOfAProxy, public testing::WithParamInterface<bool> {
protected:
    void start_slow_host(std::size_t nodes = 2) {
        workers = GetParam() ? 1 : 0;
        form(nodes, 0);
        ShardHost host = host_of(slow_host);
        if (!GetParam()) host.executor = context.get_executor();
        start(slow_host, host);
        if (!GetParam()) start_proxy(1);
        ASSERT_TRUE(drive([&] { return running() == count && groups.at(1).status().unrouted == 0; }));
    }
    [[nodiscard]] bool drive(const std::function<bool()>& is_done, Duration limit = 30s) {
        const auto poll = [&] {
            context.restart();
            context.poll();
            return is_done();
        };
        if (GetParam()) worker_of(1).resume();
        const bool has_ended = world.run_until(poll, limit);
        if (GetParam()) worker_of(1).pause();
        return has_ended;
    }

    const std::size_t slow_host = GetParam() ? 1 : 0;
    boost::asio::io_context context;
};

TEST_P(WaitingTells, AFloodArrivesWholeAndInOrderAtThePaceOfReceipts) {
    start_slow_host();
    const std::string expected = send_numbers(5 * window);
    run_for(GetParam() ? 10ms : 3s); // the receipt of a probe would hide a missing local wake-up
    EXPECT_EQ(queued, window);
    EXPECT_EQ(metric(1, "sharding.tells.waited"), 4 * window);
    EXPECT_EQ(metric(1, "sharding.messages.refused.backlog"), 0);
    EXPECT_TRUE(drive([&] { return handled == 5 * window && queued == handled; }, 200ms))
        << "sooner than the router's timer";
    EXPECT_TRUE(state(0) == expected);
}

TEST_P(WaitingTells, HoldBackNoOtherShard) {
    start_slow_host();
    fill_window();
    send("waits");
    send("passes", 1h, 1);
    run_for(1s);
    EXPECT_EQ(queued, 1U);
}

TEST_F(WaitingTellsOfAProxy, AreNotOvertakenByAMessageThatWouldFit) {
    options.buffer_bytes_max = 2000;
    form(2, 0);
    start_proxy(1);
    const std::string large(3000, 'l');
    send(large);
    EXPECT_EQ(groups.at(1).tell(0, "", text("tell")), TellResult::Full);
    EXPECT_EQ(ask(1, 0).error(), Errc::limit_reached);
    send("small");
    run_for(1s);
    EXPECT_EQ(queued, 0U);
    start(0);
    ASSERT_TRUE(world.run_until([&] { return handled == 2; }));
    EXPECT_EQ(state(0), large + "small");
    EXPECT_EQ(groups.at(1).tell(0, "", text("tell")), TellResult::Queued);
}

TEST_P(WaitingTells, TimeOutNamingGroupAndKeyAndAreNotSent) {
    start_slow_host();
    fill_window();
    send("a");
    send("b", 100ms);
    send("c");
    const Instant start = world.network.now();
    const Error error = next_error();
    EXPECT_EQ(world.network.now() - start, 100ms);
    EXPECT_EQ(error, Errc::timed_out);
    EXPECT_EQ(error.subject, "key \"alice\" in shard 0 of test");
    EXPECT_EQ(metric(1, "sharding.tells.failed"), 1);
    ASSERT_TRUE(drive([&] { return handled == window + 2; }));
    EXPECT_EQ(state(0), "ac");
}

TEST_P(WaitingTells, AreNotSentOnceCancelled) {
    start_slow_host();
    fill_window();
    boost::asio::cancellation_signal signal;
    groups.at(1).async_tell(0, "", text("a"), 1h,
                            boost::asio::bind_cancellation_slot(signal.slot(), token()));
    send("b");
    signal.emit(boost::asio::cancellation_type::terminal);
    EXPECT_EQ(next_error(), Errc::cancelled);
    ASSERT_TRUE(drive([&] { return handled == window + 1; }));
    EXPECT_EQ(state(0), "b");
}

TEST_F(WaitingTellsOfAProxy, AreBoundedAndLeaveRoomForOtherShards) {
    options.buffer_bytes_max = 1;
    form(2, 0);
    start_proxy(1);
    const std::string mebibyte(std::size_t{1} << 20, 'm');
    for (int i = 0; i < 40; ++i) send(mebibyte, 1s);
    send(mebibyte, 1s, 1);
    run_for(10ms);
    ASSERT_EQ(errors.size(), 9U);
    EXPECT_EQ(errors.back(), Errc::limit_reached);
    run_for(2s);
    ASSERT_EQ(errors.size(), 41U);
    EXPECT_THAT(errors.back().advice, testing::HasSubstr("no running owner"));
    for (int i = 0; i < 31; ++i) send(mebibyte);
    run_for(10ms);
    EXPECT_EQ(errors.size(), 41U) << "the room is free again";
}

TEST_F(WaitingTellsOfAProxy, PassAFullQueueToTheOwnerInOrder) {
    world.add_host();
    world.add_host();
    for (std::size_t node = 0; node < 2; ++node) {
        RemoteAdapterConfig config = world.config(node);
        config.transport.association_bytes_max = std::size_t{256} << 10;
        world.start(node, std::move(config));
    }
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    start(0);
    start_proxy(1);
    ASSERT_TRUE(settle());
    const std::string expected = send_numbers(200, 10'000);
    EXPECT_GT(metric(1, "sharding.tells.waited"), 100);
    ASSERT_TRUE(world.run_until([&] { return handled == 200; }, 1s));
    EXPECT_TRUE(state(0) == expected);
}

TEST_P(WaitingTells, FollowAShardThatMoves) {
    start_slow_host(3);
    const std::string expected = send_numbers(4 * window);
    start(2);
    start_leave(slow_host);
    run_for(1s);
    ASSERT_TRUE(drive([&] { return handled == 4 * window && leaves.contains(slow_host); }));
    EXPECT_EQ(owner(0), 2U);
    EXPECT_TRUE(state(0) == expected);
    EXPECT_TRUE(errors.empty());
}

TEST_P(WaitingTells, FailWhenTheGroupStops) {
    start_slow_host();
    fill_window();
    send("a");
    const ShardGroup::StartTell tells = groups.at(1).tells();
    groups.erase(1);
    EXPECT_EQ(next_error(), Errc::closed);
    tells(token(), 0, "bob", KeptTell{{}}, 1h);
    EXPECT_EQ(next_error().message(), "key \"bob\" in shard 0 of test: closed; it was stopped on this node");
}

TEST_P(WaitingTells, RefuseBadInputWithoutWaiting) {
    start_slow_host();
    fill_window();
    send("a", 1h, count);
    EXPECT_EQ(next_error(), Errc::invalid_argument);
    groups.at(1).async_tell(0, std::string(ShardGroup::key_bytes_max + 1, 'k'), {}, 1h, token());
    EXPECT_EQ(next_error(), Errc::too_large);
    const std::string context_bytes(200, 't');
    groups.at(1).async_tell(0, "", {.trace_context = payload_of(context_bytes)}, 1h, token());
    EXPECT_EQ(next_error(), Errc::too_large);
    send("a", -1s);
    EXPECT_EQ(next_error(), Errc::timed_out);
}

INSTANTIATE_TEST_SUITE_P(LocalSender, WaitingTells, testing::Bool(), testing::PrintToStringParamName{});

TEST_P(WaitingTells, LetAsksToOtherKeysPassEachWithinItsShare) {
    start_slow_host();
    fill_window();
    send("waits");
    std::map<std::string, std::size_t> replies;
    std::map<std::string, std::size_t> refusals;
    for (const char* key : {"alice", "bob", "carol"})
        for (std::size_t i = 0; i < window / 4; ++i)
            groups.at(1).async_ask(0, key, text(""), 1h, [&, key](const result<Answer>& reply) {
                EXPECT_TRUE(reply || reply.error() == Errc::limit_reached);
                ++(reply ? replies : refusals)[key];
            });
    run_for(1ms);
    EXPECT_EQ(refusals["alice"], window / 4) << "her tell must not be overtaken";
    EXPECT_EQ(refusals["bob"], window / 4 - window / 8);
    EXPECT_EQ(refusals["carol"], window / 4 - window / 16);
    ASSERT_TRUE(drive([&] { return replies["bob"] == window / 8 && replies["carol"] == window / 16; }));
    EXPECT_TRUE(drive([&] { return state(0) == "waits"; }));
}

TEST_F(WaitingTellsOfAProxy, LetAnAskToAnotherKeyIntoAFullBuffer) {
    options.buffer_bytes_max = 100'000;
    form(2, 0);
    start_proxy(1);
    const std::string expected = send_numbers(200, 1000);
    for (int i = 0; i < 20; ++i)
        ASSERT_EQ(ask(1, 0, "bob", 50ms).error(), Errc::timed_out) << "expired asks hold no share";
    std::optional<result<Answer>> reply;
    groups.at(1).async_ask(0, "bob", text(""), 1h, [&](result<Answer> got) { reply = std::move(got); });
    run_for(1s);
    ASSERT_LT(queued, 200U);
    start(0);
    ASSERT_TRUE(world.run_until([&] { return reply && handled == 201; }));
    EXPECT_TRUE(*reply);
    EXPECT_TRUE(state(0) == expected);
}

TEST_F(WaitingTellsOfAProxy, LetAsksPassWhileLargeOnesKeepTheLaneFull) {
    form(2, 1);
    start_proxy(1);
    ASSERT_TRUE(ask(1, 0));
    world[0].runtime->pause();
    const std::string chunk(std::size_t{64} << 10, 'c');
    for (std::size_t i = 0; i < 200; ++i) send(chunk, 1h, i % 2);
    std::size_t replies = 0;
    for (int round = 0; round < 3; ++round) {
        for (std::size_t shard = 0; shard < 4; ++shard)
            groups.at(1).async_ask(shard, "bob", text(""), 1h, [&](const result<Answer>& reply) {
                EXPECT_TRUE(reply) << reply.error().message();
                ++replies;
            });
        run_for(600ms); // the buffers close after a second
    }
    world[0].runtime->resume();
    EXPECT_TRUE(world.run_until([&] { return replies == 12 && handled == 213; }));
}

} // namespace
} // namespace muster::test
