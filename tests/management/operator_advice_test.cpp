// SPDX-License-Identifier: Apache-2.0
/// What `muster why` and the status page advise a node in no cluster, and how they count down to a verdict.
#include "../node/bootstrap_support.hpp"

#include <gmock/gmock.h>
#include <optional>
#include <string>

namespace muster::test::operator_advice_test {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

struct OperatorAdvice : Bootstrap {
    static std::string wait_of(SimNode& node) {
        const JoinWait wait = node.daemon().join_wait().value();
        std::string text = wait.reason + '\n' + wait.advice;
        for (const BootstrapHold& hold : wait.nodes)
            text += '\n' + hold.node.host_port() + ": " + hold.reason + hold.advice;
        return text;
    }
    static std::string log_of(const SimNode& node) {
        std::string text;
        for (const LogRecord& record : node.log->records()) text += record.to_line() + '\n';
        return text;
    }
    /// Machine 3 does not run, so one seed is silent too.
    SimNode& start_misnamed() {
        return start(4, [this](RemoteAdapterConfig& config) {
            config.transport.cluster_name = "tset";
            config.daemon.cluster.seed_nodes = {world.address_of(0), world.address_of(3)};
            for (Address& seed : config.daemon.cluster.seed_nodes) seed.system = "tset";
        });
    }
    ConvergenceReport report_of(SimNode& node) {
        std::optional<ConvergenceReport> report;
        node.daemon().not_converged_report([&](const ConvergenceReport& one) { report = one; });
        EXPECT_TRUE(world.run_until([&] { return report.has_value(); }, 1s));
        return report.value_or(ConvergenceReport{});
    }
    /// Three members with this failover-after. Then the last one falls silent, and refuses no connection.
    void silence_one_of_three(std::chrono::milliseconds failover_after) {
        for (std::size_t host = 0; host < 3; ++host)
            start(host, [&](RemoteAdapterConfig& config) {
                config.daemon.sbr.value().failover_after = failover_after;
            });
        ASSERT_TRUE(agree(world.all()));
        run_for(25s);
        cut({2});
        ASSERT_TRUE(
            world.run_until([&] { return !world[0].snapshot().state->unreachable_addresses().empty(); }));
    }
};

TEST_F(OperatorAdvice, ShowsASeedsRefusalAndNoBootstrapForAsLongAsThatSeedRuns) {
    SimNode& seed = start(0);
    ASSERT_TRUE(agree({&seed}));
    SimNode& node = start_misnamed();
    const std::string refusal = world.address_of(0).host_port() +
                                " refused it and said \"this node belongs to cluster test, not tset\"";
    for (int second = 0; second < 180; ++second) {
        run_for(1s);
        ASSERT_THAT(wait_of(node),
                    AllOf(HasSubstr(refusal), HasSubstr("cluster name"), Not(HasSubstr("bootstrap"))))
            << second;
    }
    EXPECT_THAT(log_of(node),
                AllOf(HasSubstr("a seed refuses this node"), Not(HasSubstr("muster bootstrap"))));

    seed.kill();
    run_for(62s);
    EXPECT_THAT(wait_of(node), AllOf(HasSubstr("muster bootstrap"), Not(HasSubstr("refuse"))));
}

TEST_F(OperatorAdvice, ForgetsTheRefusalOfAMachineThatHasVanished) {
    ASSERT_TRUE(agree({&start(0)}));
    SimNode& node = start_misnamed();
    run_for(5s);
    cut({0});
    run_for(62s);
    EXPECT_THAT(wait_of(node), HasSubstr("muster bootstrap"));
}

TEST_F(OperatorAdvice, ABootstrapShowsTheRefusalBeforeItAsksWhetherThatSeedIsOff) {
    ASSERT_TRUE(agree({&start(0)}));
    SimNode& node = start_misnamed();
    run_for(2s);
    std::optional<ForcedBootstrap> outcome;
    node.daemon().force_bootstrap({}, [&](result<ForcedBootstrap> one) { outcome = std::move(one).value(); });
    ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }));
    EXPECT_THAT(outcome.value().silent.at(0).reason, HasSubstr("belongs to cluster test"));
}

TEST_F(OperatorAdvice, AdvisesNoBootstrapWhileAMemberWithOtherSeedsRepliesAtASeed) {
    SimNode& member = start(0);
    ASSERT_TRUE(agree({&member}));
    seeds = {named("gate", {0}), world.address_of(3)};
    SimNode& node = start(4);
    for (int second = 0; second < 30; ++second) {
        run_for(1s);
        ASSERT_THAT(wait_of(node), AllOf(HasSubstr("as a member of a cluster with other seeds"),
                                         Not(HasSubstr("bootstrap"))))
            << second;
    }

    member.kill();
    run_for(62s);
    EXPECT_THAT(wait_of(node), HasSubstr("muster bootstrap"));
}

TEST_F(OperatorAdvice, CountsDownToALongFailoverAfterOfASilentMember) {
    silence_one_of_three(15s);
    run_for(500ms);
    for (int left = 15; left > 0; --left, run_for(1s))
        for (const std::size_t node : {0, 1})
            EXPECT_THAT(
                report_of(world[node]).resolver_waits_for,
                AllOf(ContainsRegex("(decides|otherwise) in " + std::to_string(left) + " s(, when|$)"),
                      Not(HasSubstr("no early verdict"))));
    EXPECT_EQ(world[0].daemon().decisions().at(0)->trigger, SbrTrigger::Early);
}

TEST_F(OperatorAdvice, GivesNoCommandWhileTheResolverIsAboutToAct) {
    silence_one_of_three(15s);
    for (int second = 0; second < 14; ++second) {
        run_for(1s);
        for (const std::size_t node : {0, 1})
            ASSERT_THAT(report_of(world[node]).to_string(),
                        AllOf(HasSubstr("must be downed"), Not(HasSubstr("muster down"))))
                << second;
    }
}

} // namespace
} // namespace muster::test::operator_advice_test
