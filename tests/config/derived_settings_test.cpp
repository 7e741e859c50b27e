// SPDX-License-Identifier: Apache-2.0
/// The settings whose value follows from others, as the node of a Service has them.
#include <muster/config/service.hpp>

#include "base/ascii.hpp"
#include "node/node_internals.hpp"
#include "scratch_file.hpp"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/cluster/sbr/provider.hpp>

namespace muster::config::derived_settings_test {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr auto two_seeds = "--seed=127.0.0.1:2551,127.0.0.1:2552";

EarlyExit exit_from(Items arguments) { return std::get<EarlyExit>(load({}, std::move(arguments), {})); }

class DerivedTimes : public ::testing::Test {
protected:
    /// failover-after and crash-after, in milliseconds
    using Times = std::pair<std::int64_t, std::int64_t>;

    Config config_of(Items arguments = {}) {
        Config config = std::get<Config>(
            load({}, std::move(arguments),
                 {"MUSTER_LISTEN=127.0.0.1:0", "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LOG_LEVEL=info"}));
        config.runtime.log_sink = log = std::make_shared<MemoryLogSink>();
        return config;
    }
    static Times times_of(Service& service) {
        const SbrSettings used = NodeInternals{service.node()}.config().sbr.value();
        return {used.failover_after.value().count(), used.crash_after.value().count()};
    }
    static Times under_run_service(Config config) {
        Times times{-1, -1};
        run_service(std::move(config), [&times](Service& service) {
            times = times_of(service);
            return 0;
        });
        return times;
    }
    static Times started_once(Config config) {
        Service service = Service::start(std::move(config)).value();
        return times_of(service);
    }
    /// Empty if the log has none.
    std::string why_failover_is_off() const {
        for (const LogRecord& record : log->records())
            if (record.code == "node.failover.off") return record.to_line();
        return {};
    }

    std::shared_ptr<MemoryLogSink> log; ///< of the last config_of()
};

TEST_F(DerivedTimes, AreOnUnderRunService) {
    EXPECT_EQ(under_run_service(config_of()), Times(3000, 4000));
    EXPECT_EQ(why_failover_is_off(), "");
}

TEST_F(DerivedTimes, AreOffWhereADownedNodeStaysAway) {
    EXPECT_EQ(started_once(config_of()), Times(0, 0));
    EXPECT_THAT(why_failover_is_off(), HasSubstr("nothing restarts this node"));
}

TEST_F(DerivedTimes, AreOnWhereTheProgramHasASupervisor) {
    Config config = config_of();
    config.node.daemon.restarts_when_downed = true;
    EXPECT_EQ(started_once(std::move(config)), Times(3000, 4000));
}

TEST_F(DerivedTimes, SurviveANewSbrSettings) {
    Config config = config_of();
    config.node.daemon.sbr = SbrSettings{};
    EXPECT_EQ(under_run_service(std::move(config)), Times(3000, 4000));
}

TEST_F(DerivedTimes, YieldToATimeThatIsGiven) {
    EXPECT_EQ(under_run_service(config_of({"--failover-after=off"})), Times(0, 4000));
    EXPECT_EQ(under_run_service(config_of({"--crash-after=off"})), Times(3000, 0));
    EXPECT_EQ(under_run_service(config_of({"--failover-after=5s", "--crash-after=2s"})), Times(5000, 2000));
    EXPECT_EQ(started_once(config_of({"--failover-after=5s"})), Times(5000, 0));
    EXPECT_EQ(started_once(config_of({"--crash-after=2s"})), Times(0, 2000));
}

TEST_F(DerivedTimes, AreStillDerivedFromAPrintedConfiguration) {
    const std::string printed = exit_from({"--print-config"}).output;
    EXPECT_THAT(printed, HasSubstr("failover-after = \"auto\" # default\n"));
    const ScratchFile file{printed};
    EXPECT_EQ(under_run_service(config_of({"--config", file.path()})), Times(3000, 4000));
    EXPECT_EQ(started_once(config_of({"--config", file.path()})), Times(0, 0));
}

TEST_F(DerivedTimes, AreOffWithALoggedCauseIfAnotherSettingRulesThemOut) {
    for (const auto& [flag, cause] :
         {std::pair{"--stable-after=3s", "stable-after"}, std::pair{"--dry-run", "dry-run"}}) {
        EXPECT_EQ(under_run_service(config_of({flag})), Times(0, 0)) << flag;
        EXPECT_THAT(why_failover_is_off(), HasSubstr(cause));
    }
}

TEST_F(DerivedTimes, WarnThatARaisedStableAfterProtectsNoPauseUnlessTheFailoverIsGiven) {
    const auto warnings = [this](Items arguments) {
        under_run_service(config_of(std::move(arguments)));
        return log->count("node.failover.before_stable_after");
    };
    EXPECT_EQ(warnings({"--stable-after=60s"}), 1U);
    EXPECT_EQ(warnings({}), 0U);
    for (const char* const flag : {"--failover-after=3s", "--failover-after=off"})
        EXPECT_EQ(warnings({"--stable-after=60s", flag}), 0U) << flag;
}

struct OwnProvider final : DowningProvider {
    std::string_view name() const noexcept override { return "own"; }
    std::chrono::milliseconds down_removal_margin(std::chrono::milliseconds) const noexcept override {
        return 20s;
    }
    DowningDecision decide(const MembershipState&) const override { return DowningDecision::Stay; }
};

using DefaultResolver = DerivedTimes;

TEST_F(DefaultResolver, IsRemovedByTheStrategyOff) {
    const Config config = config_of({"--strategy=off"});
    EXPECT_FALSE(config.node.daemon.sbr);
    EXPECT_THAT(config.warnings, IsEmpty());
}

TEST_F(DefaultResolver, IsReplacedByAProvider) {
    Config config = config_of();
    config.node.daemon.downing_provider = std::make_shared<OwnProvider>();
    std::optional<bool> has_resolver;
    run_service(std::move(config), [&has_resolver](Service& service) {
        has_resolver = NodeInternals{service.node()}.config().sbr.has_value();
        return 0;
    });
    EXPECT_EQ(has_resolver, false);
}

TEST_F(DefaultResolver, ExcludesAProviderOnceItIsChanged) {
    for (const char* const flag : {"--strategy=keep-oldest", "--stable-after=30s", "--failover-after=2s",
                                   "--crash-after=2s", "--dry-run"}) {
        Config config = config_of({flag});
        config.node.daemon.downing_provider = std::make_shared<OwnProvider>();
        const result<Service> started = Service::start(std::move(config));
        ASSERT_FALSE(started) << flag;
        EXPECT_THAT(started.error().message(), AllOf(HasSubstr("downing-provider"), HasSubstr("sbr")))
            << flag;
    }
}

TEST(BootstrapRule, IsRequiredWithSeveralSeeds) {
    const ScratchFile printed{exit_from({"--print-config"}).output};
    for (const Items& arguments : {Items{two_seeds}, Items{two_seeds, "--config", printed.path()}}) {
        const EarlyExit refused = exit_from(arguments);
        EXPECT_EQ(refused.code, ExitCode::Usage);
        EXPECT_THAT(refused.output, AllOf(HasSubstr("--bootstrap-expect"), HasSubstr("no-bootstrap")));
    }
    const auto loads = [](Items arguments) {
        return std::holds_alternative<Config>(load({}, std::move(arguments), {}));
    };
    for (const char* const rule :
         {"--bootstrap-expect=3", "--bootstrap-expect=0", "--no-bootstrap", "--non-voting"})
        EXPECT_TRUE(loads({two_seeds, rule})) << rule;
    EXPECT_TRUE(loads({"--seed=127.0.0.1:2551"}));
}

TEST(SettingKeywords, MeanTheSameInAnyCase) {
    const auto outcome = [](const std::string& name, const std::string& word) {
        return exit_from({"--" + name + '=' + word, "--print-config"}).output;
    };
    const std::pair<std::string, std::string> given[] = {
        {"failover-after", "Auto"},       {"failover-after", "OFF"},         {"crash-after", "Auto"},
        {"crash-after", "Off"},           {"bootstrap-expect", "Required"},  {"bootstrap-expect", "All"},
        {"down-all-when-unstable", "On"}, {"down-all-when-unstable", "Off"}, {"management-listen", "Off"},
        {"leave-timeout", "Off"},         {"congestion-control", "System"},  {"workers", "Auto"}};
    for (const auto& [name, word] : given)
        EXPECT_EQ(outcome(name, word), outcome(name, ascii::lower(word))) << name;
}

} // namespace
} // namespace muster::config::derived_settings_test
