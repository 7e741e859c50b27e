// SPDX-License-Identifier: Apache-2.0
/// Calls that begin in a parked coroutine: without an entry in the list, and perhaps without a letter.
#include "fixture.hpp"
#include <algorithm>
#include <boost/asio/this_coro.hpp>
#include <muster/node/typed.hpp>
#include <stdexcept>

namespace muster::test::unlisted_test {
/// It refers to the payload, as the readers of FlatBuffers and Cap'n Proto do.
struct View {
    static constexpr auto manifest = "view";
    std::string_view text;
};
} // namespace muster::test::unlisted_test

template <>
struct muster::Serializer<muster::test::unlisted_test::View> {
    using View = test::unlisted_test::View;
    static result<void> encode(const View& view, wire::PayloadSink& sink) {
        std::ranges::copy(payload_of(view.text), sink.append(view.text.size()).begin());
        return {};
    }
    static result<void> decode(View& fresh, std::span<const std::byte> bytes) {
        fresh.text = Slice{bytes}.text();
        return {};
    }
};

namespace muster::test::unlisted_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct Note {
    static constexpr auto manifest = "note";
    std::string text;
};
struct Count {
    static constexpr auto manifest = "count";
    std::vector<int> numbers;
};

/// Each test begins with a call that returns at once, so that the later ones find a parked coroutine.
class UnlistedCalls : public CoroutineAnywhere {
protected:
    template <class Message>
    void send(const Message& message) {
        ASSERT_TRUE(TypedNode{node(1)}.try_tell(store, message));
    }
};
INSTANTIATE_TEST_SUITE_P(Places, UnlistedCalls, all_places(), name_of_place);

TEST_P(UnlistedCalls, KeepTheirValuesWhileCallsOfOtherTypesComeAndGo) {
    const auto on_note = [this](const Note& note) -> awaitable<void> {
        if (note.text.starts_with("wait")) static_cast<void>(co_await turnstile.wait());
        finished.push_back(note.text);
    };
    const auto on_count = [this](const Count& count) -> awaitable<void> {
        finished.push_back(std::to_string(count.numbers.size()));
        co_return;
    };
    auto handler = TypedNode{node(0)}.co_handler_for<Note, Count>(on_note, on_count).value();
    registration = node(0).receive("/store", std::move(handler), here({.calls_max = 3})).value();
    const std::string first = "wait" + std::string(40, 'a');
    const std::string second = "wait" + std::string(30, 'b');
    send(Note{"warm"});
    send(Note{first});
    send(Count{{1, 2, 3}});
    send(Note{second});
    send(Count{{4}});
    send(Note{""});
    run_for(20ms);
    turnstile.release_all();
    run_for(20ms);
    EXPECT_THAT(finished, ElementsAre("warm", "3", "1", "", first, second));
}

TEST_P(UnlistedCalls, KeepThePayloadForAValueThatRefersToIt) {
    const auto handler = [this](const View& view) -> awaitable<void> {
        if (!view.text.starts_with("wait")) co_return;
        static_cast<void>(co_await turnstile.wait());
        finished.emplace_back(view.text);
    };
    registration = TypedNode{node(0)}.receive<View>("/store", handler, here({.calls_max = 2})).value();
    send(View{"warm"});
    send(View{"wait here"});
    const std::string other(300, 'x');
    for (int round = 0; round < 20; ++round, run_for(2ms)) // these reuse the memory in which it came
        for (int i = 0; i < 200; ++i) send(View{other});
    turnstile.release_all();
    run_for(20ms);
    EXPECT_THAT(finished, ElementsAre("wait here"));
}

TEST_P(UnlistedCalls, FailTheRightAskLaterAlthoughTheirHandlerTakesNoDelivery) {
    const auto handler = [this](const Note& note) -> awaitable<void> {
        if (!note.text.starts_with("fail")) co_return;
        static_cast<void>(co_await turnstile.wait());
        throw std::runtime_error{note.text};
    };
    registration = TypedNode{node(0)}.receive<Note>("/store", handler, here({.calls_max = 2})).value();
    send(Note{"warm"});
    TypedNode{node(1)}.async_ask<Note>(
        store, Note{"fail now"}, 10s, [this](const result<Note>& reply) { errors.push_back(reply.error()); });
    for (int round = 0; round < 20; ++round, run_for(2ms)) // these reuse the memory in which the ask came
        for (int i = 0; i < 200; ++i) send(Note{std::string(300, 'x')});
    turnstile.release_all();
    run_for(20ms);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_THAT(errors[0].message(), HasSubstr("fail now"));
    EXPECT_THAT(log(), HasSubstr("/store"));
}

TEST_P(UnlistedCalls, AreCancelledAndKeepTheirCapturesIfTheyEndTheirHandlerAndThenSuspend) {
    auto captured = std::make_shared<int>();
    const std::weak_ptr<int> captures = captured;
    auto handler = [this, captured = std::move(captured)](const Delivery& message) -> awaitable<void> {
        if (message.text() == "warm") co_return;
        registration.end();
        co_await boost::asio::this_coro::throw_if_cancelled(false);
        static_cast<void>(co_await turnstile.wait_ignoring_cancellation());
        finished.emplace_back(message.text());
    };
    registration = node(0).receive("/store", std::move(handler), here()).value();
    tell(1, {"warm"});
    ask(1, "ends");
    run_for(20ms);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_THAT(errors[0].message(), HasSubstr("its handler has ended during the call"));
    EXPECT_FALSE(captures.expired());
    turnstile.release_all();
    run_for(20ms);
    EXPECT_THAT(finished, ElementsAre("ends"));
    EXPECT_TRUE(captures.expired());
}

TEST_P(UnlistedCalls, DoNotOvertakeATellThatHasNeededALetter) {
    const auto handler = [this](const Delivery& message) -> awaitable<void> {
        begun.emplace_back(message.text().substr(0, 1));
        co_return;
    };
    registration = node(0).receive("/store", handler, here()).value();
    tell(1, {"a", std::string(5000, 'b'), "c", "d"});
    run_for(20ms);
    EXPECT_THAT(begun, ElementsAre("a", "b", "c", "d"));
}

using CallsWithoutALetter = CoroutineFixture;

TEST_F(CallsWithoutALetter, NeverBeginInsideAnotherHandler) {
    start();
    serve({.calls_max = 2});
    const auto passes_on = [this](const Delivery& message) {
        ReceivedTell copy = message.raw();
        copy.target_path = "/store";
        copy.target_tag = nullptr;
        node(0).dispatcher().deliver_batch({&copy, 1});
        EXPECT_THAT(begun, ElementsAre("first"));
    };
    const Registration front = node(0).receive("/front", passes_on).value();
    tell(1, {"first"});
    run_for(10ms);
    ASSERT_EQ(node(1).tell(node(0).actor("/front"), text("second")), TellResult::Queued);
    run_for(10ms);
    EXPECT_THAT(begun, ElementsAre("first", "second"));
}

TEST_F(CallsWithoutALetter, NeverBeginInsideTheTellOfTheCallBefore) {
    start();
    const Registration log = node(2).receive("/log", [](const Delivery&) {}).value();
    int open_tells = 0;
    const auto counted_tell = [&](auto resume) {
        int& open = open_tells; // the tell may destroy this closure
        ++open;                 // as if it locked a mutex
        node(0).async_tell(node(2).actor("/log"), {}, std::move(resume));
        --open;
    };
    std::vector<int> seen;
    const auto handler = [&](const Delivery&) -> awaitable<void> {
        seen.push_back(open_tells);
        auto told = boost::asio::async_initiate<const boost::asio::use_awaitable_t<>&, void(result<void>)>(
            counted_tell, use_awaitable);
        const result<void> outcome = co_await std::move(told);
        EXPECT_TRUE(outcome);
    };
    registration = node(0).receive("/store", handler).value();
    tell(1, Texts(20, "tell"));
    run_for(20ms);
    EXPECT_EQ(seen, std::vector(20, 0));
}

TEST_F(CallsWithoutALetter, KeepTheLimitAndTheEndOfEachHandlerInOneBatch) {
    start();
    const auto quick = [this](const Delivery& message) -> awaitable<void> {
        finished.emplace_back(message.text());
        co_return;
    };
    Registration ending = node(0).receive("/ending", quick).value();
    const auto ends_other = [&](const Delivery&) -> awaitable<void> {
        ending.end();
        co_return;
    };
    const Registration first = node(0).receive("/quick", quick).value();
    const Registration second = node(0).receive("/ends", ends_other).value();
    serve({});
    const auto send = [&](std::string_view path, std::string_view word) {
        ASSERT_EQ(node(1).tell(node(0).actor(path), text(word)), TellResult::Queued);
    };
    const auto send_all = [&](std::string_view path, std::string_view word, int count) {
        for (int i = 0; i < count; ++i) send(path, word);
    };
    send_all("/quick", "q", 33); // batches grow from 1, so the next tells share one
    send("/store", "waits");
    send("/store", "behind");
    send_all("/quick", "q", 2);
    send("/ends", "");
    send("/ending", "lost");
    run_for(20ms);
    EXPECT_EQ(finished, Texts(35, "q"));
    EXPECT_THAT(begun, ElementsAre("waits"));
    turnstile.release_all();
    run_for(20ms);
    EXPECT_THAT(begun, ElementsAre("waits", "behind"));
}

TEST_F(CallsWithoutALetter, SkipOnlyTheAskThatHasExpiredInTheirBatch) {
    start();
    const auto echo = [this](const Delivery& message) -> awaitable<void> {
        begun.emplace_back(message.text());
        static_cast<void>(message.reply(text(message.text())));
        co_return;
    };
    const auto computes = [this](const Delivery& message) -> awaitable<void> {
        if (message.text() == "slow") (*world)[0].runtime->spend(200ms);
        co_return;
    };
    registration = node(0).receive("/store", echo).value();
    const Registration other = node(0).receive("/other", computes).value();
    ask(1, "first"); // its texts get their numbers, whose definitions would end a batch
    run_for(20ms);
    for (int i = 0; i < 34; ++i) // batches grow from 1, so the next tells share one
        ASSERT_EQ(node(1).tell(node(0).actor("/other"), text(i < 33 ? "quick" : "slow")), TellResult::Queued);
    ask(1, "before");
    ask(1, "too late", 100ms);
    ask(1, "behind");
    run_for(500ms);
    EXPECT_THAT(begun, ElementsAre("first", "before", "behind"));
    EXPECT_EQ(replies, begun);
    EXPECT_EQ(metric("node.asks.expired"), 1);
}

/// The flood needs 400 ms. Its tells wait at their senders, and not in front of the ask of another node.
TEST_F(CallsWithoutALetter, LetABystanderPassAFloodWithoutIoLoops) {
    start();
    int handled = 0;
    const auto computes = [&](const Delivery&) -> awaitable<void> {
        (*world)[0].runtime->spend(20us);
        ++handled;
        co_return;
    };
    std::vector<Registration> accounts(1000);
    for (std::size_t i = 0; i < accounts.size(); ++i)
        accounts[i] = node(0).receive("/account/" + std::to_string(i), computes).value();
    const auto echo = [](const Delivery& message) -> awaitable<void> {
        static_cast<void>(message.reply(text(message.text())));
        co_return;
    };
    registration = node(0).receive("/store", echo).value();

    for (int i = 0; i < 20'000; ++i)
        ASSERT_EQ(node(1).tell(node(0).actor("/account/" + std::to_string(i % 1000)), {}),
                  TellResult::Queued);
    run_for(50ms);
    ask(2, "bystander");
    run_for(20ms);
    EXPECT_THAT(replies, ElementsAre("bystander"));
    EXPECT_LT(handled, 10'000);
    run_for(1s);
    EXPECT_EQ(handled, 20'000);
}

} // namespace
} // namespace muster::test::unlisted_test
