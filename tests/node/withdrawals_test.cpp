// SPDX-License-Identifier: Apache-2.0
/// A message that waits for room is never sent once its call was cancelled or has timed out.
#include "flow_fixture.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <deque>

namespace muster::test {
namespace {

/// The recipient's node, and whether node 0 sends from its worker.
class Withdrawals : public ThreeNodes, public testing::WithParamInterface<std::tuple<std::size_t, bool>> {
protected:
    static constexpr std::chrono::seconds second{1};

    void SetUp() override {
        options.config.transport.association_bytes_max = 64 * 1024;
        options.config.transport.waiting_tells_max = 10;
        start();
        const auto note = [this](const Delivery& tell) { ++handled[std::string{tell.manifest()}]; };
        const MailboxOptions mailbox{
            .executor = slow.get_executor(), .tells_max = 8, .executor_timeout = 1000 * second};
        node(recipient()).receive("/slow", note, mailbox).value().detach();
    }
    void TearDown() override { world.reset(); }
    static std::size_t recipient() { return std::get<0>(GetParam()); }
    sim::Runtime& sender() { return std::get<1>(GetParam()) ? worker(0) : loop(0); }
    void as_sender(const std::function<void()>& send) {
        sender().post(send);
        world->run_for(std::chrono::milliseconds{20});
    }
    Tell message(std::string_view manifest) const { return {.manifest = manifest, .payload = payload}; }
    std::size_t fill() {
        std::size_t told = 0;
        while (node(0).tell(at(recipient(), "/slow"), message("filler")) == TellResult::Queued) ++told;
        return told;
    }
    void fill_until_paused() {
        for (std::size_t told = 1; told != 0;) as_sender([&] { told = fill(); });
    }
    template <class Outcome>
    auto cancellable() {
        const auto note = [this](const Outcome& outcome) {
            errors.push_back(outcome ? Error{} : outcome.error());
        };
        return boost::asio::bind_cancellation_slot(signals.emplace_back().slot(),
                                                   boost::asio::bind_executor(sender().executor(), note));
    }
    void tell(std::string_view manifest) {
        node(0).async_tell(at(recipient(), "/slow"), message(manifest), cancellable<result<void>>());
    }
    void cancel_last() { signals.back().emit(boost::asio::cancellation_type::terminal); }
    void catch_up() {
        for (int round = 0; round < 50; ++round, world->run_for(std::chrono::milliseconds{20})) {
            slow.restart();
            slow.poll();
        }
    }

    const std::vector<std::byte> payload = std::vector<std::byte>(9000); // too large for an ask's reserve
    boost::asio::io_context slow;
    std::deque<boost::asio::cancellation_signal> signals;
    std::map<std::string, std::size_t> handled;
    std::vector<Error> errors;
};
INSTANTIATE_TEST_SUITE_P(Senders, Withdrawals, testing::Combine(testing::Values(0U, 1U), testing::Bool()));

TEST_P(Withdrawals, ACancelledTellIsNotSentAndKeepsNoPlace) {
    fill_until_paused();
    as_sender([this] {
        tell("kept");
        for (int i = 0; i < 30; ++i) {
            tell("cancelled");
            cancel_last();
        }
        tell("kept");
    });
    ASSERT_EQ(errors.size(), 30U);
    for (const Error& why : errors) {
        EXPECT_EQ(why.code, Errc::cancelled);
        EXPECT_EQ(why.advice, "the tell was not sent");
    }
    catch_up();
    EXPECT_EQ(handled["cancelled"], 0U);
    EXPECT_EQ(handled["kept"], 2U);
}

TEST_P(Withdrawals, ATellThatWasAcceptedSucceedsInSpiteOfItsCancellation) {
    as_sender([this] {
        tell("accepted");
        cancel_last();
    });
    catch_up();
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0].code, Errc{});
    EXPECT_EQ(handled["accepted"], 1U);
}

TEST_P(Withdrawals, ACancelledAskIsNotSentAndSaysSo) {
    as_sender([this] {
        fill();
        node(0).async_ask(at(recipient(), "/slow"), message("ask"), 100 * second,
                          cancellable<result<Answer>>());
        cancel_last();
    });
    catch_up();
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0].code, Errc::cancelled);
    EXPECT_THAT(errors[0].advice, testing::HasSubstr("the ask has not run"));
    EXPECT_EQ(handled["ask"], 0U);
}

TEST_P(Withdrawals, ACancelledAskOfAllMembersIsNotSentWhereItWaits) {
    as_sender([this] {
        fill();
        node(0).async_ask_members("/slow", message("ask"), 100 * second, {},
                                  cancellable<result<MemberReplies<Answer>>>());
        cancel_last();
    });
    catch_up();
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0].code, Errc::cancelled);
    EXPECT_EQ(handled["ask"], 0U);
}

} // namespace
} // namespace muster::test
