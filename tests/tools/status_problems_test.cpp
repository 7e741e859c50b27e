// SPDX-License-Identifier: Apache-2.0
#include "tools/muster/status_problems.hpp"

#include "tools/muster/answers.hpp"
#include <gtest/gtest.h>

namespace muster::tools {
namespace {

const boost::json::array two_failing_sends = parsed(R"([
    {"cause": "Failing send", "name": "lots", "text": "a\u001b"},
    {"cause": "Failing send", "name": "lots", "text": "b"}])")
                                                 .as_array();

TEST(StatusProblems, HaveALineEach) {
    EXPECT_EQ(status_problems_view(two_failing_sends, false), "problem      Failing send: lots  a?\n"
                                                              "problem      Failing send: lots  b\n");
    EXPECT_EQ(status_problems_view({}, false), "problems     none\n");
}

TEST(StatusProblems, AreCutToTheFirstOfEachKindForAScreen) {
    EXPECT_EQ(brief_problems_view(two_failing_sends, false), "Failing send: lots  a?\n\n");
    EXPECT_EQ(brief_problems_view({}, false), "");
}

} // namespace
} // namespace muster::tools
