// SPDX-License-Identifier: Apache-2.0
#include "tools/muster/entity_command.hpp"

#include <gmock/gmock.h>
#include <map>

namespace muster::tools {
namespace {

/// A page that is not given is refused.
Answer joined_failures(const std::map<std::string, std::string>& pages, std::size_t limit) {
    const auto get_page = [&pages](const std::string& from) -> result<Answer> {
        return pages.contains(from) ? Answer{200, pages.at(from), {}} : Answer{503, {}, {}};
    };
    return join_failing_pages(get_page, limit).value();
}

TEST(FailingPages, GoOnPastEmptyOnesAndListAMessageOnceWithItsLatestAttempt) {
    const std::map<std::string, std::string> pages{
        {"", R"({"failing":[{"encodedKey":"a","id":"01","attempts":1}],"next":"aa"})"},
        {"aa", R"({"failing":[],"next":"bb"})"},
        {"bb", R"({"failing":[{"encodedKey":"b","id":"01"},{"encodedKey":"a","id":"01","attempts":2}]})"}};
    EXPECT_EQ(joined_failures(pages, 2).body,
              R"({"failing":[{"encodedKey":"a","id":"01","attempts":2},{"encodedKey":"b","id":"01"}]})");
}

TEST(FailingPages, EndAtTheLimitAndSayThatThereMayBeMore) {
    for (const char* page :
         {R"({"failing":[{"id":"01"},{"id":"02"}]})", R"({"failing":[{"id":"01"}],"next":"aa"})"})
        EXPECT_EQ(joined_failures({{"", page}}, 1).body, R"({"failing":[{"id":"01"}],"more":true})");
}

TEST(FailingPages, EndIfTheyGoRoundInACircle) {
    const std::map<std::string, std::string> pages{
        {"", R"({"next":"aa"})"}, {"aa", R"({"next":"bb"})"}, {"bb", R"({"next":"aa"})"}};
    EXPECT_EQ(joined_failures(pages, 1).body, R"({"failing":[],"more":true})");
}

TEST(FailingPages, AreNoListIfOneIsRefused) {
    EXPECT_EQ(joined_failures({{"", R"({"failing":[{"id":"01"}],"next":"aa"})"}}, 5).status, 503);
}

/// "KEY/ID", or the refusal.
std::string key_and_id(std::vector<const char*> words) {
    words.insert(words.begin(), {"muster", "entity"});
    const auto outcome = parse_muster_options(static_cast<int>(words.size()), words.data());
    if (const auto* const options = std::get_if<MusterOptions>(&outcome))
        return options->key + '/' + options->entity.id;
    return std::get<MusterEarlyExit>(outcome).output;
}

TEST(EntityArguments, EndWithAnIdForRetryAndDiscardOnly) {
    EXPECT_EQ(key_and_id({"discard", "ledgers", "main", "ff01"}), "main/ff01");
    EXPECT_EQ(key_and_id({"retry", "singleton", "ff01"}), "/ff01");
    EXPECT_THAT(key_and_id({"discard", "ledgers", "main"}), testing::HasSubstr("give the id"));
    EXPECT_THAT(key_and_id({"erase", "ledgers", "main", "ff01"}),
                testing::HasSubstr("only retry and discard"));
    EXPECT_THAT(key_and_id({"failing", "ledgers", "main"}), testing::HasSubstr("use show"));
}

} // namespace
} // namespace muster::tools
