// SPDX-License-Identifier: Apache-2.0
/// Turns on one host: order, errors, deadlines and backpressure.
#include "probe_nodes.hpp"
#include <boost/asio/experimental/awaitable_operators.hpp>

namespace muster::test {
namespace {

using Turns = ProbeNodes;

TEST_F(Turns, MessagesWaitInOrderForASuspendedTurnWhileOtherKeysRun) {
    define_nap(1s);
    form(1);
    const auto nap = send("a", with<Do>("nap"));
    for (const char* text : {"1", "2", "3"}) ASSERT_TRUE(types.at(0).tell("a", with<Add>(text)));
    const auto second = send("a", with<Do>("nap"));
    EXPECT_EQ(add("b", "x").value(), "x");
    EXPECT_FALSE(nap->has_value());
    EXPECT_EQ(await(nap).value(), "()");
    EXPECT_EQ(await(second).value(), "()123()");
}

TEST_F(Turns, OnlyAnInterleavingMessageRunsDuringAnotherTurn) {
    define_nap(1s);
    form(1);
    const auto nap = send("a", with<Do>("nap"));
    const auto waiting = send("a", with<Add>("w"));
    EXPECT_EQ(await(send("a", with<AddBeside>("i"))).value(), "(i");
    EXPECT_EQ(await(waiting).value(), "(i)w");
    const auto beside = send("a", with<DoBeside>("nap"));
    EXPECT_EQ(add("a", "x").value(), "(i)w(x");
    EXPECT_EQ(await(beside).value(), "(i)w(x)");
}

TEST_F(Turns, RunAndResumeOnTheWorkerOfTheirShard) {
    workers = 4;
    scripts.by_name["where"] = [this](Probe& self) -> awaitable<result<std::string>> {
        const std::size_t shard = types.at(1).group().shard_of(self.key());
        net::Runtime& worker = *world[1].runtime->worker(shard % workers).value();
        EXPECT_TRUE(worker.in_runtime_thread());
        const auto other = with<Add>("x");
        const auto reply = co_await self.actors().ask("other", other);
        EXPECT_TRUE(worker.in_runtime_thread());
        co_return reply;
    };
    form(1);
    for (std::size_t key = 1; key <= 20; ++key)
        EXPECT_EQ(run(std::to_string(key), "where").value().size(), key);
}

TEST_F(Turns, OneTurnAwaitsTwoAsksAtOnce) {
    define_nap(1s);
    scripts.by_name["both"] = [](Probe& self) -> awaitable<result<std::string>> {
        using namespace boost::asio::experimental::awaitable_operators;
        const auto nap = with<Do>("nap");
        auto both = self.actors().ask("b", nap) && self.actors().ask("c", nap);
        const auto replies = co_await std::move(both);
        co_return std::get<0>(replies).value() + std::get<1>(replies).value();
    };
    form(1);
    const Instant start = world.network.now();
    EXPECT_EQ(run("a", "both").value(), "()()");
    EXPECT_LT(world.network.now() - start, 1500ms);
}

TEST_F(Turns, AnAskIntoItsOwnCallChainFailsAtOnceAndNamesTheChain) {
    const auto pass_to = [](std::string key, std::string script) {
        return [key, script](Probe& self) -> awaitable<result<std::string>> {
            const auto next = with<Do>(script);
            co_return co_await self.actors().ask(key, next);
        };
    };
    scripts.by_name["to b"] = pass_to("b", "to c");
    scripts.by_name["to c"] = pass_to("c", "to a");
    scripts.by_name["to a"] = pass_to("a", "to b");
    form(3);
    const Instant start = world.network.now();
    EXPECT_THAT(run("a", "to b"),
                FailsWith(Errc::invalid_argument,
                          HasSubstr(R"(probes "a" -> probes "b" -> probes "c" -> probes "a")")));
    EXPECT_LT(world.network.now() - start, 100ms);
}

TEST_F(Turns, AChainMayComeBackWithAnInterleavingMessageOrACallback) {
    std::optional<result<std::string>> called_back;
    scripts.by_name["self"] = [&](Probe& self) -> awaitable<result<std::string>> {
        self.actors().async_ask("a", with<Add>("c"), 5s,
                                [&](result<std::string> reply) { called_back = reply; });
        const auto beside = with<AddBeside>("i");
        co_return co_await self.actors().ask("a", beside);
    };
    form(1);
    EXPECT_EQ(run("a", "self").value(), "i");
    ASSERT_TRUE(world.run_until([&] { return called_back.has_value(); }));
    EXPECT_EQ(called_back->value(), "ic");
}

TEST_F(Turns, TwoChainsThatWaitForEachOtherEndAtTheTimeout) {
    scripts.by_name["cross"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(100ms);
        const auto message = with<Add>("x");
        co_return co_await self.actors().ask(self.key() == "a" ? "b" : "a", message,
                                             self.key() == "a" ? 1s : 3s);
    };
    form(1);
    const auto a = send("a", with<Do>("cross"));
    const auto b = send("b", with<Do>("cross"));
    EXPECT_THAT(await(a), FailsWith(Errc::timed_out, HasSubstr(R"(key "b")")));
    EXPECT_EQ(await(b).value(), "x");
}

TEST_F(Turns, AnApplicationErrorKeepsItsCodeAndTextThroughAChain) {
    scripts.by_name["refuse"] = [](Probe&) -> awaitable<result<std::string>> {
        co_return application_error(402, "not enough money");
    };
    scripts.by_name["pass"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Do>("refuse");
        co_return co_await self.actors().ask("b", message);
    };
    form(2);
    const auto refused = run("a", "pass");
    ASSERT_THAT(refused, FailsWith(Errc::application, HasSubstr(R"(key "a")")));
    EXPECT_EQ(refused.error().application_code(), 402);
    EXPECT_EQ(refused.error().advice, "not enough money");
}

TEST_F(Turns, AnExceptionFailsTheAskWithItsTextAndTheEntityResumes) {
    scripts.by_name["throw"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(1ms);
        throw std::runtime_error{"thrown late"};
    };
    form(1);
    ASSERT_TRUE(add("a", "x"));
    EXPECT_THAT(add("a", "throw"), FailsWith(Errc::closed, AllOf(HasSubstr("told to throw"),
                                                                 HasSubstr(R"("a")"), HasSubstr("probes"))));
    EXPECT_THAT(run("a", "throw"), FailsWith(Errc::closed, HasSubstr("thrown late")));
    EXPECT_EQ(state_of("a"), "x");
    EXPECT_THAT(logged("sharding.turn.failed"), HasSubstr("name=probes key=a during=do"));
}

TEST_F(Turns, WithRestartTheWaitingMessagesGoToANewEntity) {
    options.on_failure = OnFailure::Restart;
    define_nap(10ms);
    form(1);
    send("a", with<Do>("nap"));
    send("a", with<Add>("throw"));
    EXPECT_EQ(add("a", "y").value(), "y");
    EXPECT_THAT(scripts.starts["a"], ElementsAre(StartReason::New, StartReason::Lost));
    EXPECT_THAT(scripts.stops["a"], ElementsAre());
}

TEST_F(Turns, AnEntityThatIsToEndDoesNotLeaveItsLastTurnWaitingForAnInterleavingMessage) {
    options.on_failure = OnFailure::Restart;
    define("quit", [](Probe& self) { self.passivate(); });
    scripts.by_name["self"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(100ms);
        const auto beside = with<AddBeside>("i");
        co_return co_await self.actors().ask(self.key(), beside);
    };
    form(1);
    const auto passivated = send("a", with<DoBeside>("self"));
    send("a", with<Do>("quit"));
    const auto restarted = send("b", with<DoBeside>("self"));
    send("b", with<Add>("throw"));
    EXPECT_EQ(await(passivated).value(), "i");
    EXPECT_THAT(await(restarted), FailsWith(Errc::closed, HasSubstr("being discarded")));
}

TEST_F(Turns, ATurnIsCancelledAtItsDeadline) {
    options.turn_timeout = 2s;
    define_nap(1h);
    form(1);
    const auto nap = send("a", with<Do>("nap"));
    const auto next = send("a", with<Add>("x"));
    EXPECT_THAT(await(nap),
                FailsWith(Errc::timed_out, AllOf(HasSubstr("turn_timeout"), HasSubstr(R"("a")"))));
    EXPECT_EQ(await(next).value(), "(x");
    EXPECT_EQ(total("sharding.turn.timed_out"), 1);
    EXPECT_EQ(total("sharding.turn.abandoned"), 0);
    define_nap(1ms); // its coroutine is not cancelled any more
    EXPECT_EQ(run("a", "nap").value(), "(x()");
}

TEST_F(Turns, ATurnThatIgnoresItsCancellationNeverResumesAndKeepsItsEntityAlive) {
    options.turn_timeout = 2s;
    options.on_failure = OnFailure::Restart;
    std::string seen_by_destructor;
    scripts.by_name["deaf"] = [&](Probe& self) -> awaitable<result<std::string>> {
        const std::shared_ptr<void> guard{nullptr, [&](void*) { seen_by_destructor = self.state; }};
        co_await boost::asio::this_coro::reset_cancellation_state(boost::asio::disable_cancellation());
        self.state = "before";
        co_await self.sleep(20s);
        co_return self.state = "after";
    };
    form(1);
    EXPECT_THAT(run("a", "deaf"), FailsWith(Errc::timed_out, HasSubstr("turn_timeout")));
    EXPECT_EQ(add("a", "x").value(), "x");
    EXPECT_EQ(scripts.living["a"], 2);
    run_for(20s);
    EXPECT_EQ(seen_by_destructor, "before");
    EXPECT_EQ(scripts.living["a"], 1);
    EXPECT_EQ(total("sharding.turn.abandoned"), 1);
}

TEST_F(Turns, NoTurnResumesAfterTheDestructor) {
    bool has_resumed = false;
    scripts.by_name["wait"] = [&](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(1s);
        has_resumed = true;
        co_return "";
    };
    form(1);
    const auto running = send("a", with<Do>("wait"));
    const auto waiting = send("a", with<Add>("x"));
    run_for(100ms);
    const ActorsRef<Probe> kept = types.at(1).ref();
    types.erase(1);
    EXPECT_THAT(await(running), FailsWith(Errc::closed, HasSubstr("its host has stopped")));
    EXPECT_THAT(await(waiting), FailsWith(Errc::closed, HasSubstr("its host has stopped")));
    run_for(2s);
    EXPECT_FALSE(has_resumed);
    EXPECT_EQ(scripts.living["a"], 0);
    EXPECT_THAT(kept.tell("a", with<Add>("x")), FailsWith(Errc::closed, HasSubstr("probes")));
}

TEST_F(Turns, AReplyToAnswersLaterAndFailsTheAskWhenItIsDropped) {
    define("answer", [](Probe& self) { self.waiting.reply("late"); });
    define("quit", [](Probe& self) { self.passivate(); });
    form(1);
    const auto answered = send("a", Later{});
    ASSERT_TRUE(run("a", "answer"));
    EXPECT_EQ(await(answered).value(), "late");
    const auto dropped = send("a", Later{});
    ASSERT_TRUE(run("a", "quit"));
    EXPECT_THAT(await(dropped), FailsWith(Errc::closed, HasSubstr("without a reply")));
    EXPECT_THAT(await(send("throws", Later{})), FailsWith(Errc::closed, HasSubstr("told to throw")));
}

TEST_F(Turns, TheTraceContextPassesThroughASuspendedTurnAndAWaitingMessage) {
    scripts.by_name["trace"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(5ms);
        if (self.key() == "b") co_return std::string{Slice{self.trace_context()}.text()};
        const auto message = with<Do>("trace");
        co_return co_await self.actors().ask("b", message);
    };
    form(2);
    std::vector<std::string> seen;
    for (const std::string context : {"first", "", "third"})
        types.at(0)
            .with_trace_context(payload_of(context))
            .async_ask("a", with<Do>("trace"), 5s,
                       [&](result<std::string> reply) { seen.push_back(reply.value()); });
    run_for(1s);
    EXPECT_THAT(seen, ElementsAre("first", "", "third"));
}

TEST_F(Turns, AnUnknownOrUndecodableMessageIsRefusedByName) {
    options.on_failure = OnFailure::Restart;
    form(1);
    ASSERT_TRUE(add("a", "x"));
    const auto ask = [this](std::string_view manifest, std::string_view payload) {
        std::optional<result<Answer>> answer;
        const ShardGroup& group = types.at(0).group();
        group.async_ask(group.shard_of("a"), "a", {.manifest = manifest, .payload = payload_of(payload)}, 5s,
                        [&](result<Answer> outcome) { answer = std::move(outcome); });
        world.run_until([&] { return answer.has_value(); });
        return answer.value();
    };
    const std::string garbage{"garbage\0\0", 9};
    const auto names_them = AllOf(HasSubstr(R"(key "a")"), HasSubstr("probes"));
    EXPECT_THAT(ask("bogus", garbage), FailsWith(Errc::mismatch, AllOf(names_them, HasSubstr("bogus"))));
    for (const char* manifest : {"add", "do"}) {
        EXPECT_THAT(ask(manifest, garbage),
                    FailsWith(Errc::malformed, AllOf(names_them, HasSubstr("decoded"))));
        EXPECT_THAT(ask(manifest, "\xff\xff"), FailsWith(Errc::malformed, names_them));
    }
    EXPECT_EQ(state_of("a"), "x");
    EXPECT_EQ(total("sharding.turn.rejected"), 5);
}

struct Unstarted : Actor<Unstarted, Add> {
    static std::string on(const Add& /*message*/) { return {}; }
};

TEST_F(Turns, ATypeThatTheNodeHasNotStartedIsNamed) {
    scripts.by_name["ask"] = [](Probe& self) -> awaitable<result<std::string>> {
        const auto message = with<Add>("");
        co_return co_await self.actors<Unstarted>().ask("a", message);
    };
    form(1);
    EXPECT_THAT(run("a", "ask"), FailsWith(Errc::not_found, HasSubstr("Unstarted")));
}

TEST_F(Turns, ABusyKeyRefusesItsSendersAndLosesNothingWhileItsShardGoesOn) {
    options.count = 1;
    define_nap(5s);
    form(1);
    send("hot", with<Do>("nap"));
    std::size_t queued = 0;
    result<void> last;
    for (int round = 0; round < 100; ++round, run_for(10ms))
        for (int i = 0; i < 500; ++i) queued += (last = types.at(0).tell("hot", with<Add>("x"))) ? 1 : 0;
    EXPECT_THAT(last, FailsWith(Errc::limit_reached, AllOf(HasSubstr(R"(key "hot")"), HasSubstr("probes"))));
    EXPECT_GE(queued, 4096U);
    EXPECT_LE(queued, 2 * 4096U);
    EXPECT_THAT(add("hot", "x"), FailsWith(Errc::limit_reached, HasSubstr(R"(key "hot")")));
    EXPECT_EQ(total("sharding.asks.failed"), 1);
    EXPECT_EQ(add("cold", "y").value(), "y");
    EXPECT_EQ(await(send("hot", with<AddBeside>("i"))).value(), "(i");

    std::vector<result<void>> told;
    const auto note = [&told](result<void> outcome) { told.push_back(std::move(outcome)); };
    types.at(0).async_tell("hot", with<Add>("never"), 100ms, note);
    for (const char* text : {"1", "2"}) types.at(0).async_tell("hot", with<Add>(text), 20s, note);
    ASSERT_TRUE(world.run_until([&] { return told.size() == 3; }));
    EXPECT_THAT(told[0], FailsWith(Errc::timed_out, HasSubstr(R"(key "hot")")));
    EXPECT_TRUE(told[1] && told[2]);
    define("read", [](Probe&) {});
    EXPECT_EQ(run("hot", "read").value(), "(i)" + std::string(queued, 'x') + "12");
}

TEST_F(Turns, OptionsOutsideTheirRangeAreRefused) {
    const std::size_t node = add_node();
    for (const ActorOptions& bad : std::vector<ActorOptions>{{.name = ""},
                                                             {.name = "a", .count = 0},
                                                             {.name = "a", .idle_timeout = 1ms},
                                                             {.name = "a", .turn_timeout = 0ms},
                                                             {.name = "a", .entities_max = 0},
                                                             {.name = "a", .save_interval = 1s}})
        EXPECT_THAT(Actors<Unstarted>::start(world[node].daemon(), bad),
                    FailsWith(Errc::invalid_argument, testing::_));
}

} // namespace
} // namespace muster::test
