// SPDX-License-Identifier: Apache-2.0
#include "transport/waiting_room.hpp"

#include <algorithm>
#include <array>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <random>
#include <string>
#include <vector>

namespace muster::transport {
namespace {

/// A tell's manifest is its number. Payloads from 100 bytes on need the second of two queues.
class RoomOfWaitingTells : public testing::Test, public WaitingRoom::Queues {
protected:
    using Number = WaitingRoom::Number;
    using Numbers = std::vector<Number>;

    WaitingRoom::Queue queue_of(const WaitingRoom::Call& call) noexcept override {
        return call.tell().payload.size() < 100 ? 0 : 1;
    }
    std::optional<TellResult> offer(const WaitingRoom::Call& call) override {
        std::size_t& left = places.at(queue_of(call));
        if (left == 0) return std::nullopt;
        --left;
        accepted.push_back(std::stoull(std::string{call.tell().manifest}));
        return TellResult::Queued;
    }

    Number add(const std::string& path, std::size_t bytes = 0, const std::optional<std::string>& pause = {},
               muster::detail::AskTime time = {}, WaitKind kind = WaitKind::Tell) {
        const Number next = added + 1;
        const std::string manifest = std::to_string(next);
        const std::vector<std::byte> payload(bytes);
        WaitingRoom::Calls one = WaitingRoom::call_to_send(
            {.target_path = path, .manifest = manifest, .payload = payload, .time = time}, kind,
            [this, next](TellResult told) {
                (told == TellResult::Queued ? completed : failed).push_back(next);
            });
        const Number number = room.add(one, pause);
        added = std::max(added, number);
        return number;
    }
    Number ask(std::chrono::seconds start, std::chrono::seconds timeout,
               const std::optional<std::string>& pause = {}) {
        return add("/asked", 0, pause, {Instant{start + timeout}, timeout});
    }
    void admit(std::size_t small, std::size_t large = 0) {
        places = {small, large};
        room.admit();
        for (WaitingRoom::Call& call : room.take_ended()) call.take_completion()();
    }
    /// After a change of the rule of `pattern`. Only "/a/paused" stays paused.
    void resume(const wire::PathPattern& pattern) {
        wire::ChangedPatterns changed;
        changed.clear();
        changed.add(pattern, 1);
        const auto is_paused = [this](std::string_view path) {
            ++visits;
            return path == "/a/paused";
        };
        room.resume(changed, is_paused, has_to_wait);
    }

    const WaitingRoom::Offer has_to_wait = [](const WaitingRoom::Call&) {
        return std::optional<TellResult>{};
    };
    std::array<std::size_t, 2> places{};
    Number added = 0;
    Numbers accepted;
    Numbers completed;
    Numbers failed;
    std::size_t visits = 0;
    WaitingRoom room{*this, {.tells_max = 2000, .bytes_max = 1'000'000}};
};

TEST_F(RoomOfWaitingTells, BehavesAsAPlainListUnderRandomInputs) {
    struct Entry {
        Number number;
        std::string path;
        std::size_t queue;
        bool is_paused;
    };
    std::vector<Entry> list; // those that are not paused are in the order of their turns
    std::array<bool, 6> pauses{};
    std::mt19937 random{1};
    for (int step = 0; step < 5000; ++step) {
        const std::size_t recipient = random() % pauses.size();
        const std::string path = "/" + std::to_string(recipient);
        const std::size_t choice = random() % 16;
        if (choice < 8) {
            const std::size_t queue = random() % 2;
            const auto pause = pauses.at(recipient) ? std::optional{path} : std::nullopt;
            list.push_back({add(path, 100 * queue, pause), path, queue, pause.has_value()});
        } else if (choice < 10) {
            const Number number = added - random() % 20;
            ASSERT_EQ(room.withdraw(number).size(),
                      std::erase_if(list, [&](const Entry& entry) { return entry.number == number; }));
        } else if (choice < 11) {
            pauses.at(recipient) = !pauses.at(recipient);
            if (pauses.at(recipient)) continue;
            resume({path});
            const auto stays = [&](const Entry& entry) { return entry.path != path || !entry.is_paused; };
            for (Entry& entry : std::ranges::stable_partition(list, stays)) entry.is_paused = false;
        } else {
            const std::size_t queue = random() % 2;
            admit(1 - queue, queue);
            std::set<std::string> seen;
            const auto first = std::ranges::find_if(list, [&](const Entry& entry) {
                return !entry.is_paused && seen.insert(entry.path).second && entry.queue == queue;
            });
            const Numbers expected = first == list.end() ? Numbers{} : Numbers{first->number};
            ASSERT_EQ(std::exchange(accepted, {}), expected) << step;
            ASSERT_EQ(std::exchange(completed, {}), expected) << step;
            if (first != list.end()) list.erase(first);
        }
        const auto is_in_line = [&](const Entry& entry) { return entry.path == path && !entry.is_paused; };
        ASSERT_EQ(room.has_line(flow_of(path)), std::ranges::any_of(list, is_in_line)) << step;
    }
    EXPECT_EQ(room.drop(TellResult::NoRoute), list.size());
    EXPECT_EQ(room.oldest_turn(), room.next_turn());
}

TEST_F(RoomOfWaitingTells, HasOneLimitForPausedLargeAndSmallTellsAndAReserveForOtherRecipients) {
    ASSERT_NE(add("/huge", 5'000'000), 0U); // the one tell that may wait beyond the limit
    ASSERT_NE(add("/a", 900'000, "/a"), 0U);
    ASSERT_NE(add("/b", 90'000), 0U);
    EXPECT_EQ(add("/a", 120'000), 0U);
    EXPECT_EQ(add("/c", 600'000), 0U);
    EXPECT_NE(add("/c", 20'000), 0U);
    EXPECT_NE(add("/a", 5'000'000, {}, {}, WaitKind::Reply), 0U);

    room.drop(TellResult::NoRoute);
    std::size_t tells = 0;
    while (add("/a") != 0) ++tells;
    EXPECT_EQ(tells, 2000U);
    EXPECT_NE(add("/b"), 0U);
}

TEST_F(RoomOfWaitingTells, LetsOneTellAboveTheLimitWaitBesideOthers) {
    ASSERT_NE(add("/small"), 0U);
    const Number huge = add("/huge", 5'000'000);
    ASSERT_NE(huge, 0U);
    EXPECT_NE(add("/small", 900'000), 0U);
    EXPECT_EQ(add("/huge", 5'000'000), 0U);
    ASSERT_FALSE(room.withdraw(huge).empty());
    EXPECT_EQ(add("/small", 900'000), 0U) << "a flood does not get that place";
    EXPECT_NE(add("/huge", 5'000'000), 0U);
}

TEST_F(RoomOfWaitingTells, LeavesHalfOfTheLimitToTellsAndAQuarterToAsksBesideAHungRecipient) {
    using std::chrono::seconds;
    while (add("/hung", 0, "/hung") != 0) continue;
    std::size_t waiting = 0;
    while (ask(seconds{1}, seconds{8}) != 0) ++waiting;
    EXPECT_EQ(waiting, 500U);
    while (add("/asked") != 0) ++waiting;
    EXPECT_EQ(waiting, 1000U);
}

TEST_F(RoomOfWaitingTells, RefusesTheAsksThatWouldWaitInVainOrCrowdOutTells) {
    using std::chrono::seconds;
    EXPECT_EQ(ask(seconds{1}, seconds{8}, "/asked"), 0U);
    const Number oldest = ask(seconds{1}, seconds{8});
    EXPECT_EQ(ask(seconds{2}, seconds{8}), 0U);
    EXPECT_NE(ask(seconds{2}, seconds{9}), 0U);
    room.withdraw(oldest);
    std::size_t asks = 1;
    while (ask(seconds{2}, seconds{8}) != 0) ++asks;
    EXPECT_EQ(asks, 1500U);
    EXPECT_NE(add("/asked"), 0U);
}

TEST_F(RoomOfWaitingTells, KeepsACallWhoseTellWasSentAheadUntilItsPauseEndsOrItGivesUp) {
    for (int i = 0; i < 3; ++i) add("/a", 0, "/a");
    room.send_ahead(has_to_wait);
    admit(2);
    EXPECT_THAT(accepted, testing::ElementsAre(1U, 2U));
    EXPECT_THAT(completed, testing::IsEmpty());
    EXPECT_TRUE(room.withdraw(2).empty());
    EXPECT_FALSE(room.withdraw(3).empty());
    admit(2);
    EXPECT_THAT(completed, testing::ElementsAre(2U));
    resume({"/a"});
    admit(2);
    EXPECT_THAT(completed, testing::ElementsAre(2U, 1U));
    EXPECT_THAT(accepted, testing::ElementsAre(1U, 2U));
}

TEST_F(RoomOfWaitingTells, KeepsRepliesWhileTheirNodeIsUnreachable) {
    add("/a");
    add("/a", 0, {}, {}, WaitKind::Reply);
    EXPECT_EQ(room.drop(TellResult::Unreachable), 1U);
    admit(2);
    EXPECT_THAT(failed, testing::ElementsAre(1U));
    EXPECT_THAT(completed, testing::ElementsAre(2U));
}

TEST_F(RoomOfWaitingTells, VisitsEachCallOnceWhileAThousandRecipientsResumeInTurn) {
    constexpr std::size_t recipients = 1000;
    const auto path_of = [](std::size_t number) { return "/user/" + std::to_string(number % recipients); };
    for (std::size_t call = 1; call <= 2 * recipients; ++call)
        ASSERT_EQ(add(path_of(call), 0, path_of(call)), call);
    for (std::size_t number = 1; number <= recipients; ++number) {
        resume({path_of(number)});
        admit(10);
        ASSERT_THAT(std::exchange(accepted, {}), testing::ElementsAre(number, recipients + number));
    }
    resume({"/", true});
    EXPECT_EQ(visits, 2 * recipients);
}

TEST_F(RoomOfWaitingTells, ResumesAPrefixInTheOrderOfItsCallsUnderEverySpelling) {
    for (const char* const target :
         {"/a/z", "/a/paused", "/temp/ask/uid/7/a/y", "/ab", "akka.tcp://test@host:1/a/x", "/a/withdrawn"})
        add(target, 0, "/");
    room.withdraw(6);
    resume({"/a/", true});
    admit(10);
    EXPECT_THAT(accepted, testing::ElementsAre(1U, 3U, 5U));
    EXPECT_EQ(visits, 4U);
    resume({"/", true});
    admit(10);
    EXPECT_THAT(accepted, testing::ElementsAre(1U, 3U, 5U, 4U));
}

} // namespace
} // namespace muster::transport
