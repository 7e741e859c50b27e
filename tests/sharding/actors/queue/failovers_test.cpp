// SPDX-License-Identifier: Apache-2.0
/// An ask with an idempotency key outlasts a failover. It never runs twice, and never after a later message.
#include "../../../simulation/service/account.hpp"
#include "entities/shards/group/interruption.hpp"
#include "journals.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <muster/sim/random.hpp>

namespace muster::test::failovers {
namespace {

/// Asks the Journal whose key is the text, and passes its outcome on.
struct Forwarder : DurableActor<Forwarder, Append> {
    explicit Forwarder(int* count) : turns(count) {}
    boost::asio::awaitable<result<std::uint64_t>> on(Append append) {
        ++*turns;
        const Append inner{"inner"};
        auto asking = actors<Journal>().ask(append.text, inner);
        co_return co_await std::move(asking);
    }
    int state = 0;
    int* turns;
};

/// It keeps no replies, so its greeting says no more about them than that of 0.15.0.
struct PlainJournal : Actor<PlainJournal, Append> {
    std::uint64_t on(const Append& append) { return (state += append.text).size(); }
    std::string state;
};

/// Node 0 is a proxy with the default options, and the others are hosts with a store client each.
class KeyedAsks : public testing::Test {
protected:
    using Fault = Store::Fault;
    using Outcome = std::shared_ptr<std::optional<result<std::uint64_t>>>;
    static constexpr std::size_t nodes = 4;

    void start(std::chrono::milliseconds replies_kept_for = 1h) {
        scripts.by_text["1"] = [this](Journal&) { ++turns; };
        types = kit.on_each_node([=, this](Node& node) { return start_on(node, replies_kept_for); });
        kit.advance(5s);
        host = host_of_key();
    }
    Actors<Journal> start_on(Node& node, std::chrono::milliseconds replies_kept_for) {
        const std::size_t index = kit.world().find(node.snapshot().self().address()).value();
        if (index == 0) return Actors<Journal>::start_proxy(node, {.name = "journals", .count = 12}).value();
        DurableActorOptions options{
            .name = "journals", .count = 12, .store = client_of(index), .replies_kept_for = replies_kept_for};
        options.asks_expire = asks_expire;
        return Actors<Journal>::start(node, options, &scripts).value();
    }
    std::shared_ptr<Store> client_of(std::size_t index) {
        const auto fault = [this, index](const Store::Call& call) {
            return call.claim.key == key ? faults.at(index) : Fault::None;
        };
        const auto schedule = [this, index](const Store::Call& call, Store::Step step,
                                            UniqueFunction<void()> work) {
            const bool is_slow =
                call.claim.key == key && call.kind == slow_call && step == Store::Step::Completion;
            kit.world().after(1ms + (is_slow ? delays.at(index) : 0ms), std::move(work));
        };
        auto client = kit.store().another_client();
        client->set_hooks({.fault = fault, .schedule = schedule});
        return client;
    }
    std::size_t host_of_key() {
        for (const std::size_t node : kit.world().running())
            if (const ShardGroup& group = kit.on(node, types).group(); group.runs(group.shard_of(key)))
                return node;
        throw std::runtime_error{"the key has no host"};
    }
    Actors<Journal>& sender() { return kit.on(0, types); }

    Outcome begin(const Append& append, std::string_view request, std::chrono::milliseconds timeout = 60s) {
        auto outcome = std::make_shared<Outcome::element_type>();
        sender().with_idempotency_key(request).async_ask(
            key, append, timeout, [outcome](result<std::uint64_t> reply) { *outcome = std::move(reply); });
        return outcome;
    }
    /// The text is also the idempotency key.
    Outcome begin(const std::string& text) { return begin(Append{text}, text); }
    Outcome begin_without_key(const std::string& text) { return begin(Append{text}, {}); }
    /// It returns when the commit has landed, and the host does not know that yet.
    Outcome begin_and_commit(const Append& append) {
        delays.at(host) = 30s;
        Outcome outcome = begin(append, append.text);
        kit.advance(200ms);
        EXPECT_EQ(kit.store().row(scope, key).value().stored.version, 1U);
        return outcome;
    }
    /// It returns in a pause of a second between two retries.
    Outcome begin_in_outage(const std::string& text) {
        faults.fill(Fault::Unreachable);
        Outcome outcome = begin(text);
        await_pause();
        return outcome;
    }
    void await_pause() {
        EXPECT_TRUE(kit.world().run_until([this] { return retries() == 5; }, 5s));
        kit.advance(200ms);
    }
    /// Asks that are `interval` apart. Each appends one character.
    std::vector<Outcome> begin_stream(int count, Duration interval) {
        std::vector<Outcome> outcomes;
        for (int number = 0; number < count; ++number, kit.advance(interval))
            outcomes.push_back(begin(Append{"."}, std::to_string(number)));
        return outcomes;
    }
    void expect_in_order(const std::vector<Outcome>& outcomes) {
        for (std::size_t number = 0; number < outcomes.size(); ++number)
            EXPECT_EQ(await(outcomes[number]).value(), number + 1);
    }

    result<std::uint64_t> await(const Outcome& outcome, Duration limit = 20s) {
        EXPECT_TRUE(kit.world().run_until([&] { return outcome->has_value(); }, limit));
        return outcome->value();
    }
    Errc failure_of(const Outcome& outcome, Duration limit = 20s) {
        const result<std::uint64_t> reply = await(outcome, limit);
        EXPECT_FALSE(reply);
        return reply ? Errc{} : reply.error().code;
    }
    /// After all faults have ended, and a forgotten retry would have run.
    std::string journal() {
        faults.fill(Fault::None);
        delays.fill(0ms);
        kit.advance(3s);
        std::optional<result<std::string>> reply;
        sender().async_ask(key, Read{}, 20s, [&reply](result<std::string> text) { reply = std::move(text); });
        kit.world().run_until([&] { return reply.has_value(); }, 21s);
        return reply.value().value();
    }
    std::int64_t retries() { return kit.world()[0].runtime->metrics().value("sharding.asks.retried"); }
    void await_end_of(std::size_t node) {
        EXPECT_TRUE(kit.world().run_until([&] { return !kit.world()[node].running(); }, 20s));
    }

    const std::string key = "alice";
    const StoreScope scope{"sim", "default", "journals"};
    // By node, and only for the key.
    std::array<Fault, nodes> faults{};
    std::array<std::chrono::milliseconds, nodes> delays{}; ///< of the completion of a `slow_call`
    Store::CallKind slow_call = Store::CallKind::Save;
    int turns = 0; ///< of the text "1"
    bool asks_expire = true;
    JournalScripts scripts;
    sim::EntityKit kit{{.nodes = nodes}};
    sim::EntityKit::PerNode<Actors<Journal>> types;
    std::size_t host = 0;
};

// --- what an ask outlasts

TEST_F(KeyedAsks, OutlastACrashAfterTheirCommitWithoutASecondTurn) {
    start();
    const Outcome outcome = begin_and_commit({"1", std::string(100'000, 'x')});
    kit.world().crash(host);
    EXPECT_EQ(await(outcome).value(), 1U);
    EXPECT_EQ(journal(), "1");
    EXPECT_EQ(turns, 1);
    EXPECT_EQ(retries(), 2) << "the first goes to the crashed host, which is not yet suspected";
}

TEST_F(KeyedAsks, OutlastTheLossOfAMachineInTheirOrder) {
    start();
    kit.world().power_off(host);
    expect_in_order(begin_stream(120, 50ms));
    EXPECT_GT(retries(), 1);
}

TEST_F(KeyedAsks, OutlastAMoveThatEndsTheirCommit) {
    start();
    ASSERT_TRUE(await(begin("0")));
    faults.at(host) = Fault::Unreachable;
    const Outcome outcome = begin("1");
    kit.advance(200ms);
    kit.world().leave(host);
    EXPECT_EQ(await(outcome).value(), 2U);
    EXPECT_EQ(journal(), "01");
    EXPECT_GE(retries(), 1);
}

TEST_F(KeyedAsks, OutlastTheCrashOfAHostThatTheyHaveMovedTo) {
    start();
    delays.fill(30s);
    delays.at(host) = 0ms;
    ASSERT_TRUE(sender().tell(key, Nap{}));
    const Outcome outcome = begin("1");
    kit.advance(50ms);
    kit.world().leave(host);
    await_end_of(host);
    kit.advance(1s);
    ASSERT_EQ(turns, 1);
    ASSERT_FALSE(*outcome);

    delays.fill(0ms);
    kit.world().crash(host_of_key());
    EXPECT_EQ(await(outcome).value(), 1U);
    EXPECT_EQ(turns, 1);
}

TEST_F(KeyedAsks, OutlastTheCrashOfAHostThatStillRanTheirEntity) {
    start();
    ASSERT_TRUE(sender().tell(key, Nap{}));
    kit.advance(50ms);
    kit.world().leave(host);
    kit.advance(500ms);
    ASSERT_NE(host_of_key(), host);
    const Outcome outcome = begin("1");
    kit.advance(100ms);
    kit.world().crash(host);
    EXPECT_EQ(await(outcome, 50s).value(), 1U);
    EXPECT_EQ(retries(), 1);
}

TEST_F(KeyedAsks, OutlastAFence) {
    start();
    ASSERT_TRUE(await(begin("0")));
    KeyFence later = kit.store().row(scope, key).value().fence;
    ++later.activation;
    kit.store().load({std::make_shared<const StoreScope>(scope), key, later},
                     [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    EXPECT_EQ(await(begin("1")).value(), 2U);
    EXPECT_EQ(journal(), "01");
    EXPECT_GE(retries(), 1);
}

TEST_F(KeyedAsks, OutlastAnOutageOfTheStoreInTheirOrder) {
    start();
    faults.fill(Fault::Unreachable);
    const std::vector<Outcome> outcomes = begin_stream(50, 100ms);
    faults.fill(Fault::None);
    expect_in_order(outcomes);
    EXPECT_LE(retries(), 50 * 10) << "the pauses grow to a second, and a new ask does not shorten them";
}

TEST_F(KeyedAsks, NameTheOutageAtTheirDeadline) {
    start();
    faults.fill(Fault::Unreachable);
    const Instant began = kit.world().now();
    const Error why = await(begin(Append{"1"}, "1", 3s)).error();
    EXPECT_GE(kit.world().now() - began, 3s);
    EXPECT_EQ(why.code, Errc::timed_out);
    EXPECT_THAT(why.advice, testing::HasSubstr("the entity did not start"));
    EXPECT_THAT(why.advice, testing::Not(testing::HasSubstr("interrupted")));
    EXPECT_EQ(journal(), "");
}

TEST_F(KeyedAsks, AreTheOnlyOnesThatAreRetried) {
    start();
    faults.fill(Fault::Unreachable);
    const Error why = await(begin_without_key("1")).error();
    EXPECT_EQ(why.code, Errc::unreachable);
    EXPECT_THAT(why.advice, testing::StartsWith("the entity did not start"));
    kit.world().power_off(host);
    EXPECT_EQ(failure_of(begin_without_key("1")), Errc::reset);
    EXPECT_EQ(journal(), "");
}

// --- never twice

TEST_F(KeyedAsks, AreRetriedForHalfOfTheTimeThatTheHostKeepsReplies) {
    start(10s);
    const Outcome outcome = begin_in_outage("1");
    kit.advance(2s);
    EXPECT_FALSE(*outcome);
    EXPECT_EQ(failure_of(outcome, 1500ms), Errc::unreachable);
    EXPECT_EQ(journal(), "");
}

TEST_F(KeyedAsks, FailIfTheFailoverTakesLongerThanThat) {
    start(2s);
    const Outcome outcome = begin_and_commit({"1"});
    kit.world().power_off(host);
    EXPECT_EQ(failure_of(outcome), Errc::reset);
    EXPECT_EQ(journal(), "1");
    EXPECT_EQ(retries(), 0);
}

TEST_F(KeyedAsks, WaitOnTheNextHostOnlyForTheOtherHalfAndDoNotDenyTheirFirstTurn) {
    start(10s);
    const Outcome outcome = begin_and_commit({"1"});
    slow_call = Store::CallKind::Load;
    delays.fill(6s);
    kit.world().crash(host);
    const Error why = await(outcome).error();
    EXPECT_EQ(why.code, Errc::limit_reached) << "overloaded would say that it has not run";
    EXPECT_THAT(why.advice, testing::HasSubstr("may have run"));
    EXPECT_EQ(journal(), "1");
    EXPECT_EQ(retries(), 2) << "one to the crashed host, and one to the next";
}

TEST_F(KeyedAsks, AreNotRetriedWhileAHostNamesNoTimeForItsReplies) {
    start();
    const std::size_t other = host % 3 + 1;
    { const Actors<Journal> stopped = std::move(kit.on(other, types)); }
    const ActorOptions options{
        .name = "journals", .count = 12, .placement = ShardPlacement::Balanced, .store = client_of(other)};
    std::optional plain = Actors<PlainJournal>::start(*kit.world()[other].node, options).value();
    kit.advance(10s);
    faults.fill(Fault::Unreachable);
    EXPECT_EQ(failure_of(begin("1")), Errc::unreachable);
    EXPECT_EQ(retries(), 0);

    plain.reset();
    kit.advance(10s);
    const Outcome outcome = begin_in_outage("1");
    faults.fill(Fault::None);
    EXPECT_EQ(await(outcome).value(), 1U);
}

TEST_F(KeyedAsks, AreNotRetriedIfTheyWouldNotExpireOnTheirHost) {
    asks_expire = false;
    start();
    faults.fill(Fault::Unreachable);
    EXPECT_EQ(failure_of(begin("1")), Errc::unreachable);
    EXPECT_EQ(retries(), 0);
}

TEST_F(KeyedAsks, AreNotRetriedAfterOverloaded) {
    start();
    slow_call = Store::CallKind::Load;
    delays.fill(4850ms);
    EXPECT_EQ(failure_of(begin(Append{"1"}, "1", 5s)), Errc::overloaded);
    EXPECT_EQ(journal(), "");
    EXPECT_EQ(retries(), 0);
}

TEST_F(KeyedAsks, AreNotRetriedAfterAnErrorOfTheirTurn) {
    start();
    for (const Errc code :
         {Errc::timed_out, Errc::unreachable, Errc::reset, Errc::closed, Errc::fenced, Errc::not_found})
        for (const std::string_view advice :
             {std::string_view{"the ask has not run"}, sharding::interruption_mark}) {
            scripts.by_text["1"] = [=](Journal&) { throw ErrorException{{code, {}, std::string{advice}}}; };
            EXPECT_EQ(failure_of(begin("1")), code);
        }
    EXPECT_EQ(retries(), 0);
}

TEST_F(KeyedAsks, AreNotRetriedAfterAnErrorOfOnStart) {
    start();
    scripts.on_start = [](Journal&) { throw ErrorException{{Errc::unreachable, {}, "a service is away"}}; };
    EXPECT_EQ(failure_of(begin("1")), Errc::unreachable);
    EXPECT_EQ(retries(), 0);
}

TEST_F(KeyedAsks, AreNotRetriedAfterTheFailoverOfAnInnerAsk) {
    start();
    kit.start<Forwarder>({.name = "forwarders", .count = 4}, &turns);
    faults.fill(Fault::Unreachable);
    const auto reply = kit.ask<Forwarder>("a", Append{key}, {.idempotency_key = "outer"});
    EXPECT_EQ(reply.error().code, Errc::unreachable);
    EXPECT_EQ(turns, 1);
}

// --- never after a later message

TEST_F(KeyedAsks, FailIfALaterTellWasSent) {
    start();
    kit.world().power_off(host);
    const Outcome earlier = begin("1");
    ASSERT_TRUE(sender().tell(key, Append{"2"}));
    const Outcome later = begin("3");
    EXPECT_EQ(failure_of(earlier), Errc::reset);
    EXPECT_TRUE(await(later));
    EXPECT_EQ(journal(), "3");
}

TEST_F(KeyedAsks, FailIfALaterAskHasSucceeded) {
    start();
    const Outcome earlier = begin_in_outage("1");
    const Outcome unsent = begin("2");
    faults.fill(Fault::None);
    EXPECT_EQ(await(begin_without_key("3")).value(), 2U);
    EXPECT_EQ(await(unsent).value(), 1U);
    EXPECT_EQ(failure_of(earlier), Errc::unreachable);
    EXPECT_EQ(journal(), "23");
}

TEST_F(KeyedAsks, FailIfACrashLosesTheirErrorAndALaterAskHasCommitted) {
    start();
    scripts.by_text["x"] = [](Journal&) { throw std::runtime_error{"not yet"}; };
    delays.at(host) = 1s; // so the next three asks share a commit
    const Outcome first = begin("0");
    kit.advance(200ms);
    delays.at(host) = 30s;
    const Outcome earlier = begin("1");
    const Outcome refused = begin("x");
    const Outcome later = begin("2");
    ASSERT_TRUE(await(first));
    kit.advance(200ms);
    const Outcome uncommitted = begin("3");
    kit.advance(200ms);
    ASSERT_EQ(kit.store().row(scope, key).value().stored.version, 2U);
    ASSERT_FALSE(*refused);

    scripts.by_text.erase("x");
    kit.world().crash(host);
    EXPECT_EQ(await(earlier).value(), 2U);
    EXPECT_EQ(failure_of(refused), Errc::reset);
    EXPECT_EQ(await(later).value(), 3U);
    EXPECT_EQ(await(uncommitted).value(), 4U);
    EXPECT_EQ(journal(), "0123");
}

TEST_F(KeyedAsks, AreRetriedIfALaterAskHasFailedToo) {
    start();
    kit.world().power_off(host);
    const Outcome earlier = begin("1");
    EXPECT_EQ(failure_of(begin_without_key("2")), Errc::reset);
    EXPECT_TRUE(await(earlier));
    EXPECT_EQ(journal(), "1");
}

TEST_F(KeyedAsks, GoAheadOfALaterTellThatStillWaitsForTheNextHost) {
    start();
    kit.world().power_off(host);
    const Outcome earlier = begin("1");
    kit.advance(2s);
    ASSERT_TRUE(sender().tell(key, Append{"2"}));
    EXPECT_TRUE(await(earlier));
    EXPECT_EQ(journal(), "12");
}

// --- the caller's end

TEST_F(KeyedAsks, AreNotSentAgainOnceTheyAreCancelled) {
    start();
    faults.fill(Fault::Unreachable);
    boost::asio::cancellation_signal signal;
    const auto outcome = std::make_shared<Outcome::element_type>();
    const auto keep = [outcome](result<std::uint64_t> reply) { *outcome = std::move(reply); };
    sender().with_idempotency_key("1").async_ask(key, Append{"1"}, 60s,
                                                 boost::asio::bind_cancellation_slot(signal.slot(), keep));
    await_pause();
    const Outcome later = begin("2");
    signal.emit(boost::asio::cancellation_type::terminal);
    EXPECT_EQ(failure_of(outcome), Errc::cancelled);
    EXPECT_EQ(journal(), "2");
    EXPECT_TRUE(await(later));
}

TEST_F(KeyedAsks, DoNotHoldUpTheLeaveOfTheirNode) {
    start();
    const Outcome outcome = begin_in_outage("1");
    std::optional<result<void>> left;
    kit.world().leave(0);
    kit.world()[0].daemon().async_leave([&left](result<void> verdict) { left = std::move(verdict); });
    EXPECT_EQ(failure_of(outcome, 5s), Errc::closed);
    await_end_of(0);
    EXPECT_TRUE(left.value());
}

// --- drawn histories

/// Node 0 hosts accounts and makes the payments. The four others crash and leave.
class PaymentHistory {
public:
    explicit PaymentHistory(std::uint64_t seed) : random_(seed), kit_{options_of(seed)} {
        kit_.store().set_hooks(
            {.schedule = [this](const Store::Call&, Store::Step, UniqueFunction<void()> step) {
                kit_.world().after(std::chrono::milliseconds{random_.below(15)}, std::move(step));
            }});
        kit_.start<Account>({.name = "accounts", .count = 12}, &credits_fail_);
        kit_.host_of<Account>();
    }

    /// All accounts pay at once and a few times in a row, while one or two nodes end.
    void run_wave() {
        sim::World& world = kit_.world();
        for (std::uint32_t account = 0; account < accounts; ++account) pay(account, 3);
        const std::size_t victim = 1 + random_.below(4);
        kit_.advance(std::chrono::milliseconds{random_.below(60)});
        const bool leaves = random_.chance(1, 2);
        if (leaves) {
            world.leave(victim);
            kit_.advance(std::chrono::milliseconds{random_.below(60)});
        }
        if (!leaves || random_.chance(1, 2)) end_abruptly(leaves ? 1 + random_.below(4) : victim);
        ASSERT_TRUE(world.run_until([&] { return open_ == 0 && !world[victim].running(); }, 2min));
        for (std::size_t node = 1; node < world.size(); ++node)
            if (!world[node].running()) world.start(node);
        ASSERT_TRUE(world.run_until_agreed(2min));
        kit_.advance(std::chrono::milliseconds{random_.below(2000)});
    }
    void audit() {
        for (std::uint32_t account = 0; account < accounts; ++account) {
            auto books = kit_.ask<Account>(std::to_string(account), sim::bank::Audit{}, {.timeout = 60s});
            EXPECT_EQ(books.value().paid[payee_of(account)], ordered_.at(account)) << "account " << account;
        }
    }
    std::int64_t retries() { return kit_.world()[0].runtime->metrics().value("sharding.asks.retried"); }

private:
    using Account = sim::bank::Account;
    static constexpr std::uint32_t accounts = 100;

    static sim::WorldOptions options_of(std::uint64_t seed) {
        sim::WorldOptions options{.seed = seed, .nodes = 5};
        options.config.daemon.workers = seed % 3;
        return options;
    }
    static std::uint32_t payee_of(std::uint32_t account) { return (account + 1) % accounts; }

    void pay(std::uint32_t account, int count) {
        const sim::bank::Pay payment{++last_id_, payee_of(account), 1};
        ordered_.at(account).push_back(payment.id);
        ++open_;
        kit_.actors<Account>()
            .with_idempotency_key(std::to_string(payment.id))
            .async_ask(std::to_string(account), payment, 60s, [=, this](const result<bool>& reply) {
                EXPECT_TRUE(reply) << reply.error().message();
                if (reply && count > 1) pay(account, count - 1);
                --open_;
            });
    }
    void end_abruptly(std::size_t node) {
        if (!kit_.world()[node].running()) return;
        if (random_.chance(1, 3))
            kit_.world().power_off(node);
        else
            kit_.world().crash(node);
    }

    sim::Random random_;
    const bool credits_fail_ = false;
    std::uint32_t last_id_ = 0;
    int open_ = 0;
    std::array<std::vector<std::uint32_t>, accounts> ordered_;
    sim::EntityKit kit_;
};

/// MUSTER_TEST_PAYMENT_HISTORIES=200 runs that many seeds.
TEST(KeyedPayments, AllSucceedOnceThroughCrashesAndLeaves) {
    const char* const histories = std::getenv("MUSTER_TEST_PAYMENT_HISTORIES");
    std::int64_t retries = 0;
    for (std::uint64_t seed = 1; seed <= (histories ? std::stoul(histories) : 3) && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        PaymentHistory history{seed};
        for (int wave = 0; wave < 4 && !HasFailure(); ++wave) history.run_wave();
        history.audit();
        retries += history.retries();
    }
    EXPECT_GT(retries, 0);
}

} // namespace
} // namespace muster::test::failovers
