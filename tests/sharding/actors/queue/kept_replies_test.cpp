// SPDX-License-Identifier: Apache-2.0
#include "entities/runtime/commits/kept_replies.hpp"
#include "send_rows.hpp"
#include <muster/sim/random.hpp>

namespace muster::sharding {
namespace {

using namespace std::chrono_literals;

KeptReply reply_to(std::uint64_t request, WallTime now = noon, std::size_t bytes = 1) {
    return {reply_name(std::to_string(request)), "add", std::string(bytes, 'x'), now, now + 1h};
}

TEST(KeptReplies, TheOldestBeyondTheRecentCountStaysKnownUntilItIsArchived) {
    KeptReplies replies{{}, false};
    for (std::uint64_t request = 0; request < KeptReplies::recent_count_max; ++request)
        ASSERT_THAT(replies.add(reply_to(request)), testing::IsEmpty());
    const std::string oldest = reply_to(0).name;
    ASSERT_THAT(replies.add(reply_to(9999)), testing::ElementsAre(oldest));
    EXPECT_NE(replies.find(oldest, noon), nullptr);
    EXPECT_TRUE(replies.contains(oldest));
    EXPECT_FALSE(replies.contains(reply_name("new")));
    EXPECT_TRUE(replies.knows(reply_name("new")));

    replies.note_archived({oldest});
    EXPECT_FALSE(replies.knows(oldest));
    EXPECT_FALSE(replies.knows(reply_name("new")));
    EXPECT_TRUE(replies.knows(reply_to(1).name));
}

TEST(KeptReplies, AStartOrdersThemByAgeAndOneLargeReplyPushesOutAllOthers) {
    KeptReplies replies{
        {stored_form_of(row_of(reply_to(1, noon + 1ms))), stored_form_of(row_of(reply_to(2, noon)))}, false};
    EXPECT_THAT(replies.add(reply_to(3, noon, KeptReplies::recent_bytes_max + 1)),
                testing::ElementsAre(reply_to(2).name, reply_to(1).name));
}

/// An entity's KeptReplies beside the rows of its store, with commits that take time.
class ReplyKeeper {
public:
    /// As an ask would, together with one that waits behind it.
    const KeptReply* look_up(const std::string& name, const std::string& next, WallTime now) {
        if (replies_.knows(name)) return replies_.find(name, now);
        replies_.forget_lookup();
        std::vector<std::string> names{name};
        if (next != name && !replies_.knows(next)) names.push_back(next);
        std::vector<StoredReminder> found;
        for (const std::string& one : names)
            if (archive_.contains(one)) found.push_back(archive_.at(one));
        replies_.take_lookup(names, std::move(found));
        return replies_.find(name, now);
    }
    void keep(const KeptReply& reply) {
        open_.rows.push_back(stored_form_of(row_of(reply)));
        replies_.forget_expired(reply.kept_at);
        for (std::string& name : replies_.add(reply)) open_.archived.push_back(std::move(name));
    }
    /// Ends the commit that is under way, and begins the next.
    void commit() {
        for (const StoredReminder& row : writing_.rows) recent_.insert_or_assign(row.name, row);
        for (const std::string& name : writing_.archived)
            if (auto row = recent_.extract(name)) archive_.insert_or_assign(name, std::move(row.mapped()));
        replies_.note_archived(writing_.archived);
        writing_ = std::exchange(open_, {});
    }
    void restart() {
        commit();
        commit();
        std::vector<StoredReminder> rows;
        for (const auto& [name, row] : recent_) rows.push_back(row);
        replies_ = KeptReplies{std::move(rows), !archive_.empty()};
    }

private:
    struct Commit {
        std::vector<StoredReminder> rows;
        std::vector<std::string> archived;
    };
    KeptReplies replies_{{}, false};
    std::map<std::string, StoredReminder> recent_;
    std::map<std::string, StoredReminder> archive_;
    Commit open_;
    Commit writing_;
};

TEST(KeptReplies, EachIsFoundUntilItExpiresAcrossCommitsLookupsAndStarts) {
    for (std::uint64_t seed = 0; seed < 8; ++seed) {
        sim::Random random{seed};
        ReplyKeeper keeper;
        std::map<std::string, WallTime> expiries;
        WallTime now = noon;
        std::uint64_t next = 0;
        for (int step = 0; step < 200; ++step) {
            now = now + std::chrono::minutes{random.below(4)};
            const std::uint64_t request = std::exchange(next, random.below(30));
            const std::string name = reply_to(request).name;
            const KeptReply* const found = keeper.look_up(name, reply_to(next).name, now);
            ASSERT_EQ(found != nullptr, expiries[name] > now) << "seed " << seed << ", step " << step;
            if (!found) {
                keeper.keep(reply_to(request, now, random.below(KeptReplies::recent_bytes_max / 4)));
                expiries[name] = now + 1h;
            }
            if (random.chance(1, 3)) keeper.commit();
            if (random.chance(1, 50)) keeper.restart();
        }
    }
}

TEST(KeptReplies, ExpireTogetherAtMostAMinuteAfterTheirTime) {
    sim::Random random{1};
    for (int draw = 0; draw < 1000; ++draw) {
        const std::chrono::milliseconds kept_for{random.between(1000, 200'000)};
        const WallTime now{noon.ms + random.between(0, 1'000'000)};
        const WallTime expiry = expiry_of_reply(now, kept_for);
        ASSERT_GE(expiry, now + kept_for);
        ASSERT_LE(expiry, now + kept_for + std::min<std::chrono::milliseconds>(kept_for, 1min));
    }
    EXPECT_EQ(expiry_of_reply(noon + 1s, 1h), expiry_of_reply(noon + 59s, 1h));
}

} // namespace
} // namespace muster::sharding
