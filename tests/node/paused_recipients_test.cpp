// SPDX-License-Identifier: Apache-2.0
/// A slow recipient holds back only its own messages.
#include "node/node_internals.hpp"
#include "transport/teller.hpp"
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <deque>
#include <gmock/gmock.h>
#include <malloc.h>
#include <muster/sim/world.hpp>
#include <set>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Keeps its tells, and holds their recipient from the tenth on.
struct RecipientHoldingSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> batch) override {
        for (const ReceivedTell& tell : batch)
            if (++received == 10) hold = (*tell.gate)->hold_recipient_at(tell.target_path);
    }
    std::size_t received = 0;
    std::shared_ptr<void> hold;
};

/// Node 1 has the recipients. A round trip takes 10 ms.
class PausedRecipient : public testing::Test {
protected:
    static constexpr std::size_t kib = 1024;
    static constexpr std::size_t mib = 1024 * kib;

    /// Its executor runs only in catch_up(). It expects its tells in the order of their numbers.
    struct Slow {
        std::string next() const {
            std::string payload = std::to_string(sent);
            payload.resize(tell_bytes, ' ');
            return payload;
        }
        /// Below a prefix, each tell has a new one.
        std::string target() const { return path.ends_with('/') ? path + std::to_string(sent) : path; }
        std::size_t waiting_bytes() const { return (sent - handled) * tell_bytes; }

        std::string path;
        std::size_t tell_bytes = kib;
        std::size_t sent = 0;
        std::size_t handled = 0;
        std::set<std::size_t> numbers; ///< handled below a prefix, whose paths have no common order
        std::vector<Errc> completions;
        boost::asio::io_context executor;
        Registration registration;
    };

    PausedRecipient() {
        options.links.delay.min = options.links.delay.max = 5ms;
        options.config.daemon.sbr.reset();
        options.config.daemon.workers = 2;
        options.make_sink = [this](std::size_t) { return sink; };
        transport.association_bytes_max = 256 * kib;
    }
    void start() {
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        add_bystander("/quick");
    }
    ClusterDaemonHandle& node(std::size_t index) { return (*world)[index].daemon(); }
    ActorAddress at(std::string_view path) { return ActorAddress::of((*world)[1].address, path).value(); }
    std::int64_t metric(std::size_t index, std::string_view name) {
        return (*world)[index].runtime->metrics().value(name);
    }
    void add_bystander(const std::string& path) {
        node(1).receive(path, [this](const Delivery&) { ++passed; }).value().detach();
    }
    Slow& add_slow(const std::string& path,
                   MailboxOptions mailbox = {.tells_max = 8, .executor_timeout = 1h}) {
        Slow& slow = slows.emplace_back();
        slow.path = path;
        if (!mailbox.worker) mailbox.executor = slow.executor.get_executor();
        const auto handle = [&slow](const Delivery& tell) {
            const std::size_t number = std::stoul(std::string{tell.text().substr(0, 8)});
            if (slow.path.ends_with('/'))
                EXPECT_TRUE(slow.numbers.insert(number).second) << number;
            else
                EXPECT_EQ(number, slow.handled);
            ++slow.handled;
        };
        Dispatcher& handlers = node(1).dispatcher();
        slow.registration = (path.ends_with('/') ? handlers.receive_prefix(path, handle, mailbox)
                                                 : handlers.receive(path, handle, mailbox))
                                .value();
        return slow;
    }

    void as_sender(const std::function<void()>& send) {
        if (!sends_on_worker) return send();
        bool is_done = false;
        node(sender).workers().back()->post([&] {
            send();
            is_done = true;
        });
        ASSERT_TRUE(world->run_until([&] { return is_done; }, 1s));
    }
    /// Returns how many were accepted.
    std::size_t tell(Slow& slow, std::size_t count = 1) {
        const std::size_t before = slow.sent;
        as_sender([&] {
            while (slow.sent < before + count &&
                   node(sender).tell(at(slow.target()), text(slow.next())) == TellResult::Queued)
                ++slow.sent;
        });
        return slow.sent - before;
    }
    void async_tell(Slow& slow) {
        as_sender([&] {
            node(sender).async_tell(at(slow.target()), text(slow.next()), [&slow](const result<void>& told) {
                slow.completions.push_back(told ? Errc{} : told.error().code);
            });
        });
        ++slow.sent;
    }
    bool bystander_passes(std::string_view path = "/quick") {
        const std::size_t before = passed;
        as_sender([&] { EXPECT_EQ(node(sender).tell(at(path), text("")), TellResult::Queued); });
        return world->run_until([&] { return passed > before; }, 300ms);
    }
    /// Offers bursts until the recipient refuses with an empty queue. False if the bystander is held up
    /// first.
    bool fill(Slow& slow, std::size_t burst = 300) {
        for (int round = 0; round < 100; ++round) {
            const std::size_t accepted = tell(slow, burst);
            if (!bystander_passes()) return false;
            if (accepted == 0) return true;
            world->run_for(300ms);
        }
        ADD_FAILURE() << slow.path << " never refuses";
        return false;
    }
    /// With one async_tell that waits.
    Slow& start_paused() {
        start();
        Slow& slow = add_slow("/slow");
        EXPECT_TRUE(fill(slow));
        async_tell(slow);
        world->run_for(100ms);
        EXPECT_TRUE(slow.completions.empty());
        return slow;
    }
    void catch_up(Slow& slow) {
        for (int round = 0; round < 500 && slow.handled != slow.sent; ++round) {
            slow.executor.restart();
            slow.executor.poll();
            world->run_for(20ms);
        }
        EXPECT_EQ(slow.handled, slow.sent);
    }
    Errc completion_of(const Slow& slow, Duration limit) {
        EXPECT_TRUE(world->run_until([&] { return !slow.completions.empty(); }, limit));
        return slow.completions.at(0);
    }
    std::string problems() {
        std::string json;
        node(1).async_ask(at("/temp/ask/muster/activity"), {}, 1s,
                          [&](const result<Answer>& answer) { json = answer.value().payload.text(); });
        world->run_for(1s);
        return json;
    }

    std::size_t sender = 0;
    bool sends_on_worker = false;
    std::size_t passed = 0;
    std::shared_ptr<RecipientHoldingSink> sink;
    sim::WorldOptions options{.nodes = 2, .check = false};
    TcpTransportOptions& transport = options.config.transport;
    std::deque<Slow> slows;
    std::optional<sim::World> world;
};

/// The sender's node, and whether it is a worker.
class PausedRecipientOf : public PausedRecipient,
                          public testing::WithParamInterface<std::tuple<std::size_t, bool>> {
protected:
    PausedRecipientOf() { std::tie(sender, sends_on_worker) = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Senders, PausedRecipientOf,
                         testing::Combine(testing::Values(0U, 1U), testing::Bool()));

TEST_P(PausedRecipientOf, RefusesTellsAndAsksAndKeepsWaitingTellsInOrder) {
    Slow& slow = start_paused();
    EXPECT_LE(slow.waiting_bytes(), 600 * kib);
    async_tell(slow);
    EXPECT_TRUE(bystander_passes());
    Errc asked{};
    as_sender([&] {
        node(sender).async_ask(at("/slow"), {}, 1h,
                               [&](const result<Answer>& answer) { asked = answer.error().code; });
    });
    world->run_for(1ms);
    EXPECT_EQ(asked, Errc::limit_reached);

    slow.executor.poll();
    for (int attempt = 0; attempt < 200 && tell(slow) == 0; ++attempt) world->run_for(100us);
    catch_up(slow);
    EXPECT_EQ(slow.completions, std::vector<Errc>(2));
    EXPECT_EQ(tell(slow), 1U);
}

TEST_P(PausedRecipientOf, IsHeldByASinkWithOneCallAndNamedAmongTheProblems) {
    sink = std::make_shared<RecipientHoldingSink>();
    start();
    Slow& actor = slows.emplace_back();
    actor.path = "/actor";
    ASSERT_TRUE(fill(actor));
    EXPECT_EQ(sink->received, actor.sent);
    world->run_for(7s);
    EXPECT_THAT(problems(),
                testing::HasSubstr(R"("cause":"Paused recipient","weight":2,"name":"/actor from )"));

    sink->hold.reset();
    world->run_for(10ms);
    EXPECT_EQ(tell(actor), 1U);
    world->run_for(5s);
    EXPECT_EQ(problems(), R"({"problems":[]})");
}

TEST_P(PausedRecipientOf, CoversAPrefixExceptThePathsWithTheirOwnHandler) {
    start();
    Slow& slow = add_slow("/");
    ASSERT_TRUE(fill(slow));
    EXPECT_LE(slow.waiting_bytes(), 600 * kib);

    Registration later =
        node(1).dispatcher().receive_prefix("/later/", [this](const Delivery&) { ++passed; }).value();
    world->run_for(10ms);
    EXPECT_TRUE(bystander_passes("/later/a"));
    EXPECT_EQ(tell(slow), 0U);
    later.end();
    world->run_for(10ms);
    as_sender([&] { EXPECT_EQ(node(sender).tell(at("/later/a"), {}), TellResult::Full); });
    catch_up(slow);
}

TEST_P(PausedRecipientOf, HoldsTheLaneBeyondTheBudgetAndLosesNothing) {
    transport.retained_bytes_max = 128 * kib;
    start();
    while (slows.size() < 10 && fill(add_slow("/slow" + std::to_string(slows.size())), 200)) {
    }
    EXPECT_EQ(slows.size(), 3U);

    catch_up(slows.front()); // the recipient that holds the lane still hangs
    world->run_for(2s);
    EXPECT_TRUE(bystander_passes());
    for (Slow& slow : slows) catch_up(slow);
}

TEST_F(PausedRecipient, IsRefusedByEveryWayToTellAndUnderEverySpelling) {
    Slow& slow = start_paused();
    const TellRoute route = node(0).route((*world)[1].address);
    const TellRoute direct = NodeInternals{node(0)}.route((*world)[1].address);
    const ActorAddress exact = ActorAddress::of_incarnation(node(1).unique_address(), "/slow").value();
    const ActorAddress plain = at("/slow");
    for (const std::string_view path : {plain.path(), plain.text(), exact.path(), exact.text()}) {
        const std::array<Tell, 2> batch{{{.target_path = "/quick"}, {.target_path = path}}};
        EXPECT_EQ(route.tell(batch[1]), TellResult::Full);
        EXPECT_EQ(teller_for(direct)->tell(batch[1]), TellResult::Full);
        // A teller gathers only tells whose texts are interned, as those of the earlier tells are.
        const Tell known{.target_path = path, .manifest = text("").manifest};
        EXPECT_EQ(teller_for(direct)->tell(known), TellResult::Full);
        EXPECT_EQ(route.tell_batch(batch).queued, 1U);
    }
    bool has_room = false;
    route.when_room({.target_path = "/slow"}, [&] { has_room = true; }).value();
    world->run_for(1s);
    EXPECT_FALSE(has_room);
    catch_up(slow);
    EXPECT_TRUE(has_room);
}

TEST_F(PausedRecipient, FirstTakesABurstThatFitsIntoTheQueue) {
    start();
    Slow& slow = add_slow("/slow", {.bytes_max = 8 * kib}); // far from the bound in tells
    for (int part = 0; part < 10; ++part) {
        EXPECT_EQ(tell(slow, 25), 25U);
        world->run_for(50ms);
    }
    catch_up(slow);
}

TEST_F(PausedRecipient, HasEachPathPausedIfManyHandlersLieBelowItsPrefix) {
    start();
    Slow& slow = add_slow("/user/");
    for (int i = 0; i < 1100; ++i) add_bystander("/user/own" + std::to_string(i));
    slow.path = "/user/one";
    ASSERT_TRUE(fill(slow));
    EXPECT_TRUE(bystander_passes("/user/own299"));
    catch_up(slow);
}

TEST_F(PausedRecipient, KeepsLargeTellsWithoutUsingUpTheCreditOfTheLane) {
    transport.association_bytes_max = 2 * mib;
    transport.retained_bytes_max = 16 * mib;
    start();
    for (int i = 0; i < 4; ++i) {
        Slow& slow = add_slow("/slow" + std::to_string(i));
        slow.tell_bytes = mib;
        ASSERT_TRUE(fill(slow));
        EXPECT_LE(slow.waiting_bytes(), 13 * mib);
    }
    EXPECT_EQ(metric(1, "transport.credit.withheld"), 0);
    for (Slow& slow : slows) catch_up(slow);
}

TEST_F(PausedRecipient, MayBeOneOfAHundredThatHangInTurn) {
    transport.retained_bytes_max = 2 * mib; // as by default, the budget has 32 queues
    start();
    std::size_t waiting_bytes = 0;
    for (int i = 0; i < 100; ++i) {
        Slow& slow = add_slow("/slow" + std::to_string(i));
        ASSERT_TRUE(fill(slow, 50)) << i;
        async_tell(slow);
        waiting_bytes += slow.waiting_bytes();
    }
    EXPECT_LE(waiting_bytes, 8 * mib);
    for (Slow& slow : slows) catch_up(slow);
}

TEST_F(PausedRecipient, MayBeOnAWorkerThatIsStuck) {
    transport.association_bytes_max = 4 * mib;
    start();
    Slow& slow = add_slow("/slow", {.bytes_max = 1024 * mib, .worker = 0});
    slow.tell_bytes = 100 * kib;
    dynamic_cast<sim::Runtime&>(*node(1).workers().front()).spend(8s);
    ASSERT_TRUE(fill(slow));
    EXPECT_LE(slow.waiting_bytes(), 26 * mib);
    catch_up(slow);
    world->run_for(10ms);
    EXPECT_EQ(tell(slow), 1U);
}

TEST_F(PausedRecipient, StillGetsRepliesInItsWholeReserve) {
    start();
    Slow& slow = add_slow("/slow", {.bytes_max = 8 * kib, .reserve_bytes_max = 16 * kib});
    ASSERT_TRUE(fill(slow));
    for (int i = 0; i < 10; ++i, ++slow.sent) {
        const std::string payload = slow.next();
        EXPECT_EQ(node(0).tell(at("/slow"), {.payload = payload_of(payload), .reply = true}),
                  TellResult::Queued);
    }
    world->run_for(100ms);
    catch_up(slow);
}

TEST_F(PausedRecipient, DelaysNoNoticeAndGetsItsWaitingTellsBeforeOne) {
    Slow& slow = start_paused();
    Registration watched = node(0).receive("/child", [](const Delivery&) {}).value();
    bool has_notice = false;
    const Registration watch =
        node(1).watch((*world)[0].node->actor("/child"), [&](ActorFate) { has_notice = true; });
    world->run_for(100ms);
    watched.end();
    ASSERT_TRUE(world->run_until([&] { return has_notice; }, 50ms));
    EXPECT_TRUE(slow.completions.empty());
    slow.executor.poll();
    EXPECT_EQ(slow.handled, slow.sent);
    EXPECT_EQ(completion_of(slow, 50ms), Errc{});
}

TEST_F(PausedRecipient, LosesNoWaitingTellIfItResumesBesideAFullLane) {
    transport.waiting_tells_max = 4;
    Slow& slow = start_paused();
    slow.tell_bytes = 100 * kib;
    for (int i = 0; i < 3; ++i) async_tell(slow);
    Slow& other = add_slow("/other", {});
    slow.executor.poll();
    tell(other, 1000);
    for (int i = 0; i < 4; ++i) async_tell(other);
    catch_up(slow);
    EXPECT_EQ(slow.completions, std::vector<Errc>(4));
}

TEST_F(PausedRecipient, HoldsBackNoReplyToTheTellOfAnother) {
    Slow& slow = start_paused();
    const auto echo = [](const Delivery& tell) {
        tell.async_reply(text(tell.text()), 1h, [](const result<void>&) {});
    };
    const Registration handler = node(0).receive("/echo", echo).value();
    const std::string payload = slow.next();
    ++slow.sent;
    for (const ActorAddress& from : {at("/slow"), at("/quick")})
        EXPECT_EQ(node(1).tell((*world)[0].node->actor("/echo"),
                               {.payload = payload_of(payload), .sender_path = from.text()}),
                  TellResult::Queued);
    EXPECT_TRUE(world->run_until([this, before = passed] { return passed > before; }, 50ms));
    catch_up(slow);
}

TEST_F(PausedRecipient, DoesNotHoldThePriorityLaneUntilItsExcessIsHandled) {
    start();
    Slow& slow = add_slow("/slow");
    ASSERT_TRUE(fill(slow));
    const std::size_t before = passed;
    for (int i = 0; i < 5; ++i, ++slow.sent) {
        const std::string payload = slow.next();
        EXPECT_EQ(node(0).tell(at("/slow"), {.payload = payload_of(payload), .priority = true}),
                  TellResult::Queued);
        world->run_for(20ms);
        EXPECT_EQ(node(0).tell(at("/quick"), {.priority = true}), TellResult::Queued);
        world->run_for(20ms);
    }
    EXPECT_EQ(passed, before + 4);
    slow.executor.poll_one();
    world->run_for(20ms);
    EXPECT_EQ(passed, before + 5);
    EXPECT_EQ(tell(slow), 0U);
    catch_up(slow);
}

TEST_F(PausedRecipient, TakesNoMoreHeapForTinyTellsThanItsBudget) {
    transport.retained_bytes_max = 2 * mib;
    start();
    const auto heap_bytes = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; }; // 0 under a sanitizer
    const std::size_t before = heap_bytes();
    for (bool goes_on = true; goes_on && slows.size() < 20;) {
        Slow& slow = add_slow("/slow" + std::to_string(slows.size()));
        slow.tell_bytes = 8;
        goes_on = fill(slow, 10'000);
    }
    EXPECT_LT(slows.size(), 20U);
    EXPECT_LE(heap_bytes(), before + 8 * mib);
}

TEST_F(PausedRecipient, DelaysNoNoticeByTheRepliesThatWaitForIt) {
    start_paused();
    const auto reply_twice = [](const Delivery& tell) {
        for (int i = 0; i < 2; ++i) tell.async_reply(text(""), 1h, [](const result<void>&) {});
    };
    Registration watched = node(0).receive("/child", reply_twice).value();
    const ActorAddress child = (*world)[0].node->actor("/child");
    bool has_notice = false;
    const Registration watch = node(1).watch(child, [&](ActorFate) { has_notice = true; });
    EXPECT_EQ(node(1).tell(child, {.sender_path = at("/slow").text()}), TellResult::Queued);
    world->run_for(100ms);
    watched.end();
    EXPECT_TRUE(world->run_until([&] { return has_notice; }, 50ms));
}

TEST_F(PausedRecipient, DelaysNoNoticeByThePriorityTellsThatWaitForIt) {
    transport.priority_bytes_max = 64 * kib;
    start();
    Slow& slow = add_slow("/slow");
    Registration watched = node(0).receive("/child", [](const Delivery&) {}).value();
    bool has_notice = false;
    const Registration watch =
        node(1).watch((*world)[0].node->actor("/child"), [&](ActorFate) { has_notice = true; });
    const std::string payload = slow.next();
    const Tell urgent{.payload = payload_of(payload), .priority = true};
    for (int round = 0; round < 10; ++round, world->run_for(50ms))
        while (node(0).tell(at("/slow"), urgent) == TellResult::Queued) continue;
    node(0).async_tell(at("/slow"), urgent,
                       [&slow](const result<void>&) { slow.completions.emplace_back(); });
    watched.end();
    EXPECT_TRUE(world->run_until([&] { return has_notice; }, 50ms));
    EXPECT_THAT(slow.completions, testing::IsEmpty());
}

TEST_F(PausedRecipient, HasALimitOfWaitingTells) {
    transport.waiting_tells_max = 1;
    Slow& slow = start_paused();
    async_tell(slow);
    EXPECT_EQ(completion_of(slow, 1ms), Errc::limit_reached);
}

TEST_F(PausedRecipient, StaysPausedForMinutesAndAcrossAReconnectWithoutAFault) {
    Slow& slow = start_paused();
    world->run_for(150s);
    for (const LogRecord& record : (*world)[0].log->records())
        EXPECT_THAT(record.code, testing::Not(testing::StartsWith("transport.")));
    world->reset_connections(0, 1);
    world->run_for(2s);
    EXPECT_EQ(metric(0, "transport.sessions.resumed"), 1);
    EXPECT_TRUE(slow.completions.empty());
    EXPECT_EQ(tell(slow), 0U);

    world->reset_connections(0, 1); // the resume has no connection
    catch_up(slow);
}

TEST_F(PausedRecipient, ResumesAloneBeforeDuringAndAfterALossOfTheConnection) {
    start();
    for (int i = 0; i < 5; ++i) {
        Slow& slow = add_slow("/slow" + std::to_string(i));
        slow.tell_bytes = 16 * kib; // a stalled mailbox raises its bound in tells, but not that in bytes
        ASSERT_TRUE(fill(slow));
        async_tell(slow);
    }
    const auto expect_resumed = [&](std::size_t count) {
        world->run_for(2s);
        for (std::size_t i = 0; i < slows.size(); ++i) {
            EXPECT_EQ(slows[i].completions, std::vector<Errc>(i < count ? 1 : 0)) << i << " of " << count;
            EXPECT_EQ(tell(slows[i]), i < count ? 1U : 0U) << i << " of " << count;
        }
    };
    catch_up(slows[0]);
    expect_resumed(1);

    slows[1].executor.poll();
    world->run_for(1ms); // the change of its rule is under way
    world->reset_connections(0, 1);
    slows[2].executor.poll();
    expect_resumed(3);
    EXPECT_EQ(metric(0, "transport.sessions.resumed"), 1);

    catch_up(slows[3]);
    expect_resumed(4);
    for (Slow& slow : slows) catch_up(slow);
}

TEST_F(PausedRecipient, ResumesWhenItsRegistrationEnds) {
    Slow& slow = start_paused();
    slow.registration.end();
    EXPECT_EQ(completion_of(slow, 10ms), Errc{});
}

TEST_F(PausedRecipient, ResumesAfterTheExecutorTimeout) {
    start();
    Slow& slow = add_slow("/slow", {.tells_max = 8, .executor_timeout = 3s});
    ASSERT_TRUE(fill(slow));
    async_tell(slow);
    EXPECT_EQ(completion_of(slow, 6s), Errc{});
    world->run_for(100ms);
    EXPECT_EQ(metric(1, "node.mailbox.dropped.executor_stopped"), 1);
}

TEST_F(PausedRecipient, ResumesWhenItsNodeRestarts) {
    Slow& slow = start_paused();
    world->start(1);
    completion_of(slow, 5s);
    world->run_for(5s);
    EXPECT_EQ(tell(slow), 1U);
}

TEST_F(PausedRecipient, IsPausedAgainAtARestartedSender) {
    Slow& slow = start_paused();
    world->start(0);
    ASSERT_TRUE(world->run_until_agreed(60s));
    EXPECT_TRUE(bystander_passes());
    world->run_for(20ms);
    EXPECT_EQ(tell(slow), 0U);
}

TEST_F(PausedRecipient, IsPausedAgainInTheSessionThatFollowsALostOne) {
    transport.session_timeout = 3s;
    Slow& slow = start_paused();
    world->partition({0});
    EXPECT_NE(completion_of(slow, 10s), Errc{});
    --slow.sent;
    world->heal();
    ASSERT_TRUE(world->run_until_agreed(60s));
    EXPECT_TRUE(bystander_passes());
    world->run_for(20ms);
    EXPECT_EQ(tell(slow), 0U);
    catch_up(slow);
    EXPECT_EQ(tell(slow), 1U);
}

TEST_F(PausedRecipient, FailsItsWaitingTellsWhenItsNodeIsUnreachable) {
    const Slow& slow = start_paused();
    world->crash(1);
    EXPECT_EQ(completion_of(slow, 50s), Errc::unreachable);
    EXPECT_EQ(metric(0, "transport.tells.refused.unreachable"), 1);
}

TEST_F(PausedRecipient, FailsItsWaitingTellsWhenItsNodeLeaves) {
    const Slow& slow = start_paused();
    world->leave(1);
    EXPECT_EQ(completion_of(slow, 120s), Errc::not_found) << "its executor hangs through the first round";
}

TEST_F(PausedRecipient, GetsTheWaitingTellsOfASenderThatFlushesOnLeave) {
    Slow& slow = start_paused();
    world->leave(0);
    EXPECT_TRUE(world->run_until([&] { return !(*world)[0].running(); }, 2500ms));
    EXPECT_EQ(completion_of(slow, 1ms), Errc{});
    catch_up(slow);
}

TEST_F(PausedRecipient, GetsTheLocalTellsOfAWorkerAfterTheCallbackOfOneHasThrown) {
    sender = 1;
    sends_on_worker = true;
    start();
    Slow& slow = add_slow("/slow");
    ASSERT_TRUE(fill(slow));
    bool has_thrown = false;
    as_sender([&] {
        const std::string payload = slow.next();
        const Tell waiting{.target_path = slow.path, .payload = payload_of(payload)};
        NodeInternals{node(1)}.messenger().tell_when_room((*world)[1].address, waiting,
                                                          [&](const result<void>&) {
                                                              has_thrown = true;
                                                              throw std::domain_error{"from the callback"};
                                                          });
    });
    ++slow.sent;
    ASSERT_FALSE(has_thrown);
    try {
        catch_up(slow);
    } catch (const std::domain_error&) {
        catch_up(slow);
    }
    ASSERT_TRUE(has_thrown);

    ASSERT_TRUE(fill(slow));
    async_tell(slow);
    catch_up(slow);
    EXPECT_EQ(slow.completions, std::vector<Errc>(1));
}

} // namespace
} // namespace muster::test
