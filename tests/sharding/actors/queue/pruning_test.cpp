// SPDX-License-Identifier: Apache-2.0
/// The rows of erased keys leave the store, and a key that is created again loses nothing.
#include "journals.hpp"

namespace muster::test {
namespace {

class Pruning : public Journals {
protected:
    explicit Pruning(std::size_t nodes = 1) : Journals(nodes) {
        scripts.by_text["!"] = [](Journal& self) { self.entity_context().erase_all(); };
    }

    bool has_row(std::string_view key) { return kit.store().row(*scope, key).has_value(); }
    /// Its last commit has this version.
    void erase_at(const std::string& key, int version) {
        for (int commit = 1; commit < version; ++commit) ASSERT_TRUE(append(key, "old"));
        ASSERT_TRUE(append(key, "!"));
    }
    void sweep() { kit.advance(7s); }
    /// Holds these calls before they reach the database, until resume().
    void hold(Store::CallKind kind, const std::string& key) {
        kit.store().set_hooks({.schedule = [this, kind, key](const Store::Call& call, Store::Step,
                                                             UniqueFunction<void()> step) {
            if (is_holding && call.kind == kind && call.claim.key == key)
                return held.push_back(std::move(step));
            kit.world().after(1ms, std::move(step));
        }});
    }
    void resume() {
        ASSERT_FALSE(held.empty());
        is_holding = false;
        for (UniqueFunction<void()>& step : std::exchange(held, {})) step();
        kit.advance(100ms);
    }
    /// The row of "a" returns from its former life, at version 3. The entity has made so many commits since.
    void undo_pruning(int commits) {
        erase_at("a", 3);
        const auto standby = kit.store().back_up_database();
        sweep();
        ASSERT_FALSE(has_row("a"));
        for (int commit = 0; commit < commits; ++commit) ASSERT_TRUE(append("a", "lost"));
        kit.store().restore_database(*standby);
        kit.store().reconnect_clients();
    }
    /// Another activation erases and prunes "a", which is in shard 0. Its entity does not learn of that.
    void prune_with(KeyFence fence) {
        const auto direct = kit.store().another_client();
        const std::uint64_t version = row("a").stored.version + 1;
        direct->load({scope, "a", fence}, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
        direct->erase({scope, "a", fence}, version, [](const result<void>& erased) { EXPECT_TRUE(erased); });
        ++fence.activation;
        direct->list_unused_rows(scope, {}, [&](const result<UnusedRowPage>& page) {
            direct->prune_rows(scope, {0, page->rows, fence, page->scan.server},
                               [](const result<PruneOutcome>&) {});
        });
        ASSERT_FALSE(has_row("a"));
    }
    void prune_as_later_owner() {
        KeyFence later = row("a").fence;
        ++later.token.counter;
        prune_with(later);
    }
    void expect_stored_append() {
        EXPECT_EQ(append("a", "new").value(), 3U);
        kit.passivate<Journal>("a");
        EXPECT_EQ(read("a"), "new");
    }
    void leave_host_of(std::string_view key) {
        const std::size_t host = kit.host_of<Journal>(key);
        kit.world().leave(host);
        ASSERT_TRUE(kit.world().run_until([&] { return !kit.world()[host].running(); }, 30s));
    }

    std::vector<UniqueFunction<void()>> held;
    bool is_holding = true;
};
class PruningOnThreeNodes : public Pruning {
protected:
    PruningOnThreeNodes() : Pruning(3) {}
};

TEST_F(PruningOnThreeNodes, ErasedKeysLeaveNoRowAndStartAgainAtVersion1) {
    constexpr int keys = 100;
    start();
    for (int key = 0; key < keys; ++key) erase_at(std::to_string(key), 2);
    sweep();
    for (int key = 0; key < keys; ++key) EXPECT_FALSE(has_row(std::to_string(key))) << key;
    EXPECT_GE(total("sharding.rows.pruned"), keys);
    EXPECT_EQ(append("7", "new").value(), 3U);
    EXPECT_EQ(row("7").stored.version, 1U);
    EXPECT_THAT(logged("sharding.store.rewound"), testing::IsEmpty());
}

TEST_F(PruningOnThreeNodes, AKeyThatWasOnlyReadKeepsItsRowUntilItsHostCrashes) {
    start();
    ASSERT_EQ(read("a"), "");
    sweep();
    EXPECT_TRUE(has_row("a"));
    kit.crash_host_of<Journal>("a");
    EXPECT_TRUE(kit.world().run_until([this] { return !has_row("a"); }, 90s));
}

TEST_F(Pruning, AStoppedGenerationLosesItsErasedKeysWithinAMinuteAndItsMereClaimsLater) {
    const auto direct = kit.store().another_client();
    for (const char* key : {"claimed", "erased"})
        direct->load({scope, key, {}}, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    direct->erase({scope, "erased", {}}, 1, [](const result<void>& erased) { EXPECT_TRUE(erased); });
    start();
    kit.advance(1min);
    EXPECT_FALSE(has_row("erased"));
    EXPECT_TRUE(has_row("claimed"));
    kit.advance(5min);
    EXPECT_FALSE(has_row("claimed"));
}

TEST_F(PruningOnThreeNodes, AKeyThatWasHandedOverKeepsItsRow) {
    start();
    ASSERT_EQ(read("a"), "");
    leave_host_of("a");
    kit.advance(15s);
    EXPECT_TRUE(has_row("a"));
}

TEST_F(Pruning, AKeyKeepsItsRowWhileOneOfItsSendsWaits) {
    let_fail("1");
    let_send("first", "b", Append{"1"});
    let_send("second", "b", Append{"2"});
    start();
    ASSERT_TRUE(append("a", "old") && append("a", "first") && append("a", "!"));
    sweep();
    ASSERT_TRUE(has_row("a"));
    ASSERT_TRUE(append("a", "second") && append("a", "!"));
    scripts.by_text.erase("1");
    kit.advance(30s);
    EXPECT_EQ(read("b"), "12");
    EXPECT_FALSE(has_row("a"));
}

TEST_F(Pruning, AKeyKeepsItsRowUntilItsRepliesExpire) {
    start();
    ASSERT_TRUE(append("a", "!", "request"));
    sweep();
    EXPECT_TRUE(has_row("a"));
    kit.skip(62min);
    sweep();
    EXPECT_FALSE(has_row("a"));
}

TEST_F(Pruning, AFailoverAfterTheListingKeepsTheRow) {
    start();
    erase_at("a", 1);
    hold(Store::CallKind::Prune, "");
    sweep();
    kit.store().restore_database(*kit.store().back_up_database());
    resume();
    EXPECT_TRUE(has_row("a"));
}

TEST_F(Pruning, AKeyThatStartsAfterItsOwnerHasAgreedKeepsItsRow) {
    start();
    erase_at("a", 1);
    hold(Store::CallKind::Prune, "");
    sweep();
    ASSERT_EQ(read("a"), "");
    resume();
    expect_stored_append();
}

TEST_F(Pruning, ALoadThatTheFloorOvertakesIsRepeatedAndLosesNoTell) {
    options.count = 1;
    start();
    hold(Store::CallKind::Load, "slow");
    ASSERT_TRUE(kit.actors<Journal>().tell("slow", Append{"told"}));
    kit.advance(10ms);
    erase_at("a", 1);
    ASSERT_TRUE(kit.world().run_until([this] { return !has_row("a"); }, 7s));
    resume();
    EXPECT_EQ(kit.store().fenced_calls(), 1U);
    EXPECT_EQ(read("slow"), "told");
}

TEST_F(Pruning, AFormerOwnerWhoseRowIsGoneRaisesNoAlarm) {
    options.count = 1;
    start();
    ASSERT_TRUE(append("a", "1"));
    prune_as_later_owner();
    EXPECT_EQ(append("a", "2").error().code, Errc::timed_out);
    EXPECT_THAT(logged("sharding.store.rewound"), testing::IsEmpty());
}

TEST_F(Pruning, TheOutcomeOfACommitWhoseRowIsGoneIsUnknownAlsoIfTheFloorCannotBeRead) {
    options.count = 1;
    start();
    ASSERT_EQ(read("a"), "");
    prune_as_later_owner();
    kit.store().set_hooks({.fault = [](const Store::Call& call) {
        return call.kind == Store::CallKind::Prune ? Store::Fault::Unreachable : Store::Fault::None;
    }});
    EXPECT_EQ(append("a", "1").error().code, Errc::timed_out);
}

TEST_F(PruningOnThreeNodes, NoFloorRisesWhileAKeyOfTheShardIsLent) {
    options.count = 1;
    options.turn_timeout = 60s;
    start();
    hold(Store::CallKind::Load, "slow");
    ASSERT_TRUE(kit.actors<Journal>().tell("slow", Append{"told"}));
    kit.advance(100ms);
    kit.world().leave(kit.host_of<Journal>("slow"));
    ASSERT_TRUE(kit.world().run_until([this] { return total("sharding.keys.lent") == 1; }, 5s));
    erase_at("a", 1);
    sweep();
    EXPECT_TRUE(has_row("a"));
    resume();
    EXPECT_TRUE(kit.world().run_until([this] { return !has_row("a"); }, 15s));
    EXPECT_EQ(read("slow"), "told");
}

TEST_F(PruningOnThreeNodes, AStateIsNotHandedOverToTheRowOfAnotherLifeWithItsVersion) {
    options.count = 1;
    start();
    ASSERT_TRUE(append("a", "lost"));
    KeyClaim other{scope, "a", row("a").fence};
    prune_with(other.fence);
    ++other.fence.activation;
    const auto direct = kit.store().another_client();
    direct->load(other, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    direct->erase(other, 1, [](const result<void>& erased) { EXPECT_TRUE(erased); });
    leave_host_of("a");
    expect_stored_append();
}

/// It tells why it has started.
struct Witness : DurableActor<Witness, Append, Read> {
    void on_start(StartReason reason) { has_moved = reason == StartReason::Moved; }
    std::uint64_t on(const Append& append) {
        if (append.text == "!") erase();
        return 0;
    }
    std::string on(Read /*message*/) const { return has_moved ? "moved" : "new"; }
    bool has_moved = false;
    std::string state;
};

TEST_F(PruningOnThreeNodes, AnErasedKeyThatIsOnlyReadStillMoves) {
    kit.start<Witness>({.name = scope->type});
    // A host that has written no state hands none over.
    for (const char* text : {"1", "!"}) ASSERT_TRUE(kit.ask<Witness>("a", Append{text}));
    ASSERT_EQ(kit.ask<Witness>("a", Read{}).value(), "new");
    ASSERT_EQ(row("a").stored.version, 2U);
    const std::size_t host = kit.host_of<Witness>("a");
    kit.world().leave(host);
    ASSERT_TRUE(kit.world().run_until([&] { return !kit.world()[host].running(); }, 30s));
    EXPECT_EQ(kit.ask<Witness>("a", Read{}).value(), "moved");
}

/// The parameter is the version that the key's second life has reached: below, at or above that of its first.
class UndonePruning : public PruningOnThreeNodes, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(, UndonePruning, testing::Values(1, 3, 4));

TEST_P(UndonePruning, LosesNoLaterCommit) {
    start();
    undo_pruning(GetParam());
    expect_stored_append();
}

TEST_P(UndonePruning, HandsNoLostStateOver) {
    start();
    undo_pruning(GetParam());
    leave_host_of("a");
    expect_stored_append();
}

/// It saves by hand.
struct Notebook : Actor<Notebook, Append, Read> {
    boost::asio::awaitable<std::uint64_t> on(Append append) {
        state += append.text;
        auto writing = append.text == "!" ? erase() : save();
        co_await std::move(writing);
        co_return state.size();
    }
    std::string on(Read /*message*/) const { return state; }
    std::string state;
};

TEST_F(Pruning, AnActorIsPrunedAndCountsOnFromARowThatReturns) {
    kit.start<Notebook>({.name = scope->type});
    for (const char* text : {"1", "2", "!"}) ASSERT_TRUE(kit.ask<Notebook>("a", Append{text}));
    const auto standby = kit.store().back_up_database();
    sweep();
    ASSERT_FALSE(has_row("a"));
    ASSERT_TRUE(kit.ask<Notebook>("a", Append{"x"}));
    kit.store().restore_database(*standby);
    kit.store().reconnect_clients();
    ASSERT_TRUE(kit.ask<Notebook>("a", Append{"y"}));
    kit.passivate<Notebook>("a");
    EXPECT_EQ(kit.ask<Notebook>("a", Read{}).value(), "xy");
}

} // namespace
} // namespace muster::test
