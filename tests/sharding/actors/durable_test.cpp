// SPDX-License-Identifier: Apache-2.0
/// DurableActor: turns as transactions, sends and idempotency keys.
#include "node/node_internals.hpp"
#include "probe_nodes.hpp"
#include <memory_resource>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/random.hpp>

namespace muster::test::durable_turns {
namespace {

struct Journal;
struct Plays {
    std::map<std::string, std::function<result<void>(Journal&)>> by_text;
    std::function<void(Journal&)> on_start;
    int awaiting_turns = 0;
};

/// Add appends its text, and runs the play of that name. "KEY<TEXT" also sends TEXT to KEY.
struct Journal : DurableActor<Journal, Add, Do, Later> {
    explicit Journal(Plays& all) : plays(all) {}
    void on_start(StartReason /*reason*/) {
        if (plays.on_start) plays.on_start(*this);
    }
    result<std::string> on(const Add& add) {
        state += add.text;
        if (const auto at = add.text.find('<'); at != std::string::npos)
            send(add.text.substr(0, at), with<Add>(add.text.substr(at + 1)));
        if (const auto play = plays.by_text.find(add.text); play != plays.by_text.end())
            if (auto ok = play->second(*this); !ok) return std::move(ok).error();
        return state;
    }
    awaitable<std::string> on(const Do& nap) {
        ++plays.awaiting_turns;
        state += "nap";
        send("witness", with<Add>("nap"));
        co_await sleep(std::chrono::seconds{std::stoi(nap.text)});
        co_return state;
    }
    std::string on(Later /*message*/) const { return state; }

    using DurableActor::send, DurableActor::remind, DurableActor::remind_every, DurableActor::erase,
        DurableActor::cancel_reminder, DurableActor::actors, DurableActor::passivate,
        DurableActor::entity_context;
    std::string state;
    Plays& plays;
};

struct CountedText {
    void serialize(auto& archive, unsigned /*version*/) {
        ++visits;
        archive& text;
    }
    inline static int visits = 0;
    std::string text;
};

struct Padded : Text {
    static constexpr auto manifest = "padded";
};

struct Ledger : DurableActor<Ledger, Add, Padded, Later> {
    void on(const Padded& /*message*/) { state.text += 'p'; }
    std::string on(const Add& add) {
        remind("look", Later{}, 1s);
        return state.text += add.text;
    }
    std::string on(Later /*message*/) const { return state.text; }
    CountedText state;
};

/// Its load() expects a new object, as a Serializer may.
struct Labels {
    void serialize(auto& archive, unsigned /*version*/) {
        auto stored = by_name;
        archive& stored;
        by_name.insert(stored.begin(), stored.end());
    }
    std::map<std::string, std::string> by_name;
};
/// Add sets its label, and then fails for "x".
struct Shelf : DurableActor<Shelf, Add, Later> {
    result<std::string> on(const Add& add) {
        state.by_name["label"] = add.text;
        if (add.text == "x") return application_error(1, "no");
        return add.text;
    }
    std::string on(Later /*message*/) const { return state.by_name.at("label"); }
    Labels state;
};

/// Sends its text to the Ledger of its own key, or for "-" of the empty key.
struct Clerk : DurableActor<Clerk, Add> {
    std::string on(const Add& add) {
        send<Ledger>(key() == "-" ? "" : key(), add);
        return state += add.text;
    }
    std::string state;
};

class DurableNodes : public ProbeNodes {
protected:
    using Store = MemoryEntityStore;

    DurableNodes() {
        store->set_hooks({.fault =
                              [this](const Store::Call& call) {
                                  if (call.kind == Store::CallKind::RemindersOf) return fault_of_reminders;
                                  if (!is_commit(call)) return Store::Fault::None;
                                  ++commits;
                                  return next_fault();
                              },
                          .schedule =
                              [this](const Store::Call& call, auto, UniqueFunction<void()> step) {
                                  auto& clock = *world[0].runtime;
                                  clock.schedule(clock.monotonic_now() + delay_of(is_commit(call)),
                                                 std::move(step));
                              }});
    }
    ~DurableNodes() override {
        journals.clear();
        types.clear();
    }
    static bool is_commit(const Store::Call& call) {
        return call.kind == Store::CallKind::Save && call.claim.scope->type == "probes";
    }

    void add_journals(std::size_t count) {
        for (; count > 0; --count) {
            const std::size_t node = add_node();
            journals.emplace(node,
                             Actors<Journal>::start(world[node].daemon(), durable, std::ref(plays)).value());
        }
        run_for(2s);
    }
    template <class Message>
    Outcome begin(std::string_view key, const Message& message, std::string_view request = {}) {
        auto outcome = std::make_shared<Outcome::element_type>();
        journals.begin()->second.with_idempotency_key(request).async_ask(
            key, message, 20s, [outcome](result<std::string> reply) { *outcome = std::move(reply); });
        return outcome;
    }
    result<std::string> write(std::string_view key, std::string text, std::string_view request = {}) {
        return await(begin(key, with<Add>(std::move(text)), request));
    }
    std::string read(std::string_view key) { return await(begin(key, Later{})).value(); }
    void play(const std::string& text, std::function<void(Journal&)> action, result<void> outcome = {}) {
        plays.by_text[text] = [=](Journal& self) {
            action(self);
            return outcome;
        };
    }
    void do_everything(Journal& self) {
        self.send("witness", with<Add>("s"));
        self.actors().tell("witness", with<Add>("t")).value();
        self.remind("r", with<Add>("r"), self.entity_context().now() + 5s);
        self.entity_context().after_commit([this] { ++actions; });
    }

    int commits = 0;
    int actions = 0;
    Store::Fault fault_of_reminders = Store::Fault::None;
    std::function<Store::Fault()> next_fault = [] { return Store::Fault::None; };
    std::function<Duration(bool)> delay_of = [](bool) { return 1ms; };
    const std::shared_ptr<Store> store = std::make_shared<Store>();
    DurableActorOptions durable{.name = "probes", .count = 12, .store = store};
    Plays plays;
    std::map<std::size_t, Actors<Journal>> journals;
};

TEST_F(DurableNodes, AnAskWithACallbackIsSentOnlyAfterTheCommit) {
    std::vector<result<std::string>> replies;
    const auto ask_witness = [&replies](Journal& self) {
        self.actors().async_ask("witness", with<Add>("w"), 20s, [&replies](result<std::string> reply) {
            replies.push_back(std::move(reply));
        });
    };
    play("error", ask_witness, application_error(402, "no"));
    play("commit", ask_witness);
    add_journals(1);
    EXPECT_FALSE(write("a", "error"));
    EXPECT_TRUE(write("a", "commit"));
    run_for(1s);
    ASSERT_EQ(replies.size(), 2U);
    EXPECT_FALSE(replies.front());
    EXPECT_EQ(replies.back().value(), "w");
    EXPECT_EQ(total("sharding.asks.failed"), 1) << "only the ask that was sent to a";
}

TEST_F(DurableNodes, ATurnThatFailsLeavesNoTraceAndWritesNothing) {
    play(
        "error",
        [this](Journal& self) {
            do_everything(self);
            self.erase();
        },
        application_error(402, "no"));
    play("bad key", [this](Journal& self) {
        do_everything(self);
        self.send(std::string(1025, 'k'), with<Add>(""));
    });
    add_journals(1);
    ASSERT_TRUE(write("a", "1"));
    EXPECT_THAT(write("a", "error"), FailsWith(Errc::application, HasSubstr("no")));
    EXPECT_THAT(write("a", "bad key"), FailsWith(Errc::too_large, HasSubstr("1024")));
    EXPECT_THAT(await(begin("a", with<Do>("99"))), FailsWith(Errc::timed_out, HasSubstr("turn_timeout")));
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(commits, 1);
    EXPECT_EQ(write("a", "2").value(), "12");
    run_for(10s);
    EXPECT_EQ(read("a") + read("witness"), "12");
    EXPECT_EQ(actions, 0);
}

TEST_F(DurableNodes, AFailedTurnIsUndoneAlsoIfItsLoadKeepsWhatTheStateHolds) {
    add_journals(1);
    const auto shelves = Actors<Shelf>::start(world[0].daemon(), {.name = "shelves", .store = store}).value();
    ASSERT_TRUE(ask(shelves, "a", with<Add>("1")));
    EXPECT_FALSE(ask(shelves, "a", with<Add>("x")));
    EXPECT_EQ(ask(shelves, "a", Later{}).value(), "1");
}

TEST_F(DurableNodes, NothingIsSeenBeforeItsCommitAndOneWriteCoversTheTurnsMeanwhile) {
    play("!", [this](Journal& self) { do_everything(self); });
    add_journals(1);
    delay_of = [](bool is_write) { return is_write ? 500ms : 1ms; };
    const auto first = begin("a", with<Add>("!"));
    const auto look = begin("a", Later{});
    for (int turn = 0; turn < 100; ++turn) begin("a", with<Add>("."));
    const auto nap = begin("a", with<Do>("0"));
    run_for(400ms);
    EXPECT_EQ(read("witness"), "");
    run_for(500ms); // the store has committed, and its reply is on the way
    EXPECT_FALSE(*first || *look || actions > 0);
    EXPECT_EQ(await(look).value(), "!");
    EXPECT_EQ(plays.awaiting_turns, 0);
    ASSERT_TRUE(await(nap));
    EXPECT_EQ(store->row({"test", "default", "probes"}, "a").value().stored.version, 3U);
    run_for(20s);
    EXPECT_THAT(read("witness"), testing::AnyOf("tsnap", "stnap"));
    EXPECT_EQ(read("a"), "!" + std::string(100, '.') + "napr");
    EXPECT_EQ(actions, 1);
}

TEST_F(DurableNodes, AFailedCommitFailsAllTurnsThatHaveSeenIt) {
    play("!", [this](Journal& self) { do_everything(self); });
    add_journals(1);
    ASSERT_TRUE(write("a", "1"));
    next_fault = [this] { return commits == 2 ? Store::Fault::DiskFull : Store::Fault::None; };
    const std::array outcomes{begin("a", with<Add>("!")), begin("a", Later{}), begin("a", with<Add>("3"))};
    for (const auto& outcome : outcomes) EXPECT_THAT(await(outcome), FailsWith(Errc::io, testing::_));
    run_for(10s);
    EXPECT_EQ(read("a") + read("witness"), "1");
}

TEST_F(DurableNodes, AFailingSendBacksOffAndHoldsBackOnlyItsSendersLaterOnes) {
    play(
        "x", [this](Journal&) { ++actions; }, application_error(1, "not yet"));
    add_journals(2);
    ASSERT_TRUE(write("a", "c<x") && write("a", "c<2") && write("b", "c<b"));
    run_for(30ms);
    EXPECT_EQ(read("c"), "b");
    run_for(60s);
    EXPECT_EQ(actions, 5); // after 3, 6, 12 and 24 s
    EXPECT_THAT(logged("sharding.reminders.repeated"), HasSubstr("send add"));
    plays.by_text.clear();
    run_for(40s);
    EXPECT_EQ(read("c"), "bx2");
}

TEST_F(DurableNodes, SendsThatPileUpSlowTheirSender) {
    play("!", [](Journal& self) {
        for (int count = 0; count < 4096; ++count) self.send("slow", with<Do>("5"));
    });
    add_journals(1);
    for (int turn = 0; turn < 7; ++turn) ASSERT_TRUE(write("a", "!"));
    const auto next = begin("a", with<Add>("."));
    EXPECT_TRUE(write("b", "."));
    EXPECT_EQ(read("a"), "!!!!!!!");
    run_for(40ms);
    EXPECT_FALSE(*next);
    EXPECT_TRUE(await(next));
}

TEST_F(DurableNodes, SendsThatPileUpBehindARelaySlowTheFirstSender) {
    play("flood", [](Journal& self) {
        for (int count = 0; count < 4096; ++count) self.send("slow", with<Do>("5"));
    });
    add_journals(1);
    for (int turn = 0; turn < 12; ++turn, run_for(20ms)) ASSERT_TRUE(write("a", "relay<flood"));
    const auto next = begin("a", with<Add>("."));
    EXPECT_TRUE(write("b", "."));
    run_for(40ms);
    EXPECT_FALSE(*next);
    EXPECT_TRUE(await(next));
}

TEST_F(DurableNodes, LargeSendsToAKeyThatCannotStartDoNotSlowTheirSender) {
    plays.on_start = [](Journal& self) {
        if (self.key() == "broken") throw std::runtime_error{"no"};
    };
    play("!", [](Journal& self) {
        for (int count = 0; count < 15; ++count) self.send("broken", with<Add>(std::string(1'000'000, 'x')));
    });
    add_journals(1);
    for (int turn = 0; turn < 5; ++turn, run_for(6s)) ASSERT_TRUE(write("a", "!"));
    ASSERT_TRUE(write("a", "broken<"));
    const auto next = begin("a", with<Add>("."));
    run_for(5ms);
    EXPECT_TRUE(*next);
    EXPECT_EQ(total("sharding.sends.slowed"), 0);
}

TEST_F(DurableNodes, AWakeThatWaitsBehindAnotherStillCountsItsSends) {
    play("!", [](Journal& self) {
        for (int count = 0; count < 4096; ++count) self.send("slow", Later{});
    });
    play("remind", [](Journal& self) { self.remind("r", Later{}, 500ms); });
    add_journals(1);
    ASSERT_TRUE(write("slow", "remind"));
    begin("slow", with<Do>("9"));
    run_for(1s);
    for (int turn = 0; turn < 7; ++turn) ASSERT_TRUE(write("a", "!"));
    const auto next = begin("a", with<Add>("."));
    run_for(40ms);
    EXPECT_FALSE(*next);
    EXPECT_TRUE(await(next));
}

TEST_F(DurableNodes, ARecipientThatStopsBetweenTwoSendsIsWokenBeforeThePoll) {
    play("!", [](Journal& self) {
        self.send("b", with<Do>("1"));
        self.send("b", with<Do>("0"));
    });
    play("stop", [](Journal& self) { self.passivate(); });
    add_journals(1);
    ASSERT_TRUE(write("a", "!"));
    run_for(100ms);
    ASSERT_TRUE(write("b", "stop"));
    run_for(200ms);
    EXPECT_EQ(read("b"), "napstopnap");
}

TEST_F(DurableNodes, AStreamOfSendsStarvesNoCoroutine) {
    add_journals(1);
    delay_of = [](bool is_write) { return is_write ? 10ms : 4ms; };
    Outcome nap;
    for (int step = 0; step < 500; ++step, run_for(1ms)) {
        begin(std::to_string(step), with<Add>("hot<."));
        if (step == 200) nap = begin("hot", with<Do>("0"));
    }
    EXPECT_TRUE(*nap && **nap);
    run_for(1s);
    EXPECT_EQ(read("hot").size(), 503U);
}

TEST_F(DurableNodes, APublicationWaitsForItsCommitAndALogRecordNamesItsEntity) {
    add_journals(1);
    auto topics = Topics::start(world[0].daemon()).value();
    const auto news = topics.subscribe("news", [this](const Delivery&) { ++actions; }).value();
    const auto announce = [&topics](Journal& self) {
        self.entity_context().publish(topics, "news", with<Add>(self.state));
        self.entity_context().log(LogLevel::Warning, "journal.announced", {{"state", self.state}});
    };
    play("!", announce);
    play("error", announce, application_error(1, "no"));
    delay_of = [](bool is_write) { return is_write ? 500ms : 1ms; };
    next_fault = [this] { return commits == 1 ? Store::Fault::DiskFull : Store::Fault::None; };
    EXPECT_FALSE(write("a", "error") || write("a", "!"));
    begin("a", with<Add>("!"));
    run_for(900ms);
    EXPECT_EQ(actions, 0);
    run_for(1s);
    EXPECT_EQ(actions, 1);
    EXPECT_THAT(logged("journal.announced"), HasSubstr("state=error name=probes key=a"));
}

TEST_F(DurableNodes, APublishedTellIsCopiedInTheCall) {
    add_journals(1);
    auto topics = Topics::start(world[0].daemon()).value();
    std::string heard;
    const auto news =
        topics.subscribe("news", [&](const Delivery& message) { heard = message.text(); }).value();
    std::string draft = "first";
    play("!", [&](Journal& self) {
        self.entity_context().publish(topics, "news", text(draft));
        draft = "later";
    });
    EXPECT_TRUE(write("a", "!"));
    run_for(1s);
    EXPECT_EQ(heard, "first");
}

TEST_F(DurableNodes, APublicationThatIsTooLargeFailsItsTurn) {
    add_journals(1);
    auto topics = Topics::start(world[0].daemon()).value();
    const auto news = topics.subscribe("news", [](const Delivery&) {}).value();
    const std::string large(NodeInternals{world[0].daemon()}.messenger().tell_bytes_max() + 1, 'x');
    play("!", [&](Journal& self) { self.entity_context().publish(topics, "news", text(large)); });
    EXPECT_FALSE(write("a", "!"));
    EXPECT_EQ(read("a"), "");
}

TEST_F(DurableNodes, AMessageThatCannotArriveFailsItsTurn) {
    play("large", [](Journal& self) { self.send("b", with<Add>(std::string(1 << 20, 'x'))); });
    play("tell", [](Journal& self) { self.actors().tell(std::string(1025, 'k'), Later{}).value(); });
    play("large tell", [this](Journal& self) {
        const std::size_t bytes = NodeInternals{world[0].daemon()}.messenger().tell_bytes_max();
        self.actors().tell("b", with<Add>(std::string(bytes, 'x'))).value();
    });
    add_journals(2);
    EXPECT_THAT(write("a", "large"), FailsWith(Errc::too_large, HasSubstr("1 MiB")));
    EXPECT_THAT(write("a", "large tell"), FailsWith(Errc::too_large, HasSubstr("tell-bytes-max")));
    EXPECT_THAT(write("a", "tell"), FailsWith(Errc::too_large, HasSubstr("1024")));

    const auto clerks = Actors<Clerk>::start(world[0].daemon(), {.name = "clerks", .store = store}).value();
    EXPECT_THAT(ask(clerks, "a", with<Add>("1")), FailsWith(Errc::not_found, HasSubstr("Ledger")));
    const DurableActorOptions elsewhere{.name = "ledgers", .store = std::make_shared<Store>()};
    const auto host = Actors<Ledger>::start(world[1].daemon(), elsewhere).value();
    const auto proxy = Actors<Ledger>::start_proxy(world[0].daemon(), elsewhere).value();
    run_for(2s);
    EXPECT_THAT(ask(clerks, "a", with<Add>("1")), FailsWith(Errc::mismatch, HasSubstr("same database")));
}

/// The key "busy" takes no message for 70 s.
class BusyJournal : public DurableNodes {
protected:
    BusyJournal() {
        durable.turn_timeout = 100s;
        play(large, [](Journal& self) { self.state.clear(); });
        add_journals(1);
        journals.at(0).tell("busy", with<Do>("70")).value();
        while (journals.at(0).tell("busy", with<Add>(large))) run_for(10ms);
    }
    const std::string large = std::string(500'000, 'x');
};

TEST_F(BusyJournal, GetsACommittedTellHoweverLongThatWaitsButNoUndoneOne) {
    const auto tell = [](Journal& self) { self.actors().tell("busy", with<Add>("t")).value(); };
    play("!", tell);
    play("error", tell, application_error(1, "no"));
    EXPECT_FALSE(write("a", "error"));
    ASSERT_TRUE(write("a", "!"));
    run_for(80s);
    EXPECT_EQ(total("sharding.key.dropped_message"), 0);
    EXPECT_EQ(write("busy", ".").value(), "t.");
}

TEST_F(BusyJournal, GetsMoreCommittedTellsThanMayWaitForItsShard) {
    constexpr int tells = 120;
    const std::string counted(large.size(), 'y');
    const auto handled = std::make_shared<int>(0);
    play(counted, [handled](Journal& self) {
        self.state.clear();
        ++*handled;
    });
    play("many", [counted](Journal& self) {
        for (int count = 0; count < tells; ++count) self.actors().tell("busy", with<Add>(counted)).value();
    });
    ASSERT_TRUE(write("a", "many"));
    run_for(100s);
    EXPECT_EQ(total("sharding.key.dropped_message"), 0);
    EXPECT_EQ(*handled, tells);
}

TEST_F(BusyJournal, FailsATellInItsTurnOnceTheQueueIsFullAndDropsNoneThatItHasAccepted) {
    constexpr int tells = 150;
    const std::string counted(large.size(), 'y');
    const auto handled = std::make_shared<int>(0);
    play(counted, [handled](Journal& self) {
        self.state.clear();
        ++*handled;
    });
    const auto tell = [counted](Journal& self) { self.actors().tell("busy", with<Add>(counted)).value(); };
    play("one", tell);
    play("many", [tell](Journal& self) {
        for (int count = 0; count < tells; ++count) tell(self);
    });
    ASSERT_TRUE(write("a", "many"));
    EXPECT_THAT(write("a", "one"), FailsWith(Errc::limit_reached, HasSubstr("wait for this key")));
    run_for(100s);
    EXPECT_EQ(total("sharding.key.dropped_message"), 0);
    EXPECT_EQ(*handled, tells);
}

TEST_F(DurableNodes, ATellToAFullShardFailsInItsTurnOrWaitsForRoom) {
    constexpr int tells = 250;
    add_journals(1);
    const DurableActorOptions ledgers{.name = "ledgers", .count = 12, .store = store};
    const auto proxy = Actors<Ledger>::start_proxy(world[0].daemon(), ledgers).value();
    // It has no host yet, so the tells fill the shard's buffer and then its waiting line.
    const std::string padding(300'000, 'x');
    play("one", [&](Journal&) { proxy.tell("k", with<Add>("refused")).value(); });
    play("many", [&](Journal&) {
        for (int told = 0; told < tells; ++told) proxy.tell("k", with<Padded>(padding)).value();
    });
    ASSERT_TRUE(write("a", "many"));
    EXPECT_THAT(write("a", "one"), FailsWith(Errc::limit_reached, HasSubstr("wait for its shard")));

    const auto host = Actors<Ledger>::start(world[add_node()].daemon(), ledgers).value();
    run_for(30s);
    EXPECT_EQ(total("sharding.key.dropped_message"), 0);
    EXPECT_EQ(ask(proxy, "k", Later{}).value(), std::string(tells, 'p'));
}

TEST_F(DurableNodes, ASingletonTakesSendsOnlyWithoutAKeyAndKeepsItsRepliesInAMove) {
    add_journals(2);
    const DurableActorOptions one{.name = "ledger", .store = store};
    const auto first = SingletonActor<Ledger>::start(world[0].daemon(), one).value();
    const auto second = SingletonActor<Ledger>::start(world[1].daemon(), one).value();
    const auto clerks = Actors<Clerk>::start(world[1].daemon(), {.name = "clerks", .store = store}).value();
    const auto append = [&](const std::string& text) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        second.with_idempotency_key(text).async_ask(
            with<Add>(text), 20s, [outcome](result<std::string> reply) { *outcome = std::move(reply); });
        return await(outcome).value();
    };
    EXPECT_EQ(append("1"), "1");
    EXPECT_THAT(ask(clerks, "a", with<Add>("x")), FailsWith(Errc::invalid_argument, HasSubstr("singleton")));
    ASSERT_TRUE(ask(clerks, "-", with<Add>("2")) && leave(0));
    EXPECT_EQ(append("1"), "1");
    run_for(1s);
    EXPECT_EQ(append("3"), "123");
}

TEST_F(DurableNodes, AConstHandlerDoesNotEncodeTheStateForAnAskOrAReminder) {
    add_journals(1);
    const auto ledgers =
        Actors<Ledger>::start(world[0].daemon(), {.name = "ledgers", .store = store}).value();
    ASSERT_TRUE(ask(ledgers, "a", with<Add>("1")));
    CountedText::visits = 0;
    ASSERT_TRUE(ask(ledgers, "a", Later{}));
    run_for(2s);
    EXPECT_THAT(store->row({"test", "default", "ledgers"}, "a").value().reminders, ElementsAre());
    EXPECT_EQ(CountedText::visits, 0);
}

TEST_F(DurableNodes, ARepeatedAskGetsItsReplyWithoutATurnForAnHour) {
    add_journals(1);
    next_fault = [this] { // the commit lands, and its repetition fails
        if (commits > 2) return Store::Fault::None;
        return commits == 1 ? Store::Fault::TimedOut : Store::Fault::DiskFull;
    };
    EXPECT_EQ(write("a", "1", "first").value(), "1");
    EXPECT_EQ(total("sharding.asks.retried"), 1);
    EXPECT_EQ(write("a", "2", "second").value(), "12");
    run_for(59min);
    EXPECT_EQ(write("a", "1", "first").value(), "1");
    EXPECT_THAT(await(begin("a", Later{}, "first")), FailsWith(Errc::invalid_argument, HasSubstr("another")));
    run_for(3min);
    EXPECT_THAT(store->row({"test", "default", "probes"}, "a").value().reminders, ElementsAre());
    EXPECT_EQ(write("a", "1", "first").value(), "121");
    for (int request = 0; request < 4100; ++request) {
        begin("b", with<Add>(""), std::to_string(request));
        if (request % 100 == 99) run_for(20ms);
    }
    EXPECT_EQ(store->row({"test", "default", "probes"}, "b").value().reminders.size(), 4096U);
}

static_assert(!muster::detail::TemporaryString<std::string_view> &&
              !muster::detail::TemporaryString<std::string&> &&
              !muster::detail::TemporaryString<const char*>);

TEST_F(DurableNodes, AnIdempotencyKeyOutlivesATemporaryStringOfAnyType) {
    add_journals(1);
    std::pmr::string memory = "first";
    const auto temporary = [&memory]() -> std::pmr::string&& { return std::move(memory); };
    const auto once = journals.at(0).with_idempotency_key(temporary());
    std::vector<std::string> replies;
    for (const char* const later_text : {"other", "again"}) {
        memory = later_text;
        once.async_ask("a", with<Add>("1"), 1s,
                       [&](result<std::string> reply) { replies.push_back(reply.value()); });
        run_for(2s);
    }
    EXPECT_THAT(replies, ElementsAre("1", "1"));
}

TEST_F(DurableNodes, AnIdempotencyKeyOutlivesItsTemporaryString) {
    add_journals(1);
    const auto ledger =
        SingletonActor<Ledger>::start(world[0].daemon(), {.name = "ledger", .store = store}).value();
    run_for(2s);
    // Stands for a temporary whose memory is used again.
    std::string memory = "first";
    const auto temporary = [&memory]() -> std::string&& { return std::move(memory); };
    const auto journal_once = journals.at(0).with_idempotency_key(temporary()).with_trace_context({});
    const auto ledger_once = ledger.with_idempotency_key(temporary());

    for (const char* const later_text : {"other", "again"}) {
        memory = later_text;
        std::vector<std::string> replies;
        const auto keep = [&replies](result<std::string> reply) { replies.push_back(reply.value()); };
        journal_once.async_ask("a", with<Add>("1"), 1s, keep);
        ledger_once.async_ask(with<Add>("1"), 1s, keep);
        run_for(2s);
        EXPECT_THAT(replies, ElementsAre("1", "1"));
    }
}

TEST_F(DurableNodes, AnAskWhoseKeptReplyCannotBeReadFailsWithTheCauseAndHoldsUpNoOther) {
    play("stop", [](Journal& self) { self.passivate(); });
    add_journals(1);
    ASSERT_TRUE(write("a", "stop", "first"));
    fault_of_reminders = Store::Fault::DiskFull;
    const auto repeated = begin("a", with<Add>("stop"), "first");
    EXPECT_EQ(read("a"), "stop");
    EXPECT_THAT(await(repeated), FailsWith(Errc::io, testing::_));
    fault_of_reminders = Store::Fault::None;
    EXPECT_EQ(write("a", "stop", "first").value(), "stop");
}

TEST_F(DurableNodes, AStartKeepsItsPeriodicReminderAndAnEraseCommits) {
    durable.idle_timeout = 100ms;
    plays.on_start = [](Journal& self) { self.remind_every("r", with<Add>("."), 2s); };
    play("erase", [](Journal& self) { self.erase(); });
    add_journals(1);
    for (int second = 0; second < 7; ++second, run_for(1s)) read("a");
    EXPECT_EQ(write("a", "erase").value(), "...erase");
    EXPECT_EQ(read("a"), "");
}

TEST_F(DurableNodes, TheLastChangeOfAReminderInOnStartCounts) {
    durable.idle_timeout = 100ms;
    plays.on_start = [](Journal& self) {
        self.cancel_reminder("restarted");
        self.remind_every("restarted", Later{}, 1h);
        self.remind_every("cancelled", Later{}, 1h);
        self.cancel_reminder("cancelled");
    };
    add_journals(1);
    for (int start = 0; start < 2; ++start, run_for(1s)) {
        read("a");
        EXPECT_THAT(store->row({"test", "default", "probes"}, "a").value().reminders,
                    ElementsAre(testing::Field(&StoredReminder::name, "restarted")));
    }
}

TEST_F(DurableNodes, AnErasedEntityStartsForASendOrAReminderButNotForAReplyThatExpires) {
    std::string started;
    plays.on_start = [&started](Journal& self) { started += self.key(); };
    play("erase", [](Journal& self) { self.erase(); });
    play("remind", [](Journal& self) { self.remind("r", with<Add>("a<s"), 62min); });
    add_journals(1);
    ASSERT_TRUE(write("a", "erase", "first") && write("b", "remind") && write("b", "erase"));
    run_for(61min + 30s);
    EXPECT_FALSE(store->row({"test", "default", "probes"}, "a")) << "a kept reply would keep the row";
    EXPECT_EQ(started, "ab");
    run_for(1min);
    EXPECT_EQ(started, "abba");
    EXPECT_EQ(read("a"), "s");
}

TEST_F(DurableNodes, ATellOutlastsAStartThatCannotReadWhatIsDue) {
    add_journals(1);
    delay_of = [](bool) { return 100ms; };
    fault_of_reminders = Store::Fault::DiskFull;
    // Its Wake cannot carry so much.
    play("!", [](Journal& self) {
        self.send("a", with<Add>("s"));
        self.send("a", with<Add>(std::string(200'000, '.')));
    });
    ASSERT_TRUE(write("b", "!"));
    run_for(300ms); // "a" has loaded, and reads its rows
    ASSERT_TRUE(journals.at(0).tell("a", with<Add>("t")));
    run_for(200ms);
    ASSERT_EQ(total("sharding.key.start_failed"), 1);
    fault_of_reminders = Store::Fault::None;
    run_for(10s);
    std::string handled = read("a");
    std::erase(handled, '.');
    EXPECT_THAT(handled, testing::AnyOf("st", "ts"));
}

TEST_F(DurableNodes, ItReplacesAnActorNodeByNodeAndNeedsAStore) {
    options.store = store;
    durable.placement = options.placement;
    scripts.by_name["save"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.save();
        co_return self.state;
    };
    add_host();
    ASSERT_TRUE(settle() && add("a", "unsaved"));
    ASSERT_TRUE(add("b", "saved") && run("b", "save") && add("b", " and more"));
    add_journals(1);
    ASSERT_TRUE(leave(0));
    EXPECT_EQ(read("a"), "unsaved");
    EXPECT_EQ(read("b"), "saved and more");
    EXPECT_EQ(commits, 3);
    EXPECT_THAT(Actors<Journal>::start(world[1].daemon(), {.name = "other"}, std::ref(plays)),
                FailsWith(Errc::not_supported, HasSubstr("store")));
}

class DurableFaults : public DurableNodes, public testing::WithParamInterface<unsigned> {
protected:
    /// The entries of a journal that begin with `front`, without it.
    static std::vector<int> numbers_in(const std::string& journal, const std::string& front) {
        std::vector<int> numbers;
        std::istringstream entries{journal};
        for (std::string entry; std::getline(entries, entry, ';');)
            if (entry.starts_with(front)) numbers.push_back(std::stoi(entry.substr(front.size())));
        return numbers;
    }
    void replace_a_host(bool crashes) {
        const std::size_t victim = std::next(journals.begin())->first;
        if (crashes)
            isolate(victim);
        else
            static_cast<void>(leave(victim));
        journals.erase(victim);
        if (crashes) world[victim].kill();
        add_journals(1);
    }
};
INSTANTIATE_TEST_SUITE_P(, DurableFaults, testing::Range(0U, 8U));

TEST_P(DurableFaults, EveryRequestAndEverySendTakesEffectOnceAndInOrder) {
    const auto random = std::make_shared<sim::Random>(GetParam());
    workers = GetParam() % 3;
    if (GetParam() % 2 == 0) durable.idle_timeout = 40ms;
    add_journals(3);
    delay_of = [random](bool) { return std::chrono::milliseconds{random->below(30)}; };
    next_fault = [random] {
        return random->chance(1, 10) ? static_cast<Store::Fault>(random->between(1, 3)) : Store::Fault::None;
    };
    constexpr int requests = 600;
    const std::array<std::string, 5> keys{"a", "b", "c", "d", "e"};
    int acknowledged = 0;
    std::function<void(std::string, std::string)> insist = [&](const std::string& key,
                                                               const std::string& text) {
        journals.at(0).with_idempotency_key(text).async_ask(
            key, with<Add>(text), 2s, [&, key, text](const result<std::string>& reply) {
                if (reply)
                    ++acknowledged;
                else
                    world[0].daemon().call_after(200ms, [&, key, text] { insist(key, text); }).detach();
            });
    };
    for (int request = 0; request < requests; ++request, run_for(5ms)) {
        const std::string& from = keys.at(random->below(keys.size()));
        insist(from, keys.at(random->below(keys.size())) + '<' + from + '#' + std::to_string(request) + ';');
        if (request % 150 == 75) replace_a_host(random->chance(1, 2));
    }
    ASSERT_TRUE(world.run_until([&] { return acknowledged == requests; }, 200s));
    next_fault = [] { return Store::Fault::None; };
    run_for(60s);
    std::size_t sends = 0;
    for (const std::string& from : keys)
        for (const std::string& to : keys) {
            const auto sent = numbers_in(read(from), to + '<' + from + '#');
            EXPECT_EQ(numbers_in(read(to), from + '#'), sent);
            sends += sent.size();
        }
    EXPECT_EQ(sends, std::size_t{requests});
}

} // namespace
} // namespace muster::test::durable_turns
