// SPDX-License-Identifier: Apache-2.0
/// How a node uses the lease of its resolver: at the start, while nothing happens, and when a decision needs
/// it (protocol.md §15.3).
#include "world.hpp"

#include <algorithm>
#include <muster/cluster/sbr/lease.hpp>
#include <vector>

namespace muster::test {
namespace {

/// A lease that gives the answers that the test sets, or none.
class ScriptedLease final : public Lease {
public:
    void probe(Done done) override { answer(probes, on_probe, std::move(done)); }
    void check(Done done) override { answer(checks, on_check, std::move(done)); }
    void acquire(Done done) override { answer(acquires, on_acquire, std::move(done)); }
    void release(Done done) override { done(LeaseOutcome::NotHeld); }
    void renew(Done done) override { answer(renewals, on_renew, std::move(done)); }
    std::chrono::milliseconds time_to_live() const noexcept override { return lives; }
    LeaseRecordIdentity record_identity() const override { return identity; }

    using Script = std::optional<LeaseAnswer>; // nullopt: no answer
    Script on_probe = LeaseAnswer(LeaseOutcome::NotHeld);
    Script on_check = LeaseAnswer(LeaseOutcome::NotHeld);
    Script on_acquire = LeaseAnswer(LeaseOutcome::NotHeld);
    Script on_renew = LeaseAnswer(LeaseOutcome::Held);
    int probes = 0, checks = 0, acquires = 0, renewals = 0;
    std::chrono::milliseconds lives = 40s;
    LeaseRecordIdentity identity;

private:
    static void answer(int& count, const Script& script, Done done) {
        ++count;
        if (script) done(*script);
    }
};

class LeaseNode : public testing::Test {
protected:
    LeaseNode() {
        world.add_host();
        world.add_host();
    }
    RemoteAdapterConfig config(std::size_t host) {
        auto config = world.config(host);
        config.daemon.sbr->strategy = "lease-majority";
        config.daemon.sbr->lease_implementation = "scripted";
        config.daemon.lease = lease;
        return config;
    }
    /// Starts two nodes, crashes the second, and waits until the first has asked for the lease.
    SimNode& after_a_crash() {
        auto& a = world.start(0, config(0));
        auto& b = world.start(1, config(1));
        EXPECT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        b.kill();
        EXPECT_TRUE(world.run_until([&] { return lease->acquires > 0; }));
        return a;
    }
    /// Starts a member and a joiner. The member's lease learns `own` only after the start.
    SimNode& join_with(const LeaseRecordIdentity& own, const LeaseRecordIdentity& joiners) {
        auto& member = world.start(0, config(0));
        EXPECT_TRUE(world.run_until([&] { return world.agree({&member}); }));
        lease->identity = own;
        lease = std::make_shared<ScriptedLease>();
        lease->identity = joiners;
        auto& joiner = world.start(1, config(1));
        EXPECT_TRUE(world.run_until([&] { return joiner.stopped || world.agree(world.all()); }));
        return joiner;
    }
    static std::uint64_t metric(const SimNode& node, std::string_view name) {
        return static_cast<std::uint64_t>(node.runtime->metrics().value(name));
    }

    World world;
    std::shared_ptr<ScriptedLease> lease = std::make_shared<ScriptedLease>();
};

LeaseAnswer io_error(bool permanent) {
    return LeaseAnswer::failed(from_errno(permanent ? ENOENT : EIO, "opening lease file /x/lease"),
                               permanent);
}

TEST_F(LeaseNode, AJoinerWhoseRecordHasAnotherNameIsRefused) {
    const SimNode& joiner = join_with({"ns/lease", "1"}, {"other/lease", "2"});
    EXPECT_EQ(joiner.stopped, ShutdownReason::IncompatibleConfiguration);
    EXPECT_TRUE(std::ranges::any_of(joiner.log->records(), [](const LogRecord& record) {
        return record.to_line().find("lease-majority.record-name") != std::string::npos;
    }));
}

TEST_F(LeaseNode, BothSidesWarnOfAJoinerWhoseRecordHasAnotherId) {
    EXPECT_FALSE(join_with({"lease", "1"}, {"lease", "2"}).stopped);
    for (const SimNode* node : world.all()) EXPECT_GE(node->log->count("cluster.join.lease_differs"), 1U);
}

class LeaseRecords : public LeaseNode, public testing::WithParamInterface<std::pair<bool, bool>> {};

/// A node that does not know its record sends nothing.
TEST_P(LeaseRecords, AreNotComparedUnlessBothSidesKnowThem) {
    const auto record = [](bool is_known) {
        return is_known ? LeaseRecordIdentity{"lease", "1"} : LeaseRecordIdentity{};
    };
    EXPECT_FALSE(join_with(record(GetParam().first), record(GetParam().second)).stopped);
    for (const SimNode* node : world.all()) EXPECT_EQ(node->log->count("cluster.join.lease_differs"), 0U);
}
INSTANTIATE_TEST_SUITE_P(Known, LeaseRecords,
                         testing::Values(std::pair{true, true}, std::pair{true, false},
                                         std::pair{false, true}));

TEST_F(LeaseNode, DoesNotJoinWithALeaseThatCannotWorkAndSaysWhy) {
    lease->on_probe = io_error(true);
    auto& node = world.start(0, config(0));
    std::optional<result<void>> started;
    node.daemon().on_started([&](result<void> r) { started = std::move(r); });
    ASSERT_TRUE(world.run_until([&] { return node.stopped.has_value(); }));
    EXPECT_EQ(node.stopped, ShutdownReason::CannotStart);
    ASSERT_TRUE(started && started->has_error());
    EXPECT_NE(started->error().message().find("/x/lease"), std::string::npos);
    EXPECT_EQ(node.log->count("node.lease.unusable"), 1U);
    EXPECT_TRUE(node.events.empty() || !node.snapshot().joined);
}

TEST_F(LeaseNode, JoinsWithALeaseThatWorksAndLogsItsWarning) {
    lease->on_probe->error = io_error(false).error;
    auto& node = world.start(0, config(0));
    ASSERT_TRUE(world.run_until([&] { return node.snapshot().self_status() == MemberStatus::Up; }));
    EXPECT_EQ(node.log->count("node.lease.unsafe"), 1U);
}

TEST_F(LeaseNode, SaysWhyItCouldNotStartAlsoToWhoAsksAfterItsEnd) {
    lease->on_probe = io_error(true);
    auto& node = world.start(0, config(0));
    ASSERT_TRUE(world.run_until([&] { return node.stopped.has_value(); }));
    world.network.run_for(1s);
    std::optional<result<void>> started;
    node.daemon().on_started([&](result<void> r) { started = std::move(r); });
    ASSERT_TRUE(started && started->has_error());
    EXPECT_NE(started->error().message().find("/x/lease"), std::string::npos);
}

TEST_F(LeaseNode, JoinsWithABackendThatFailsForNowAndAsksAgainUntilItWorks) {
    lease->on_probe = io_error(false);
    auto& node = world.start(0, config(0));
    ASSERT_TRUE(world.run_until([&] { return node.snapshot().self_status() == MemberStatus::Up; }));
    world.network.run_for(20s);
    EXPECT_GE(lease->probes, 3);
    EXPECT_GE(metric(node, "node.lease.looks.failed"), 3U);
    EXPECT_EQ(metric(node, "node.lease.works"), 0U);
    EXPECT_GE(node.log->count("node.lease.unavailable"), 1U);
    lease->on_probe = LeaseAnswer(LeaseOutcome::NotHeld);
    world.network.run_for(10s);
    EXPECT_EQ(metric(node, "node.lease.works"), 1U);
    EXPECT_EQ(node.log->count("node.lease.available"), 1U);
}

TEST_F(LeaseNode, ABackendThatDoesNotAnswerHoldsTheStartUpForOneTimeOutAndIsAskedAgain) {
    lease->on_probe.reset();
    auto& node = world.start(0, config(0));
    bool started = false;
    node.daemon().on_started([&](const result<void>& r) { started = r.has_value(); });
    world.network.run_for(4s);
    EXPECT_FALSE(started);
    EXPECT_FALSE(node.snapshot().joined);
    world.network.run_for(3s);
    EXPECT_TRUE(started);
    ASSERT_TRUE(world.run_until([&] { return node.snapshot().self_status() == MemberStatus::Up; }));
    EXPECT_GE(node.log->count("node.lease.unavailable"), 1U);
    world.network.run_for(20s);
    EXPECT_GE(lease->probes, 3);
}

TEST_F(LeaseNode, AStopWhileTheLeaseIsAskedForIsObeyed) {
    lease->on_probe.reset();
    auto& node = world.start(0, config(0));
    std::optional<result<void>> started;
    node.daemon().on_started([&](result<void> r) { started = std::move(r); });
    world.network.run_for(1s);
    node.daemon().shutdown();
    ASSERT_TRUE(world.run_until([&] { return node.stopped.has_value(); }, 3s));
    EXPECT_EQ(node.stopped, ShutdownReason::Requested);
    EXPECT_TRUE(started && started->has_error());
}

TEST_F(LeaseNode, LooksAtTheLeaseEveryQuarterOfItsTimeToLiveFromItsStartOn) {
    world.start(0, config(0));
    world.network.run_for(65s);
    EXPECT_EQ(lease->probes, 1);
    EXPECT_GE(lease->checks, 5);
    EXPECT_LE(lease->checks, 6);
}

TEST_F(LeaseNode, ADeniedDecisionTellsTheBackendsReason) {
    lease->on_acquire = io_error(false);
    auto& node = after_a_crash();
    ASSERT_TRUE(world.run_until([&] { return node.stopped.has_value(); }));
    EXPECT_EQ(node.stopped, ShutdownReason::Downed);
    const auto decisions = node.daemon().decisions();
    ASSERT_FALSE(decisions.empty());
    EXPECT_EQ(decisions.back()->trigger, SbrTrigger::LeaseDenied);
    EXPECT_NE(decisions.back()->lease.find("/x/lease"), std::string::npos) << decisions.back()->lease;
    EXPECT_NE(decisions.back()->to_json().find("/x/lease"), std::string::npos);
    EXPECT_NE(decisions.back()->to_line().find("/x/lease"), std::string::npos);
    bool logged = false;
    for (const LogRecord& record : node.log->records())
        logged = logged || (record.code == "cluster.sbr.lease" &&
                            record.to_line().find("/x/lease") != std::string::npos);
    EXPECT_TRUE(logged);
}

TEST_F(LeaseNode, WaitsForTheEndOfAGrantThatNobodyKnowsToBeAliveAndSaysSo) {
    LeaseAnswer watching(LeaseOutcome::Watching);
    watching.watch = LeaseAnswer::Watch{"dead:1", 5s, 40s, 2s};
    lease->on_acquire = watching;
    auto& node = after_a_crash();
    world.network.run_for(20s);
    EXPECT_FALSE(node.stopped);
    std::string report;
    node.daemon().not_converged_report([&](const ConvergenceReport& r) { report = r.to_string(); });
    world.network.run_for(1s);
    EXPECT_NE(report.find("dead:1 holds it"), std::string::npos) << report;
    EXPECT_NE(report.find("of the 40 s"), std::string::npos) << report;
    lease->on_acquire = LeaseAnswer(LeaseOutcome::Held);
    ASSERT_TRUE(world.run_until([&] { return world.agree({&node}); }));
    EXPECT_EQ(node.daemon().decisions().back()->trigger, SbrTrigger::LeaseAcquired);
}

TEST_F(LeaseNode, ARenewalThatFailsIsLoggedCountedAndTriedAgainBeforeTheGrantEnds) {
    lease->on_acquire = LeaseAnswer(LeaseOutcome::Held);
    auto& node = after_a_crash();
    lease->on_renew = io_error(false);
    world.network.run_for(38s);
    EXPECT_GE(lease->renewals, 5) << "from a third of the time to live on, every twelfth";
    EXPECT_GE(metric(node, "node.lease.renewals.failed"), 5U);
    EXPECT_GE(node.log->count("node.lease.renewal_failed"), 1U);
}

TEST_F(LeaseNode, ADecisionThatFindsTheLeaseHeldDoesNotPutOffItsRenewal) {
    lease->lives = 120s;
    lease->on_acquire = LeaseAnswer(LeaseOutcome::Held);
    world.add_host();
    for (std::size_t host = 0; host < 3; ++host) world.start(host, config(host));
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    world[1].kill();
    ASSERT_TRUE(world.run_until([&] { return lease->acquires > 0; }));
    const Instant acquired = world.network.now();
    lease->on_check = LeaseAnswer(LeaseOutcome::Held);
    world[2].kill();
    ASSERT_TRUE(world.run_until([&] { return world.agree({&world[0]}); }, 39s));
    EXPECT_EQ(world[0].daemon().decisions().back()->trigger, SbrTrigger::LeaseAlreadyHeld);
    EXPECT_EQ(lease->renewals, 0);
    ASSERT_TRUE(world.run_until([&] { return lease->renewals > 0; }));
    EXPECT_LE(world.network.now() - acquired, 41s) << "a third of the time to live";
}

TEST_F(LeaseNode, ADryRunAsksForNoLease) {
    lease->on_probe = io_error(true);
    auto dry = config(0);
    dry.daemon.sbr->dry_run = true;
    auto& node = world.start(0, std::move(dry));
    world.network.run_for(60s);
    EXPECT_FALSE(node.stopped);
    EXPECT_EQ(lease->probes + lease->checks, 0);
}

TEST(DaemonConfig, ALeaveMayTakeAsLongAsTheLeaseIsAskedFor) {
    DaemonConfig config;
    config.sbr.emplace();
    const auto without = config.leave_timeout_min();
    config.sbr->strategy = "lease-majority";
    EXPECT_EQ(config.leave_timeout_min() - without,
              config.sbr->acquire_lease_delay_for_minority + 2 * config.sbr->lease_operation_timeout);
    EXPECT_EQ(config.shutdown_time_max() - config.leave_timeout_min(),
              DaemonConfig{}.shutdown_time_max() - DaemonConfig{}.leave_timeout_min());
}

} // namespace
} // namespace muster::test
