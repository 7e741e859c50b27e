// SPDX-License-Identifier: Apache-2.0
/// What an actor system with its own mailboxes needs: watches, the reply lane, room, and incarnations.
#include "base/split_mix64.hpp"
#include "node_pair.hpp"
#include "transport/teller.hpp"

namespace muster::test {
namespace {

using Texts = std::vector<std::string>;

/// Records tells as "PATH TEXT", and pauses the lane of each while it `pauses`.
struct FrameworkSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> batch) override {
        for (const ReceivedTell& tell : batch) {
            const Delivery delivery = Delivery::of(tell);
            tells.push_back(std::string{tell.target_path} + ' ' + std::string{delivery.text().substr(0, 16)});
            if (pauses) holds.push_back((*tell.gate)->hold());
            if (delivery.sender().uid()) delivery.reply(text("back"));
        }
    }
    std::shared_ptr<ActorLife> life_of(std::string_view path) override {
        if (path == "/throws") throw std::runtime_error{"no registry"};
        const auto found = lives.find(path);
        return found == lives.end() ? nullptr : found->second;
    }
    ActorLife& spawn(const std::string& path) { return *(lives[path] = std::make_shared<ActorLife>()); }
    void resume() {
        pauses = false;
        holds.clear();
    }

    Texts tells;
    bool pauses = false;
    std::vector<std::shared_ptr<void>> holds;
    std::map<std::string, std::shared_ptr<ActorLife>, std::less<>> lives;
};

class Sinks : public NodePair {
public:
    using Notices = std::vector<std::pair<ActorFate, std::string>>;

    /// Node 0 is the only seed.
    void start_sinks(std::size_t workers = 0, std::size_t count = 2) {
        for (std::size_t i = 0; i < count; ++i) world.add_host();
        for (std::size_t i = 0; i < count; ++i) start_sink(i, workers);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    void start_sink(std::size_t host, std::size_t workers = 0) {
        RemoteAdapterConfig config = world.config(host);
        config.daemon.cluster.seed_nodes.resize(1);
        config.daemon.sbr.reset();
        config.daemon.workers = workers;
        small_queues(config);
        sinks.push_back(std::make_shared<FrameworkSink>());
        world.start(host, config, sinks.back());
    }
    /// Node 2 replaces node 1 at its address.
    void restart() {
        world[1].kill();
        start_sink(1);
        ASSERT_TRUE(world.run_until([&] { return world.agree({&world[0], &world[2]}); }));
    }
    ActorAddress actor(std::size_t at, std::string_view name) { return world[at].node->actor(name); }
    ActorAddress incarnation(std::size_t at, std::string_view name = path) {
        return ActorAddress::of_incarnation(world[at].unique_address(), name).value();
    }
    void watch(const ActorAddress& target, std::size_t from = 0) {
        const auto record = [this](ActorFate fate, std::string_view why) { notices.emplace_back(fate, why); };
        node(from).watch(target, record).detach();
        settle();
    }
    void settle() { world.network.run_for(1s); }
    /// Sends `tell` to node 1 until its queue stays full. Returns how often it was accepted.
    std::size_t fill(const TellRoute& route, const Tell& tell) {
        sinks[1]->pauses = true;
        std::size_t accepted = 0;
        for (std::size_t before = 1; std::exchange(before, accepted) != accepted; settle())
            while (route.tell(tell) == TellResult::Queued) ++accepted;
        return accepted;
    }
    void on_worker_of(std::size_t at, UniqueFunction<void()> action) {
        node(at).workers().front()->post(std::move(action));
        settle();
    }
    Tell bulk() const { return {.target_path = path, .payload = payload_of(bulk_payload)}; }

    std::vector<std::shared_ptr<FrameworkSink>> sinks;
    Notices notices;
    std::string bulk_payload = std::string(kib, 'x');
    int rooms = 0;
};

// --- watches

TEST_F(Sinks, EveryWatcherGetsTheExitReasonOnce) {
    start_sinks();
    ActorLife& life = sinks[1]->spawn(path);
    watch(worker(1));
    watch(incarnation(1));
    watch(worker(1), 1);
    EXPECT_EQ(notices, Notices{});
    const std::string reason{"bad\0\xff", 5};
    EXPECT_TRUE(life.end(reason));
    EXPECT_TRUE(life.end("another"));
    world.network.run_for(12s);
    EXPECT_EQ(notices, Notices(3, {ActorFate::Ended, reason}));
    EXPECT_EQ(metric(0, "node.watches") + metric(1, "node.watches"), 0);
}

TEST_F(Sinks, AWatchAfterTheEndGetsTheReasonWhileTheSinkKeepsTheLife) {
    start_sinks();
    EXPECT_TRUE(sinks[1]->spawn(path).end("early"));
    watch(worker(1));
    sinks[1]->lives.clear();
    watch(worker(1));
    EXPECT_EQ(notices, (Notices{{ActorFate::Ended, "early"}, {ActorFate::NoHandler, ""}}));
}

TEST_F(Sinks, ADestroyedLifeAndAnOversizedReasonEndWithoutAReason) {
    start_sinks();
    const std::string largest(ActorLife::reason_bytes_max, 'r');
    for (const char* name : {"/destroyed", "/oversized", "/largest"}) {
        sinks[1]->spawn(name);
        watch(actor(1, name));
    }
    sinks[1]->lives.erase("/destroyed");
    EXPECT_EQ(sinks[1]->lives["/oversized"]->end(largest + 'r').error(), Errc::too_large);
    EXPECT_TRUE(sinks[1]->lives["/largest"]->end(largest));
    settle();
    EXPECT_EQ(notices,
              (Notices{{ActorFate::Ended, ""}, {ActorFate::Ended, ""}, {ActorFate::Ended, largest}}));
}

TEST_F(Sinks, AHandlerComesBeforeTheSinkAndAnExceptionMeansNoActor) {
    start_sinks();
    sinks[1]->spawn(path);
    auto handler = node(1).receive(path, [](const Delivery&) {}).value();
    watch(worker(1));
    handler.end();
    watch(actor(1, "/throws"));
    EXPECT_EQ(notices, (Notices{{ActorFate::Ended, ""}, {ActorFate::NoHandler, ""}}));
    EXPECT_EQ(metric(1, "node.subscribers.threw"), 1);
}

TEST_F(Sinks, AReasonThatIsLostWithItsSessionIsRepeated) {
    start_sinks();
    ActorLife& life = sinks[1]->spawn(path);
    watch(worker(1));
    cut(0, 1);
    EXPECT_TRUE(life.end("lost once"));
    ASSERT_TRUE(world.run_until([&] { return metric(1, "transport.sessions.own_tells_dropped") > 0; }, 90s));
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return !notices.empty(); }));
    EXPECT_EQ(notices, (Notices{{ActorFate::Ended, "lost once"}}));
}

TEST_F(Sinks, TheNoticeFollowsTheTellsThatAWorkerHasGathered) {
    start_sinks(1);
    ActorLife& life = sinks[1]->spawn(path);
    Texts before_notice;
    Registration watching;
    on_worker_of(0, [&] {
        watching = node(0).watch(worker(1), [&](ActorFate fate, std::string_view reason) {
            before_notice = sinks[0]->tells;
            notices.emplace_back(fate, reason);
        });
    });
    on_worker_of(1, [&] {
        EXPECT_EQ(node(1).tell(worker(0), text("last")), TellResult::Queued);
        EXPECT_TRUE(life.end("done"));
    });
    EXPECT_EQ(notices, (Notices{{ActorFate::Ended, "done"}}));
    EXPECT_EQ(before_notice, Texts{"/user/worker last"});
}

TEST_F(Sinks, ALifeMayOutliveItsNode) {
    start_sinks();
    ActorLife& life = sinks[1]->spawn(path);
    watch(worker(1));
    restart();
    EXPECT_TRUE(life.end("too late"));
    settle();
    EXPECT_EQ(notices, (Notices{{ActorFate::NodeRemoved, ""}}));
}

// --- the reply lane

TEST_F(Sinks, RepliesPassAPausedLaneAndCannotBePaused) {
    start_sinks();
    const TellRoute route = node(0).route(world.address_of(1));
    fill(route, bulk());
    sinks[1]->tells.clear();
    const auto reply = [](std::string_view said) {
        return Tell{.target_path = path, .payload = payload_of(said), .reply = true};
    };
    const std::array batch{reply("batch")};
    EXPECT_EQ(node(0).tell(worker(1), reply("tell")), TellResult::Queued);
    settle();
    EXPECT_EQ(route.tell_batch(batch).queued, 1U);
    EXPECT_EQ(teller_for(route)->tell(reply("teller")), TellResult::Queued);
    settle();
    EXPECT_EQ(sinks[1]->tells, (Texts{"/user/worker tell", "/user/worker batch", "/user/worker teller"}));
}

TEST_F(Sinks, AFullMailboxRejectsRepliesBeyondItsReserveAndHoldsUpNoAsk) {
    start_sinks();
    const MailboxOptions options{
        .executor = context->get_executor(), .bytes_max = 4 * kib, .reserve_bytes_max = 4 * kib};
    const auto stuck = node(0)
                           .receive(
                               path, [](const Delivery&) {}, options)
                           .value();
    const auto echo = node(1).receive(path, [](const Delivery& ask) { ask.reply(text("!")); }).value();
    Tell reply = bulk();
    reply.reply = true;
    for (int i = 0; i < 100; ++i) ASSERT_EQ(node(1).tell(worker(0), reply), TellResult::Queued);
    ask(0, 1);
    ASSERT_TRUE(wait_for(asks, 1, 1s));
    EXPECT_EQ(asks.succeeded, 1U);
    EXPECT_GE(metric(0, "node.mailbox.dropped.full"), 90);
    EXPECT_EQ(metric(0, "node.mailbox.paused"), 0);
}

// --- room

TEST_F(Sinks, ARouteReportsRoomOnceWhenTheRefusedTellFits) {
    start_sinks();
    const TellRoute route = node(0).route(world.address_of(1));
    for (const std::size_t bytes : {kib, 200 * kib, 2 * mib}) {
        bulk_payload.assign(bytes, 'x');
        sinks[1]->tells.clear();
        rooms = 0;
        const std::size_t accepted = fill(route, bulk());
        const auto retry = [&] {
            ++rooms;
            EXPECT_EQ(route.tell(bulk()), TellResult::Queued) << bytes;
        };
        ASSERT_TRUE(route.when_room(bulk(), retry));
        settle();
        EXPECT_EQ(rooms, 0) << bytes;
        sinks[1]->resume();
        world.network.run_for(5s);
        EXPECT_EQ(rooms, 1) << bytes;
        EXPECT_EQ(sinks[1]->tells.size(), accepted + 1) << bytes;
    }
}

TEST_F(Sinks, RoomIsReportedPerLaneAndNeverInsideTheCall) {
    start_sinks();
    const TellRoute route = node(0).route(world.address_of(1));
    fill(route, bulk());
    ASSERT_TRUE(route.when_room({.target_path = path, .reply = true}, [&] { ++rooms; }));
    EXPECT_EQ(rooms, 0);
    settle();
    EXPECT_EQ(rooms, 1);
}

TEST_F(Sinks, TheRemovalOfThePeerEndsTheWaitForRoom) {
    start_sinks();
    const TellRoute route = node(0).route(world.address_of(1));
    fill(route, bulk());
    ASSERT_TRUE(route.when_room(bulk(), [&] { ++rooms; }));
    world[1].kill();
    world.network.run_for(20s);
    EXPECT_EQ(rooms, 0);
    node(0).down(world.address_of(1));
    ASSERT_TRUE(world.run_until([&] { return rooms == 1; }, 20s));
    EXPECT_EQ(route.tell(bulk()), TellResult::NoRoute);
}

TEST_F(Sinks, WaitersAreLimitedAndEndWithTheirNode) {
    start_sinks();
    const TellRoute route = node(0).route(world.address_of(1));
    fill(route, bulk());
    EXPECT_EQ(route.when_room(bulk(), {}).error(), Errc::invalid_argument);
    EXPECT_EQ(TellRoute{}.when_room(bulk(), [] {}).error(), Errc::closed);
    for (std::size_t i = 0; i < TellRoute::room_waiters_max; ++i)
        ASSERT_TRUE(route.when_room(bulk(), [&] { ++rooms; }));
    EXPECT_EQ(route.when_room(bulk(), [] {}).error(), Errc::limit_reached);
    settle();
    world[0].destroy_adapter();
    world.network.run_for(10s);
    EXPECT_EQ(static_cast<std::size_t>(rooms), TellRoute::room_waiters_max);
    EXPECT_EQ(route.when_room(bulk(), [] {}).error(), Errc::closed);
}

TEST_F(Sinks, AWorkerThatRetriesOnRoomLosesNothing) {
    start_sinks(1);
    constexpr std::size_t count = 20'000; // more than a worker may queue for its own node
    for (const std::size_t to : {1U, 0U}) {
        const TellRoute route = node(0).route(world.address_of(to));
        std::size_t sent = 0;
        rooms = 0;
        std::function<void()> send = [&] {
            while (sent < count && route.tell(bulk()) == TellResult::Queued) ++sent;
            if (sent == count) return;
            ++rooms;
            EXPECT_TRUE(route.when_room(bulk(), send));
        };
        node(0).workers().front()->post(send);
        ASSERT_TRUE(world.run_until([&] { return sinks[to]->tells.size() == count; })) << to;
        EXPECT_GT(rooms, 0) << to;
        EXPECT_LT(rooms, 1000) << to;
    }
}

// --- incarnations

TEST_F(Sinks, TheNamedIncarnationSeesPlainPathsInOrder) {
    start_sinks();
    Texts expected;
    for (int i = 0; i < 100; ++i) {
        const std::string number = std::to_string(i);
        ASSERT_EQ(node(0).tell(i % 3 == 0 ? worker(1) : incarnation(1), text(number)), TellResult::Queued);
        expected.push_back("/user/worker " + number);
    }
    settle();
    EXPECT_EQ(sinks[1]->tells, expected);

    Texts paths;
    const auto record = [&](const Delivery& tell) { paths.emplace_back(tell.path()); };
    const std::array handlers{
        node(1).receive("/exact", record).value(), node(1).receive_prefix("/prefix/", record).value(),
        node(1).receive("/mailbox", record, {.executor = context->get_executor()}).value()};
    for (const char* name : {"/exact", "/prefix/a", "/mailbox"}) node(0).tell(incarnation(1, name), {});
    settle();
    poll();
    EXPECT_EQ(paths, (Texts{"/exact", "/prefix/a", "/mailbox"}));
}

TEST_F(Sinks, ASuccessorGetsNothingThatNamesItsPredecessor) {
    start_sinks();
    const ActorAddress stale = incarnation(1);
    const ActorAddress stale_handler = incarnation(1, "/handled/a");
    restart();
    sinks[2]->spawn(path);
    int handled = 0;
    int dead = 0;
    const auto handler = node(2).receive_prefix("/handled/", [&](const Delivery&) { ++handled; }).value();
    node(2).dispatcher().on_dead_letter([&](const Delivery&) { ++dead; });
    node(0).tell(stale, text("stale"));
    node(0).tell(stale_handler, text("stale"));
    node(0).async_ask(stale, text("?"), 1h, asks.token());
    node(0).tell(incarnation(2), text("current"));
    watch(stale);
    EXPECT_EQ(sinks[2]->tells, Texts{"/user/worker current"});
    EXPECT_EQ(handled, 0);
    EXPECT_EQ(dead, 3);
    EXPECT_EQ(metric(2, "node.tells.dropped.other_incarnation"), 3);
    EXPECT_EQ(asks.errors[Errc::reset], 1U);
    EXPECT_EQ(notices, (Notices{{ActorFate::NodeRemoved, ""}}));
}

TEST_F(Sinks, ATellThatWaitsThroughARestartReachesOnlyAPlainAddress) {
    start_sinks();
    const ActorAddress stale = incarnation(1);
    world[1].kill();
    settle();
    ASSERT_EQ(node(0).tell(stale, text("stale")), TellResult::Queued);
    ASSERT_EQ(node(0).tell(worker(1), text("plain")), TellResult::Queued);
    restart();
    EXPECT_EQ(sinks[2]->tells, Texts{"/user/worker plain"});
}

TEST_F(Sinks, ASenderMayNameItsIncarnation) {
    start_sinks();
    const ActorAddress sender = incarnation(0, "/user/client");
    node(0).tell(worker(1), {.sender_path = sender.text()});
    settle();
    EXPECT_EQ(sinks[0]->tells, Texts{"/user/client back"});
}

TEST_F(Sinks, AMalformedUidIsADeadLetter) {
    start_sinks();
    const std::string own = "/temp/ask/uid/" + std::to_string(world[1].unique_address().uid().value);
    const Texts targets{"/temp/ask/uid/", "/temp/ask/uid//a", "/temp/ask/uid/99999999999999999999/a", own,
                        own + "x/a",      own + own + "/a"};
    for (const std::string& target : targets) node(0).tell(world.address_of(1), {.target_path = target});
    settle();
    EXPECT_EQ(sinks[1]->tells, Texts{});
    EXPECT_EQ(metric(1, "node.tells.dropped.other_incarnation"), std::ssize(targets));
}

TEST(IncarnationAddresses, SurviveTheirTextForm) {
    const Address node = Address::remote("akka.tcp", "test", "10.0.0.2", 2551);
    SplitMix64 random(1);
    std::vector<std::int64_t> uids{0, -1, INT64_MIN, INT64_MAX};
    while (uids.size() < 500) uids.push_back(static_cast<std::int64_t>(random()) >> (uids.size() % 64));
    for (const std::int64_t uid : uids) {
        const std::string path = '/' + std::to_string(random());
        const ActorAddress made = ActorAddress::of_incarnation({node, Uid{uid}}, path).value();
        const ActorAddress parsed = ActorAddress::parse(made.text()).value();
        ASSERT_EQ(parsed, made);
        ASSERT_EQ(parsed.node(), node);
        ASSERT_EQ(parsed.uid(), Uid{uid});
        ASSERT_EQ(parsed.plain_path(), path);
    }
    const ActorAddress plain = ActorAddress::of(node, "/user/a").value();
    EXPECT_FALSE(plain.uid());
    EXPECT_EQ(plain.plain_path(), "/user/a");
    EXPECT_EQ(ActorAddress::of_incarnation({node, Uid{-7}}, "/user/a").value().path(),
              "/temp/ask/uid/-7/user/a");
}

TEST(IncarnationAddresses, RefuseBadReservedAndOverlongPaths) {
    const UniqueAddress node{Address::remote("akka.tcp", "test", "10.0.0.2", 2551), Uid{INT64_MIN}};
    for (const char* bad : {"", "user", "/temp/ask/7", "/temp/ask/uid/7/user/a"})
        EXPECT_EQ(ActorAddress::of_incarnation(node, bad).error(), Errc::invalid_argument) << bad;
    const std::string longest(ActorAddress::path_bytes_max - 34, '/');
    EXPECT_TRUE(ActorAddress::of_incarnation(node, longest));
    EXPECT_EQ(ActorAddress::of_incarnation(node, longest + 'a').error(), Errc::too_large);
}

} // namespace
} // namespace muster::test
