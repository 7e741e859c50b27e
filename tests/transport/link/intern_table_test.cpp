// SPDX-License-Identifier: Apache-2.0
/// Which texts get which numbers (wire.md, Interned tells), on the side that sends.
#include "link/intern_table.hpp"

#include "base/split_mix64.hpp"
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <muster/actor_address.hpp>
#include <set>
#include <string>

namespace muster::transport {
namespace {

using Role = InternTable::Role;
constexpr std::size_t all = wire::interned_texts_max;

class InternTableTest : public testing::Test {
protected:
    static std::string text(std::size_t i) { return fmt::format("/user/{}", i); }
    /// Adds `text` and uses it in the next frame.
    InternTable::Entry* add(const std::string& text) {
        InternTable::Entry* const entry = table.add(Role::Target, text, taken);
        if (entry) InternTable::use(*entry, ++end);
        return entry;
    }
    /// Ends a period of the ReuseFilter.
    void pass_period() {
        for (std::size_t i = 0; i < ReuseFilter::period_uses; ++i) table.use_unknown(Role::Target, "/other");
    }
    /// Uses the texts from `first` on often enough for wide numbers. They need credit.
    void reuse(std::size_t first, std::size_t count, const std::string& front = {}) {
        for (std::size_t period = 0; period < ReuseFilter::periods_min; ++period, pass_period())
            for (std::size_t i = first; i < first + count; ++i)
                table.use_unknown(Role::Target, front + text(i));
    }
    void fill() {
        for (std::size_t i = 0; i < all; ++i) ASSERT_NE(add(text(i)), nullptr);
    }
    /// How many of `tries` new texts get a place. A full table gives them one on their second use.
    std::size_t places(std::size_t tries) {
        std::size_t found = 0;
        for (std::size_t i = 0; i < tries; ++i) {
            const std::string fresh = fmt::format("fresh {}", i);
            static_cast<void>(add(fresh));
            found += add(fresh) ? 1 : 0;
        }
        return found;
    }

    InternTable table;
    InternTable::Position end = 0;
    InternTable::Position taken = 0;
};

TEST_F(InternTableTest, GivesEachTextANumberOfItsOwn) {
    fill();
    std::set<std::uint32_t> numbers;
    for (std::size_t i = 0; i < all; ++i) {
        const InternTable::Entry* const entry = table.find(Role::Target, text(i));
        ASSERT_NE(entry, nullptr);
        EXPECT_EQ(entry->text.view(), text(i));
        EXPECT_LT(entry->number, wire::interned_texts_max);
        numbers.insert(entry->number);
    }
    EXPECT_EQ(numbers.size(), all);
    EXPECT_EQ(table.size(), all);
}

TEST_F(InternTableTest, KnowsATextInWhateverRole) {
    const InternTable::Entry* const entry = add("a");
    EXPECT_EQ(table.find(Role::Manifest, "a"), entry);
    EXPECT_EQ(table.find(Role::Sender, "a"), entry);
    EXPECT_EQ(table.find(Role::Target, "b"), nullptr);
}

TEST_F(InternTableTest, LeavesOutLongTexts) {
    EXPECT_NE(add(std::string(wire::interned_text_bytes_max, 'x')), nullptr);
    EXPECT_EQ(add(std::string(wire::interned_text_bytes_max + 1, 'x')), nullptr);
}

TEST_F(InternTableTest, GivesNoNumberAwayThatAnUnsentFrameUses) {
    fill();
    EXPECT_EQ(places(200), 0U);
    for (std::size_t i = 0; i < all; ++i) EXPECT_NE(table.find(Role::Target, text(i)), nullptr);
    taken = end - 10; // all but ten frames have been sent
    EXPECT_GT(places(200), 0U);
    for (std::size_t i = all - 10; i < all; ++i) EXPECT_NE(table.find(Role::Target, text(i)), nullptr);
}

TEST_F(InternTableTest, GivesUpWhatWasNotUsedForLongFirst) {
    fill();
    taken = end;
    ASSERT_GT(places(200), 0U); // a round of the search has passed over all
    std::set<std::string> kept;
    for (std::size_t i = 0; i < all; i += 100) {
        InternTable::Entry* const entry = table.find(Role::Target, text(i));
        if (!entry) continue;
        InternTable::use(*entry, ++end);
        kept.insert(text(i));
    }
    ASSERT_GT(kept.size(), 20U);
    taken = end;
    EXPECT_GT(places(1000), 500U);
    for (const std::string& used : kept) EXPECT_NE(table.find(Role::Target, used), nullptr) << used;
}

TEST_F(InternTableTest, WantsToSeeATextTwiceOnceItIsFull) {
    fill();
    taken = end;
    ASSERT_GT(places(200), 0U); // a round of the search has passed over all
    EXPECT_EQ(add("seen once"), nullptr);
    EXPECT_NE(add("seen once"), nullptr);
}

TEST_F(InternTableTest, DoesNotFindTheTextWhosePlaceWasTaken) {
    fill();
    taken = end;
    ASSERT_EQ(places(3 * all), all)
        << "every number has changed hands, and its new text is in an unsent frame";
    for (std::size_t i = 0; i < all; ++i) {
        const InternTable::Entry* const entry = table.find(Role::Target, text(i));
        if (entry) EXPECT_EQ(entry->text.view(), text(i));
    }
    EXPECT_EQ(table.size(), all);
}

TEST_F(InternTableTest, ForgetsWhatNoUnsentFrameUsesAndGivesItsNumbersAgain) {
    fill();
    taken = end - 3;
    table.forget_before(taken);
    EXPECT_EQ(table.size(), 3U);
    std::set<std::uint32_t> numbers;
    table.for_each([&](const InternTable::Entry& entry) { numbers.insert(entry.number); });
    for (std::size_t i = 0; i < all - 3; ++i) {
        const InternTable::Entry* const entry = add(fmt::format("again {}", i));
        ASSERT_NE(entry, nullptr) << i;
        EXPECT_TRUE(numbers.insert(entry->number).second) << "still in use: " << entry->number;
    }
    table.forget_before(end);
    EXPECT_EQ(table.size(), 0U);
    EXPECT_EQ(add("first")->number, 0U);
}

TEST_F(InternTableTest, ChecksACachedNumberAgainstItsText) {
    const InternTable::Entry* const a = add("/user/a");
    EXPECT_EQ(table.check(a->number, "/user/a"), a);
    EXPECT_EQ(table.check(a->number, "/user/b"), nullptr);
    for (const std::uint32_t unknown : {1U, wire::interned_texts_max, ~0U})
        EXPECT_EQ(table.check(unknown, "/user/a"), nullptr);
    add("/user/b");
    table.forget_before(end - 1);
    EXPECT_EQ(table.check(0, "/user/a"), nullptr) << "the number is free";
}

TEST_F(InternTableTest, GivesWideNumbersToRecipientsWithinTheCredit) {
    fill();
    const std::size_t cost = text(10'000).size() + wire::text_overhead_bytes;
    table.set_credit(100 * cost);
    reuse(10'000, 101);
    EXPECT_EQ(table.add(Role::Sender, text(10'100), taken), nullptr);
    for (std::size_t i = 0; i < 100; ++i) {
        const InternTable::Entry* const entry = add(text(10'000 + i));
        ASSERT_NE(entry, nullptr);
        EXPECT_EQ(entry->number, all + i);
    }
    EXPECT_EQ(places(200), 0U) << "the credit is used up, and unsent frames need every number";
    taken = end;
    EXPECT_GT(places(200), 0U);
    const std::string longer(400, 'x');
    for (int i = 0; i < 10; ++i) EXPECT_EQ(add(longer), nullptr) << "it would exceed the credit";
    std::size_t used = 0;
    table.for_each([&](const InternTable::Entry& entry) {
        if (entry.number >= all) used += entry.text.size() + wire::text_overhead_bytes;
    });
    EXPECT_LE(used, 100 * cost);
    EXPECT_GT(used, 99 * cost);
}

TEST_F(InternTableTest, GivesAWideNumberInTheSixthPeriodOfUseHoweverLongTheBursts) {
    fill();
    table.set_credit(1U << 20U);
    for (int period = 0; period < 5; ++period, pass_period()) {
        for (int i = 0; i < 100; ++i) ASSERT_FALSE(table.use_unknown(Role::Target, "/a").has_free_number);
        ASSERT_EQ(add("/a"), nullptr);
    }
    EXPECT_TRUE(table.use_unknown(Role::Target, "/a").has_free_number);
    EXPECT_NE(add("/a"), nullptr);
    EXPECT_EQ(table.use_unknown(Role::Target, "/a").number, all);
}

TEST(ReuseFilter, FindsMoreLastingTextsThanItHasSlotsAfterAFloodOfTemporaryOnes) {
    const auto filter = std::make_unique<ReuseFilter>();
    SplitMix64 random{1};
    for (int i = 0; i < 600'000; ++i) ASSERT_FALSE(filter->count(random()));

    std::vector<std::size_t> lasting(150'000);
    for (std::size_t& hash : lasting) hash = random();
    for (int round = 0; round < 24; ++round)
        std::erase_if(lasting, [&](std::size_t hash) {
            const bool is_reused = filter->count(hash);
            if (is_reused) filter->erase(hash);
            return is_reused;
        });
    EXPECT_LT(lasting.size(), 1500U);
}

class InternedAddresses : public InternTableTest {
protected:
    static ActorAddress actor(std::size_t i) {
        return ActorAddress::of(Address::remote("akka.tcp", "c", "interned", 1), text(i)).value();
    }
    /// Uses `view` in the next frame, if the table knows it at once.
    std::uint32_t use_known(std::string_view view) {
        table.begin_frame(std::exchange(end, end + 100));
        return table.number_now(table.use_known(Role::Target, view));
    }
};

TEST_F(InternedAddresses, AreKnownByEachOfTheirViews) {
    const ActorAddress a = actor(1);
    const std::string_view front = a.text().substr(0, a.text().size() - 1);
    const std::uint32_t path = table.add(Role::Target, a.path(), taken)->number;
    EXPECT_EQ(use_known(a.text()), InternTable::unknown);
    const std::uint32_t whole = table.add(Role::Sender, a.text(), taken)->number;
    EXPECT_EQ(use_known(a.path()), path);
    EXPECT_EQ(use_known(a.text()), whole);
    EXPECT_EQ(use_known(front), InternTable::unknown) << "it begins where the text does";
    EXPECT_EQ(table.find(Role::Sender, front), nullptr);
}

TEST_F(InternedAddresses, KeepTheNumbersThatUnsentFramesUse) {
    const ActorAddress a = actor(1);
    const ActorAddress b = actor(2);
    for (const InternTable::Position start : {0ULL, (1ULL << 32U) - 150, 5ULL << 32U}) {
        taken = end = start;
        table.add(Role::Target, a.path(), taken);
        const std::uint32_t number = table.add(Role::Target, b.path(), taken)->number;
        use_known(a.path());
        taken = end;
        use_known(b.path());
        use_known("/user/other");
        table.forget_before(taken);
        EXPECT_EQ(use_known(a.path()), InternTable::unknown) << start;
        EXPECT_EQ(use_known(b.path()), number) << start;
        table.forget_before(end);
        ASSERT_EQ(table.size(), 0U);
    }
}

TEST_F(InternedAddresses, GetWideNumbersAsSendersButLeaveSomeToRecipients) {
    fill();
    const std::size_t cost = actor(10'000).text().size() + wire::text_overhead_bytes;
    table.set_credit(100 * cost);
    reuse(10'000, 100, actor(0).node().to_string());
    reuse(20'000, 1);
    for (std::size_t i = 0; i < 100; ++i)
        EXPECT_EQ(table.add(Role::Sender, actor(10'000 + i).text(), taken) != nullptr, i < 75) << i;
    EXPECT_NE(add(text(20'000)), nullptr);
}

TEST_F(InternedAddresses, TakeLimitedMemoryHoweverScatteredTheyAreAndMakeWayForBusyOnes) {
    std::vector<ActorAddress> actors;
    for (std::size_t i = 0; i < 40'000; ++i) actors.push_back(actor(i));
    for (std::size_t i = 0; i < actors.size(); i += 400) table.add(Role::Target, actors[i].path(), taken);
    EXPECT_LE(table.shortcut_bytes(), 64 * 1024 + 128 * table.size());
    const std::string_view busy = actors[actors.size() - 400].path();
    ASSERT_EQ(use_known(busy), InternTable::unknown) << "its page is beyond the limit";
    for (int i = 0; i < 20'000; ++i) ASSERT_NE(table.find(Role::Target, busy), nullptr);
    EXPECT_EQ(use_known(busy), table.find(Role::Target, busy)->number);
}

} // namespace
} // namespace muster::transport
