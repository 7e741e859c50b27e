// SPDX-License-Identifier: Apache-2.0
// What a wiped, full, read-only or hung disk does to a node with a folder (protocol.md §5.15).
#include "expectations.hpp"

namespace muster::histories {
namespace {

using namespace std::chrono_literals;

TEST(WipedDisk, CountsAsAnAbsentMachine) {
    Player player{setup_of("FOLDERS=0-2")};
    apply_all(player, "0:off:0-2 1:wipe:1 5:start:0,1");
    EXPECT_FALSE(is_any_up_before(player, 70s, {0, 1}));
    apply_all(player, "70:start:2");
    EXPECT_TRUE(are_all_up_before(player, 80s, {0, 1, 2}));
    EXPECT_TRUE(satisfies(never_splits, player.finish()));
}

TEST(WipedDisk, JoinsTheClusterThatTheNotesOfAMajorityForm) {
    EXPECT_TRUE(holds(never_splits, "MEMBERS=0-4 FOLDERS=0-4 0:off:0-4 1:wipe:0 5:start:0-3"));
}

TEST(FullDisk, MakesTheNodeEraseItsNoteAndVoteWithoutOne) {
    Player player{setup_of("FOLDERS=0-2")};
    sim::World& world = player.world();
    ASSERT_TRUE(world.has_note(1));
    // The removal needs the vote of node 1.
    apply_all(player, "0:full:1:30 1:crash:2:2");
    player.advance_to(15s);
    EXPECT_TRUE(world.agreed()) << world.disagreement();
    EXPECT_FALSE(world.has_note(1));
    EXPECT_EQ(world[1].log->count("cluster.note.failed"), 1U);

    player.advance_to(45s);
    EXPECT_TRUE(world.has_note(1));
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

TEST(FullDisk, OnAllMachinesDoesNotKeepThemFromRestarting) {
    EXPECT_TRUE(holds(never_splits, "FOLDERS=0-2 0:full:0-2 1:off:0-2:2"));
}

/// The parameter is a fault under which a node can neither write nor erase its note.
class StuckDisk : public testing::TestWithParam<Kind> {
protected:
    /// The join of node 3 needs a decree, which the others choose `decision` later.
    void expect_restart_after_join(std::size_t machine, Millis decision) {
        player_.apply({10s, GetParam(), {machine}});
        apply_all(player_, "40:start:3");
        const Millis chosen = 40s + decision;

        const std::shared_ptr<MemoryLogSink> log = world_[machine].log;
        player_.advance_to(chosen + 19s);
        EXPECT_TRUE(is_up(world_, machine) && world_[machine].lives == 1);
        EXPECT_NE(log->count("cluster.note.failed"), 0U);
        player_.advance_to(chosen + 25s);
        EXPECT_EQ(log->count("cluster.note.gave_up"), 1U);

        const Outcome outcome = player_.finish();
        EXPECT_TRUE(satisfies(never_ends, outcome));
        EXPECT_EQ(outcome.unordered_stops, 1U) << outcome.log;
    }

    Player player_{setup_of("FOLDERS=0-3")};
    sim::World& world_ = player_.world();
};
INSTANTIATE_TEST_SUITE_P(, StuckDisk, testing::Values(Kind::ReadOnly, Kind::Hang), [](const auto& test) {
    return std::string{test.param == Kind::Hang ? "Hung" : "ReadOnly"};
});

TEST_P(StuckDisk, StopsItsNodeOnlyStableAfterADecreeWasChosenWithoutIt) { expect_restart_after_join(1, 0s); }

TEST_P(StuckDisk, OfTheLeaderHoldsUpNoDecree) { expect_restart_after_join(0, 0s); }

TEST_P(StuckDisk, OfThePartnerHoldsUpTheChairForStableAfter) {
    apply_all(player_, "0:leave:2");
    expect_restart_after_join(1, 20s);
}

TEST_P(StuckDisk, OfTheChairStopsNobodyBecauseNoDecreeIsChosenWithoutIt) {
    apply_all(player_, "0:leave:2");
    player_.apply({10s, GetParam(), {0}, 60s});
    apply_all(player_, "11:start:3");
    player_.advance_to(69s);
    EXPECT_NE(world_[0].log->count("cluster.note.failed"), 0U);
    EXPECT_TRUE(satisfies(stops_nobody, player_.finish()));
}

TEST_P(StuckDisk, DoesNotKeepAClusterWithoutNotesFromForming) {
    apply_all(player_, "1:off:0-2");
    player_.advance_to(2s);
    for (const std::size_t machine : {0U, 1U, 2U}) world_.wipe_disk(machine);
    world_.set_disk(1, GetParam() == Kind::Hang ? sim::DiskState::Hung : sim::DiskState::ReadOnly);
    apply_all(player_, "5:start:0-2");
    player_.advance_to(40s);
    EXPECT_EQ(world_.running().size(), 3U);
    EXPECT_TRUE(world_.agreed()) << world_.disagreement();
}

TEST_P(StuckDisk, FromTheStartHoldsUpNoVote) {
    player_.apply({0s, GetParam(), {3}});
    // The removal of node 1 needs the vote of node 3.
    apply_all(player_, "0:start:3 5:leave:2 15:crash:1");
    player_.advance_to(25s);
    EXPECT_TRUE(world_.agreed()) << world_.disagreement();
    player_.advance_to(50s);
    EXPECT_TRUE(satisfies(stops_nobody, player_.finish()));
}

TEST_P(StuckDisk, KeepsItsNodeOutOfABootstrapAndTheNodeSaysSo) {
    player_.apply({0s, GetParam(), {1}, 70s});
    apply_all(player_, "1:off:0-2 5:start:0,1");
    EXPECT_FALSE(is_any_up_before(player_, 25s, {0, 1}));
    const JoinWait wait = world_[1].daemon().join_wait().value();
    EXPECT_TRUE(contains(wait.reason, "cannot read or erase its note")) << wait.reason;
    EXPECT_FALSE(is_any_up_before(player_, 65s, {0, 1}));
    EXPECT_TRUE(satisfies(never_splits, player_.finish()));
}

TEST_P(StuckDisk, DoesNotKeepTheOtherNodesFromReturningAfterAPowerCut) {
    player_.apply({0s, GetParam(), {1}});
    apply_all(player_, "1:off:0-2:5");
    EXPECT_TRUE(satisfies(never_splits, player_.finish()));
}

TEST(StallOfAllDisks, StopsNobodyBesideACrash) {
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:hang:0-2:10 0.5:crash:0:2"));
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:hang:0-2:10 0.5:crash:2"));
}

TEST(StallOfAllDisks, StopsNobodyBesideACrashOfOneOfTwoElectors) {
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:leave:2 10:hang:0-2:10 10.5:crash:0:2"));
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:leave:2 10:hang:0-2:10 10.5:crash:1:2"));
}

TEST(StallOfAllDisks, StopsNobodyBesideAJoin) {
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-3 0:hang:0-3:10 0.5:start:3"));
}

TEST(StallOfAllDisks, StopsNobodyBesideALeave) {
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:hang:0-2:10 0.5:leave:0:2"));
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:hang:0-2:10 0.5:leave:2:2"));
}

TEST(SlowDisks, StopNobodyInARollingRestart) {
    EXPECT_TRUE(holds(stops_nobody, "FOLDERS=0-2 0:slow:0-2 1:leave:0:2 16:leave:1:2 31:leave:2:2"));
}

} // namespace
} // namespace muster::histories
