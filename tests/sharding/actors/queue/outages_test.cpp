// SPDX-License-Identifier: Apache-2.0
/// Accepted tells take effect once and in order, although the database is away and their shard moves.
#include "journals.hpp"

namespace muster::test {
namespace {

/// Three hosts, each with a client of its own.
class StoreOutage : public testing::Test {
protected:
    using Fault = Store::Fault;
    static constexpr std::size_t nodes = 3;

    StoreOutage() {
        types = kit.on_each_node([this](Node& node) { return start_on(node); });
        kit.advance(5s);
        for (int number = 0; key.empty(); ++number)
            if (host_of(std::to_string(number)) != 0) key = std::to_string(number);
        host = host_of(key);
        tell(1);
    }

    Actors<Journal> start_on(Node& node) {
        std::size_t index = 0;
        while (kit.world()[index].address != node.snapshot().self().address()) ++index;
        const auto fault = [this, index](const Store::Call& call) {
            if (call.kind == Store::CallKind::Save && call.claim.key == "unwritable") return Fault::DiskFull;
            const bool is_held = holds_key && call.claim.key == key && call.claim.scope->type == "journals";
            return is_held ? Fault::Unreachable : faults.at(index);
        };
        const auto client = kit.store().another_client();
        client->set_hooks({.fault = fault,
                           .schedule = [this](const Store::Call&, Store::Step, UniqueFunction<void()> step) {
                               kit.world().after(1ms, std::move(step));
                           }});
        const DurableActorOptions options{.name = "journals", .count = 12, .store = client};
        return Actors<Journal>::start(node, options, &scripts).value();
    }
    std::size_t host_of(const std::string& name) {
        for (const std::size_t node : kit.world().running())
            if (const ShardGroup& group = kit.on(node, types).group(); group.runs(group.shard_of(name)))
                return node;
        throw std::runtime_error{"the key has no host"};
    }
    Actors<Journal>& sender() { return kit.on(kit.world().running().front(), types); }

    /// Numbered tells, 100 ms apart.
    void tell(int count) {
        for (; count > 0; --count, kit.advance(100ms)) {
            const std::string text = std::to_string(++told) + ' ';
            ASSERT_TRUE(sender().tell(key, Append{text}));
            expected += text;
        }
    }
    template <class Message>
    result<ReplyOf<Message>> ask(const Message& message, std::chrono::milliseconds timeout = 5s) {
        std::optional<result<ReplyOf<Message>>> outcome;
        sender().async_ask(key, message, timeout,
                           [&outcome](result<ReplyOf<Message>> reply) { outcome = std::move(reply); });
        kit.world().run_until([&] { return outcome.has_value(); }, timeout + 1s);
        return outcome.value();
    }
    std::string recover() {
        faults.fill(Fault::None);
        kit.advance(10s);
        return ask(Read{}).value();
    }
    void expect_no_loss() {
        EXPECT_EQ(recover(), expected);
        EXPECT_THAT(logged_by(kit, "sharding.tells.uncommitted"), testing::IsEmpty());
    }

    result<void> leave(std::size_t node) {
        std::optional<result<void>> left;
        kit.world().leave(node);
        kit.world()[node].daemon().async_leave([&left](result<void> outcome) { left = std::move(outcome); });
        EXPECT_TRUE(kit.world().run_until([&] { return left && !kit.world()[node].running(); }, 200s));
        return left.value();
    }
    void let_others_leave() {
        for (const std::size_t node : kit.world().running())
            if (node != host) leave(node).value();
    }
    KeyClaim claim_of_row() { return {scope, key, kit.store().row(*scope, key).value().fence}; }

    const std::shared_ptr<const StoreScope> scope =
        std::make_shared<const StoreScope>(StoreScope{"sim", "default", "journals"});
    std::array<Fault, nodes> faults{};
    std::string key;        ///< not on node 0
    bool holds_key = false; ///< only the calls for that key fail
    JournalScripts scripts;
    sim::EntityKit kit{{.nodes = nodes}};
    sim::EntityKit::PerNode<Actors<Journal>> types;
    std::size_t host = 0;
    int told = 0;
    std::string expected;
};

/// With Unreachable a commit is absent. With TimedOut it lands without a reply.
class StoreOutageOfEachKind : public StoreOutage, public testing::WithParamInterface<Store::Fault> {};
INSTANTIATE_TEST_SUITE_P(Faults, StoreOutageOfEachKind,
                         testing::Values(Store::Fault::Unreachable, Store::Fault::TimedOut,
                                         Store::Fault::DiskFull));

TEST_P(StoreOutageOfEachKind, LosesNoTellIfItOutlastsTheTurnTimeout) {
    faults.fill(GetParam());
    tell(400);
    expect_no_loss();
}

TEST_P(StoreOutageOfEachKind, ReleasesWhatTheTurnsHaveHeldBackOnce) {
    int actions = 0;
    scripts.by_text["2 "] = [&actions](Journal& self) {
        self.entity_context().after_commit([&actions] { ++actions; });
    };
    faults.fill(GetParam());
    tell(120);
    EXPECT_EQ(actions, 0);
    expect_no_loss();
    EXPECT_EQ(actions, 1);
}

TEST_P(StoreOutageOfEachKind, LosesAndRepeatsNoTellIfTheHostLeaves) {
    faults.at(host) = GetParam();
    tell(5);
    EXPECT_TRUE(leave(host));
    tell(5);
    expect_no_loss();
    EXPECT_EQ(total_of(kit, "sharding.tells.rerun"), GetParam() == Fault::TimedOut ? 0 : 1);
}

TEST_P(StoreOutageOfEachKind, LosesAndRepeatsNoTellIfTheHostWithdraws) {
    faults.at(host) = GetParam();
    tell(300);
    EXPECT_NE(host_of(key), host);
    expect_no_loss();
}

TEST_P(StoreOutageOfEachKind, LosesAndRepeatsNoTellIfTheShardMovesTwice) {
    faults.fill(GetParam());
    tell(5);
    EXPECT_TRUE(leave(host));
    tell(5);
    EXPECT_TRUE(leave(host_of(key)));
    tell(5);
    expect_no_loss();
}

TEST_P(StoreOutageOfEachKind, LosesAndRepeatsNoTellInARebalance) {
    const std::size_t joiner = host;
    leave(joiner).value();
    tell(1);
    faults.fill(GetParam());
    faults.at(joiner) = Fault::None;
    tell(5);
    kit.world().start(joiner);
    tell(70);
    EXPECT_EQ(host_of(key), joiner);
    expect_no_loss();
}

TEST_P(StoreOutageOfEachKind, FailsTheStopOfTheLastHostIfTellsAreUncommitted) {
    let_others_leave();
    tell(1);
    faults.fill(GetParam());
    tell(5);
    EXPECT_FALSE(leave(host));
    EXPECT_THAT(logged_by(kit, "sharding.tells.uncommitted"), testing::Not(testing::IsEmpty()));
}

TEST_F(StoreOutage, FailsTheStopOfTheLastHostIfTellsWaitForAStart) {
    let_others_leave();
    faults.fill(Fault::Unreachable);
    key = "not loaded";
    tell(5);
    EXPECT_FALSE(leave(host));
}

TEST_F(StoreOutage, ThatEndsDuringTheStopOfTheLastHostLosesNothing) {
    let_others_leave();
    tell(1);
    faults.fill(Fault::Unreachable);
    tell(5);
    kit.world().after(2s, [this] { faults.fill(Fault::None); });
    EXPECT_TRUE(leave(host));
    EXPECT_THAT(kit.store().row(*scope, key).value().stored.state.value(), testing::EndsWith(expected));
}

TEST_F(StoreOutage, FailsAnAskAtItsDeadline) {
    faults.fill(Fault::Unreachable);
    const Instant began_at = kit.world().now();
    EXPECT_EQ(ask(Append{"a"}, 3s).error().code, Errc::timed_out);
    EXPECT_NEAR(std::chrono::duration<double>(kit.world().now() - began_at).count(), 3, 0.1);
}

TEST_F(StoreOutage, RefusesTellsOnceTheKeyIsBusy) {
    faults.fill(Fault::Unreachable);
    const Append large{"x", std::string(100'000, ' ')};
    int accepted = 0;
    for (int attempt = 0; attempt < 300; ++attempt, kit.advance(50ms))
        accepted += sender().tell(key, large) ? 1 : 0;
    EXPECT_LT(accepted, 100) << "4 MiB have run, and 4 MiB wait";
    expected.append(static_cast<std::size_t>(accepted), 'x');
    expect_no_loss();
}

TEST_F(StoreOutage, DropsTheTellsOfACommitIfTheRowProvesNothing) {
    faults.fill(Fault::Unreachable);
    tell(1);
    expected = "1 ";
    tell(2); // they are in no commit
    leave(host).value();
    kit.store().commit_checked_turns(claim_of_row(), 9, {}, [](const result<CommitVerdict>&) {});
    EXPECT_EQ(recover(), expected);
    EXPECT_EQ(total_of(kit, "sharding.tells.uncommitted"), 1);
    EXPECT_THAT(logged_by(kit, "sharding.tells.uncommitted"),
                testing::ElementsAre(testing::HasSubstr("tells=1")));
}

TEST_F(StoreOutage, DropsTheTellsOfACommitIfTheDatabaseHasGoneBackInTime) {
    const auto backup = kit.store().back_up_database();
    kit.advance(20s);
    holds_key = true;
    ASSERT_TRUE(sender().tell(key, Append{"unsettled"}));
    kit.advance(1s);
    leave(host).value();
    kit.advance(20s);
    kit.store().restore_database(*backup);
    kit.advance(30s); // the hosts take a new generation
    holds_key = false;
    EXPECT_EQ(recover(), expected);
    EXPECT_EQ(total_of(kit, "sharding.tells.uncommitted"), 1);
}

TEST_F(StoreOutage, LetsNoLaterWriteTakeTheVersionOfAnUnsettledCommit) {
    const std::uint64_t unsettled = kit.store().row(*scope, key).value().stored.version + 1;
    faults.at(host) = Fault::Unreachable;
    tell(1);
    leave(host).value();
    expect_no_loss();
    EXPECT_EQ(kit.store().row(*scope, key).value().stored.version, unsettled + 1);
}

TEST_F(StoreOutage, FailsALeaveThatDropsWhatALandedCommitHasHeldBack) {
    scripts.by_text["2 "] = [](Journal& self) { self.entity_context().after_commit([] {}); };
    faults.at(host) = Fault::TimedOut;
    tell(3);
    EXPECT_FALSE(leave(host));
    EXPECT_THAT(logged_by(kit, "sharding.key.dropped_message"),
                testing::ElementsAre(testing::HasSubstr("1 tells, publications or actions")));
    expect_no_loss();
}

TEST_P(StoreOutageOfEachKind, LosesAndRepeatsNoTellOfACoroutine) {
    faults.at(host) = GetParam();
    ASSERT_TRUE(sender().tell(key, Nap{}));
    tell(15);
    EXPECT_TRUE(leave(host));
    expect_no_loss();
    EXPECT_EQ(total_of(kit, "sharding.tells.rerun"), GetParam() == Fault::TimedOut ? 0 : 1);
}

TEST_F(StoreOutage, GivesUpACommitThatTheDatabaseRefusesForAMinute) {
    faults.fill(Fault::DiskFull);
    ASSERT_TRUE(sender().tell(key, Append{"refused"}));
    kit.advance(1s);
    tell(5); // they are in no commit
    kit.advance(65s);
    EXPECT_EQ(total_of(kit, "sharding.tells.uncommitted"), 1);
    EXPECT_EQ(recover(), expected);
}

TEST_F(StoreOutage, DoesNotRepeatForEverTheTellsBehindARefusedCommitOfOnStart) {
    scripts.on_start = [](Journal& self) { self.state += "started"; };
    ASSERT_TRUE(sender().tell("unwritable", Append{"a"}));
    kit.advance(130s);
    EXPECT_EQ(total_of(kit, "sharding.tells.uncommitted"), 1);
}

TEST_F(StoreOutage, NeverDeniesACommitThatMayHaveLanded) {
    faults.fill(Fault::TimedOut);
    kit.world().after(1s, [this] { faults.fill(Fault::DiskFull); });
    const auto outcome = ask(Append{"a"});
    EXPECT_EQ(outcome.error().code, Errc::timed_out);
    EXPECT_THAT(outcome.error().message(), testing::HasSubstr("unknown"));
}

} // namespace
} // namespace muster::test
