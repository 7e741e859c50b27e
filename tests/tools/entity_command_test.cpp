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

TEST(RetryAll, ListsEverythingFirstAndNamesEachMessageOnceInBatches) {
    std::string many;
    for (int key = 1000; key < 1300; ++key)
        many += R"({"id":"01","encodedKey":")" + std::to_string(key) + R"("},)";
    const std::map<std::string, std::string> pages{
        {"", R"({"failing":[)" + many + R"({"encodedKey":"a,%FF","id":"02"}],"next":"aa"})"},
        {"aa", R"({"failing":[{"encodedKey":"a,%FF","id":"02"}]})"}};
    std::vector<std::string> batches;
    const auto get_page = [&](const std::string& from) -> result<Answer> {
        EXPECT_TRUE(batches.empty());
        return Answer{200, pages.at(from), {}};
    };
    const auto put = [&batches](const std::string& messages) -> result<Answer> {
        batches.push_back(messages);
        const auto count = std::ranges::count(messages, ',') + 1;
        return Answer{200, R"({"retriedCount":)" + std::to_string(count) + "}", {}};
    };
    EXPECT_EQ(retry_all_failing(get_page, put).value().body, R"({"retriedCount":301})");
    EXPECT_THAT(batches, testing::ElementsAre(testing::StartsWith("01:1000,01:1001,"),
                                              testing::EndsWith("01:1299,02:a%2C%FF")));
}

TEST(RetryAll, FailsWithBothCountsIfAKeyWasNotReached) {
    const auto get_page = [](const std::string&) -> result<Answer> {
        return Answer{200, R"({"failing":[{"encodedKey":"a","id":"01"},{"encodedKey":"b","id":"01"}]})", {}};
    };
    const auto put = [](const std::string&) -> result<Answer> {
        return Answer{200, R"({"retriedCount":1,"unreachedCount":1,"error":"it is moving"})", {}};
    };
    const Answer answer = retry_all_failing(get_page, put).value();
    EXPECT_EQ(answer.status, 503);
    EXPECT_THAT(answer.body,
                testing::HasSubstr("1 messages were retried, and 1 were not reached: it is moving"));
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

TEST(EntityArguments, TakeAllOnlyForRetryAndForceOnlyForOneMessage) {
    EXPECT_EQ(key_and_id({"retry", "ledgers", "--all"}), "/");
    EXPECT_EQ(key_and_id({"discard", "ledgers", "main", "ff01", "--force"}), "main/ff01");
    EXPECT_THAT(key_and_id({"retry", "ledgers"}), testing::HasSubstr("or --all"));
    for (const auto& words :
         {std::vector{"discard", "ledgers", "--all"}, std::vector{"retry", "ledgers", "main", "--all"},
          std::vector{"retry", "ledgers", "--all", "--force"}})
        EXPECT_THAT(key_and_id(words), testing::HasSubstr("retry TYPE --all"));
    EXPECT_THAT(key_and_id({"erase", "ledgers", "main", "--force"}),
                testing::HasSubstr("only retry and discard"));
}

} // namespace
} // namespace muster::tools
