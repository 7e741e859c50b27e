// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/topics.hpp>

#include "../node/world.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <muster/net/spawn_blocking.hpp>
#include <muster/net/task_group.hpp>
#include <muster/sharding/actors.hpp>
#include <set>

namespace muster::test {
namespace {

struct Quote {
    static constexpr auto manifest = "quote";
    long cents = 0;
    std::string note{};
};
struct BrokenQuote {
    static constexpr auto manifest = "quote";
    template <class Archive>
    void serialize(Archive&, unsigned) {
        throw std::runtime_error{"broken"};
    }
};

class TypedTopics : public testing::Test {
protected:
    void SetUp() override {
        world.start_all(2);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        sender.emplace(Topics::start(world[0].daemon()).value());
        receiver.emplace(Topics::start(world[1].daemon()).value());
        quotes.emplace(receiver->subscribe<Quote>("quotes", 3).value());
        ASSERT_TRUE(world.run_until([&] { return sender->subscribing_nodes("quotes") == 1; }));
    }
    template <class Message>
    void publish(const Message& message) {
        ASSERT_EQ(sender->publish_value("quotes", message).value().queued, 1U);
        world.run_until([] { return false; }, 1s);
    }
    auto keep() {
        return [this](result<Quote> quote) { read = std::move(quote); };
    }
    result<Quote> outcome() {
        EXPECT_TRUE(world.run_until([&] { return read.has_value(); }));
        return std::exchange(read, {}).value();
    }
    result<Quote> next() {
        quotes->async_next(1s, keep());
        return outcome();
    }

    World world;
    std::optional<result<Quote>> read;
    std::optional<Topics> sender, receiver;
    std::optional<TopicSubscription<Quote>> quotes;
};

TEST_F(TypedTopics, ResumeACoroutineOnItsExecutorInOrder) {
    boost::asio::io_context context;
    std::vector<long> heard;
    const auto listen = [&]() -> boost::asio::awaitable<void> {
        for (int i = 0; i < 2; ++i) {
            const result<Quote> quote = co_await quotes->next();
            heard.push_back(quote.value().cents);
        }
    };
    boost::asio::co_spawn(context, listen, boost::asio::detached);
    context.poll();
    sender->async_publish_value("quotes", Quote{1}, [](const result<void>& done) { EXPECT_TRUE(done); });
    publish(Quote{2});
    EXPECT_TRUE(heard.empty());
    context.poll();
    EXPECT_EQ(heard, (std::vector<long>{1, 2}));
}

TEST_F(TypedTopics, IgnoreOtherManifestsAndReportBadBytes) {
    const auto publish_tell = &Topics::publish; // released programs may do this, so it has no overload
    for (const Tell& tell : {text("hello"), Tell{.manifest = "quote"}})
        ASSERT_EQ((*sender.*publish_tell)("quotes", tell).value().queued, 1U);
    publish(Quote{1});
    EXPECT_EQ(next().error(), Errc::malformed);
    EXPECT_EQ(next().value().cents, 1);
}

TEST_F(TypedTopics, DropTheOldestAndReportTheGapOnce) {
    for (long cents = 1; cents <= 5; ++cents) publish(Quote{cents});
    EXPECT_EQ(next().error(), Errc::limit_reached);
    for (long cents = 3; cents <= 5; ++cents) EXPECT_EQ(next().value().cents, cents);
    EXPECT_EQ(world[1].runtime->metrics().value("sharding.topics.dropped.unread"), 2);
}

TEST_F(TypedTopics, LimitTheBytesOfAQueue) {
    for (long cents = 1; cents <= 3; ++cents) publish(Quote{cents, std::string(3 << 20, 'x')});
    EXPECT_EQ(next().error(), Errc::limit_reached);
    EXPECT_EQ(next().value().cents, 2);
}

TEST_F(TypedTopics, LoseNothingToATimeoutACancellationOrASecondReader) {
    EXPECT_EQ(next().error(), Errc::timed_out);
    boost::asio::cancellation_signal cancel;
    quotes->async_next({}, boost::asio::bind_cancellation_slot(cancel.slot(), keep()));
    EXPECT_EQ(next().error(), Errc::invalid_argument);
    cancel.emit(boost::asio::cancellation_type::total);
    publish(Quote{1});
    EXPECT_EQ(outcome().error(), Errc::cancelled);
    EXPECT_EQ(next().value().cents, 1);
}

TEST_F(TypedTopics, CloseWithTheSubscription) {
    quotes->async_next({}, keep());
    quotes.reset();
    EXPECT_EQ(outcome().error(), Errc::closed);
    EXPECT_TRUE(world.run_until([&] { return sender->subscribing_nodes("quotes") == 0; }));
}

TEST_F(TypedTopics, CloseWithTheTopicsAfterTheLastMessage) {
    publish(Quote{1});
    receiver.reset();
    EXPECT_EQ(next().value().cents, 1);
    EXPECT_EQ(next().error(), Errc::closed);
}

TEST_F(TypedTopics, CloseWithTheNode) {
    quotes->async_next({}, keep());
    world[1].daemon().async_leave(boost::asio::detached);
    EXPECT_EQ(outcome().error(), Errc::closed);
    quotes.emplace(receiver->subscribe<Quote>("quotes").value());
    EXPECT_EQ(next().error(), Errc::closed);
}

TEST_F(TypedTopics, RefuseBadArguments) {
    EXPECT_EQ(receiver->subscribe<Quote>("").error(), Errc::invalid_argument);
    EXPECT_EQ(receiver->subscribe<Quote>("quotes", 0).error(), Errc::invalid_argument);
    EXPECT_EQ(sender->publish_value("quotes", BrokenQuote{}).error(), Errc::invalid_argument);
    sender->async_publish_value("quotes", BrokenQuote{},
                                [&](const result<void>& done) { read = done.error(); });
    EXPECT_EQ(outcome().error(), Errc::invalid_argument);
}

struct Rebate {
    static constexpr auto manifest = "quote";
    long cents = 0;
};

TEST_F(TypedTopics, RefuseASecondTypeOfOneManifestInATopic) {
    const auto names_both = [](const Error& error) {
        return error == Errc::invalid_argument && error.message().find("::Quote") != std::string::npos &&
               error.message().find("::Rebate") != std::string::npos;
    };
    publish(Quote{1});
    const auto published = sender->publish_value("quotes", Rebate{2});
    EXPECT_TRUE(!published && names_both(published.error()));
    const auto by_subscriber = receiver->publish_value("quotes", Rebate{3});
    EXPECT_TRUE(!by_subscriber && names_both(by_subscriber.error()));
    const auto subscribed = receiver->subscribe<Rebate>("quotes");
    EXPECT_TRUE(!subscribed && names_both(subscribed.error()));
    publish(Quote{4});
    EXPECT_EQ(next().value().cents, 1);
    EXPECT_EQ(next().value().cents, 4);
}

TEST_F(TypedTopics, TakeTwoTypesOfOneManifestInTwoTopics) {
    const auto rebates = receiver->subscribe<Rebate>("rebates").value();
    ASSERT_TRUE(world.run_until([&] { return sender->subscribing_nodes("rebates") == 1; }));
    sender->publish_value("rebates", Rebate{2}).value();
    publish(Quote{1});
    rebates.async_next(1s, [this](const result<Rebate>& rebate) { read = Quote{rebate.value().cents}; });
    EXPECT_EQ(outcome().value().cents, 2);
    EXPECT_EQ(next().value().cents, 1);
    EXPECT_FALSE(sender->publish_value("quotes", Rebate{3}));
    EXPECT_FALSE(sender->publish_value("rebates", Quote{4}));
}

struct PriceLadder {
    static constexpr auto manifest = "ladder";
    struct Order {
        bool is_descending = false;
        bool operator()(int a, int b) const { return is_descending ? a > b : a < b; }
    };
    std::set<int, Order> prices;
};

TEST_F(TypedTopics, AMessageThatWouldLoseItsOrderIsRefused) {
    publish(PriceLadder{{{1, 2}, PriceLadder::Order{false}}});
    const auto refused = sender->publish_value("quotes", PriceLadder{{{1, 2}, PriceLadder::Order{true}}});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error(), Errc::mismatch);
    world.network.run_for(3s);
    EXPECT_EQ(world[0].log->count("node.message.order_lost"), 0U);
}

/// As a message of a release whose constructor sets another comparator.
TEST_F(TypedTopics, AValueThatLosesItsOrderIsReportedOnce) {
    for (const bool is_descending : {false, true, true}) {
        const Slice bytes = wire::encode(PriceLadder{{{1, 2}, PriceLadder::Order{is_descending}}}).value();
        EXPECT_TRUE(wire::decode<PriceLadder>(bytes.bytes()));
        world.network.run_for(3s);
        EXPECT_EQ(world[1].log->count("node.message.order_lost"), is_descending ? 1U : 0U);
    }
}

/// Three messages wait in `quotes` and in `copies`, and none in `quiet`.
class RacingReads : public TypedTopics {
protected:
    using Race = boost::asio::awaitable<void>;
    struct Run {
        static constexpr auto manifest = "run";
    };
    struct Runner : Actor<Runner, Run> {
        explicit Runner(std::function<Race()> given) : body(std::move(given)) {}
        Race on(Run /*message*/) { return body(); }
        std::function<Race()> body;
    };

    static Race yield() { return boost::asio::post(boost::asio::use_awaitable); }
    void note(std::monostate /*other*/) {}
    void note(const result<Quote>& quote) { cents += quote.value().cents; }
    static void note(const result<void>& /*slept*/) {}
    void note(const std::variant<result<Quote>, result<Quote>>& pair) {
        std::visit([this](const auto& won) { this->note(won); }, pair);
    }

    template <class... Results>
    void note_first(const std::variant<Results...>& first) {
        std::visit([this](const auto& won) { this->note(won); }, first);
    }
    template <class... Results>
    void note_first(const result<std::variant<Results...>>& first) {
        note_first(first.value());
    }

    /// Awaits `race` twice on each kind of executor, and then reads what is left.
    template <class MakeRace>
    void expect_no_loss(const MakeRace& race) {
        quiet.emplace(receiver->subscribe<Quote>("quiet").value());
        copies.emplace(receiver->subscribe<Quote>("quotes").value());
        bool is_done = false;
        const std::function<Race()> body = [&]() -> Race {
            for (int round = 0; round < 2; ++round) {
                const auto first = co_await race();
                note_first(first);
            }
            for (const auto* rest : {&*quotes, &*copies})
                for (auto quote = co_await rest->next(1ms); quote; quote = co_await rest->next(1ms))
                    note(quote);
            is_done = true;
        };
        const auto runners = Actors<Runner>::start(world[1].daemon(), {.name = "runners"}, body).value();
        const auto proxy = Actors<Runner>::start_proxy(world[0].daemon(), {.name = "runners"}).value();
        const auto loop = world[1].runtime->executor();
        for (const std::string_view place : {"loop", "strand", "turn"}) {
            for (const long value : {1, 10, 100}) publish(Quote{value});
            if (place == "loop") boost::asio::co_spawn(loop, body, boost::asio::detached);
            if (place == "strand")
                boost::asio::co_spawn(boost::asio::make_strand(loop), body, boost::asio::detached);
            if (place == "turn") runners.tell("a", Run{}).value();
            ASSERT_TRUE(world.run_until([&] { return is_done; })) << place;
            EXPECT_EQ(std::exchange(cents, 0), 222) << place;
            is_done = false;
        }
    }

    void run_in_turn(const std::function<Race()>& steps) {
        bool is_done = false;
        const std::function<Race()> body = [&]() -> Race {
            co_await steps();
            is_done = true;
        };
        const auto runners = Actors<Runner>::start(world[1].daemon(), {.name = "runners"}, body).value();
        const auto proxy = Actors<Runner>::start_proxy(world[0].daemon(), {.name = "runners"}).value();
        runners.tell("a", Run{}).value();
        ASSERT_TRUE(world.run_until([&] { return is_done; }));
    }
    static Race yield_times(int times) {
        for (int i = 0; i < times; ++i) co_await yield();
    }

    std::optional<TopicSubscription<Quote>> quiet, copies;
    long cents = 0;
};

using namespace boost::asio::experimental::awaitable_operators;

TEST_F(RacingReads, LoseNothingToEachOther) {
    expect_no_loss([this] { return quotes->next() || copies->next(); });
}

TEST_F(RacingReads, LoseNothingToAnotherOperation) {
    expect_no_loss([this] { return yield() || quotes->next(); });
}

TEST_F(RacingReads, LoseNothingInParenthesesAfterATimer) {
    expect_no_loss([this] { return world[1].runtime->sleep_for(1h) || (quotes->next() || copies->next()); });
}

TEST_F(RacingReads, LoseNothingInAChain) {
    expect_no_loss([this] { return quotes->next() || quiet->next() || copies->next() || yield(); });
}

TEST_F(RacingReads, LoseNothingInAChainOfReads) {
    expect_no_loss([this] { return quotes->next() || copies->next() || quiet->next(); });
}

TEST_F(RacingReads, LoseNothingInAChainAfterATimer) {
    expect_no_loss([this] { return world[1].runtime->sleep_for(1h) || quotes->next() || copies->next(); });
}

TEST_F(RacingReads, LoseNothingInAChainAroundATimer) {
    expect_no_loss([this] { return quotes->next() || world[1].runtime->sleep_for(1h) || copies->next(); });
}

TEST_F(RacingReads, LoseNothingToTheLastOfTwoOtherOperations) {
    expect_no_loss([this] { return quotes->next() || world[1].runtime->sleep_for(1h) || yield(); });
}

TEST_F(RacingReads, LoseNothingInAChainThatIsPassedOnAsAnAwaitable) {
    expect_no_loss([this] {
        boost::asio::awaitable<std::variant<result<Quote>, result<void>>> pair =
            quotes->next() || world[1].runtime->sleep_for(1h);
        return std::move(pair) || copies->next();
    });
}

TEST_F(RacingReads, CanBeSpawnedAndJoined) {
    copies.emplace(receiver->subscribe<Quote>("quotes").value());
    for (const long value : {1, 10, 100}) publish(Quote{value});
    const auto loop = world[1].runtime->executor();
    const auto add = [this](const std::exception_ptr& /*thrown*/, const auto& both) {
        this->note(std::get<0>(both));
        this->note(std::get<1>(both));
    };
    boost::asio::co_spawn(loop, quotes->next() && copies->next(), add);
    ASSERT_TRUE(world.run_until([&] { return cents == 2; }));
    const auto one = [this]() -> boost::asio::awaitable<result<Quote>> { return quotes->next(); };
    boost::asio::co_spawn(loop, one, [this](const std::exception_ptr&, const result<Quote>& q) { note(q); });
    ASSERT_TRUE(world.run_until([&] { return cents == 12; }));
    spawn_blocking(loop, quotes->next(),
                   [this](const std::exception_ptr&, const result<Quote>& q) { note(q); });
    EXPECT_TRUE(world.run_until([&] { return cents == 112; }));
}

TEST_F(RacingReads, GiveOneMessageToOneOfTwoReadersOfASubscription) {
    publish(Quote{1});
    int refused = 0;
    const auto count = [&](const std::exception_ptr& /*thrown*/, const auto& first) {
        const result<Quote>& quote = std::get<0>(first);
        if (quote) return this->note(quote);
        if (quote.error() == Errc::invalid_argument) ++refused;
    };
    net::Runtime& runtime = *world[1].runtime;
    for (int reader = 0; reader < 2; ++reader)
        boost::asio::co_spawn(runtime.executor(), quotes->next() || runtime.sleep_for(1h), count);
    EXPECT_TRUE(world.run_until([&] { return cents == 1 && refused == 1; }));
}

TEST_F(RacingReads, LoseNothingInNextOf) {
    expect_no_loss([this] { return next_of(1h, *quiet, *quotes, *copies); });
}

TEST_F(RacingReads, TakeTurnsInNextOfAndThenTimeOut) {
    copies.emplace(receiver->subscribe<Quote>("quotes").value());
    for (const long value : {1, 2}) publish(Quote{value});
    std::string order;
    run_in_turn([&]() -> Race {
        while (true) {
            const auto first = co_await next_of(1s, *quotes, *copies);
            if (first) {
                order += std::to_string(first->index());
                continue;
            }
            EXPECT_EQ(first.error(), Errc::timed_out);
            co_return;
        }
    });
    EXPECT_EQ(order, "0101");
}

TEST_F(RacingReads, WakeNextOfByAnySourceAndLoseNothingToItsCancellation) {
    quiet.emplace(receiver->subscribe<Quote>("quiet").value());
    const auto events = world[1].daemon().events().read(EventCategory::Member);
    std::vector<std::string> seen;
    const auto once = [&]() -> Race {
        const auto first = co_await next_of({}, *quiet, *quotes, events);
        seen.push_back(first ? std::to_string(first->index()) : "failed");
    };
    const auto start = [&](boost::asio::cancellation_slot slot) {
        boost::asio::co_spawn(world[1].runtime->executor(), once,
                              boost::asio::bind_cancellation_slot(slot, boost::asio::detached));
        world.run_until([] { return false; }, 1s);
    };
    boost::asio::cancellation_signal cancel;
    start(cancel.slot());
    cancel.emit(boost::asio::cancellation_type::terminal);
    publish(Quote{1});
    EXPECT_EQ(next().value().cents, 1);

    start({});
    publish(Quote{2});
    start({});
    world[0].daemon().async_leave(boost::asio::detached);
    ASSERT_TRUE(world.run_until([&] { return seen.size() == 3; }));
    EXPECT_EQ(seen, (std::vector<std::string>{"failed", "1", "2"}));
}

TEST_F(RacingReads, LoseNothingInATurnWheneverTheLastOperandCompletes) {
    constexpr int rounds = 20;
    quiet.emplace(receiver->subscribe<Quote>("quiet").value());
    copies.emplace(receiver->subscribe<Quote>("quotes", rounds).value());
    for (int round = 0; round < rounds; ++round) publish(Quote{1});
    run_in_turn([this]() -> Race {
        for (int round = 0; round < rounds; ++round) {
            const auto alarm = std::make_shared<net::Notifier>(*world[1].runtime);
            boost::asio::co_spawn(world[1].runtime->executor(), yield_times(round),
                                  [alarm](const std::exception_ptr& /*thrown*/) { alarm->notify(); });
            auto raced = copies->next() || quiet->next() || alarm->wait();
            const auto first = co_await std::move(raced);
            if (first.index() == 0) note(std::get<0>(first));
        }
        for (auto quote = co_await copies->next(1ms); quote; quote = co_await copies->next(1ms)) note(quote);
    });
    EXPECT_EQ(cents, rounds);
}

TEST_F(RacingReads, LoseNoNotificationInATurn) {
    run_in_turn([this]() -> Race {
        net::Notifier left{*world[1].runtime};
        net::Notifier right{*world[1].runtime};
        left.notify();
        right.notify();
        auto raced = left.wait() || right.wait();
        co_await std::move(raced);
        const auto kept = co_await right.wait_until(world[1].runtime->monotonic_now());
        EXPECT_TRUE(kept);
    });
}

TEST_F(RacingReads, LeaveTheDispatchesOfATurnQueuedInTheirOrder) {
    std::string order;
    const auto spawned = [&]() -> Race {
        order += " spawn";
        co_return;
    };
    publish(Quote{1});
    run_in_turn([&]() -> Race {
        auto raced = quotes->next() || world[1].runtime->sleep_for(1h);
        co_await std::move(raced);
        const auto executor = co_await boost::asio::this_coro::executor;
        boost::asio::post(executor, [&] { order += " post"; });
        boost::asio::dispatch(executor, [&] { order += " dispatch"; });
        boost::asio::co_spawn(executor, spawned(), boost::asio::detached);
        order += "turn";
        co_await yield();
    });
    EXPECT_EQ(order, "turn post dispatch spawn");
}

TEST_F(RacingReads, LetNoDispatchOfATurnOvertakeOneFromOutside) {
    std::string order;
    publish(Quote{1});
    run_in_turn([&]() -> Race {
        co_await quotes->next();
        const auto executor = co_await boost::asio::this_coro::executor;
        world[1].runtime->post([&] { boost::asio::dispatch(executor, [&] { order += "outside "; }); });
        co_await yield();
        boost::asio::dispatch(executor, [&] { order += "own "; });
        co_await yield_times(5);
    });
    EXPECT_EQ(order, "outside own ");
}

TEST_F(RacingReads, CompleteInATurnThatKeepsDispatching) {
    const auto spin = [this]() -> Race {
        for (int round = 0; round < 1000 && cents == 0; ++round)
            co_await boost::asio::dispatch(boost::asio::use_awaitable);
        EXPECT_EQ(cents, 1);
    };
    const auto take = [this]() -> Race {
        const auto quote = co_await quotes->next();
        note(quote);
    };
    publish(Quote{1});
    run_in_turn([&] { return take() && spin(); });
}

} // namespace
} // namespace muster::test
