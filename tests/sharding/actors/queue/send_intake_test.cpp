// SPDX-License-Identifier: Apache-2.0
/// What a key makes of Wakes: SendIntake with its CarriedSends and SendPressure. And which messages it
/// suspects.
#include "entities/runtime/durable_messages/attempt.hpp"
#include "entities/runtime/durable_messages/send_intake.hpp"
#include "send_rows.hpp"
#include <numeric>

namespace muster::sharding {
namespace {

using namespace std::chrono_literals;

Wake carrying(const std::vector<SentMessage>& sends) {
    Wake wake;
    for (const SentMessage& send : sends) wake.carried.push_back({send.name, row_of(send).message.value()});
    return wake;
}

Wake announcing(std::uint64_t sender, std::uint64_t count, std::uint64_t bytes = 0) {
    return {.announced = {{sender_numbered(sender), count, bytes}}};
}

std::vector<std::string> take_carried(SendIntake& intake) {
    std::vector<std::string> names;
    while (intake.next_carried()) names.push_back(intake.pop_carried().name);
    return names;
}

/// Ends a pass in which these senders were blocked. True if a further one is needed.
bool end_pass_with_blocked(SendIntake& intake, const std::vector<std::uint64_t>& senders) {
    SendQueue queue{""};
    for (const std::uint64_t sender : senders) queue.block(sender_numbered(sender));
    return intake.end_pass(queue, true);
}

TEST(SendIntake, CarriedSendsNeedNoPassAndKeepTheirOrder) {
    SendIntake intake;
    EXPECT_FALSE(intake.take(carrying({send_from(1, 0), send_from(2, 0)})).needs_pass);
    EXPECT_FALSE(intake.take(carrying({send_from(1, 1)})).needs_pass);
    EXPECT_THAT(take_carried(intake),
                testing::ElementsAre(send_from(1, 0).name, send_from(2, 0).name, send_from(1, 1).name));
    EXPECT_TRUE(intake.is_empty());
}

TEST(SendIntake, AnnouncedSendsNeedAPassWhichAlsoReadsTheCarriedOnes) {
    SendIntake intake;
    intake.take(carrying({send_from(1, 0)}));
    EXPECT_TRUE(intake.take(announcing(2, 1)).needs_pass);
    intake.begin_pass();
    EXPECT_FALSE(end_pass_with_blocked(intake, {}));
    EXPECT_EQ(intake.next_carried(), nullptr);
}

TEST(SendIntake, ItLeavesAllSendsToAPassIfOneHasNoRoomOrIsNoSend) {
    std::vector<SentMessage> many;
    for (std::uint64_t index = 0; index < 5000; ++index) many.push_back(send_from(1, index));
    const std::vector large{send_from(1, 0, noon, std::size_t{1} << 20), send_from(1, 1)};
    for (const Wake& wake : {carrying(many), carrying(large), Wake{.carried = {{"a reminder", "x"}}}}) {
        SendIntake intake;
        intake.take(carrying({send_from(2, 0)}));
        EXPECT_TRUE(intake.take(wake).needs_pass);
        EXPECT_EQ(intake.carried(), 0U);
    }
}

TEST(SendIntake, ItSkipsACarriedSendThatAPassHasTakenUntilItsWakeHasTimedOut) {
    SendIntake intake;
    intake.begin_pass();
    intake.take(carrying({send_from(1, 0)}));
    intake.note_read(send_from(1, 0), Instant{});
    intake.note_read(send_from(1, 1), Instant{});
    EXPECT_FALSE(end_pass_with_blocked(intake, {}));
    intake.note_drained(Instant{} + 5s);
    intake.take(carrying({send_from(1, 1), send_from(1, 2)}));
    EXPECT_THAT(take_carried(intake), testing::ElementsAre(send_from(1, 2).name));
    EXPECT_FALSE(intake.is_empty());
    intake.note_drained(Instant{} + 1min);
    EXPECT_TRUE(intake.is_empty());
}

TEST(SendIntake, ItReadsAgainIfItCannotRememberWhatAPassHasTaken) {
    SendIntake intake;
    intake.begin_pass();
    intake.take(carrying({send_from(0, 0)}));
    for (std::uint64_t sender = 0; sender < 5000; ++sender) intake.note_read(send_from(sender, 0), Instant{});
    EXPECT_TRUE(end_pass_with_blocked(intake, {}));
}

TEST(SendIntake, TheSendsOfABlockedSenderAreCountedAndNeitherRunNorRead) {
    SendIntake intake;
    intake.begin_pass();
    intake.take(carrying({send_from(1, 1)}));
    EXPECT_FALSE(end_pass_with_blocked(intake, {1}));
    for (const Wake& wake : {carrying({send_from(1, 2)}), announcing(1, 10)}) {
        const SendIntake::Verdict verdict = intake.take(wake);
        EXPECT_TRUE(verdict.is_blocked);
        EXPECT_FALSE(verdict.needs_pass);
    }
    EXPECT_FALSE(intake.take(carrying({send_from(1, 3), send_from(2, 0)})).is_blocked);
    EXPECT_THAT(take_carried(intake), testing::ElementsAre(send_from(2, 0).name));
    EXPECT_EQ(intake.blocked_sends().count, 12U);
}

TEST(SendIntake, ASenderThatHasSentDuringThePassWhichUnblocksItNeedsAFurtherPass) {
    for (const bool stays_blocked : {false, true}) {
        SendIntake intake;
        intake.begin_pass();
        end_pass_with_blocked(intake, {1});
        intake.begin_pass();
        intake.take(carrying({send_from(1, 5)}));
        EXPECT_EQ(end_pass_with_blocked(intake, {stays_blocked ? 1U : 2U}), !stays_blocked);
    }
}

TEST(SendIntake, NoCarriedSendRunsWhileItDoesNotKnowAllBlockedSenders) {
    const auto fail = [](SendIntake& intake) { intake.fail_pass(); };
    const auto end_early = [](SendIntake& intake) { intake.end_pass(SendQueue{""}, false); };
    const auto block_many = [](SendIntake& intake) {
        std::vector<std::uint64_t> senders(2000);
        std::iota(senders.begin(), senders.end(), 2);
        end_pass_with_blocked(intake, senders);
    };
    for (const auto end : {+fail, +end_early, +block_many}) {
        SendIntake intake;
        intake.begin_pass();
        end(intake);
        EXPECT_TRUE(intake.take(carrying({send_from(1, 0)})).needs_pass);
        EXPECT_EQ(intake.carried(), 0U);
        intake.begin_pass();
        end_pass_with_blocked(intake, {});
        EXPECT_FALSE(intake.take(carrying({send_from(1, 1)})).needs_pass);
    }
}

TEST(SendIntake, AHandledSendTakesAllOfItsBytesOffTheLag) {
    SendIntake intake;
    SentMessage send = send_from(1, 0);
    send.trace_context.assign(100'000, 't');
    for (int count = 0; count < 200; ++count) {
        intake.take(carrying({send}));
        intake.note_handled(intake.pop_carried());
    }
    EXPECT_EQ(intake.pause(false), 0ms);
}

TEST(SendPressure, ThePauseBeginsAboveWhatOneTurnCanSendAndDoublesUpToALimit) {
    for (const SendLoad turn : {SendLoad{4096, 0}, SendLoad{1, std::uint64_t{16} << 20}}) {
        SendPressure pressure;
        std::vector<std::int64_t> pauses_ms;
        for (int turns = 0; turns < 100; ++turns) {
            pressure.note_announced(turn, false);
            pauses_ms.push_back(pressure.pause(false).count());
        }
        EXPECT_EQ(pauses_ms.back(), 5000);
        pauses_ms.resize(4);
        EXPECT_THAT(pauses_ms, testing::ElementsAre(0, 10, 20, 40));
        EXPECT_EQ(pressure.pause(true), 0ms);
        pressure.note_drained();
        EXPECT_EQ(pressure.pause(false), 0ms);
    }
}

TEST(SendPressure, ARecipientThatKeepsUpSlowsNobodyHoweverLargeItsBacklog) {
    SendPressure pressure;
    pressure.set_blocked({5'000'000, 0});
    for (int round = 0; round < 10; ++round) {
        pressure.note_announced({4000, 4000}, false);
        EXPECT_EQ(pressure.pause(false), 0ms);
        for (int send = 0; send < 5000; ++send) pressure.note_handled(1);
    }
}

TEST(SendPressure, SendsBehindAFailureSlowTheirSendersOnlyFromAMillionOrTwoGigabytes) {
    for (const SendLoad below : {SendLoad{999'999, 0}, SendLoad{1, 1'999'999'999}}) {
        SendPressure pressure;
        pressure.note_announced(below, true);
        EXPECT_EQ(pressure.pause(true), 0ms);
        pressure.note_announced({1, 1}, true);
        EXPECT_EQ(pressure.pause(true), 5s);
        EXPECT_EQ(pressure.pause(false), 0ms);
    }
}

/// How many of `count` attempts of this message would be counted before their turns.
int count_suspects(Suspects& suspects, const StoredMessage& message, int count) {
    int suspected = 0;
    for (; count > 0; --count) {
        const bool is_suspect = suspects.includes(message, noon);
        suspects.note_attempt(message, is_suspect);
        suspected += is_suspect ? 1 : 0;
    }
    return suspected;
}

TEST(Suspects, AreOnlyTheFirstLateMessageOfEachKind) {
    Suspects suspects;
    EXPECT_EQ(count_suspects(suspects, {.manifest = "a", .next_attempt_at = noon}, 100), 0);
    EXPECT_EQ(count_suspects(suspects, {.manifest = "a", .next_attempt_at = {1}}, 100), 1);
    EXPECT_EQ(count_suspects(suspects, {.manifest = "b", .next_attempt_at = {1}}, 100), 1);
}

TEST(Suspects, IncludeAMessageWhoseLastAttemptHasLeftNoError) {
    Suspects suspects;
    EXPECT_FALSE(suspects.includes({.attempts = 5, .next_attempt_at = noon, .last_error = "no"}, noon));
    EXPECT_EQ(count_suspects(suspects, {.manifest = "a", .attempts = 1, .next_attempt_at = noon}, 3), 3);
    EXPECT_EQ(count_suspects(suspects, {.manifest = "a", .next_attempt_at = {1}}, 100), 0);
}

TEST(Suspects, IncludeTheLateMessagesOfTwoCommitsAfterASecondFailureWithoutAnError) {
    Suspects suspects;
    EXPECT_EQ(count_suspects(suspects, {.manifest = "a", .attempts = 2, .next_attempt_at = noon}, 1), 1);
    EXPECT_EQ(count_suspects(suspects, {.manifest = "a", .next_attempt_at = {1}}, 5000), 2048);
}

} // namespace
} // namespace muster::sharding
