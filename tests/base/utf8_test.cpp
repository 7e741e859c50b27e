// SPDX-License-Identifier: Apache-2.0
#include "base/utf8.hpp"

#include <array>
#include <gtest/gtest.h>
#include <random>

namespace {

using namespace std::string_literals;
using muster::is_utf8;
using muster::to_utf8;
using muster::utf8_front;

TEST(Utf8, TakesEveryCharacterOfEveryLength) {
    for (const auto& text : {""s, "plain"s, "\0"s, "\x7f"s, "\xc2\x80"s, "\xdf\xbf"s, "\xe0\xa0\x80"s,
                             "\xed\x9f\xbf"s, "\xef\xbf\xbf"s, "\xf0\x90\x80\x80"s, "\xf4\x8f\xbf\xbf"s}) {
        EXPECT_TRUE(is_utf8(text));
        EXPECT_EQ(to_utf8(text), text);
    }
}

TEST(Utf8, RefusesWhatOnlyLooksLikeIt) {
    for (const auto& text : {"\x80"s, "\xff"s, "\xc0\x80"s, "\xc1\xbf"s, "\xe0\x9f\xbf"s, "\xed\xa0\x80"s,
                             "\xf0\x8f\xbf\xbf"s, "\xf4\x90\x80\x80"s, "\xf5\x80\x80\x80"s, "\xc3"s,
                             "\xe2\x82"s, "\xf0\x9f\x98"s, "\xc3("s, "ok\xff"s})
        EXPECT_FALSE(is_utf8(text)) << testing::PrintToString(text);
}

TEST(Utf8, FindsABadSequenceAtEveryPositionOfALongText) {
    constexpr std::size_t ascii_bytes = 400;
    for (std::size_t at = 0; at <= ascii_bytes; ++at)
        for (const auto& front : {""s, "\xc3\xa9"s}) {
            const auto with = [&](const std::string& sequence) {
                return front + std::string(at, 'x') + sequence + std::string(ascii_bytes - at, 'x');
            };
            for (const auto& good : {"\xc3\xa9"s, "\xe2\x82\xac"s, "\xf0\x9f\x98\x80"s})
                ASSERT_TRUE(is_utf8(with(good))) << at;
            for (const auto& bad : {"\x80"s, "\xff"s, "\xc3"s, "\xe2\x82"s, "\xf0\x9f\x98"s, "\xc0\x80"s,
                                    "\xed\xa0\x80"s, "\xf4\x90\x80\x80"s, "\xc3\xa9\xa9"s})
                ASSERT_FALSE(is_utf8(with(bad))) << at << testing::PrintToString(bad);
        }
}

TEST(Utf8, JudgesMixedTextAsACheckOfEachCharacterDoes) {
    const auto is_each_character_valid = [](std::string_view text) {
        while (const std::size_t size = muster::utf8_character(text)) text.remove_prefix(size);
        return text.empty();
    };
    const std::array characters{"\xc3\xa9"s, "\xe2\x82\xac"s, "\xf0\x9f\x98\x80"s};
    std::mt19937_64 random{1};
    for (int round = 0; round < 5000; ++round) {
        std::string text = "x";
        for (auto parts = random() % 8; parts > 0; --parts) {
            if (random() % 2 == 0) text.append(random() % 300, 'x');
            text += characters.at(random() % characters.size());
        }
        ASSERT_TRUE(is_utf8(text)) << round;
        const std::size_t at = random() % text.size();
        text[at] = static_cast<char>(random());
        ASSERT_EQ(is_utf8(text), is_each_character_valid(text)) << round;
    }
}

TEST(Utf8, ShowsAByteOfNoCharacterAsTheReplacementCharacter) {
    EXPECT_EQ(to_utf8("a\xff\xc3(b"), "a\xef\xbf\xbd\xef\xbf\xbd(b");
    EXPECT_EQ(to_utf8("\xe2\x82"), "\xef\xbf\xbd\xef\xbf\xbd");
}

TEST(Utf8, ACutComesBetweenCharacters) {
    EXPECT_EQ(utf8_front("aa\xe2\x82\xac", 10), "aa\xe2\x82\xac");
    EXPECT_EQ(utf8_front("aa\xe2\x82\xac", 4), "aa");
    EXPECT_EQ(utf8_front("aa\xe2\x82\xac", 3), "aa");
    EXPECT_EQ(utf8_front("aa\xe2\x82\xac", 2), "aa");
    EXPECT_EQ(utf8_front("\x80\x80\x80\x80\x80", 4).size(), 4U);
    EXPECT_EQ(utf8_front("\xe2\x82\xac", 0), "");
}

} // namespace
