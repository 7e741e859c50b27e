// SPDX-License-Identifier: Apache-2.0
/// A program's setting that has the name of one of muster's settings or flags.
#include <muster/config/config.hpp>

#include "config/command_line.hpp"
#include "config/sources.hpp"
#include "scratch_file.hpp"
#include <algorithm>
#include <gmock/gmock.h>

namespace muster::config {
namespace {

class HiddenSettings : public testing::Test {
protected:
    Loaded load_with_own(const std::string& name, Items arguments, Items environment = {}) {
        own.clear();
        Program program;
        program.settings.add(name, text(own), "Belongs to the program.");
        return load(std::move(program), std::move(arguments), std::move(environment));
    }
    /// Throws for an EarlyExit.
    Config config_with_own(const std::string& name, Items arguments, Items environment = {}) {
        return std::get<Config>(load_with_own(name, std::move(arguments), std::move(environment)));
    }
    static Items names_of_muster() {
        Items names{"config"};
        for (const Action& action : actions) names.emplace_back(action.name);
        const Config plain = std::get<Config>(load(Program{}, Items{}, Items{}));
        for (const EffectiveSetting& setting : plain.settings) names.push_back(setting.name);
        return names;
    }

    std::string own;
};

TEST_F(HiddenSettings, LeaveEveryFlagAndVariableToTheProgramWithOneWarning) {
    for (const std::string& name : names_of_muster()) {
        SCOPED_TRACE(name);
        const Config by_flag = config_with_own(name, {"--" + name, "a flag"});
        EXPECT_EQ(own, "a flag");
        EXPECT_THAT(by_flag.warnings,
                    testing::ElementsAre(testing::HasSubstr("'" + name + "' hides muster's")));
        EXPECT_EQ(std::ranges::count(by_flag.settings, name, &EffectiveSetting::name), 1);

        config_with_own(name, {}, {environment_name(name) + "=a variable"});
        EXPECT_EQ(own, "a variable");
    }
}

TEST_F(HiddenSettings, LeaveAKeyToTheProgramAlsoInATableAndAtAReload) {
    const ScratchFile file{"[asks]\nexpire = \"off\"\n"};
    const Config config = config_with_own("asks-expire", {"--config", file.path()});
    EXPECT_EQ(own, "off");
    EXPECT_TRUE(config.node.daemon.asks_expire);

    const Config again = std::get<Config>(load_again(config.sources));
    EXPECT_TRUE(again.node.daemon.asks_expire);
    EXPECT_EQ(again.warnings, config.warnings) << "a Service prints only new ones";
    EXPECT_FALSE(is_reloadable(*config_with_own("log-level", {}).sources, "log-level"));
}

TEST_F(HiddenSettings, KeepDefaultsThatDependOnWhetherTheyAreGiven) {
    EXPECT_TRUE(
        config_with_own("management-listen", {"--management-listen", "x"}).management_port_is_default);

    const Config config = config_with_own(
        "fast-heartbeat-interval", {"--fast-heartbeat-interval", "x", "--heartbeat-interval", "100ms"});
    EXPECT_EQ(config.node.daemon.cluster.failure_detector.fast_heartbeat_interval.count(), 100);
}

TEST_F(HiddenSettings, AreLeftOutOfTheHelp) {
    const std::string help = std::get<EarlyExit>(load_with_own("help", {"-h"})).output;
    EXPECT_THAT(help, testing::HasSubstr("--help TEXT"));
    EXPECT_THAT(help, testing::Not(testing::HasSubstr("Lists the basic settings.")));
    EXPECT_THAT(help, testing::HasSubstr("Lists all settings."));
}

} // namespace
} // namespace muster::config
