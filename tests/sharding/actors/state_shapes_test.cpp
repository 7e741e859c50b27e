// SPDX-License-Identifier: Apache-2.0
/// States that one release of a program writes and another reads.
#include "shape_nodes.hpp"

namespace muster::test::state_shapes {
namespace {

/// These tests are about single states, so no host is refused.
class StateShapes : public ShapeNodes {
protected:
    StateShapes() { options.allows_incompatible_states = true; }
};

const auto is_refused =
    FailsWith(Errc::malformed, AllOf(HasSubstr("probes: state.limit"), HasSubstr("on_unreadable_state")));

TEST_F(StateShapes, AStateThatDoesNotFitIsRefusedAndSurvivesForTheRollback) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    const auto swapped = deploy<Account<Swapped>>();
    EXPECT_THAT(logged("sharding.state.incompatible"),
                AllOf(HasSubstr("name=probes field=state.limit"), HasSubstr("restore the old fields")));
    EXPECT_THAT(set(swapped, "1"), is_refused);
    EXPECT_GT(total("sharding.state.incompatible"), 0);
    EXPECT_EQ(set(swapped, "7", "new").value(), "7");

    const auto again = deploy<Account<First>>();
    EXPECT_EQ(get(again).value(), "500");
    EXPECT_FALSE(get(again, "new"));
    EXPECT_THAT(recorded(), ElementsAre(shape_of<First>(), shape_of<Swapped>()));
}

TEST_F(StateShapes, TheHookConvertsEachRowUntilItIsWrittenAndThenNeverAgain) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500", "read") && set(first, "500", "written"));
    const auto second = deploy<Converting>();
    EXPECT_EQ(get(second, "read").value(), "500");
    ASSERT_TRUE(set(second, "600", "written"));
    EXPECT_EQ(total("sharding.state.incompatible"), 0);
    crash(1);
    const auto third = start<Converting>();
    EXPECT_EQ(get(third, "read").value(), "500");
    EXPECT_EQ(get(third, "written").value(), "600");
}

TEST_F(StateShapes, ShowPrintsNoStateThatMayBeIncompatible) {
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    crash(0);
    const auto second = start<Converting>();
    ASSERT_TRUE(get(second, "other"));
    EXPECT_THAT(show(), AllOf(HasSubstr("incompatible shape"), testing::Not(HasSubstr(R"("state":)"))));
    ASSERT_TRUE(get(second));
    EXPECT_THAT(show(), HasSubstr(R"("state":500)"));
}

TEST_F(StateShapes, ShowKnowsAShapeThatWasRecordedAfterItsHostHasStarted) {
    const auto first = deploy<Wallet<First>>();
    ASSERT_TRUE(get(first, "other"));
    store_untagged("a", First{});
    EXPECT_THAT(show(), HasSubstr(R"("state":"100")"));
    record({shape_of<First>(), shape_of<Swapped>()});
    EXPECT_THAT(show(), HasSubstr("incompatible shape"));
}

TEST_F(StateShapes, ShowPrintsNoHandedOverStateThatDoesNotFit) {
    options.store = nullptr;
    const auto first = deploy<Wallet<First>>();
    ASSERT_TRUE(set(first, "500"));
    const auto swapped = deploy<Wallet<Swapped>>();
    EXPECT_THAT(get(swapped), is_refused);
    EXPECT_THAT(show(), HasSubstr("incompatible shape"));
}

TEST_F(StateShapes, AnUntaggedRowCountsAsTheFirstShapeOrItsPredecessor) {
    store_untagged("a", First{.cents = 500});
    store_untagged("b", First{.cents = 600});
    const auto appended = deploy<Account<Appended>>();
    EXPECT_EQ(get(appended).value(), "500 nobody none");
    ASSERT_TRUE(set(appended, "ada"));
    const auto swapped = deploy<Account<Swapped>>();
    EXPECT_THAT(get(swapped, "b"), AllOf(is_refused, FailsWith(Errc::malformed, HasSubstr("only assumed"))));
    EXPECT_THAT(get(swapped), FailsWith(Errc::malformed, testing::Not(HasSubstr("assumed"))));
}

TEST_F(StateShapes, AnOlderProgramKeepsAppendedFieldsWhenItChangesTheState) {
    const auto newer = deploy<Account<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Account<First>>();
    ASSERT_TRUE(set(older, "500"));
    EXPECT_EQ(total("sharding.state.fields_lost"), 0);
    crash(1);
    EXPECT_EQ(get(start<Account<Appended>>()).value(), "500 ada ada");
    EXPECT_EQ(logged("sharding.state.incompatible"), "");
}

TEST_F(StateShapes, SaveKeepsAppendedFieldsToo) {
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Wallet<First>>();
    ASSERT_TRUE(set(older, "500"));
    crash(1);
    EXPECT_EQ(get(start<Wallet<Appended>>()).value(), "500 ada ada");
}

TEST_F(StateShapes, AnOlderProgramFailsOnlyTheTurnsThatChangeAFieldWithNewerOnesInside) {
    const auto newer = deploy<Account<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Account<First>>();
    for (const char* const change : {"line", "count", "clear"})
        EXPECT_THAT(set(older, change), FailsWith(Errc::mismatch, AllOf(HasSubstr("state.lines"),
                                                                        HasSubstr("drop-newer-fields"))));
    ASSERT_TRUE(set(older, "500"));
    EXPECT_EQ(total("sharding.state.fields_lost"), 0);
    EXPECT_EQ(get(deploy<Account<Appended>>()).value(), "500 ada ada");
}

TEST_F(StateShapes, SaveFailsIfItWouldLoseThem) {
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Wallet<First>>();
    EXPECT_FALSE(set(older, "count"));
    ASSERT_TRUE(set(older, "500"));
    crash(1);
    EXPECT_EQ(get(start<Wallet<Appended>>()).value(), "500 ada ada");
}

/// The older build of a Wallet, with each way in which a plain Actor can change its state.
struct Careless : Actor<Careless, Add, Do, DoBeside, Later> {
    explicit Careless(bool /*has_store*/) {}
    std::string on(const Add& add) { return state.set(add.text), state.text(); }
    void on(const Do& change, ReplyTo<std::string> asker) {
        state.set(change.text);
        asker.reply(state.text());
    }
    awaitable<std::string> on(DoBeside change) {
        state.set(change.text);
        co_await sleep(10ms);
        co_return state.text();
    }
    std::string on(Later /*message*/) { return is_stop_careless = true, state.text(); }
    void on_stop(StopReason /*reason*/) {
        if (is_stop_careless) state.set("count");
    }
    First state;
    bool is_stop_careless = false;
};

TEST_F(StateShapes, ATurnOfAPlainActorThatWouldLoseThemFailsAndIsUndone) {
    options.store = nullptr;
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Careless>();
    ASSERT_TRUE(set(older, "500"));
    const auto would_lose = FailsWith(Errc::mismatch, HasSubstr("state.lines"));
    EXPECT_THAT(set(older, "count"), would_lose);
    EXPECT_THAT(ask(older, "a", with<Do>("count")), would_lose);
    EXPECT_THAT(ask(older, "a", with<DoBeside>("count")), would_lose);
    EXPECT_EQ(get(older).value(), "500");
    EXPECT_EQ(get(deploy<Wallet<Appended>>()).value(), "500 ada ada");
    EXPECT_EQ(world[1].log->count("sharding.state.fields_lost"), 0U);
    EXPECT_GT(world[1].log->count("sharding.turn.failed"), 0U);
}

TEST_F(StateShapes, SaveIntervalStoresOnlyTheTurnsThatKeepThem) {
    options.save_interval = 5s;
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Careless>();
    ASSERT_TRUE(set(older, "500"));
    EXPECT_FALSE(set(older, "count"));
    run_for(10s);
    crash(1);
    EXPECT_EQ(get(start<Wallet<Appended>>()).value(), "500 ada ada");
}

TEST_F(StateShapes, ARefusedSaveCostsNoEarlierChangeAtTheNextStop) {
    struct Mixed : Actor<Mixed, Add> {
        explicit Mixed(bool /*has_store*/) {}
        awaitable<std::string> on(Add add) {
            state.set(add.text);
            if (add.text == "count") co_await save();
            co_return state.text();
        }
        First state;
    };
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Mixed>();
    ASSERT_TRUE(set(older, "500"));
    EXPECT_THAT(set(older, "count"), FailsWith(Errc::mismatch, HasSubstr("state.lines")));
    ASSERT_TRUE(leave(1));
    EXPECT_EQ(get(start<Wallet<Appended>>()).value(), "500 ada ada");
}

TEST_F(StateShapes, ASaveDuringALapseLeavesOutAChangeByOnStopThatWouldLoseThem) {
    struct Stalling : Actor<Stalling, Add> {
        explicit Stalling(std::function<void()> function) : stall(std::move(function)) {}
        std::string on(const Add& add) { return state.set(add.text), passivate(), state.text(); }
        void on_stop(StopReason /*reason*/) { state.set("count"), stall(); }
        First state;
        std::function<void()> stall;
    };
    tolerate_failures_for(20s); // the lease then outlasts the stall, and the wait of 3 s for another host
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const std::function<void()> stall = [this] {
        isolate(1);
        world[1].runtime->spend(600ms);
    };
    std::optional older = Actors<Stalling>::start(world[add_node()].daemon(), options, stall).value();
    run_for(1s);
    ASSERT_TRUE(leave(0));
    add_node();
    add_node();
    run_for(1s);

    ASSERT_TRUE(set(*older, "500"));
    run_for(10ms);
    world[1].daemon().leave();
    run_for(3800ms);
    EXPECT_EQ(world[1].runtime->metrics().value("node.ownership.interruptions"), 1);
    EXPECT_EQ(world[1].log->count("node.ownership.expired"), 0U);
    EXPECT_EQ(world[1].log->count("sharding.turn.failed"), 1U);
    older.reset(); // its node must outlive it
    for (const std::size_t node : {1U, 2U, 3U}) crash(node);
    EXPECT_EQ(get(start<Wallet<Appended>>()).value(), "500 ada ada");
}

/// A payment whose `options` are an empty struct in the older build.
template <class Options>
struct Payment {
    using Reply = std::string;
    static constexpr auto manifest = "payment";
    std::string to;
    Options options{};
    void serialize(auto& archive, unsigned /*version*/) { archive& to& options; }
};
struct NoOptions {};
struct Urgency {
    bool is_urgent = true;
};
template <class Options>
struct Payer : DurableActor<Payer<Options>, Payment<Options>> {
    std::string on(const Payment<Options>& /*payment*/) { return to_string(++state); }
    long state = 0;
};

TEST_F(StateShapes, ARetryRunsOnceAlsoIfAnEmptyMemberHasGainedAField) {
    const auto pay = [this]<class Options>(const Actors<Payer<Options>>& type, const char* request,
                                           const char* to) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        type.with_idempotency_key(request).async_ask(
            "a", Payment<Options>{to}, 60s,
            [outcome](result<std::string> reply) { *outcome = std::move(reply); });
        return await(outcome);
    };
    EXPECT_EQ(pay(deploy<Payer<Urgency>>(), "first", "bob").value(), "1");
    const auto older = deploy<Payer<NoOptions>>();
    EXPECT_EQ(pay(older, "first", "bob").value(), "1");
    EXPECT_EQ(pay(older, "second", "bob").value(), "2");
    EXPECT_FALSE(pay(older, "second", "carol"));

    const auto newer_proxy = Actors<Payer<Urgency>>::start_proxy(
                                 world[add_node()].daemon(), {.name = options.name, .count = options.count})
                                 .value();
    EXPECT_EQ(pay(newer_proxy, "second", "bob").value(), "2");
    EXPECT_EQ(pay(newer_proxy, "third", "bob").value(), "3");
    EXPECT_EQ(pay(older, "third", "bob").value(), "3");
}

/// "share" makes both pointers name one object, which changes no byte.
struct Purses {
    std::shared_ptr<long> hers = std::make_shared<long>();
    std::shared_ptr<long> his = std::make_shared<long>();
    void set(const std::string& text) { text == "share" ? void(his = hers) : void(*hers = std::stol(text)); }
    std::string text() const { return to_string(*hers) + ' ' + to_string(*his); }
};

TEST_F(StateShapes, ATurnThatSharesAMutableObjectFailsAndIsUndone) {
    const auto purses = deploy<Account<Purses>>();
    for (const char* const cents : {"0", "5"}) { // without a stored state, and with one
        EXPECT_THAT(set(purses, "share"), FailsWith(Errc::mismatch, HasSubstr("two shared_ptrs")));
        EXPECT_EQ(set(purses, cents).value(), std::string{cents} + " 0");
    }
}

TEST_F(StateShapes, AReusedIdempotencyKeyIsRefusedAlsoAfterACrash) {
    const auto once = [this](const Actors<Account<First>>& type, const char* cents) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        type.with_idempotency_key("order-1").async_ask(
            "a", with<Add>(cents), 60s,
            [outcome](result<std::string> reply) { *outcome = std::move(reply); });
        return await(outcome);
    };
    const auto is_reuse = FailsWith(Errc::invalid_argument, HasSubstr("another message has run"));
    const auto first = deploy<Account<First>>();
    EXPECT_EQ(once(first, "5").value(), "5");
    EXPECT_THAT(once(first, "6"), is_reuse);
    crash(0);
    const auto second = start<Account<First>>();
    EXPECT_THAT(once(second, "50"), is_reuse);
    EXPECT_EQ(once(second, "5").value(), "5");
    EXPECT_EQ(get(second).value(), "5");
}

TEST_F(StateShapes, KeptFieldsKeepTheTagOfTheShapeThatKnowsThem) {
    const auto newer = deploy<Account<Appended>>();
    ASSERT_TRUE(set(newer, "\1\1"));
    const auto older = deploy<Account<First>>();
    ASSERT_TRUE(set(older, "500"));
    crash(1);
    EXPECT_THAT(get(start<Account<AppendedAnew>>()), FailsWith(Errc::malformed, HasSubstr("state.flags")));
}

TEST_F(StateShapes, AHostLooksUpAShapeThatWasRecordedAfterItsStart) {
    const auto first = deploy<Account<First>>();
    const auto swapped = start<Account<Swapped>>();
    ASSERT_TRUE(
        world.run_until([&] { return swapped.group().status().running.size() == options.count / 2; }, 60s));
    std::string key = "a";
    while (!swapped.group().runs(swapped.group().shard_of(key))) key += 'a';
    ASSERT_TRUE(set(swapped, "500", key));
    ASSERT_TRUE(leave(1));
    EXPECT_THAT(get(first, key), FailsWith(Errc::malformed, HasSubstr("probes: state.cents")));
}

TEST_F(StateShapes, HostsThatFirstWriteTogetherAreBothRecorded) {
    // Another program's write of the same version arrives first.
    bool has_lost = false;
    store->set_hooks({.fault = [&](const MemoryEntityStore::Call& call) {
        if (call.kind == MemoryEntityStore::CallKind::Save && call.claim.scope->type == "muster.shapes" &&
            !std::exchange(has_lost, true))
            record({shape_of<Appended>()});
        return MemoryEntityStore::Fault::None;
    }});
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    EXPECT_THAT(recorded(), ElementsAre(shape_of<Appended>(), shape_of<First>()));
    store->set_hooks({});
}

TEST_F(StateShapes, NoStateIsWrittenUntilItsShapeIsRecorded) {
    store->set_hooks({.fault = [](const MemoryEntityStore::Call& call) {
        const bool fails =
            call.kind == MemoryEntityStore::CallKind::Save && call.claim.scope->type == "muster.shapes";
        return fails ? MemoryEntityStore::Fault::DiskFull : MemoryEntityStore::Fault::None;
    }});
    const auto first = deploy<Account<First>>();
    EXPECT_THAT(set(first, "500"), FailsWith(Errc::io, HasSubstr("the disk is full")));
    EXPECT_EQ(row("probes", "a").stored.state, std::nullopt);
    store->set_hooks({});
    EXPECT_TRUE(set(first, "500"));
}

TEST_F(StateShapes, AFullRecordDropsItsOldestShapeButTheFirst) {
    std::vector<std::string> shapes;
    for (int i = 0; i < 256; ++i) shapes.push_back("struct<limit" + to_string(i) + ":i64>");
    record(shapes);
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    shapes.erase(shapes.begin() + 1);
    shapes.push_back(shape_of<First>());
    EXPECT_EQ(recorded(), shapes);
}

TEST_F(StateShapes, ATagWithoutARecordIsReadOnlyIfEveryRecordedShapeFits) {
    const auto newer = deploy<Account<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    crash(0);
    record({});
    const auto older = start<Account<First>>();
    EXPECT_EQ(get(older).value(), "100");
    ASSERT_TRUE(set(older, "500", "other"));
    crash(1);
    EXPECT_THAT(get(start<Converting>()), FailsWith(Errc::malformed, HasSubstr("no record of it")));
}

TEST_F(StateShapes, ShapesThatTheDatabaseHasLostAreRecordedAgain) {
    record({shape_of<Appended>()});
    const auto first = deploy<Account<First>>();
    ASSERT_TRUE(set(first, "500"));
    record({});
    // A higher generation raises the doubts, as a rewound database does.
    overwrite("muster.lives", "probes", sharding::encode_record(sharding::LifeRecord{1000, "other"}));
    run_for(6s);
    ASSERT_TRUE(set(first, "600"));
    run_for(1s);
    EXPECT_THAT(recorded(), ElementsAre(shape_of<Appended>(), shape_of<First>()));
}

TEST_F(StateShapes, UntaggedRowsThatAnEarlierReleaseHasMixedAreNotTakenForTheFirstShape) {
    overwrite("muster.shapes", "probes",
              sharding::encode_record(ShapeRecord{{shape_of<First>(), shape_of<Swapped>()}, true}));
    store_untagged("a", Swapped{.cents = 500});
    EXPECT_EQ(get(deploy<Wallet<Swapped>>()).value(), "500");
}

TEST_F(StateShapes, AHandOverWithoutAStoreIsCheckedAndKeepsAppendedFields) {
    options.store = nullptr;
    const auto newer = deploy<Wallet<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Wallet<First>>();
    ASSERT_TRUE(set(older, "500"));
    const auto swapped = deploy<Wallet<Swapped>>();
    EXPECT_THAT(get(swapped), is_refused);
    EXPECT_EQ(get(deploy<Wallet<Appended>>()).value(), "500 ada ada");
}

template <int Depth>
struct Padding {
    long a_field_whose_name_makes_the_text_of_the_shape_long = 0;
    Padding<Depth - 1> rest;
};
template <>
struct Padding<0> {};
template <class State>
struct Wide {
    State inner;
    Padding<24> padding;
    void set(const std::string& text) { inner.set(text); }
    std::string text() const { return inner.text(); }
};

TEST_F(StateShapes, ALongShapeIsCheckedWithoutAStoreAlsoAfterHostsThatDidNotStartItsState) {
    ASSERT_GT(shape_of<Wide<First>>().size(), 1024U);
    options.store = nullptr;
    const auto first = deploy<Wallet<Wide<First>>>();
    ASSERT_TRUE(set(first, "500"));
    const auto appended = deploy<Wallet<Wide<Appended>>>();
    EXPECT_EQ(appended.group().status().entities, 1U);
    const auto swapped = deploy<Wallet<Wide<Swapped>>>();
    EXPECT_THAT(get(swapped), FailsWith(Errc::malformed, HasSubstr("state.inner.limit")));
    EXPECT_EQ(get(deploy<Wallet<Wide<Appended>>>()).value(), "500 nobody none");
    EXPECT_EQ(first.group().status().entities, 0U);
}

TEST_F(StateShapes, AllHostsCanLeaveWhileOneUnloadsTheStatesOfALongShape) {
    struct Slow : Actor<Slow, Later> {
        explicit Slow(sim::Runtime& of_node) : runtime(of_node) {}
        ~Slow() { runtime.spend(100us); }
        Slow(const Slow&) = delete;
        Slow& operator=(const Slow&) = delete;
        std::string on(Later /*message*/) const { return state.text(); }
        sim::Runtime& runtime;
        Wide<First> state;
    };
    options.store = nullptr;
    options.count = 3;
    SimNode& node = world[add_node()];
    const auto slow = Actors<Slow>::start(node.daemon(), options, std::ref(*node.runtime)).value();
    ASSERT_TRUE(get(slow, "0"));
    constexpr std::size_t keys = 10'000; // so the leave interrupts the unloading of a shard
    for (std::size_t key = 1; key < keys; ++key) slow.tell(to_string(key), Later{}).value();
    ASSERT_TRUE(world.run_until([&] { return slow.group().status().entities == keys; }));

    SimNode& heir = world[add_node()];
    const auto other = Actors<Slow>::start(heir.daemon(), options, std::ref(*heir.runtime)).value();
    ASSERT_TRUE(world.run_until([&] { return slow.group().status().entities < keys; }));
    EXPECT_TRUE(leave_all());
    EXPECT_EQ(slow.group().status().entities, 0U);
}

TEST_F(StateShapes, EachWriteOfAnOversizedStateIsCountedAndFewAreLogged) {
    const auto type = deploy<Account<Appended>>();
    ASSERT_TRUE(set(type, std::string(49'000, 'x')));
    EXPECT_EQ(total("sharding.state.oversized"), 0);
    ASSERT_TRUE(set(type, std::string(51'000, 'x')));
    const std::size_t bytes = row("probes", "a").stored.state->size();
    ASSERT_TRUE(set(type, std::string(52'000, 'x')));
    EXPECT_EQ(total("sharding.state.oversized"), 2);
    EXPECT_EQ(logged("sharding.state.oversized"), "name=probes key=a bytes=" + to_string(bytes) + ' ');
    const NodeInternals node{world[0].daemon()};
    const auto notices = sharding::TypeMeter::of(node, "probes")->read(sharding::time_of(node)).notices;
    EXPECT_THAT(notices, ElementsAre(testing::Field(&sharding::TypeMeter::Notice::subject, "a")));
}

TEST(ShapeRecord, KeepsItsBytes) {
    EXPECT_EQ(sharding::decode_record<ShapeRecord>("\xff\x0c\x01\x03i64\x01").value(),
              (ShapeRecord{{"i64"}, true}));
    EXPECT_EQ(sharding::encode_record(ShapeRecord{{"i64"}, true, 5, {7}}),
              "\xff\x15\x01\x01\x03i64\x01\x05\x01\x07");
}

} // namespace
} // namespace muster::test::state_shapes
