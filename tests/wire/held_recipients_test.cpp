// SPDX-License-Identifier: Apache-2.0
/// The rule for paused recipients, and its frames.
#include "wire/held_recipients.hpp"
#include "wire/recipient_gate.hpp"
#include "wire/session_frames.hpp"
#include <gtest/gtest.h>
#include <random>

namespace muster::wire {
namespace {

/// Brings `copy` up to date. Returns how many rules have changed.
std::size_t follow_rules(HeldRecipients& held, PauseRules& copy) {
    const RuleUpdate update = held.take_rule_update(false);
    std::size_t changes = 0;
    copy_changed_rules(update.rules, update.changed, copy, [&](const auto&...) { ++changes; });
    return changes;
}

TEST(HeldRecipientsTable, StatesRulesThatPauseTheSamePathsAndEndsEmpty) {
    const std::vector<RecipientPaths> recipients{{{"/", true}, {{"/a/", true}, {"/a/b"}, {"/c"}}},
                                                 {{"/a/", true}, {{"/a/b"}, {"/a/"}}},
                                                 {{"/a/"}},
                                                 {{"/a/b"}},
                                                 {{"/c"}}};
    const std::array targets{"/a", "/a/", "/a/b", "/a/b/c", "/c", "/temp/ask/uid/7/c", "/temp/ask/watch"};
    std::mt19937 random{1}; // NOLINT(bugprone-random-generator-seed)
    HeldRecipients held;
    std::vector<bool> is_held(recipients.size());
    PauseRules rules;
    std::uint64_t version = held.version();
    for (int step = 0; step < 5000; ++step) {
        if (const std::size_t which = random() % 30; which >= recipients.size()) {
            const ReceivedTell tell{.target_path = targets.at(which % targets.size())};
            held.count({&tell, 1}, {.bytes_max = 2000, .burst_bytes = 20}, 0);
            if (step % 5 == 0)
                held.subtract(tell.target_path, {.tells = 3}, {.bytes_max = 2000, .burst_bytes = 20}, 0);
        } else {
            is_held[which] ? held.release(recipients[which], nullptr, {}, 0)
                           : static_cast<void>(held.hold(recipients[which]));
            is_held[which].flip();
        }
        held.check();
        if (step > 2500 && step % 23 != 0) continue; // several changes in one update
        ASSERT_TRUE(follow_rules(held, rules) == 0 || held.version() != version);
        ASSERT_TRUE(rules == held.take_rule_update(true).rules);
        version = held.version();
        for (const char* const target : targets) {
            const auto* const rule = match_pattern(rules, target);
            ASSERT_EQ(rule != nullptr && rule->second, held.is_paused(target)) << target;
        }
        ASSERT_FALSE(held.is_paused("/temp/ask/watch"));
    }
    for (std::size_t which = 0; which < recipients.size(); ++which)
        if (is_held[which]) held.release(recipients[which], nullptr, {}, 0);
    EXPECT_TRUE(held.empty() && held.excess() == 0 && !held.needs_lane());
}

TEST(HeldRecipientsTable, AnUpdateVisitsOnlyTheRulesThatHaveChanged) {
    constexpr ExcessLimits no_burst{.bytes_max = 1 << 20};
    HeldRecipients held;
    for (int i = 0; i < 1000; ++i) {
        const std::string path = "/user/" + std::to_string(i);
        ASSERT_TRUE(held.hold({{path}}));
        const ReceivedTell tell{.target_path = path};
        held.count({&tell, 1}, no_burst, 0);
    }
    PauseRules rules;
    ASSERT_EQ(follow_rules(held, rules), 1000U);

    held.release({{"/user/1"}}, nullptr, no_burst, 0);
    const RuleUpdate update = held.take_rule_update(false);
    std::vector<std::string> visited;
    update.changed.for_each_in(rules, [&](auto rule) { visited.push_back(rule->first.path); });
    EXPECT_EQ(visited, std::vector<std::string>{"/user/1"});
    EXPECT_TRUE(update.rules.empty());
}

struct LaneCountingGate final : RecipientGate {
    std::shared_ptr<void> hold() override { return lane; }
    void on_rules_changed() override {}
    bool is_lane_held() const { return lane.use_count() > 1; }
    std::shared_ptr<void> lane = std::make_shared<int>();
};

class GateWithBudget : public testing::Test {
protected:
    static constexpr std::size_t bytes_max = 80'000;
    std::shared_ptr<ExcessBudget> budget = std::make_shared<ExcessBudget>(
        ExcessLimits{bytes_max, 1000}, std::make_unique<SinkBounds>([] { return Instant{}; }));
    std::shared_ptr<LaneCountingGate> gate = std::make_shared<LaneCountingGate>();
    const std::array<ReceivedTell, 1> empty_tell{{{.target_path = "/abc"}}};
};

TEST_F(GateWithBudget, GivesAllRulesToAReaderThatHasMissedAnUpdate) {
    gate->set_budget(budget);
    const auto hold = gate->hold_recipient_at("/abc");
    for (int i = 0; i < 200; ++i) gate->count_excess(empty_tell);
    const std::array<int, 2> readers{};
    EXPECT_EQ(gate->take_rule_update(&readers.front(), false).rules.size(), 1U);
    EXPECT_EQ(gate->take_rule_update(&readers.back(), false).rules.size(), 1U);
    EXPECT_EQ(gate->take_rule_update(&readers.back(), false).rules.size(), 0U);
    EXPECT_EQ(gate->take_rule_update(&readers.back(), true).rules.size(), 1U);
}

TEST_F(GateWithBudget, CountsEmptyTellsAndGivesANonMemberAnEighth) {
    for (const bool is_of_member : {false, true}) {
        gate->set_budget(budget, is_of_member);
        const auto hold = gate->hold_recipient_at("/abc");
        int tells = 0;
        for (; tells < 1000 && !gate->is_lane_held(); ++tells) gate->count_excess(empty_tell);
        EXPECT_EQ(tells, is_of_member ? 800 : 100);
    }
    EXPECT_EQ(budget->bytes, 0U);
    EXPECT_FALSE(gate->is_lane_held());
}

TEST_F(GateWithBudget, HoldsTheLaneForAPathThatHasNoPlaceInItsTable) {
    gate->set_budget(budget);
    EXPECT_EQ(gate->hold_recipient_at("/temp/ask/watch"), gate->lane);
    EXPECT_EQ(gate->hold_recipient_at(std::string(2000, '/')), gate->lane);
    std::vector<std::shared_ptr<void>> holds;
    while (holds.size() < pause_rules_max)
        holds.push_back(gate->hold_recipient_at("/" + std::to_string(holds.size())));
    EXPECT_FALSE(gate->is_lane_held());
    EXPECT_EQ(gate->hold_recipient_at("/more"), gate->lane);
}

TEST_F(GateWithBudget, HoldsTheLaneOnceItsSenderHasRestartedWithoutTheSetting) {
    gate->set_budget(budget);
    const auto hold = gate->hold_recipient_at("/abc");
    gate->set_budget(nullptr);
    gate->count_excess(empty_tell);
    EXPECT_TRUE(gate->is_lane_held());
}

TEST_F(GateWithBudget, EndsTheFirstPauseASixteenthBelowTheFullBurstAndIgnoresReportsBeyondTheExcess) {
    gate->set_budget(budget);
    const auto hold = gate->hold_recipient_at("/abc");
    for (int i = 0; i < 125; ++i) gate->count_excess(empty_tell);
    gate->report_progress_at("/other", 100, 0);
    gate->report_progress_at("/abc", 7, 0);
    EXPECT_EQ(budget->bytes, 11'800U);
    EXPECT_TRUE(gate->refuses("/abc"));
    gate->report_progress_at("/abc", 1, 0);
    EXPECT_FALSE(gate->refuses("/abc"));
    gate->report_progress_at("/abc", SIZE_MAX, SIZE_MAX);
    EXPECT_EQ(budget->bytes, 0U);
}

TEST_F(GateWithBudget, ShrinksABurstToAnEighthByHalfOfWhatIsHandledInPausesUntilTheHoldEnds) {
    gate->set_budget(budget);
    const auto fill = [this] {
        int tells = 0;
        for (; tells < 1000 && !gate->refuses("/abc"); ++tells) gate->count_excess(empty_tell);
        return tells;
    };
    for (int holds = 0; holds < 2; ++holds) {
        const auto hold = gate->hold_recipient_at("/abc");
        for (int i = 0; i < 100; ++i) gate->count_excess(empty_tell);
        gate->report_progress_at("/abc", 100, 0); // outside a pause
        for (const int burst : {125, 63, 31, 16, 16}) {
            EXPECT_EQ(fill(), burst);
            gate->report_progress_at("/abc", burst, 0);
        }
    }
}

TEST_F(GateWithBudget, SubtractsATellOnceIfTwoHoldersReportIt) {
    gate->set_budget(budget);
    const std::array holds{gate->hold_recipient_at("/abc"), gate->hold_recipient_at("/abc")};
    for (int i = 0; i < 20; ++i) gate->count_excess(empty_tell);
    for (std::size_t i = 0; i < 10 * holds.size(); ++i) gate->report_progress_at("/abc", 1, 0);
    EXPECT_EQ(budget->bytes, 1000U);
}

TEST_F(GateWithBudget, GivesABurstAFifthOfWhatOthersLeaveOfHalfTheBudget) {
    gate->set_budget(budget);
    for (const auto& [of_others, burst] : {std::pair{0U, 125}, {25'000U, 30}, {35'000U, 10}, {40'000U, 1}}) {
        budget->bytes = of_others;
        const auto hold = gate->hold_recipient_at("/abc");
        int tells = 0;
        for (; tells < 1000 && !gate->refuses("/abc"); ++tells) gate->count_excess(empty_tell);
        EXPECT_EQ(tells, burst);
    }
}

TEST_F(GateWithBudget, ExemptsALimitedNumberOfQuietMembersFromAFullBudget) {
    budget->bytes = bytes_max;
    std::vector<std::shared_ptr<void>> holds;
    const auto is_exempt = [&](bool is_of_member) {
        gate = std::make_shared<LaneCountingGate>();
        gate->set_budget(budget, is_of_member);
        holds.push_back(gate->hold_recipient_at("/abc"));
        gate->count_excess(empty_tell);
        return !gate->is_lane_held();
    };
    EXPECT_FALSE(is_exempt(false));
    EXPECT_TRUE(is_exempt(true));
    gate->count_excess(empty_tell);
    EXPECT_TRUE(gate->is_lane_held());
    gate->report_progress_at("/abc", 2, 0);
    EXPECT_FALSE(gate->is_lane_held());

    int lanes = 0;
    while (lanes < 1000 && is_exempt(true)) ++lanes;
    EXPECT_EQ(lanes, 256);
    holds.clear();
    EXPECT_EQ(budget->exempt_bytes, 0U);
}

class GateWithBoundedBacklogs : public GateWithBudget {
protected:
    GateWithBoundedBacklogs() {
        budget = std::make_shared<ExcessBudget>(ExcessLimits{.bytes_max = 1 << 30, .burst_bytes = 8000},
                                                std::make_unique<SinkBounds>([this] { return now; }));
        gate->set_budget(budget);
    }
    int fill(RecipientGate& lane) {
        int tells = 0;
        for (; tells < 2000 && !lane.refuses("/abc"); ++tells) lane.count_excess(empty_tell);
        return tells;
    }

    Instant now{};
};

TEST_F(GateWithBoundedBacklogs, PausesNoSenderWithSixtyFourTellsOrAnEqualPart) {
    std::vector<std::shared_ptr<void>> holds;
    for (const int tells : {301, 151, 101, 76, 65, 65}) {
        gate = std::make_shared<LaneCountingGate>();
        gate->set_budget(budget);
        holds.push_back(gate->hold_full_mailbox_at("/abc", 300));
        EXPECT_EQ(fill(*gate), tells);
    }
}

TEST_F(GateWithBoundedBacklogs, KeepsTheLimitInBytesAndDoesNotShrinkIt) {
    const auto hold = gate->hold_full_mailbox_at("/abc", 5000);
    for (int pauses = 0; pauses < 3; ++pauses) {
        EXPECT_EQ(fill(*gate), 1000);
        gate->report_progress_at("/abc", 1000, 0);
    }
}

TEST_F(GateWithBoundedBacklogs, EndsThePauseOfABoundWithItsHoldAlthoughAnotherHoldLasts) {
    const auto without_bound = gate->hold_recipient_at("/abc");
    auto with_bound = gate->hold_full_mailbox_at("/abc", 100);
    EXPECT_EQ(fill(*gate), 101);
    with_bound.reset();
    EXPECT_EQ(fill(*gate), 899);
}

TEST_F(GateWithBoundedBacklogs, CountsEachTellOnceAcrossOverlappingHolds) {
    auto hold = gate->hold_full_mailbox_at("/abc", 100);
    for (int i = 0; i < 100; ++i) {
        const auto former = std::exchange(hold, gate->hold_full_mailbox_at("/abc", 100));
        gate->count_excess(empty_tell);
    }
    EXPECT_EQ(fill(*gate), 1);
}

TEST_F(GateWithBoundedBacklogs, KeepsThePauseOfAHoldWithABoundOnANodeThatLeaves) {
    for (const auto& [is_leaving, has_bound] : {std::pair{false, true}, {true, false}, {true, true}}) {
        auto hold = has_bound ? gate->hold_full_mailbox_at("/abc", 100) : gate->hold_recipient_at("/abc");
        fill(*gate);
        budget->accepts_bursts = !is_leaving;
        hold.reset();
        EXPECT_EQ(gate->sweep(1).size(), is_leaving && has_bound ? 1U : 0U);
        EXPECT_EQ(budget->bytes, 0U);
    }
}

TEST(HandlerRate, RisesAtOnceAndLosesAtMostHalfInAStall) {
    using namespace std::chrono_literals;
    HandlerRate rate;
    Instant now{};
    for (int samples = 0; samples < 20; ++samples) rate.sample(64, now += 1ms, /*has_backlog=*/false);
    EXPECT_NEAR(rate.per_second(), 64'000, 1);
    rate.sample(64, now += 1min, /*has_backlog=*/true);
    EXPECT_NEAR(rate.per_second(), 32'000, 1);
    for (int samples = 0; samples < 100; ++samples) rate.sample(64, now += 128ms, /*has_backlog=*/true);
    EXPECT_NEAR(rate.per_second(), 500, 1);
}

TEST(HandlerRate, CountsTheGapsBetweenTheBatchesOfAHandlerThatIsBehind) {
    using namespace std::chrono_literals;
    HandlerRate rate;
    Instant now{};
    for (int samples = 0; samples < 100; ++samples)
        rate.sample(64, now += samples % 8 == 0 ? 1s : 0s, /*has_backlog=*/true);
    EXPECT_NEAR(rate.per_second(), 512, 1);
}

TEST(PauseRuleFrames, HaveFixedBytesAndAreValidated) {
    const auto body_of = [](const SessionFrame& frame) {
        std::array<std::byte, 2 * PauseRule::path_bytes_max> bytes{};
        const std::span body{bytes.data() + frame_header_bytes, write_session_frame(bytes.data(), frame)};
        return std::string{Slice{body}.text()};
    };
    const auto parse = [](const std::string& body) {
        return parse_session_frame(std::as_bytes(std::span{body}));
    };
    const SessionFrame rule = PauseRule{PauseRule::Effect::Exception, true, "/a/"};
    const std::string body = body_of(rule);
    EXPECT_EQ(body, "\x47\x02\x01\x03/a/");
    EXPECT_EQ(body_of(ApplyRules{}), std::string(1, 72));
    EXPECT_EQ(body_of(IntakeClosing{}), std::string(1, 73));
    EXPECT_EQ(body_of(TellsSent{}), std::string(1, 74));
    EXPECT_TRUE(parse(body) == rule);
    const SessionFrame shapes = Shapes{7, "\xff\x01"};
    EXPECT_EQ(body_of(shapes), "\x4b\x07\x02\xff\x01");
    EXPECT_TRUE(parse(body_of(shapes)) == shapes);
    EXPECT_FALSE(parse(body_of(Shapes{0, std::string(Shapes::bytes_max + 1, 'x')})));

    for (std::size_t size = 0; size < body.size(); ++size) EXPECT_FALSE(parse(body.substr(0, size)));
    EXPECT_FALSE(parse(body + "x"));
    EXPECT_FALSE(parse("\x47\x03\x01\x03/a/"));
    EXPECT_FALSE(parse(body_of(PauseRule{.path = "/\xff"})));
    EXPECT_FALSE(parse(body_of(PauseRule{.path = std::string(PauseRule::path_bytes_max + 1, '/')})));
}

} // namespace
} // namespace muster::wire
