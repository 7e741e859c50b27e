// SPDX-License-Identifier: Apache-2.0
/// After a failover, no answer from memory shows a commit that the database has lost.
#include "journals.hpp"

namespace muster::test {
namespace {

class LostCommits : public Journals {
protected:
    using Journals::Journals;

    /// The mark of the type stays as it is, so only the row of "a" shows the loss.
    void lose_request() {
        start();
        ASSERT_TRUE(append("a", "1"));
        const auto standby = kit.store().back_up_database();
        ASSERT_EQ(append("a", "2", "request").value(), 2U);
        kit.store().restore_database(*standby);
    }
    std::string stored_journal() {
        EXPECT_TRUE(kit.passivate<Journal>("a"));
        return read("a");
    }
    void start_many(int count) {
        start();
        for (int key = 0; key < count; ++key) begin_append(std::to_string(key), ".");
        kit.advance(2s);
    }
    /// Holds the loads and checks of journals, which `held` gets.
    void hold_loads(std::vector<UniqueFunction<void()>>& held) {
        const auto schedule = [this, &held](const Store::Call& call, Store::Step step,
                                            UniqueFunction<void()> work) {
            if (call.kind == Store::CallKind::Load && call.claim.scope->type == "journals" &&
                step == Store::Step::Completion)
                return held.push_back(std::move(work));
            kit.world().after(1ms, std::move(work));
        };
        kit.store().set_hooks({.schedule = schedule});
    }
};
class LostCommitsOnTwoNodes : public LostCommits {
protected:
    LostCommitsOnTwoNodes() : LostCommits(2) {}
};

TEST_F(LostCommits, AreNotReadFromMemoryAfterAReconnectAndRaiseTheAlarm) {
    lose_request();
    kit.store().reconnect_clients();
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(logged("sharding.store.rewound").size(), 1U);
}

TEST_F(LostCommits, RunAgainWhenTheyAreRetriedAfterAReconnect) {
    lose_request();
    kit.store().reconnect_clients();
    EXPECT_EQ(append("a", "2", "request").value(), 2U);
    EXPECT_EQ(stored_journal(), "12");
}

TEST_F(LostCommits, AreNotConfirmedToARetryAlsoIfTheStoreHasNoticedNothing) {
    calls->hides_reconnects = true;
    lose_request();
    EXPECT_FALSE(append("a", "2", "request"));
    EXPECT_EQ(logged("sharding.store.rewound").size(), 1U);
    EXPECT_EQ(append("a", "2", "request").value(), 2U);
    EXPECT_EQ(stored_journal(), "12");
}

TEST_F(LostCommits, AWriteThatFindsItsValueInMemoryIsCheckedAgainstTheRow) {
    calls->hides_reconnects = true;
    lose_request();
    EXPECT_FALSE(append("a", ""));
    EXPECT_EQ(append("a", "").value(), 1U);
}

TEST_F(LostCommits, AFormerOwnerAcknowledgesNoWriteThatChangesNothing) {
    start();
    ASSERT_TRUE(append("a", "1"));
    calls->reset();
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(calls->of("a").commits, 0);
    EXPECT_TRUE(append("a", "") && append("a", "2"));
    EXPECT_EQ(calls->of("a").commits, 2);

    KeyFence successor = row("a").fence;
    ++successor.token.counter;
    kit.store().load({scope, "a", successor}, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    kit.advance(10ms);
    EXPECT_EQ(append("a", "").error().code, Errc::fenced);
}

TEST_F(LostCommits, AReconnectWithoutALossCostsOneReadOfEachKeyThatIsUsed) {
    int starts = 0;
    scripts.on_start = [&starts](Journal&) { ++starts; };
    start();
    ASSERT_TRUE(append("a", "1") && append("idle", "1"));
    calls->reset();
    kit.store().reconnect_clients();
    for (int time = 0; time < 3; ++time) EXPECT_EQ(read("a"), "1");
    kit.advance(10s);
    EXPECT_EQ(calls->of("a").checks, 1);
    EXPECT_EQ(calls->of("a").claims + calls->of("idle").checks, 0);
    EXPECT_EQ(starts, 2);
    EXPECT_THAT(logged("sharding.store.rewound"), testing::IsEmpty());
}

TEST_F(LostCommits, OnlyABoundedNumberOfEntitiesVerifyAtOnce) {
    constexpr int keys = 700;
    start_many(keys);
    std::vector<UniqueFunction<void()>> held;
    hold_loads(held);
    kit.store().reconnect_clients();
    std::vector<Outcome> outcomes;
    outcomes.reserve(keys);
    for (int key = 0; key < keys; ++key) outcomes.push_back(begin_append(std::to_string(key), "."));
    for (const std::size_t expected : {256U, 256U, 188U, 0U}) {
        kit.advance(200ms);
        EXPECT_EQ(held.size(), expected);
        for (UniqueFunction<void()>& step : std::exchange(held, {})) step();
    }
    kit.store().set_hooks({});
    for (const Outcome& outcome : outcomes) EXPECT_EQ(outcome->value().value(), 2U);
}

TEST_F(LostCommits, RaiseTheAlarmWhenTheirEntityIsPassivated) {
    lose_request();
    kit.store().reconnect_clients();
    kit.passivate<Journal>("a");
    EXPECT_EQ(logged("sharding.store.rewound").size(), 1U);
}

TEST_F(LostCommitsOnTwoNodes, AreNotHandedOverAlthoughAMoveVerifiesNoRow) {
    lose_request();
    kit.store().reconnect_clients();
    calls->reset();
    const std::size_t host = kit.host_of<Journal>("a");
    kit.world().leave(host);
    ASSERT_TRUE(kit.world().run_until([&] { return !kit.world()[host].running(); }, 30s));
    EXPECT_EQ(calls->of("a").checks, 0);
    EXPECT_EQ(read("a"), "1");
}

TEST_F(LostCommitsOnTwoNodes, EntitiesThatWaitToVerifyStillMoveIfTheStoreIsAway) {
    const auto empty = kit.store().back_up_database();
    start_many(3000);
    kit.store().restore_database(*empty);
    ASSERT_FALSE(append("0", "."));
    kit.advance(200ms); // its host has found the loss, so its entities verify also before a move
    bool is_away = true;
    kit.store().set_hooks({.fault = [&is_away](const Store::Call&) {
        return is_away ? Store::Fault::Unreachable : Store::Fault::None;
    }});
    const std::size_t host = kit.host_of<Journal>("0");
    kit.world().leave(host);
    EXPECT_TRUE(kit.world().run_until([&] { return !kit.world()[host].running(); }, 10s));
    is_away = false;
    kit.store().set_hooks({});
    kit.advance(10s);
    EXPECT_EQ(read("0"), "");
}

} // namespace
} // namespace muster::test
