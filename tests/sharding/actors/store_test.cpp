// SPDX-License-Identifier: Apache-2.0
/// Entities with a store: loads, saves, fences and reminders.
#include "probe_nodes.hpp"
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {
namespace {

class Stored : public ProbeNodes {
protected:
    using Kind = MemoryEntityStore::CallKind;
    using Fault = MemoryEntityStore::Fault;

    Stored() {
        options.store = store;
        store->set_hooks({.fault = [this](const MemoryEntityStore::Call& call) {
            if (call.claim.scope->type.starts_with("muster.")) return Fault::None;
            ++calls[call.kind];
            return faults[call.kind];
        }});
        scripts.by_name["save"] = [](Probe& self) -> awaitable<result<std::string>> {
            self.state += 's';
            co_await self.save();
            co_return self.state;
        };
    }
    ~Stored() override { types.clear(); }

    static bool is_save(const MemoryEntityStore::Call& call) {
        return call.kind == Kind::Save && call.claim.scope->type == "probes";
    }
    std::optional<MemoryEntityStore::Row> row(std::string_view key) const {
        return store->row({"test", "default", "probes"}, key);
    }
    std::optional<std::string> stored(std::string_view key) const {
        const auto found = row(key);
        if (!found || !found->stored.state) return std::nullopt;
        std::string state;
        Serializer<std::string>::decode(state, payload_of(*found->stored.state)).value();
        return state;
    }
    /// As a later owner would.
    void overwrite(const std::string& key, std::string bytes, std::uint64_t later_by) {
        KeyClaim claim{std::make_shared<const StoreScope>(StoreScope{"test", "default", "probes"}), key,
                       row(key).value().fence};
        claim.fence.generation += later_by;
        store->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
        store->save(claim, 100, std::move(bytes), [](const result<void>& saved) { saved.value(); });
    }
    void restart_cluster() {
        for (std::size_t node = 0; node < world.nodes.size(); ++node)
            if (types.contains(node)) crash(node);
        const std::size_t node = add_host();
        ASSERT_TRUE(settle());
        types.emplace(0, std::move(types.extract(node).mapped()));
    }

    std::map<Kind, Fault> faults;
    std::map<Kind, int> calls;
    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
};

TEST_F(Stored, ASavedStateSurvivesACrashAndARestartOfTheCluster) {
    form(3);
    const std::string key = key_on(3);
    EXPECT_EQ(run(key, "save").value(), "s");
    ASSERT_TRUE(add(key, "unsaved"));
    crash(3);
    ASSERT_TRUE(settle());
    EXPECT_EQ(run(key, "save").value(), "ss");
    const std::uint64_t generation = row(key).value().fence.generation;
    restart_cluster();
    EXPECT_EQ(run(key, "save").value(), "sss");
    EXPECT_GT(row(key).value().fence.generation, generation);
    EXPECT_THAT(scripts.starts[key], ElementsAre(StartReason::New, StartReason::Loaded, StartReason::Loaded));
}

TEST_F(Stored, ASecondClusterFencesTheFirstOnlyWhileItLives) {
    form(2);
    const std::string key =
        key_on(types.at(1).group().runs(0) ? 2 : 1); // its host does not notice the silence itself
    ASSERT_TRUE(run(key, "save") && run("cold", "save") && add("untouched", "unsaved"));
    world.add_host();
    isolate(3);
    RemoteAdapterConfig config = world.config(3);
    config.daemon.cluster.seed_nodes = {world.address_of(3)};
    types.emplace(
        3, Actors<Probe>::start(world.start(3, config).daemon(), options, std::ref(scripts), 3U).value());
    EXPECT_EQ(await(send(key, with<Do>("save"), 3)).value(), "ss");
    run_for(2min);
    EXPECT_EQ(state_of("cold"), "s");
    EXPECT_THAT(run(key, "save"), FailsWith(Errc::fenced, testing::_));
    EXPECT_EQ(await(send(key, with<Do>("save"), 3)).value(), "sss");
    ASSERT_TRUE(await(send("cold", with<Do>("save"), 3)));
    crash(3);
    run_for(27s); // a beat and a failover
    EXPECT_THAT(run(key, "save"), FailsWith(Errc::fenced, testing::_));
    run_for(13s);
    EXPECT_EQ(state_of("cold"), "ss");
    EXPECT_EQ(state_of("untouched"), "unsaved");
    EXPECT_EQ(run(key, "save").value(), "ssss");
    EXPECT_THAT(logged("sharding.store.regained"), HasSubstr("name=probes"));
}

/// The parameter is the version that the key's second life reaches: below or at that of its first.
class PrunedByASecondCluster : public Stored, public testing::WithParamInterface<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(, PrunedByASecondCluster, testing::Values(0, 1, 2));

TEST_P(PrunedByASecondCluster, AKeyDoesNotStartFromTheStateThatWasHandedOverBefore) {
    scripts.by_name["erase"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.erase();
        co_return "";
    };
    form(2);
    const std::string key = key_on(2);
    const std::string untouched = key_on(2, 1);
    for (const std::string& one : {key, untouched})
        ASSERT_TRUE(run(one, "save") && run(one, "save") && add(one, "unsaved"));
    ASSERT_TRUE(leave(2));

    world.add_host();
    isolate(3);
    RemoteAdapterConfig config = world.config(3);
    config.daemon.cluster.seed_nodes = {world.address_of(3)};
    types.emplace(
        3, Actors<Probe>::start(world.start(3, config).daemon(), options, std::ref(scripts), 3U).value());
    ASSERT_TRUE(await(send(key, with<Do>("erase"), 3)));
    ASSERT_TRUE(world.run_until([&] { return !row(key); }, 30s));
    std::string saved;
    for (std::size_t version = 0; version < GetParam(); ++version) {
        ASSERT_TRUE(await(send(key, with<Add>("2"), 3)));
        saved = await(send(key, with<Do>("save"), 3)).value();
    }
    crash(3);
    run_for(45s);

    EXPECT_EQ(run(key, "save").value(), saved + 's');
    EXPECT_EQ(state_of(untouched), "ssunsaved");
}

TEST_F(Stored, NoTurnResumesOrInterleavesOnAStateThatASecondClusterHasClaimed) {
    options.turn_timeout = 60s;
    define_nap(20s);
    form(2);
    const auto claimed = send("a", with<Do>("nap"));
    const auto asked = send("b", with<Do>("nap"));
    const auto untouched = send("c", with<Do>("nap"));
    run_for(1s);
    world.add_host();
    isolate(3);
    RemoteAdapterConfig config = world.config(3);
    config.daemon.cluster.seed_nodes = {world.address_of(3)};
    types.emplace(
        3, Actors<Probe>::start(world.start(3, config).daemon(), options, std::ref(scripts), 3U).value());
    ASSERT_TRUE(await(send("a", with<Do>("save"), 3)) && await(send("b", with<Do>("save"), 3)));
    run_for(7s);
    EXPECT_EQ(await(send("c", with<AddBeside>("+"))).value(), "(+");
    for (const Outcome& stale : {send("b", with<AddBeside>("+")), claimed, asked})
        EXPECT_THAT(await(stale), FailsWith(Errc::fenced, testing::_));
    EXPECT_EQ(await(untouched).value(), "(+)");
}

TEST_F(Stored, ChangesThatALaterOwnerHasFencedFailTheLeave) {
    options.save_interval = 1s;
    add_host();
    ASSERT_TRUE(settle() && add("a", "x"));
    overwrite("a", "", 1);
    run_for(2s);
    EXPECT_THAT(leave(0), FailsWith(Errc::fenced, HasSubstr("was not saved")));
}

/// Two members have stopped their groups, so the only host waits for no successor when it stops.
class LastHost : public Stored {
protected:
    void SetUp() override {
        options.count = 1;
        add_proxy();
        add_proxy();
        add_host();
        ASSERT_TRUE(settle());
        for (const char* const key : {"a", "b"}) ASSERT_TRUE(await(send(key, with<Add>("x"), host)));
        for (const std::size_t peer : peers) types.erase(peer);
        run_for(1s);
        scripts.on_stop = [](Probe& self, StopReason) -> awaitable<void> {
            self.state += '.';
            co_return;
        };
    }
    void TearDown() override { EXPECT_TRUE(run_until_left()); }
    void begin_stop() {
        world[host].daemon().async_leave([this](result<void> outcome) { left = std::move(outcome); });
    }
    bool run_until_left() {
        return world.run_until([this] { return left.has_value(); }, 200s);
    }
    /// Those of the host, by a lapse or an expiry.
    std::int64_t interruptions() {
        return world[host].runtime->metrics().value("node.ownership.interruptions");
    }

    static constexpr std::array<std::size_t, 2> peers{0, 1};
    static constexpr std::size_t host = 2;
    std::optional<result<void>> left;
};

/// The host is the slow one: a turn of two seconds runs, and a message waits behind it.
class StopOfAllNodes : public LastHost {
protected:
    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(LastHost::SetUp());
        define_nap(2s);
        send("a", with<Do>("nap"), host);
        send("a", with<Add>("y"), host);
        run_for(10ms);
    }
    void expect_that_nothing_is_lost() {
        run_for(2500ms);
        EXPECT_EQ(stored("a"), "x()y.");
        EXPECT_EQ(stored("b"), "x.");
        EXPECT_EQ(interruptions(), 0);
    }
};

TEST_F(StopOfAllNodes, LosesNothingIfTheOthersEndWithoutALeaveRightAfterTheHostHasBegun) {
    begin_stop();
    run_for(10ms);
    for (const std::size_t peer : peers) world[peer].destroy_adapter();
    expect_that_nothing_is_lost();
}

TEST_F(StopOfAllNodes, LosesNothingIfAllLeaveAtOnce) {
    for (const std::size_t peer : peers) world[peer].daemon().leave();
    begin_stop();
    expect_that_nothing_is_lost();
}

TEST_F(StopOfAllNodes, LosesNothingIfTheOthersLeaveASecondEarlier) {
    for (const std::size_t peer : peers) world[peer].daemon().leave();
    run_for(1s);
    begin_stop();
    expect_that_nothing_is_lost();
}

/// The host has lost contact before its stop, so nobody has granted it the whole lease.
class StopDuringALapse : public LastHost {
protected:
    void begin_stop_in_a_cut() {
        isolate(host);
        run_for(600ms);
        EXPECT_EQ(interruptions(), 1);
        begin_stop();
    }
    void expect_only_a_lapse() {
        EXPECT_EQ(interruptions(), 1);
        EXPECT_EQ(total("node.ownership.expiries"), 0);
    }
    void expect_an_orderly_stop() {
        ASSERT_TRUE(run_until_left());
        EXPECT_TRUE(left.value());
        EXPECT_EQ(stored("a"), "x.");
        expect_only_a_lapse();
    }
};

TEST_F(StopDuringALapse, IsOnlyDelayedAfterAPauseOfASecond) {
    world[host].runtime->pause();
    begin_stop();
    run_for(1s);
    world[host].runtime->resume();
    expect_an_orderly_stop();
}

TEST_F(StopDuringALapse, IsOnlyDelayedByACutOfASecond) {
    begin_stop_in_a_cut();
    run_for(400ms);
    world.heal();
    expect_an_orderly_stop();
}

TEST_F(StopDuringALapse, SavesTheStatesButRunsNoHookIfNoMemberAnswersAgain) {
    begin_stop_in_a_cut();
    run_for(1s);
    EXPECT_EQ(stored("a"), "x");
    EXPECT_EQ(stored("b"), "x");
    EXPECT_TRUE(scripts.stops.empty());
    expect_only_a_lapse();
}

TEST_F(StopDuringALapse, SavesTheStatesAlsoIfItBeginsWhileTheEntitiesStop) {
    scripts.on_stop = [this](Probe&, StopReason) -> awaitable<void> {
        world[host].runtime->spend(600ms);
        co_return;
    };
    isolate(host);
    begin_stop();
    run_for(2s);
    EXPECT_EQ(scripts.stops.size(), 1U);
    EXPECT_EQ(stored("a"), "x");
    EXPECT_EQ(stored("b"), "x");
    expect_only_a_lapse();
}

/// The stop begins this many milliseconds after the crash of the other two hosts: before the lapse of the
/// lease, during it, and after the expiry.
class StopAfterTheOtherHosts : public Stored, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(, StopAfterTheOtherHosts, testing::Values(0, 1000, 6000));

TEST_P(StopAfterTheOtherHosts, SavesEachWholeStateWhileItWaitsForThem) {
    define_nap(5s);
    for (std::size_t node = 0; node < 3; ++node) add_host();
    ASSERT_TRUE(settle());
    run_for(6s); // by then the shards are balanced, and the lease needs contact
    const std::string idle = key_on(0);
    const std::string busy = key_on(0, 1);
    ASSERT_TRUE(add(idle, "x") && add(busy, "x"));
    send(busy, with<Do>("nap"));
    run_for(10ms);

    crash(1);
    crash(2);
    run_for(std::chrono::milliseconds{GetParam()});
    world[0].daemon().leave();
    run_for(1s);
    EXPECT_EQ(stored(idle), "x");
    EXPECT_EQ(stored(busy), std::nullopt);
    EXPECT_FALSE(scripts.stops.contains(idle));
    EXPECT_TRUE(world.run_until([this] { return world[0].stopped.has_value(); }, 200s));
}

TEST_F(Stored, AStopDuringALapseSavesTheStateOnlyBesideConstTurns) {
    struct Peeker : Actor<Peeker, Add, Later, DoBeside, AddBeside> {
        explicit Peeker(net::Runtime* runtime) : clock(runtime) {}
        std::string on(const Add& add) { return state += add.text; }
        awaitable<std::string> on(Later /*message*/) const {
            auto nap = clock->sleep_for(5s);
            const result<void> slept = co_await std::move(nap);
            slept.value();
            co_return state;
        }
        awaitable<std::string> on(const DoBeside& /*message*/) const { return on(Later{}); }
        awaitable<std::string> on(const AddBeside& add) {
            state += add.text;
            return on(Later{});
        }
        net::Runtime* clock;
        std::string state;
    };
    for (std::size_t node = 0; node < 3; ++node) add_node();
    net::Runtime* const clock = &*world[2].runtime;
    const auto peekers = Actors<Peeker>::start(world[2].daemon(), options, clock).value();
    for (const char* const key : {"a", "b", "c"}) ASSERT_TRUE(ask(peekers, key, with<Add>("x")));
    run_for(6s);
    ASSERT_TRUE(peekers.tell("a", Later{}));
    ASSERT_TRUE(peekers.tell("b", DoBeside{}));
    ASSERT_TRUE(peekers.tell("c", with<AddBeside>("half")));
    run_for(10ms);

    isolate(2);
    run_for(600ms);
    world[2].daemon().leave();
    run_for(1s);
    EXPECT_EQ(stored("a"), "x");
    EXPECT_EQ(stored("b"), "x");
    EXPECT_EQ(stored("c"), std::nullopt);
    EXPECT_TRUE(world.run_until([this] { return world[2].stopped.has_value(); }, 200s));
}

TEST_F(Stored, WhenAllNodesStopEachSavesHoweverLongItOutlastsTheOthers) {
    for (std::size_t node = 0; node < 3; ++node) add_host();
    ASSERT_TRUE(settle());
    const std::vector keys{key_on(0), key_on(1), key_on(2)};
    for (const std::string& key : keys) ASSERT_TRUE(add(key, "x"));
    scripts.on_stop = [](Probe& self, StopReason) -> awaitable<void> {
        co_await self.sleep(std::chrono::seconds{self.node});
        self.state = "stopped";
    };
    EXPECT_TRUE(leave_all());
    for (const std::string& key : keys) EXPECT_EQ(stored(key), "stopped") << key;
}

TEST_F(Stored, TheLeaveOfTheLastHostFailsIfItsEntitiesCannotStopAndSave) {
    workers = 1;
    options.save_interval = 600s;
    add_host();
    ASSERT_TRUE(settle() && add("a", "x"));
    auto& worker = dynamic_cast<sim::Runtime&>(*world[0].daemon().workers()[0]);
    worker.pause();
    EXPECT_THAT(leave(0), FailsWith(Errc::timed_out, HasSubstr("was not saved")));
    EXPECT_EQ(stored("a"), std::nullopt);
    worker.resume();
}

TEST_F(Stored, TheSilenceOfASecondClusterAlsoCountsOnAHostWithoutShards) {
    options.placement = ShardPlacement::Sticky;
    form(2);
    world.add_host();
    isolate(3);
    RemoteAdapterConfig config = world.config(3);
    config.daemon.cluster.seed_nodes = {world.address_of(3)};
    types.emplace(
        3, Actors<Probe>::start(world.start(3, config).daemon(), options, std::ref(scripts), 3U).value());
    ASSERT_TRUE(await(send("a", with<Do>("save"), 3)));
    crash(3);
    run_for(20s);
    crash(1);
    run_for(20s);
    EXPECT_EQ(run("a", "save").value(), "ss");
}

TEST_F(Stored, AKeyWithoutARowIsNewAlsoAfterACrash) {
    form(3);
    const std::string key = key_on(3);
    crash(3);
    ASSERT_TRUE(settle() && add(key, ""));
    EXPECT_THAT(scripts.starts[key], ElementsAre(StartReason::New));
}

TEST_F(Stored, ASaveOrAnEraseInACancelledTurnReloadsTheEntity) {
    scripts.by_name["late"] = [](Probe& self) -> awaitable<result<std::string>> {
        try {
            co_await self.sleep(1h);
        } catch (const std::exception&) {
            self.state = "changed";
        }
        auto write = self.key() == "erases" ? self.erase() : self.save();
        co_await std::move(write);
        co_return "";
    };
    form(1);
    for (const char* key : {"saves", "erases"}) {
        ASSERT_TRUE(run(key, "save"));
        EXPECT_THAT(run(key, "late"), FailsWith(Errc::timed_out, testing::_));
        EXPECT_EQ(state_of(key), "s");
    }
}

TEST_F(Stored, AFreezeDoesNotCountAgainstALoadOrATurn) {
    std::vector<UniqueFunction<void()>> steps;
    tolerate_failures_for(20s);
    define_nap(14s);
    form(2);
    const std::string key = key_on(1);
    const auto nap = send(key_on(1, 1), with<Do>("nap"));
    store->set_hooks(
        {.schedule = [&](const MemoryEntityStore::Call& call, auto, UniqueFunction<void()> step) {
            call.claim.key == key&& steps.empty() ? steps.push_back(std::move(step)) : step();
        }});
    ASSERT_TRUE(types.at(0).tell(key, with<Add>("t")));
    run_for(100ms);
    world[1].runtime->pause();
    steps.at(0)();
    run_for(13s);
    world[1].runtime->resume();
    EXPECT_EQ(state_of(key), "t");
    EXPECT_TRUE(await(nap));
    EXPECT_EQ(total("sharding.turn.timed_out"), 0);
    store->set_hooks({});
}

/// The second host leaves this many milliseconds after the first, whose saves take a second to fail.
class StoreAway : public Stored, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(, StoreAway, testing::Values(0, 1, 2, 3, 300, 1001, 1005, 1500));

TEST_P(StoreAway, AnUnsavedStateFailsALeaveWhenTheClusterStops) {
    options.save_interval = 1h;
    add_host();
    add_host();
    ASSERT_TRUE(settle() && add(key_on(1), "x"));
    store->set_hooks({.fault = [](const auto&) { return Fault::Unreachable; },
                      .schedule =
                          [this](const auto&, auto, UniqueFunction<void()> step) {
                              world[1].runtime->schedule(world[1].runtime->monotonic_now() + 500ms,
                                                         std::move(step));
                          }});
    std::optional<result<void>> first;
    world[1].daemon().async_leave([&first](result<void> left) { first = std::move(left); });
    run_for(std::chrono::milliseconds{GetParam()});
    const result<void> second = leave(0);
    ASSERT_TRUE(world.run_until([&] { return first.has_value(); }));
    EXPECT_FALSE(*first && second);
}

TEST_F(Stored, AReplyWaitsForTheCommit) {
    std::vector<UniqueFunction<void()>> steps;
    form(1);
    ASSERT_TRUE(add("a", ""));
    store->set_hooks(
        {.schedule = [&](const MemoryEntityStore::Call& call, auto, UniqueFunction<void()> step) {
            is_save(call) ? steps.push_back(std::move(step)) : step();
        }});
    const auto saved = send("a", with<Do>("save"));
    for (std::size_t step = 0; step < 2; ++step) {
        run_for(1s);
        EXPECT_FALSE(saved->has_value());
        std::exchange(steps.at(step), {})();
    }
    EXPECT_EQ(await(saved).value(), "s");
}

TEST_F(Stored, AFailedLoadFailsTheAsksKeepsTheTellsAndStartsNothing) {
    define("quit", [](Probe& self) { self.passivate(); });
    form(1);
    ASSERT_TRUE(run("a", "save") && run("a", "quit"));
    faults[Kind::Load] = Fault::Unreachable;
    ASSERT_TRUE(types.at(0).tell("a", with<Add>("t")));
    EXPECT_THAT(add("a", "x"),
                FailsWith(Errc::unreachable, AllOf(HasSubstr("did not start"), HasSubstr(R"("a")"))));
    run_for(20s);
    EXPECT_EQ(scripts.living["a"], 0);
    EXPECT_LT(calls[Kind::Load], 15);
    faults.clear();
    EXPECT_EQ(state_of("a"), "st");
}

TEST_F(Stored, AStateThatDoesNotDecodeStaysAsItIs) {
    options.save_interval = 10ms;
    options.idle_timeout = 100ms;
    form(1);
    ASSERT_TRUE(run("a", "save"));
    run_for(1s);
    overwrite("a", "garbage", 0);
    EXPECT_THAT(run("a", "save"), FailsWith(Errc::malformed, AllOf(HasSubstr("state"), HasSubstr(R"("a")"))));
    run_for(10s);
    EXPECT_EQ(row("a").value().stored.state, "garbage");
}

TEST_F(Stored, AfterAFailedSaveTheEntityStartsWithWhatTheStoreHasAndKeepsItsTimers) {
    define("tick", [](Probe& self) { self.start_timer("t", with<Add>("t"), 1s); });
    form(1);
    ASSERT_TRUE(run("a", "save") && run("a", "tick"));
    faults[Kind::Save] = Fault::DiskFull;
    EXPECT_THAT(run("a", "save"), FailsWith(Errc::io, HasSubstr(R"("a")")));
    EXPECT_EQ(state_of("a"), "s");
    faults[Kind::Save] = Fault::TimedOut; // but committed
    EXPECT_THAT(run("a", "save"), FailsWith(Errc::timed_out, testing::_));
    run_for(2s);
    EXPECT_EQ(state_of("a"), "sst");
}

TEST_F(Stored, AFencedEntityStopsAndItsAsksFail) {
    form(1);
    ASSERT_TRUE(run("a", "save"));
    overwrite("a", "theirs", 1);
    const auto saving = send("a", with<Do>("save"));
    const auto waiting = send("a", with<Add>("x"));
    EXPECT_THAT(await(saving), FailsWith(Errc::fenced, HasSubstr(R"("a")")));
    EXPECT_THAT(await(waiting), FailsWith(Errc::fenced, HasSubstr(R"("a")")));
    EXPECT_THAT(add("a", "x"), FailsWith(Errc::fenced, testing::_));
    EXPECT_EQ(scripts.living["a"], 0);
    EXPECT_EQ(row("a").value().stored.state, "theirs");
}

TEST_F(Stored, ALateWriteOfACrashedOwnerIsRefusedAlsoForAKeyWithoutAState) {
    std::vector<UniqueFunction<void()>> late;
    form(3);
    const std::string key = key_on(3);
    store->set_hooks(
        {.schedule = [&](const MemoryEntityStore::Call& call, auto, UniqueFunction<void()> step) {
            const bool is_held = call.kind == Kind::Save && call.claim.key == key && late.empty();
            is_held ? late.push_back(std::move(step)) : step();
        }});
    send(key, with<Do>("save"));
    run_for(100ms);
    crash(3);
    ASSERT_TRUE(settle());
    EXPECT_EQ(state_of(key), "");
    late.at(0)();
    EXPECT_EQ(stored(key), std::nullopt);
    EXPECT_EQ(store->fenced_calls(), 1U);
}

TEST_F(Stored, ALentTurnSavesAndTheNextOwnerClaimsBeforeItsFirstTurn) {
    scripts.by_name["slow save"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(3s);
        self.state = "saved";
        co_await self.save();
        co_return self.state += " and more";
    };
    form(2);
    const std::string key = key_on(1);
    const auto saved = send(key, with<Do>("slow save"));
    run_for(10ms);
    const KeyFence before = row(key).value().fence;
    ASSERT_TRUE(leave(1));
    EXPECT_TRUE(await(saved));
    EXPECT_EQ(state_of(key), "saved and more");
    EXPECT_GT(row(key).value().fence, before);
    const std::string state = run(key, "save").value();
    EXPECT_EQ(stored(key), state);
}

TEST_F(Stored, AHandedOverStateSurvivesAFailedClaim) {
    form(2);
    const std::string key = key_on(1);
    ASSERT_TRUE(add(key, "unsaved"));
    ASSERT_TRUE(leave(1));
    faults[Kind::Load] = Fault::Unreachable;
    EXPECT_FALSE(add(key, "x"));
    faults.clear();
    EXPECT_EQ(state_of(key), "unsaved");
}

TEST_F(Stored, WithAnIntervalOnlyAChangedStateIsSavedAndAlsoAtEveryStop) {
    options.save_interval = 5s;
    define("quit", [](Probe& self) { self.passivate(); });
    add_host();
    add_host();
    ASSERT_TRUE(settle());
    const std::string key = key_on(1);
    ASSERT_TRUE(add(key, "1") && add("only read", ""));
    run_for(4s);
    EXPECT_EQ(stored(key), std::nullopt);
    run_for(20s);
    EXPECT_EQ(stored(key), "1");
    EXPECT_EQ(calls[Kind::Save], 1);
    ASSERT_TRUE(add(key, "2") && run(key, "quit"));
    EXPECT_EQ(stored(key), "12");
    ASSERT_TRUE(add(key, "3") && leave(1));
    EXPECT_EQ(stored(key), "123");
    ASSERT_TRUE(add(key, "4") && leave(0));
    EXPECT_EQ(stored(key), "1234");
    EXPECT_EQ(calls[Kind::Save], 4);
}

/// No type here has a save_interval, unless a test sets it.
class SaveAtStop : public Stored {
protected:
    SaveAtStop() {
        define("quit", [](Probe& self) { self.passivate(); });
        define("half", [](Probe& self) {
            self.state += 'h';
            throw std::runtime_error{"told to throw"};
        });
    }
};

TEST_F(SaveAtStop, EachKindOfPassivationKeepsTheChanges) {
    options.idle_timeout = 60s;
    options.entities_max = 2;
    form(1);
    ASSERT_TRUE(add("quits", "q") && run("quits", "quit"));
    ASSERT_TRUE(add("evicted", "e") && add("idle", "i") && add("other", "o"));
    EXPECT_EQ(stored("quits"), "q");
    EXPECT_EQ(stored("evicted"), "e");
    EXPECT_EQ(stored("idle"), std::nullopt);
    run_for(90s);
    EXPECT_EQ(scripts.living["idle"], 0);
    EXPECT_EQ(state_of("idle"), "i");
}

TEST_F(SaveAtStop, AMoveAndTheLeaveOfTheLastHostKeepTheChangesWithThoseOfOnStop) {
    scripts.on_stop = [](Probe& self, StopReason) -> awaitable<void> {
        self.state += '.';
        co_return;
    };
    form(2);
    const std::string key = key_on(1);
    ASSERT_TRUE(add(key, "1") && leave(1));
    EXPECT_EQ(stored(key), "1.");
    ASSERT_TRUE(add(key, "2") && leave(2));
    EXPECT_EQ(stored(key), "1.2.");
}

TEST_F(SaveAtStop, AnUnchangedStateIsNotWritten) {
    form(2);
    const std::string read = key_on(1);
    const std::string saved = key_on(1, 1);
    ASSERT_TRUE(add(read, "") && run(saved, "save") && leave(1));
    ASSERT_TRUE(run(read, "quit") && run(saved, "quit") && add(saved, "") && leave(2));
    EXPECT_EQ(calls[Kind::Save], 1);
    EXPECT_FALSE(row(read));
}

TEST_F(SaveAtStop, AnErasedStateIsNotWritten) {
    scripts.by_name["erase"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.erase();
        co_return self.state += "late";
    };
    form(1);
    ASSERT_TRUE(run("a", "save") && add("a", "x") && run("a", "erase") && leave(1));
    EXPECT_EQ(stored("a"), std::nullopt);
}

TEST_F(SaveAtStop, NoHalfOfATurnIsWrittenAndTheLossIsLogged) {
    options.turn_timeout = 1s;
    define_nap(1h);
    scripts.on_stop = [](Probe& self, StopReason) -> awaitable<void> {
        if (self.key() != "hook") co_return;
        self.state += 'h';
        throw std::runtime_error{"told to throw"};
    };
    form(1);
    for (const char* key : {"coroutine", "plain", "timeout", "hook"})
        ASSERT_TRUE(run(key, "save") && add(key, "x"));
    ASSERT_FALSE(run("coroutine", "half") || add("plain", "throw") || run("timeout", "nap"));
    for (const std::string key : {"coroutine", "plain", "timeout", "hook"}) {
        ASSERT_TRUE(run(key, "quit"));
        EXPECT_EQ(state_of(key), "s") << key;
    }
    EXPECT_THAT(logged("sharding.key.unsaved"), HasSubstr("key=coroutine"));
}

TEST_F(SaveAtStop, ASaveAfterAThrownTurnWritesTheStateAsItIsAndLaterChangesAreKept) {
    form(1);
    ASSERT_FALSE(run("a", "half"));
    ASSERT_TRUE(run("a", "save") && add("a", "x") && run("a", "quit"));
    EXPECT_EQ(state_of("a"), "hsx");
}

TEST_F(SaveAtStop, ATurnThatThrowsDuringTheSaveOfAnotherCountsAsLater) {
    std::vector<UniqueFunction<void()>> steps;
    form(1);
    store->set_hooks(
        {.schedule = [&](const MemoryEntityStore::Call& call, auto, UniqueFunction<void()> step) {
            is_save(call) && steps.empty() ? steps.push_back(std::move(step)) : step();
        }});
    const auto saved = send("a", with<Do>("save"));
    run_for(100ms);
    ASSERT_FALSE(await(send("a", with<DoBeside>("half"))));
    steps.at(0)();
    ASSERT_TRUE(await(saved) && run("a", "quit"));
    EXPECT_EQ(state_of("a"), "s");
    store->set_hooks({});
}

TEST_F(SaveAtStop, ATurnThatReturnsAnErrorOrThrowsWithNothingUnsavedCostsNoChange) {
    scripts.by_name["refuse"] = [](Probe&) -> awaitable<result<std::string>> {
        co_return application_error(1, "no");
    };
    form(1);
    ASSERT_FALSE(add("a", "throw"));
    ASSERT_TRUE(add("a", "x"));
    ASSERT_FALSE(run("a", "refuse"));
    ASSERT_TRUE(run("a", "quit"));
    EXPECT_EQ(state_of("a"), "x");
}

TEST_F(SaveAtStop, AConstHandlerThatThrowsCostsNoChange) {
    struct Reader : Actor<Reader, Add, Later> {
        std::string on(const Add& add) { return state += add.text; }
        std::string on(Later /*message*/) const { throw std::runtime_error{state}; }
        std::string state;
    };
    const auto readers = Actors<Reader>::start(world[add_node()].daemon(), options).value();
    ASSERT_TRUE(ask(readers, "a", with<Add>("x")));
    ASSERT_FALSE(ask(readers, "a", Later{}));
    ASSERT_TRUE(leave(0));
    EXPECT_EQ(stored("a"), "x");
}

TEST_F(SaveAtStop, TheHalfOfATurnMovesButNoLaterHostWritesIt) {
    form(3);
    const std::string key = key_on(1);
    ASSERT_TRUE(run(key, "save"));
    ASSERT_FALSE(run(key, "half"));
    for (const char* state : {"shx", "shxx"}) {
        ASSERT_TRUE(leave(owner_of(key).value()));
        EXPECT_EQ(add(key, "x").value(), state);
    }
    ASSERT_TRUE(leave(owner_of(key).value()));
    EXPECT_EQ(stored(key), "s");
}

TEST_F(SaveAtStop, WithAnIntervalAThrownTurnPreventsNoSave) {
    options.save_interval = 1h;
    form(1);
    ASSERT_FALSE(run("a", "half"));
    ASSERT_TRUE(run("a", "quit"));
    EXPECT_EQ(state_of("a"), "h");
}

TEST_F(SaveAtStop, AHostWithAnIntervalSavesWhatOneWithoutHasNot) {
    form(1);
    ASSERT_FALSE(run("a", "half"));
    options.save_interval = 1s;
    add_host();
    ASSERT_TRUE(leave(1) && add("a", "x"));
    run_for(2s);
    EXPECT_EQ(stored("a"), "hx");
}

TEST_F(SaveAtStop, TheChangesWaitForAStoreThatIsAwayAlsoAcrossAMove) {
    options.idle_timeout = 1s;
    form(2);
    const std::string key = key_on(1);
    ASSERT_TRUE(add(key, "x"));
    faults[Kind::Save] = faults[Kind::Load] = Fault::Unreachable;
    run_for(20s);
    ASSERT_TRUE(leave(1));
    run_for(20s);
    faults.clear();
    run_for(10s);
    EXPECT_EQ(stored(key), "x");
    EXPECT_EQ(types.at(2).group().status().entities, 0U);
}

TEST_F(SaveAtStop, WithoutTheStoreOnlyAChangedStateFailsTheLeaveOfTheLastHost) {
    for (const std::string change : {"", "x"}) {
        faults.clear();
        const std::size_t node = add_host();
        ASSERT_TRUE(settle() && await(send("a", with<Add>(change), node)));
        faults[Kind::Save] = Fault::Unreachable;
        EXPECT_EQ(leave(node).has_value(), change.empty());
    }
}

TEST_F(SaveAtStop, AReminderWritesNoState) {
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Add>("r");
        co_await self.remind("r", message, 1s);
        co_return "";
    };
    form(1);
    ASSERT_TRUE(run("a", "remind"));
    run_for(5s);
    EXPECT_EQ(state_of("a"), "r");
    EXPECT_EQ(stored("a"), std::nullopt);
}

TEST_F(Stored, AStateThatCannotBeSavedAtAStopIsKeptUntilItCan) {
    options.save_interval = 1s;
    options.idle_timeout = 100ms;
    form(2);
    faults[Kind::Save] = Fault::Unreachable;
    const std::string key = key_on(1);
    ASSERT_TRUE(add(key, "x"));
    run_for(5s);
    ASSERT_TRUE(leave(1));
    faults.clear();
    run_for(5s);
    EXPECT_EQ(stored(key), "x");
    EXPECT_EQ(types.at(2).group().status().entities, 0U);
    faults[Kind::Save] = Fault::Unreachable;
    ASSERT_TRUE(add(key, "y"));
    EXPECT_THAT(leave(2), FailsWith(Errc::unreachable, HasSubstr("not saved")));
}

TEST_F(Stored, ASlowSaveOfTheIntervalHoldsNoMessageBackAndIsNotRepeatedMeanwhile) {
    options.save_interval = 100ms;
    std::vector<UniqueFunction<void()>> steps;
    form(1);
    store->set_hooks(
        {.schedule = [&](const MemoryEntityStore::Call& call, auto, UniqueFunction<void()> step) {
            is_save(call) && steps.empty() ? steps.push_back(std::move(step)) : step();
        }});
    ASSERT_TRUE(add("a", "1"));
    run_for(200ms);
    ASSERT_EQ(steps.size(), 1U);
    const Instant before = world.network.now();
    ASSERT_TRUE(add("a", "2"));
    EXPECT_LT(world.network.now() - before, 100ms);
    run_for(1s);
    EXPECT_EQ(stored("a"), std::nullopt);
    steps.front()();
    EXPECT_EQ(stored("a"), "1");
    run_for(300ms);
    EXPECT_EQ(stored("a"), "12");
    store->set_hooks({});
}

TEST_F(Stored, TheLastSaveWaitsWhileTheStoreHasTooManyCalls) {
    options.save_interval = 1h;
    add_host();
    ASSERT_TRUE(settle() && add("a", "x"));
    const KeyClaim other{std::make_shared<const StoreScope>(StoreScope{"test", "default", "other"}), "k", {}};
    std::vector<UniqueFunction<void()>> steps;
    store->set_hooks({.schedule = [&](const auto&, auto, UniqueFunction<void()> step) {
        steps.push_back(std::move(step));
    }});
    bool is_full = false;
    while (!is_full)
        store->read_recent_replies(other, [&is_full](const auto& read) { is_full = is_full || !read; });
    store->set_hooks({});
    std::optional<result<void>> left;
    world[0].daemon().async_leave([&left](result<void> outcome) { left = std::move(outcome); });
    run_for(1s);
    while (!steps.empty())
        for (auto& step : std::exchange(steps, {})) step();
    ASSERT_TRUE(world.run_until([&] { return left.has_value(); }));
    EXPECT_TRUE(left.value());
    EXPECT_EQ(stored("a"), "x");
}

TEST_F(Stored, AnErasedStateStaysErased) {
    options.save_interval = 10ms;
    scripts.by_name["erase"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.erase();
        co_return self.state += "late";
    };
    form(1);
    ASSERT_TRUE(run("a", "save") && run("a", "erase"));
    run_for(1s);
    EXPECT_EQ(stored("a"), std::nullopt);
    EXPECT_EQ(state_of("a"), "");
}

TEST_F(Stored, NothingBringsAnErasedStateBack) {
    scripts.by_name["erase"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.erase();
        co_return "";
    };
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto erase = with<Do>("erase");
        const auto save = with<Do>("save");
        co_await self.remind("1", erase, 1s);
        co_await self.remind("2", save, 1s);
        co_return "";
    };
    scripts.by_name["late save"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(1s);
        co_await self.save();
        co_return "";
    };
    form(1);
    ASSERT_TRUE(add("a", "old") && run("a", "save") && run("a", "remind"));
    run_for(10s);
    EXPECT_EQ(stored("a"), "s");
    const auto late = send("a", with<DoBeside>("late save"));
    ASSERT_TRUE(run("a", "erase"));
    EXPECT_EQ(run("a", "save").value(), "s");
    EXPECT_THAT(await(late), FailsWith(Errc::closed, HasSubstr("erased")));
}

TEST_F(Stored, ALeaveFailsIfAStateThatCouldNotBeSavedCannotEvenStart) {
    options.save_interval = 1h;
    define("quit", [](Probe& self) { self.passivate(); });
    add_host();
    ASSERT_TRUE(settle() && add("a", "x"));
    faults[Kind::Save] = faults[Kind::Load] = Fault::Unreachable;
    ASSERT_TRUE(run("a", "quit"));
    EXPECT_THAT(leave(0), FailsWith(Errc::unreachable, HasSubstr("not saved")));
}

TEST_F(Stored, APassivatedEntityWhoseSaveFailedIsLoadedAndStopsAgain) {
    options.save_interval = 1h;
    define("quit", [](Probe& self) { self.passivate(); });
    form(1);
    faults[Kind::Save] = Fault::DiskFull;
    ASSERT_TRUE(add("a", "x") && run("a", "quit"));
    faults.clear();
    run_for(2s);
    EXPECT_EQ(stored("a"), "x");
    EXPECT_THAT(scripts.starts["a"], ElementsAre(StartReason::New, StartReason::Loaded));
    EXPECT_EQ(scripts.living["a"], 0);
}

TEST_F(Stored, AReminderThatHangsOrRestartsItsEntityStarvesNoOther) {
    options.on_failure = OnFailure::Restart;
    define_nap(1h);
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto nap = with<Do>("nap");
        const auto fail = with<Add>("throw");
        const auto save = with<Do>("save");
        co_await self.remind("1", nap, 1s);
        co_await self.remind("2", fail, 1s);
        co_await self.remind("3", save, 1s);
        co_return "";
    };
    form(1);
    ASSERT_TRUE(run("a", "remind"));
    run_for(60s);
    EXPECT_EQ(stored("a"), "s");
    EXPECT_EQ(row("a").value().reminders.size(), 2U);
    const Instant start = world.network.now();
    EXPECT_TRUE(add("a", ""));
    EXPECT_LT(world.network.now() - start, 21s);
}

TEST_F(Stored, AFailingReminderBacksOffAcrossRestartsAndKeepsNoEntity) {
    options.idle_timeout = 10s;
    std::vector<Instant> attempts;
    define("fail", [&](Probe&) {
        attempts.push_back(world.network.now());
        throw std::runtime_error{"always"};
    });
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Do>("fail");
        co_await self.remind("r", message, 1s);
        co_return "";
    };
    form(1);
    ASSERT_TRUE(run("a", "remind"));
    run_for(2min);
    restart_cluster();
    run_for(2min);
    ASSERT_EQ(attempts.size(), 7U); // after 3, 6, 12, 24, 48 and 96 s
    EXPECT_LT(attempts[1] - attempts[0], 3500ms);
    EXPECT_EQ(scripts.living["a"], 0);
    EXPECT_EQ(row("a").value().reminders.size(), 1U);
    EXPECT_THAT(logged("sharding.reminders.repeated"), HasSubstr("reminder r"));
}

TEST_F(Stored, EachReminderHasATurnOfItsOwnBetweenTheMessages) {
    define_nap(900ms);
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Do>("nap");
        for (int name = 0; name < 20; ++name) co_await self.remind(std::to_string(name), message, 1s);
        co_return "";
    };
    form(1);
    ASSERT_TRUE(run("a", "remind"));
    run_for(1500ms);
    EXPECT_EQ(state_of("a"), "()");
    run_for(30s);
    EXPECT_EQ(state_of("a").size(), 40U);
}

TEST_F(Stored, RestartsInARowPauseLongerAndLongerButNotForAnAsk) {
    options.on_failure = OnFailure::Restart;
    scripts.on_start = [](Probe& self, StartReason) -> awaitable<void> {
        co_return self.start_timer("t", with<Add>("throw"), 1ms);
    };
    form(1);
    ASSERT_TRUE(add("a", ""));
    run_for(60s);
    EXPECT_LT(scripts.starts["a"].size(), 20U);
    const Instant before = world.network.now();
    EXPECT_TRUE(add("a", ""));
    EXPECT_LT(world.network.now() - before, 100ms);
}

TEST_F(Stored, AKeyThatWasOnlyReadLeavesNoRow) {
    options.idle_timeout = 1s;
    form(1);
    ASSERT_TRUE(add("read", "") && run("saved", "save") && row("read"));
    run_for(2s);
    EXPECT_FALSE(row("read"));
    EXPECT_EQ(stored("saved"), "s");
    EXPECT_EQ(run("read", "save").value(), "s");
}

TEST_F(Stored, WithoutAStoreSaveSaysSo) {
    options.store.reset();
    form(1);
    EXPECT_THAT(run("a", "save"), FailsWith(Errc::invalid_argument, HasSubstr("ActorOptions::store")));
    EXPECT_EQ(state_of("a"), "s");
}

TEST_F(Stored, AReminderWakesItsEntityOnceAfterARestartOfTheCluster) {
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Do>("save");
        co_await self.remind("kept", message, 30s);
        co_await self.remind("cancelled", message, 30s);
        co_await self.cancel_reminder("cancelled");
        co_return "";
    };
    form(2);
    ASSERT_TRUE(run("a", "remind"));
    const Instant start = world.network.now();
    restart_cluster();
    world.network.run_until([] { return false; }, start + 29s);
    EXPECT_EQ(stored("a"), std::nullopt);
    run_for(1500ms);
    EXPECT_EQ(stored("a"), "s");
    run_for(20s);
    EXPECT_EQ(stored("a"), "s");
    EXPECT_THAT(row("a").value().reminders, ElementsAre());
}

TEST_F(Stored, AReminderIsRepeatedUntilItsHandlerSucceedsAndMaySetItselfAgain) {
    int runs = 0;
    scripts.by_name["again"] = [&runs](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Do>("again");
        if (++runs == 2) throw std::runtime_error{"once"};
        if (runs == 3) co_return Error{Errc::timed_out, "once more", {}};
        if (runs < 5) co_await self.remind("r", message, 1s);
        co_return "";
    };
    form(1);
    ASSERT_TRUE(run("a", "again"));
    run_for(30s);
    EXPECT_EQ(runs, 5);
    EXPECT_THAT(logged("sharding.turn.failed"), HasSubstr("during=reminder r"));
}

TEST_F(Stored, APeriodicReminderOutlivesPassivation) {
    options.idle_timeout = 100ms;
    options.save_interval = 1h;
    scripts.by_name["every"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Add>(".");
        co_await self.remind_every("r", message, 2s);
        co_return "";
    };
    form(1);
    ASSERT_TRUE(run("a", "every"));
    run_for(11s);
    EXPECT_EQ(stored("a"), ".....");
    EXPECT_EQ(scripts.starts["a"].size(), 6U);
}

TEST_F(Stored, APeriodicReminderThatEveryStartSetsKeepsItsTimeUnlessItHasChanged) {
    options.idle_timeout = 100ms;
    options.save_interval = 1h;
    std::string mark = ".";
    scripts.on_start = [&mark](Probe& self, StartReason) -> awaitable<void> {
        const auto message = with<Add>(mark);
        co_await self.remind_every("r", message, 2s);
    };
    form(1);
    for (int second = 0; second < 7; ++second, run_for(1s)) ASSERT_TRUE(add("a", ""));
    EXPECT_EQ(stored("a"), "...");
    mark = "!";
    ASSERT_TRUE(add("a", ""));
    run_for(5s);
    EXPECT_EQ(stored("a"), "...!!");
}

TEST_F(Stored, MoreDueRemindersThanAPageAreAllHandledPromptly) {
    scripts.by_name["remind"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Do>("save");
        co_await self.remind("r", message, 1s);
        co_return "";
    };
    form(1);
    for (int key = 0; key < 5000; ++key)
        ASSERT_TRUE(types.at(0).tell(std::to_string(key), with<Do>("remind")));
    run_for(1400ms);
    EXPECT_EQ(calls[Kind::Save], 5000);
}

} // namespace
} // namespace muster::test
