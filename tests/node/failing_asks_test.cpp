// SPDX-License-Identifier: Apache-2.0
/// Plain asks that fail before their timeout, and how a node counts and names failed asks.
#include "../support/short_times.hpp"
#include "base/failed_asks.hpp"
#include "lane_holds.hpp"
#include "node/messaging/asks/awaited_nodes.hpp"
#include "node/node_internals.hpp"
#include "transport/sending/asks_in_frames.hpp"
#include "wire/compact_tell.hpp"
#include "world.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <muster/node/typed.hpp>
#include <muster/wire/frame.hpp>

namespace muster::test {
namespace {

struct RoutedJob {
    int size = 0;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& size;
    }
};

/// Node 0 asks, from its loop and from each of its two workers. Node 2 serves "/job", and never answers
/// "/mute".
struct UnreachableNodes : testing::Test {
    using Outcomes = std::vector<std::string>;
    static constexpr ClusterDaemonHandle::AskOptions fast{.fail_fast = true};

    UnreachableNodes() {
        for (int i = 0; i < 4; ++i) world.add_host();
        for (std::size_t i = 0; i < 3; ++i) world.start(i, config(i), nullptr);
        EXPECT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        serve(world[2]);
    }
    RemoteAdapterConfig config(std::size_t host) const {
        RemoteAdapterConfig settings = without_early_verdicts(world.config(host));
        settings.daemon.workers = 2;
        settings.daemon.sbr.value().stable_after = 40s;
        settings.transport.session_timeout = 20s;
        return settings;
    }
    /// For machine 3, whose node joins nobody.
    RemoteAdapterConfig outsider() const {
        RemoteAdapterConfig settings = config(3);
        settings.daemon.cluster.seed_nodes.clear();
        return settings;
    }
    void serve(SimNode& node) {
        const auto run = [this](const Delivery& job) {
            ++ran;
            if (job.text() == "wrong") return job.fail(application_error(1, "no"));
            job.reply(text("done"));
        };
        handlers.push_back(node.node->receive("/job", run).value());
        handlers.push_back(node.node->receive("/mute", [](const Delivery&) {}).value());
    }
    ActorAddress at(std::size_t host, std::string_view path = "/job") const {
        return ActorAddress::of(world.address_of(host), path).value();
    }
    auto recorder() {
        return [this](const auto& reply) {
            outcomes.emplace_back(reply ? std::string_view{"done"} : muster::to_string(reply.error().code));
        };
    }
    void ask(const ActorAddress& to, ClusterDaemonHandle::AskOptions options = {},
             const std::string& job = "job", std::chrono::milliseconds timeout = 10min) {
        const auto send = [this, to, options, job, timeout] {
            world[0].daemon().async_ask(to, text(job), timeout, options, recorder());
        };
        world[0].runtime->post(send);
        for (net::Runtime* const worker : world[0].daemon().workers()) worker->post(send);
    }
    Outcomes after(Duration time) {
        world.network.run_for(time);
        return std::exchange(outcomes, {});
    }
    static Outcomes thrice(const std::string& outcome) { return {outcome, outcome, outcome}; }
    void freeze_until_unreachable() {
        world[2].runtime->pause();
        ASSERT_TRUE(
            world.run_until([&] { return !world[0].snapshot().state->unreachable_addresses().empty(); }));
    }
    auto failed(const std::string& cause) {
        return world[0].runtime->metrics().value("node.asks.failed." + cause);
    }
    auto recipients() {
        return NodeInternals{world[0].daemon()}.messenger().failed_asks().read(
            world[0].runtime->monotonic_now());
    }

    Outcomes outcomes;
    int ran = 0;
    World world;
    std::vector<Registration> handlers;
};

TEST_F(UnreachableNodes, FailAWaitingAskOnlyIfItHasTheOption) {
    world[2].runtime->pause();
    ask(at(2), fast);
    ask(at(2));
    serve(world[1]);
    ask(at(1, "/mute"), fast);
    freeze_until_unreachable();
    EXPECT_EQ(after(10ms), thrice("reset"));
    EXPECT_EQ(failed("reset"), 3);

    world[2].runtime->resume();
    EXPECT_EQ(after(5s), thrice("done"));
    EXPECT_EQ(ran, 6) << "an ask that has failed with reset may run";
}

TEST_F(UnreachableNodes, AreSuspectedFirstWhichFailsOnlyTheAsksWithThatOption) {
    world.network.run_for(3s); // the heartbeats begin
    world[2].runtime->pause();
    ask(at(2), fast);
    ask(at(2), {.fail_if_suspected = true});
    EXPECT_EQ(after(60ms), thrice("reset"));
    ask(at(2), fast);
    ask(at(2), {.fail_if_suspected = true});
    EXPECT_EQ(after(10ms), thrice("unreachable"));

    world[2].runtime->resume();
    EXPECT_EQ(after(1s), Outcomes(6, "done"));
    EXPECT_EQ(ran, 9);
}

TEST(AwaitedNodes, GetPingsAtDoublingPausesWhichEachAskBeginsAnew) {
    const Address node = Address::remote("tcp", "cluster", "b", 1);
    AwaitedNodes awaited;
    auto pings_until = [&, now = Instant{}](Duration end) mutable {
        std::vector<std::int64_t> times_ms;
        for (; now < Instant{end}; now += 1ms)
            if (!awaited.tick(now).empty()) times_ms.push_back(now.time_since_epoch() / 1ms);
        return times_ms;
    };
    EXPECT_TRUE(awaited.add(node));
    EXPECT_THAT(pings_until(1s), testing::ElementsAre(20, 40, 80, 160, 320, 640));
    EXPECT_EQ(awaited.next_tick(), Instant::max());
    EXPECT_TRUE(awaited.add(node));
    EXPECT_THAT(pings_until(1050ms), testing::ElementsAre(1020, 1040));
    awaited.remove(node);
    awaited.remove(node);
    EXPECT_THAT(pings_until(2s), testing::IsEmpty());
    EXPECT_EQ(awaited.next_tick(), Instant::max());
}

TEST_F(UnreachableNodes, GetNoAskWithTheOptionUntilTheyAreBack) {
    freeze_until_unreachable();
    ask(at(2), fast);
    EXPECT_EQ(after(10ms), thrice("unreachable"));
    EXPECT_EQ(failed("unreachable"), 3);

    world[2].runtime->resume();
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    ask(at(2), fast);
    EXPECT_EQ(after(1s), thrice("done"));
    EXPECT_EQ(ran, 3);
}

TEST_F(UnreachableNodes, FailEveryFormOfAnAskWithTheOption) {
    freeze_until_unreachable();
    ClusterDaemonHandle& node = world[0].daemon();
    node.async_ask(world.address_of(2), {.target_path = "/job"}, 1min, {.fail_fast = true}, recorder());
    node.async_ask(at(2), text("job"), 1min, fast, boost::asio::deferred)(recorder());
    const auto codec = std::make_shared<wire::Codec>();
    ASSERT_TRUE(codec->add<RoutedJob>("job"));
    TypedNode{node, codec}.async_ask<RoutedJob>(at(2), RoutedJob{}, 1min, fast, recorder());
    EXPECT_EQ(after(10ms), thrice("unreachable"));
}

TEST_F(UnreachableNodes, IncludeADownMemberWithoutAReachabilityRecord) {
    ask(at(2, "/mute"), fast);
    ask(at(2, "/mute"));
    ASSERT_EQ(after(100ms), Outcomes{});

    // Otherwise the member would stop or be removed, which fails every ask.
    world[1].runtime->pause();
    world[0].daemon().down(world.address_of(2));
    ASSERT_TRUE(world.run_until([&] { return world[0].log->count("cluster.down") != 0; }, 10ms));
    world[2].runtime->pause();
    EXPECT_EQ(after(10ms), thrice("reset"));
    const DaemonSnapshot now = world[0].snapshot();
    EXPECT_TRUE(now.state->latest().has_member(world[2].unique_address()));
    EXPECT_TRUE(now.state->latest().reachability().records().empty());
}

TEST_F(UnreachableNodes, IncludeARemovedMemberUntilItsSuccessorJoins) {
    world[2].node->leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].snapshot().members().size() == 2; }));
    ask(at(2), fast);
    EXPECT_EQ(after(10ms), thrice("unreachable"));

    ASSERT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    handlers.clear();
    world[2].kill();
    serve(world.start(2, config(2)));
    ASSERT_TRUE(world.run_until([&] { return world[0].snapshot().members().size() == 3; }));
    ask(at(2), fast);
    EXPECT_EQ(after(1s), thrice("done"));
}

TEST_F(UnreachableNodes, FailAnAskAtARefusedConnectionOnlyIfItHasTheOption) {
    ask(at(3), fast);
    ask(at(3));
    EXPECT_EQ(after(100ms), thrice("refused"));
    serve(world.start(3, outsider()));
    EXPECT_EQ(after(5s), thrice("done"));
}

TEST_F(UnreachableNodes, FailAsksOfAnySizeWhenTheyAreDroppedWithoutAConnection) {
    for (const std::size_t bytes : {0U, 100'000U, 400'000U}) ask(at(3), {}, std::string(bytes, '7'));
    for (int i = 0; i < 97; ++i) ask(at(3)); // more than fail in one loop iteration
    ASSERT_TRUE(world.run_until(
        [&] { return world[0].runtime->metrics().value("transport.tells.dropped.unreachable") > 0; }));
    ask(at(3)); // before the report of the drop has reached the loops
    EXPECT_EQ(after(10ms), Outcomes(300, "unreachable"));

    serve(world.start(3, outsider()));
    EXPECT_EQ(after(10s), thrice("done"));
    EXPECT_EQ(ran, 3);
}

TEST_F(UnreachableNodes, FailAnAskWhenTheyRefuseTheHandshake) {
    RemoteAdapterConfig foreign = outsider();
    foreign.transport.cluster_name = "other";
    world.start(3, foreign);
    ask(at(3));
    EXPECT_EQ(after(1s), thrice("unreachable"));
}

TEST_F(UnreachableNodes, FailAnAskWhenTheirSessionTimesOut) {
    world[2].runtime->pause();
    ask(at(2));
    EXPECT_EQ(after(15s), Outcomes{});
    EXPECT_EQ(after(10s), thrice("reset"));
    EXPECT_EQ(world[0].snapshot().up_members().size(), 3U);
}

/// Node 2 keeps the asks to "/long" open.
struct TimedOutSessions : UnreachableNodes {
    TimedOutSessions() {
        const auto keep = [this](const Delivery& job) { jobs.push_back(job.responder()); };
        handlers.push_back(world[2].node->receive("/long", keep).value());
    }
    void cut() { world.cut({world.hosts[0]}, {world.hosts[2]}); }
    Outcomes finish_jobs() {
        EXPECT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        for (Responder& job : jobs) job.reply(text("done"));
        return after(10s);
    }

    std::vector<Responder> jobs;
};

TEST_F(TimedOutSessions, FailTheUnconfirmedAsksOfAnySizeAndNoOthers) {
    const auto ask_in_all_sizes = [this] {
        for (const std::size_t bytes : {0U, 20'000U, 400'000U})
            ask(at(2, "/long"), {}, std::string(bytes, '7'));
    };
    ask_in_all_sizes();
    ASSERT_EQ(after(1s), Outcomes{});
    cut();
    ask_in_all_sizes();
    EXPECT_EQ(after(25s), Outcomes(9, "reset"));
    world.heal();
    EXPECT_EQ(finish_jobs(), Outcomes(9, "done"));
}

TEST_F(TimedOutSessions, FailAPartlySentAsk) {
    ask(at(2, "/long"));
    ASSERT_EQ(after(1s), Outcomes{});
    cut();
    world[0].daemon().async_ask(at(2, "/long"), text(std::string(3'000'000, '7')), 10min, recorder());
    EXPECT_EQ(after(25s), Outcomes{"reset"});
    world.heal();
    EXPECT_EQ(finish_jobs(), thrice("done"));
}

TEST_F(TimedOutSessions, FailTheAsksThatThePeerHasReceivedButNotDelivered) {
    boost::asio::io_context idle;
    const MailboxOptions one_tell{.executor = idle.get_executor(), .tells_max = 1};
    const Registration stuck = world[2]
                                   .node
                                   ->receive(
                                       "/stuck", [](const Delivery&) {}, one_tell)
                                   .value();
    ask(at(2));
    ASSERT_EQ(after(1s), thrice("done"));
    const auto holds = use_up_held_paths(world.network, world[0].daemon(), world[2].daemon());

    // They are sent together, and the full mailbox pauses the lane between the two asks.
    world[0].runtime->post([this] {
        world[0].daemon().async_ask(at(2, "/long"), {}, 10min, recorder());
        for (int i = 0; i < 500; ++i) world[0].daemon().tell(at(2, "/stuck"), {});
        world[0].daemon().async_ask(at(2, "/long"), {}, 10min, recorder());
    });
    ASSERT_EQ(after(1s), Outcomes{});
    ASSERT_EQ(jobs.size(), 1U);
    cut();
    EXPECT_EQ(after(25s), Outcomes{"reset"});
    world.heal();
    EXPECT_EQ(finish_jobs(), Outcomes{"done"});
}

TEST_F(TimedOutSessions, LeaveAConfirmedAskToTheRemovalOfItsNode) {
    ask(at(2, "/long"));
    ASSERT_EQ(after(1s), Outcomes{});
    world[2].runtime->pause();
    ask(at(2));
    EXPECT_EQ(after(25s), thrice("reset"));
    EXPECT_EQ(after(60s), thrice("reset"));
    EXPECT_EQ(world[0].snapshot().members().size(), 2U);
}

using FailingAsks = UnreachableNodes;

TEST_F(FailingAsks, IncludeOneAboveALimitThatThePeerAnnouncesLater) {
    RemoteAdapterConfig modest = outsider();
    modest.transport.frame_bytes_max = modest.transport.tell_bytes_max = std::size_t{1} << 20U;
    serve(world.start(3, modest));
    ask(at(3), {}, std::string(1'200'000, 'x'));
    EXPECT_EQ(after(1s), thrice("too_large"));
    EXPECT_EQ(world[0].runtime->metrics().value("transport.tells.dropped.too_large"), 3);
}

TEST_F(FailingAsks, AreCountedByCauseAndByRecipient) {
    ask(at(2));
    ask(at(2), {}, "wrong");
    ask(at(2, "/nobody"));
    for (int i = 0; i < 2; ++i) ask(at(2, "/mute"), {}, "job", 1s);
    ask(at(2, "/temp/ask/muster/absent"));
    boost::asio::cancellation_signal hedge;
    world[0].daemon().async_ask(at(2, "/mute"), {}, 1s,
                                boost::asio::bind_cancellation_slot(hedge.slot(), recorder()));
    hedge.emit(boost::asio::cancellation_type::all);
    ASSERT_EQ(after(2s).size(), 19U);

    EXPECT_EQ(failed("application"), 3);
    EXPECT_EQ(failed("not_found"), 3) << "without the probes of a service";
    EXPECT_EQ(failed("timed_out"), 6) << "without the cancelled ask";
    const auto named = recipients();
    ASSERT_EQ(named.size(), 2U);
    EXPECT_EQ(named[0].node + named[0].path, world.address_of(2).host_port() + "/mute");
    EXPECT_EQ(named[0].recent, 6U);
    EXPECT_EQ(named[1].path, "/nobody");
}

TEST_F(FailingAsks, AreAWarningEveryTenSecondsWhileTheyLast) {
    const auto warnings = [&] {
        std::vector<std::string> lines;
        for (const LogRecord& record : world[0].log->records())
            if (record.code == "node.asks.failing" && record.level == LogLevel::Warning)
                lines.push_back(record.to_line());
        return lines;
    };
    for (int tenths = 1; tenths <= 150; ++tenths) {
        ask(at(2, "/nobody"));
        after(100ms);
        ASSERT_TRUE(tenths > 9 || warnings().empty());
    }
    EXPECT_THAT(warnings(),
                testing::ElementsAre(testing::ContainsRegex(":2551/nobody failed=3. cause=not_found"),
                                     testing::ContainsRegex("failed=(29|30). ")));
}

TEST_F(FailingAsks, NameALimitedNumberOfRecipientsForALimitedTime) {
    constexpr std::size_t named_max = muster::detail::FailedAsks::recipients_max;
    for (std::size_t i = 0; i < named_max + 50; ++i) ask(at(2, "/user/" + std::to_string(i)));
    after(1s);
    const auto crowded = recipients();
    ASSERT_EQ(crowded.size(), named_max + 1);
    EXPECT_EQ(crowded[0].node, "others");
    EXPECT_EQ(crowded[0].total, 150U);
    EXPECT_THAT(crowded[0].example, testing::HasSubstr(":2551/user/"));

    after(muster::detail::FailedAsks::kept_for);
    ask(at(2, "/later"));
    after(1s);
    const auto later = recipients();
    ASSERT_EQ(later.size(), 1U);
    EXPECT_EQ(later[0].path, "/later");
    EXPECT_EQ(later[0].total, 3U);
}

TEST(AsksInFrames, AreFoundWhereverTheFramesAreCutButNotInAPayload) {
    std::string stream;
    const Slice decoy = Slice::copy_of(payload_of("/temp/ask/5"));
    const auto append = [&](const wire::ClusterFrame& frame) {
        const Slice bytes = wire::encode_frame(frame).value();
        stream += bytes.text();
    };
    append(wire::RemoteTell{"/a", "", {}, "/temp/ask/7"});
    append(wire::RemoteTell{"/a", "", decoy, std::nullopt});
    append(wire::InternedTell{1, 2, std::nullopt, decoy});
    append(wire::RemoteTell{"/a", "", decoy, "/user/9"});
    append(wire::TracedTell{decoy, {"/a", "", decoy, "akka.tcp://a@b:1/temp/ask/18446744073709551615"}});
    const std::size_t plain_bytes = stream.size();

    using Form = wire::CompactText::Form;
    const auto append_compact = [&](const wire::CompactText& sender) {
        const wire::CompactTell tell{{Form::Question, 1, 6}, {Form::Inline, 2, 0, "ab"}, sender, {}, {}};
        std::string frame(wire::compact_frame_bytes(tell), '\0');
        wire::write_compact_head(reinterpret_cast<std::byte*>(frame.data()), tell, frame.size());
        stream += frame;
    };
    append_compact({Form::Question, 2, 8});
    append_compact({Form::Number, 3});
    append_compact({Form::Inline, 12, 0, "/temp/ask/10"});
    append(wire::TellPart{1, 24, 0, decoy});
    append(wire::TellPart{1, 24, 11, Slice::copy_of(payload_of("/temp/ask/1"))});
    append_compact({});
    append(wire::TellPart{1, 24, 22, Slice::copy_of(payload_of("23"))});
    for (std::size_t size = 1; size <= stream.size(); ++size) {
        std::vector<Slice> pieces;
        for (std::size_t first = 0; first < stream.size(); first += size)
            pieces.push_back(Slice::copy_of(payload_of(std::string_view{stream}.substr(first, size))));
        EXPECT_THAT(transport::asks_in_frames(pieces), testing::ElementsAre(7U, UINT64_MAX, 8U, 10U, 123U))
            << size;
        const auto asks_after = [&](std::size_t bytes) {
            return transport::asks_in_frames(transport::frames_ending_after(pieces, bytes));
        };
        EXPECT_THAT(asks_after(plain_bytes - 1), testing::ElementsAre(UINT64_MAX, 8U, 10U, 123U)) << size;
        EXPECT_THAT(asks_after(plain_bytes), testing::ElementsAre(8U, 10U, 123U)) << size;
    }
}

} // namespace
} // namespace muster::test
