// SPDX-License-Identifier: Apache-2.0
/// Which texts are paths to which an answer goes.
#include "wire/ask_path.hpp"

#include <array>
#include <gtest/gtest.h>
#include <string>

namespace muster::wire {
namespace {

TEST(AskPath, IsTakenApart) {
    for (const std::string front :
         {"/temp/ask/", "akka.tcp://a@host:1/temp/ask/", "akka.tcp://a@[::1]:1/temp/ask/", "/user/temp/ask/"})
        for (const std::uint64_t number : {0ULL, 7ULL, 120ULL, UINT64_MAX + 0ULL}) {
            const std::string text = front + std::to_string(number);
            const auto parts = split_ask_path(text);
            ASSERT_TRUE(parts.has_value()) << text;
            EXPECT_EQ(parts->front, front);
            EXPECT_EQ(parts->number, number);
        }
}

TEST(AskPath, IsNoOtherText) {
    for (const std::string text :
         {"", "7", "/", "/temp/ask/", "/temp/ask", "/temp/ask/x", "/temp/ask/07", "/temp/ask/-7",
          "/temp/ask/7/", "/temp/ask/7 ", "/temp/ask/18446744073709551616", "/user/17", "akka.tcp://a@host:1",
          "temp/ask/7"})
        EXPECT_FALSE(split_ask_path(text).has_value()) << text;
}

TEST(AskPath, HasItsNumberOnlyWhenItIsAQuestionsWholePath) {
    EXPECT_EQ(ask_number("/temp/ask/7"), 7U);
    EXPECT_FALSE(ask_number("/user/temp/ask/7").has_value());
    EXPECT_FALSE(ask_number("akka.tcp://a@host:1/temp/ask/7").has_value());
}

TEST(AskPath, HasTheDigitsThatTheStandardLibraryWrites) {
    const auto check = [](std::uint64_t number) {
        std::array<char, ask_digits_max> digits{};
        ASSERT_EQ(std::string(digits.data(), put_ask_digits(digits.data(), number)), std::to_string(number));
    };
    for (std::uint64_t power = 1, digits = 1; digits <= ask_digits_max; power *= 10, ++digits)
        for (const std::uint64_t number : {power - 1, power, power + 1}) check(number);
    for (std::uint64_t four = 0; four < 10'000; ++four) check(four * 1'0001'0001'0001);
    for (std::uint64_t i = 0; i < 10'000; ++i) check(i * 0x9e37'79b9'7f4a'7c15 >> i % 64);
    check(~std::uint64_t{0});
}

TEST(AskPath, TakesAKnownNumberOnlyForThePathThatItPointsInto) {
    const std::string text = "akka.tcp://c@h:1/temp/ask/12";
    const muster::detail::AskNumber known{&text[text.size() - 2], 99};
    EXPECT_EQ(ask_number(path_of(text), known), 99U);
    EXPECT_EQ(ask_number(std::string{path_of(text)}, known), 12U);
    EXPECT_EQ(ask_number(text, known), std::nullopt) << "it has an address in front";
    EXPECT_EQ(split_ask_path(std::string_view{text}.substr(0, text.size() - 2), known), std::nullopt);
}

} // namespace
} // namespace muster::wire
