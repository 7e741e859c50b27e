// SPDX-License-Identifier: Apache-2.0
/// Mailboxes that are behind but make progress.
#include "lane_holds.hpp"
#include "node/node_internals.hpp"
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Node 0 has the mailbox /store, which is full with 100 tells and needs 1 ms for each. A queue takes 260
/// tells, and the budget has 32 queues, as by default. Node 1 streams, and node 2 is the bystander.
class OverloadedMailbox : public testing::Test {
protected:
    static constexpr std::size_t kib = 1024;

    OverloadedMailbox() {
        options.links.delay.min = options.links.delay.max = 1ms;
        options.config.daemon.workers = 2;
        transport.association_bytes_max = 256 * kib;
        transport.retained_bytes_max = 2048 * kib;
    }
    void start() {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        node(0)
            .receive("/quick", [](const Delivery& ask) { static_cast<void>(ask.reply(text("here"))); })
            .value()
            .detach();
        store = add_mailbox("/store", 100);
        world->run_for(1s);
    }
    Node& node(std::size_t index) { return *(*world)[index].node; }
    sim::Runtime& worker(std::size_t index) { return dynamic_cast<sim::Runtime&>(*node(0).workers()[index]); }
    ActorAddress add_mailbox(const std::string& path, std::size_t tells_max) {
        const auto work = [this, &loop = worker(0)](const Delivery&) {
            loop.spend(call_time);
            ++handled;
        };
        node(0)
            .receive(
                path, work,
                {.tells_max = tells_max, .bytes_max = 128 * kib, .reserve_bytes_max = 128 * kib, .worker = 0})
            .value()
            .detach();
        return node(0).actor(path);
    }
    /// Only the test runs its executor.
    ActorAddress add_hung_mailbox() {
        const MailboxOptions mailbox{.executor = hung.get_executor(), .tells_max = 4};
        registration = node(0)
                           .receive(
                               "/hung", [this](const Delivery&) { ++handled; }, mailbox)
                           .value();
        return node(0).actor("/hung");
    }
    /// Returns how many were accepted.
    int tell(std::size_t from, const ActorAddress& to, int count = 1) {
        const int before = accepted;
        const Tell message{.payload = payload_of(body), .priority = from == priority_sender};
        for (int i = 0; i < count; ++i)
            ++(node(from).tell(to, message) == TellResult::Queued ? accepted : refused);
        return accepted - before;
    }
    void stream(std::size_t from, int tells_per_ms) {
        if (tell(from, store, tells_per_ms) != 0) accepted_at = world->now();
        longest_refusal = std::max(longest_refusal, world->now() - accepted_at);
        world->after(1ms, [this, from, tells_per_ms] { stream(from, tells_per_ms); });
    }
    void start_overloaded() {
        start();
        stream(1, 2);
        world->run_for(1s);
        ASSERT_GT(refused, 0);
    }
    bool gets_reply(std::size_t from, std::chrono::milliseconds timeout = 50ms) {
        std::optional<bool> has_reply;
        node(from).async_ask(node(0).actor("/quick"), {.priority = from == priority_sender}, timeout,
                             [&](const result<Answer>& answer) { has_reply = answer.has_value(); });
        return world->run_until([&] { return has_reply.has_value(); }, 10s) && has_reply == true;
    }
    std::string log_of(std::size_t index) {
        std::string lines;
        for (const LogRecord& record : (*world)[index].log->records()) lines += record.to_line() + '\n';
        return lines;
    }
    void begin_leave() {
        node(0).async_leave(
            [this, services = NodeInternals{node(0)}, began = world->now()](const result<void>& left) {
                leave_error = left ? "" : left.error().advice;
                leave_time = world->now() - began;
                handled_at_leave = handled;
                EXPECT_EQ(services.has_leave_failed(), !left);
            });
    }
    std::string end_of_leave() {
        EXPECT_TRUE(world->run_until([this] { return leave_error.has_value(); }, 120s));
        return leave_error.value_or("the leave has not ended");
    }

    sim::WorldOptions options{.nodes = 3, .check = false};
    TcpTransportOptions& transport = options.config.transport;
    const std::string body = std::string(1000, ' ');
    Duration call_time = 1ms;
    ActorAddress store;
    int accepted = 0;
    int refused = 0;
    int handled = 0;
    Instant accepted_at;
    Duration longest_refusal{};
    std::optional<std::string> leave_error;
    Duration leave_time{};
    int handled_at_leave = 0;
    boost::asio::io_context hung;
    Registration registration;
    std::optional<sim::World> world;
    std::optional<std::size_t> priority_sender;
};

TEST_F(OverloadedMailbox, RefusesNothingWhileItCatchesUpAfterAStall) {
    call_time = 800us;
    start();
    worker(0).spend(200ms);
    stream(1, 1);
    world->run_for(2s);
    EXPECT_EQ(refused, 0);
}

TEST_F(OverloadedMailbox, PausesAStreamOnlyBrieflyAndKeepsABoundedBacklog) {
    start_overloaded();
    world->run_for(3s);
    EXPECT_LT(longest_refusal, 100ms);
    EXPECT_LT(accepted - handled, 400);
    EXPECT_TRUE(gets_reply(1));
}

TEST_F(OverloadedMailbox, KeepsOnlyItsLimitAndItsAllowanceAheadOfASecondSenderWhileTheOverloadLasts) {
    call_time = 10ms;
    start_overloaded();
    world->run_for(1s);
    const int handled_before = handled;
    for (int step = 0; step < 100; ++step, world->run_for(100ms)) {
        ASSERT_EQ(tell(2, store), 1);
        ASSERT_LT(accepted - handled, 100 + 100 + 10) << "a whole burst has 260 tells, and the allowance 100";
    }
    EXPECT_NEAR(handled - handled_before, 1000, 1) << "the handler is never idle";
}

TEST_F(OverloadedMailbox, GivesAWorkerAQuarterOfItsProgressBesideAnEndlessStream) {
    start_overloaded();
    int queued = 0;
    worker(1).post([&] {
        for (int i = 0; i < 1000; ++i)
            node(0).async_tell(store, text(body), [&](const result<void>& told) { queued += told ? 1 : 0; });
    });
    world->run_for(10ms);
    for (int step = 0; step < 50; ++step) {
        const int before = queued;
        world->run_for(20ms);
        EXPECT_GT(queued, before);
    }
    EXPECT_NEAR(queued, 50 + 250, 20); // half a mailbox was saved up
}

TEST_F(OverloadedMailbox, ReleasesAPriorityLaneBesideAnEndlessStream) {
    transport.priority_bytes_max = transport.association_bytes_max;
    start();
    priority_sender = 2;
    stream(1, 2);
    world->run_for(1s);
    ASSERT_GT(refused, 0);
    ASSERT_EQ(tell(2, store, 90), 90);
    EXPECT_FALSE(gets_reply(2));
    EXPECT_TRUE(gets_reply(2, 150ms));

    stream(2, 2);
    world->run_for(4s);
    EXPECT_LT(accepted - handled, 2 * 400 + 260 + 100); // with the queue of that peer, and its turn
}

TEST_F(OverloadedMailbox, KeepsTheLimitOfItsReserveBesideAnEndlessStream) {
    start_overloaded();
    for (int step = 0; step < 400; ++step, world->run_for(10ms))
        for (int i = 0; i < 10; ++i, ++accepted)
            ASSERT_EQ(node(2).tell(store, {.payload = payload_of(body), .reply = true}), TellResult::Queued);
    EXPECT_LT(accepted - handled - (*world)[0].runtime->metrics().value("node.mailbox.dropped.full"), 550);
}

TEST_F(OverloadedMailbox, KeepsItsReserveForTellsWithoutALaneBesideAnEndlessStream) {
    start_overloaded();
    const Slice payload = Slice::copy_of(std::as_bytes(std::span{body}));
    for (int step = 0; step < 600; ++step, world->run_for(10ms))
        node(0).dispatcher().deliver("/store", "", payload, std::nullopt);
    EXPECT_EQ((*world)[0].runtime->metrics().value("node.mailbox.dropped.full"), 0);
}

TEST_F(OverloadedMailbox, ReleasesALaneWhoseTableIsFullBesideAnEndlessStream) {
    start_overloaded();
    const auto holds = use_up_held_paths(world->network(), node(2), node(0));

    ASSERT_EQ(tell(2, store), 1);
    world->run_for(10ms);
    const int beyond_half = accepted - handled - 50;
    EXPECT_FALSE(gets_reply(2, 50ms));
    EXPECT_TRUE(gets_reply(2, beyond_half * 1ms - 50ms));
}

TEST_F(OverloadedMailbox, ResumesASenderWhoseExcessNeverReachedIt) {
    start_overloaded();
    const UniqueAddress former{node(0).address(), Uid{1}};
    ASSERT_EQ(tell(2, store), 1);
    for (int step = 0; step < 10; ++step, world->run_for(3ms))
        tell(2, ActorAddress::of_incarnation(former, "/store").value(), 50);
    ASSERT_EQ(tell(2, store), 0);
    world->run_for(400ms);
    EXPECT_EQ(tell(2, store), 1);
}

TEST_F(OverloadedMailbox, SparesAQuietNodeWhenAnotherHasUsedUpTheBudget) {
    transport.association_bytes_max = 16384 * kib;
    start();
    store = add_hung_mailbox();
    tell(1, store, 10'000);
    world->run_for(2s);
    ASSERT_FALSE(gets_reply(1));
    for (int i = 0; i < 5; ++i) {
        tell(2, store);
        world->run_for(20ms);
        EXPECT_TRUE(gets_reply(2));
    }
}

TEST_F(OverloadedMailbox, MayBeOneOfAThousandBesideABystander) {
    start();
    std::vector<ActorAddress> slow(1000);
    for (std::size_t i = 0; i < slow.size(); ++i) slow[i] = add_mailbox("/slow/" + std::to_string(i), 2);
    for (std::size_t step = 0; step < 400; ++step, world->run_for(10ms)) {
        for (std::size_t i = 0; i < 100; ++i) tell(1, slow[(100 * step + i) % slow.size()]);
        ASSERT_TRUE(gets_reply(1)) << step;
    }
    EXPECT_GT(refused, 10'000);
    EXPECT_TRUE(world->run_until([this] { return handled == accepted; }, 10s));
}

TEST_F(OverloadedMailbox, HasItsRefusalsCountedInTheLogOfEachSender) {
    start();
    store = add_hung_mailbox();
    while (tell(2, store, 50) != 0) world->run_for(20ms);
    world->run_for(3s); // its allowance doubles, and then stays for a minute
    for (const std::size_t from : {0U, 1U}) {
        refused = 0;
        while (tell(from, store, 50) != 0) world->run_for(20ms);
        for (int second = 0; second < 8; ++second, world->run_for(1s)) tell(from, store, 3);
        world->run_for(2s);
        EXPECT_THAT(log_of(from), testing::ContainsRegex("/hung at [^\n]*refused="));
        EXPECT_EQ((*world)[from].runtime->metrics().value("node.backlog.overflow"), refused);
    }
}

TEST_F(OverloadedMailbox, HasItsRefusalsLoggedAlthoughItsPausesAreShortAndFarApart) {
    start();
    for (int pause = 0; pause < 8; ++pause, world->run_for(10s))
        while (tell(1, store, 50) != 0) world->run_for(10ms);
    EXPECT_THAT(log_of(1), testing::ContainsRegex("/store at [^\n]*refused="));
    EXPECT_EQ((*world)[1].runtime->metrics().value("node.backlog.queues"), 1); // also between the pauses
}

TEST_F(OverloadedMailbox, IsWorkedOffByALeaveWhichPausesNoOtherRecipient) {
    call_time = 75ms;
    start();
    for (int part = 0; part < 4; ++part, world->run_for(20ms)) ASSERT_EQ(tell(1, store, 50), 50);
    begin_leave();
    world->run_for(4s);
    ASSERT_EQ(tell(1, store), 1);
    world->run_for(20ms);
    EXPECT_EQ(tell(1, store), 0);
    for (int i = 0; i < 3; ++i, world->run_for(20ms)) EXPECT_EQ(tell(0, store), 1);
    EXPECT_TRUE(gets_reply(1));
    EXPECT_EQ(end_of_leave(), "");
    EXPECT_EQ(handled_at_leave, 204);
}

TEST_F(OverloadedMailbox, DoesNotProlongALeaveByAStreamThatGoesOn) {
    start_overloaded();
    begin_leave();
    EXPECT_EQ(end_of_leave(), "");
    EXPECT_LT(leave_time, 2s);
}

TEST_F(OverloadedMailbox, FailsALeaveWithTheNumberOfTellsThatItHadNoTimeFor) {
    call_time = 1s;
    start();
    ASSERT_EQ(tell(1, store, 200), 200);
    world->run_for(100ms);
    ASSERT_EQ(tell(0, store, 2), 2);
    begin_leave();
    const std::string error = end_of_leave();
    EXPECT_EQ(error, std::to_string(202 - handled_at_leave) + " confirmed tells are unhandled");
    EXPECT_THAT(log_of(0), testing::HasSubstr("node.leave.unhandled"));
}

TEST_F(OverloadedMailbox, HasTheNodesOwnTellsToABusyWorkerWorkedOffByALeave) {
    start();
    ASSERT_EQ(tell(1, store), 1);
    world->run_for(100ms);
    worker(0).spend(60s);
    ASSERT_EQ(tell(0, store, 2), 2);
    begin_leave();
    EXPECT_EQ(end_of_leave(), "");
    EXPECT_EQ(handled_at_leave, 3);
}

TEST_F(OverloadedMailbox, FailsALeaveAtTheEndOfItsBudgetIfItsExecutorHangsAndKeepsItsTells) {
    start();
    store = add_hung_mailbox();
    tell(1, store, 7);
    world->run_for(100ms);
    begin_leave();
    EXPECT_EQ(end_of_leave(), "7 confirmed tells are unhandled");
    EXPECT_GT(leave_time, 110s);
    hung.poll();
    EXPECT_EQ(handled, 7);
}

TEST_F(OverloadedMailbox, NeitherHoldsUpNorFailsALeaveByACallThatWaitsForIt) {
    start();
    const auto leave_in_call = [this](const Delivery&) {
        begin_leave();
        end_of_leave();
    };
    registration = node(0).receive("/leaver", leave_in_call, {.executor = hung.get_executor()}).value();
    tell(1, node(0).actor("/leaver"));
    world->run_for(100ms);
    hung.poll();
    EXPECT_EQ(leave_error, "");
    EXPECT_LT(leave_time, 4s);
}

} // namespace
} // namespace muster::test
