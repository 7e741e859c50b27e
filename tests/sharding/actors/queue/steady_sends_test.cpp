// SPDX-License-Identifier: Apache-2.0
/// Neither a stream of sends nor one of asks keeps the other from an entity.
#include "journals.hpp"

#include <muster/sim/random.hpp>

namespace muster::test {
namespace {

/// Six senders give "reader" one send a millisecond. Each way to the store takes 2 to 4 ms.
class SteadySends : public JournalsOnThreeNodes {
protected:
    static constexpr std::size_t senders = 6;
    static constexpr std::string_view digits = "0123456789";

    SteadySends() {
        kit.store().set_hooks(
            {.schedule = [this](const Store::Call&, Store::Step, UniqueFunction<void()> step) {
                kit.world().after(std::chrono::microseconds{random_.between(2000, 4000)}, std::move(step));
            }});
        for (std::size_t number = 0; number < senders * digits.size(); ++number) {
            let_send("send " + text_of(number), "reader", Append{text_of(number)});
            scripts.by_text[text_of(number)] = [this](Journal&) { ++handled; };
        }
        start();
        read("reader"); // a running entity gets its sends carried, and needs no pass
    }

    /// The name of its sender, and the last digit of its place among that sender's sends.
    static std::string text_of(std::size_t number) {
        return {static_cast<char>('a' + number % senders), digits[number / senders % digits.size()]};
    }
    void stream(
        std::size_t count, const std::function<void()>& beside = [] {}) {
        for (; count > 0; --count, ++sent, kit.advance(1ms)) {
            const std::string text = text_of(sent);
            kit.actors<Journal>().tell(text.substr(0, 1), Append{"send " + text}).value();
            beside();
        }
    }
    void expect_each_send_once_and_in_order() {
        kit.advance(5s);
        const std::string journal = read("reader");
        ASSERT_EQ(journal.size(), 2 * sent);
        std::map<char, std::size_t> places;
        for (std::size_t at = 0; at < journal.size(); at += 2)
            ASSERT_EQ(journal[at + 1], digits[places[journal[at]]++ % digits.size()]) << "at " << at;
    }

    std::size_t sent = 0;
    std::size_t handled = 0;

private:
    sim::Random random_{1};
};

TEST_F(SteadySends, HoldAnAskUpForOnlyAFewCommits) {
    stream(200);
    for (int round = 0; round < 20; ++round) {
        const Outcome outcome = begin_append("reader", "");
        stream(60);
        ASSERT_TRUE(outcome->has_value() && outcome->value()) << "round " << round;
    }
    expect_each_send_once_and_in_order();
}

TEST_F(SteadySends, HoldACoroutineUpForOnlyAFewCommits) {
    stream(200);
    bool is_answered = false;
    kit.actors<Journal>().async_ask(
        "reader", Nap{}, 5s, [&is_answered](const result<void>& reply) { is_answered = reply.has_value(); });
    stream(1060);
    EXPECT_TRUE(is_answered);
    expect_each_send_once_and_in_order();
}

TEST_F(SteadySends, AreHeldUpBySteadyAsksForOnlyAFewCommits) {
    std::vector<Outcome> asks;
    stream(1500, [&] { asks.push_back(begin_append("reader", "")); });
    EXPECT_GT(handled + 100, sent);
    EXPECT_LT(std::ranges::count_if(asks, [](const Outcome& ask) { return !ask->has_value(); }), 100);
    expect_each_send_once_and_in_order();
}

} // namespace
} // namespace muster::test
