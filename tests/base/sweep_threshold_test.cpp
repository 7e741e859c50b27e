// SPDX-License-Identifier: Apache-2.0
#include "base/sweep_threshold.hpp"

#include <algorithm>
#include <cstddef>
#include <gtest/gtest.h>
#include <vector>

namespace muster {
namespace {

TEST(SweepThreshold, TestsAFewEntriesForEachInsertionAndBoundsTheEndedOnes) {
    constexpr std::size_t insertions = 20'000;
    for (const std::size_t lasting : {0U, 10U, 63U, 5000U, 20'000U}) {
        SweepThreshold threshold;
        std::vector<std::size_t> table;
        std::size_t tests = 0;
        const auto has_ended = [&](std::size_t entry) {
            ++tests;
            return entry >= lasting;
        };
        for (std::size_t entry = 0; entry < insertions; ++entry) {
            threshold.sweep_if_reached(table, has_ended);
            table.push_back(entry);
            ASSERT_LE(table.size(), std::max(SweepThreshold::size_min, 2 * lasting));
        }
        EXPECT_LE(tests, 2 * insertions) << lasting;
        EXPECT_GE(table.size(), lasting);
    }
}

} // namespace
} // namespace muster
