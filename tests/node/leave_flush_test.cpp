// SPDX-License-Identifier: Apache-2.0
/// A leave delivers the tells that it has accepted, or says how many it has not.
#include "lane_holds.hpp"
#include "node/common/exit_deadline.hpp"
#include "node/node_internals.hpp"
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <muster/node/responder.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// The parameter turns on I/O loops. The receiver needs 5 ms for a tell.
class FlushOnLeave : public testing::TestWithParam<bool> {
protected:
    static constexpr std::size_t bystander = 0;
    static constexpr std::size_t receiver = 1;
    static constexpr std::size_t leaver = 2;

    void SetUp() override {
        options.links.delay.min = options.links.delay.max = 5ms;
        options.config.transport.io_loops = GetParam() ? 2 : 0;
    }
    void start() {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        serve();
        node(leaver)
            .on_session_ended([this](const SessionEnd& end) { unconfirmed += end.unconfirmed; })
            .detach();
        world->run_for(1s);
    }
    /// No leave waits for such a member to be reachable or removed.
    void start_with_non_voting_receiver() {
        options.seed_nodes = 1;
        options.configure = [](std::size_t index, RemoteAdapterConfig& config) {
            config.daemon.cluster.voting = index != receiver;
        };
        start();
    }
    bool run_until_receiver_is_accused() {
        return world->run_until(
            [this] { return !node(leaver).snapshot().state->unreachable_addresses().empty(); }, 5s);
    }
    /// The leaver still reaches it.
    bool break_link_of_receiver() {
        world->partition_one_way({receiver}, {bystander});
        return run_until_receiver_is_accused();
    }
    void serve() {
        const auto work = [this](const Delivery&) {
            (*world)[receiver].runtime->spend(5ms);
            ++handled;
        };
        node(receiver).receive("/user/slow", work).value().detach();
        node(receiver).receive("/user/quick", [](const Delivery&) {}).value().detach();
        slow = node(receiver).actor("/user/slow");
    }
    Node& node(std::size_t at) { return *(*world)[at].node; }
    void send(int count, std::size_t bytes = 1000) {
        const std::string body(bytes, 'x');
        for (int i = 0; i < count; ++i) node(leaver).async_tell(slow, text(body), [](const result<void>&) {});
    }
    /// Twice as fast as the receiver, beside sparse tells that may overtake.
    void stream() {
        if (!(*world)[leaver].running()) return;
        send(20);
        static_cast<void>(node(leaver).tell(node(receiver).actor("/user/quick"), text("x")));
        world->after(50ms, [this] { stream(); });
    }
    void send_own_message(const Address& to) {
        const Tell own{.target_path = "/temp/ask/service", .manifest = "muster.test"};
        world->after(1ms, [this, to, own] {
            EXPECT_EQ(NodeInternals{node(leaver)}.tell(to, own), TellResult::Queued);
        });
        world->run_for(10ms);
    }
    /// Runs the receiver's executor as if each tell took `time_per_tell`.
    void run_executor(Duration time_per_tell) {
        const int before = handled;
        executor.restart();
        executor.poll_one();
        world->after(std::max(handled - before, 1) * time_per_tell,
                     [this, time_per_tell] { run_executor(time_per_tell); });
    }
    /// The leaver queues 6 s of work for a shard on the receiver.
    void send_to_shard(std::chrono::milliseconds drain_timeout) {
        const ShardGroupOptions group{.name = "slow", .count = 1, .drain_timeout = drain_timeout};
        const auto work = [this](std::size_t, std::string_view, const Delivery&) {
            (*world)[receiver].runtime->spend(5ms);
            ++handled;
        };
        (*world)[receiver].application =
            std::make_shared<ShardGroup>(ShardGroup::start(node(receiver), group,
                                                           {.begin = [](const ShardStart&) {},
                                                            .end = [](std::size_t) { return std::string{}; },
                                                            .receive = work})
                                             .value());
        const auto proxy = std::make_shared<ShardGroup>(ShardGroup::start_proxy(node(leaver), group).value());
        (*world)[leaver].application = proxy;
        for (int i = 0; i < 1200; ++i) ASSERT_EQ(proxy->tell(0, "", text("x")), TellResult::Queued);
        ASSERT_TRUE(world->run_until([this] { return handled > 0; }, 30s));
    }
    /// The leaver keeps the receiver's asks.
    void ask_leaver(int count, std::vector<Responder>& asks) {
        node(leaver)
            .receive("/user/files", [&asks](const Delivery& ask) { asks.push_back(ask.responder()); })
            .value()
            .detach();
        for (int i = 0; i < count; ++i)
            node(receiver).async_ask(node(leaver).actor("/user/files"), {}, 60s,
                                     [this](const result<Answer>& answer) { handled += answer ? 1 : 0; });
        world->run_for(1s);
    }
    void leave() {
        const Instant began = world->now();
        node(leaver).add_shutdown_task(ShutdownPhase::ClusterExitingDone, "test",
                                       [this, began](UniqueFunction<void()> done) {
                                           stayed = world->now() - began;
                                           handled_as_member = handled;
                                           done();
                                       });
        node(leaver).async_leave(
            [this](const result<void>& left) { error = left ? "" : left.error().advice; });
        ASSERT_TRUE(world->run_until([this] { return !(*world)[leaver].running(); }, 120s));
        took = world->now() - began;
        EXPECT_TRUE((*world)[bystander].running());
    }
    void expect_number_of_unconfirmed(std::uint64_t sent) {
        EXPECT_EQ(error, std::to_string(unconfirmed) + " tells are unconfirmed");
        EXPECT_GE(unconfirmed + handled, sent);
        EXPECT_LE(unconfirmed, sent);
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    ActorAddress slow;
    int handled = 0;
    int handled_as_member = 0;
    std::uint64_t unconfirmed = 0;
    std::string error = "the leave has not ended";
    Duration stayed{};
    Duration took{};
    boost::asio::io_context executor; ///< only run_executor() runs it
    std::optional<sim::World> world;
};

TEST_P(FlushOnLeave, DeliversABacklogAndWhatTheShutdownTasksAdd) {
    start();
    send(1000);
    node(leaver).add_shutdown_task(ShutdownPhase::ClusterExiting, "more",
                                   [this](UniqueFunction<void()> done) {
                                       world->after(1s, [this, done = std::move(done)]() mutable {
                                           send(1000);
                                           done();
                                       });
                                   });
    leave();
    EXPECT_EQ(handled_as_member, 2000);
    EXPECT_EQ(error, "");
    EXPECT_LT(took, 11s);
}

TEST_P(FlushOnLeave, WaitsForNothingWithoutTells) {
    start();
    leave();
    EXPECT_LT(took, 500ms);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, DoesNotWaitForAStreamThatGoesOn) {
    start();
    send(1500);
    world->after(1s, [this] { stream(); });
    leave();
    EXPECT_GE(handled_as_member, 1500);
    EXPECT_LT(handled_as_member, 1520);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, WaitsForTellsThatWaitedForRoomButNotForThoseBehindThem) {
    options.config.transport.association_bytes_max = 500'000;
    start();
    send(1500);
    world->after(1s, [this] { stream(); });
    leave();
    EXPECT_GE(handled_as_member, 1500);
    EXPECT_LT(handled_as_member, 1520);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, TheFragmentsOfALargeTellCountAsProgress) {
    options.links.bytes_per_second = 200'000;
    start();
    send(2, 1'000'000);
    send(3);
    leave();
    EXPECT_EQ(handled_as_member, 5);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, DeliversRepliesThatWaitedForRoom) {
    options.links.bytes_per_second = 200'000;
    options.config.transport.association_bytes_max = 100'000;
    options.config.daemon.reply_timeout = 60s;
    start();
    std::vector<Responder> asks;
    ask_leaver(80, asks);
    const std::string file(20'000, 'x');
    for (Responder& ask : asks) static_cast<void>(ask.reply(text(file)));
    asks.clear();
    leave();
    EXPECT_EQ(handled_as_member, 80);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, OutlastsABrokenConnection) {
    start();
    send(2000);
    world->after(2s, [this] { world->reset_connections(leaver, receiver); });
    leave();
    EXPECT_EQ(handled_as_member, 2000);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, GivesUpAfterThreeSecondsWithoutProgress) {
    start();
    const auto holds = use_up_held_paths(world->network(), node(leaver), node(receiver));
    const MailboxOptions stuck{.executor = executor.get_executor(), .bytes_max = 100'000};
    const Registration handler = node(receiver)
                                     .receive(
                                         "/user/stuck", [](const Delivery&) {}, stuck)
                                     .value();
    slow = node(receiver).actor("/user/stuck");
    send(5000);
    leave();
    EXPECT_GE(stayed, 3s);
    EXPECT_LT(stayed, 3500ms);
    EXPECT_EQ(error, std::to_string(unconfirmed) + " tells are unconfirmed");
}

TEST_P(FlushOnLeave, WaitsForAFullMailboxThatHandlesHalfOfItsTellsWithinThreeSeconds) {
    start();
    const auto count = [this](const Delivery&) { ++handled; };
    const MailboxOptions mailbox{.executor = executor.get_executor()};
    const Registration handler = node(receiver).receive("/user/busy", count, mailbox).value();
    slow = node(receiver).actor("/user/busy");
    send(10'000, 100);
    run_executor(1300us);
    leave();
    EXPECT_EQ(error, "");
    EXPECT_TRUE(world->run_until([this] { return handled == 10'000; }, 15s));
}

TEST_P(FlushOnLeave, DeliversTellsToShardsWithinTheirDrainTimeout) {
    start();
    send_to_shard(15s);
    leave();
    EXPECT_EQ(handled_as_member, 1200);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, FailsIfTellsToShardsOutlastTheirDrainTimeout) {
    start();
    send_to_shard(1s);
    leave();
    EXPECT_TRUE(error.starts_with("an owner has not confirmed")) << error;
}

TEST_P(FlushOnLeave, OutlastsTheTimeoutOfItsPhaseWhichLimitsOnlyTasks) {
    options.config.daemon.shutdown_phase(ShutdownPhase::ClusterExiting) = {.timeout = 2s, .recover = false};
    start();
    send(2000);
    leave();
    EXPECT_EQ(handled_as_member, 2000);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, EndsBeforeTheExitDeadline) {
    start();
    send(2000);
    detail::set_exit_deadline(node(leaver), world->now() + 4s);
    leave();
    EXPECT_GE(stayed, 2s);
    EXPECT_LT(took, 4s);
    expect_number_of_unconfirmed(2000);
}

TEST_P(FlushOnLeave, SucceedsIfTheRestIsConfirmedAfterItHasGivenUp) {
    start();
    send(600);
    detail::set_exit_deadline(node(leaver), world->now() + 4s);
    leave();
    EXPECT_EQ(handled, 600);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, ReportsTheTellsToADeadMemberAndSucceeds) {
    options.nodes = 5;
    start();
    send(2000);
    world->run_for(1s);
    world->power_off(receiver);
    leave();
    EXPECT_EQ(error, "");
    EXPECT_GE(unconfirmed + handled, 2000U);
}

TEST_P(FlushOnLeave, ReportsTheTellsToAProcessThatIsReplacedAndSucceeds) {
    start();
    send(2000);
    world->after(1s, [this] { world->start(receiver); });
    leave();
    EXPECT_EQ(error, "");
    EXPECT_GE(unconfirmed + handled, 2000U);
}

TEST_P(FlushOnLeave, DoesNotWaitForADeadMemberThatIsNotRemovedYet) {
    start_with_non_voting_receiver();
    world->power_off(receiver);
    world->run_for(1s); // a shorter silence may be the gap between two heartbeats
    ASSERT_TRUE(run_until_receiver_is_accused());
    send(7);
    leave();
    EXPECT_LT(stayed, 500ms);
    EXPECT_EQ(error, "");
    EXPECT_EQ(unconfirmed, 7U);
}

TEST_P(FlushOnLeave, SucceedsIfAMemberDiesDuringTheWait) {
    start();
    send(2000);
    world->after(2s, [this] { world->power_off(receiver); });
    leave();
    EXPECT_EQ(error, "");
    EXPECT_GE(unconfirmed + handled, 2000U);
}

TEST_P(FlushOnLeave, OutlastsAPauseForWhichAMemberIsAccused) {
    start();
    send(2000);
    world->after(2s, [this] { world->pause(receiver, 2s); });
    leave();
    EXPECT_EQ(handled_as_member, 2000);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, WaitsForAMemberThatSeemedDeadWhenTheLeaveBegan) {
    start();
    world->pause(receiver, 2s);
    world->run_for(1500ms);
    send(2000);
    leave();
    EXPECT_EQ(handled_as_member, 2000);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, WaitsForAnAccusedMemberThatConsumesTells) {
    start_with_non_voting_receiver();
    ASSERT_TRUE(break_link_of_receiver());
    send(1500);
    leave();
    EXPECT_EQ(handled_as_member, 1500);
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, CountsTheTellsToAnAccusedMemberThatConsumesTells) {
    start_with_non_voting_receiver();
    ASSERT_TRUE(break_link_of_receiver());
    send(2000);
    detail::set_exit_deadline(node(leaver), world->now() + 4s);
    leave();
    expect_number_of_unconfirmed(2000);
}

TEST_P(FlushOnLeave, IgnoresTellsToAMemberThatHasLeftBefore) {
    start();
    send(2000);
    world->leave(receiver);
    ASSERT_TRUE(world->run_until([this] { return !(*world)[receiver].running() && world->agreed(); }, 30s));
    send(7);
    leave();
    EXPECT_EQ(error, "");
    EXPECT_LT(stayed, 1s);
}

TEST_P(FlushOnLeave, IgnoresRepliesToAMemberThatHasLeftMeanwhile) {
    start();
    std::vector<Responder> asks;
    ask_leaver(4, asks);
    const auto reply_late = [&](UniqueFunction<void()> done) {
        world->leave(receiver);
        world->after(1s, [&, done = std::move(done)]() mutable {
            EXPECT_FALSE((*world)[receiver].running());
            for (Responder& ask : asks) static_cast<void>(ask.reply(text("late")));
            done();
        });
    };
    node(leaver).add_shutdown_task(ShutdownPhase::ClusterShardingShutdownRegion, "reply", reply_late);
    leave();
    EXPECT_EQ(error, "");
    EXPECT_EQ(unconfirmed, 4U);
    EXPECT_LT(stayed, 1500ms);
}

TEST_P(FlushOnLeave, SucceedsIfAnAskerLeavesDuringTheWaitForItsReplies) {
    options.links.bytes_per_second = 200'000;
    start();
    std::vector<Responder> asks;
    ask_leaver(80, asks);
    const std::string file(20'000, 'x');
    for (Responder& ask : asks) static_cast<void>(ask.reply(text(file)));
    world->after(1s, [this] { world->leave(receiver); });
    leave();
    EXPECT_EQ(error, "");
    EXPECT_GT(unconfirmed, 0U);
}

TEST_P(FlushOnLeave, CountsTheRepliesToAMemberThatStays) {
    options.links.bytes_per_second = 200'000;
    start();
    std::vector<Responder> asks;
    ask_leaver(80, asks);
    const std::string file(20'000, 'x');
    for (Responder& ask : asks) static_cast<void>(ask.reply(text(file)));
    detail::set_exit_deadline(node(leaver), world->now() + 4s);
    leave();
    expect_number_of_unconfirmed(80);
}

TEST_P(FlushOnLeave, CountsTellsToANewMemberAtTheAddressOfARemovedOne) {
    options.nodes = 5;
    start();
    world->start(receiver);
    ASSERT_TRUE(world->run_until_agreed(30s));
    serve();
    send(2000);
    detail::set_exit_deadline(node(leaver), world->now() + 4s);
    leave();
    EXPECT_TRUE(error.ends_with("tells are unconfirmed")) << error;
}

TEST_P(FlushOnLeave, CountsTellsThatNeverHadAConnection) {
    start();
    slow = ActorAddress::of((*world)[world->add_node()].address, "/user/slow").value();
    send(7);
    leave();
    EXPECT_EQ(error, "7 tells are unconfirmed");
}

TEST_P(FlushOnLeave, SucceedsIfOnlyOwnMessagesNeverHadAConnection) {
    start();
    send_own_message((*world)[world->add_node()].address);
    leave();
    EXPECT_EQ(error, "");
}

TEST_P(FlushOnLeave, OwnMessagesNeitherAddToTheCountNorHideTells) {
    start();
    const Address absent = (*world)[world->add_node()].address;
    slow = ActorAddress::of(absent, "/user/slow").value();
    send_own_message(absent);
    world->run_for(70s); // that one is dropped
    send_own_message(absent);
    send(7);
    leave();
    EXPECT_EQ(error, "7 tells are unconfirmed");
}

INSTANTIATE_TEST_SUITE_P(Transports, FlushOnLeave, testing::Bool());

} // namespace
} // namespace muster::test
