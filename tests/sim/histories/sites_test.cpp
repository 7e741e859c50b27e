// SPDX-License-Identifier: Apache-2.0
// The first decree of a data center is a bootstrap, which waits for all machines or for an operator
// (protocol.md §15.12).
#include "expectations.hpp"

namespace muster::histories {
namespace {

using namespace std::chrono_literals;

/// Whether `muster why` on the machine has the cause, and the command that ends the wait.
testing::AssertionResult explains_site_wait(sim::World& world, std::size_t machine, std::string_view cause) {
    const auto report = std::make_shared<std::optional<ConvergenceReport>>();
    world[machine].daemon().not_converged_report(
        [report](ConvergenceReport made) { *report = std::move(made); });
    world.run_until([&] { return report->has_value(); }, 1s);
    for (const std::string& sentence : report->value().leader_waits_for)
        if (contains(sentence, cause) && contains(sentence, "muster bootstrap"))
            return testing::AssertionSuccess();
    return testing::AssertionFailure() << report->value().to_string();
}

/// Nodes 3 and 4 begin a data center, and machine 2 is off.
constexpr std::string_view site_beside_a_repair = "0:off:2 10:start:3,4";

TEST(SiteStart, NoShardRunsTwiceWhenASiteRestartsWhileTheOtherIsCutOff) {
    EXPECT_TRUE(
        holds(never_splits,
              "MEMBERS=0-5 EAST=3-5 0:leave:0:3 1.5:cut:3-5:20 12:leave:1:10 16:leave:2:6 21:cut:0:120"));
}

TEST(SiteStart, ANewSiteNeedsNoOperatorWhileAllMachinesRun) {
    EXPECT_TRUE(holds(stops_nobody, "EAST=3,4 EXPECT=5 0:start:3,4"));
    EXPECT_TRUE(holds(stops_nobody, "EAST=3,4 DISCOVERY=2 0:start:3,4"));
}

TEST(SiteStart, ASiteThatLosesItsQuorumReturnsWhileAllMachinesRun) {
    EXPECT_TRUE(holds(never_splits, "MEMBERS=0-4 EAST=3,4 0:crash:0,1:2"));
}

TEST(SiteStart, ASiteThatLosesItsQuorumWaitsForAMachineOfTheOtherSite) {
    Player player{setup_of("MEMBERS=0-5 EAST=3-5")};
    apply_all(player, "0:off:5:70 10:crash:0,1:2");
    player.advance_to(20s);
    EXPECT_FALSE(is_any_up_before(player, 65s, {0, 1, 2}));
    EXPECT_TRUE(explains_site_wait(player.world(), 0, "5 of 6 voters are here"));
    EXPECT_TRUE(satisfies(never_splits, player.finish()));
}

TEST(SiteStart, ANewSiteWaitsForBootstrapExpectVotersAndSaysSoOnEachJoiner) {
    Player player{setup_of("EAST=3,4 EXPECT=5")};
    apply_all(player, site_beside_a_repair);
    EXPECT_FALSE(is_any_up_before(player, 60s, {3, 4}));
    for (const std::size_t joiner : {3U, 4U})
        EXPECT_TRUE(explains_site_wait(player.world(), joiner, "4 of 5 voters are here"));

    apply_all(player, "61:start:2");
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

TEST(SiteStart, ANewSiteWaitsForEveryListedNodeUnderExpectAll) {
    Player player{setup_of("EAST=3,4 DISCOVERY=2")};
    apply_all(player, site_beside_a_repair);
    EXPECT_FALSE(is_any_up_before(player, 60s, {3, 4}));
    EXPECT_TRUE(explains_site_wait(player.world(), 3, "4 of 5 listed nodes are here"));

    apply_all(player, "61:start:2");
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

TEST(SiteStart, ANewSiteWaitsForAnOperatorUnderNoBootstrap) {
    const auto configure = [](std::size_t machine, RemoteAdapterConfig& config) {
        if (machine >= 3) forbid_bootstrap(config);
    };
    Player player{setup_of("EAST=3,4"), {.configure = configure}};
    apply_all(player, "0:start:3,4");
    EXPECT_FALSE(is_any_up_before(player, 50s, {3, 4}));
    EXPECT_TRUE(explains_site_wait(player.world(), 3, "no-bootstrap"));

    EXPECT_TRUE(force_bootstrap(player.world(), 3).value().is_formed);
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

TEST(SiteStart, AJoinerThatDoesNotLeadReleasesTheSiteOnceTheMissingNodeIsConfirmedOff) {
    Player player{setup_of("EAST=3,4 EXPECT=5")};
    sim::World& world = player.world();
    apply_all(player, site_beside_a_repair);
    player.advance_to(20s);
    ASSERT_EQ(world[4].snapshot().leader, world[3].identity);

    const ForcedBootstrap unconfirmed = force_bootstrap(world, 4).value();
    EXPECT_FALSE(unconfirmed.is_formed);
    ASSERT_EQ(unconfirmed.silent.size(), 1U);
    EXPECT_EQ(unconfirmed.silent.front().node, world[2].address);
    EXPECT_FALSE(is_any_up_before(player, 30s, {3, 4}));

    EXPECT_TRUE(force_bootstrap(world, 4, {2}).value().is_formed);
    EXPECT_TRUE(are_all_up_before(player, 35s, {3, 4}));
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

} // namespace
} // namespace muster::histories
