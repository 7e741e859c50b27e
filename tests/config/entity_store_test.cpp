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

} // namespace
} // namespace muster::config
