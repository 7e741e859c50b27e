// SPDX-License-Identifier: Apache-2.0
/// Pauses that begin and end while other threads send.
#include "running_node.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <thread>

namespace muster::test {
namespace {

TEST(PauseThreads, NoTellPassesOneThatWaitsForItsRecipient) {
    constexpr std::size_t senders = 3;
    constexpr std::size_t tells_each = 2000;
    boost::asio::io_context executor;
    std::array<std::size_t, senders> handled{};
    std::size_t total = 0;
    std::atomic<std::size_t> waiting{0};
    TcpTransportOptions transport;
    transport.association_bytes_max = std::size_t{64} << 10;
    RunningNode receiver{nullptr, 0, transport};
    RunningNode peer{&receiver, 0, transport};
    const auto handle = [&](const Delivery& tell) {
        const std::size_t number = std::stoul(std::string{tell.text()});
        EXPECT_EQ(number / senders, handled.at(number % senders)++);
        ++total;
    };
    const MailboxOptions mailbox{.executor = executor.get_executor(), .tells_max = 4};
    const Registration slow = receiver.node->dispatcher().receive_prefix("/slow/", handle, mailbox).value();

    const auto send = [&](std::size_t sender) {
        ClusterRemoteAdapter& node = sender == 0 ? *receiver.node : *peer.node;
        const ActorAddress to = receiver.node->actor("/slow/" + std::to_string(sender));
        for (std::size_t i = 0; i < tells_each; ++i) {
            const std::string payload = std::to_string(i * senders + sender) + std::string(1000, ' ');
            TellResult told = node.tell(to, text(payload));
            for (; told == TellResult::Full && waiting > 20; told = node.tell(to, text(payload)))
                std::this_thread::yield();
            if (told == TellResult::Queued) continue;
            ++waiting;
            node.async_tell(to, text(payload), [&](const result<void>& queued) {
                EXPECT_TRUE(queued);
                --waiting;
            });
        }
    };
    std::array<std::jthread, senders> threads;
    for (std::size_t sender = 0; sender < senders; ++sender) threads.at(sender) = std::jthread{send, sender};

    while (total < senders * tells_each) {
        const Registration exception = receiver.node->receive("/slow/own", [](const Delivery&) {}).value();
        // The reply shows that the lane goes on, and gives the senders time to run into a pause.
        const ActorAddress version = receiver.node->actor("/temp/ask/muster/version");
        for (int i = 0; i < 3; ++i)
            EXPECT_TRUE(
                peer.node->async_ask(version, {}, std::chrono::seconds{60}, boost::asio::use_future).get());
        executor.restart();
        executor.poll();
    }
}

TEST(PauseThreads, ATellWhoseCancellationRacesWithItsAdmissionArrivesExactlyIfItSucceeds) {
    constexpr std::size_t senders = 3;
    std::atomic<std::size_t> succeeded{0};
    std::atomic<std::size_t> handled{0};
    TcpTransportOptions transport;
    transport.association_bytes_max = std::size_t{16} << 10;
    RunningNode receiver{nullptr, 0, transport};
    RunningNode peer{&receiver, 0, transport};
    const auto handle = [&](const Delivery& tell) {
        if (tell.is_question())
            tell.reply({});
        else
            ++handled;
    };
    const Registration counter = receiver.node->receive("/counter", handle).value();
    const ActorAddress to = receiver.node->actor("/counter");

    const auto send = [&] {
        const std::string payload(6000, ' ');
        const auto note = [&](const result<void>& told) {
            EXPECT_TRUE(told || told.error() == Errc::cancelled);
            if (told) ++succeeded;
        };
        for (int round = 0; round < 200; ++round) {
            boost::asio::io_context own;
            std::array<boost::asio::cancellation_signal, 6> signals;
            for (boost::asio::cancellation_signal& signal : signals)
                peer.node->async_tell(
                    to, text(payload),
                    boost::asio::bind_cancellation_slot(
                        signal.slot(), boost::asio::bind_executor(own.get_executor(), note)));
            // The last one stays, so that the queue is emptied while the others are cancelled.
            for (std::size_t i = 0; i + 1 < signals.size(); ++i, std::this_thread::yield())
                signals.at(i).emit(boost::asio::cancellation_type::terminal);
            own.run();
        }
    };
    {
        std::array<std::jthread, senders> threads;
        for (std::jthread& thread : threads) thread = std::jthread{send};
    }
    EXPECT_TRUE(peer.node->async_ask(to, {}, std::chrono::seconds{60}, boost::asio::use_future).get());
    EXPECT_EQ(handled, succeeded);
}

} // namespace
} // namespace muster::test
