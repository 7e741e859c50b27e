// SPDX-License-Identifier: Apache-2.0
/// What the search for unused rows costs, and which rows it leaves to another cluster.
#include "journals.hpp"

namespace muster::test {
namespace {

/// Only its name differs.
template <int number>
struct SweptTag : DurableActor<SweptTag<number>, Read> {
    std::string on(Read /*message*/) const { return state; }
    std::string state;
};

class Sweeping : public Journals {
protected:
    explicit Sweeping(std::size_t nodes = 1) : Journals(nodes) {
        scripts.by_text["!"] = [](Journal& self) { self.entity_context().erase_all(); };
    }

    void start_two_more_types() {
        kit.start<SweptTag<1>>({.name = "one", .count = 4, .store = calls});
        kit.start<SweptTag<2>>({.name = "two", .count = 4, .store = calls});
    }
    /// A row that no host remembers, as after a crash. Without a state it is unused.
    void put(const std::string& type, const std::string& key, std::optional<std::string> state = {}) {
        const KeyClaim claim{
            std::make_shared<const StoreScope>(StoreScope{"sim", "default", type}), key, {.generation = 1}};
        direct->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
        const bool erases = !state;
        direct->commit_checked_turns(claim, 1, {.changes = {std::move(state), erases}},
                                     [](const result<CommitVerdict>& verdict) { verdict.value(); });
    }
    /// Their keys sort before all letters.
    void put_journals(int count, const std::optional<std::string>& state) {
        for (int key = 0; key < count; ++key) put("journals", std::to_string(key), state);
    }
    bool has_row(std::string_view key, const std::string& type = "journals") {
        return kit.store().row({"sim", "default", type}, key).has_value();
    }

    const std::shared_ptr<Store> direct = kit.store().another_client();
};
class SweepingOnThreeNodes : public Sweeping {
protected:
    SweepingOnThreeNodes() : Sweeping(3) {}
};

TEST_F(Sweeping, AnIdleHostReadsFiftyRowsASecondForAllTypesTogether) {
    put_journals(2500, "kept");
    start();
    start_two_more_types();
    kit.advance(90s);
    EXPECT_THAT(calls->scanned_rows(), testing::AllOf(testing::Ge(4000U), testing::Le(90U * 50 + 1000)));
}

TEST_F(Sweeping, AnUnusedRowThatMustStayDoesNotMakeAnIdleHostRereadTheReminders) {
    scripts.by_text["many"] = [](Journal& self) {
        for (int nth = 0; nth < 1000; ++nth) self.remind(std::to_string(nth), Append{"x"}, 24h);
    };
    start();
    ASSERT_TRUE(append("a", "many"));
    ASSERT_EQ(read("in memory"), "");
    kit.advance(60s);
    EXPECT_THAT(calls->scanned_rows(), testing::AllOf(testing::Ge(1000U), testing::Le(60U * 50 + 1200)));
}

TEST_F(Sweeping, OneLapFindsTheUnusedRowsOfAllTypes) {
    put_journals(2500, "kept");
    for (const char* type : {"journals", "one", "two"}) put(type, "z");
    start();
    start_two_more_types();
    ASSERT_TRUE(kit.world().run_until([this] { return total("sharding.rows.pruned") == 3; }, 60s));
    EXPECT_LT(calls->scanned_rows(), 2600U);
}

TEST_F(Sweeping, TheTypesTakeTurnsInAStoreThatListsOneAtATime) {
    calls->lists_one_type = true;
    for (const char* type : {"journals", "one", "two"}) put(type, "z");
    start();
    start_two_more_types();
    EXPECT_TRUE(kit.world().run_until([this] { return total("sharding.rows.pruned") == 3; }, 30s));
}

TEST_F(Sweeping, ALapHurriesWhileItFindsMuchToDelete) {
    start();
    kit.advance(1s); // until the shards have owners, which the offers need
    put_journals(5000, std::nullopt);
    EXPECT_TRUE(kit.world().run_until([this] { return total("sharding.rows.pruned") == 5000; }, 10s));
}

TEST_F(Sweeping, ALapGoesOnWhereItWasAfterARestart) {
    put_journals(9500, "kept");
    put("journals", "z");
    start();
    for (int life = 0; life < 5 && has_row("z"); ++life) {
        kit.advance(70s);
        kit.crash_host_of<Journal>();
    }
    EXPECT_FALSE(has_row("z"));
}

TEST_F(SweepingOnThreeNodes, AKeyThatWasJustErasedWaitsForNoLap) {
    put_journals(12'000, "kept");
    options.count = 12;
    start();
    kit.advance(3s);
    for (char key = 'a'; key <= 'z'; ++key) ASSERT_TRUE(append({&key, 1}, "1") && append({&key, 1}, "!"));
    kit.advance(7s);
    EXPECT_EQ(total("sharding.rows.pruned"), 26);
}

TEST_F(SweepingOnThreeNodes, AHostThatStartsNoEntityAfterAFailedReadOfTheGenerationStillPrunes) {
    options.count = 12;
    start();
    kit.advance(3s);
    for (char key = 'a'; key <= 'l'; ++key) ASSERT_TRUE(append({&key, 1}, "1"));
    // A reconnect makes every host read the generation.
    kit.store().set_hooks({.fault = [](const Store::Call& call) {
        return call.claim.scope && call.claim.scope->type == "muster.lives" ? Store::Fault::Unreachable
                                                                            : Store::Fault::None;
    }});
    kit.store().reconnect_clients();
    kit.advance(1s);
    kit.store().set_hooks({});
    for (char key = 'a'; key <= 'l'; ++key) ASSERT_TRUE(append({&key, 1}, "!"));
    kit.advance(30s);
    for (char key = 'a'; key <= 'l'; ++key) EXPECT_FALSE(has_row({&key, 1})) << key;
}

/// The parameter is the shard count of the second cluster. The first one has 4 shards.
class IdleSecondCluster : public Sweeping, public testing::WithParamInterface<std::size_t> {
protected:
    IdleSecondCluster() {
        start();
        append("old", "1").value();
        second.advance(kit.world().elapsed());
        second.start<Journal>({.name = "journals", .count = GetParam(), .store = direct}, &scripts);
    }
    void advance_both(std::chrono::seconds time) {
        for (; time > 0s; --time) {
            kit.advance(1s);
            second.advance(1s);
        }
    }

    sim::EntityKit second{{.seed = 99, .nodes = 1}};
};
INSTANTIATE_TEST_SUITE_P(, IdleSecondCluster, testing::Values(1, 4, 7));

TEST_P(IdleSecondCluster, DoesNotKeepTheFirstFromCreatingKeys) {
    for (int number = 0; number < 70; ++number) {
        const std::string key = std::to_string(number);
        ASSERT_TRUE(append(key, "1") && append(key, "!")) << key;
        advance_both(1s);
    }
    advance_both(7s);
    EXPECT_EQ(total("sharding.rows.pruned"), 70);
    EXPECT_EQ(total_of(second, "sharding.rows.pruned"), 0);
}

TEST_P(IdleSecondCluster, LeavesTheRowsOfTheFirstUntilThatHasStopped) {
    ASSERT_TRUE(append("erased", "!"));
    for (const char* key : {"erased", "read"}) ASSERT_EQ(read(key), "");
    advance_both(6min);
    EXPECT_TRUE(has_row("erased") && has_row("read"));
    kit.world().crash(0);
    second.advance(1min);
    EXPECT_FALSE(has_row("erased"));
    second.advance(5min);
    EXPECT_FALSE(has_row("read"));
}

} // namespace
} // namespace muster::test
