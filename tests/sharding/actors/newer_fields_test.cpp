// SPDX-License-Identifier: Apache-2.0
/// A queue whose items gain a field in the next build: refused turns, the rollback, and rolling updates.
#include "probe_nodes.hpp"
#include <deque>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test::newer_fields {
namespace {

// The items have no ids. The newer build numbers them.
struct OldItem {
    std::string text;
};
struct NewItem {
    std::string text;
    long number = 0;
};

/// Counts how often a state is encoded.
struct EncodingProbe {
    static inline long count = 0;
    template <class Archive>
    void serialize(Archive& /*archive*/, unsigned /*version*/) {
        if (Archive::is_saving::value) ++count;
    }
};

template <class Item>
struct QueueState {
    std::deque<Item> items;
    long pushed = 0;
    std::string notes;
    EncodingProbe probe;

    static inline long pops = 0; ///< also those that were undone

    /// "pop", "push", or a note.
    std::string change(const std::string& how) {
        if (how == "pop") {
            ++pops;
            items.pop_front();
        } else if (how == "push") {
            ++pushed;
            items.push_back({"on"});
            if constexpr (std::is_same_v<Item, NewItem>) items.back().number = pushed;
        } else {
            notes += how;
        }
        return text();
    }
    /// Has a question mark for each item whose number this build does not know.
    std::string text() const {
        std::string all;
        for ([[maybe_unused]] const Item& item : items)
            if constexpr (std::is_same_v<Item, NewItem>)
                all += std::to_string(item.number);
            else
                all += '?';
        return all + notes;
    }
};

struct Remind : Text {
    using Reply = std::string;
    static constexpr auto manifest = "remind";
};
struct SendToA : Text {
    using Reply = std::string;
    static constexpr auto manifest = "send to a";
};
struct SaveThenPop {
    using Reply = std::string;
    static constexpr auto manifest = "save then pop";
};
struct LookLater {
    using Reply = std::string;
    static constexpr auto manifest = "look later";
};
/// These tell the key "b" of their change before they make it.
struct Announce : Text {
    static constexpr auto manifest = "announce";
};
struct AnnounceAndSave : Text {
    static constexpr auto manifest = "announce and save";
};
/// Tells the key "b", answers as its text says, and only then makes a change that is refused.
struct AnswerThenPop : Text {
    using Reply = std::string;
    static constexpr auto manifest = "answer then pop";
};
/// Asks the key "b" after a tell, and again after it has slept beside another.
struct TellAndLook {
    using Reply = std::string;
    static constexpr auto manifest = "tell and look";
};
struct SlowLook {
    static constexpr auto manifest = "slow look";
    static constexpr bool interleaves = true;
    static inline long turns = 0;
};

// Add is a plain turn, Do a coroutine, and Later a read.
template <class Item>
struct DurableQueue : DurableActor<DurableQueue<Item>, Add, Do, Later, Remind, SendToA> {
    std::string on(const Add& add) { return state.change(add.text); }
    awaitable<std::string> on(Do change) {
        co_await ActorBase::sleep(10ms);
        co_return state.change(change.text);
    }
    std::string on(Later /*message*/) const { return state.text(); }
    std::string on(const Remind& change) { return this->remind("change", with<Add>(change.text), 1s), ""; }
    std::string on(const SendToA& change) {
        return this->template send<DurableQueue>("a", with<Add>(change.text)), "";
    }
    QueueState<Item> state;
};
template <class Item>
struct PlainQueue : Actor<PlainQueue<Item>, Add, Do, DoBeside, Later, LookLater, Remind, SaveThenPop,
                          SlowLook, Announce, AnnounceAndSave, AnswerThenPop, TellAndLook> {
    std::string on(const Add& add) { return state.change(add.text); }
    awaitable<std::string> on(Do change) {
        co_await ActorBase::sleep(10ms);
        co_return state.change(change.text);
    }
    awaitable<std::string> on(DoBeside change) { return on(with<Do>(change.text)); }
    std::string on(Later /*message*/) const { return state.text(); }
    void on(LookLater /*message*/, ReplyTo<std::string> asker) const { asker.reply(state.text()); }
    awaitable<void> on(SlowLook /*message*/) const {
        ++SlowLook::turns;
        auto& self = const_cast<PlainQueue&>(*this);
        co_await self.sleep(1s);
    }
    awaitable<std::string> on(Remind change) {
        auto reminding = this->remind("change", with<Add>(change.text), 1s);
        co_await std::move(reminding);
        co_return "";
    }
    awaitable<std::string> on(SaveThenPop /*message*/) {
        state.change("x");
        co_await ActorBase::save();
        co_return state.change("pop");
    }
    void on(const Announce& change) {
        tell_b("!");
        state.change(change.text);
    }
    awaitable<void> on(AnnounceAndSave change) {
        co_await ActorBase::sleep(10ms);
        on(with<Announce>(change.text));
        co_await ActorBase::save();
    }
    void on(const AnswerThenPop& how, ReplyTo<std::string> asker) {
        tell_b("!");
        if (how.text == "fail")
            asker.fail({Errc::application, {}, "sold out"});
        else
            asker.reply("told");
        state.change("pop");
    }
    awaitable<std::string> on(TellAndLook /*message*/) {
        tell_b("x");
        const Later later{};
        auto looking = this->actors().ask("b", later);
        const result<std::string> seen = co_await std::move(looking);
        tell_b("y");
        co_await ActorBase::sleep(5s);
        co_return seen.value();
    }
    void tell_b(const char* note) { this->actors().tell("b", with<Add>(note)).value(); }
    QueueState<Item> state;
};

template <template <class> class Queue>
struct BuildsOf {
    using Old = Queue<OldItem>;
    using New = Queue<NewItem>;
};

/// Node 0 is a proxy, through which the tests send.
template <class Builds>
class QueueNodes : public ProbeNodes {
protected:
    using Old = typename Builds::Old;
    using New = typename Builds::New;

    auto options_of_type() const {
        using Options = std::conditional_t<detail::Durable<Old>, DurableActorOptions, ActorOptions>;
        return Options{.name = options.name, .count = options.count, .store = store};
    }
    template <class Build>
    std::size_t add_build() {
        if (!proxy)
            proxy.emplace(Actors<Old>::start_proxy(world[add_node()].daemon(), options_of_type()).value());
        const std::size_t node = add_node();
        const auto type = std::make_shared<Actors<Build>>(
            Actors<Build>::start(world[node].daemon(), options_of_type()).value());
        hosts[node] = {type, &type->group()};
        return node;
    }
    void remove(std::size_t node) {
        EXPECT_TRUE(leave(node));
        hosts.erase(node);
    }
    /// Replaces the only host.
    template <class Build>
    void deploy() {
        add_build<Build>();
        run_for(1s);
        if (hosts.size() > 1) remove(hosts.begin()->first);
    }
    /// The older build then runs the key "a", which has three numbered items.
    void fill_and_roll_back() {
        deploy<New>();
        for (int i = 0; i < 3; ++i) ASSERT_TRUE(change("push"));
        deploy<Old>();
    }

    result<std::string> change(const char* how) { return ask(*proxy, "a", with<Add>(how)); }
    result<std::string> look(std::string_view key = "a") { return ask(*proxy, key, Later{}); }
    template <class Message>
    void tell(const char* how) {
        proxy->tell("a", with<Message>(how)).value();
    }
    std::size_t shards_on(std::size_t node) const { return hosts.at(node)->status().running.size(); }
    /// Of all nodes, also those that have left.
    std::size_t count_logged(std::string_view code) const {
        std::size_t count = 0;
        for (const auto& node : world.nodes) count += node->log->count(code);
        return count;
    }

    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
    std::optional<Actors<Old>> proxy;
    std::map<std::size_t, std::shared_ptr<const ShardGroup>> hosts;
};

const auto would_lose_items =
    FailsWith(Errc::mismatch, AllOf(HasSubstr("state.items"), HasSubstr("drop-newer-fields")));

template <class Builds>
class NewerFields : public QueueNodes<Builds> {};
using BothKinds = testing::Types<BuildsOf<DurableQueue>, BuildsOf<PlainQueue>>;
TYPED_TEST_SUITE(NewerFields, BothKinds);

TYPED_TEST(NewerFields, OnlyATurnThatChangesTheirFieldIsRefused) {
    this->fill_and_roll_back();
    EXPECT_THAT(this->change("pop"), would_lose_items);
    EXPECT_THAT(this->change("push"), would_lose_items);
    EXPECT_EQ(this->change("x").value(), "???x");
    this->template deploy<typename TypeParam::New>();
    EXPECT_EQ(this->look().value(), "123x");
}

TYPED_TEST(NewerFields, ARefusedTellWaitsInOrderForTheNewerBuildAndRunsOnce) {
    this->fill_and_roll_back();
    this->template tell<Add>("x");
    this->template tell<Add>("pop");
    this->template tell<Add>("y");
    this->template tell<Do>("push");
    this->run_for(20s);
    EXPECT_THAT(this->look(), AllOf(would_lose_items, FailsWith(Errc::mismatch, HasSubstr("earlier tell"))));
    this->template deploy<typename TypeParam::New>();
    EXPECT_EQ(this->look().value(), "234xy");
    EXPECT_EQ(this->count_logged("sharding.key.dropped_message"), 0U);
}

TYPED_TEST(NewerFields, ARefusedTellOfACoroutineRunsOnAHostThatMayDropThem) {
    this->fill_and_roll_back();
    this->template tell<Do>("pop");
    this->run_for(1s);
    this->drops_newer_fields = true;
    this->template deploy<typename TypeParam::Old>();
    EXPECT_EQ(this->look().value(), "??");
}

TYPED_TEST(NewerFields, AfterAMinuteOnlyTheRefusedTellsAreDropped) {
    this->fill_and_roll_back();
    QueueState<OldItem>::pops = 0;
    for (int i = 0; i < 20; ++i) this->template tell<Add>(i % 10 == 5 ? "x" : "pop");
    this->run_for(59s);
    EXPECT_EQ(this->total("sharding.key.dropped_message"), 0);
    this->run_for(2s);
    EXPECT_EQ(this->total("sharding.key.dropped_message"), 18);
    EXPECT_EQ(QueueState<OldItem>::pops, 18);
    EXPECT_EQ(this->look().value(), "???xx");
}

TYPED_TEST(NewerFields, TheLastHostDropsARefusedTellAndItsLeaveSaysSo) {
    this->fill_and_roll_back();
    this->template tell<Add>("pop");
    this->run_for(1s);
    EXPECT_THAT(this->leave_all(), would_lose_items);
    EXPECT_EQ(this->count_logged("sharding.key.dropped_message"), 1U);
}

TYPED_TEST(NewerFields, ARefusedReminderRunsOnceOnTheNewerBuild) {
    this->fill_and_roll_back();
    ASSERT_TRUE(this->ask(*this->proxy, "a", with<Remind>("pop")));
    this->run_for(10s);
    EXPECT_GT(this->total("sharding.reminders.failed"), 0);
    EXPECT_EQ(this->look().value(), "???");
    this->template deploy<typename TypeParam::New>();
    this->run_for(60s);
    EXPECT_EQ(this->look().value(), "23");
}

TYPED_TEST(NewerFields, WithTheSettingTheyAreDroppedAndDoNotReturnWithEqualItems) {
    this->drops_newer_fields = true;
    this->fill_and_roll_back();
    EXPECT_EQ(this->change("pop").value(), "??");
    EXPECT_EQ(this->change("push").value(), "???");
    this->template deploy<typename TypeParam::New>();
    EXPECT_EQ(this->look().value(), "000");
    EXPECT_EQ(this->count_logged("sharding.state.fields_lost"), 1U);
}

TYPED_TEST(NewerFields, WithTheSettingAnUnchangedFieldKeepsThem) {
    this->drops_newer_fields = true;
    this->fill_and_roll_back();
    ASSERT_TRUE(this->change("x"));
    this->template deploy<typename TypeParam::New>();
    EXPECT_EQ(this->look().value(), "123x");
    EXPECT_EQ(this->count_logged("sharding.state.fields_lost"), 0U);
}

TYPED_TEST(NewerFields, AConstHandlerEncodesNothing) {
    this->fill_and_roll_back();
    ASSERT_TRUE(this->look());
    EncodingProbe::count = 0;
    ASSERT_TRUE(this->look());
    if constexpr (!detail::Durable<typename TypeParam::Old>) {
        ASSERT_TRUE(this->ask(*this->proxy, "a", LookLater{}));
    }
    EXPECT_EQ(EncodingProbe::count, 0);
    ASSERT_TRUE(this->change("x"));
    EXPECT_GT(EncodingProbe::count, 0);
}

using DurableNewerFields = QueueNodes<BuildsOf<DurableQueue>>;

TEST_F(DurableNewerFields, ARefusedSendRunsOnceOnTheNewerBuild) {
    fill_and_roll_back();
    ASSERT_TRUE(ask(*proxy, "sender", with<SendToA>("pop")));
    run_for(10s);
    EXPECT_GT(total("sharding.sends.failed"), 0);
    EXPECT_EQ(look().value(), "???");
    deploy<New>();
    run_for(60s);
    EXPECT_EQ(look().value(), "23");
}

TEST_F(DurableNewerFields, SendsRunWhileARefusedTellWaits) {
    fill_and_roll_back();
    tell<Add>("pop");
    tell<Add>("z");
    for (const char* const note : {"x", "y"}) {
        ASSERT_TRUE(ask(*proxy, "sender", with<SendToA>(note)));
        run_for(1s);
    }
    deploy<New>();
    EXPECT_EQ(look().value(), "23xyz");
}

using PlainNewerFields = QueueNodes<BuildsOf<PlainQueue>>;

TEST_F(PlainNewerFields, InterleavingTellsThatAreUndoneTogetherAllWait) {
    fill_and_roll_back();
    ASSERT_TRUE(look());
    for (const char* const how : {"pop", "x", "y"}) tell<DoBeside>(how);
    run_for(1s);
    deploy<New>();
    run_for(1s);
    EXPECT_EQ(look().value(), "23xy");
}

TEST_F(PlainNewerFields, ATellThatWasUndoneByALaterOneRunsWhenThatIsDropped) {
    fill_and_roll_back();
    ASSERT_TRUE(look());
    tell<DoBeside>("x");
    run_for(5ms);
    tell<Add>("pop");
    run_for(70s);
    EXPECT_EQ(look().value(), "???x");
    EXPECT_EQ(total("sharding.key.dropped_message"), 1);
}

TEST_F(PlainNewerFields, AReadThatIsSuspendedDuringARefusalRunsOnce) {
    fill_and_roll_back();
    SlowLook::turns = 0;
    proxy->tell("a", SlowLook{}).value();
    run_for(100ms);
    EXPECT_THAT(change("pop"), would_lose_items);
    run_for(70s);
    EXPECT_EQ(SlowLook::turns, 1);
}

TEST_F(PlainNewerFields, ATellThatHasSavedAPartOfItsTurnDoesNotRunAgain) {
    fill_and_roll_back();
    proxy->tell("a", SaveThenPop{}).value();
    run_for(1s);
    deploy<New>();
    run_for(1s);
    EXPECT_EQ(look().value(), "123x");
}

TEST_F(PlainNewerFields, ARefusedTurnSendsItsTellOnlyOnTheNewerBuild) {
    fill_and_roll_back();
    tell<Announce>("x");
    tell<Announce>("pop");
    run_for(1s);
    EXPECT_EQ(look("b").value(), "!");
    deploy<New>();
    EXPECT_EQ(look().value(), "23x");
    run_for(1s);
    EXPECT_EQ(look("b").value(), "!!");
}

TEST_F(PlainNewerFields, ACoroutineWhoseSaveIsRefusedSendsItsTellOnlyOnTheNewerBuild) {
    fill_and_roll_back();
    tell<AnnounceAndSave>("pop");
    run_for(1s);
    EXPECT_EQ(look("b").value(), "");
    deploy<New>();
    EXPECT_EQ(look().value(), "23");
    run_for(1s);
    EXPECT_EQ(look("b").value(), "!");
}

TEST_F(PlainNewerFields, AHeldTellLeavesBeforeTheAnswerOfAReplyTo) {
    fill_and_roll_back();
    EXPECT_EQ(ask(*proxy, "a", with<AnswerThenPop>("reply")).value(), "told");
    EXPECT_EQ(look("b").value(), "!");
    EXPECT_THAT(ask(*proxy, "a", with<AnswerThenPop>("fail")),
                FailsWith(Errc::application, HasSubstr("sold out")));
    EXPECT_EQ(look("b").value(), "!!");
}

TEST_F(PlainNewerFields, AHeldTellLeavesBeforeAnAwaitedAskAndBeforeASuspension) {
    fill_and_roll_back();
    const auto seen = std::make_shared<Outcome::element_type>();
    proxy->async_ask("a", TellAndLook{}, 60s,
                     [seen](result<std::string> reply) { *seen = std::move(reply); });
    run_for(1s);
    EXPECT_EQ(look("b").value(), "xy");
    EXPECT_FALSE(seen->has_value());
    EXPECT_EQ(await(seen).value(), "x");
}

/// Three hosts of the older build. A tell for each key pushes an item every 250 ms.
template <class Builds>
class RollingUpdate : public QueueNodes<Builds> {
protected:
    using Old = typename Builds::Old;
    using New = typename Builds::New;
    static constexpr int keys = 24;

    RollingUpdate() {
        for (int i = 0; i < 3; ++i) this->template add_build<Old>();
        for (int key = 0; key < keys; ++key) EXPECT_TRUE(this->look(std::to_string(key)));
        this->run_for(5s);
        push_to_all();
    }
    ~RollingUpdate() override { load_.end(); }

    /// Each step is the number of a host that leaves, or "N" or "O" for a new host of that build.
    void run_steps(std::string_view steps, Duration pause = 1s) {
        for (const char step : steps) {
            if (step == 'N')
                this->template add_build<New>();
            else if (step == 'O')
                this->template add_build<Old>();
            else
                this->remove(static_cast<std::size_t>(step - '0'));
            this->run_for(pause);
        }
    }
    void expect_every_tell_has_run() {
        load_.end();
        for (int key = 0; key < keys; ++key) {
            // The older build shows how many items there are, and the newer one the number of the last.
            const result<std::string> reply = this->ask(*this->proxy, std::to_string(key), with<Add>("push"));
            ASSERT_TRUE(reply) << reply.error().message();
            const auto unnumbered = static_cast<std::size_t>(std::ranges::count(*reply, '?'));
            EXPECT_TRUE(unnumbered == rounds_ + 1 || reply->ends_with(std::to_string(rounds_ + 1))) << *reply;
        }
        EXPECT_EQ(this->count_logged("sharding.turn.failed"), 0U);
    }

private:
    void push_to_all() {
        ++rounds_;
        for (int key = 0; key < keys; ++key)
            this->proxy->tell(std::to_string(key), with<Add>("push")).value();
        load_ = this->world[0].daemon().call_after(250ms, [this] { push_to_all(); });
    }

    std::size_t rounds_ = 0;
    Registration load_;
};
TYPED_TEST_SUITE(RollingUpdate, BothKinds);

TYPED_TEST(RollingUpdate, RefusesNoTurnOldestFirst) {
    this->run_steps("1N2N3N");
    this->expect_every_tell_has_run();
}

TYPED_TEST(RollingUpdate, RefusesNoTurnYoungestFirst) {
    this->run_steps("3N2N1N");
    this->expect_every_tell_has_run();
}

TYPED_TEST(RollingUpdate, RefusesNoTurnWithoutPauses) {
    this->run_steps("2N3N1N", 0s);
    this->expect_every_tell_has_run();
}

TYPED_TEST(RollingUpdate, RefusesNoTurnWithASurgeNode) {
    this->run_steps("N2N1N3");
    this->expect_every_tell_has_run();
}

TYPED_TEST(RollingUpdate, RefusesNoTurnIfHostsOfEitherBuildRestartOnTheWay) {
    this->run_steps("1N2O3N4N5");
    this->expect_every_tell_has_run();
}

TYPED_TEST(RollingUpdate, ACanaryTakesOnlyAShareAndRefusesNoTurn) {
    this->run_steps("N", 5s);
    EXPECT_GT(this->shards_on(4), 0U);
    EXPECT_LE(this->shards_on(4), this->options.count / 2);
    this->expect_every_tell_has_run();
}

TYPED_TEST(RollingUpdate, ARollbackWithTheSettingRefusesNoTurnAndUsesAllHosts) {
    this->run_steps("1N2N3N");
    this->drops_newer_fields = true;
    this->run_steps("4O5O6O");
    this->run_for(2s);
    for (const auto& [node, group] : this->hosts) EXPECT_GT(this->shards_on(node), 0U);
    this->expect_every_tell_has_run();
}

} // namespace
} // namespace muster::test::newer_fields
