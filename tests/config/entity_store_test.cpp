// SPDX-License-Identifier: Apache-2.0
/// The setting entity-store, whose password only the program gets.
#include <muster/config/config.hpp>

#include "config/effective_settings.hpp"
#include "scratch_file.hpp"
#include <gmock/gmock.h>

namespace muster::config {
namespace {

constexpr const char* url_with_passwords = "postgresql://shop:horse@db.invalid/shop?sslpassword=horse";

auto shows_but_hides_password(const char* text) {
    return testing::AllOf(testing::HasSubstr(text), testing::Not(testing::HasSubstr("horse")));
}

TEST(EntityStoreSetting, GivesItsPasswordOnlyToTheProgram) {
    const std::string url = url_with_passwords;
    const ScratchFile file{"entity-store = '" + url + "'\n"};
    const auto is_hidden = shows_but_hides_password("postgresql://shop:***@db.invalid/shop?sslpassword=***");
    for (auto [arguments, environment] : {std::pair<Items, Items>{{"--entity-store", url}, {}},
                                          {{}, {"MUSTER_ENTITY_STORE=" + url}},
                                          {{"--config", file.path()}, {}}}) {
        const Config config = std::get<Config>(load({}, arguments, environment));
        EXPECT_EQ(config.entity_store, url);
        EXPECT_THAT(config.warnings, testing::IsEmpty());
        EXPECT_THAT(to_json(config.settings), is_hidden);
        arguments.emplace_back("--print-config");
        EXPECT_THAT(std::get<EarlyExit>(load({}, arguments, environment)).output, is_hidden);
    }
}

TEST(DropNewerFieldsSetting, IsOffUntilAnOperatorGivesIt) {
    const auto drops = [](Items arguments, Items environment) {
        return std::get<Config>(load({}, arguments, environment)).node.daemon.drops_newer_fields;
    };
    const ScratchFile file{"drop-newer-fields = true\n"};
    EXPECT_FALSE(drops({}, {}));
    EXPECT_TRUE(drops({"--drop-newer-fields"}, {}));
    EXPECT_TRUE(drops({}, {"MUSTER_DROP_NEWER_FIELDS=true"}));
    EXPECT_TRUE(drops({"--config", file.path()}, {}));
}

TEST(EntityStoreSetting, IsRefusedWithoutQuotingAPassword) {
    const auto error_of = [](Items arguments) {
        return std::get<EarlyExit>(load({}, std::move(arguments), {})).output;
    };
    EXPECT_THAT(
        error_of({"--entity-store", "mysql://shop:horse@db.invalid"}),
        shows_but_hides_password("--entity-store: the location is of no known kind; use sqlite:PATH"));
    EXPECT_THAT(error_of({"--entity-store", "postgresql://shop:a/horse@db.invalid"}),
                shows_but_hides_password("%2F"));
    EXPECT_THAT(error_of({url_with_passwords}), shows_but_hides_password("unexpected argument"));
}

TEST(EntityStoreSetting, InOneArgumentWithItsFlagIsNamedWithoutThePassword) {
    const std::string url = "postgresql://shop:horse==@db.invalid/shop";
    const auto is_named = shows_but_hides_password("--entity-store: the flag and its value are one argument");
    for (const char* flag : {"--entity-store ", "--entity-store: ", "--entity-store\n"}) {
        EXPECT_THAT(std::get<EarlyExit>(load({}, {flag + url}, {})).output, is_named);
        Program program;
        program.takes_arguments = true;
        EXPECT_THAT(std::get<EarlyExit>(load(program, {flag + url}, {})).output, is_named);
    }
    EXPECT_THAT(std::get<EarlyExit>(load({}, {"--entity-stor " + url}, {})).output,
                shows_but_hides_password("did you mean --entity-store?"));
}

TEST(EntityStoreSetting, GivenToAnotherFlagIsNotQuotedWithItsPassword) {
    Items names{"config", "check-config"};
    const Config defaults = std::get<Config>(load({}, Items{}, {}));
    for (const EffectiveSetting& setting : defaults.settings) names.push_back(setting.name);
    for (const std::string& name : names) {
        const Loaded outcome = load({}, {"--" + name + "=" + url_with_passwords}, {});
        const auto* const early = std::get_if<EarlyExit>(&outcome);
        EXPECT_THAT(early ? Items{early->output} : std::get<Config>(outcome).warnings,
                    testing::Each(testing::Not(testing::HasSubstr("horse"))));
    }
}

TEST(EntityStoreSetting, IsRefusedWithTheMaskInPlaceOfItsPassword) {
    const ScratchFile printed{
        std::get<EarlyExit>(load({}, {"--entity-store", url_with_passwords, "--print-config"}, {})).output};
    EXPECT_THAT(std::get<EarlyExit>(load({}, {"--config", printed.path()}, {})).output,
                testing::HasSubstr("--entity-store: its password is ***"));
}

TEST(EntityStoreSetting, InSqliteIsCheckedForItsFolder) {
    const auto checked = [](const std::string& path) {
        return std::get<EarlyExit>(load({}, {"--check-config", "--entity-store", "sqlite:" + path}, {})).code;
    };
    EXPECT_EQ(checked("/no/such/state.db"), ExitCode::CannotStart);
    EXPECT_EQ(checked(ScratchFile{""}.path()), ExitCode::Stopped);
}

TEST(EntityStoreSetting, IsCheckedByLibpq) {
    const auto checked = [](const std::string& rest) {
        return std::get<EarlyExit>(
            load({}, {"--check-config", "--entity-store", "postgresql://shop:horse@db.invalid/" + rest}, {}));
    };
    for (const char* rest : {"shop?schema=public", "sh%op", "shop?sslmode"}) {
        EXPECT_EQ(checked(rest).code, ExitCode::CannotStart) << rest;
        EXPECT_THAT(checked(rest).output, shows_but_hides_password("libpq cannot parse"));
    }
    EXPECT_EQ(checked("shop?allow_fsync_off=true&sslmode=require").code, ExitCode::Stopped);
}

} // namespace
} // namespace muster::config
