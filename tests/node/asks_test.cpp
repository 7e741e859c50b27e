// SPDX-License-Identifier: Apache-2.0
/// The questions that wait for an answer, as a value in a time of the test's own.
#include "node/messaging/asks/asks.hpp"

#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <stdexcept>
#include <string>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Somebody who asks, and keeps what he is told.
class Asker final : public detail::Completable<result<Answer>> {
public:
    void complete(result<Answer> answer) override {
        if (!answers++) first.emplace(std::move(answer));
    }
    bool is_over() const noexcept override { return cancelled || answers > 0; }
    bool failed_with(Errc code) const { return first && first->has_error() && first->error() == code; }

    std::optional<result<Answer>> first;
    int answers = 0;
    bool cancelled = false;
};

class AsksTest : public testing::Test {
protected:
    struct Asked {
        std::shared_ptr<Asker> asker = std::make_shared<Asker>();
        std::optional<Asks::Added> added;
    };
    Asked ask(Asks& of, Duration timeout = 1s, std::optional<Uid> uid = Uid{7}) {
        Asked asked;
        Asks::Asker asker = asked.asker;
        asked.added = of.add(to, uid, now + timeout, asker);
        return asked;
    }
    Asked ask() { return ask(asks); }
    static ReceivedTell answer_of(const UniqueAddress& from, std::string_view manifest = "text") {
        return {.manifest = manifest, .payload = payload_of("hello"), .from = &from};
    }

    const ActorAddress to = ActorAddress::parse("akka.tcp://a@peer:1/user/x").value();
    const UniqueAddress peer{to.node(), Uid{7}};
    const UniqueAddress successor{to.node(), Uid{8}};
    Instant now{1000s};
    Metrics metrics;
    Asks asks{metrics, 0x123456789abcdef0U};
};

TEST_F(AsksTest, TheAnswerReachesWhoAskedOnce) {
    const Asked first = ask(), second = ask();
    asks.answer(second.added->number, answer_of(peer));
    EXPECT_EQ(first.asker->answers, 0);
    ASSERT_TRUE(second.asker->first->has_value());
    EXPECT_EQ(second.asker->first->value().payload.text(), "hello");
    EXPECT_EQ(second.asker->first->value().from, peer);
    asks.answer(second.added->number, answer_of(peer));
    EXPECT_EQ(second.asker->answers, 1);
    EXPECT_EQ(metrics.value("node.asks.answers.unexpected"), 1) << "the doubled one";
}

TEST_F(AsksTest, ALateAnswerIsCountedAndReachesNobodyElse) {
    const Asked late = ask(asks, 1s);
    asks.expire(now += 2s);
    EXPECT_TRUE(late.asker->failed_with(Errc::timed_out));
    const Asked next = ask(); // has the same place
    asks.answer(late.added->number, answer_of(peer));
    EXPECT_EQ(next.asker->answers, 0);
    EXPECT_EQ(metrics.value("node.asks.answers.unexpected"), 1);
}

TEST_F(AsksTest, OnlyTheIncarnationThatWasAskedMayAnswer) {
    const Asked asked = ask();
    asks.answer(asked.added->number, answer_of(successor));
    const UniqueAddress stranger{Address::remote("akka.tcp", "a", "other", 1), Uid{7}};
    asks.answer(asked.added->number, answer_of(stranger));
    EXPECT_EQ(asked.asker->answers, 0);
    EXPECT_EQ(metrics.value("node.asks.answers.unexpected"), 2);
    asks.answer(asked.added->number, answer_of(peer));
    EXPECT_TRUE(asked.asker->first->has_value());
}

TEST_F(AsksTest, APeerThatHasRepliedMayNotReplyForAnotherNode) {
    asks.answer(ask().added->number, answer_of(peer));
    const auto elsewhere = std::make_shared<Asker>();
    Asks::Asker asker = elsewhere;
    const auto added =
        asks.add(ActorAddress::parse("akka.tcp://a@other:1/user/x").value(), {}, now + 1s, asker);
    asks.answer(added->number, answer_of(peer));
    EXPECT_EQ(elsewhere->answers, 0);
    const Asked anybody_there = ask(asks, 1s, std::nullopt);
    asks.answer(anybody_there.added->number,
                answer_of({Address::remote("akka.tcp", "a", "other", 1), Uid{7}}));
    EXPECT_EQ(anybody_there.asker->answers, 0);
}

TEST_F(AsksTest, ANumberNeverAskedFindsNobody) {
    for (const std::uint64_t number : {std::uint64_t{0}, std::uint64_t{1}, ~std::uint64_t{0}})
        asks.answer(number, answer_of(peer));
    EXPECT_EQ(metrics.value("node.asks.answers.unexpected"), 3);
}

TEST_F(AsksTest, TheEndOfTheIncarnationThatWasAskedIsToldAtOnce) {
    const Asked known = ask(), unknown = ask(asks, 1s, std::nullopt);
    asks.end_of(successor, false);
    EXPECT_EQ(known.asker->answers, 0) << "another incarnation has ended";
    EXPECT_TRUE(unknown.asker->failed_with(Errc::reset));
    const Asked to_the_living = ask(asks, 1s, std::nullopt);
    asks.end_of(peer, true);
    EXPECT_TRUE(known.asker->failed_with(Errc::reset));
    EXPECT_EQ(to_the_living.asker->answers, 0) << "its successor may answer";
}

TEST_F(AsksTest, TimeOutsComeInTheOrderOfTheirDeadlines) {
    EXPECT_FALSE(asks.expire(now));
    const Asked late = ask(asks, 3s), early = ask(asks, 1s), middle = ask(asks, 2s);
    EXPECT_TRUE(late.added->is_next);
    EXPECT_TRUE(early.added->is_next);
    EXPECT_FALSE(middle.added->is_next);
    EXPECT_EQ(asks.expire(now + 1s), now + 2s);
    EXPECT_TRUE(early.asker->failed_with(Errc::timed_out));
    asks.answer(middle.added->number, answer_of(peer));
    EXPECT_EQ(asks.expire(now + 1s), now + 3s);
    EXPECT_FALSE(asks.expire(now + 3s));
    EXPECT_TRUE(late.asker->failed_with(Errc::timed_out));
}

TEST_F(AsksTest, AnAskTimesOutAtItsOwnDeadlineWhateverAskHadItsPlaceBefore) {
    asks.answer(ask(asks, 1s).added->number, answer_of(peer));
    const Asked later = ask(asks, 2s);
    EXPECT_EQ(asks.expire(now + 1s), now + 2s);
    EXPECT_EQ(later.asker->answers, 0);

    for (int i = 0; i < 200; ++i) // each replaces the deadline of the second place
        asks.answer(ask(asks, 1h - i * 1s).added->number, answer_of(peer));
    const Asked sooner = ask(asks, 1500ms);
    EXPECT_EQ(asks.expire(now + 1500ms), now + 2s);
    EXPECT_TRUE(sooner.asker->failed_with(Errc::timed_out));
    EXPECT_FALSE(asks.expire(now + 2s));
    EXPECT_TRUE(later.asker->failed_with(Errc::timed_out));
}

TEST_F(AsksTest, AMillionQuestionsThatNobodyAnswersHaveALimitAndAllEnd) {
    std::vector<std::shared_ptr<Asker>> waiting;
    std::size_t refused = 0;
    for (int i = 0; i < 1'000'000; ++i) {
        Asked asked = ask();
        asked.added ? waiting.push_back(std::move(asked.asker)) : void(++refused);
    }
    EXPECT_EQ(waiting.size(), Asks::asks_max);
    EXPECT_EQ(metrics.value("node.asks.refused"), static_cast<std::int64_t>(refused));
    for (std::size_t batch = 1; batch < Asks::asks_max / Asks::failures_per_call_max; ++batch)
        ASSERT_EQ(asks.expire(now + 1s), now + 1s);
    EXPECT_FALSE(asks.expire(now + 1s));
    for (const auto& asker : waiting) ASSERT_TRUE(asker->failed_with(Errc::timed_out));
    EXPECT_EQ(asks.waiting(), 0U);
    EXPECT_TRUE(ask().added);
}

TEST_F(AsksTest, AQuestionThatWasCancelledMakesRoom) {
    Asks few{metrics, 1, 2};
    const Asked first = ask(few), second = ask(few);
    EXPECT_FALSE(ask(few).added);
    first.asker->cancelled = true;
    const Asked third = ask(few);
    ASSERT_TRUE(third.added);
    few.answer(first.added->number, answer_of(peer));
    EXPECT_EQ(third.asker->answers, 0);
    few.answer(third.added->number, answer_of(peer));
    EXPECT_EQ(third.asker->answers, 1);
}

TEST_F(AsksTest, AskingAndAnsweringForLongNeedsNoMemory) {
    const Asked patient = ask(asks, 1h);
    for (int i = 0; i < 100'000; ++i) asks.answer(ask(asks, 10s).added->number, answer_of(peer));
    EXPECT_EQ(asks.waiting(), 1U);
    EXPECT_EQ(asks.expire(now + 1min), now + 1h) << "those answered are not waited for";
}

TEST_F(AsksTest, ReadsWhyThereIsNoAnswer) {
    const Asked nobody = ask(), failed = ask(), empty = ask();
    const auto say = [&](const Asked& asked, std::string_view payload) {
        ReceivedTell tell = answer_of(peer, ask_failed_manifest);
        tell.payload = payload_of(payload);
        asks.answer(asked.added->number, tell);
    };
    say(nobody, {"\0", 1});
    say(failed, "\1no such account");
    say(empty, "");
    EXPECT_TRUE(nobody.asker->failed_with(Errc::not_found));
    EXPECT_TRUE(failed.asker->failed_with(Errc::closed));
    EXPECT_NE(failed.asker->first->error().message().find("no such account"), std::string::npos);
    EXPECT_TRUE(empty.asker->failed_with(Errc::malformed));
}

TEST(Completion, AtOnceKeepsTheCallersExceptionFromWhoeverBringsTheAnswer) {
    boost::asio::io_context loop;
    const auto asker = detail::pending_completion<result<int>>(
        [](const result<int>&) { throw std::runtime_error("no"); }, loop.get_executor());
    EXPECT_NO_THROW(asker->complete_at_once(1));
    EXPECT_TRUE(asker->is_over());
    EXPECT_THROW(loop.run(), std::runtime_error) << "it leaves the caller's loop";
}

TEST_F(AsksTest, ClosingEndsAllAndTakesNoMore) {
    const Asked asked = ask();
    asks.close();
    EXPECT_TRUE(asked.asker->failed_with(Errc::closed));
    EXPECT_FALSE(ask().added);
}

TEST_F(AsksTest, NodesThatNeverReplyLeaveAShareForTheOthers) {
    Asks few{metrics, 1, 64};
    const auto fill = [&](int port) {
        const auto target = ActorAddress::parse("akka.tcp://a@frozen:" + std::to_string(port) + "/user/x");
        for (std::size_t added = 0;; ++added) {
            Asks::Asker asker = std::make_shared<Asker>();
            if (!few.add(target.value(), {}, now + 1s, asker)) return added;
        }
    };
    for (int round = 0; round < 2; ++round) {
        EXPECT_EQ(fill(1), 64U) << "a lone node has the whole limit";
        EXPECT_EQ(fill(2), 32U);
        EXPECT_EQ(fill(3), 16U);
        for (int i = 0; i < 1000; ++i) {
            const Asked healthy = ask(few);
            ASSERT_TRUE(healthy.added);
            few.answer(healthy.added->number, answer_of(peer));
            ASSERT_TRUE(healthy.asker->first->has_value());
        }
        now += 1s;
        while (few.expire(now) == now) continue;
    }
}

TEST_F(AsksTest, APlaceBeyondTheLimitIsNotTakenForALocalAsk) {
    while (ask().added) continue;
    const ActorAddress other = ActorAddress::parse("akka.tcp://a@other:1/user/x").value();
    const auto replied = std::make_shared<Asker>();
    Asks::Asker asker = replied;
    const std::uint64_t number = asks.add(other, {}, now + 1s, asker).value().number;
    EXPECT_EQ(number & Asks::local_bit, 0U);
    asks.answer(number, answer_of({other.node(), Uid{9}}));
    EXPECT_EQ(replied->answers, 1);
}

} // namespace
} // namespace muster::test
