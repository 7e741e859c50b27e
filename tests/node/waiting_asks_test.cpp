// SPDX-License-Identifier: Apache-2.0
/// An ask waits for room in the queue to its node, unless that would only make it time out.
#include "flow_fixture.hpp"
#include <boost/asio/bind_executor.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class AsksAtAFullQueue : public ThreeNodes {
protected:
    static constexpr std::size_t mebibyte = std::size_t{1} << 20;

    /// Each message begins with its number.
    void start() {
        ThreeNodes::start();
        const auto note = [this](const Delivery& message) {
            arrived.push_back(std::stoi(std::string{message.text().substr(0, 8)}));
            if (message.is_question()) message.reply({});
        };
        for (const std::size_t index : {0U, 1U}) node(index).receive("/store", note).value().detach();
        ASSERT_TRUE(ask(0, at(1, "/store"), text("0")));
        arrived.clear();
    }
    static std::string numbered(int number, std::size_t bytes) {
        return std::to_string(number).append(bytes, ' ');
    }
    void ask_later(const ActorAddress& to, std::size_t bytes, std::chrono::milliseconds timeout = 30s) {
        node(0).async_ask(to, text(numbered(sent++, bytes)), timeout, [this](const result<Answer>& answer) {
            if (answer)
                ++answered;
            else
                errors.push_back(answer.error());
        });
    }
    /// Call it on the worker of node 0.
    void ask_own_node(int count, std::chrono::milliseconds timeout) {
        const auto note = [this](const result<Answer>& answer) {
            if (answer)
                ++answered;
            else
                errors.push_back(answer.error());
        };
        for (int i = 0; i < count; ++i)
            node(0).async_ask(at(0, "/store"), text(numbered(sent++, mebibyte)), timeout,
                              boost::asio::bind_executor(worker(0).executor(), note));
    }
    void expect_all_answered_in_order(int count) {
        world->run_for(5s);
        EXPECT_EQ(answered, count);
        EXPECT_THAT(errors, testing::IsEmpty()) << errors.front().message();
        EXPECT_TRUE(std::ranges::is_sorted(arrived));
    }

    int sent = 0;
    int answered = 0;
    std::vector<Error> errors;
    std::vector<int> arrived;
};

class AskVerdicts : public ThreeNodes {
protected:
    void expect_may_have_run(std::string_view path, Errc code) {
        const Error why = ask(0, at(1, path)).error();
        EXPECT_EQ(why.code, code) << path;
        EXPECT_THAT(why.advice, HasSubstr("the ask may have run")) << path;
        EXPECT_THAT(why.advice, testing::Not(HasSubstr("not run"))) << path;
    }
};

TEST_F(AskVerdicts, AHandlerThatPassesOnAnErrorMayHaveRun) {
    start();
    Error inner = ask(1, at(2, "/nobody")).error();
    ASSERT_THAT(inner.advice, HasSubstr("the ask has not run"));
    node(1).receive("/fails", [&inner](const Delivery& asked) { asked.fail(inner); }).value().detach();
    node(1)
        .receive("/quotes", [&inner](const Delivery& asked) { asked.fail(inner.advice); })
        .value()
        .detach();
    expect_may_have_run("/fails", Errc::not_found);
    expect_may_have_run("/quotes", Errc::closed);
    inner.code = Errc::overloaded;
    expect_may_have_run("/fails", Errc::limit_reached);
}

TEST_F(AskVerdicts, AForwardedAskMayHaveRun) {
    start();
    const auto pass_on = [this](const Delivery& asked) { EXPECT_TRUE(asked.forward(at(2, "/nobody"))); };
    node(1).receive("/forwards", pass_on).value().detach();
    expect_may_have_run("/forwards", Errc::not_found);
}

TEST_F(AskVerdicts, AnErrorWithoutOneGetsOne) {
    start();
    node(1)
        .receive("/drops", [](const Delivery& asked) { static_cast<void>(asked.responder()); })
        .value()
        .detach();
    expect_may_have_run("/drops", Errc::closed);
}

TEST_F(AsksAtAFullQueue, ABurstIsAnsweredAndCountsNoRefusal) {
    start();
    for (int i = 0; i < 32; ++i) ask_later(at(1, "/store"), mebibyte);
    expect_all_answered_in_order(32);
    EXPECT_EQ(loop(0).metrics().value("transport.tells.refused.full"), 0);
}

TEST_F(AsksAtAFullQueue, ABurstToTheOwnNodeIsAnswered) {
    start();
    for (int i = 0; i < 32; ++i) ask_later(at(0, "/store"), mebibyte);
    expect_all_answered_in_order(32);
}

TEST_F(AsksAtAFullQueue, ABurstOfAWorkerToItsOwnNodeIsAnswered) {
    start();
    worker(0).post([this] {
        for (int i = 0; i < 32; ++i)
            node(0).async_ask(
                at(0, "/store"), text(numbered(i, mebibyte)), 30s,
                boost::asio::bind_executor(worker(0).executor(), [this](const result<Answer>& answer) {
                    answered += answer ? 1 : 0;
                }));
    });
    expect_all_answered_in_order(32);
}

TEST_F(AsksAtAFullQueue, OfAWorkerToItsOwnNodeAreLimitedInBytesAndLeaveRoomForAwaitedTells) {
    start();
    std::optional<result<void>> told;
    worker(0).post([&] {
        ask_own_node(80, 30s);
        node(0).async_tell(at(0, "/store"), text(numbered(sent++, mebibyte)),
                           [&](result<void> outcome) { told = std::move(outcome); });
    });
    world->run_for(5s);
    EXPECT_TRUE(told.value());
    // 8 MiB are queued, and 48 MiB wait.
    EXPECT_GE(answered, 48);
    EXPECT_LE(answered, 56);
    EXPECT_EQ(std::ssize(errors), 80 - answered);
    for (const Error& error : errors) EXPECT_EQ(error.code, Errc::limit_reached);

    answered = 0;
    worker(0).post([this] { ask_own_node(32, 30s); });
    world->run_for(5s);
    EXPECT_EQ(answered, 32);
}

TEST_F(AsksAtAFullQueue, OfAWorkerToItsOwnNodeAreNotSentAfterTheirTimeout) {
    options.config.daemon.asks_expire = false;
    start();
    loop(0).pause();
    worker(0).resume(); // it was paused with its node
    worker(0).post([this] { ask_own_node(32, 100ms); });
    world->run_for(200ms);
    loop(0).resume();
    world->run_for(5s);
    EXPECT_EQ(errors.size(), 32U);
    EXPECT_THAT(arrived, testing::Not(testing::IsEmpty()));
    EXPECT_LE(arrived.size(), 8U); // those that were queued
}

TEST_F(AsksAtAFullQueue, KeepTheirOrderWithTellsOfAnySizeFromTheLoopAndFromAWorker) {
    options.config.transport.association_bytes_max = mebibyte / 4;
    start();
    int asked = 0;
    const auto send_mixed = [&] {
        for (const std::size_t ask_bytes : {100'000U, 50U, 400'000U, 9000U, 100'000U, 100'000U, 50U}) {
            ask_later(at(1, "/store"), ask_bytes);
            ++asked;
            static_cast<void>(node(0).tell(at(1, "/store"), text(numbered(sent++, 10))));
            node(0).async_tell(at(1, "/store"), text(numbered(sent++, 10)),
                               [](const result<void>& told) { EXPECT_TRUE(told); });
        }
    };
    for (sim::Runtime* const from : {&loop(0), &worker(0)}) {
        for (int round = 0; round < 10; ++round, world->run_for(1ms)) from->post(send_mixed);
        expect_all_answered_in_order(asked);
    }
}

TEST_F(AsksAtAFullQueue, DoNotWaitBehindOneThatHasWaitedForAnEighthOfTheirTimeout) {
    start();
    world->pause(1, 2s);
    for (int i = 0; i < 12; ++i) ask_later(at(1, "/store"), mebibyte);
    world->run_for(1100ms);
    ask_later(at(1, "/store"), mebibyte, 16s);
    world->run_for(1ms);
    EXPECT_THAT(errors, testing::IsEmpty());

    ask_later(at(1, "/store"), mebibyte, 8s);
    world->run_for(1ms);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0].code, Errc::limit_reached);
    EXPECT_THAT(errors[0].advice, HasSubstr("the ask has not run"));
    EXPECT_EQ(loop(0).metrics().value("transport.tells.refused.full"), 1);
    world->run_for(5s);
    EXPECT_EQ(answered, 13);
}

TEST_F(AsksAtAFullQueue, DoNotWaitAtAPausedRecipient) {
    start();
    node(1)
        .receive(
            "/hung", [](const Delivery&) {}, MailboxOptions{.tells_max = 10, .worker = 0})
        .value()
        .detach();
    worker(1).pause();
    while (node(0).tell(at(1, "/hung"), {}) == TellResult::Queued) world->run_for(1ms);
    ask_later(at(1, "/hung"), 10);
    world->run_for(1ms);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0].code, Errc::limit_reached);
    EXPECT_THAT(errors[0].advice, HasSubstr("the ask has not run"));
}

TEST_F(AsksAtAFullQueue, WaitNoLongerThanTheirTimeout) {
    start();
    world->pause(1, 2s);
    for (int i = 0; i < 12; ++i) ask_later(at(1, "/store"), mebibyte, 500ms);
    world->run_for(510ms);
    ASSERT_EQ(errors.size(), 12U);
    EXPECT_EQ(errors.back().code, Errc::timed_out);
    EXPECT_THAT(errors, testing::Contains(testing::Field(&Error::advice, HasSubstr("the ask may have run"))));
    EXPECT_THAT(errors, testing::Contains(testing::Field(&Error::advice, HasSubstr("the ask has not run"))));
}

TEST_F(AsksAtAFullQueue, AreNotSentAfterTheirTimeoutAndKeepNoRoom) {
    options.config.daemon.asks_expire = false;
    start();
    world->pause(1, 2s);
    for (int i = 0; i < 32; ++i) ask_later(at(1, "/store"), mebibyte, 500ms);
    world->run_for(4s);
    ASSERT_EQ(errors.size(), 32U);
    const auto may_have_run = [](const Error& why) { return why.advice.ends_with("the ask may have run"); };
    EXPECT_EQ(std::ranges::count_if(errors, may_have_run), std::ssize(arrived));
    EXPECT_LE(arrived.size(), 9U); // those that were queued

    errors.clear();
    for (int i = 0; i < 32; ++i) ask_later(at(1, "/store"), mebibyte);
    expect_all_answered_in_order(32);
}

TEST_F(AsksAtAFullQueue, LeaveRoomForAwaitedTells) {
    options.config.transport.association_bytes_max = mebibyte;
    options.config.transport.waiting_bytes_max = 4 * mebibyte;
    start();
    for (const std::size_t bytes : {20'000U, 400'000U}) {
        for (std::size_t asked = 0; asked < 8 * mebibyte; asked += bytes) ask_later(at(1, "/store"), bytes);
        std::optional<result<void>> told;
        node(0).async_tell(at(1, "/store"), text(numbered(sent++, bytes)),
                           [&](result<void> outcome) { told = std::move(outcome); });
        world->run_for(5s);
        EXPECT_TRUE(told.value());
        EXPECT_THAT(std::exchange(errors, {}), testing::Not(testing::IsEmpty()));
    }
}

} // namespace
} // namespace muster::test
