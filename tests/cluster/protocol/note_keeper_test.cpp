// SPDX-License-Identifier: Apache-2.0
/// What a node notes, and what waits for its disk (protocol.md §5.15).
#include "cluster/protocol/note_keeper.hpp"

#include "../sbr_support.hpp"
#include <gtest/gtest.h>

namespace muster::test::note_keepers {
namespace {

using namespace std::chrono_literals;
using Job = NoteKeeper::Job;

constexpr ClusterId noted_cluster{5, 9};

UniqueAddress process(std::int64_t uid) { return {node("n" + std::to_string(uid)).address(), Uid{uid}}; }

std::vector<Uid> uids(std::initializer_list<std::int64_t> values) {
    std::vector<Uid> all;
    for (const std::int64_t value : values) all.push_back(Uid{value});
    return all;
}

SbrElectoratePtr version_of(std::uint64_t version, std::initializer_list<std::int64_t> electors) {
    SbrElectorate electorate{{version}, true};
    for (const std::int64_t uid : electors) electorate.entries.push_back({process(uid)});
    return std::make_shared<const SbrElectorate>(std::move(electorate));
}

SbrDecree adding(std::int64_t uid) { return {process(1), true, {{process(uid)}}}; }

bool permit(const std::vector<ElectorNote>& notes, std::size_t machines) {
    std::vector<const ElectorNote*> all;
    all.reserve(notes.size());
    for (const ElectorNote& note : notes) all.push_back(&note);
    return count_notes(all).permits_bootstrap(machines);
}

TEST(Notes, PermitABootstrapIfTheyOwnMostOfEachNewestSet) {
    const ElectorNote first{noted_cluster, 4, {uids({1, 2, 3})}, uids({1})};
    const ElectorNote second{noted_cluster, 4, {uids({1, 2, 3})}, uids({2})};
    EXPECT_TRUE(permit({first, second}, 3));
    EXPECT_FALSE(permit({first}, 1));
    EXPECT_FALSE(permit({first, second}, 4)) << "the other two machines may have formed a cluster";
    EXPECT_FALSE(permit({first, {{6, 9}, 4, second.sets, second.own}}, 3));
    EXPECT_FALSE(permit({first, {noted_cluster, 4, {uids({1, 2, 3}), uids({2, 3})}, uids({2})}}, 3));
    EXPECT_FALSE(permit({first, {noted_cluster, 5, {uids({2, 3})}, uids({2})}}, 3)) << "a tie does not count";
    EXPECT_TRUE(permit({{noted_cluster, 3, {uids({1, 3})}, uids({1})}, second}, 3));
}

/// The keeper of the process with the uid 1.
class Keeper : public ::testing::Test {
protected:
    void read(const std::optional<ElectorNote>& found) {
        disk_ = found;
        ASSERT_EQ(keeper_.next_job(now_, out_), Job::Read);
        keeper_.on_read(found, now_, out_);
    }
    void join(std::uint64_t version) {
        keeper_.on_member(Uid{1}, noted_cluster);
        keeper_.on_version(version_of(version, {1, 2, 3}));
    }
    /// Carries out the jobs that are due.
    void work(bool can_write = true, bool can_erase = true) {
        for (Job job = keeper_.next_job(now_, out_); job != Job::None; job = keeper_.next_job(now_, out_)) {
            const bool succeeds = job == Job::Write ? can_write : can_erase;
            if (succeeds) disk_ = job == Job::Write ? std::optional{keeper_.written()} : std::nullopt;
            keeper_.on_stored(succeeds ? result<void>{} : Error{Errc::closed, "disk", "it fails", {}}, now_,
                              out_);
        }
    }
    void become_noted_elector() {
        read(std::nullopt);
        join(4);
        work();
    }

    NoteKeeper keeper_{{.wait = 40s, .patience = 20s}};
    std::optional<ElectorNote> disk_;
    Instant now_{};
    Effects out_;
};

TEST_F(Keeper, ADecreeWaitsUntilTheNoteHasItsElectors) {
    become_noted_elector();
    EXPECT_FALSE(keeper_.may_accept(adding(4)));
    ASSERT_EQ(keeper_.next_job(now_, out_), Job::Write);
    EXPECT_FALSE(keeper_.may_accept(adding(4)));
    keeper_.on_stored({}, now_, out_);
    EXPECT_TRUE(keeper_.may_accept(adding(4)));
    EXPECT_EQ(keeper_.written(),
              (ElectorNote{noted_cluster, 4, {uids({1, 2, 3}), uids({1, 2, 3, 4})}, uids({1})}));
}

TEST_F(Keeper, AFirstWriteThatHangsHoldsUpNothingAndOwnsNoRunningUid) {
    read(std::nullopt);
    join(4);
    ASSERT_EQ(keeper_.next_job(now_, out_), Job::Write);
    EXPECT_TRUE(keeper_.written().own.empty());
    EXPECT_TRUE(keeper_.may_accept(adding(4)));
    keeper_.on_stored({}, now_, out_);
    work();
    EXPECT_EQ(disk_, (ElectorNote{noted_cluster, 4, {uids({1, 2, 3}), uids({1, 2, 3, 4})}, uids({1})}));
}

TEST_F(Keeper, AFullDiskLosesItsNoteAndGetsItBackWithWhatWasAcceptedMeanwhile) {
    become_noted_elector();
    EXPECT_FALSE(keeper_.may_accept(adding(4)));
    work(false);
    EXPECT_FALSE(disk_.has_value());
    EXPECT_TRUE(keeper_.may_accept(adding(5)));
    now_ += 10s;
    work();
    EXPECT_EQ(disk_.value_or(ElectorNote{}).sets.size(), 3U);
}

TEST_F(Keeper, AReadOnlyDiskDefeatsTheNodeOnlyOnceADecreeWasChosenWithoutIt) {
    become_noted_elector();
    EXPECT_FALSE(keeper_.may_accept(adding(4)));
    work(false, false);
    EXPECT_FALSE(keeper_.may_accept(adding(4)));
    EXPECT_FALSE(keeper_.take_defeat(now_));
    EXPECT_FALSE(keeper_.take_defeat(now_ += 1h));

    keeper_.on_version(version_of(5, {1, 2, 3, 4}));
    EXPECT_FALSE(keeper_.take_defeat(now_));
    EXPECT_FALSE(keeper_.take_defeat(now_ + 19s));
    EXPECT_TRUE(keeper_.take_defeat(now_ + 20s));
}

TEST_F(Keeper, ADiskThatCatchesUpDefeatsNobody) {
    become_noted_elector();
    EXPECT_FALSE(keeper_.may_accept(adding(4)));
    keeper_.on_version(version_of(5, {1, 2, 3, 4}));
    EXPECT_FALSE(keeper_.take_defeat(now_));
    work();
    EXPECT_FALSE(keeper_.take_defeat(now_ + 1h));
}

TEST_F(Keeper, ANoteNeverGoesBackAndKeepsTheUidsOfItsPredecessors) {
    const ElectorNote found{noted_cluster, 6, {uids({2, 3, 7})}, uids({7})};
    read(found);
    keeper_.on_member(Uid{1}, noted_cluster);
    keeper_.on_version(version_of(5, {2, 3}));
    work();
    EXPECT_EQ(disk_, found);
    keeper_.on_version(version_of(7, {1, 2, 7}));
    work();
    EXPECT_EQ(disk_, (ElectorNote{noted_cluster, 7, {uids({1, 2, 7})}, uids({1, 7})}));
}

TEST_F(Keeper, AVersionWithoutElectorsIsNotNoted) {
    become_noted_elector();
    keeper_.on_version(version_of(5, {}));
    work();
    EXPECT_EQ(disk_.value_or(ElectorNote{}).version, 4U);
}

TEST_F(Keeper, ASuspensionWaitsUntilTheNoteIsErased) {
    become_noted_elector();
    const SbrDecree suspension{.author = process(1), .is_in_force = false};
    EXPECT_FALSE(keeper_.may_accept(suspension));
    work();
    EXPECT_FALSE(disk_.has_value());
    EXPECT_TRUE(keeper_.may_accept(suspension));
}

TEST_F(Keeper, ANodeWithANoteCountsForABootstrapOnlyOnceItsDiskHasTakenAWrite) {
    const ElectorNote found{noted_cluster, 6, {uids({2, 3, 7})}, uids({7})};
    read(found);
    EXPECT_FALSE(keeper_.can_bootstrap());
    work(false, false);
    EXPECT_FALSE(keeper_.can_bootstrap());
    now_ += 10s;
    work();
    EXPECT_TRUE(keeper_.can_bootstrap());
    EXPECT_EQ(disk_, found);
}

TEST_F(Keeper, ANoteThatWasNotReadInTimeCountsAsNoneAndIsErasedWhenTheDiskAllows) {
    disk_ = ElectorNote{noted_cluster, 6, {uids({2, 3, 7})}, uids({7})};
    ASSERT_EQ(keeper_.next_job(now_, out_), Job::Read);
    now_ += 29s;
    work();
    EXPECT_FALSE(keeper_.can_bootstrap());
    now_ += 1s;
    work();
    EXPECT_TRUE(keeper_.can_bootstrap());
    EXPECT_TRUE(keeper_.holds_back_bootstrap()) << "until the others are there";
    keeper_.discard();
    EXPECT_FALSE(keeper_.holds_back_bootstrap());
    keeper_.on_read(disk_, now_, out_);
    work(false, false);
    EXPECT_FALSE(keeper_.holds_back_bootstrap());
    now_ += 1s;
    work();
    EXPECT_FALSE(disk_.has_value());
}

TEST_F(Keeper, ANoteIsErasedBeforeItIsHandedOverAndGoesToOneProposer) {
    EXPECT_TRUE(keeper_.holds_back_bootstrap()) << "it has not looked yet";
    read(ElectorNote{noted_cluster, 6, {uids({2, 3, 7})}, uids({7})});
    EXPECT_FALSE(keeper_.hand_over(process(2)));
    work(false, false);
    EXPECT_FALSE(keeper_.hand_over(process(2)));
    EXPECT_TRUE(keeper_.is_stuck());
    now_ += 1s;
    work();
    EXPECT_TRUE(keeper_.hand_over(process(2)));
    EXPECT_FALSE(disk_.has_value());
    EXPECT_NE(keeper_.note_for(process(2)), nullptr);
    EXPECT_EQ(keeper_.note_for(process(3)), nullptr);

    EXPECT_TRUE(keeper_.hand_over(process(3)));
    EXPECT_EQ(keeper_.note_for(process(2)), nullptr);
    EXPECT_EQ(keeper_.note_for(process(3)), nullptr);
}

} // namespace
} // namespace muster::test::note_keepers
