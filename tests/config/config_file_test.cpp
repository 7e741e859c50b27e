// SPDX-License-Identifier: Apache-2.0
/// Settings from a file and from the environment.
#include "config/config_file.hpp"

#include "config/effective_settings.hpp"
#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <gmock/gmock.h>

namespace muster::config {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Settings some_settings() {
    Settings settings;
    for (const char* const name : {"listen", "stable-after", "management-writes", "phi-threshold"})
        settings.add(name, {}, {});
    settings.add("seed", {.shape = Value::Shape::List}, {});
    return settings;
}
const Settings known = some_settings();

std::string error_of(std::string_view text) {
    const auto parsed = parse_config(text, "n.toml", known);
    return parsed ? std::string{} : parsed.error().message();
}

TEST(ConfigFile, GivesEachSettingItsTextAndItsLine) {
    const auto settings = parse_config("listen = '1.2.3.4:5'\nseed = ['a:1', 'b:2']\nphi-threshold = 8.5\n"
                                       "[management]\nwrites = true\n",
                                       "n.toml", known);
    ASSERT_TRUE(settings) << settings.error().message();
    EXPECT_THAT(settings->at("listen").values, ElementsAre("1.2.3.4:5"));
    EXPECT_THAT(settings->at("seed").values, ElementsAre("a:1", "b:2"));
    EXPECT_THAT(settings->at("phi-threshold").values, ElementsAre("8.5"));
    EXPECT_THAT(settings->at("management-writes").values, ElementsAre("true"));
    EXPECT_EQ(settings->at("management-writes").from, "n.toml:5");
}

TEST(ConfigFile, NamesTheLineAndTheNearestSetting) {
    EXPECT_THAT(error_of("\nstabel-after = '2s'"), HasSubstr("n.toml:2: there is no setting 'stabel-after'"));
    EXPECT_THAT(error_of("\nstabel-after = '2s'"), HasSubstr("did you mean 'stable-after'?"));
    EXPECT_THAT(error_of("entirely-different-words = 1"), HasSubstr("--example-config"));
    EXPECT_THAT(error_of("listen = "), HasSubstr("n.toml:1"));
    EXPECT_THAT(error_of("listen = 1979-05-27"), HasSubstr("is not a string"));
    EXPECT_THAT(error_of("seed = [['a']]"), HasSubstr("is not a string"));
    EXPECT_THAT(error_of("management-writes = true\n[management]\nwrites = false"), HasSubstr("set twice"));
    EXPECT_THAT(error_of("listen = 'a'\nlisten = 'b'"), HasSubstr("n.toml:2"));
    EXPECT_NE(error_of("\xff\xfe = 1"), "");
}

TEST(ConfigFile, AdvisesQuotesForTextWithoutThem) {
    for (const char* const line : {"stable-after = 20s", "listen = 127.0.0.1:1", "listen = off",
                                   "seed = [a:1]", "listen = first:1", "listen = node:1"})
        EXPECT_THAT(error_of(line), HasSubstr("in quotes")) << line;
    EXPECT_THAT(error_of("listen = 'a'\nlisten = 'b'"), testing::Not(HasSubstr("in quotes")));
}

TEST(ConfigFile, GivesNoEmptyText) {
    const auto settings = parse_config("listen = ''\nseed = ['', 'b:2']", "n.toml", known);
    ASSERT_TRUE(settings) << settings.error().message();
    EXPECT_THAT(settings->at("listen").values, ElementsAre());
    EXPECT_THAT(settings->at("seed").values, ElementsAre("b:2"));
}

TEST(ConfigFile, MayHaveAnythingWhereATableHasItsName) {
    for (const std::string_view text : {"[`x`]", "[\x11y]", "[", "[]", "[[`"})
        EXPECT_NE(error_of(text), "") << text;
}

TEST(ConfigFile, IsReadWholeOrNotAtAll) {
    EXPECT_EQ(read_config("/no/such/file", known).error().subject, "/no/such/file");
    EXPECT_FALSE(read_config("/", known));
    EXPECT_EQ(read_config("/dev/zero", known).error(), Errc::too_large);
}

TEST(Environment, HasTheNamesOfTheFlags) {
    EXPECT_EQ(environment_name("stable-after"), "MUSTER_STABLE_AFTER");
    Items warnings;
    const auto settings =
        read_environment({"MUSTER_SEED=a:1,b:2", "MUSTER_LISTEN=x,y"}, known, warnings).value();
    EXPECT_THAT(settings.at("seed").values, ElementsAre("a:1", "b:2"));
    EXPECT_THAT(settings.at("listen").values, ElementsAre("x,y"));
    EXPECT_EQ(settings.at("seed").from, "MUSTER_SEED");
    EXPECT_EQ(settings.size(), 2U);
}

TEST(Environment, DoesNotSetWhatAVariableLeavesEmpty) {
    Items warnings;
    auto settings = read_environment({"MUSTER_LISTEN=", "MUSTER_SEED=,a:1,,"}, known, warnings).value();
    EXPECT_THAT(settings.at("seed").values, ElementsAre("a:1"));
    settings.merge(parse_config("listen = 'x:1'\nseed = ['b:2']", "n.toml", known).value());
    EXPECT_THAT(settings.at("listen").values, ElementsAre("x:1")) << "the file's value counts";
    EXPECT_THAT(settings.at("seed").values, ElementsAre("a:1"));
}

TEST(EffectiveSettings, AreReadBackFromTheirOwnFile) {
    const std::vector<EffectiveSetting> settings{{"listen", {"a \"b\"\n\\ \x01"}, "flag", "", false},
                                                 {"seed", {"a:1", "b:2"}, "n.toml:3", "", true},
                                                 {"phi-threshold", {"8"}, "default", "", false},
                                                 {"management-writes", {"true"}, "default", "", false},
                                                 {"stable-after", {"007"}, "default", "", false}};
    const auto read = parse_config(to_toml(settings), "n.toml", known);
    ASSERT_TRUE(read) << read.error().message();
    for (const EffectiveSetting& setting : settings) EXPECT_EQ(read->at(setting.name).values, setting.values);
    EXPECT_EQ(boost::json::parse(to_json(settings)).at("settings").as_array().size(), settings.size());
    EXPECT_TRUE(parse_config(example_toml("p", settings), "n.toml", known)->empty())
        << "all of it is a comment";
}

TEST(EffectiveSettings, TellWhatDiffers) {
    const std::vector<EffectiveSetting> before{{"a", {"1"}, "x", "", false}, {"b", {"2"}, "x", "", false}};
    const std::vector<EffectiveSetting> after{{"a", {"1"}, "y", "", false}, {"b", {"3"}, "x", "", false}};
    EXPECT_THAT(changed_settings(before, after), ElementsAre("b"));
}

} // namespace
} // namespace muster::config
