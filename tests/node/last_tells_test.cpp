// SPDX-License-Identifier: Apache-2.0
/// After a leave, a watch ends behind the leaver's tells that wait in mailboxes.
#include "node/node_internals.hpp"
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

struct LastTellsSetup {
    const char* name = "";
    std::size_t io_loops = 0;
    std::size_t workers = 0;
    bool watches_on_worker = false;
};

struct LastTellsSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> batch) override {
        for (const ReceivedTell& tell : batch) mailbox.put(Delivery::of(tell));
    }
    SinkMailbox mailbox;
};

/// Node 0 takes results, and watches a handler of the leaver.
class LastTellsInMailboxes : public testing::TestWithParam<LastTellsSetup> {
protected:
    static constexpr std::size_t bystander = 1;
    static constexpr std::size_t leaver = 2;
    static constexpr int jobs = 300;
    static constexpr const char* results = "/user/results";

    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
        node(leaver).receive("/user/child", [](const Delivery&) {}).value().detach();
        (GetParam().watches_on_worker ? worker() : *world[0].runtime).post([this] {
            kept.push_back(node(0).watch(world[leaver].node->actor("/user/child"), [this](ActorFate fate) {
                EXPECT_EQ(fate, ActorFate::NodeRemoved);
                handled_before_notice = handled;
            }));
        });
        world.run_for(500ms);
    }
    void TearDown() override { sink->mailbox = {}; }
    sim::WorldOptions options() {
        sim::WorldOptions made{.nodes = 3, .check = false};
        made.links.delay.min = made.links.delay.max = 5ms;
        made.config.transport.io_loops = GetParam().io_loops;
        made.config.daemon.workers = GetParam().workers;
        made.make_sink = [this](std::size_t) { return sink; };
        return made;
    }
    ClusterDaemonHandle& node(std::size_t at) { return world[at].daemon(); }
    sim::Runtime& worker() {
        return GetParam().workers == 0 ? *world[0].runtime
                                       : static_cast<sim::Runtime&>(*node(0).workers().front());
    }
    MailboxOptions on_executor() { return {.executor = executor.get_executor()}; }
    /// Counts the tells of the leaver.
    Dispatcher::Handler counter(Duration call = {}) {
        return [this, call](const Delivery& tell) {
            if (call != Duration{}) worker().spend(call);
            if (tell.from()->address() == world[leaver].address) ++handled;
        };
    }
    void tell(std::size_t from, int count) {
        for (int i = 0; i < count; ++i)
            ASSERT_EQ(node(from).tell(world[0].node->actor(results), text("done")), TellResult::Queued);
        world.run_for(50ms);
    }
    void leave() {
        world.leave(leaver);
        ASSERT_TRUE(world.run_until([this] { return !world[leaver].running(); }, 30s));
    }
    void expect_notice_right_after_last_tell() {
        ASSERT_TRUE(world.run_until([this] { return handled == jobs; }, 4s));
        world.run_for(50ms);
        EXPECT_EQ(handled_before_notice, jobs);
    }

    int handled = 0;
    std::optional<int> handled_before_notice;
    boost::asio::io_context executor; ///< runs only when a test polls it
    std::shared_ptr<LastTellsSink> sink = std::make_shared<LastTellsSink>();
    sim::World world{options()};
    std::vector<Registration> kept;
};

TEST_P(LastTellsInMailboxes, TheNoticeWaitsForThemButNotForTheTellsOfOthersBehindThem) {
    kept.push_back(node(0).receive(results, counter(5ms), on_worker()).value());
    for (int round = 0; round < 3; ++round) {
        tell(leaver, jobs / 3);
        tell(bystander, 20);
    }
    tell(bystander, 1000);
    leave();
    if (!GetParam().watches_on_worker) return expect_notice_right_after_last_tell();
    // A watch on a worker also waits for that worker's mailboxes.
    ASSERT_TRUE(world.run_until([this] { return handled_before_notice.has_value(); }, 7s));
    EXPECT_EQ(handled_before_notice, jobs);
}

using LastTellsOnAWorker = LastTellsInMailboxes;

TEST_P(LastTellsOnAWorker, TheNoticeFollowsTheTellsThatAHandlerHasSentOnToThatWorker) {
    const auto store = [this](const Delivery&) {
        worker().spend(10ms);
        ++handled;
    };
    const auto send_on = [this](const Delivery&) {
        EXPECT_EQ(node(0).tell(world[0].node->actor("/user/store"), text("done")), TellResult::Queued);
    };
    kept.push_back(node(0).receive("/user/store", store, on_worker()).value());
    kept.push_back(node(0).receive(results, send_on).value());
    tell(leaver, jobs);
    leave();
    expect_notice_right_after_last_tell();
}

TEST_P(LastTellsInMailboxes, TheNoticeWaitsForAnExecutor) {
    kept.push_back(node(0).receive(results, counter(), on_executor()).value());
    tell(leaver, jobs);
    tell(bystander, 1000);
    leave();
    world.run_for(1s);
    while (handled < jobs) ASSERT_EQ(executor.poll_one(), 1U);
    expect_notice_right_after_last_tell();
}

TEST_P(LastTellsInMailboxes, TheNoticeWaitsForTheMailboxesOfASinkThatPassThemOn) {
    const SinkMailbox second = node(0).dispatcher().make_mailbox("second", counter(), on_executor()).value();
    const auto pass_on = [&](const Delivery& result) {
        worker().spend(3ms);
        second.put(result);
    };
    sink->mailbox = node(0).dispatcher().make_mailbox("first", pass_on, on_worker()).value();
    tell(leaver, jobs);
    leave();
    world.run_for(2s);
    executor.poll();
    expect_notice_right_after_last_tell();
}

TEST_P(LastTellsInMailboxes, TellsThatAServicePassesOnCountForTheirOwnSenderAndNode) {
    const SinkMailbox own = node(0).dispatcher().make_mailbox("own", counter(), on_executor()).value();
    const SinkMailbox other = node(bystander)
                                  .dispatcher()
                                  .make_mailbox(
                                      "other", [](const Delivery&) {}, on_executor())
                                  .value();
    const auto put = [this](const SinkMailbox& mailbox, std::size_t at, std::size_t from) {
        const UniqueAddress sender = node(from).unique_address();
        const ReceivedTell result{.target_path = results, .from = &sender};
        mailbox.put(NodeInternals{node(at)}.delivery(result, results));
    };
    put(own, 0, bystander);
    put(other, bystander, leaver);
    for (int i = 0; i < jobs; ++i) put(own, 0, leaver);
    for (int i = 0; i < 1000; ++i) put(own, 0, bystander);
    leave();
    world.run_for(1s);
    while (handled < jobs) ASSERT_EQ(executor.poll_one(), 1U);
    expect_notice_right_after_last_tell();
}

TEST_P(LastTellsInMailboxes, AStuckMailboxWithoutThemDelaysNoNotice) {
    kept.push_back(node(0).receive(results, counter(), on_executor()).value());
    tell(leaver, jobs);
    executor.poll();
    tell(bystander, 10);
    leave();
    world.run_for(500ms);
    EXPECT_EQ(handled_before_notice, jobs);
}

TEST_P(LastTellsInMailboxes, TheEndOfTheirMailboxEndsTheWait) {
    const auto end_handler = [this](const Delivery&) { kept.back().end(); };
    kept.push_back(node(0).receive(results, end_handler, on_executor()).value());
    tell(bystander, 1);
    tell(leaver, jobs);
    leave();
    world.run_for(1s);
    EXPECT_FALSE(handled_before_notice);
    executor.poll();
    world.run_for(50ms);
    EXPECT_EQ(handled_before_notice, 0);
}

TEST_P(LastTellsInMailboxes, TheNoticeWaitsBeyondTheQuarantineForASlowMailbox) {
    kept.push_back(node(0).receive(results, counter(), on_executor()).value());
    tell(bystander, jobs);
    tell(leaver, jobs);
    leave();
    for (int second = 0; second < 2 * jobs && handled < jobs; ++second) {
        world.run_for(1s);
        ASSERT_FALSE(handled_before_notice);
        ASSERT_EQ(executor.poll_one(), 1U);
    }
    expect_notice_right_after_last_tell();
}

TEST_P(LastTellsInMailboxes, LaterTellsOfOthersDoNotProlongTheWaitForAStuckMailbox) {
    kept.push_back(node(0).receive(results, counter(), on_executor()).value());
    kept.push_back(node(0).receive("/user/busy", counter(), on_worker()).value());
    tell(leaver, jobs);
    leave();
    for (int round = 0; round < 110; ++round) {
        ASSERT_EQ(node(bystander).tell(world[0].node->actor("/user/busy"), text("more")), TellResult::Queued);
        world.run_for(100ms);
    }
    EXPECT_EQ(handled_before_notice, 0);
}

TEST_P(LastTellsInMailboxes, AStuckMailboxDelaysTheNoticeOnlyForAPeriodAndKeepsThem) {
    kept.push_back(node(0).receive(results, counter(), on_executor()).value());
    tell(leaver, jobs);
    world.leave(leaver);
    const UniqueAddress member = node(leaver).unique_address();
    ASSERT_TRUE(world.run_until([&] { return !node(0).snapshot().state->latest().has_member(member); }, 30s));
    world.run_for(4900ms);
    EXPECT_FALSE(handled_before_notice);
    world.run_for(200ms);
    EXPECT_EQ(handled_before_notice, 0);
    executor.poll();
    EXPECT_EQ(handled, jobs);
}

INSTANTIATE_TEST_SUITE_P(
    Setups, LastTellsInMailboxes,
    testing::Values(LastTellsSetup{.name = "OneLoop"}, LastTellsSetup{.name = "Worker", .workers = 1},
                    LastTellsSetup{.name = "IoLoops", .io_loops = 2, .workers = 1},
                    LastTellsSetup{.name = "WatchOnWorker", .workers = 1, .watches_on_worker = true}),
    [](const auto& setup) { return setup.param.name; });
INSTANTIATE_TEST_SUITE_P(Setups, LastTellsOnAWorker,
                         testing::Values(LastTellsSetup{
                             .name = "WatchOnWorker", .workers = 1, .watches_on_worker = true}),
                         [](const auto& setup) { return setup.param.name; });

} // namespace
} // namespace muster::test
