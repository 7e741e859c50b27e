// SPDX-License-Identifier: Apache-2.0
/// Keys and values that select nothing, from each source that may still name them.
#include <muster/config/config.hpp>

#include "config/given.hpp"
#include "config/sources.hpp"
#include "scratch_file.hpp"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdexcept>

namespace muster::config::retired_settings_test {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

struct RetiredKey {
    std::string name;
    std::string surviving;
    Items gone;
};

const std::vector<RetiredKey> retired_keys{{"defaults", "0.14", {"off", "0.11", "0.12", "0.13"}},
                                           {"fast-failover", "false", {"true"}},
                                           {"indirectly-connected", "blamed", {"all"}},
                                           {"classic", "false", {"true"}},
                                           {"no-eager-gossip", "false", {"true"}},
                                           {"eager-deltas", "true", {"false"}},
                                           {"patient-leave", "true", {"false"}},
                                           {"fair-queues", "true", {"false"}},
                                           {"bounded-backlogs", "true", {"false"}},
                                           {"flush-on-leave", "true", {"false"}},
                                           {"pace-bursts", "false", {"true"}},
                                           {"fast-monitors", "3", {"1", "50"}},
                                           {"withdraw-on-broken-link", "true", {"false"}}};

Config config_from(Program program, Items arguments = {}, Items environment = {}) {
    Loaded outcome = load(std::move(program), std::move(arguments), std::move(environment));
    if (const auto* const early = std::get_if<EarlyExit>(&outcome)) throw std::runtime_error{early->output};
    return std::get<Config>(std::move(outcome));
}

EarlyExit exit_from(Program program, Items arguments, Items environment = {}) {
    return std::get<EarlyExit>(load(std::move(program), std::move(arguments), std::move(environment)));
}

/// Each setting with its value and its source.
Items effective(const Config& config) {
    Items lines;
    for (const EffectiveSetting& setting : config.settings)
        lines.push_back(setting.name + ::testing::PrintToString(setting.values) + setting.from);
    return lines;
}

struct Source {
    std::string place; ///< with which a message about it begins
    Program program{};
    Items arguments{};
    Items environment{};
};

class RetiredSettings : public ::testing::Test {
protected:
    /// Every way to give that value. They are valid until the next call.
    std::vector<Source> sources_of(const std::string& name, const std::string& value) {
        file.write("\n" + name + " = \"" + value + "\"\n");
        const std::string variable = environment_name(name);
        return {{.place = "", .arguments = {"--" + name + '=' + value}},
                {.place = variable + ": ", .environment = {variable + '=' + value}},
                {.place = file.path() + ":2: ", .arguments = {"--config", file.path()}},
                {.place = "program: ", .program = {.defaults = {{name, value}}}}};
    }
    /// Also expects that the source has changed no setting.
    Items warnings_of(const Source& source) {
        const Config config = config_from(source.program, source.arguments, source.environment);
        EXPECT_EQ(effective(config), plain);
        return config.warnings;
    }

    const ScratchFile file{""};
    const Items plain = effective(config_from({}));
};

TEST_F(RetiredSettings, AreSkippedSilentlyWithTheValueThatDescribesMuster) {
    for (const RetiredKey& key : retired_keys)
        for (const Source& source : sources_of(key.name, key.surviving))
            EXPECT_THAT(warnings_of(source), IsEmpty()) << source.place << key.name;
}

TEST_F(RetiredSettings, GetOneWarningWithItsPlaceForABehaviourThatIsGone) {
    for (const RetiredKey& key : retired_keys)
        for (const std::string& value : key.gone)
            for (const Source& source : sources_of(key.name, value))
                EXPECT_THAT(warnings_of(source),
                            ElementsAre(StartsWith(source.place + "--" + key.name + ": '" + value +
                                                   "' is ignored, because ")));
}

TEST_F(RetiredSettings, RefuseAValueThatNeverExisted) {
    for (const RetiredKey& key : retired_keys) {
        for (const Source& source : sources_of(key.name, "0.99")) {
            const EarlyExit refused = exit_from(source.program, source.arguments, source.environment);
            EXPECT_EQ(refused.code, ExitCode::Usage);
            EXPECT_THAT(refused.output, AllOf(HasSubstr(source.place + "--" + key.name), HasSubstr("0.99"),
                                              HasSubstr("delete it")));
        }
    }
}

TEST_F(RetiredSettings, RefuseAList) {
    file.write("defaults = [\"0.13\", \"0.14\"]\n");
    EXPECT_THAT(exit_from({}, {"--config", file.path()}).output, HasSubstr("not a list"));
}

TEST_F(RetiredSettings, TakeEverySpellingOfTheirType) {
    EXPECT_THAT(warnings_of({.place = "", .arguments = {"--fair-queues", "--defaults", "0.14"}}), IsEmpty());
    EXPECT_THAT(warnings_of({.place = "", .environment = {"MUSTER_FLUSH_ON_LEAVE=on"}}), IsEmpty());
    file.write("defaults = 0.14\nbounded-backlogs = true\n[fair]\nqueues = false\n");
    EXPECT_THAT(warnings_of({.place = "", .arguments = {"--config", file.path()}}),
                ElementsAre(HasSubstr(":4: --fair-queues")));
}

TEST_F(RetiredSettings, CountOnlyInTheStrongestSource) {
    file.write("fair-queues = false\n");
    EXPECT_THAT(config_from({}, {"--config", file.path(), "--fair-queues"}).warnings, IsEmpty());
    EXPECT_THAT(config_from({}, {"--config", file.path()}, {"MUSTER_FAIR_QUEUES=false"}).warnings,
                ElementsAre(StartsWith("MUSTER_FAIR_QUEUES: ")));
}

TEST_F(RetiredSettings, AreSkippedAtAReloadToo) {
    const Config config = config_from({}, {"--config", file.path()});
    file.write("flush-on-leave = false\n");
    const Config again = std::get<Config>(load_again(config.sources));
    EXPECT_EQ(effective(again), plain);
    EXPECT_THAT(again.warnings, ElementsAre(HasSubstr("--flush-on-leave")));
}

TEST_F(RetiredSettings, IncludeTheValueAutoOfAsksExpire) {
    for (const Source& source : sources_of("asks-expire", "auto"))
        EXPECT_THAT(warnings_of(source), IsEmpty()) << source.place;
    EXPECT_TRUE(config_from({}).node.daemon.asks_expire);
    EXPECT_FALSE(config_from({}, {"--asks-expire", "off"}).node.daemon.asks_expire);
}

TEST_F(RetiredSettings, IncludeTwoValuesOfTheClassicPresetWithAWarning) {
    for (const auto& [name, value] :
         {std::pair{"failure-detection", "classic"}, std::pair{"seed-ask-again-after", "off"}})
        for (const Source& source : sources_of(name, value))
            EXPECT_THAT(warnings_of(source), ElementsAre(StartsWith(source.place + "--" + name + ": '" +
                                                                    value + "' is ignored, because ")));
}

TEST_F(RetiredSettings, IncludeTheTimeoutsThatOnlyAnImpatientLeaveAllows) {
    const std::string timeouts = "leave-timeout = \"5s\"\nphase-timeout = [\"cluster-leave=7s\"]\n";
    for (const char* const impatient : {"classic = true\n", "patient-leave = false\n"}) {
        file.write(impatient + timeouts);
        EXPECT_THAT(warnings_of({.place = "", .arguments = {"--config", file.path()}}),
                    ElementsAre(HasSubstr(":1: --"), HasSubstr(":2: --leave-timeout"),
                                HasSubstr(":3: --phase-timeout")));
    }
    file.write("classic = false\npatient-leave = true\n" + timeouts);
    EXPECT_EQ(exit_from({}, {"--config", file.path()}).code, ExitCode::Usage);
}

TEST_F(RetiredSettings, KeepTheOtherTimeoutsOfAnImpatientLeave) {
    DaemonConfig daemon =
        config_from({}, {"--classic", "--leave-timeout=10m", "--phase-timeout=cluster-leave=7s",
                         "--phase-timeout=service-stop=9s"})
            .node.daemon;
    EXPECT_EQ(daemon.leave_timeout, std::chrono::minutes{10});
    EXPECT_EQ(daemon.shutdown_phase(ShutdownPhase::ServiceStop).timeout, std::chrono::seconds{9});
}

TEST_F(RetiredSettings, LeaveAProgramItsOwnSettingOfThatName) {
    for (const RetiredKey& key : retired_keys) {
        std::string own;
        Program program;
        program.settings.add(key.name, text(own), "The program's own.");
        for (const std::string& value : {std::string{"mine.json"}, key.gone.front()}) {
            EXPECT_THAT(config_from(program, {"--" + key.name, value}).warnings, IsEmpty());
            EXPECT_EQ(own, value);
        }
        EXPECT_THAT(exit_from(program, {"--help-all"}).output, HasSubstr("--" + key.name));
    }
}

TEST_F(RetiredSettings, LeaveAProgramItsOwnTableOfThatName) {
    std::string colour;
    Program program;
    program.settings.add("defaults-colour", text(colour), "The program's own.");
    file.write("[defaults]\ncolour = \"red\"\n");
    EXPECT_THAT(config_from(program, {"--config", file.path()}).warnings, IsEmpty());
    EXPECT_EQ(colour, "red");
}

TEST_F(RetiredSettings, LeaveAProgramItsOwnArgument) {
    for (const Items& arguments :
         {Items{"--defaults"}, Items{"--defaults", "my.ini"}, Items{"--defaults=0.14"}})
        EXPECT_EQ(config_from({.takes_arguments = true}, arguments).arguments, arguments);
}

TEST_F(RetiredSettings, AreInNoHelpOrOutput) {
    for (const char* const action : {"--help-all", "--print-config", "--example-config", "--settings-page"}) {
        const EarlyExit shown = exit_from({}, {"--fair-queues", action});
        ASSERT_THAT(shown.output, HasSubstr("stable-after")) << action;
        for (const RetiredKey& key : retired_keys)
            EXPECT_THAT(shown.output, AllOf(Not(HasSubstr("--" + key.name)), Not(HasSubstr(key.name + " = ")),
                                            Not(HasSubstr('`' + key.name + '`'))))
                << action;
    }
}

TEST_F(RetiredSettings, AreNotSuggestedForAMistypedName) {
    ASSERT_THAT(exit_from({}, {"--stable-afterr=5s"}).output, HasSubstr("did you mean --stable-after"));
    for (const RetiredKey& key : retired_keys) {
        const std::string mistyped = 'x' + key.name.substr(1);
        file.write(mistyped + " = true\n");
        for (const Items& arguments : {Items{"--" + mistyped}, Items{"--config", file.path()}})
            EXPECT_THAT(exit_from({}, arguments).output,
                        AllOf(HasSubstr(mistyped), Not(HasSubstr(key.name))));
    }
}

TEST_F(RetiredSettings, ChangeNoLineOfThePrintedConfiguration) {
    EXPECT_EQ(exit_from({}, {"--defaults=0.14", "--print-config"}).output,
              exit_from({}, {"--print-config"}).output);
}

} // namespace
} // namespace muster::config::retired_settings_test
