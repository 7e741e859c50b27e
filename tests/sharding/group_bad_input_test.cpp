// SPDX-License-Identifier: Apache-2.0
/// Wrong options, and applications that throw, hang or exceed a limit.
#include "group_fixture.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gmock/gmock.h>
#include <stdexcept>

namespace muster::test {
namespace {

using testing::HasSubstr;

class GroupBadInput : public GroupedNodes {
protected:
    std::string last_failure(std::size_t node) {
        return groups.at(node).status().last_failure.value().message();
    }

    /// The fixture's host as coroutines, which first wait for `begin_takes` or `end_takes` on shard 0.
    ShardHost slow_host_of(std::size_t node) {
        ShardHost host = host_of(node);
        host.async_begin = [this, node,
                            begin = std::exchange(host.begin, {})](ShardStart start) -> net::Task<> {
            if (start.shard == 0) co_await wait(node, begin_takes);
            begin(std::move(start));
        };
        host.async_end = [this, node,
                          end = std::exchange(host.end, {})](std::size_t shard) -> net::Task<std::string> {
            if (shard == 0) co_await wait(node, end_takes);
            co_return end(shard);
        };
        return host;
    }
    net::Task<> wait(std::size_t node, Duration time) {
        const auto slept = co_await world[node].runtime->sleep_for(time);
        if (!slept && obeys_cancellation) throw std::runtime_error{"cancelled"};
    }

    /// Starts a host whose executor runs only until it has shards.
    void start_stuck(std::size_t node, boost::asio::io_context& context) {
        ShardHost host = host_of(node);
        host.executor = context.get_executor();
        start(node, host);
        EXPECT_TRUE(world.run_until([&] {
            context.restart();
            context.poll();
            return !shards_on(node).empty() && running() == count;
        }));
        run_for(1s);
    }

    /// For a host on `context`, whose calls block it with run_for(). Stops when `is_done` or after 10 s more.
    bool drive(boost::asio::io_context& context, const std::function<bool()>& is_done) {
        for (int step = 0; step < 1000 && !is_done(); ++step) {
            context.restart();
            context.poll();
            run_for(10ms);
        }
        return is_done();
    }
    /// The fixture's host on `context`. Its end is a coroutine that is suspended once.
    ShardHost suspending_host_of(std::size_t node, boost::asio::io_context& context) {
        ShardHost host = host_of(node);
        host.executor = context.get_executor();
        host.async_end = [this, &context, end = std::exchange(host.end, {})](
                             std::size_t shard) -> boost::asio::awaitable<std::string> {
            co_await boost::asio::post(context, boost::asio::use_awaitable);
            if (end_blocks_for > 0s) run_for(end_blocks_for);
            co_return end(shard);
        };
        return host;
    }

    Duration end_blocks_for{};
    Duration begin_takes = 10ms;
    Duration end_takes = 10ms;
    bool obeys_cancellation = true;
};

TEST_F(GroupBadInput, OptionsOutsideTheirRangeAndANameInUseAreRefused) {
    form(1, 1);
    const auto error_of = [&](const ShardGroupOptions& bad, const ShardHost& host) {
        return ShardGroup::start(world[0].daemon(), bad, host).error().message();
    };
    const ShardHost host = host_of(0);
    EXPECT_THAT(error_of(options, host), HasSubstr("already has a group"));
    EXPECT_THAT(error_of({.name = ""}, host), HasSubstr("name"));
    EXPECT_THAT(error_of({.name = "\n"}, host), HasSubstr("name"));
    EXPECT_THAT(error_of({.name = "x", .count = 0}, host), HasSubstr("count"));
    EXPECT_THAT(error_of({.name = "x", .count = ShardGroup::count_max + 1}, host), HasSubstr("count"));
    EXPECT_THAT(error_of({.name = "x", .token_floor = {~std::uint64_t{0}, 0}}, host),
                HasSubstr("token_floor"));
    EXPECT_THAT(error_of({.name = "x", .call_timeout = 0s}, host), HasSubstr("call_timeout"));
    EXPECT_THAT(error_of({.name = "x"}, {.begin = host.begin}), HasSubstr("async_end"));
    EXPECT_TRUE(ask(0, 0));
}

TEST_F(GroupBadInput, ANodeWithAnotherCountIsRefusedByNameAndDisturbsNobody) {
    form(2, 1);
    options.count = count + 1;
    start(1);
    const Error refusal = ask(1, 0).error();
    EXPECT_EQ(refusal, Errc::mismatch);
    EXPECT_THAT(refusal.message(), testing::AllOf(HasSubstr("test"), HasSubstr("13"), HasSubstr("12")));
    EXPECT_EQ(groups.at(1).tell(0, "", text("")), TellResult::NoRoute);
    EXPECT_EQ(world[1].log->count("sharding.group.refused"), 1U);
    EXPECT_EQ(shards_on(0).size(), count);
}

TEST_F(GroupBadInput, OfTwoNodesThatStartWithDifferentCountsExactlyOneIsRefused) {
    form(2, 0);
    start(0);
    options.count = count + 1;
    start(1);
    run_for(2s);
    EXPECT_NE(groups.at(0).status().refusal.has_value(), groups.at(1).status().refusal.has_value());
}

TEST_F(GroupBadInput, AKeyOrShardBeyondItsLimitIsRefused) {
    form(1, 1);
    const std::string key(ShardGroup::key_bytes_max + 1, 'k');
    EXPECT_EQ(groups.at(0).tell(0, key, text("")), TellResult::TooLarge);
    EXPECT_EQ(groups.at(0).tell(count, "", text("")), TellResult::NoRoute);
    EXPECT_EQ(ask(0, 0, key).error(), Errc::too_large);
    EXPECT_EQ(ask(0, count).error(), Errc::invalid_argument);
    EXPECT_EQ(ask(0, 0, key.substr(1)).value().payload.text(), key.substr(1));
}

TEST_F(GroupBadInput, ABeginThatThrowsIsRepeatedWithItsStateWhileTheOtherShardsRun) {
    form(2, 1);
    for (std::size_t shard = 0; shard < count; ++shard) state(shard) = "kept";
    bool throws = true;
    ShardHost host = host_of(1);
    host.begin = [&, begin = host.begin](ShardStart start) {
        if (start.shard == 0 && throws) throw std::runtime_error{"no database"};
        begin(std::move(start));
    };
    start(1, host);
    run_for(100ms);
    EXPECT_TRUE(leave(0));
    run_for(1s);
    EXPECT_EQ(running(), count - 1);
    EXPECT_THAT(last_failure(1), testing::AllOf(HasSubstr("shard 0 of test"), HasSubstr("no database")));
    throws = false;
    ASSERT_TRUE(settle());
    EXPECT_EQ(state(0), "kept");
}

TEST_F(GroupBadInput, AnEndThatThrowsLosesOnlyItsStateAndFailsTheLeave) {
    form(2, 0);
    ShardHost host = host_of(0);
    bool throws = false;
    host.end = [&, end = host.end](std::size_t shard) {
        if (shard == 0 && throws) throw std::runtime_error{"disk full"};
        return end(shard);
    };
    start(0, host);
    ASSERT_TRUE(settle());
    throws = true;
    start(1);
    EXPECT_THAT(leave(0).error().message(), HasSubstr("disk full"));
    ASSERT_TRUE(settle());
    for (std::size_t shard = 0; shard < count; ++shard)
        EXPECT_EQ(begins[shard].back().start.origin,
                  shard == 0 ? StateOrigin::Lost : StateOrigin::HandedOver);
}

TEST_F(GroupBadInput, ABeginThatNeverCompletesIsCancelledAndRepeated) {
    form(1, 0);
    begin_takes = 1000h;
    start(0, slow_host_of(0));
    run_for(options.call_timeout - 1s);
    EXPECT_EQ(running(), count - 1);
    EXPECT_FALSE(groups.at(0).status().last_failure);
    begin_takes = 10ms;
    ASSERT_TRUE(settle());
    EXPECT_THAT(last_failure(0), HasSubstr("call_timeout"));
}

TEST_F(GroupBadInput, ABeginThatSucceedsAfterItsTimeoutIsEndedBeforeTheNextOne) {
    form(1, 0);
    begin_takes = 1000h;
    obeys_cancellation = false;
    ShardHost host = host_of(0);
    std::string calls;
    host.async_begin = slow_host_of(0).async_begin;
    host.begin = {};
    host.end = [&](std::size_t) { return calls += "end after " + std::to_string(begins[0].size()); };
    start(0, host);
    run_for(1s);
    begin_takes = 10ms;
    ASSERT_TRUE(settle());
    EXPECT_EQ(calls, "end after 1");
    EXPECT_EQ(begins[0].size(), 2U);
    EXPECT_EQ(state(0), "");
    groups.clear();
}

TEST_F(GroupBadInput, AnEndThatNeverCompletesDelaysOnlyItsShard) {
    form(2, 0);
    start(0, slow_host_of(0));
    ASSERT_TRUE(settle());
    end_takes = 1000h;
    start(1);
    start_leave(0);
    run_for(2s);
    EXPECT_EQ(shards_on(1).size(), count - 1);
    EXPECT_TRUE(ask(1, 1, "", 10ms));
    ASSERT_TRUE(world.run_until([&] { return leaves.contains(0); }));
    EXPECT_THAT(leaves.at(0).error().message(), HasSubstr("call_timeout"));
    ASSERT_TRUE(settle());
    EXPECT_EQ(begins[0].back().start.origin, StateOrigin::Lost);
}

TEST_F(GroupBadInput, AStateAboveTheLimitStaysOnItsHostAndMovesWhenThatOneLeaves) {
    options.state_bytes_max = 10;
    form(2, 1);
    for (std::size_t shard = 0; shard < count; ++shard) state(shard) = "eleven byte";
    start(1);
    ASSERT_TRUE(settle());
    EXPECT_EQ(shards_on(0).size(), count);
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_EQ(state(shard), "eleven byte");
    EXPECT_THAT(last_failure(0), HasSubstr("state_bytes_max"));
    std::string copied_in_steps(std::size_t{17} << 20, 'x');
    copied_in_steps.back() = 'y';
    state(1) = copied_in_steps;
    EXPECT_TRUE(leave(0));
    ASSERT_TRUE(settle());
    EXPECT_EQ(begins[0].back().start.origin, StateOrigin::HandedOver);
    EXPECT_EQ(state(0), "eleven byte");
    EXPECT_TRUE(state(1) == copied_in_steps);
}

TEST_F(GroupBadInput, AHandlerThatThrowsFailsItsAskAndNothingElse) {
    form(1, 0);
    ShardHost host = host_of(0);
    host.receive = [receive = host.receive](std::size_t shard, std::string_view key,
                                            const Delivery& message) {
        if (key == "bad") throw std::runtime_error{"overdrawn"};
        receive(shard, key, message);
    };
    start(0, host);
    EXPECT_THAT(ask(0, 0, "bad").error().message(), HasSubstr("overdrawn"));
    EXPECT_TRUE(ask(0, 0));
    EXPECT_EQ(metric(0, "sharding.handler.failed"), 1);
}

TEST_F(GroupBadInput, MalformedTellsToItsPathsAreCountedAndDropped) {
    form(2, 1);
    for (const char* const path : {"/sharding/test", "/temp/ask/muster/shards/test"})
        world[1].daemon().tell(world[0].address(),
                               {.target_path = path, .manifest = "segment", .payload = payload_of("\xff")});
    run_for(1s);
    EXPECT_EQ(metric(0, "sharding.messages.dropped.malformed"), 1);
    EXPECT_EQ(metric(0, "sharding.protocol.malformed"), 1);
    EXPECT_TRUE(ask(0, 0));
}

/// A greeting with the fixture's count, which ends too early.
constexpr std::string_view truncated_profile{"\x01\x0c\x00\x01\x01\x00\x00", 7};

TEST_F(GroupBadInput, ATruncatedGreetingFailsAndMovesNothing) {
    form(2, 1);
    std::optional<result<Answer>> answer;
    world[1].daemon().async_ask(world[0].address(),
                                {.target_path = "/temp/ask/muster/shards/test",
                                 .manifest = "greeting",
                                 .payload = payload_of(truncated_profile)},
                                1s, [&](result<Answer> a) { answer = std::move(a); });
    ASSERT_TRUE(settle());
    EXPECT_THAT(answer.value().error().message(), HasSubstr("no greeting"));
    EXPECT_NE(answer.value().error(), Errc::not_found) << "that would count as a reply";
    EXPECT_EQ(shards_on(0).size(), count);
}

TEST_F(GroupBadInput, AHostStaysOutWhileAMemberRepliesWithATruncatedGreeting) {
    form(3, 1);
    for (std::size_t shard = 0; shard < count; ++shard) state(shard) = "kept";
    const auto faulty = world[2].daemon().receive("/temp/ask/muster/shards/test", [&](const Delivery& d) {
        if (d.is_question()) d.reply("greeting", payload_of(truncated_profile));
    });
    start(1);
    for (std::size_t shard = 0; shard < count; ++shard) groups.at(1).tell(shard, "", text("!"));
    run_for(20s);
    EXPECT_EQ(shards_on(0).size(), count);
    EXPECT_TRUE(leave(2));
    ASSERT_TRUE(world.run_until([&] { return !shards_on(1).empty(); }, 5s));
    EXPECT_TRUE(leave(0));
    ASSERT_TRUE(settle());
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_EQ(state(shard), "kept!");
}

TEST_F(GroupBadInput, ABlockedLaneDelaysNoJoinAndLosesNothing) {
    options.drain_timeout = 2s;
    form(3, 1);
    start_proxy(1);
    std::shared_ptr<void> paused;
    const auto blocker =
        world[0].daemon().receive("/user/slow", [&](const Delivery& d) { paused = (*d.raw().gate)->hold(); });
    world[1].daemon().tell(world[0].address(), {.target_path = "/user/slow"});
    ASSERT_TRUE(world.run_until([&] { return paused != nullptr; }));
    for (std::size_t shard = 0; shard < count; ++shard) groups.at(1).tell(shard, "", text("late"));
    run_for(100ms);
    start(2);
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_TRUE(ask(2, shard, "", 3s));
    ASSERT_TRUE(world.run_until([&] { return !shards_on(2).empty(); }, 1s));
    paused.reset();
    ASSERT_TRUE(settle());
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_EQ(state(shard), "late");
}

TEST_F(GroupBadInput, ABlockedLaneDelaysNoHandOverOfALeaveAndLosesNothing) {
    form(2, 2);
    std::shared_ptr<void> paused;
    const auto blocker =
        world[1].daemon().receive("/user/slow", [&](const Delivery& d) { paused = (*d.raw().gate)->hold(); });
    world[0].daemon().tell(world[1].address(), {.target_path = "/user/slow"});
    ASSERT_TRUE(world.run_until([&] { return paused != nullptr; }));
    const std::size_t shard = shards_on(1).at(0);
    state(shard) = "kept";
    groups.at(0).tell(shard, "", text(" and late"));
    std::optional<result<Answer>> answer;
    groups.at(0).async_ask(shard, "", text("!"), 30s, [&](result<Answer> a) { answer = std::move(a); });
    start_leave(1);
    ASSERT_TRUE(world.run_until([&] { return answer.has_value(); }, 100ms));
    EXPECT_TRUE(*answer);
    run_for(10s);
    EXPECT_FALSE(leaves.contains(1)) << "it waits for the accepted tells in that lane";
    paused.reset();
    ASSERT_TRUE(world.run_until([&] { return leaves.contains(1); }, 5s));
    EXPECT_TRUE(leaves.at(1));
    EXPECT_EQ(state(shard), "kept and late!");
}

TEST_F(GroupBadInput, AStuckExecutorFillsOneShardsWindowAndPausesNoLane) {
    boost::asio::io_context context;
    form(2, 0);
    start_proxy(1);
    start_stuck(0, context);
    bool has_arrived = false;
    const auto other = world[0].daemon().receive("/user/other", [&](const Delivery&) { has_arrived = true; });
    const std::string message(1000, 'm');
    std::size_t queued = 0;
    for (; groups.at(1).tell(0, "", text(message)) == TellResult::Queued; ++queued)
        if (queued % 100 == 0) run_for(10ms);
    EXPECT_EQ(queued, sharding::limits::window_messages);
    EXPECT_EQ(ask(1, 0, "key", 10ms).error(), Errc::timed_out) << "it has found room in the reserve";
    EXPECT_EQ(groups.at(1).tell(1, "", text(message)), TellResult::Queued);
    world[1].daemon().tell(world[0].address(), {.target_path = "/user/other"});
    EXPECT_TRUE(world.run_until([&] { return has_arrived; }, 100ms));
    EXPECT_TRUE(drive(context, [&] { return handled == queued + 2; }));
    EXPECT_EQ(groups.at(1).tell(0, "", text(message)), TellResult::Queued);
    groups.clear();
}

TEST_F(GroupBadInput, AShardWhoseEndIsSlowBuffersMoreThanAWindow) {
    form(3, 0);
    start(0, slow_host_of(0));
    start_proxy(2);
    ASSERT_TRUE(settle());
    end_takes = 2s;
    start_leave(0);
    start(1);
    run_for(500ms);
    constexpr std::size_t messages = 3 * sharding::limits::window_messages;
    for (std::size_t i = 0; i < messages; ++i) {
        ASSERT_EQ(groups.at(2).tell(0, "", text("m")), TellResult::Queued) << i;
        if (i % 100 == 0) run_for(1ms);
    }
    ASSERT_TRUE(world.run_until([&] { return handled == messages; }));
    EXPECT_EQ(owner(0), 1U);
}

TEST_F(GroupBadInput, AnExecutorThatStopsDoesNotKeepADownedNodeForTheTimeOfALeave) {
    boost::asio::io_context context;
    const auto work = boost::asio::make_work_guard(context);
    form(2, 1);
    ShardHost host = host_of(1);
    host.executor = context.get_executor();
    start(1, host);
    EXPECT_TRUE(world.run_until([&] {
        context.poll();
        return !shards_on(1).empty();
    }));
    world[0].daemon().down(world[1].address());
    EXPECT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }, 25s));
    groups.clear();
}

TEST_F(GroupBadInput, ABeginMayAskAndDestroyItsOwnGroup) {
    form(1, 0);
    ShardHost host = host_of(0);
    host.begin = [&, begin = host.begin](const ShardStart& start) {
        begin(start);
        EXPECT_EQ(groups.at(0).token(start.shard), start.token);
        groups.clear();
    };
    start(0, host);
    run_for(2s);
    EXPECT_EQ(begins.size(), 1U);
    EXPECT_TRUE(states.empty());
}

TEST_F(GroupBadInput, AStuckExecutorFailsTheLeaveOfItsHost) {
    boost::asio::io_context context;
    form(2, 1);
    start_stuck(1, context);
    EXPECT_FALSE(leave(1));
    EXPECT_EQ(world[1].log->count("sharding.leave.incomplete"), 1U);
    groups.clear();
}

TEST_F(GroupBadInput, UnconfirmedMessagesFailTheLeaveOfTheirSender) {
    boost::asio::io_context context;
    options.drain_timeout = 2s;
    form(2, 0);
    start_proxy(1);
    start_stuck(0, context);
    EXPECT_EQ(groups.at(1).tell(0, "", text("m")), TellResult::Queued);
    EXPECT_FALSE(leave(1));
    EXPECT_EQ(metric(1, "sharding.drain.timed_out"), 1);
    EXPECT_EQ(world[1].log->count("sharding.leave.incomplete"), 1U);
    groups.clear();
}

TEST_F(GroupBadInput, AStuckExecutorLosesNoQueuedMessage) {
    boost::asio::io_context context;
    form(2, 0);
    start_proxy(1);
    start_stuck(0, context);
    const std::string message(1'000'000, 'm');
    std::size_t queued = 0;
    const auto send_for = [&](Duration time) {
        for (Duration past{}; past < time && queued < 300; past += 50ms) {
            while (queued < 300 && groups.at(1).tell(0, "", text(message)) == TellResult::Queued) ++queued;
            run_for(50ms);
        }
    };
    send_for(45s);
    EXPECT_LT(queued, 300U) << "the sender gets backpressure";
    world.run_until([&] {
        context.restart();
        context.poll();
        return handled == queued;
    });
    EXPECT_EQ(handled, queued);
    groups.clear();
}

TEST_F(GroupBadInput, EndsThatWaitForEachOtherOnTheExecutorDoNotTimeOut) {
    boost::asio::io_context context;
    options.call_timeout = 1s;
    form(2, 0);
    start(0, suspending_host_of(0, context));
    ASSERT_TRUE(drive(context, [&] { return running() == count; }));
    end_blocks_for = 400ms;
    start(1);
    start_leave(0);
    EXPECT_TRUE(drive(context, [&] { return shards_on(1).size() == count; }));
    for (std::size_t shard = 0; shard < count; ++shard)
        EXPECT_EQ(begins[shard].back().start.origin, StateOrigin::HandedOver) << shard;
    groups.clear();
}

TEST_F(GroupBadInput, SlowMessagesToOtherShardsDoNotMakeAnEndTimeOut) {
    boost::asio::io_context context;
    options.call_timeout = 1s;
    form(2, 0);
    ShardHost host = suspending_host_of(0, context);
    host.receive = [&](std::size_t, std::string_view, const Delivery&) { run_for(100ms); };
    start(0, host);
    ASSERT_TRUE(drive(context, [&] { return running() == count; }));
    start(1);
    run_for(1s); // the ends now wait for the executor
    const std::size_t staying = shards_on(0).at(0);
    for (int i = 0; i < 30; ++i) groups.at(0).tell(staying, "", text("m"));
    run_for(100ms);
    EXPECT_TRUE(drive(context, [&] { return running() == count; }));
    EXPECT_FALSE(shards_on(1).empty());
    EXPECT_EQ(metric(0, "sharding.end.failed"), 0);
    groups.clear();
}

TEST_F(GroupBadInput, AnEndThatBlocksTheExecutorTimesOut) {
    boost::asio::io_context context;
    options.call_timeout = 1s;
    options.count = 1;
    form(2, 0);
    start(0, suspending_host_of(0, context));
    ASSERT_TRUE(drive(context, [&] { return running() == 1; }));
    end_blocks_for = 1500ms;
    start(1);
    start_leave(0);
    EXPECT_TRUE(drive(context, [&] { return !shards_on(1).empty(); }));
    EXPECT_THAT(last_failure(0), HasSubstr("call_timeout"));
    groups.clear();
}

TEST_F(GroupBadInput, AFloodToOneBufferedShardDoesNotStarveTheOthersOfItsOwner) {
    boost::asio::io_context context;
    options.buffer_bytes_max = 20'000'000;
    form(2, 0);
    start_proxy(1);
    const std::string message(500'000, 'm');
    const auto flood = [&] {
        while (groups.at(1).tell(0, "", text(message)) == TellResult::Queued) {
        }
    };
    ASSERT_EQ(groups.at(1).tell(1, "", text("m")), TellResult::Queued);
    flood();
    bool has_arrived = false;
    ShardHost host = host_of(0);
    host.executor = context.get_executor();
    host.receive = [&](std::size_t shard, std::string_view, const Delivery&) {
        has_arrived = has_arrived || shard == 1;
    };
    start(0, host);
    for (int step = 0; step < 100 && !has_arrived; ++step) {
        context.restart();
        context.poll();
        run_for(100ms);
        flood();
    }
    EXPECT_TRUE(has_arrived);
    groups.clear();
}

TEST_F(GroupBadInput, AnActionThatPostsItselfDoesNotStarveMessages) {
    boost::asio::io_context context;
    form(1, 0);
    start_stuck(0, context);
    for (int i = 0; i < 10; ++i) groups.at(0).tell(0, "", text("m"));
    run_for(100ms);
    int actions = 0;
    std::function<void()> again = [&] {
        if (++actions < 1000 && handled < 10) groups.at(0).post([&] { again(); });
    };
    groups.at(0).post([&] { again(); });
    context.restart();
    context.poll();
    EXPECT_EQ(actions, 11);
    groups.clear();
}

TEST_F(GroupBadInput, ActionsBeyondTheLimitAreDroppedAndCounted) {
    form(1, 1);
    int actions = 0;
    for (int i = 0; i < 65'538; ++i) ASSERT_EQ(groups.at(0).post([&] { ++actions; }), i < 65'536);
    run_for(1s);
    EXPECT_EQ(actions, 65'536);
    EXPECT_EQ(metric(0, "sharding.actions.refused.full"), 2);
}

} // namespace
} // namespace muster::test
