// SPDX-License-Identifier: Apache-2.0
/// Mailboxes and lanes that stay full.
#include "lane_holds.hpp"
#include "mailbox/backlog_table.hpp"
#include "node_pair.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

class BacklogEntries : public testing::Test {
protected:
    using Table = detail::mail::BacklogTable;

    void sample(std::size_t bytes = 100) {
        table.add({detail::Backlog::Kind::Mailbox, "a", 1, bytes, 2}, now);
    }
    Table::Changes tick() {
        now += 1s;
        return table.tick();
    }

    Table table;
    Instant now{};
};

TEST_F(BacklogEntries, AreDueAfterFiveTicksAndThenOnceAMinute) {
    std::vector<int> due;
    std::uint64_t dropped = 0;
    for (int second = 1; second <= 130; ++second) {
        sample();
        const Table::Changes changes = tick();
        if (!changes.due.empty()) due.push_back(second);
        dropped += changes.dropped;
    }
    EXPECT_THAT(due, testing::ElementsAre(5, 65, 125));
    EXPECT_EQ(dropped, 260U);
}

TEST_F(BacklogEntries, OutlastAShortGapButNotALongOne) {
    for (const unsigned gap : {Table::gap_ticks_max + 1, Table::gap_ticks_max}) {
        for (int round = 0; round < 10; ++round) {
            sample();
            for (unsigned i = 0; i <= gap; ++i) EXPECT_TRUE(tick().cleared.empty());
        }
        EXPECT_EQ(table.lasting().size(), gap == Table::gap_ticks_max ? 1U : 0U);
    }
    EXPECT_EQ(tick().cleared.size(), 1U);
    EXPECT_TRUE(table.empty());
}

TEST_F(BacklogEntries, CountAStallOfTheProcessAsOneTick) {
    for (int i = 0; i < 2; ++i) {
        sample();
        now += 1h;
        EXPECT_TRUE(tick().due.empty());
    }
}

TEST_F(BacklogEntries, AddUpQueuesOfOneName) {
    for (unsigned i = 0; i < Table::lasting_ticks; ++i) {
        sample(100);
        sample(50);
        tick();
    }
    const detail::Backlog& sum = table.lasting().at(0)->backlog;
    EXPECT_EQ(sum.bytes, 150U);
    EXPECT_EQ(sum.messages, 2U);
    EXPECT_EQ(sum.dropped, 20U);
}

class FullQueues : public NodePair {
protected:
    /// Its executor runs only in poll().
    Registration hung_handler(MailboxOverflow overflow) {
        const MailboxOptions options{
            .executor = context->get_executor(), .tells_max = 8, .overflow = overflow};
        return node(1)
            .receive(
                path, [](const Delivery&) {}, options)
            .value();
    }
    std::string warnings(std::size_t i) {
        std::string lines;
        for (const LogRecord& record : world[i].log->records()) {
            if (record.code != "node.backlog.full") continue;
            for (const auto& [name, value] : record.fields)
                lines.append(name).append("=").append(value) += ' ';
            lines += '\n';
        }
        return lines;
    }
    void drain_for(Duration time) {
        for (Duration passed{}; passed < time; passed += 10ms) {
            poll();
            world.network.run_for(10ms);
        }
    }
};

TEST_F(FullQueues, ARejectingMailboxIsNamedWithItsDepthAndDropsUntilItHasRoom) {
    start();
    const Registration handler = hung_handler(MailboxOverflow::Reject);
    tell(0, 1, 20);
    world.network.run_for(4s);
    EXPECT_EQ(warnings(1), "");
    world.network.run_for(3s);
    EXPECT_THAT(warnings(1),
                testing::MatchesRegex("mailbox=/user/worker for_s=4 messages=8 bytes=[0-9]+ dropped=12 \n"));
    EXPECT_EQ(metric(1, "node.backlog.queues"), 1);
    EXPECT_GT(metric(1, "node.backlog.bytes"), 1600);
    EXPECT_EQ(metric(1, "node.backlog.overflow"), 12);

    drain_for(5s);
    EXPECT_EQ(metric(1, "node.backlog.queues"), 0);
    EXPECT_EQ(metric(1, "node.backlog.bytes"), 0);

    tell(0, 1, 20);
    world.network.run_for(7s);
    EXPECT_EQ(metric(1, "node.backlog.queues"), 1);
}

TEST_F(FullQueues, ABurstThatPassesIsNotReported) {
    start();
    const Registration handler = hung_handler(MailboxOverflow::Backpressure);
    tell(0, 1, 200);
    world.network.run_for(2s);
    drain_for(10s);
    EXPECT_GT(metric(1, "node.mailbox.paused"), 0);
    EXPECT_EQ(warnings(0) + warnings(1), "");
}

TEST_F(FullQueues, AMailboxWithBackpressureIsNamedWithBothEndsOfItsLane) {
    start(small_queues);
    const auto holds = use_up_held_paths(world.network, node(0), node(1));
    const Registration handler = hung_handler(MailboxOverflow::Backpressure);
    const std::string payload(kib, 'x');
    while (node(0).tell(worker(1), text(payload)) == TellResult::Queued) world.network.run_for(1ms);
    world.network.run_for(8s);
    EXPECT_THAT(warnings(1), testing::HasSubstr("mailbox=/user/worker "));
    EXPECT_THAT(warnings(1), testing::HasSubstr("lane=tells from " + world.address_of(0).host_port()));
    EXPECT_THAT(warnings(0), testing::HasSubstr("lane=tells to " + world.address_of(1).host_port()));
    EXPECT_THAT(warnings(0), testing::HasSubstr("refused=1 "));

    drain_for(8s);
    EXPECT_EQ(metric(0, "node.backlog.queues") + metric(1, "node.backlog.queues"), 0);
}

TEST_F(FullQueues, AMailboxThatEndsIsForgotten) {
    start();
    Registration handler = hung_handler(MailboxOverflow::Reject);
    tell(0, 1, 20);
    world.network.run_for(7s);
    ASSERT_EQ(metric(1, "node.backlog.queues"), 1);
    handler.end();
    world.network.run_for(5s);
    EXPECT_EQ(metric(1, "node.backlog.queues"), 0);
}

} // namespace
} // namespace muster::test
