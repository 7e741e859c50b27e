// SPDX-License-Identifier: Apache-2.0
/// The scenario `topics` as data. The stage `seeds` runs it.
#include "../simulation/scenario.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::sim {
namespace {

TEST(TopicScenario, DrawsJoinsBesideFaultsAndBothKindsOfMailboxAndComesBackFromJson) {
    std::set<Fault::Kind> kinds;
    std::set<std::pair<bool, bool>> consumers;
    std::set<bool> uses_filters;
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        const Scenario drawn = Scenario::named("topics", 8, seed).value();
        for (const Fault& fault : drawn.faults) kinds.insert(fault.kind);
        consumers.emplace(drawn.topics.value().shares_mailbox, drawn.topics.value().hung_topics > 500);
        uses_filters.insert(drawn.topics.value().uses_filters);
        const auto read = Scenario::from_json(drawn.to_json());
        ASSERT_TRUE(read.has_value()) << read.error().message();
        EXPECT_EQ(*read, drawn);
    }
    using enum Fault::Kind;
    EXPECT_EQ(kinds, (std::set{Start, Leave, Pause, Reset}));
    EXPECT_EQ(consumers.size(), 4U);
    EXPECT_EQ(uses_filters.size(), 2U);
}

TEST(TopicScenario, RefusesFaultsThatMayLosePublications) {
    Scenario scenario = Scenario::named("topics", 3, 1).value();
    scenario.faults = {{std::chrono::seconds{20}, Fault::Kind::Crash, {2}, {}, {}, 0}};
    EXPECT_EQ(scenario.validate().error().subject, "topics");
    scenario.faults.clear();
    scenario.topics.value().hung_topics = 0;
    EXPECT_EQ(scenario.validate().error().subject, "topics.hung_topics");
}

} // namespace
} // namespace muster::sim
