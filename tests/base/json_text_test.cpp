// SPDX-License-Identifier: Apache-2.0
#include "base/json_text.hpp"

#include "base/split_mix64.hpp"
#include <array>
#include <gtest/gtest.h>

namespace muster {
namespace {

TEST(JsonText, CompactKeepsNumbersAndStringsAsTheyAre) {
    EXPECT_EQ(json_text::compact("{\n \"a \\\" b\\\\\" :\t[ 0.10, 18446744073709551617 ]\r\n}"),
              R"({"a \" b\\":[0.10,18446744073709551617]})");
}

TEST(JsonText, FindsAMemberOnlyAtTheTop) {
    constexpr std::string_view object = R"({"a":{"state":1},"b":"state","states":2,"c":"\"state\":3"})";
    EXPECT_EQ(json_text::member(object, "state"), "");
    EXPECT_EQ(json_text::member(object, "a"), R"({"state":1})");
    EXPECT_EQ(json_text::with_member("{}", "a", ""), "{}");
}

std::string any_json(SplitMix64& random, int depth) {
    constexpr std::array leaves{"1.10", "null", R"("")", R"("\\")", R"("\",}]")", R"("state")", "[]", "{}"};
    if (depth == 0 || random() % 3 == 0) return leaves.at(random() % leaves.size());
    const std::string first = any_json(random, depth - 1);
    const std::string second = any_json(random, depth - 1);
    return random() % 2 == 0 ? '[' + first + ',' + second + ']'
                             : R"({"state":)" + first + R"(,"\"":)" + second + '}';
}

TEST(JsonText, AMemberComesOutAsItWentInAndACutObjectGivesNoPartOfIt) {
    SplitMix64 random{1};
    for (int round = 0; round < 300; ++round) {
        const std::string state = any_json(random, 3);
        std::string object = json_text::with_member("{}", "before", any_json(random, 3));
        object = json_text::with_member(object, "state", state);
        if (round % 2 == 0) object = json_text::with_member(object, "after", any_json(random, 3));
        ASSERT_EQ(json_text::member(object, "state"), state) << object;
        ASSERT_EQ(json_text::compact(object), object);

        const std::string cut = object.substr(0, random() % object.size());
        const std::string_view found = json_text::member(cut, "state");
        ASSERT_TRUE(found.empty() || found == state) << cut;
    }
}

} // namespace
} // namespace muster
