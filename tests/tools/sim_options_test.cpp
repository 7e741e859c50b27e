// SPDX-License-Identifier: Apache-2.0
/// The seeds that muster-sim is given.
#include "../simulation/tool/options.hpp"

#include <gtest/gtest.h>
#include <limits>
#include <vector>

namespace muster::tools {
namespace {

std::optional<Seeds> seeds_given(std::vector<const char*> args) {
    args.insert(args.begin(), "muster-sim");
    return std::get<SimOptions>(parse_options(static_cast<int>(args.size()), args.data())).seeds;
}

TEST(SimSeeds, OfTheCommandLineWinOverThatOfAFileEvenIfTheyAreTheDefault) {
    EXPECT_FALSE(seeds_given({"--scenario", "x.json"})) << "the file's";
    const auto one = seeds_given({"--scenario", "x.json", "--seed", "1"});
    ASSERT_TRUE(one);
    EXPECT_EQ(one->first, 1U);
    EXPECT_EQ(one->last, 1U);
}

TEST(SimSeeds, HaveNoEndWithMinutes) {
    const auto seeds = seeds_given({"--minutes", "1", "--seed", "7"});
    ASSERT_TRUE(seeds);
    EXPECT_EQ(seeds->first, 7U);
    EXPECT_EQ(seeds->last, std::numeric_limits<std::uint64_t>::max());
}

} // namespace
} // namespace muster::tools
