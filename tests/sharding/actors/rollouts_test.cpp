// SPDX-License-Identifier: Apache-2.0
/// Releases that are refused, withdrawn or rolled back, and what an operator does about their shapes.
#include "shape_nodes.hpp"

#include "entities/shards/activity/activity.hpp"
#include "wire/shape.hpp"
#include <random>

namespace muster::test::state_shapes {
namespace {

using testing::IsEmpty;

template <class State>
std::string tag_of() {
    return to_string(wire::tag_of_shape(shape_of<State>()));
}

class Rollouts : public ShapeNodes {
protected:
    /// Empty if the host is ready.
    static std::string obstacle_of(const auto& type) {
        const std::optional<Error> why = type.group().status().obstacle;
        return why ? why->message() : "";
    }
    /// Beside the nodes that run, with time to take its share.
    template <class Type>
    Actors<Type> add_canary() {
        auto type = start<Type>();
        run_for(30s);
        return type;
    }
    static std::string key_of(const auto& type) {
        std::string key = "k";
        while (!type.group().runs(type.group().shard_of(key)) && key.size() < 1000) key += 'k';
        return key;
    }
    result<std::string> forget(const std::string& tag) {
        return operate(sharding::forget_shape_manifest, tag);
    }
    result<std::string> assume(const std::string& tag) {
        return operate(sharding::assume_shape_manifest, tag);
    }
};

TEST_F(Rollouts, AReleaseThatCannotReadTheStoredStatesTakesNoShardAndNamesTheField) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    const auto swapped = add_canary<Account<Swapped>>();
    EXPECT_THAT(swapped.group().status().running, IsEmpty());
    EXPECT_THAT(obstacle_of(swapped),
                AllOf(HasSubstr("state.limit"), HasSubstr("allows_incompatible_states")));
    EXPECT_THAT(sharding::activity_json(NodeInternals{world[1].daemon()}),
                AllOf(HasSubstr("Incompatible release"), HasSubstr("state.limit")));
    EXPECT_EQ(world[1].log->count("sharding.host.incompatible"), 1U);
    EXPECT_EQ(set(swapped, "600").value(), "600"); // it still sends
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>()));
}

TEST_F(Rollouts, WhileEveryHostRefusesTheStoredStatesAnAskOnAnyNodeNamesTheField) {
    using Type = Actors<Account<Swapped>>;
    const auto add_proxy = [this] {
        return Type::start_proxy(world[add_node()].daemon(), {.name = options.name, .count = options.count})
            .value();
    };
    record({shape_of<First>()});
    store_untagged("a", First{});
    const Type earlier_proxy = add_proxy();
    const Type host = add_canary<Account<Swapped>>();
    const Type later_proxy = add_proxy();
    for (const Type* const sender : {&earlier_proxy, &host, &later_proxy})
        EXPECT_THAT(get(*sender), FailsWith(Errc::timed_out, AllOf(HasSubstr("every host refuses"),
                                                                   HasSubstr("state.limit"))));

    ASSERT_TRUE(leave(1));
    EXPECT_THAT(get(later_proxy), FailsWith(Errc::timed_out, testing::EndsWith("so the ask was not sent")));
}

TEST_F(Rollouts, AHookLetsItStartAndItsRollbackIsNotRefused) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500") && set(first, "500", "converted"));
    const auto converting = deploy<Converting>();
    ASSERT_TRUE(set(converting, "600", "converted"));
    const auto again = deploy<Account<First>>();
    EXPECT_EQ(obstacle_of(again), "");
    EXPECT_EQ(get(again).value(), "500");
}

TEST_F(Rollouts, ARefusedHostStartsOnceTheRowsThatDoNotFitAreGone) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    ASSERT_TRUE(operate(sharding::erase_manifest, "a"));
    ASSERT_TRUE(set(first, "500", "b"));
    const auto swapped = add_canary<Account<Swapped>>();
    ASSERT_NE(obstacle_of(swapped), "");
    store->erase({std::make_shared<const StoreScope>(StoreScope{"test", "default", "probes"}), "b",
                  row("probes", "b").fence},
                 1000, [](const result<void>& erased) { erased.value(); });
    run_for(30s);
    EXPECT_EQ(obstacle_of(swapped), "");
    EXPECT_THAT(swapped.group().status().running, testing::Not(IsEmpty()));
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>()));
}

TEST_F(Rollouts, TheOnlyRowThatDoesNotFitIsFoundOnALaterPage) {
    record({shape_of<Swapped>(), shape_of<First>()});
    const auto scope = std::make_shared<const StoreScope>(StoreScope{"test", "default", "probes"});
    for (int key = 0; key < 25'000; ++key) store->load({scope, to_string(key), {}}, [](const auto&) {});
    store_untagged("z", Swapped{});
    const auto appended = add_canary<Account<Appended>>();
    EXPECT_THAT(obstacle_of(appended), HasSubstr("only assumed"));

    store_untagged("0", Swapped{}); // before the page at which the next search begins
    store->erase({scope, "z", {}}, 1000, [](const result<void>& erased) { erased.value(); });
    run_for(30s);
    EXPECT_NE(obstacle_of(appended), "");
}

TEST_F(Rollouts, TheCheckIsRepeatedBeforeTheFirstWriteAndTheHostThenGivesUpItsShards) {
    const auto first = deploy<Account<First>>();
    const auto swapped = add_canary<Account<Swapped>>();
    const std::string key = key_of(swapped);
    ASSERT_TRUE(set(first, "500", key_of(first)));
    EXPECT_THAT(set(first, "7", key), FailsWith(Errc::mismatch, HasSubstr("state.limit")));
    run_for(60s);
    EXPECT_THAT(obstacle_of(swapped), HasSubstr("state.limit"));
    EXPECT_THAT(swapped.group().status().running, IsEmpty());
    EXPECT_EQ(set(first, "7", key).value(), "7");
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>()));
}

TEST_F(Rollouts, InALargeDatabaseTheFirstWriteWaitsForNoWholeSearch) {
    record({shape_of<Swapped>()});
    const auto scope = std::make_shared<const StoreScope>(StoreScope{"test", "default", "probes"});
    for (int key = 0; key < 110'000; ++key) store->load({scope, to_string(key), {}}, [](const auto&) {});
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(get(first)); // shards that are created later prefer the newer build
    const auto appended = add_canary<Account<Appended>>();
    EXPECT_EQ(set(first, "500", key_of(first)).value(), "500"); // the search at its start still counts

    // A shape that is newer than that search counts as used, until the next one has found no row.
    record({shape_of<Swapped>(), shape_of<First>(), "f64"});
    const std::string key = key_of(appended);
    EXPECT_THAT(set(first, "1", key), FailsWith(Errc::mismatch, HasSubstr("f64")));
    run_for(60s);
    EXPECT_EQ(obstacle_of(appended), "");
    EXPECT_TRUE(set(first, "ada", key_of(appended)));
}

TEST_F(Rollouts, ACanaryThatOnlyReadsLeavesNoTrace) {
    store_untagged("a", First{.cents = 500});
    const auto canary = deploy<Account<Appended>>();
    ASSERT_EQ(get(canary).value(), "500 nobody none");
    const auto first = deploy<Account<First>>();
    EXPECT_EQ(get(first).value(), "500");
    EXPECT_THAT(recorded(), IsEmpty());
    EXPECT_EQ(row("probes", "a").stored.version, 1U);
    EXPECT_EQ(get(deploy<Account<AppendedAnew>>()).value(), "0");
}

TEST_F(Rollouts, AShapeIsRecordedBeforeAnUnsavedStateIsHandedOver) {
    auto first = Actors<Wallet<First>>::start(world[add_node()].daemon(), options, false).value();
    ASSERT_TRUE(get(first)); // a changed state would be saved
    EXPECT_THAT(recorded(), IsEmpty());
    const auto swapped = deploy<Wallet<Swapped>>();
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>()));
    EXPECT_THAT(get(swapped), FailsWith(Errc::malformed, HasSubstr("state.limit")));
}

TEST_F(Rollouts, IfThatFailsTheStateStillMovesAndIsChecked) {
    store->set_hooks({.schedule = [](const MemoryEntityStore::Call& call, MemoryEntityStore::Step,
                                     UniqueFunction<void()> step) {
        if (call.kind != MemoryEntityStore::CallKind::Save || call.claim.scope->type != "muster.shapes")
            step();
    }});
    auto first = Actors<Wallet<First>>::start(world[add_node()].daemon(), options, false).value();
    ASSERT_TRUE(get(first)); // a changed state would be saved
    const auto swapped = deploy<Wallet<Swapped>>();
    EXPECT_EQ(total("sharding.key.save_failed"), 0);
    EXPECT_THAT(recorded(), IsEmpty());
    EXPECT_THAT(get(swapped), FailsWith(Errc::malformed, HasSubstr("state.limit")));
}

TEST_F(Rollouts, NamingTheShapeOfUntaggedRowsPutsItFirstAndAdmitsTheHost) {
    record({shape_of<Swapped>()}); // by a canary
    store_untagged("a", First{.cents = 500});
    const auto first = add_canary<Account<First>>();
    EXPECT_THAT(obstacle_of(first), HasSubstr("only assumed"));
    EXPECT_THAT(forget(tag_of<Swapped>()), FailsWith(Errc::invalid_argument, HasSubstr("assume-shape")));

    ASSERT_TRUE(assume(tag_of<First>()));
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>(), shape_of<Swapped>()));
    EXPECT_EQ(get(first).value(), "500");
    ASSERT_TRUE(forget(tag_of<Swapped>()));
    EXPECT_THAT(obstacle_of(add_canary<Account<Swapped>>()),
                AllOf(HasSubstr("state.limit"), testing::Not(HasSubstr("assumed"))));
}

TEST_F(Rollouts, RunningHostsLearnTheShapeThatWasNamedOnAnother) {
    record({shape_of<First>(), shape_of<Swapped>()});
    const auto one = deploy<Account<First>>();
    const auto other = add_canary<Account<First>>();
    const std::string key = key_of(one);
    store_untagged(key, Swapped{});
    ASSERT_TRUE(assume(tag_of<Swapped>()));
    run_for(1s);
    EXPECT_THAT(get(one, key), FailsWith(Errc::malformed, HasSubstr("state.cents")));
}

TEST_F(Rollouts, OnlyAnUnusedShapeIsForgottenAndNoHostBringsItBack) {
    record({shape_of<Swapped>()});
    const auto newer = deploy<Account<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Account<First>>();
    ASSERT_TRUE(set(older, "500", "b"));
    const auto appended = add_canary<Account<Appended>>();
    const auto first = add_canary<Account<First>>();
    EXPECT_THAT(forget(tag_of<Appended>()), FailsWith(Errc::invalid_argument, HasSubstr("still have")));
    EXPECT_THAT(forget(tag_of<First>()), FailsWith(Errc::invalid_argument, HasSubstr("runs this shape")));
    for (const char* bad : {"", "0", "12x", "77"})
        EXPECT_THAT(forget(bad), FailsWith(Errc::invalid_argument, HasSubstr("no shape with this tag")));

    ASSERT_TRUE(forget(tag_of<Swapped>()));
    run_for(10s);
    EXPECT_THAT(recorded(), ElementsAre(shape_of<Appended>(), shape_of<First>()));
}

/// Draws releases, crashes and failing calls. Two of the four releases do not fit the others.
class DrawnRollouts : public Rollouts, public testing::WithParamInterface<unsigned> {
protected:
    /// Writes a new key unless the host is refused, and reads `a`.
    template <class State>
    void run_release(bool fits) {
        const auto type = add_canary<Account<State>>();
        EXPECT_EQ(obstacle_of(type).find("do not fit") == std::string::npos, fits);
        if (random() % 2 == 0) static_cast<void>(set(type, "1", "key" + to_string(random() % 20)));
        is_faulty = false;
        run_for(10s);
        EXPECT_THAT(get(type).value(), testing::StartsWith("500"));
        if (random() % 2 == 0)
            crash(world.nodes.size() - 1);
        else
            EXPECT_TRUE(leave(world.nodes.size() - 1));
    }

    std::mt19937 random{GetParam()};
    bool is_faulty = false;
};

struct Retyped {
    long limit = 9000;
    double cents = 100;
    void set(const std::string& text) { cents = std::stod(text); }
    std::string text() const { return to_string(cents); }
};

TEST_P(DrawnRollouts, NoIncompatibleReleaseEverRecordsItsShapeOrFailsAKey) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    store->set_hooks({.fault = [this](const MemoryEntityStore::Call& call) {
        using enum MemoryEntityStore::Fault;
        if (!is_faulty || call.claim.scope->type != "muster.shapes" || random() % 3 != 0) return None;
        return random() % 2 == 0 ? TimedOut : Unreachable;
    }});
    for (int release = 0; release < 4; ++release) {
        is_faulty = true;
        switch (random() % 4) {
        case 0: run_release<First>(true); break;
        case 1: run_release<Appended>(true); break;
        case 2: run_release<Swapped>(false); break;
        default: run_release<Retyped>(false);
        }
    }
    store->set_hooks({});
    EXPECT_THAT(recorded(), testing::IsSubsetOf({shape_of<First>(), shape_of<Appended>()}));
    EXPECT_EQ(total("sharding.state.incompatible"), 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, DrawnRollouts, testing::Range(1U, 5U));

} // namespace
} // namespace muster::test::state_shapes
