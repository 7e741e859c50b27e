// SPDX-License-Identifier: Apache-2.0
/// The scenario `fleet` as data. The stage `seeds` runs it.
#include "../simulation/scenario.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::sim {
namespace {

TEST(Fleet, DrawsEveryDisturbanceAndComesBackFromJson) {
    std::set<Fault::Kind> kinds;
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        const Scenario drawn = Scenario::named("fleet", 100, seed).value();
        for (const Fault& fault : drawn.faults) kinds.insert(fault.kind);
        const auto read = Scenario::from_json(drawn.to_json());
        ASSERT_TRUE(read.has_value()) << read.error().message();
        EXPECT_EQ(*read, drawn);
        EXPECT_GE(drawn.protected_nodes().size(), 99U);
    }
    using enum Fault::Kind;
    EXPECT_EQ(kinds, (std::set{Start, Leave, Pause, SlowCpu}));
}

TEST(Fleet, RefusesWhatItCannotJudge) {
    const auto refusal = [](const std::string& fields) {
        const auto read = Scenario::from_json(R"({"tells_per_second": 0, )" + fields + "}");
        return read ? std::string{} : read.error().message();
    };
    const std::string slow = R"("faults": [{"kind": "slow-cpu", "nodes": [0], "amount": 2}])";
    EXPECT_EQ(refusal(R"("fleet": {}, )" + slow), "");
    EXPECT_NE(refusal(slow).find("requires fleet"), std::string::npos);
    EXPECT_NE(refusal(R"("fleet": {"cores": 0})").find("fleet.cores"), std::string::npos);
    EXPECT_NE(refusal(R"("fleet": {}, "faults": [{"kind": "crash", "nodes": [0]}])").find("slow-cpu"),
              std::string::npos);
}

} // namespace
} // namespace muster::sim
