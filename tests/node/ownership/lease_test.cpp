// SPDX-License-Identifier: Apache-2.0
/// The ownership lease on whole nodes, in virtual time.
#include "../../support/short_times.hpp"
#include <algorithm>
#include <cstdlib>
#include <gtest/gtest.h>
#include <muster/node/ownership_lease.hpp>
#include <muster/sim/world.hpp>
#include <set>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

/// A cluster whose nodes hold leases. It fails the test if a lease is valid after its takeover.
class LeaseCluster {
public:
    using Configure = std::function<void(std::size_t, RemoteAdapterConfig&)>;
    struct Lease {
        std::size_t node;
        UniqueAddress identity;
        OwnershipLease lease;
        std::vector<bool> changes{};
        Registration observer{};
        bool is_taken_over = false;
    };

    explicit LeaseCluster(std::size_t nodes, Configure configure = {}, std::uint64_t seed = 1)
        : world({.seed = seed,
                 .nodes = nodes,
                 .configure = std::move(configure),
                 .log_level = LogLevel::Info,
                 .check = false}) {
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    }
    void hold(const Nodes& nodes) {
        for (const std::size_t node : nodes) {
            ClusterDaemonHandle& daemon = world[node].daemon();
            auto& added = *leases_.emplace_back(
                std::make_unique<Lease>(Lease{node, daemon.unique_address(), OwnershipLease{daemon}}));
            added.observer = added.lease.on_change([&added](bool valid) { added.changes.push_back(valid); });
        }
        EXPECT_TRUE(run_until([&] { return are_valid(nodes); }, 100ms));
    }
    /// Also outlasts every lease from before the last join.
    void hold_all() {
        hold(world.running());
        run_for(7s);
    }
    Lease& operator[](std::size_t node) {
        return **std::find_if(leases_.rbegin(), leases_.rend(), [&](auto& one) { return one->node == node; });
    }
    bool are_valid(const Nodes& nodes) {
        return std::ranges::all_of(nodes, [&](std::size_t node) { return (*this)[node].lease.is_valid(); });
    }
    bool run_until(const std::function<bool()>& done, Duration limit = 60s) {
        return world.run_until(
            [&] {
                for (const auto& one : leases_)
                    if (one->is_taken_over && one->lease.is_valid()) {
                        ADD_FAILURE() << "node " << one->node << " has a lease after its takeover";
                        one->is_taken_over = false;
                    }
                return done();
            },
            limit);
    }
    void run_for(Duration duration) {
        run_until([] { return false; }, duration);
    }
    bool stay_valid(const Nodes& nodes, Duration duration) {
        return !run_until([&] { return !are_valid(nodes); }, duration);
    }
    bool run_until_removed(std::size_t at, std::size_t node) {
        const UniqueAddress gone = *world[node].identity;
        return run_until([&] { return !world[at].snapshot().state->latest().has_member(gone); });
    }
    /// Starts a takeover at a node, whose epoch is added to `epochs`.
    void start_takeover(std::size_t at, OwnershipLease::Epoch floor = 0) {
        const auto done = [this, at](OwnershipLease::Epoch epoch) {
            epochs.push_back(epoch);
            const auto state = world[at].snapshot().state;
            for (const auto& one : leases_)
                one->is_taken_over = one->is_taken_over || !state->latest().has_member(one->identity);
        };
        (*this)[at].lease.take_over(floor, done).detach();
    }
    /// How long it takes.
    Duration take_over(std::size_t at, OwnershipLease::Epoch floor = 0) {
        const Instant began = world.now();
        const std::size_t before = epochs.size();
        start_takeover(at, floor);
        EXPECT_TRUE(run_until([&] { return epochs.size() > before; }));
        return world.now() - began;
    }
    std::size_t add_holder() {
        const std::size_t node = world.add_node();
        world.start(node);
        EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        hold({node});
        return node;
    }
    std::int64_t total(std::string_view metric) {
        std::int64_t sum = 0;
        for (const std::size_t node : world.running()) sum += world[node].runtime->metrics().value(metric);
        return sum;
    }
    std::int64_t tells_delivered() { return total("transport.tells.delivered"); }

    std::vector<OwnershipLease::Epoch> epochs;

private:
    std::vector<std::unique_ptr<Lease>> leases_; ///< they outlive their nodes

public:
    sim::World world;
};

/// A failed member stays for the whole stable-after, and leases have their full length.
void with_slow_resolver(std::size_t /*node*/, RemoteAdapterConfig& config) {
    config = without_early_verdicts(config);
}

TEST(OwnershipLease, IsGrantedByMembersThatHoldNone) {
    LeaseCluster cluster{5};
    cluster.hold({4});
    EXPECT_TRUE(cluster.stay_valid({4}, 12s));
    EXPECT_EQ(cluster[4].changes, std::vector{true});
    EXPECT_TRUE(cluster.world[0].received->empty()) << "the application sees none of it";
}

TEST(OwnershipLease, CostsNothingUnusedAndFewMessagesPerMemberInUse) {
    constexpr std::int64_t nodes = 20;
    LeaseCluster cluster{nodes};
    cluster.world.leave(nodes - 1);
    cluster.run_for(2s);
    EXPECT_EQ(cluster.tells_delivered(), 0);
    cluster.hold(cluster.world.running());
    const std::int64_t before = cluster.tells_delivered();
    cluster.run_for(2s);
    const std::int64_t per_round = (cluster.tells_delivered() - before) / 5; // a round takes 400 ms
    EXPECT_GT(per_round, nodes);
    EXPECT_LE(per_round, 5 * nodes) << "only the renewals, and one request for contact, are tells";
}

TEST(OwnershipLease, ARenewalTakesTwoSendsWithItsGrantAndAcknowledgement) {
    LeaseCluster cluster{5};
    cluster.run_for(5s);
    const auto sends_in_20s = [&] {
        const std::int64_t before = cluster.total("transport.sends");
        cluster.run_for(20s);
        return cluster.total("transport.sends") - before;
    };
    const std::int64_t idle = sends_in_20s();
    cluster.hold_all();
    const std::int64_t before = cluster.tells_delivered();
    const std::int64_t added = sends_in_20s() - idle;
    const std::int64_t renewals = cluster.tells_delivered() - before;
    EXPECT_GT(renewals, 500);
    EXPECT_LT(added, renewals * 21 / 10);
}

TEST(OwnershipLease, OnlyLapsesInAStallOfTwoSecondsOfAnyNodeOrAll) {
    LeaseCluster cluster{3};
    cluster.hold_all();
    for (const Nodes& stalled : {Nodes{0}, Nodes{1}, Nodes{2}, Nodes{0, 1, 2}}) {
        Nodes others{0, 1, 2};
        for (const std::size_t node : stalled) {
            cluster.world.pause(node, 2s);
            std::erase(others, node);
        }
        EXPECT_TRUE(cluster.stay_valid(others, 1990ms));
        EXPECT_FALSE(cluster.are_valid(stalled));
        EXPECT_FALSE(cluster[stalled.front()].lease.has_expired());
        EXPECT_TRUE(cluster.stay_valid(others, 20ms));
        EXPECT_TRUE(cluster.stay_valid({0, 1, 2}, 4113ms));
    }
    EXPECT_EQ(cluster[2].changes, (std::vector{true, false, true, false, true}));
    EXPECT_EQ(cluster.total("node.ownership.interruptions"), 6);
    EXPECT_EQ(cluster.total("node.ownership.expiries"), 0);
}

TEST(OwnershipLease, LapsesSoonAfterACutAndWarnsOnlyWhenItExpires) {
    LeaseCluster cluster{3, with_slow_resolver};
    cluster.hold_all();
    cluster.world.partition({2});
    cluster.run_for(530ms);
    EXPECT_EQ(cluster[2].changes, (std::vector{true, false}));
    cluster.run_for(3s);
    EXPECT_EQ(cluster.world[2].log->count("node.ownership.expired"), 0U);
    cluster.run_for(1500ms);
    EXPECT_TRUE(cluster[2].lease.has_expired());
    EXPECT_EQ(cluster.world[2].log->count("node.ownership.expired"), 1U);
}

TEST(OwnershipLease, NeedsNoContactOnceItsNodeStopsAndIsThenWaitedForInFull) {
    LeaseCluster cluster{3};
    cluster.hold_all();
    ClusterDaemonHandle& stopping = cluster.world[2].daemon();
    stopping.add_shutdown_task(ShutdownPhase::BeforeServiceUnbind, "slow", [](UniqueFunction<void()>) {});
    const Instant began = cluster.world.now();
    stopping.leave();
    cluster.run_for(10ms);
    cluster.world.partition({2});
    EXPECT_TRUE(cluster.stay_valid({2}, 3s));
    ASSERT_TRUE(cluster.run_until_removed(0, 2));
    cluster.take_over(0);
    EXPECT_GT(cluster.world.now() - began, 4s);
}

TEST(OwnershipLease, NeedsNoContactWithoutAnElectorate) {
    LeaseCluster cluster{3, [](std::size_t, RemoteAdapterConfig& config) { config.daemon.sbr.reset(); }};
    cluster.hold_all();
    cluster.world.partition({2});
    EXPECT_TRUE(cluster.stay_valid({0, 1, 2}, 6s));
}

TEST(OwnershipLease, SurvivesTheDeathOfBothRelaysBeforeItIsDetected) {
    LeaseCluster cluster{5, [](std::size_t, RemoteAdapterConfig& config) {
                             config.daemon.cluster.failure_detector = FailureDetectorSettings::wan();
                             config.daemon.cluster.failure_detector.acceptable_heartbeat_pause = 10s;
                             config.daemon.cluster.failure_detector.alone_after = 12s;
                         }};
    cluster.hold_all();
    cluster.world.power_off(0);
    cluster.world.power_off(1);
    EXPECT_TRUE(cluster.stay_valid({2, 3, 4}, 40s));
}

TEST(OwnershipLease, TakeoversOfManyNodesAtOnceAllComplete) {
    LeaseCluster cluster{5};
    cluster.hold_all();
    // About a round trip apart, so that the claims meet in every order.
    sim::Random random{1};
    for (int attempt = 0; attempt < 100; ++attempt) {
        const std::size_t calls = 3 + random.below(8);
        for (std::size_t call = 0; call < calls; ++call) {
            const std::size_t node = random.below(5);
            cluster.world.after(1us * random.between(0, 400), [&, node] { cluster.start_takeover(node); });
        }
        ASSERT_TRUE(cluster.run_until([&] { return cluster.epochs.size() == calls; }, 1s)) << attempt;
        cluster.epochs.clear();
    }
}

TEST(OwnershipLease, ExpiresWhileTheNodeIsFrozenAndComesBack) {
    LeaseCluster cluster{3, with_slow_resolver};
    cluster.hold_all();
    cluster.world.pause(2, 8s);
    cluster.run_for(5s);
    EXPECT_FALSE(cluster.are_valid({2}));
    EXPECT_TRUE(cluster.run_until([&] { return cluster.are_valid({2}); }, 3100ms));
    cluster.run_for(1s);
    EXPECT_EQ(cluster[2].changes, (std::vector{true, false, true}));
    EXPECT_EQ(cluster.world[2].log->count("node.ownership.expired"), 1U);
}

TEST(OwnershipLease, IsRenewedOnlyOnTheSideThatTheStrategyKeeps) {
    struct Case {
        std::string strategy;
        Nodes kept, lost;
    };
    const std::vector<Case> cases{{"keep-majority", {2, 3, 4}, {0, 1}},
                                  {"static-quorum", {0, 3, 4}, {1, 2}},
                                  {"keep-oldest", {0, 4}, {1, 2, 3}},
                                  {"keep-referee", {4}, {0, 1, 2, 3}},
                                  {"role-weighted-quorum", {3, 4}, {0, 1, 2}}};
    const Address referee = sim::World{{.nodes = 5}}[4].address;
    for (const Case& one : cases) {
        SCOPED_TRACE(one.strategy);
        LeaseCluster cluster{5, [&](std::size_t node, RemoteAdapterConfig& config) {
                                 SbrSettings& sbr = *config.daemon.sbr;
                                 sbr.strategy = one.strategy;
                                 if (one.strategy == "static-quorum") sbr.quorum_size = 3;
                                 if (one.strategy == "keep-referee") sbr.referee = referee;
                                 if (one.strategy == "role-weighted-quorum") sbr.weights = {{"heavy", 3}};
                                 if (node == 4) config.daemon.cluster.roles = {"heavy"};
                             }};
        cluster.hold(cluster.world.running());
        cluster.world.partition(one.kept);
        EXPECT_TRUE(cluster.stay_valid(one.kept, 5100ms));
        for (const std::size_t node : one.lost) EXPECT_FALSE(cluster.are_valid({node})) << node;
        EXPECT_TRUE(cluster.stay_valid(one.kept, 5s));
    }
}

TEST(OwnershipLease, IsNeitherHeldNorRelayedByADryRunInAMinority) {
    LeaseCluster cluster{
        5, [](std::size_t node, RemoteAdapterConfig& config) { config.daemon.sbr->dry_run = node == 0; }};
    cluster.hold_all();
    cluster.world.partition({0, 4}); // node 0 is a relay
    EXPECT_TRUE(cluster.stay_valid({1, 2, 3}, 5100ms));
    EXPECT_FALSE(cluster.are_valid({0}));
    EXPECT_FALSE(cluster.are_valid({4}));

    ASSERT_TRUE(cluster.run_until_removed(1, 0));
    cluster.take_over(1);
    cluster.run_for(1s);
}

TEST(OwnershipLease, IsGrantedByAllMembersWhereTheyAreNoQuorum) {
    LeaseCluster cluster{2, [](std::size_t, RemoteAdapterConfig& config) {
                             config.daemon.sbr->strategy = "static-quorum";
                             config.daemon.sbr->quorum_size = 3;
                         }};
    cluster.hold({0, 1});
    EXPECT_TRUE(cluster.stay_valid({0, 1}, 6s));
}

TEST(OwnershipLease, NeedsOnlyItsOwnDataCenter) {
    LeaseCluster cluster{5, [](std::size_t node, RemoteAdapterConfig& config) {
                             config.daemon.cluster.multi_dc.self_data_center = node < 3 ? "east" : "west";
                         }};
    cluster.hold_all();
    cluster.world.partition({3, 4});
    EXPECT_TRUE(cluster.stay_valid({0, 1, 2, 3, 4}, 8s));
    EXPECT_LT(cluster.take_over(4), 100ms);
}

TEST(OwnershipLease, StaysValidWhileEveryOtherMemberIsReplaced) {
    LeaseCluster cluster{3};
    cluster.hold_all();
    cluster.world.start(cluster.world.add_node());
    for (std::size_t node = 0; node < 2; ++node) {
        cluster.world.leave(node);
        EXPECT_TRUE(cluster.stay_valid({2}, 3s));
        EXPECT_FALSE(cluster.are_valid({node}));
        cluster.world.start(node);
        EXPECT_TRUE(cluster.stay_valid({2}, 3s));
    }
    EXPECT_TRUE(cluster.stay_valid({2}, 6s));
}

/// A downed member is removed once it is unreachable. By default its contact has ended by then, but this
/// preset detects a failure well within its contact time of 500 ms.
void with_preset_local(std::size_t /*node*/, RemoteAdapterConfig& config) {
    config.daemon.cluster.failure_detector = FailureDetectorSettings::local();
}

void with_preset_wan(std::size_t /*node*/, RemoteAdapterConfig& config) {
    config.daemon.cluster.failure_detector = FailureDetectorSettings::wan();
}

/// A member records 9/8 of the contact time, and the takeover then needs one more round.
constexpr Duration longest_wait(Duration contact_time) { return contact_time * 9 / 8 + 10ms; }

TEST(Takeover, WaitsOutTheLastGrantAfterAnOperatorsDown) {
    for (const std::size_t victim : {0, 2}) { // a relay, and a node that uses one
        LeaseCluster cluster{3, with_preset_local};
        for (std::size_t node = 0; node < 3; ++node)
            cluster.world.set_clock(node, {.drift_ppb = node == victim ? -50'000'000 : 50'000'000});
        cluster.hold_all();
        cluster.world.partition({victim});
        cluster.world[1].daemon().down(cluster.world[victim].address);
        ASSERT_TRUE(cluster.run_until_removed(1, victim));
        ASSERT_TRUE(cluster.are_valid({victim})) << "or this tests nothing";
        EXPECT_LT(cluster.take_over(1), longest_wait(500ms));
        EXPECT_GT(cluster.world[1].log->count("node.ownership.takeover_waits"), 0U);
        cluster.run_for(5s);
    }
}

TEST(Takeover, AddsNoWaitToTheResolversDecision) {
    LeaseCluster cluster{3, with_slow_resolver};
    cluster.hold_all();
    cluster.world.power_off(0);
    ASSERT_TRUE(cluster.run_until_removed(2, 0));
    EXPECT_LT(cluster.take_over(2), 100ms);
}

TEST(Takeover, AddsNoWaitToAnEarlyVerdict) {
    LeaseCluster cluster{3};
    cluster.hold_all();
    cluster.world.power_off(0);
    ASSERT_TRUE(cluster.run_until_removed(2, 0));
    EXPECT_LT(cluster.take_over(2), 10ms);
}

/// Cuts off `victims` and downs them at once. Returns the time from then until node 1 has taken over.
Duration time_to_replace(LeaseCluster& cluster, const Nodes& victims) {
    const Instant failed = cluster.world.now();
    cluster.world.partition(victims);
    for (const std::size_t victim : victims) cluster.world[1].daemon().down(cluster.world[victim].address);
    for (const std::size_t victim : victims) EXPECT_TRUE(cluster.run_until_removed(1, victim));
    cluster.take_over(1);
    const Duration took = cluster.world.now() - failed;
    cluster.run_for(5s);
    return took;
}

TEST(Takeover, WaitsOnlyForTheContactTimeOfOneVictim) {
    for (const std::size_t victim : {0, 4}) { // a relay, and a node that uses one
        LeaseCluster cluster{5, with_preset_local};
        cluster.hold_all();
        EXPECT_LT(time_to_replace(cluster, {victim}), longest_wait(500ms));
    }
}

TEST(Takeover, WaitsInFullForTwoVictimsThatGiveEachOtherContact) {
    LeaseCluster cluster{5};
    for (std::size_t node = 0; node < 5; ++node)
        cluster.world.set_clock(node, {.drift_ppb = node >= 3 ? -50'000'000 : 50'000'000});
    cluster.hold_all();
    EXPECT_GT(time_to_replace(cluster, {3, 4}), 3s);
}

TEST(Takeover, WaitsForTheLongerContactTimeOfThePresetWan) {
    LeaseCluster cluster{3, with_preset_wan};
    cluster.hold_all();
    const Duration took = time_to_replace(cluster, {2});
    EXPECT_GT(took, 3s);
    EXPECT_LT(took, longest_wait(3750ms));
    EXPECT_GT(cluster.world[1].log->count("node.ownership.takeover_waits"), 0U);
}

TEST(OwnershipLease, DoesNotLapseInAPauseThatThePresetWanAccepts) {
    LeaseCluster cluster{3, with_preset_wan};
    cluster.hold_all();
    cluster.world.pause(2, 2s);
    EXPECT_TRUE(cluster.stay_valid({2}, 9s));
}

TEST(Takeover, DoesNotWaitForAMemberThatLeftGracefully) {
    LeaseCluster cluster{3};
    cluster.hold_all();
    cluster.world.leave(0);
    ASSERT_TRUE(cluster.run_until_removed(2, 0));
    EXPECT_LT(cluster.take_over(2), 100ms);
}

TEST(Takeover, DoesNotWaitOnTheYoungestMemberAfterALeave) {
    LeaseCluster cluster{8};
    cluster.hold_all();
    cluster.world.leave(0);
    ASSERT_TRUE(cluster.run_until_removed(7, 0));
    EXPECT_LT(cluster.take_over(7), 100ms);
}

TEST(Takeover, WaitsForAnExitingMemberThatIsCutOff) {
    LeaseCluster cluster{
        3, [](std::size_t, RemoteAdapterConfig& config) { config = with_short_stable_after(config); }};
    cluster.hold_all();
    const auto never_done = [](UniqueFunction<void()> /*done*/) {};
    cluster.world[2].daemon().add_shutdown_task(ShutdownPhase::ClusterExiting, "hand-over", never_done);
    cluster.world.leave(2);
    EXPECT_TRUE(cluster.stay_valid({2}, 7s));
    ASSERT_EQ(cluster.world[2].snapshot().self_status(), MemberStatus::Exiting);
    cluster.world.partition({2});
    ASSERT_TRUE(cluster.run_until_removed(0, 2));
    ASSERT_TRUE(cluster.are_valid({2})) << "or this tests nothing";
    cluster.take_over(0);
    cluster.run_for(5s);
}

TEST(Takeover, WaitsForTheMarginWithoutAResolverAlsoOnANodeThatJoinedLater) {
    for (const bool witnesses_leave : {false, true}) {
        LeaseCluster cluster{2, [](std::size_t, RemoteAdapterConfig& config) {
                                 config.daemon.sbr.reset();
                                 config.daemon.cluster.down_removal_margin = 30s;
                             }};
        cluster.hold_all();
        cluster.world.power_off(1);
        EXPECT_TRUE(cluster.stay_valid({0}, 6s));
        cluster.world[0].daemon().down(cluster.world[1].address);
        ASSERT_TRUE(cluster.run_until_removed(0, 1));
        const Instant removed = cluster.world.now();
        const std::size_t joiner = cluster.add_holder();
        if (witnesses_leave) cluster.world.leave(0);
        cluster.run_for(3s);
        cluster.take_over(joiner);
        EXPECT_GE(cluster.world.now() - removed, 30s);
        EXPECT_LT(cluster.world.now() - removed, 35s);
    }
}

TEST(Takeover, IsSafeFromAFrozenNodeThatIsAQuorumByItself) {
    LeaseCluster cluster{
        2, [](std::size_t, RemoteAdapterConfig& config) { config.daemon.cluster.down_removal_margin = 7s; }};
    cluster.hold_all();
    cluster.world.pause(0, 14s);
    cluster.world[1].daemon().down(cluster.world[0].address);
    ASSERT_TRUE(cluster.run_until_removed(1, 0));
    EXPECT_GE(cluster.take_over(1), 7s) << "the survivor was no quorum";
    EXPECT_TRUE(cluster.run_until([&] { return !cluster.world[0].running(); }));
}

void with_failover_after(std::size_t /*node*/, RemoteAdapterConfig& config) {
    config.daemon.sbr->failover_after = 1500ms;
}

/// Each member in turn fails right after `change`, in a cluster of its own. The takeover may wait only for
/// the removal, and for a grant of 2.25 s. The removal must be an early one.
void expect_early_takeovers(std::size_t nodes, const std::function<void(LeaseCluster&)>& change) {
    for (std::size_t place = 0, members = 1; place < members; ++place) {
        LeaseCluster cluster{nodes, with_failover_after};
        cluster.hold_all();
        change(cluster);
        const Nodes running = cluster.world.running();
        members = running.size();
        const std::size_t victim = running[place];
        const std::size_t successor = running[(place + 1) % members];
        const Instant failed = cluster.world.now();
        cluster.world.partition({victim});
        ASSERT_TRUE(cluster.run_until_removed(successor, victim));
        EXPECT_LT((cluster.world.now() - failed) / 1ms, 5000) << "node " << victim << " of " << nodes;
        const Instant due = std::max(cluster.world.now(), failed + 2250ms);
        cluster.take_over(successor);
        EXPECT_LT((cluster.world.now() - due) / 1ms, 50) << "node " << victim << " of " << nodes;
        cluster.run_for(4s);
    }
}

void leave_and_agree(LeaseCluster& cluster, std::size_t node) {
    cluster.world.leave(node);
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.world[node].running() && cluster.world.agreed(); }));
}

TEST(EarlyTakeover, IsNotDelayedByAJoin) {
    for (const std::size_t nodes : {2, 3, 4})
        expect_early_takeovers(nodes, [](LeaseCluster& cluster) { cluster.add_holder(); });
}

TEST(EarlyTakeover, IsNotDelayedByTheBootstrap) {
    expect_early_takeovers(1, [](LeaseCluster& cluster) {
        cluster.add_holder();
        cluster.add_holder();
    });
}

TEST(EarlyTakeover, IsNotDelayedByALeave) {
    for (const std::size_t leaver : {0, 3})
        expect_early_takeovers(4, [leaver](LeaseCluster& cluster) { leave_and_agree(cluster, leaver); });
}

TEST(EarlyTakeover, IsNotDelayedByTheReplacementOfOneOfThree) {
    for (const std::size_t leaver : {0, 2}) {
        expect_early_takeovers(3, [leaver](LeaseCluster& cluster) {
            leave_and_agree(cluster, leaver);
            cluster.add_holder();
        });
        expect_early_takeovers(3, [leaver](LeaseCluster& cluster) {
            cluster.add_holder();
            leave_and_agree(cluster, leaver);
        });
    }
}

TEST(EarlyTakeover, IsNotDelayedByAnEarlierCrash) {
    expect_early_takeovers(5, [](LeaseCluster& cluster) {
        cluster.world.crash(0);
        ASSERT_TRUE(cluster.run_until([&] { return cluster.world.agreed(); }));
    });
}

TEST(Epochs, AreUniqueAndRiseAcrossNodesAndCrashes) {
    LeaseCluster cluster{4};
    cluster.hold_all();
    constexpr OwnershipLease::Epoch floor = 1'000'000'000'000;
    cluster.take_over(0, floor);
    EXPECT_GT(cluster.epochs.back(), floor);
    cluster.world.crash(0);
    ASSERT_TRUE(cluster.run_until_removed(3, 0));
    for (const std::size_t node : {1, 2, 3, 1, 2, 3}) cluster.start_takeover(node);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.epochs.size() == 7; }, 10s));
    const std::set<OwnershipLease::Epoch> distinct(cluster.epochs.begin(), cluster.epochs.end());
    EXPECT_EQ(distinct.size(), 7U);
    EXPECT_EQ(*distinct.begin(), cluster.epochs.front());

    const std::size_t joiner = cluster.add_holder();
    for (const std::size_t node : {1, 2, 3}) cluster.world.leave(node);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.world.running() == Nodes{joiner}; }));
    cluster.take_over(joiner);
    EXPECT_GT(cluster.epochs.back(), *distinct.rbegin());
}

TEST(Epochs, ComeWithoutAWaitFromRaiseEpochAndNotToAnEndedCall) {
    LeaseCluster cluster{3, with_slow_resolver};
    cluster.hold_all();
    cluster.world.power_off(2);
    cluster.world[0].daemon().down(cluster.world[2].address);
    ASSERT_TRUE(cluster.run_until_removed(0, 2));
    int calls = 0;
    cluster[0].lease.take_over(0, [&](OwnershipLease::Epoch) { calls += 100; }).end();
    const Registration raising = cluster[0].lease.raise_epoch(0, [&](OwnershipLease::Epoch) { ++calls; });
    EXPECT_TRUE(cluster.run_until([&] { return calls != 0; }, 100ms));
    cluster.run_for(7s);
    EXPECT_EQ(calls, 1);
}

std::uint64_t seed_count(std::uint64_t usual) {
    const char* const given = std::getenv("MUSTER_OWNERSHIP_SEEDS");
    return given != nullptr ? std::stoull(given) : usual;
}

/// Joins and leaves race with the isolation and the Down of one member. MUSTER_OWNERSHIP_SEEDS runs more.
TEST(Takeover, NeverOverlapsALeaseWhileTheQuorumChanges) {
    for (std::uint64_t seed = 1; seed <= seed_count(10) && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        sim::Random random{seed};
        const std::size_t nodes = 4 + random.below(3);
        LeaseCluster cluster{nodes, {}, seed};
        cluster.hold(cluster.world.running());
        cluster.run_for(random.below(7000) * 1ms);
        const std::size_t victim = random.below(nodes);
        const std::size_t successor = (victim + 1) % nodes;
        if (random.below(2) == 0) cluster.world.start(cluster.world.add_node());
        if (random.below(2) == 0) cluster.world.leave((victim + 2) % nodes);
        cluster.run_for(random.below(3000) * 1us);
        random.below(2) == 0 ? cluster.world.partition({victim}) : cluster.world.pause(victim, 12s);
        if (random.below(3) != 0) cluster.world[successor].daemon().down(cluster.world[victim].address);
        const UniqueAddress gone = cluster[victim].identity;
        const auto has_ended = [&] { return !cluster.world[successor].running(); };
        cluster.run_until([&] {
            return has_ended() || !cluster.world[successor].snapshot().state->latest().has_member(gone);
        });
        cluster.start_takeover(successor);
        EXPECT_TRUE(cluster.run_until([&] { return has_ended() || !cluster.epochs.empty(); }));
        cluster.run_for(10s);
    }
}

/// New members outnumber the first ones, which are cut off and downed at once. So the quorums that granted
/// their leases are gone. MUSTER_OWNERSHIP_SEEDS runs more.
TEST(Takeover, NeverOverlapsALeaseOfAQuorumThatIsGone) {
    for (std::uint64_t seed = 1; seed <= seed_count(30) && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        sim::Random random{seed};
        const std::size_t first = 1 + random.below(3);
        const bool has_short_leases = random.chance(3, 4);
        LeaseCluster cluster{first,
                             [&](std::size_t node, RemoteAdapterConfig& config) {
                                 with_slow_resolver(node, config);
                                 if (has_short_leases) config.daemon.sbr->failover_after = 1500ms;
                             },
                             seed};
        sim::World& world = cluster.world;
        Nodes victims = world.running();
        cluster.hold(victims);
        // Grants that come late lengthen the leases, which outlast those that the new members are asked for.
        if (first > 1 && random.chance(1, 2)) world.pause(1, 1ms * random.between(500, 1200));
        cluster.run_for(1ms * random.between(1200, 1600));

        for (std::size_t i = 0; i <= first; ++i) world.start(world.add_node());
        ASSERT_TRUE(world.run_until_agreed(10s));
        if (random.chance(1, 3)) {
            const auto leaver = victims.begin() + random.between(0, std::ssize(victims) - 1);
            world.leave(*leaver);
            ASSERT_TRUE(cluster.run_until_removed(first, *leaver));
            victims.erase(leaver);
        }
        if (random.chance(1, 3)) cluster.run_for(1ms * random.between(0, 500));
        if (!victims.empty()) world.partition(victims);
        for (const std::size_t victim : victims) world[first].daemon().down(world[victim].address);
        for (const std::size_t victim : victims) ASSERT_TRUE(cluster.run_until_removed(first, victim));
        cluster.hold({first});
        EXPECT_LT(cluster.take_over(first), 5700ms);
        cluster.run_for(5s);
    }
}

} // namespace
} // namespace muster::test
