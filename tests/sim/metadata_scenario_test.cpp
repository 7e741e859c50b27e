// SPDX-License-Identifier: Apache-2.0
/// The scenario `metadata` as data. The stage `seeds` runs it.
#include "../simulation/scenario.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::sim {
namespace {

TEST(MetadataScenario, DrawsLossPartitionsAndChurnAndComesBackFromJson) {
    std::set<Fault::Kind> kinds;
    std::set<bool> large;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        const Scenario drawn = Scenario::named("metadata", 30, seed).value();
        for (const Fault& fault : drawn.faults) kinds.insert(fault.kind);
        large.insert(drawn.nodes > 10);
        const auto read = Scenario::from_json(drawn.to_json());
        ASSERT_TRUE(read.has_value()) << read.error().message();
        EXPECT_EQ(*read, drawn);
    }
    using enum Fault::Kind;
    for (const Fault::Kind kind : {Lossy, Partition, Crash, Leave, Pause})
        EXPECT_TRUE(kinds.contains(kind)) << to_string(kind);
    EXPECT_EQ(large.size(), 2U);
}

TEST(MetadataScenario, RefusesRatesOutOfRange) {
    EXPECT_TRUE(Scenario::from_json(R"({"metadata_updates": {}})").has_value());
    const auto refused = Scenario::from_json(R"({"metadata_updates": {"per_second": 0}})");
    ASSERT_FALSE(refused.has_value());
    EXPECT_NE(refused.error().message().find("metadata_updates.per_second"), std::string::npos);
}

} // namespace
} // namespace muster::sim
