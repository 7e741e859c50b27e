// SPDX-License-Identifier: Apache-2.0
/// A key that many senders fail to reach reads only the sends that are due.
#include "journals.hpp"

namespace muster::test {
namespace {

class FanIn : public Journals {
protected:
    /// Each sender's "x" fails, and its "y" waits behind that. They fall due at different times.
    void block_senders(int count) {
        senders = count;
        scripts.by_text["x"] = [this](Journal&) {
            ++attempts;
            if (is_broken) throw std::runtime_error{"not yet"};
        };
        scripts.by_text["both"] = [](Journal& self) {
            self.send("main", Append{"x"});
            self.send("main", Append{"y"});
        };
        start();
        for (int sender = 0; sender < count; ++sender) {
            begin_append(std::to_string(sender), "both");
            if (sender % (count / 50) == 0) kit.advance(100ms);
        }
        kit.advance(2s);
        calls->reset();
        attempts = 0;
    }
    void expect_recovery() {
        is_broken = false;
        kit.advance(60s);
        const std::string journal = read("main");
        EXPECT_EQ(std::ranges::count(journal, 'x'), senders);
        EXPECT_EQ(std::ranges::count(journal, 'y'), senders);
        EXPECT_THAT(row("main").reminders, testing::IsEmpty());
    }

    int senders = 0;
    std::size_t attempts = 0;
    bool is_broken = true;
};

class FanInOf : public FanIn, public testing::WithParamInterface<int> {};
// Below and above the number of blocked senders that a key remembers.
INSTANTIATE_TEST_SUITE_P(Senders, FanInOf, testing::Values(200, 1200));

TEST_P(FanInOf, ReadsOnlyTheSendersThatAreDue) {
    block_senders(GetParam());
    kit.advance(15s);
    EXPECT_GE(attempts, static_cast<std::size_t>(senders));
    EXPECT_LE(calls->of("main").rows_read, 3 * attempts);
    expect_recovery();
}

TEST_P(FanInOf, LetsOtherSendersAndRemindersThroughWithoutASurvey) {
    block_senders(GetParam());
    let_send("good", "main", Append{"g"});
    scripts.by_text["set"] = [](Journal& self) { self.remind("r", Append{"r"}, 100ms); };
    for (std::size_t round = 1; round <= 10; ++round) {
        ASSERT_TRUE(append("healthy", "good"));
        kit.advance(100ms);
        EXPECT_EQ(read("main"), std::string(round, 'g'));
    }
    ASSERT_TRUE(append("main", "set"));
    kit.advance(500ms);
    EXPECT_THAT(read("main"), testing::EndsWith("setr"));
    EXPECT_LE(calls->of("main").rows_read, 3 * attempts + 20);
}

TEST_P(FanInOf, CarriesSendsAgainAfterItHasRecovered) {
    block_senders(GetParam());
    expect_recovery();
    let_send("good", "main", Append{"g"});
    const std::int64_t carried = total("sharding.sends.carried");
    ASSERT_TRUE(append("healthy", "good"));
    kit.advance(100ms);
    EXPECT_EQ(total("sharding.sends.carried"), carried + 1);
}

TEST_F(FanIn, AKeyThatFailsToStartReadsOnePageAndTheSendersThatAreDue) {
    std::size_t starts = 0;
    scripts.on_start = [this, &starts](Journal& self) {
        if (self.key() != "main" || !is_broken) return;
        ++starts;
        throw std::runtime_error{"not yet"};
    };
    block_senders(1200);
    starts = 0;
    kit.advance(15s);
    // A page has two sends of 256 senders. A survey would read 2400 rows, and its postponement 1200.
    EXPECT_GT(starts, 0U);
    EXPECT_LE(calls->of("main").rows_read, 512 * (starts + 1) + calls->of("main").offers + 1200);
    expect_recovery();
    scripts.on_start = {};
}

} // namespace
} // namespace muster::test
