// SPDX-License-Identifier: Apache-2.0
#include "base/byte_encoding.hpp"

#include <gtest/gtest.h>

namespace muster {
namespace {

TEST(Hexadecimal, HasTwoLowerCaseDigitsForEachByte) {
    EXPECT_EQ(to_hex(std::string_view{"\x00\x0a\xff", 3}), "000aff");
    EXPECT_EQ(to_hex(std::string_view{}), "");
}

TEST(PercentEncoding, KeepsOnlyTheUnreservedCharacters) {
    EXPECT_EQ(percent_encoded("web-1.a_b~"), "web-1.a_b~");
    EXPECT_EQ(percent_encoded("team a/{dc}%"), "team%20a%2F%7Bdc%7D%25");
    EXPECT_EQ(percent_encoded("\xc3\xb6\x01"), "%C3%B6%01");
}

TEST(PercentEncoding, KeepsTheCharactersThatTheCallerNames) {
    EXPECT_EQ(percent_encoded("a/b-1", "/"), "a/b%2D1");
}

} // namespace
} // namespace muster
