// SPDX-License-Identifier: Apache-2.0
/// Idempotency keys at any rate, and what erase_all() leaves of them.
#include "journals.hpp"

namespace muster::test {
namespace {

class Retries : public Journals {
protected:
    /// More than the replies that stay in memory.
    static constexpr std::uint64_t hot_requests = 4500;

    using Journals::Journals;

    /// Makes every `stride`th request to "hot". Returns how many have not got the reply of their first turn.
    int wrong_replies(std::uint64_t stride) {
        std::vector<Outcome> outcomes;
        for (std::uint64_t request = 0; request < hot_requests; request += stride) {
            outcomes.push_back(begin_append("hot", ".", std::to_string(request)));
            if (outcomes.size() % 100 == 0) kit.advance(20ms);
        }
        kit.advance(500ms);
        int wrong = 0;
        for (std::uint64_t index = 0; index < outcomes.size(); ++index)
            wrong += outcomes[index]->value().value() == index * stride + 1 ? 0 : 1;
        return wrong;
    }
};
class RetriesOnTwoNodes : public Retries {
protected:
    RetriesOnTwoNodes() : Retries(2) {}
};

TEST_F(RetriesOnTwoNodes, OnAHotKeyRunOnceAlsoAfterAPassivationAndAMove) {
    start();
    ASSERT_EQ(wrong_replies(1), 0);
    EXPECT_EQ(row("hot").reminders.size(), 4096U); // KeptReplies::recent_count_max
    EXPECT_EQ(wrong_replies(50), 0);

    ASSERT_TRUE(kit.passivate<Journal>("hot"));
    calls->reset();
    EXPECT_EQ(wrong_replies(10), 0);
    EXPECT_EQ(calls->of("hot").recent_replies_read, 4096U);
    EXPECT_LE(calls->of("hot").archive_lookups, 2); // for 41 archived replies

    const std::size_t host = kit.host_of<Journal>("hot");
    kit.world().leave(host);
    ASSERT_TRUE(kit.world().run_until([&] { return !kit.world()[host].running(); }, 60s));
    EXPECT_EQ(wrong_replies(50), 0);
    EXPECT_EQ(append("hot", ".", "new").value(), hot_requests + 1);
}

TEST_F(Retries, RunAgainOnlyAfterTheTimeThatTheTypeSets) {
    options.replies_kept_for = 10min;
    start();
    ASSERT_EQ(wrong_replies(1), 0);
    const std::string archived = "0";
    const std::string recent = std::to_string(hot_requests - 1);
    kit.skip(9min + 50s);
    EXPECT_EQ(append("hot", ".", archived).value(), 1U);
    EXPECT_EQ(append("hot", ".", recent).value(), hot_requests);
    kit.skip(71s);
    EXPECT_EQ(append("hot", ".", archived).value(), hot_requests + 1);
    EXPECT_EQ(append("hot", ".", recent).value(), hot_requests + 2);
    EXPECT_EQ(append("hot", ".", archived).value(), hot_requests + 1);
}

TEST_F(Retries, RepliesExpireWithoutAStartOrAClaimOfTheirEntity) {
    start();
    ASSERT_EQ(wrong_replies(1), 0);
    ASSERT_TRUE(kit.passivate<Journal>("hot"));
    const Store::Row before = row("hot");
    ASSERT_EQ(before.reminders.size() + before.archived_replies.size(), hot_requests);
    calls->reset();
    kit.skip(61min);
    kit.advance(10s);
    const Store::Row after = row("hot");
    EXPECT_EQ(after.reminders.size() + after.archived_replies.size(), 0U);
    EXPECT_EQ(after.fence, before.fence);
    EXPECT_EQ(calls->of("hot").offers, 0);
}

TEST_F(Retries, OfAnArchivedReplyAreNotFoundAfterEraseAll) {
    scripts.by_text["!"] = [](Journal& self) { self.entity_context().erase_all(); };
    start();
    ASSERT_EQ(wrong_replies(1), 0);
    ASSERT_TRUE(append("hot", "!"));
    EXPECT_EQ(append("hot", ".", "0").error().code, Errc::not_found);
    EXPECT_EQ(read("hot"), "");
}

class EraseAll : public Journals {
protected:
    EraseAll() {
        scripts.by_text["r"] = [](Journal& self) {
            self.remind("once" + self.state, Append{"o"}, 5s);
            self.remind_every("often", Append{"t"}, 10s);
        };
        scripts.by_text["!"] = [](Journal& self) { self.entity_context().erase_all(); };
        start();
    }
};

TEST_F(EraseAll, RemovesTheRemindersAndTheRepliesButARetryDoesNotRunAgain) {
    ASSERT_TRUE(append("a", "r", "committed"));
    begin_append("a", ".");
    const Outcome together = begin_append("a", "r", "in the same commit");
    ASSERT_EQ(append("a", "!", "erasure").value(), 4U);
    EXPECT_EQ(together->value().value(), 3U);
    kit.advance(30s);
    EXPECT_EQ(row("a").stored.state, std::nullopt);
    EXPECT_EQ(row("a").reminders.size(), 3U);

    EXPECT_EQ(append("a", "r", "committed").error().code, Errc::not_found);
    EXPECT_EQ(append("a", "r", "in the same commit").error().code, Errc::not_found);
    EXPECT_EQ(append("a", "!", "erasure").value(), 4U);
    EXPECT_EQ(read("a"), "");
}

TEST_F(EraseAll, KeepsTheSendsThatWait) {
    let_fail("x");
    let_send("s", "a", Append{"x"});
    ASSERT_TRUE(append("a", "1") && append("b", "s"));
    kit.advance(1s);
    ASSERT_TRUE(append("a", "!"));
    scripts.by_text.erase("x");
    kit.advance(5s);
    EXPECT_EQ(read("a"), "x");
}

TEST_F(EraseAll, IsUndoneWithItsTurn) {
    scripts.by_text["?"] = [](Journal& self) {
        self.entity_context().erase_all();
        throw std::runtime_error{"no"};
    };
    ASSERT_TRUE(append("a", "r", "first"));
    ASSERT_FALSE(append("a", "?"));
    EXPECT_EQ(append("a", "r", "first").value(), 1U);
    kit.advance(12s);
    EXPECT_EQ(read("a"), "rot");
}

} // namespace
} // namespace muster::test
