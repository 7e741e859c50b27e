// SPDX-License-Identifier: Apache-2.0
/// A full mailbox that handles nothing accepts more, so handlers in a cycle do not wait for each other.
#include "flow_fixture.hpp"
#include "mailbox/stall_growth.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <muster/net/log_uncaught.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using detail::mail::StallGrowth;

/// The ticks of a stall until the allowance doubles.
unsigned ticks_until_growth(StallGrowth& growth, std::uint64_t activity) {
    unsigned ticks = 1;
    while (!growth.tick(activity, 100) && ticks < 1000) ++ticks;
    return ticks;
}

TEST(StallGrowthRule, EachStallMustLastTwiceAsLong) {
    StallGrowth growth;
    std::vector<unsigned> stalls;
    for (std::uint64_t activity = 0; activity < 8; ++activity) {
        EXPECT_FALSE(growth.tick(activity, 100));
        stalls.push_back(ticks_until_growth(growth, activity));
    }
    EXPECT_THAT(stalls, testing::ElementsAre(1, 2, 4, 8, 16, 32, 64, 128));
    EXPECT_EQ(growth.tells(), 200U);
}

TEST(StallGrowthRule, OneLongStallDoublesOnceAMinute) {
    StallGrowth growth;
    EXPECT_EQ(ticks_until_growth(growth, 7), 2U);
    EXPECT_EQ(ticks_until_growth(growth, 7), 60U);
}

TEST(StallGrowthRule, AStallThatEndsByItselfTakesTheGrowthBack) {
    StallGrowth growth;
    ticks_until_growth(growth, 1);
    growth.tick(2, 100);
    EXPECT_FALSE(growth.tick(2, 100));
    EXPECT_EQ(growth.tells(), 200U);
    growth.tick(3, 100);
    EXPECT_EQ(growth.tells(), 0U);
}

TEST(StallGrowthRule, RecurringStallsOfAnyLengthStopRaisingTheAllowance) {
    for (const int stall_ticks : {5, 65, 700}) {
        StallGrowth growth;
        for (std::uint64_t activity = 0; activity < 12; ++activity)
            for (int tick = 0; tick <= stall_ticks; ++tick) growth.tick(activity, 100);
        EXPECT_EQ(growth.tells(), 0U) << stall_ticks;
    }
}

/// The parameter says whether the handlers run on a worker.
class StalledMailbox : public ThreeNodes, public testing::WithParamInterface<bool> {
protected:
    static constexpr int mailbox_size = 100;
    static constexpr int jobs = 1500;

    void SetUp() override { start(); }
    sim::Runtime& home(std::size_t index) { return GetParam() ? worker(index) : loop(index); }
    /// Each job takes 10 ms, and then awaits a tell to `next`.
    void serve(std::size_t index, const ActorAddress& next) {
        const auto handler = [this, index, next](const Delivery& tell) -> boost::asio::awaitable<void> {
            ++handled;
            if (tell.manifest() != "job") co_return;
            static_cast<void>(co_await home(index).sleep_for(10ms));
            const Tell step{.manifest = "step"};
            const auto told = co_await node(index).async_tell(next, step, boost::asio::use_awaitable);
            EXPECT_TRUE(told);
        };
        MailboxOptions mailbox{.tells_max = mailbox_size};
        if (GetParam()) mailbox.worker = 0;
        node(index).receive("/jobs", handler, mailbox).value().detach();
    }
    boost::asio::awaitable<void> send(std::size_t from, ActorAddress to, int count) {
        const Tell job{.manifest = "job"};
        for (int i = 0; i < count; ++i) {
            const auto told = co_await node(from).async_tell(to, job, boost::asio::use_awaitable);
            accepted += told ? 1 : 0;
            static_cast<void>(co_await loop(from).sleep_for(2ms));
        }
    }
    void stream(std::size_t from, std::size_t to, int count = jobs) {
        boost::asio::co_spawn(loop(from).executor(), send(from, at(to, "/jobs"), count), log_uncaught);
    }
    bool handles(int calls) {
        return world->run_until([&] { return handled == calls; }, 200s);
    }

    int accepted = 0;
    int handled = 0;
};

TEST_P(StalledMailbox, AHandlerThatAwaitsATellToItselfFinishes) {
    serve(0, at(0, "/jobs"));
    stream(1, 0);
    EXPECT_TRUE(handles(2 * jobs)) << handled;
}

TEST_P(StalledMailbox, TwoNodesThatStreamToEachOtherAndAcknowledgeFinish) {
    serve(0, at(1, "/jobs"));
    serve(1, at(0, "/jobs"));
    stream(0, 1);
    stream(1, 0);
    EXPECT_TRUE(handles(4 * jobs)) << handled;
}

TEST_P(StalledMailbox, HasItsBoundAgainOnceItHasCaughtUp) {
    Duration stall = 3s;
    const auto handler = [&](const Delivery&) -> boost::asio::awaitable<void> {
        ++handled;
        static_cast<void>(co_await home(0).sleep_for(20ms + std::exchange(stall, {})));
    };
    MailboxOptions mailbox{.tells_max = mailbox_size};
    if (GetParam()) mailbox.worker = 0;
    const Registration registration = node(0).receive("/jobs", handler, mailbox).value();
    const auto deepest_until = [this](int calls) {
        int deepest = 0;
        const auto is_done = [&] {
            deepest = std::max(deepest, accepted - handled);
            return handled == calls;
        };
        EXPECT_TRUE(world->run_until(is_done, 100s));
        return deepest;
    };

    stream(1, 0, 600);
    EXPECT_THAT(deepest_until(600), testing::AllOf(testing::Gt(290), testing::Lt(320)));
    world->run_for(2s);
    stream(1, 0, 600);
    EXPECT_LT(deepest_until(1200), 220);
}

INSTANTIATE_TEST_SUITE_P(OnTheLoopAndOnAWorker, StalledMailbox, testing::Bool());

} // namespace
} // namespace muster::test
