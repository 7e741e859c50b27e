// SPDX-License-Identifier: Apache-2.0
/// The setting `defaults`, as a program and its operator give it.
#include <muster/config/service.hpp>

#include "base/ascii.hpp"
#include "scratch_file.hpp"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/version.hpp>

namespace muster::config::release_defaults_test {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr auto two_seeds = "--seed=127.0.0.1:2551,127.0.0.1:2552";

Program new_program() { return {.release_defaults = "0.13"}; }

Config config_from(Program program, Items arguments = {}, Items environment = {}) {
    Loaded outcome = load(std::move(program), std::move(arguments), std::move(environment));
    if (const auto* const early = std::get_if<EarlyExit>(&outcome)) throw std::runtime_error{early->output};
    return std::get<Config>(std::move(outcome));
}

EarlyExit exit_from(Program program, Items arguments) {
    return std::get<EarlyExit>(load(std::move(program), std::move(arguments), {}));
}

/// "name=value from source" of each setting that differs from a program without the line.
Items differences(const Config& config) {
    Items lines;
    for (const EffectiveSetting& plain : config_from({}).settings) {
        const auto& own = *std::ranges::find(config.settings, plain.name, &EffectiveSetting::name);
        if (own.values != plain.values)
            lines.push_back(own.name + '=' + own.values.at(0) + " from " + own.from);
    }
    std::ranges::sort(lines);
    return lines;
}

Config service_config(Items arguments, std::shared_ptr<MemoryLogSink> log) {
    Config config = config_from(new_program(), std::move(arguments),
                                {"MUSTER_LISTEN=127.0.0.1:0", "MUSTER_MANAGEMENT_LISTEN=off"});
    config.runtime.log_sink = std::move(log);
    return config;
}

/// Empty if the log has none.
std::string reason_in(const MemoryLogSink& log) {
    for (const LogRecord& record : log.records())
        if (record.code == "node.failover.off") return record.to_line();
    return {};
}

// A released set never changes.
TEST(DefaultsSetting, ChangesExactlyTheSetOf0_11) {
    EXPECT_THAT(differences(config_from(new_program())),
                ElementsAre("asks-expire=on from defaults 0.13",
                            "bootstrap-expect=required from defaults 0.13", "defaults=0.13 from program",
                            "failover-after=auto from defaults 0.13", "fair-queues=true from defaults 0.13",
                            "flush-on-leave=true from defaults 0.13"));
}

TEST(DefaultsSetting, IsAFlagAVariableAndAKey) {
    EXPECT_FALSE(config_from({}).node.transport.fair_queues);
    EXPECT_TRUE(config_from({}, {"--defaults", "0.13"}).node.transport.fair_queues);
    EXPECT_TRUE(config_from({}, {}, {"MUSTER_DEFAULTS=0.13"}).node.transport.fair_queues);
    for (const char* const text : {"defaults = \"0.13\"\n", "\xEF\xBB\xBF"
                                                            "defaults = 0.13\r\n"}) {
        const ScratchFile file{text};
        EXPECT_TRUE(config_from({}, {"--config", file.path()}).node.transport.fair_queues) << text;
    }
}

TEST(DefaultsSetting, CanBeDroppedByTheOperator) {
    EXPECT_THAT(differences(config_from(new_program(), {"--defaults=off"})), IsEmpty());
}

TEST(DefaultsSetting, YieldsToEverySettingThatIsGivenEvenInAWeakerSource) {
    const ScratchFile file{"fair-queues = false\nfailover-after = \"off\"\nbootstrap-expect = 0\n"};
    const Config config =
        config_from({.defaults = {{"flush-on-leave", "false"}}}, {"--defaults=0.13", "--config", file.path()},
                    {"MUSTER_ASKS_EXPIRE=auto"});
    EXPECT_THAT(differences(config), ElementsAre("defaults=0.13 from flag"));
    EXPECT_FALSE(config.node.transport.fair_queues);
    EXPECT_FALSE(config.node.daemon.flush_on_leave);
    EXPECT_EQ(config.node.daemon.sbr.value().failover_after, 0ms);

    EXPECT_FALSE(
        config_from(new_program(), {"--strategy=keep-majority"}).node.daemon.sbr.value().yields_to_provider);
    const Config without_resolver = config_from(new_program(), {"--strategy=off"});
    EXPECT_FALSE(without_resolver.node.daemon.sbr);
    EXPECT_THAT(without_resolver.warnings, IsEmpty());
}

TEST(DefaultsSetting, TakesEveryReleaseFromTheFirstSetToThisOneAndKeepsTheValuesOfEach) {
    const auto values_of = [](const std::string& release) {
        std::map<std::string, Items> values;
        for (const EffectiveSetting& setting : config_from({}, {"--defaults", release}).settings)
            if (setting.name != "defaults") values[setting.name] = setting.values;
        return values;
    };
    std::map<std::string, Items> expected = values_of("0.11");
    for (int minor = 12; minor <= version_minor; ++minor) {
        if (minor == 14) {
            for (const char* const added : {"bounded-backlogs", "withdraw-on-broken-link"})
                EXPECT_EQ(std::exchange(expected.at(added), {"true"}), Items{"false"}) << added;
        }
        EXPECT_EQ(values_of("0." + std::to_string(minor)), expected) << minor;
    }
}

TEST(DefaultsSetting, RefusesAnUnknownRelease) {
    for (const EarlyExit& early :
         {exit_from({}, {"--defaults=0.99"}), exit_from({.release_defaults = "0.99"}, {})}) {
        EXPECT_EQ(early.code, ExitCode::Usage);
        EXPECT_THAT(early.output, AllOf(HasSubstr("--defaults"), HasSubstr("0.99"), HasSubstr("0.14")));
    }
}

TEST(DefaultsSetting, PrintsAConfigurationThatLoadsAgain) {
    const std::string printed = exit_from(new_program(), {"--print-config"}).output;
    EXPECT_THAT(printed, HasSubstr("failover-after = \"auto\" # defaults 0.13\n"));
    const ScratchFile file{printed};
    const Config again = config_from({}, {"--config", file.path()});
    EXPECT_EQ(again.node.daemon.sbr.value().failover_after, SbrSettings::auto_time);
    EXPECT_EQ(exit_from({}, {"--config", file.path(), two_seeds}).code, ExitCode::Usage);
}

TEST(DefaultsSetting, RequiresARuleForTheBootstrapWithSeveralSeeds) {
    const EarlyExit refused = exit_from(new_program(), {two_seeds, "--check-config"});
    EXPECT_EQ(refused.code, ExitCode::Usage);
    EXPECT_THAT(refused.output, AllOf(HasSubstr("--bootstrap-expect"), HasSubstr("no-bootstrap")));

    for (const char* const rule :
         {"--bootstrap-expect=3", "--bootstrap-expect=0", "--no-bootstrap", "--non-voting"})
        EXPECT_NO_THROW(config_from(new_program(), {two_seeds, rule})) << rule;
    EXPECT_NO_THROW(config_from(new_program(), {"--seed=127.0.0.1:2551"}));
    EXPECT_NO_THROW(config_from({}, {two_seeds}));
}

TEST(DefaultsSetting, LeavesAProgramItsOwnSettingOfThatName) {
    for (Program program : {Program{}, new_program()}) {
        std::string own;
        program.settings.add("defaults", text(own), "The program's own.");
        for (const std::string value : {"mine.json", "0.13"}) {
            const Config config = config_from(program, {"--defaults", value});
            EXPECT_EQ(own, value);
            EXPECT_EQ(config.node.transport.fair_queues, !program.release_defaults.empty());
        }
    }
}

TEST(DefaultsSetting, LeavesAProgramItsOwnTableOfThatName) {
    std::string colour;
    Program program = new_program();
    program.settings.add("defaults-colour", text(colour), "The program's own.");
    const ScratchFile file{"[defaults]\ncolour = \"red\"\n"};
    EXPECT_TRUE(config_from(program, {"--config", file.path()}).node.transport.fair_queues);
    EXPECT_EQ(colour, "red");
}

TEST(DefaultsSetting, LeavesAProgramItsOwnArgumentOfThatName) {
    const Program program{.takes_arguments = true};
    for (const Items& arguments :
         {Items{"--defaults"}, Items{"--defaults", "my.ini"}, Items{"--defaults=off"},
          Items{"--defaults=0.12"}, Items{"--defaults", "0.13"}})
        EXPECT_EQ(config_from(program, arguments).arguments, arguments);
    EXPECT_EQ(config_from(program, {"--defaults", "my.ini", "--", "--defaults=0.11"}).arguments.size(), 3U);
    EXPECT_FALSE(
        config_from(program, {"--defaults=off"}, {"MUSTER_DEFAULTS=0.11"}).node.transport.fair_queues);
    EXPECT_TRUE(config_from(program, {"--defaults", "0.11"}).node.transport.fair_queues);
    EXPECT_TRUE(config_from(program, {}, {"MUSTER_DEFAULTS=0.13"}).node.transport.fair_queues);
}

TEST(DefaultsSetting, FailsOverAfterThreeSecondsUnderRunService) {
    const auto log = std::make_shared<MemoryLogSink>();
    SbrSettings used;
    run_service(service_config({}, log), [&used](Service& service) {
        used = service.config().node.daemon.sbr.value();
        return 0;
    });
    EXPECT_EQ(used.failover_after, 3s);
    EXPECT_EQ(used.crash_after, 4s);
    EXPECT_EQ(reason_in(*log), "");
}

TEST(DefaultsSetting, LogsWhichSettingRulesOutTheFailover) {
    for (const auto& [flag, cause] : {std::pair{"--stable-after=3s", "stable-after"},
                                      std::pair{"--classic", "classic"}, std::pair{"--dry-run", "dry-run"}}) {
        const auto log = std::make_shared<MemoryLogSink>();
        EXPECT_EQ(run_service(service_config({flag}, log), [](Service&) { return 0; }), 0);
        EXPECT_THAT(reason_in(*log), HasSubstr(cause));
    }
}

TEST(DefaultsSetting, DoesNotFailOverWhereADownedNodeStaysAway) {
    const auto log = std::make_shared<MemoryLogSink>();
    const Service service = Service::start(service_config({}, log)).value();
    EXPECT_THAT(reason_in(*log), HasSubstr("does not rejoin"));
}

TEST(DefaultsSetting, WarnsThatARaisedStableAfterProtectsNoPauseUnlessTheFailoverIsGiven) {
    const auto warnings = [](Items arguments) {
        const auto log = std::make_shared<MemoryLogSink>();
        EXPECT_EQ(run_service(service_config(std::move(arguments), log), [](Service&) { return 0; }), 0);
        return log->count("node.failover.before_stable_after");
    };
    EXPECT_EQ(warnings({"--stable-after=60s"}), 1U);
    EXPECT_EQ(warnings({}), 0U);
    for (const char* const flag : {"--failover-after=3s", "--failover-after=off", "--defaults=off"})
        EXPECT_EQ(warnings({"--stable-after=60s", flag}), 0U) << flag;
}

TEST(SettingKeywords, MeanTheSameInAnyCase) {
    const auto outcome = [](const std::string& name, const std::string& word) {
        return exit_from(new_program(), {"--" + name + '=' + word, "--print-config"}).output;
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
} // namespace muster::config::release_defaults_test
