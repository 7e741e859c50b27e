// SPDX-License-Identifier: Apache-2.0
// A majority with folders forms a cluster by its notes of the electors, and never a second one (protocol.md
// §5.15).
#include "expectations.hpp"
#include "families.hpp"

namespace muster::histories {
namespace {

using namespace std::chrono_literals;

/// All machines lose power, and only `returning` start again.
void expect_cluster_by_notes(std::string_view settings, const Machines& returning, Millis outage = 5s) {
    const ClusterSetup setup = setup_of(settings);
    SCOPED_TRACE(settings);
    Player player{setup};
    player.apply({0s, Kind::Off, setup.members});
    player.apply({outage, Kind::Start, returning});
    EXPECT_FALSE(is_any_up_before(player, outage + 40s, returning));
    EXPECT_TRUE(are_all_up_before(player, outage + 50s, returning));

    const Outcome outcome = player.finish();
    EXPECT_TRUE(satisfies(never_splits, outcome));
    EXPECT_TRUE(has_logged(outcome, "cluster.bootstrap.by_notes"));
}

TEST(Notes, TwoOfThreeFormAClusterFortySecondsAfterAPowerCut) {
    expect_cluster_by_notes("FOLDERS=0-2", {0, 1});
    expect_cluster_by_notes("FOLDERS=0-2", {1, 2});
}

TEST(Notes, ThreeOfFiveFormAClusterFortySecondsAfterAPowerCut) {
    expect_cluster_by_notes("MEMBERS=0-4 FOLDERS=0-4", {1, 2, 4});
}

TEST(Notes, CountNodesThatAreNoSeeds) {
    expect_cluster_by_notes("MEMBERS=0-4 SEEDS=0-2 FOLDERS=0-4", {0, 1, 2});
    expect_cluster_by_notes("MEMBERS=0-4 SEEDS=0-2 FOLDERS=0-4", {2, 3, 4});
}

TEST(Notes, FormAClusterWithDiscovery) {
    expect_cluster_by_notes("DISCOVERY=1 FOLDERS=0-2", {1, 2});
    expect_cluster_by_notes("DISCOVERY=2 MEMBERS=0-4 FOLDERS=0-4", {0, 3, 4});
}

TEST(Notes, NeedFoldersOnlyOnAMajority) { expect_cluster_by_notes("MEMBERS=0-4 FOLDERS=2-4", {0, 2, 3, 4}); }

TEST(Notes, StillCountAfterAWeek) { expect_cluster_by_notes("FOLDERS=0-2", {0, 2}, std::chrono::weeks{1}); }

TEST(Notes, StillCountAtNewAddresses) {
    std::uint16_t port = 2551;
    const auto configure = [&](std::size_t, RemoteAdapterConfig& config) {
        config.transport.listen_port = port;
        for (Address& seed : config.daemon.cluster.seed_nodes) seed.port = port;
    };
    Player player{setup_of("FOLDERS=0-2"), {.configure = configure}};
    port = 2552;
    apply_all(player, "0:off:0-2 5:start:1,2");
    EXPECT_TRUE(satisfies(never_splits, player.finish()));
    EXPECT_EQ(player.world()[1].snapshot().self().address().port, port);
}

TEST(Notes, BringBackAQuorumOfFourThatCrashesWhileTheFifthMachineIsOff) {
    EXPECT_TRUE(holds(never_splits, "MEMBERS=0-4 FOLDERS=0-4 LEASE=0 0:off:4 30:crash:1-3:2"));
}

TEST(Notes, OfAMinorityFormNoCluster) {
    EXPECT_TRUE(holds(waits_for_an_operator, "MEMBERS=0-3 FOLDERS=0-3 LEASE=0 0:off:0-3 5:start:0,1"));
    EXPECT_TRUE(holds(waits_for_an_operator, "FOLDERS=0,2 LEASE=0 0:off:0-2 5:start:0,1"));
}

TEST(Notes, DoNotDelayARestartOfAllMachines) {
    for (const std::string history :
         {"0:off:0-2:5", "0:leave:0-2:5", "MEMBERS=0-4 SEEDS=0-2 0:off:0-4:5", "DISCOVERY=2 0:off:0-2:5",
          "0:crash:0,2:5 0:crash:1:5.2", "0:crash:0,2:5 0:crash:1:7"}) {
        const Outcome without = play(parse_history(history));
        const Outcome with = play(parse_history("FOLDERS=0-4 " + history));
        ASSERT_TRUE(satisfies(never_splits, without));
        ASSERT_TRUE(satisfies(never_splits, with));
        EXPECT_LE(*with.serves_after, *without.serves_after + 1s) << history << '\n' << with.log;
    }
}

TEST(Notes, FormNoClusterBesideALoneSurvivorAndNameIt) {
    Player player{setup_of("FOLDERS=0-2")};
    sim::World& world = player.world();
    apply_all(player, "0:leave:0:12 5:leave:1:7 10:cut:2:70");
    EXPECT_FALSE(is_any_up_before(player, 75s, {0, 1}));

    for (const std::size_t machine : {0U, 1U}) {
        const JoinWait wait = world[machine].daemon().join_wait().value();
        EXPECT_TRUE(contains(wait.reason, std::to_string(world[2].identity->uid().value))) << wait.reason;
        ASSERT_EQ(wait.nodes.size(), 1U);
        EXPECT_EQ(wait.nodes.front().node, world[2].address);
    }
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

TEST(Notes, ThatSufficeAskNothingOfTheOperator) {
    Player player{setup_of("FOLDERS=0-2")};
    apply_all(player, "0:off:0-2 5:start:0,1");
    player.advance_to(25s);
    for (const std::size_t machine : {0U, 1U}) {
        const JoinWait wait = player.world()[machine].daemon().join_wait().value();
        EXPECT_TRUE(contains(wait.reason, "waited for 40 s")) << wait.reason;
        EXPECT_EQ(wait.advice, "");
    }
}

TEST(Notes, FormAClusterOnlyAfterACutOffMemberHasStopped) {
    EXPECT_TRUE(holds(never_splits, "FOLDERS=0-2 0:cut:0:60 0:crash:1,2:0.1"));
}

TEST(Notes, AFrozenMemberThatWakesYieldsToTheClusterThatTheyHaveFormed) {
    for (const std::string_view events : {"0:pause:2:60 0:off:0,1:2", "0:pause:0:60 0:off:1,2:2"}) {
        Player player{setup_of("FOLDERS=0-2")};
        apply_all(player, events);
        EXPECT_TRUE(are_all_up_before(player, 55s, {0, 1, 2}));

        const Outcome outcome = player.finish();
        EXPECT_TRUE(satisfies(is_safe, outcome));
        EXPECT_EQ(outcome.unordered_stops, 1U) << outcome.log;
        for (const std::size_t machine : {0U, 1U, 2U}) EXPECT_EQ(player.world()[machine].lives, 2U);
    }
}

TEST(Notes, AreUsedOnce) {
    Player player{setup_of("FOLDERS=0-2")};
    sim::World& world = player.world();
    world.partition({2});
    apply_all(player, "0:off:0-2:2");
    ASSERT_TRUE(world.run_until([&] { return world[0].running() && world[0].snapshot().joined; }, 50s));

    // Node 1 has helped node 0 to a cluster, and has not joined it. Node 2 still has its note.
    player.apply({player.now(), Kind::Off, {1}, 1s});
    player.apply({player.now(), Kind::Cut, {0}, 65s});
    world.rejoin({2});
    EXPECT_FALSE(world.has_note(1));
    EXPECT_TRUE(world.has_note(2));
    EXPECT_FALSE(is_any_up_before(player, player.now() + 60s, {1, 2}));
    EXPECT_TRUE(satisfies(never_splits, player.finish()));
}

TEST(Notes, GiveNoSecondClusterInRandomHistoriesWithDiskFaults) {
    for (const History& history : draw_histories(8, {.has_folders = true}))
        EXPECT_TRUE(holds(is_safe, history));
}

} // namespace
} // namespace muster::histories
