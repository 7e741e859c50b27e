// SPDX-License-Identifier: Apache-2.0
/// Errors that reach an asker, and replies after the handler has returned.
#include "node/messaging/asks/ask_failure.hpp"
#include "node/node_internals.hpp"
#include "node_pair.hpp"
#include <climits>
#include <gmock/gmock.h>
#include <random>

namespace muster::test {
namespace {

using testing::HasSubstr;

TEST(AskFailures, KeepEveryCodeAndItsText) {
    for (int code = 1; code <= static_cast<int>(Errc::overloaded); ++code) {
        const Error sent{static_cast<Errc>(code), "there", "error 5: why"};
        const Error read = read_ask_failure(ask_failure_payload(sent), "asked");
        EXPECT_EQ(read.code, sent.code);
        EXPECT_EQ(read.advice, sent.advice);
        EXPECT_EQ(read.subject, "asked");
        EXPECT_EQ(read.application_code(), std::nullopt);
    }
    for (const int code : {0, 1, -1, INT_MIN, INT_MAX})
        for (const std::string why : {"", "error 5: why"}) {
            const Error read = read_ask_failure(ask_failure_payload(application_error(code, why)), {});
            EXPECT_EQ(read.application_code(), code);
            EXPECT_EQ(read.advice, why);
        }
}

TEST(AskFailures, CutALongTextBetweenCharacters) {
    std::string euros;
    while (euros.size() < 5000) euros += "\xe2\x82\xac";
    EXPECT_EQ(read_ask_failure(ask_failure_payload(application_error(1, euros)), {}).advice,
              euros.substr(0, 4095));
}

TEST(AskFailures, KeepTheBytesOfAnApplicationError) {
    EXPECT_EQ(ask_failure_payload(application_error(-42, "no funds")), "\5error -42: no funds");
    EXPECT_EQ(ask_failure_payload(Error{Errc::timed_out, {}, "too slow"}), "\x45too slow");
    EXPECT_EQ(ask_failure_payload(Error{Errc::fenced, {}, "by 7"}), "\x57" + std::string{"by 7"});
}

TEST(AskFailures, AreClosedWithTheirTextIfTheCodeIsUnknown) {
    for (const std::string payload :
         {"\x7fwhy", "\x40why", "\5why", "\5error 99999999999: why", "\5error 1 why"}) {
        const Error read = read_ask_failure(payload, {});
        EXPECT_EQ(read, Errc::closed);
        EXPECT_THAT(read.advice, HasSubstr("why"));
    }
    EXPECT_EQ(read_ask_failure(ask_failure_payload(Error{}), {}), Errc::closed);
}

TEST(AskFailures, AreAKnownErrorWhateverThePayload) {
    std::mt19937 random{1}; // NOLINT(cert-msc32-c,cert-msc51-cpp): reproducible
    for (int round = 0; round < 20'000; ++round) {
        std::string payload = ask_failure_payload(application_error(static_cast<int>(random()), "text"));
        const std::size_t at = random() % payload.size();
        payload[round % 2 == 0 ? 0 : at] = static_cast<char>(random());
        payload.resize(random() % (payload.size() + 1));
        const Error read = read_ask_failure(payload, {});
        ASSERT_THAT(read.message(), testing::Not(HasSubstr("unknown muster error")));
        ASSERT_LE(read.advice.size(), payload.size() + 60) << "the longest fixed text";
    }
}

class Responders : public NodePair {
protected:
    void SetUp() override {
        start(small_queues, 3);
        handler = node(1).receive(path, [this](const Delivery& request) { on_request(request); }).value();
    }
    /// Node 0 asks node 1, and waits until that has handled it.
    void send() {
        answer.reset();
        const std::size_t before = kept.size();
        node(0).async_ask(worker(1), text("?"), 1h, [this](result<Answer> a) { answer = std::move(a); });
        ASSERT_TRUE(world.run_until([&] { return answer || kept.size() > before; }));
    }
    result<Answer> wait() {
        world.run_until([&] { return answer.has_value(); }, 5s);
        return answer.value();
    }
    bool stays_pending() {
        return !world.run_until([&] { return answer.has_value(); }, 1s);
    }

    std::optional<result<Answer>> answer;
    std::vector<Responder> kept;
    std::function<void(const Delivery&)> on_request = [this](const Delivery& request) {
        kept.push_back(request.responder());
    };
    Registration handler;
};

TEST_F(Responders, AHandlerFailsAnAskWithItsOwnCode) {
    on_request = [](const Delivery& request) { request.fail(application_error(402, "no funds")); };
    send();
    const Error error = wait().error();
    EXPECT_EQ(error, Errc::application);
    EXPECT_EQ(error.application_code(), 402);
    EXPECT_EQ(error.message(), worker(1).to_string() + ": application error (code 402); no funds");

    on_request = [](const Delivery& request) { request.fail({}); };
    send();
    EXPECT_EQ(wait().error(), Errc::closed);
}

TEST_F(Responders, ReplyLaterAndOnlyOnce) {
    send();
    Responder moved = std::move(kept.at(0));
    EXPECT_FALSE(kept.at(0));
    kept.clear();
    EXPECT_TRUE(stays_pending());
    EXPECT_TRUE(moved);
    EXPECT_EQ(moved.reply(text("late")), TellResult::Queued);
    EXPECT_FALSE(moved);
    EXPECT_EQ(moved.reply(text("again")), TellResult::NoRoute);
    moved.fail(application_error(1, "too late"));
    EXPECT_EQ(wait().value().payload.text(), "late");
    world.run_until([] { return false; }, 1s);
    EXPECT_EQ(metric(0, "node.asks.answers.unexpected"), 0);
}

TEST_F(Responders, FailLater) {
    send();
    kept.at(0).fail({Errc::fenced, {}, "epoch 7"});
    EXPECT_EQ(wait().error(), Errc::fenced);
    EXPECT_EQ(wait().error().advice, "epoch 7; the ask may have run");
}

TEST_F(Responders, FailTheAskWhenDestroyedOrAssignedTo) {
    send();
    kept.clear();
    EXPECT_EQ(wait().error(), Errc::closed);
    EXPECT_THAT(wait().error().advice, HasSubstr("without a reply"));
    send();
    kept.at(0) = {};
    EXPECT_EQ(wait().error(), Errc::closed);
    EXPECT_EQ(metric(1, "node.replies.abandoned"), 2);
}

TEST_F(Responders, LetTheTextOfAnExceptionGoFirst) {
    on_request = [](const Delivery& request) {
        const Responder responder = request.responder();
        throw std::runtime_error{"the real cause"};
    };
    send();
    EXPECT_THAT(wait().error().advice, HasSubstr("the real cause"));

    on_request = [](const Delivery& request) {
        const auto take_and_throw = [&] {
            const Responder responder = request.responder();
            throw std::runtime_error{"caught"};
        };
        EXPECT_THROW(take_and_throw(), std::runtime_error);
    };
    send();
    EXPECT_THAT(wait().error().advice, HasSubstr("without a reply"));
}

TEST_F(Responders, AreEmptyForATell) {
    node(0).tell(worker(1), {.sender_path = worker(0).text()});
    ASSERT_TRUE(world.run_until([&] { return kept.size() == 1; }));
    EXPECT_FALSE(kept.at(0));
    EXPECT_TRUE(kept.at(0).release().is_nobody());
    EXPECT_FALSE(NodeInternals{node(1)}.responder(worker(0), path));
    EXPECT_FALSE(NodeInternals{node(1)}.responder({}, path));
}

TEST_F(Responders, WaitForRoomInAFullQueue) {
    constexpr std::size_t count = 40;
    ask(0, 1, count);
    ASSERT_TRUE(world.run_until([&] { return kept.size() == count; }));
    const std::string large(64 * kib, 'r');
    for (Responder& responder : kept) EXPECT_EQ(responder.reply(text(large)), TellResult::Queued);
    ASSERT_TRUE(wait_for(asks, count));
    EXPECT_EQ(asks.succeeded, count);
    EXPECT_GT(metric(1, "node.replies.waited"), 0);
}

TEST_F(Responders, OutliveTheNodeAndItsRuntime) {
    ask(0, 1, 3);
    ASSERT_TRUE(world.run_until([&] { return kept.size() == 3; }));
    world[1].kill();
    EXPECT_EQ(kept.at(0).reply(text("late")), TellResult::NoRoute);
    kept.at(1).fail(application_error(1, "late"));
    kept.clear();
    ASSERT_TRUE(wait_for(asks, 3));
    EXPECT_EQ(asks.errors[Errc::reset], 3U);
}

TEST_F(Responders, AnswerAForwardedAsk) {
    const auto last =
        node(2).receive(path, [this](const Delivery& request) { kept.push_back(request.responder()); });
    on_request = [this](const Delivery& request) { request.forward(worker(2)).value(); };
    send();
    kept.at(0).fail(application_error(7, "from the third"));
    EXPECT_EQ(wait().error().application_code(), 7);
}

TEST_F(Responders, HandAnAskToAnotherMember) {
    const NodeInternals third{node(2)};
    send();
    const ActorAddress asker = kept.at(0).release();
    kept.clear();
    EXPECT_TRUE(stays_pending());
    third.responder(ActorAddress::parse(asker.text()).value(), path).reply(text("moved"));
    EXPECT_EQ(wait().value().from, world[2].unique_address());

    send();
    const std::string sender = kept.at(0).release().to_string();
    const ReceivedTell rebuilt{.sender_path = sender};
    third.delivery(rebuilt, path).responder().reply(text("rebuilt"));
    EXPECT_EQ(wait().value().payload.text(), "rebuilt");
}

} // namespace
} // namespace muster::test
