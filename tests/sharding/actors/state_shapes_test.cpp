// SPDX-License-Identifier: Apache-2.0
/// States that one release of a program writes and another reads.
#include "probe_nodes.hpp"
#include "sharding/actors/common/actor_context.hpp"
#include "sharding/actors/common/records.hpp"
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test::state_shapes {
namespace {

using sharding::ShapeRecord;
using std::to_string;
using wire::detail::shape_of;

// Releases of one state. set() takes the text of an Add.
template <class Line>
struct Lines {
    long limit = 9000;
    long cents = 100;
    std::vector<Line> lines{{}};
    void set(const std::string& text) {
        text == "line" ? void(lines.emplace_back()) : void(cents = std::stol(text));
    }
    std::string text() const { return to_string(cents); }
};
struct OldLine {
    long count = 1;
};
using First = Lines<OldLine>;
struct Appended {
    struct Line {
        long count = 1;
        std::string note = "none";
    };
    long limit = 9000;
    long balance = 100;
    std::vector<Line> lines{{}};
    std::string owner = "nobody";
    void set(const std::string& text) { owner = lines.front().note = text; }
    std::string text() const { return to_string(balance) + ' ' + owner + ' ' + lines.front().note; }
};
/// What First becomes after Appended was rolled back.
struct AppendedAnew {
    long limit = 9000;
    long cents = 100;
    std::vector<OldLine> lines{};
    std::vector<bool> flags{};
    void set(const std::string& /*text*/) {}
    std::string text() const { return to_string(flags.size()); }
};
struct Swapped {
    long cents = 100;
    long limit = 9000;
    void set(const std::string& text) { cents = std::stol(text); }
    std::string text() const { return to_string(cents); }
};

template <class State>
struct Account : DurableActor<Account<State>, Add, Later> {
    std::string on(const Add& add) { return state.set(add.text), state.text(); }
    std::string on(Later /*message*/) const { return state.text(); }
    State state;
};
struct Converting : DurableActor<Converting, Add, Later> {
    std::string on(const Add& add) { return state.set(add.text), state.text(); }
    std::string on(Later /*message*/) const { return state.text(); }
    static result<Swapped> on_unreadable_state(std::span<const std::byte> bytes) {
        First old;
        if (auto ok = Serializer<First>::decode(old, bytes); !ok) return ok.error();
        return Swapped{old.cents, old.limit};
    }
    static std::string show_state_as_json(const Swapped& shown) { return shown.text(); }
    Swapped state;
};
/// It saves if its type has a store.
template <class State>
struct Wallet : Actor<Wallet<State>, Add, Later> {
    explicit Wallet(bool has_store) : saves(has_store) {}
    awaitable<std::string> on(const Add& add) {
        state.set(add.text);
        if (saves) co_await ActorBase::save();
        co_return state.text();
    }
    std::string on(Later /*message*/) { return state.text(); }
    static std::string show_state_as_json(const State& shown) { return '"' + shown.text() + '"'; }
    const bool saves;
    State state;
};

/// A store of an application that has only the required calls.
class BasicStore final : public EntityStore {
public:
    explicit BasicStore(std::shared_ptr<EntityStore> inner) : inner_(std::move(inner)) {}
    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        inner_->generation(cluster, identity, std::move(done));
    }
    void load(KeyClaim claim, Done<StoredState> done) override { inner_->load(claim, std::move(done)); }
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        inner_->save(claim, version, state, std::move(done));
    }
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override {
        inner_->erase(claim, version, std::move(done));
    }
    void set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) override {
        inner_->set_reminder(claim, reminder, std::move(done));
    }
    void clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, Done<void> done) override {
        inner_->clear_reminder(claim, name, sequence, std::move(done));
    }
    void reminders_of(KeyClaim claim, WallTime due_by, Done<std::vector<StoredReminder>> done) override {
        inner_->reminders_of(claim, due_by, std::move(done));
    }
    void take_due(std::shared_ptr<const StoreScope> scope, WallTime now, WallTime retry_at,
                  std::size_t count_max, Done<std::vector<std::string>> done) override {
        inner_->take_due(scope, now, retry_at, count_max, std::move(done));
    }

private:
    const std::shared_ptr<EntityStore> inner_;
};

class StateShapes : public ProbeNodes {
protected:
    StateShapes() { options.store = store; }

    template <class Type>
    Actors<Type> start() {
        ClusterDaemonHandle& node = world[add_node()].daemon();
        if constexpr (std::is_constructible_v<Type, bool>)
            return Actors<Type>::start(node, options, options.store != nullptr).value();
        else
            return Actors<Type>::start(node, {.name = options.name, .count = options.count, .store = store})
                .value();
    }
    /// Replaces the only node.
    template <class Type>
    Actors<Type> deploy() {
        auto type = start<Type>();
        run_for(1s);
        if (world.nodes.size() > 1) {
            EXPECT_TRUE(leave(world.nodes.size() - 2));
        }
        return type;
    }
    result<std::string> set(const auto& type, std::string text, std::string_view key = "a") {
        return ask(type, key, with<Add>(std::move(text)));
    }
    result<std::string> get(const auto& type, std::string_view key = "a") { return ask(type, key, Later{}); }

    /// On the newest node.
    std::string show() {
        auto& node = world[world.nodes.size() - 1];
        const std::string path = sharding::control_path_of("probes");
        const Tell tell{.target_path = path, .manifest = sharding::show_manifest, .payload = payload_of("a")};
        std::optional<std::string> facts;
        node.daemon().async_ask(node.address(), tell, 5s, [&facts](const result<Answer>& reply) {
            facts = reply.value().payload.text();
        });
        world.run_until([&] { return facts.has_value(); });
        return facts.value();
    }

    MemoryEntityStore::Row row(std::string type, std::string_view key) const {
        return store->row({"test", "default", std::move(type)}, key).value();
    }
    std::vector<std::string> recorded() const {
        return sharding::decode_record<ShapeRecord>(row("muster.shapes", "probes").stored.state.value())
            .value()
            .shapes;
    }
    /// With the call of 0.5.0, which leaves no tag.
    void overwrite(const std::string& type, const std::string& key, std::string bytes) {
        const auto old = store->row({"test", "default", type}, key).value_or(MemoryEntityStore::Row{});
        const KeyClaim claim{std::make_shared<const StoreScope>(StoreScope{"test", "default", type}), key,
                             old.fence};
        store->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
        store->save(claim, old.stored.version + 1, std::move(bytes),
                    [](const result<void>& saved) { saved.value(); });
    }
    void record(std::vector<std::string> shapes) {
        overwrite("muster.shapes", "probes", sharding::encode_record(ShapeRecord{std::move(shapes)}));
    }
    template <class State>
    void store_untagged(const std::string& key, const State& state) {
        wire::PayloadSink sink;
        Serializer<State>::encode(state, sink).value();
        overwrite("probes", key, std::string{sink.finish().text()});
    }

    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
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
    EXPECT_THAT(get(deploy<Account<Swapped>>(), "b"), is_refused);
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

TEST_F(StateShapes, ThoseOfAChangedContainerAreCountedAndLoggedOnce) {
    const auto newer = deploy<Account<Appended>>();
    ASSERT_TRUE(set(newer, "ada"));
    const auto older = deploy<Account<First>>();
    ASSERT_TRUE(set(older, "line") && set(older, "line"));
    EXPECT_EQ(total("sharding.state.fields_lost"), 1);
    EXPECT_EQ(logged("sharding.state.fields_lost"), "name=probes key=a field=state.lines ");
    EXPECT_EQ(get(deploy<Account<Appended>>()).value(), "100 ada none");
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

TEST_F(StateShapes, HostsThatStartTogetherAreBothRecorded) {
    // Another program's write of the same version arrives first.
    bool has_lost = false;
    store->set_hooks({.fault = [&](const MemoryEntityStore::Call& call) {
        if (call.kind == MemoryEntityStore::CallKind::Save && call.claim.scope->type == "muster.shapes" &&
            !std::exchange(has_lost, true))
            record({shape_of<Appended>()});
        return MemoryEntityStore::Fault::None;
    }});
    const auto first = deploy<Account<First>>();
    EXPECT_THAT(recorded(), ElementsAre(shape_of<Appended>(), shape_of<First>()));
    store->set_hooks({});
}

TEST_F(StateShapes, AHostTakesNoShardUntilItsShapeIsRecorded) {
    store->set_hooks({.fault = [](const MemoryEntityStore::Call& call) {
        const bool fails =
            call.kind == MemoryEntityStore::CallKind::Save && call.claim.scope->type == "muster.shapes";
        return fails ? MemoryEntityStore::Fault::DiskFull : MemoryEntityStore::Fault::None;
    }});
    const auto first = deploy<Account<First>>();
    run_for(5s);
    EXPECT_TRUE(first.group().status().running.empty());
    store->set_hooks({});
    EXPECT_TRUE(set(first, "500"));
}

TEST_F(StateShapes, AFullRecordDropsItsOldestShapeButTheFirst) {
    std::vector<std::string> shapes;
    for (int i = 0; i < 256; ++i) shapes.push_back("struct<limit" + to_string(i) + ":i64>");
    record(shapes);
    const auto first = deploy<Account<First>>();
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

TEST_F(StateShapes, RowsOfAStoreWithoutTagsAreNotTakenForTheFirstShape) {
    options.store = std::make_shared<BasicStore>(store);
    const auto first = deploy<Wallet<First>>();
    const auto swapped = deploy<Wallet<Swapped>>();
    EXPECT_THAT(logged("sharding.state.incompatible"), HasSubstr("state.limit"));
    ASSERT_TRUE(set(swapped, "500"));
    crash(1);
    const auto restarted = start<Wallet<Swapped>>();
    EXPECT_EQ(get(restarted).value(), "500");
    crash(2);
    options.store = store;
    EXPECT_EQ(get(start<Wallet<Swapped>>()).value(), "500");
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

TEST_F(StateShapes, EachWriteOfAnOversizedStateIsCountedAndFewAreLogged) {
    const auto type = deploy<Account<Appended>>();
    ASSERT_TRUE(set(type, std::string(49'000, 'x')));
    EXPECT_EQ(total("sharding.state.oversized"), 0);
    ASSERT_TRUE(set(type, std::string(51'000, 'x')));
    const std::size_t bytes = row("probes", "a").stored.state->size();
    ASSERT_TRUE(set(type, std::string(52'000, 'x')));
    EXPECT_EQ(total("sharding.state.oversized"), 2);
    EXPECT_EQ(logged("sharding.state.oversized"), "name=probes key=a bytes=" + to_string(bytes) + ' ');
    const NodeServices node{world[0].daemon()};
    const auto notices = sharding::TypeMeter::of(node, "probes")->read(sharding::time_of(node)).notices;
    EXPECT_THAT(notices, ElementsAre(testing::Field(&sharding::TypeMeter::Notice::subject, "a")));
}

TEST(ShapeRecord, KeepsItsBytes) {
    EXPECT_EQ(sharding::encode_record(ShapeRecord{{"i64"}, true}), "\xff\x0c\x01\x03i64\x01");
}

} // namespace
} // namespace muster::test::state_shapes
