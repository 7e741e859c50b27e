// SPDX-License-Identifier: Apache-2.0
/// Where the shards of a group run, what they take along, and how messages reach them.
#include "../support/short_times.hpp"
#include "group_fixture.hpp"
#include "net/worker_loops.hpp"
#include "node/messaging/asks/asks.hpp"

#include <gmock/gmock.h>
#include <muster/cluster/state/questions.hpp>

namespace muster::test {
namespace {

/// With the parameter, a host sends numbers to each of its shards while that begins and ends.
class ShardMoves : public GroupedNodes, public testing::WithParamInterface<bool> {
protected:
    void TearDown() override {
        is_sending_ = false;
        run_for(10s);
        EXPECT_EQ(streams_.empty(), !GetParam() || begins.empty());
        for (const auto& [route, stream] : streams_)
            EXPECT_TRUE(stream.handled == stream.sent ||
                        world[route.first].stopped == ShutdownReason::Downed || !groups.contains(route.first))
                << route.first << ' ' << route.second;
        GroupedNodes::TearDown();
    }
    ShardHost host_of(std::size_t node) override {
        const ShardHost plain = GroupedNodes::host_of(node);
        const auto begin = [=, this](const ShardStart& start) {
            send(node, start.shard);
            plain.begin(start);
        };
        const auto end = [=, this](std::size_t shard) {
            send(node, shard);
            return plain.end(shard);
        };
        const auto receive = [=, this](std::size_t shard, std::string_view key, const Delivery& message) {
            if (message.is_question()) return plain.receive(shard, key, message);
            EXPECT_TRUE(groups.at(node).runs(shard));
            Stream& stream = streams_.at({std::stoul(std::string{key}), shard});
            EXPECT_EQ(message.text(), std::to_string(stream.handled++));
        };
        return {.begin = begin, .end = end, .receive = receive};
    }

private:
    struct Stream {
        int sent = 0;
        int handled = 0;
    };
    void send(std::size_t node, std::size_t shard) {
        for (int i = 0; i < 50 && is_sending_ && groups.contains(node); ++i) {
            int& sent = streams_[{node, shard}].sent;
            if (groups.at(node).tell(shard, std::to_string(node), text(std::to_string(sent))) ==
                TellResult::Queued)
                ++sent;
        }
    }

    bool is_sending_ = GetParam();
    std::map<std::pair<std::size_t, std::size_t>, Stream> streams_; ///< by sender and shard
};
using ShardMessages = GroupedNodes;

TEST_P(ShardMoves, PlaceEachShardOnItsOwnerAmongTheMembersThatHostTheGroup) {
    form(4, 2);
    start_proxy(2);
    ASSERT_TRUE(settle());
    const auto view = world[0].snapshot();
    const std::vector hosts{*view.find(world[0].address()), *view.find(world[1].address())};
    for (std::size_t shard = 0; shard < count; ++shard) {
        const Member* const expected = owner_of("/shards/test/" + std::to_string(shard), hosts);
        EXPECT_EQ(world[*owner(shard)].address(), expected->address());
        EXPECT_EQ(begins[shard].front().start.origin, StateOrigin::First);
        EXPECT_EQ(groups.at(*owner(shard)).token(shard), begins[shard].back().start.token);
        EXPECT_FALSE(groups.at(2).token(shard));
    }
    EXPECT_FALSE(ShardGroup::statuses(world[2].daemon()).at(0).is_host);
    EXPECT_TRUE(ShardGroup::statuses(world[3].daemon()).empty());
}

TEST_P(ShardMoves, KeepAHostWithoutTheRoleAsAProxy) {
    form(1, 0);
    options.role = "bank";
    start(0);
    run_for(2s);
    EXPECT_FALSE(groups.at(0).status().is_host);
    EXPECT_TRUE(begins.empty());
}

TEST_P(ShardMoves, HandOverStatesThatExceedEveryQueueBeforeALeaveCompletes) {
    form(2, 2);
    const std::vector moving = shards_on(0);
    ASSERT_GE(moving.size(), 3U);
    const auto large = [](std::size_t shard) {
        return std::string(3'000'000, static_cast<char>('a' + shard));
    };
    for (const std::size_t shard : moving) state(shard) = large(shard);
    EXPECT_TRUE(leave(0));
    ASSERT_TRUE(settle());
    for (const std::size_t shard : moving) {
        EXPECT_TRUE(state(shard) == large(shard));
        EXPECT_EQ(begins[shard].back().start.origin, StateOrigin::HandedOver);
    }
    EXPECT_GE(metric(0, "sharding.moves"), static_cast<std::int64_t>(moving.size()));
    EXPECT_EQ(metric(0, "sharding.shards.running"), 0);
    EXPECT_EQ(metric(1, "sharding.shards.running"), static_cast<std::int64_t>(count));
}

TEST_P(ShardMoves, KeepAllStatesWhenTheCoordinatorAndItsSuccessorLeaveTogether) {
    form(3, 3);
    for (std::size_t shard = 0; shard < count; ++shard) state(shard) = std::to_string(shard);
    start_leave(1);
    EXPECT_TRUE(leave(0));
    ASSERT_TRUE(settle());
    EXPECT_EQ(shards_on(2).size(), count);
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_EQ(state(shard), std::to_string(shard));
}

TEST_P(ShardMoves, RestartTheShardsOfACrashedHostAsLostInAHigherEpoch) {
    form(3, 3);
    const std::vector lost = shards_on(0);
    const std::vector kept = shards_on(1);
    const std::size_t begins_of_kept = begins[kept.at(0)].size();
    const std::uint64_t epoch = groups.at(0).status().epoch;
    crash(0);
    ASSERT_TRUE(settle());
    for (const std::size_t shard : lost) {
        EXPECT_EQ(begins[shard].back().start.origin, StateOrigin::Lost);
        EXPECT_GT(begins[shard].back().start.token.epoch, epoch);
    }
    EXPECT_EQ(begins[kept.at(0)].size(), begins_of_kept);
}

class ShardOutages : public GroupedNodes {
protected:
    /// The node's records of outages, each from the last word of its code on.
    std::vector<std::string> outages(std::size_t node) {
        constexpr std::string_view front = "sharding.shards.";
        std::vector<std::string> lines;
        for (const LogRecord& record : world[node].log->records()) {
            const std::string line = record.to_line();
            if (record.code.starts_with(front)) lines.push_back(line.substr(line.find(front) + front.size()));
        }
        return lines;
    }
    static auto is_record(const std::string& kind, std::size_t shards, const std::string& part = {}) {
        return testing::AllOf(testing::StartsWith(kind + " group=test count=" + std::to_string(shards) + ' '),
                              testing::HasSubstr(part));
    }
};

TEST_F(ShardOutages, AreLoggedOnceOnEverySurvivorAfterACrash) {
    form(4, 3);
    start_proxy(3);
    ASSERT_TRUE(settle());
    const std::size_t lost = shards_on(0).size();
    const std::string victim = world[0].address().host_port();
    crash(0);
    ASSERT_TRUE(settle());
    run_for(60s);
    for (const std::size_t node : {1U, 2U, 3U}) {
        auto lines = outages(node);
        // Whether they count as stuck first depends on stable-after.
        if (!lines.empty() && lines.front().starts_with("stuck")) lines.erase(lines.begin());
        EXPECT_THAT(lines, testing::ElementsAre(is_record("lost", lost, victim),
                                                is_record("restarted", lost, "after_ms=")));
    }
}

TEST_F(ShardOutages, AreNotLoggedForGracefulChanges) {
    form(4, 3);
    start(3);
    ASSERT_TRUE(settle());
    for (const std::size_t node : {0U, 2U}) ASSERT_TRUE(leave(node));
    run_for(60s);
    for (std::size_t node = 0; node < 4; ++node) EXPECT_THAT(outages(node), testing::IsEmpty());
}

TEST_F(ShardOutages, NameAnUnreachableHostUntilItIsBack) {
    for (std::size_t node = 0; node < 3; ++node) {
        world.add_host();
        RemoteAdapterConfig config = world.config(node);
        config.daemon.cluster.seed_nodes = {world.address_of(0)};
        config.daemon.sbr.reset();
        world.start(node, std::move(config));
    }
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    for (std::size_t node = 0; node < 3; ++node) start(node);
    ASSERT_TRUE(settle());
    const std::size_t cut_off = shards_on(2).size();
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]});
    run_for(9s);
    EXPECT_THAT(outages(0), testing::IsEmpty());
    run_for(30s);
    world.heal();
    run_for(30s);
    EXPECT_THAT(outages(0), testing::ElementsAre(is_record("stuck", cut_off, world[2].address().host_port()),
                                                 is_record("resumed", cut_off)));
}

TEST_F(ShardOutages, SayThatNoMemberHostsTheGroup) {
    form(2, 0);
    start_proxy(0);
    run_for(60s);
    start(1);
    ASSERT_TRUE(settle());
    EXPECT_THAT(outages(0),
                testing::ElementsAre(is_record("stuck", count, "no member hosts this group\" shards=0-11"),
                                     is_record("resumed", count)));
}

TEST_F(ShardOutages, NameOnlyTheShardWhoseBeginKeepsFailing) {
    form(1, 0);
    ShardHost host = host_of(0);
    host.begin = [begin = host.begin](ShardStart start) {
        if (start.shard == 7) throw std::runtime_error{"no database"};
        begin(std::move(start));
    };
    start(0, std::move(host));
    run_for(120s);
    EXPECT_THAT(outages(0), testing::ElementsAre(is_record("stuck", 1, "shards=7")));
}

TEST_F(ShardMessages, ThatFailNameTheirKeyAndGroupAndAreCounted) {
    form(2, 0);
    start_proxy(0);
    EXPECT_EQ(ask(0, 3, "alice", 1s).error().subject, "key \"alice\" in shard 3 of test");
    ShardHost host = host_of(1);
    host.receive = [](std::size_t, std::string_view key, const Delivery& message) {
        if (key == "fine") message.reply({});
        if (key == "bad") message.fail("overdrawn");
    };
    start(1, std::move(host));
    ASSERT_TRUE(settle());
    const std::string place = "shard 3 of test on " + world[1].address().host_port();
    EXPECT_EQ(ask(0, 3, "bad").error().subject, "key \"bad\" in " + place);
    const Error silence = ask(0, 3, "\x1b\"" + std::string(100, 'k'), 1s).error();
    EXPECT_EQ(silence.subject, "key \"\\x1b\\x22" + std::string(62, 'k') + "\"... in " + place);
    EXPECT_EQ(silence.code, Errc::timed_out);
    EXPECT_EQ(ask(0, 3, "", 1s).error().subject, place);
    EXPECT_TRUE(ask(0, 3, "fine"));
    EXPECT_EQ(metric(0, "sharding.asks.failed"), 4);
}

TEST_P(ShardMoves, RaiseTokensAlthoughEveryParticipantHasCrashed) {
    form(3, 1);
    crash(0);
    start(1);
    ASSERT_TRUE(settle()); // the fixture compares the tokens
    EXPECT_EQ(begins[0].size(), 2U);
}

TEST_P(ShardMoves, BeginNothingElsewhereWhileACutOffHostStillRuns) {
    form(3, 3);
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]});
    world[0].daemon().down(world[2].address());
    ASSERT_TRUE(world.run_until([&] { return shards_on(0).size() + shards_on(1).size() == count; }));
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_FALSE(groups.at(2).runs(shard));
}

TEST_P(ShardMoves, IssueTokensAboveTheFloorOfAnyHost) {
    form(2, 1);
    options.token_floor = {std::uint64_t{1} << 60U, 7};
    start(1);
    ASSERT_TRUE(settle());
    EXPECT_GT(groups.at(1).token(shards_on(1).at(0)), options.token_floor);
}

TEST_P(ShardMoves, LeaveAStickyShardWhereItIsUntilItsHostLeaves) {
    options.placement = ShardPlacement::Sticky;
    options.count = 1;
    form(3, 0);
    start(2);
    ASSERT_TRUE(settle());
    start(0);
    start(1);
    ASSERT_TRUE(settle());
    EXPECT_EQ(begins[0].size(), 1U);
    EXPECT_TRUE(leave(2));
    EXPECT_EQ(world[owner(0).value()].address(), world[0].snapshot().oldest()->address());
}

TEST_P(ShardMoves, TakeTheShardsOfAGroupThatIsDestroyedAndGiveThemBackToItsSuccessor) {
    form(2, 2);
    const std::vector before = shards_on(0);
    groups.erase(0);
    EXPECT_EQ(states.size(), count - before.size()) << "the destructor ends the shards";
    start(0);
    ASSERT_TRUE(settle());
    EXPECT_EQ(shards_on(0), before);
    EXPECT_TRUE(ask(1, before.at(0)));
}

TEST_P(ShardMoves, FailTheLeaveOfTheLastHostIfAStateIsLostToTheRemainingMembers) {
    form(2, 1);
    state(0) = "balance";
    EXPECT_EQ(leave(0).error(), Errc::not_found);
    EXPECT_EQ(world[0].log->count("sharding.leave.incomplete"), 1U);
    EXPECT_TRUE(states.empty());
}

TEST_P(ShardMoves, WaitForAMemberThatIsStillJoiningWhenTheLastHostLeaves) {
    form(1, 1);
    state(0) = "balance";
    world.add_host();
    world.start(1);
    start(1);
    ASSERT_TRUE(world.run_until([&] { return world[0].snapshot().members().size() == 2; }));
    EXPECT_TRUE(leave(0));
    ASSERT_TRUE(settle());
    EXPECT_EQ(state(0), "balance");
}

TEST_P(ShardMoves, LetTheLastMemberLeaveWithoutAnError) {
    form(1, 1);
    state(0) = "balance";
    EXPECT_TRUE(leave(0));
    EXPECT_TRUE(states.empty());
}

TEST_F(ShardMessages, ArriveOnceAndInOrderThroughJoinsAndLeaves) {
    form(5, 2);
    start_proxy(4);
    std::map<std::size_t, std::string> sent;
    for (int step = 0; step < 1500; ++step) {
        if (step == 100) start(2);
        if (step == 300) start_leave(0);
        if (step == 302) start(3);
        if (step == 900) start_leave(1);
        for (std::size_t shard = 0; shard < count; ++shard) {
            const std::string message = std::to_string(step) + ' ';
            ASSERT_EQ(groups.at(4).tell(shard, "key", text(message)), TellResult::Queued);
            sent[shard] += message;
        }
        run_for(200us);
    }
    ASSERT_TRUE(settle());
    EXPECT_EQ(shards_on(2).size() + shards_on(3).size(), count);
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_TRUE(state(shard) == sent[shard]) << shard;
}

TEST_F(ShardMessages, ThatWereSentBeforeAMoveFollowTheirShard) {
    form(3, 2);
    start_proxy(2);
    ASSERT_TRUE(settle());
    const std::size_t shard = shards_on(1).at(0);
    const std::string message(1000, 'm');
    for (int i = 0; i < 4000; ++i) ASSERT_EQ(groups.at(2).tell(shard, "", text(message)), TellResult::Queued);
    EXPECT_TRUE(leave(1));
    ASSERT_TRUE(settle());
    EXPECT_EQ(state(shard).size(), 4000 * message.size());
    EXPECT_GT(metric(2, "sharding.messages.resent"), 0);
}

TEST_F(ShardMessages, ThatCouldNotFollowAMoveAreRefusedForALocalShardToo) {
    form(1, 1);
    EXPECT_EQ(groups.at(0).tell(0, "", {.manifest = "\xff"}), TellResult::NoRoute);
    EXPECT_EQ(groups.at(0).tell(0, "", {.sender_path = "/\xff"}), TellResult::NoRoute);
    EXPECT_TRUE(ask(0, 0));
    EXPECT_EQ(handled, 1U);
}

TEST(ShardOfKey, IsTheHashOfEveryRelease) {
    for (std::string key; key.size() < 300; key += static_cast<char>(key.size() * 7))
        EXPECT_EQ(sharding::shard_of_key(key, 65'521), Hasher{"muster.shard"}.add(key).finish().low % 65'521);
}

TEST_F(ShardMessages, ThatAWorkerHasGatheredAreNotOvertakenByAnotherThread) {
    workers = 1;
    form(2, 0);
    std::string arrived;
    ShardHost host = host_of(0);
    host.receive = [&](std::size_t, std::string_view, const Delivery& message) { arrived += message.text(); };
    start(0, host);
    start_proxy(1);
    ASSERT_TRUE(settle());
    worker_of(1).post([&] {
        for (const char* const message : {"a", "b", "c"}) groups.at(1).tell(0, "", text(message));
        groups.at(1).tell(1, "", text("x"));
        const net::OnWorker as_another_thread{{}};
        groups.at(1).tell(0, "", text("d"));
    });
    run_for(10ms);
    EXPECT_EQ(arrived, "axbcd");
}

TEST_F(ShardMessages, ThatAWorkerHasGatheredWaitForAFullQueueToTheOwner) {
    workers = 1;
    form(2, 1);
    start_proxy(1);
    ASSERT_TRUE(ask(1, 0));
    std::vector<std::string> sent(count);
    std::size_t queued = 0;
    worker_of(1).post([&] {
        for (;; ++queued) {
            const std::string message = std::to_string(1'000'000 + queued) + std::string(900, ' ');
            if (groups.at(1).tell(queued % count, "", text(message)) != TellResult::Queued) return;
            sent[queued % count] += message;
        }
    });
    ASSERT_TRUE(world.run_until([&] { return queued > 0 && handled == queued + 1; }, 200ms))
        << "without a probe";
    EXPECT_EQ(metric(1, "sharding.messages.refused.backlog"), 0);
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_TRUE(state(shard) == sent[shard]) << shard;
}

TEST_F(ShardMessages, OfALeavingSenderAllArriveAndLaterOnesAreRefused) {
    form(3, 3);
    start_leave(2);
    std::size_t queued = 0;
    for (; groups.at(2).tell(queued % count, "", text("m")) == TellResult::Queued; ++queued) run_for(10us);
    ASSERT_TRUE(settle());
    EXPECT_GT(queued, count);
    EXPECT_EQ(handled, queued);
    EXPECT_TRUE(leaves.at(2));
}

TEST_F(ShardMessages, ThatALeavingHostSendsToAnotherGroupDuringItsHandOverArrive) {
    form(2, 1);
    start_proxy(1);
    const auto end = [&](std::size_t shard) {
        EXPECT_EQ(groups.at(1).tell(shard, "", text("last")), TellResult::Queued);
        return std::string{};
    };
    const ShardGroupOptions other{.name = "other", .count = count};
    const auto leaving =
        ShardGroup::start(world[1].daemon(), other, {.begin = [](const ShardStart&) {}, .end = end}).value();
    const auto staying = ShardGroup::start(world[0].daemon(), other,
                                           {.begin = [](const ShardStart&) {},
                                            .end = [](std::size_t) { return std::string{}; }})
                             .value();
    ASSERT_TRUE(settle());
    const std::vector moving = leaving.status().running;
    ASSERT_FALSE(moving.empty());
    handled = 0;
    EXPECT_TRUE(leave(1));
    EXPECT_EQ(handled, moving.size());
}

TEST_F(ShardMessages, WaitForAnOwnerWithinTheBufferLimit) {
    form(2, 0);
    options.buffer_bytes_max = 10'000;
    start_proxy(1);
    std::size_t queued = 0;
    while (groups.at(1).tell(0, "", text("m")) == TellResult::Queued) ++queued;
    EXPECT_EQ(groups.at(1).tell(1, "", text("m")), TellResult::Full);
    EXPECT_EQ(ask(1, 0).error(), Errc::limit_reached);
    run_for(100ms);
    EXPECT_GT(metric(1, "sharding.buffered_bytes"), 9'000);
    start(0);
    ASSERT_TRUE(settle());
    EXPECT_EQ(state(0), std::string(queued, 'm'));
    EXPECT_EQ(metric(1, "sharding.buffered_bytes"), 0);
}

TEST_F(ShardMessages, OfOneShardLeaveRoomInTheBufferForTheOthers) {
    form(1, 0);
    options.buffer_bytes_max = 1'000'000;
    start_proxy(0);
    for (std::size_t shard = 0; shard < 4; ++shard) {
        std::size_t queued = 0;
        while (groups.at(0).tell(shard, "", text("m")) == TellResult::Queued) ++queued;
        EXPECT_GT(queued, 250U) << shard;
    }
    EXPECT_LE(groups.at(0).status().buffered_bytes, options.buffer_bytes_max);
}

TEST_F(ShardMessages, KeepTheirTextsWhenTheyAreSentAgain) {
    form(3, 0);
    ShardHost host = host_of(1);
    std::vector<std::string> seen;
    host.receive = [&](std::size_t, std::string_view key, const Delivery& message) {
        seen.push_back(std::string{key} + ' ' + std::string{message.manifest()} + ' ' +
                       std::string{message.text()} + ' ' +
                       std::string{Slice{message.trace_context()}.text()} + ' ' +
                       std::string{message.raw().sender_path.value_or("-")});
    };
    start(0);
    start_proxy(2);
    ASSERT_TRUE(settle());
    world.cut({world.hosts[2]}, {world.hosts[0]});
    groups.at(2).tell(0, "key",
                      {.manifest = "kind",
                       .payload = payload_of("body"),
                       .sender_path = "/user/x",
                       .trace_context = payload_of("trace")});
    groups.at(2).tell(0, "", {});
    start_leave(0);
    start(1, host);
    ASSERT_TRUE(world.run_until([&] { return seen.size() == 2; }, 1s)) << "without the old owner";
    EXPECT_THAT(seen, testing::ElementsAre("key kind body trace /user/x", "    -"));
}

TEST_F(ShardMessages, ArriveOnceAndInOrderThroughTwoRollingUpdates) {
    form(7, 2);
    start_proxy(6);
    std::map<std::size_t, std::string> sent;
    for (std::size_t step = 0; step < 2500; ++step) {
        // Nodes 2 and 3 replace 0 and 1, and are replaced by 4 and 5.
        const std::size_t next = 2 + step / 600;
        if (step % 600 == 100 && next < 6) start(next);
        if (step % 600 == 300 && next < 6) start_leave(next - 2);
        if (step == 1250) {
            EXPECT_GT(metric(2, "sharding.surveys") + metric(3, "sharding.surveys"), 0);
        }
        for (std::size_t shard = 0; shard < count; ++shard) {
            const std::string message = std::to_string(step) + ' ';
            ASSERT_EQ(groups.at(6).tell(shard, "key", text(message)), TellResult::Queued);
            sent[shard] += message;
        }
        run_for(200us);
    }
    ASSERT_TRUE(settle());
    EXPECT_EQ(shards_on(4).size() + shards_on(5).size(), count);
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_TRUE(state(shard) == sent[shard]) << shard;
}

TEST_F(ShardMessages, ThatExceedTheQueueToTheOwnerLeaveTheBufferInOrder) {
    form(2, 0);
    start_proxy(1);
    std::string sent;
    for (char letter = 'a'; letter <= 'l'; ++letter) {
        const std::string message(1'000'000, letter);
        ASSERT_EQ(groups.at(1).tell(0, "", text(message)), TellResult::Queued);
        sent += message;
    }
    start(0);
    ASSERT_TRUE(world.run_until([&] { return handled == 12; }));
    EXPECT_TRUE(state(0) == sent);
    EXPECT_TRUE(ask(1, 0));
}

TEST_F(ShardMessages, BufferedAsksWaitForRoomInTheQueueToTheOwner) {
    form(2, 0);
    start_proxy(1);
    const std::string message(1'000'000, 'm');
    std::vector<bool> answered;
    for (int i = 0; i < 20; ++i)
        groups.at(1).async_ask(0, "", text(message), 30s,
                               [&](const result<Answer>& answer) { answered.push_back(answer.has_value()); });
    start(0);
    ASSERT_TRUE(world.run_until([&] { return answered.size() == 20; }));
    EXPECT_EQ(answered, std::vector(20, true));
    EXPECT_EQ(handled, 20U);
}

TEST_F(ShardMessages, ABufferedAskFailsOnAFullTableOfAsksAndHoldsNoTellBack) {
    form(2, 0);
    start_proxy(1);
    const auto silent = world[0].daemon().receive("/user/silent", [](const Delivery&) {});
    run_for(1s);
    for (std::size_t i = 0; i < Asks::asks_max; ++i) {
        world[1].daemon().async_ask(world[0].address(), {.target_path = "/user/silent"}, 1h,
                                    [](const result<Answer>&) {});
        if (i % 4096 == 0) run_for(10ms);
    }
    std::optional<result<Answer>> answer;
    groups.at(1).async_ask(0, "", text(""), 1h, [&](result<Answer> a) { answer = std::move(a); });
    start(0);
    ASSERT_TRUE(settle());
    for (std::size_t shard = 0; shard < count; ++shard)
        EXPECT_EQ(groups.at(1).tell(shard, "", text("m")), TellResult::Queued);
    ASSERT_TRUE(world.run_until([&] { return answer && handled == count; }, 1s));
    EXPECT_EQ(answer->error(), Errc::limit_reached);
}

TEST_F(ShardMessages, HaveTheSameSizeLimitInTheBufferAsOnTheirWayToAnOwner) {
    constexpr std::size_t limit = std::size_t{1} << 20;
    world.add_host();
    auto config = world.config(0);
    config.transport.frame_bytes_max = limit;
    config.transport.assembly_bytes_max = 2 * limit; // tell_bytes_max is half of it
    world.start(0, config);
    start(0);
    ASSERT_EQ(groups.at(0).status().unrouted, count);
    const std::string payload(limit, 'm');
    const auto tell = [&](std::size_t bytes) {
        return groups.at(0).tell(0, "", text(std::string_view{payload}.substr(0, bytes)));
    };
    std::size_t largest = limit;
    while (tell(largest) == TellResult::TooLarge) --largest;
    const std::string trace(trace_context_bytes_max + 1, 't');
    EXPECT_EQ(groups.at(0).tell(0, "", {.trace_context = payload_of(trace)}), TellResult::TooLarge);
    std::optional<result<Answer>> answer;
    groups.at(0).async_ask(0, "", text(payload), 1h, [&](result<Answer> a) { answer = std::move(a); });
    EXPECT_LT(groups.at(0).status().buffered_bytes, 2 * largest);
    ASSERT_TRUE(settle());
    EXPECT_EQ(answer.value().error(), Errc::too_large);
    EXPECT_EQ(state(0).size(), largest);
    EXPECT_EQ(metric(0, "sharding.messages.dropped.unsendable"), 0);
    EXPECT_EQ(tell(largest + 1), TellResult::TooLarge);
}

TEST_F(ShardMessages, AsksAreAnsweredByTheOwnerOrFailWithTheCause) {
    form(3, 0);
    start_proxy(0);
    EXPECT_EQ(ask(0, 0, "key", 50ms).error(), Errc::timed_out);
    EXPECT_EQ(groups.at(0).status().buffered_bytes, 0U);
    start(2);
    EXPECT_EQ(ask(0, 0, "ada").value().payload.text(), "ada");
    EXPECT_EQ(ask(2, 0, "bob").value().payload.text(), "bob");
    crash(2);
    EXPECT_EQ(ask(0, 0).error(), Errc::reset);
}

TEST_F(ShardMessages, ABufferedAskCompletesWhenItsGroupIsDestroyed) {
    form(1, 0);
    start_proxy(0);
    std::optional<result<Answer>> answer;
    groups.at(0).async_ask(0, "", text(""), 1h, [&](result<Answer> a) { answer = std::move(a); });
    groups.clear();
    ASSERT_TRUE(world.run_until([&] { return answer.has_value(); }));
    EXPECT_EQ(answer->error(), Errc::closed);
}

TEST_F(ShardMessages, WaitAtAHostWhoseLeaseHasExpired) {
    world.add_host(), world.add_host(), world.add_host();
    for (std::size_t node = 0; node < 3; ++node) {
        auto config = without_early_verdicts(world.config(node));
        config.daemon.sbr->stable_after = 60s;
        world.start(node, config);
        start(node);
    }
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    ASSERT_TRUE(settle());
    const std::size_t shard = shards_on(2).at(0);
    const std::size_t begun = begins[shard].size();
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]});
    ASSERT_TRUE(world.run_until([&] { return !groups.at(2).runs(shard); }));
    EXPECT_FALSE(groups.at(2).status().is_suspended) << "the lease has only lapsed";
    groups.at(2).tell(shard, "", text("a"));
    ASSERT_TRUE(world.run_until([&] { return groups.at(2).status().is_suspended; }, 5s));
    groups.at(2).tell(shard, "", text("b"));
    run_for(1s);
    EXPECT_EQ(handled, 0U);
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return handled == 2; }));
    EXPECT_EQ(state(shard), "ab");
    EXPECT_EQ(begins[shard].size(), begun);
}

INSTANTIATE_TEST_SUITE_P(LocalSender, ShardMoves, testing::Bool(), testing::PrintToStringParamName{});

} // namespace
} // namespace muster::test
