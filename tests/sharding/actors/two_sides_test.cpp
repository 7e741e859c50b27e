// SPDX-License-Identifier: Apache-2.0
/// Two sides of one cluster on one store (internals/actors.md, Two sides with one generation).
#include "entities/runtime/store_access/side_watch.hpp"
#include "probe_nodes.hpp"
#include <muster/sharding/memory_entity_store.hpp>
#include <set>

namespace muster::test {
namespace {

class TwoSides : public ProbeNodes {
protected:
    using Call = MemoryEntityStore::Call;
    using Fault = MemoryEntityStore::Fault;

    TwoSides() {
        scripts.by_name["save"] = [](Probe& self) -> awaitable<result<std::string>> {
            self.state += 's';
            co_await self.save();
            co_return self.state;
        };
    }
    ~TwoSides() override { types.clear(); }

    void SetUp() override {
        for (int i = 0; i < 3; ++i) add_client();
        run_for(10s);
        for (std::size_t node = 0; node < 3; ++node) {
            keys.push_back(key_on(node));
            ASSERT_TRUE(save(keys.back(), node));
        }
    }
    void add_client() {
        options.store = clients.emplace_back(database.another_client());
        add_host();
        ASSERT_TRUE(settle());
    }
    /// Node 2 becomes a side of its own. Each side creates the other's shards anew, and claims their keys.
    void split() {
        isolate(2);
        run_for(2s);
        for (const std::size_t node : {0, 1}) world[2].daemon().down(world[node].address());
        run_for(40s);
        for (std::size_t owner = 0; owner < 3; ++owner)
            ASSERT_EQ(save(keys[owner], owner == 2 ? 0 : 2).value(), "ss");
    }
    void fail_beats_of(std::size_t node) {
        clients[node]->set_hooks(
            {.fault = [](const Call& call) { return is_beat(call) ? Fault::DiskFull : Fault::None; }});
    }
    void expect_all_keys_on(std::size_t node) {
        for (const std::string& key : keys) {
            const auto saved = save(key, node);
            EXPECT_EQ(saved ? *saved : saved.error().message(), "sss") << key;
        }
        run_for(90s);
        EXPECT_EQ(life().generation, 2U);
    }
    /// The first save ends the entity in memory, and the second one fails to claim its row.
    void expect_fenced(std::size_t owner) {
        for (int i = 0; i < 2; ++i)
            EXPECT_THAT(save(keys[owner], owner), FailsWith(Errc::fenced, testing::_));
    }

    static bool is_beat(const Call& call) {
        return call.kind == MemoryEntityStore::CallKind::Save && call.claim.scope->type == "muster.lives";
    }
    result<std::string> save(const std::string& key, std::size_t from) {
        return await(send(key, with<Do>("save"), from));
    }
    StoredState life_row() const { return database.row(*lives.scope, lives.key).value().stored; }
    sharding::BeatRecord life() const {
        return sharding::decode_record<sharding::BeatRecord>(life_row().state.value()).value();
    }
    void beat_as_previous_release() {
        database.save(lives, life_row().version + 1,
                      sharding::encode_record(sharding::LifeRecord{life().generation, life().identity}),
                      [](const result<void>& saved) { saved.value(); });
    }
    std::size_t poller() {
        for (const auto& [node, type] : types)
            if (sharding::id_of(world[node].snapshot().self()) == sharding::NodeId{life().writer})
                return node;
        throw std::runtime_error{"no running host has written the last beat"};
    }

    MemoryEntityStore database;
    const KeyClaim lives{
        std::make_shared<const StoreScope>(StoreScope{"test", "default", "muster.lives"}), "probes", {}};
    std::vector<std::shared_ptr<MemoryEntityStore>> clients; ///< by node
    std::vector<std::string> keys;                           ///< by their owner before the split
};

TEST_F(TwoSides, TheSideThatRemainsAfterAMeetingWritesEveryKey) {
    split();
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    run_for(45s);
    expect_all_keys_on(0);
    EXPECT_EQ(logged("sharding.store.regained"), "name=probes ");
}

TEST_F(TwoSides, TheSmallerSideWritesEveryKeyIfTheLargerOneDies) {
    split();
    crash(0);
    crash(1);
    run_for(29s); // a beat and a failover
    EXPECT_EQ(life().generation, 1U);
    run_for(16s);
    expect_all_keys_on(2);
}

TEST_F(TwoSides, AKeyIsCurrentAtItsFirstUseLongAfterwardsAlthoughThePollerHasLeft) {
    split();
    crash(2);
    run_for(10s);
    ASSERT_TRUE(leave(poller()));
    run_for(10min);
    expect_all_keys_on(types.begin()->first);
}

TEST_F(TwoSides, NeitherOutranksTheOtherWhileBothRun) {
    split();
    for (int round = 0; round < 4; ++round) {
        for (std::size_t owner = 0; owner < 3; ++owner) expect_fenced(owner);
        run_for(30s);
    }
    EXPECT_EQ(life().generation, 1U);
}

TEST_F(TwoSides, AStreamOfFencedClaimsDoesNotHoldUpTheBeats) {
    std::vector<std::string> fenced;
    for (int key = 1000; fenced.size() < 450; ++key)
        if (owner_of(std::to_string(key)) == 2U) fenced.push_back(std::to_string(key));
    split();
    for (const std::string& key : fenced) ASSERT_TRUE(save(key, 0));
    crash(0);
    crash(1);

    // Each fenced claim causes a read of the beats' row, during which the next claim arrives.
    clients[2]->set_hooks({.schedule = [this](const Call& call, auto, UniqueFunction<void()> step) {
        auto& clock = *world[2].runtime;
        const auto delay = call.claim.scope->type == lives.scope->type ? 75ms : 0ms;
        clock.schedule(clock.monotonic_now() + delay, std::move(step));
    }});
    for (const std::string& key : fenced) { // for 45 s
        send(key, with<Do>("save"), 2);
        run_for(100ms);
    }
    clients[2]->set_hooks({});
    EXPECT_GT(database.fenced_calls(), 300U);
    EXPECT_EQ(life().generation, 2U);
    expect_all_keys_on(2);
}

TEST_F(TwoSides, ANewPollerBeatsAtOnce) {
    const std::uint64_t former = life().writer;
    crash(poller());
    run_for(3s);
    EXPECT_NE(life().writer, former);
}

TEST_F(TwoSides, ABeatThatLosesAgainstAnotherWriteIsRepeated) {
    const std::size_t node = poller();
    int beats = 0;
    clients[node]->set_hooks({.fault = [&](const Call& call) {
        if (is_beat(call) && ++beats == 1) beat_as_previous_release();
        return Fault::None;
    }});
    EXPECT_TRUE(world.run_until([&] { return beats > 0; }));
    run_for(1s);
    clients[node]->set_hooks({});
    EXPECT_EQ(poller(), node);
}

TEST_F(TwoSides, TimeInWhichNoBeatCanBeWrittenIsNoSilence) {
    split();
    for (std::size_t node = 0; node < 3; ++node) fail_beats_of(node);
    run_for(90s);
    EXPECT_EQ(logged("sharding.store.regained"), "");
}

TEST_F(TwoSides, ABeatOfThePreviousReleaseMayBeThatOfTheOtherSide) {
    fail_beats_of(2);
    split();
    for (int beat = 0; beat < 12; ++beat) {
        beat_as_previous_release();
        expect_fenced(0);
        run_for(5s);
    }
    crash(2);
    run_for(45s);
    expect_all_keys_on(0);
}

/// The parameter says whether the poller makes the refused claim.
class UnnoticedSide : public TwoSides, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(TwoSides, UnnoticedSide, testing::Bool());

TEST_P(UnnoticedSide, OneRefusedClaimLongAfterwardsFreesEveryKey) {
    fail_beats_of(2);
    split();
    crash(2);
    run_for(5min);
    const std::size_t owner = GetParam() ? poller() : 1 - poller();
    expect_fenced(owner);
    run_for(12s);
    expect_all_keys_on(0);
}

TEST_P(UnnoticedSide, OneRefusedWriteFreesEveryKey) {
    fail_beats_of(2);
    split();
    crash(2);
    const std::size_t owner = GetParam() ? poller() : 1 - poller();
    EXPECT_THAT(save(keys[owner], owner), FailsWith(Errc::fenced, testing::Not(HasSubstr("did not start"))));
    run_for(12s);
    expect_all_keys_on(0);
}

TEST_F(TwoSides, PollersThatLeaveCrashOrAreCutOffCauseNoNewGeneration) {
    for (int round = 0; round < 6; ++round) {
        const std::size_t node = poller();
        if (round < 2)
            ASSERT_TRUE(leave(node));
        else if (round < 4)
            crash(node);
        else
            isolate(node);
        run_for(30s);
        types.erase(node);
        add_client();
        for (const std::string& key : keys) EXPECT_TRUE(save(key, types.begin()->first));
        EXPECT_FALSE(life().is_shared) << round;
        if (round % 2 == 1) beat_as_previous_release();
        run_for(10s);
    }
    run_for(60s);
    EXPECT_EQ(life().generation, 1U);
}

/// A DurableActor whose turns may change nothing.
struct DurableText : DurableActor<DurableText, Add, Do> {
    DurableText(int* starts, int* all_stops) : stops(all_stops) { ++*starts; }
    awaitable<void> on_stop(StopReason /*reason*/) {
        ++*stops;
        co_return;
    }
    std::string on(const Add& message) { return state += message.text; }
    awaitable<std::string> on(Do message) {
        co_await sleep(8s);
        co_return state += message.text;
    }
    std::string state;
    int* stops;
};

/// Which hosts adopt a generation (internals/actors.md, Whose generation a host adopts).
class NewGeneration : public TwoSides {
protected:
    ~NewGeneration() override { notes.reset(); }

    /// Node 2 is frozen until the others have written every key with generation 2.
    void outlive_node_2() {
        split();
        world[2].runtime->pause();
        run_for(45s);
        for (const std::string& key : keys) ASSERT_EQ(save(key, 0).value(), "sss");
        ASSERT_EQ(life().generation, 2U);
    }
    void wake_node_2() {
        world[2].runtime->resume();
        run_for(2s);
    }
    /// The first save may only end the entity in memory.
    void expect_no_write_by(std::size_t node) {
        for (int round = 0; round < 2; ++round)
            for (const std::string& key : keys)
                EXPECT_THAT(save(key, node), FailsWith(Errc::fenced, testing::_)) << key;
    }
    /// As a host of 0.12.0 on this side does after a second cluster or a loss of commits.
    void take_generation_as_previous_release(const std::string& type = "probes") {
        const KeyClaim claim{lives.scope, type, {}};
        database.generation("test", life().identity + "#1",
                            [](const result<std::uint64_t>& number) { EXPECT_EQ(number.value(), 2U); });
        database.save(claim, database.row(*lives.scope, type).value().stored.version + 1,
                      sharding::encode_record(sharding::LifeRecord{2, life().identity}),
                      [](const result<void>& saved) { saved.value(); });
    }
    /// Every key is claimed with generation 2. Node 3 does not host the type.
    void claim_with_generation_2() {
        add_node();
        take_generation_as_previous_release();
        run_for(7s);
        define("passivate", [](Probe& self) { self.passivate(); });
        for (const std::string& key : keys) ASSERT_TRUE(run(key, "passivate") && save(key, 0));
    }
    void leave_with_generation_2() {
        claim_with_generation_2();
        for (std::size_t node = 0; node < 3; ++node) ASSERT_TRUE(leave(node));
    }
    void replace_node_3() {
        add_node();
        ASSERT_TRUE(leave(3));
    }
    /// No ask fails meanwhile.
    void expect_new_host_to_write_within(Duration time, std::uint64_t generation) {
        add_client();
        const std::size_t node = types.begin()->first;
        const Instant began_at = world[node].runtime->monotonic_now();
        for (const std::string& key : keys) EXPECT_TRUE(save(key, node)) << key;
        EXPECT_LE(world[node].runtime->monotonic_now() - began_at, time);
        run_for(60s);
        EXPECT_EQ(life().generation, generation);
    }
    /// A beat of 0.12.0 names only its writer.
    void write_beat_of_previous_release(std::uint64_t writer) {
        database.save(
            lives, life_row().version + 1,
            sharding::encode_record(sharding::BeatRecord{life().generation, life().identity, writer}),
            [](const result<void>& saved) { saved.value(); });
    }
    /// For two minutes, by the clock of `node`.
    void keep_beating_as_previous_release(std::uint64_t writer, std::size_t node) {
        write_beat_of_previous_release(writer);
        auto& clock = *world[node].runtime;
        for (Duration after = 5s; after <= 2min; after += 5s)
            clock.schedule(clock.monotonic_now() + after,
                           [this, writer] { write_beat_of_previous_release(writer); });
    }

    void start_notes() {
        notes =
            Actors<DurableText>::start(world[0].daemon(), {.name = "notes", .count = 1, .store = clients[0]},
                                       &note_starts, &note_stops)
                .value();
        ASSERT_EQ(ask(*notes, "a", with<Add>("x")).value(), "x");
        run_for(6s);
    }

    int note_starts = 0;
    int note_stops = 0;
    std::optional<Actors<DurableText>> notes;
};

TEST_F(NewGeneration, IsNotAdoptedByAFrozenSideThatWakes) {
    outlive_node_2();
    wake_node_2();
    expect_no_write_by(2);
    run_for(90s);
    expect_no_write_by(2);
    for (const std::string& key : keys) EXPECT_EQ(save(key, 0).value(), "ssss");
    EXPECT_EQ(life().generation, 2U);
}

TEST_F(NewGeneration, KeepsTheWokenSideFromAKeyThatStillHasTheFormerOne) {
    const std::string key = key_on(0, 1); // the side of node 2 gets the higher token for it
    ASSERT_TRUE(add(key, "unsaved"));
    outlive_node_2();
    wake_node_2();
    EXPECT_THAT(save(key, 2), FailsWith(Errc::fenced, HasSubstr("another side")));
    EXPECT_EQ(save(key, 0).value(), "unsaveds");
}

TEST_F(NewGeneration, IsReplacedByTheWokenSideOnceTheOtherOneHasStopped) {
    outlive_node_2();
    wake_node_2();
    crash(0);
    crash(1);
    run_for(26s);
    expect_no_write_by(2);
    run_for(14s);
    for (const std::string& key : keys) EXPECT_EQ(save(key, 2).value(), "ssss");
}

TEST_F(NewGeneration, IsNotAdoptedAtTheFirstReadOfAHostOnTheWokenSide) {
    outlive_node_2();
    wake_node_2();
    const std::size_t node = world.hosts.size();
    world.add_host();
    world.cut({world.hosts[node]}, {world.hosts[0], world.hosts[1]});
    RemoteAdapterConfig config = world.config(node);
    config.daemon.cluster.seed_nodes = {world[2].address()};
    types.emplace(
        node,
        Actors<Probe>::start(world.start(node, config).daemon(), options, std::ref(scripts), node).value());
    run_for(10s);
    ASSERT_TRUE(leave(2));
    run_for(5s);
    for (const std::string& key : keys)
        EXPECT_THAT(save(key, node), FailsWith(Errc::fenced, HasSubstr("another side"))) << key;
}

TEST_F(NewGeneration, IsNotAdoptedByTheWokenSideFromARecordWithoutAWriter) {
    outlive_node_2();
    for (const std::size_t node : {0, 1}) fail_beats_of(node);
    beat_as_previous_release();
    wake_node_2();
    expect_no_write_by(2);
}

TEST_F(NewGeneration, IsAdoptedFromAMemberOfThePreviousReleaseThatDoesNotBeat) {
    take_generation_as_previous_release();
    run_for(6s);
    EXPECT_NE(life().writer, 0U);
    run_for(60s);
    EXPECT_EQ(life().generation, 2U);
}

TEST_F(NewGeneration, IsReplacedWithin40SecondsIfARecordWithoutAWriterFollowsAMissedOne) {
    beat_as_previous_release();
    take_generation_as_previous_release();
    run_for(40s);
    EXPECT_EQ(life().generation, 3U);
}

TEST_F(NewGeneration, IsAdoptedLongAfterItsWriterHasLeft) {
    leave_with_generation_2();
    run_for(5min);
    expect_new_host_to_write_within(1s, 2);
}

TEST_F(NewGeneration, IsReplacedAtOnceAfterALeaveIfNoNamedMemberRemains) {
    leave_with_generation_2();
    replace_node_3();
    expect_new_host_to_write_within(1s, 3);
    EXPECT_EQ(logged("sharding.store.regained"), "");
}

TEST_F(NewGeneration, IsReplacedAtOnceAfterAllHostsHaveLeftTogether) {
    claim_with_generation_2();
    for (std::size_t node = 0; node < 3; ++node) world[node].daemon().async_leave([](const result<void>&) {});
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped && world[1].stopped && world[2].stopped; }));
    types.clear();
    replace_node_3();
    expect_new_host_to_write_within(1s, 3);
}

TEST_F(NewGeneration, DoesNotHoldUpTheLastHostsLeaveIfItsRowCannotBeRead) {
    claim_with_generation_2();
    for (const std::size_t node : {0, 1}) ASSERT_TRUE(leave(node));
    std::vector<UniqueFunction<void()>> reads;
    clients[2]->set_hooks({.schedule = [&reads](const Call& call, auto, UniqueFunction<void()> step) {
        if (call.claim.scope->type == "muster.lives") return reads.push_back(std::move(step));
        step();
    }});
    const Instant began_at = world[3].runtime->monotonic_now();
    EXPECT_TRUE(leave(2));
    EXPECT_LT(world[3].runtime->monotonic_now() - began_at, 5s);
    clients[2]->set_hooks({});
}

TEST_F(NewGeneration, IsReplacedWithoutAFencedAskAfterALastHostOfThePreviousRelease) {
    leave_with_generation_2();
    write_beat_of_previous_release(life().writer);
    expect_new_host_to_write_within(9s, 3);
}

TEST_F(NewGeneration, IsReplacedWithoutAFencedAskLongAfterACrashOfAllHosts) {
    claim_with_generation_2();
    for (std::size_t node = 0; node < 3; ++node) {
        crash(node);
        world[3].daemon().down(world.address_of(node));
    }
    run_for(40s);
    replace_node_3();
    expect_new_host_to_write_within(9s, 3);
}

TEST_F(NewGeneration, IsNeitherAdoptedNorReplacedAtAFirstReadWhileItsRemovedWriterBeats) {
    leave_with_generation_2();
    keep_beating_as_previous_release(life().writer, 3);
    add_client();
    expect_no_write_by(4);
    run_for(60s);
    expect_no_write_by(4);
    EXPECT_EQ(life().generation, 2U);
}

/// Node 2 freezes while the others are unreachable but still Up, and removes them only after it has woken.
class LateRemoval : public NewGeneration {
protected:
    LateRemoval() { tolerate_failures_for(1h); }

    void freeze_node_2() {
        isolate(2);
        ASSERT_TRUE(world.run_until([&] {
            return world[2].snapshot().state->latest().reachability().all_unreachable().size() == 2;
        }));
        world[2].runtime->pause();
        world[0].daemon().down(world[2].address());
        run_for(40s);
        take_generation_as_previous_release();
        run_for(7s);
        for (const std::string& key : keys) ASSERT_EQ(save(key, 0).value(), "ss");
    }
    void expect_node_2_to_stay_fenced() {
        wake_node_2();
        for (const std::size_t node : {0, 1}) world[2].daemon().down(world[node].address());
        run_for(40s);
        // The first save may only end the entity in memory. The second one must not even try a claim.
        EXPECT_THAT(save(keys[2], 2), FailsWith(Errc::fenced, testing::_));
        EXPECT_THAT(save(keys[2], 2), FailsWith(Errc::fenced, HasSubstr("another side")));
        for (const std::string& key : keys) EXPECT_TRUE(save(key, 0)) << key;
        EXPECT_EQ(life().generation, 2U);
    }
};

TEST_F(LateRemoval, AGenerationIsNotAdoptedFromUnreachableMembers) {
    freeze_node_2();
    expect_node_2_to_stay_fenced();
}

TEST_F(LateRemoval, ABeatOfThePreviousReleaseIsNotAdoptedOnceItsWriterIsRemoved) {
    freeze_node_2();
    for (const std::size_t node : {0, 1}) fail_beats_of(node);
    keep_beating_as_previous_release(life().writer, 0);
    expect_node_2_to_stay_fenced();
}

TEST_F(NewGeneration, LetsADurableActorStopWithoutLoadingItAgain) {
    start_notes();
    take_generation_as_previous_release("notes");
    run_for(6s);
    ASSERT_TRUE(leave(0));
    EXPECT_EQ(note_starts, 1);
    EXPECT_EQ(note_stops, 1);
}

TEST_F(NewGeneration, LoadsADurableActorAgainSoThatTheFormerOneCannotFenceIt) {
    start_notes();
    take_generation_as_previous_release("notes");
    run_for(6s);
    EXPECT_EQ(ask(*notes, "a", with<Add>("")).value(), "x");
    EXPECT_EQ(ask(*notes, "a", with<Add>("")).value(), "x");
    EXPECT_EQ(database.row({"test", "default", "notes"}, "a").value().fence.generation, 2U);
    EXPECT_EQ(note_starts, 2);
}

TEST_F(NewGeneration, LoadsADurableActorAgainThatHasVerifiedItsClaimDuringTheAdoption) {
    start_notes();
    std::vector<UniqueFunction<void()>> beats;
    clients[0]->set_hooks({.schedule = [&beats](const Call& call, auto, UniqueFunction<void()> step) {
        if (is_beat(call) && call.claim.key == "notes" && beats.empty())
            return beats.push_back(std::move(step));
        step();
    }});
    take_generation_as_previous_release("notes");
    ASSERT_TRUE(world.run_until([&] { return !beats.empty(); }));
    EXPECT_EQ(ask(*notes, "a", with<Add>("")).value(), "x");
    beats.front()();
    clients[0]->set_hooks({});
    run_for(1s);
    EXPECT_EQ(ask(*notes, "a", with<Add>("")).value(), "x");
    EXPECT_EQ(database.row({"test", "default", "notes"}, "a").value().fence.generation, 2U);
}

TEST_F(NewGeneration, LetsTheRunningTurnOfADurableActorCommit) {
    start_notes();
    std::optional<result<std::string>> slow;
    notes->async_ask("a", with<Do>("y"), 60s,
                     [&slow](result<std::string> reply) { slow = std::move(reply); });
    take_generation_as_previous_release("notes");
    run_for(6s);
    EXPECT_EQ(ask(*notes, "a", with<Add>("z")).value(), "xyz");
    EXPECT_EQ(slow.value().value(), "xy");
    EXPECT_EQ(note_starts, 2);
}

TEST_F(NewGeneration, IsNotAssumedWhileAHostAsksForItsGenerationAfterAReconnect) {
    start_notes();
    std::vector<UniqueFunction<void()>> reads;
    clients[0]->set_hooks({.schedule = [&reads](const Call& call, auto, UniqueFunction<void()> step) {
        if (call.claim.scope->type == "muster.lives") return reads.push_back(std::move(step));
        step();
    }});
    // A refused claim makes the host ask, and it gets no reply.
    const KeyClaim later{
        std::make_shared<const StoreScope>(StoreScope{"test", "default", "notes"}), "b", {.generation = 9}};
    database.load(later, [](const result<StoredState>& row) { row.value(); });
    ASSERT_THAT(ask(*notes, "b", with<Add>("")), FailsWith(Errc::fenced, testing::_));
    database.reconnect_clients();
    EXPECT_EQ(ask(*notes, "a", with<Add>("")).value(), "x");
    EXPECT_EQ(note_starts, 1);
    clients[0]->set_hooks({});
}

TEST(SideWatch, ARefusedClaimCountsOnlyIfItsTenureOutlastsALease) {
    const KeyFence fence{.generation = 1, .token = {2, 3}};
    using Token = std::optional<FencingToken>;
    for (const Token& later : {Token{}, Token{FencingToken{2, 5}}, Token{fence.token}}) {
        sharding::SideWatch watch{sharding::NodeId{1}};
        watch.on_refused_claim(0, fence, Instant{});
        EXPECT_FALSE(watch.confirm_refusal(Instant{} + 5s, [&](sharding::Shard) { return fence.token; }));
        watch.confirm_refusal(Instant{} + 6s, [&](sharding::Shard) { return later; });
        EXPECT_EQ(watch.must_mark({.generation = 1}), later == fence.token);
        EXPECT_FALSE(watch.must_mark({.generation = 2}));
    }
}

TEST(SideWatch, OnlyWritersThatAreNonMembersForEachOtherAreTwoSides) {
    const auto beat = [](std::uint64_t writer, const std::set<std::uint64_t>& members,
                         const sharding::BeatRecord& row) {
        return sharding::SideWatch{sharding::NodeId{writer}}.next_beat(
            row, [&](sharding::NodeId node) { return members.contains(static_cast<std::uint64_t>(node)); });
    };
    const sharding::BeatRecord first = beat(1, {1}, {});
    const sharding::BeatRecord of_other_side = beat(3, {3}, first);
    EXPECT_FALSE(of_other_side.is_shared);
    EXPECT_TRUE(beat(1, {1}, of_other_side).is_shared);
    EXPECT_TRUE(beat(5, {1, 5}, beat(3, {3}, of_other_side)).is_shared);
    EXPECT_FALSE(beat(1, {1}, beat(3, {1, 3}, first)).is_shared) << "the late beat of a removed poller";
    EXPECT_FALSE(beat(1, {1}, beat(3, {1, 3}, of_other_side)).is_shared) << "3 has learned of the joiner 1";
}

} // namespace
} // namespace muster::test
