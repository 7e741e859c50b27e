// SPDX-License-Identifier: Apache-2.0
// Who monitors whom where monitoring is mutual (protocol.md §12.8).
#include "../sbr_support.hpp"
#include "base/split_mix64.hpp"

#include "cluster/failure/monitor_graph.hpp"
#include <cmath>
#include <gtest/gtest.h>
#include <map>
#include <set>

namespace {

using namespace muster;

std::vector<Member> members(std::size_t count, std::uint64_t seed = 1) {
    SplitMix64 random(seed);
    std::vector<Member> all;
    for (std::size_t i = 0; i < count; ++i) {
        const auto uid = static_cast<std::int64_t>(random());
        all.emplace_back(test::node("n" + std::to_string(i), uid), MemberStatus::Up,
                         std::vector<std::string>{"dc-default"}, static_cast<std::int32_t>(i) + 1);
    }
    std::ranges::sort(all, {}, &Member::unique_address);
    return all;
}

struct Graph {
    explicit Graph(std::vector<Member> members, std::vector<UniqueAddress> gone = {})
        : all(std::move(members)), unreachable(std::move(gone)) {
        std::ranges::sort(unreachable);
        for (const Member& m : all)
            of[m.unique_address()] =
                rule.around(m.unique_address(),
                            {.all = all, .data_center = "default", .unreachable = unreachable})
                    .nodes;
    }
    bool has(const UniqueAddress& a, const UniqueAddress& b) const {
        return std::ranges::count(of.at(a), b, &Neighbour::node) != 0;
    }
    std::size_t links() const {
        std::size_t count = 0;
        for (const auto& [node, neighbours] : of) count += neighbours.size();
        return count / 2;
    }
    /// How many can be reached from the first that is not in `without`.
    std::size_t connected(const std::set<UniqueAddress>& without) const {
        std::vector<UniqueAddress> next;
        for (const auto& [node, neighbours] : of)
            if (next.empty() && !without.contains(node)) next.push_back(node);
        std::set<UniqueAddress> found(next.begin(), next.end());
        while (!next.empty()) {
            const UniqueAddress at = next.back();
            next.pop_back();
            for (const Neighbour& n : of.at(at))
                if (!without.contains(n.node) && found.insert(n.node).second) next.push_back(n.node);
        }
        return found.size();
    }

    MonitorGraph rule{9};
    std::vector<Member> all;
    std::vector<UniqueAddress> unreachable;
    std::map<UniqueAddress, std::vector<Neighbour>> of;
};

TEST(MonitorGraph, IsMutual) {
    for (const std::size_t size : {2U, 3U, 10U, 11U, 25U, 100U}) {
        const Graph graph(members(size));
        for (const auto& [node, neighbours] : graph.of)
            for (const Neighbour& n : neighbours) EXPECT_TRUE(graph.has(n.node, node)) << "of " << size;
    }
}

TEST(MonitorGraph, AFewMembersAllMonitorEachOther) {
    for (const std::size_t size : {1U, 2U, 5U, 10U})
        EXPECT_EQ(Graph(members(size)).links(), size * (size - 1) / 2);
}

TEST(MonitorGraph, EveryMemberHasSomeTenMonitors) {
    const Graph graph(members(400));
    for (const auto& [node, neighbours] : graph.of) {
        EXPECT_LE(neighbours.size(), 10U);
        EXPECT_GE(neighbours.size(), 8U);
    }
    EXPECT_NEAR(static_cast<double>(graph.links()) / 200, 10.0, 0.2);
}

TEST(MonitorGraph, AMemberThatComesMovesItsOwnLinksOnly) {
    const std::vector<Member> all = members(200);
    std::vector<Member> fewer = all;
    fewer.erase(fewer.begin() + 77);
    const Graph before(fewer);
    const Graph after(all);
    std::size_t moved = 0;
    for (const auto& [node, neighbours] : before.of)
        for (const Neighbour& n : neighbours) moved += after.has(node, n.node) ? 0 : 1;
    EXPECT_LE(moved / 2, 5U) << "one link a ring makes room";
}

/// The second eigenvalue says how well a graph is mixed: a ring has nearly its degree, the best random graphs
/// of degree 10 have 6.
TEST(MonitorGraph, IsAnExpander) {
    for (const std::size_t size : {50U, 400U}) {
        const Graph graph(members(size, size));
        std::map<UniqueAddress, double> weight;
        SplitMix64 random(7);
        for (const auto& [node, neighbours] : graph.of) weight[node] = static_cast<double>(random() % 1000);
        double growth = 0;
        for (int round = 0; round < 200; ++round) {
            double mean = 0;
            for (const auto& [node, w] : weight) mean += w / static_cast<double>(size);
            double length = 0;
            for (auto& [node, w] : weight) {
                w -= mean;
                length += w * w;
            }
            std::map<UniqueAddress, double> next;
            double grown = 0;
            for (const auto& [node, neighbours] : graph.of) {
                double& sum = next[node];
                for (const Neighbour& n : neighbours) sum += weight[n.node] / std::sqrt(length);
                grown += sum * sum;
            }
            growth = std::sqrt(grown);
            weight = std::move(next);
        }
        EXPECT_LT(growth, 7.5) << "of " << size;
    }
}

TEST(MonitorGraph, StaysConnectedWhenHalfOfTheMembersDie) {
    const Graph graph(members(200));
    SplitMix64 random(3);
    for (int round = 0; round < 20; ++round) {
        std::set<UniqueAddress> dead;
        for (const Member& m : graph.all)
            if (random() % 2 == 0) dead.insert(m.unique_address());
        EXPECT_GE(graph.connected(dead) + 2, graph.all.size() - dead.size());
    }
}

TEST(MonitorGraph, AfterAMassCrashEveryDeadMemberKeepsALivingMonitorAndTheLivingFindEachOther) {
    SplitMix64 random(5);
    for (const std::size_t living : {1U, 2U, 12U, 60U}) {
        const std::vector<Member> all = members(120, living);
        std::vector<UniqueAddress> dead;
        for (const Member& m : all) dead.push_back(m.unique_address());
        for (std::size_t i = 0; i < living; ++i)
            dead.erase(dead.begin() + static_cast<std::ptrdiff_t>(random() % dead.size()));
        const std::set<UniqueAddress> gone(dead.begin(), dead.end());
        const Graph graph(all, dead);
        EXPECT_EQ(graph.connected(gone), living);
        for (const UniqueAddress& node : dead)
            EXPECT_TRUE(std::ranges::any_of(graph.all,
                                            [&](const Member& m) {
                                                return !gone.contains(m.unique_address()) &&
                                                       graph.has(m.unique_address(), node);
                                            }))
                << living << " live";
    }
}

TEST(MonitorGraph, MembersOfOtherDataCentersDoNotCount) {
    std::vector<Member> all = members(3);
    all.emplace_back(test::node("x"), MemberStatus::Up, std::vector<std::string>{"dc-other"}, 9);
    EXPECT_EQ(Graph(all).of.at(all.front().unique_address()).size(), 2U);
}

} // namespace
