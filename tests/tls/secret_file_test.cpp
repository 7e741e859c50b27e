// SPDX-License-Identifier: Apache-2.0
// Secret and token files as editors, shells and mounts leave them.
#include "pki.hpp"
#include "tls/credentials_impl.hpp"
#include "tls/secret_file.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <random>
#include <unistd.h>

namespace muster::test {
namespace {

using namespace std::string_view_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

/// Writes lines with every decoration that must not change their meaning.
class Editor {
public:
    explicit Editor(unsigned seed) : random_(seed) {}

    std::string word(std::string_view letters, std::size_t size) {
        std::string text;
        while (text.size() < size) text += letters[random_() % letters.size()];
        return text;
    }
    std::string saved(const std::vector<std::string>& lines) {
        std::string text{one_of({"", "\xef\xbb\xbf"})};
        for (const std::string& line : lines) {
            text += one_of({"", "\n", " \r\n", "# comment\n", "  # caf\xc3\xa9\r\n", "# Latin-1: caf\xe9\n"});
            text += one_of({"", " ", "\t"});
            text += line;
            text += one_of({"", " ", "\t ", "   "});
            text += &line == &lines.back() ? one_of({"", "\r", "\n", "\r\n\r\n"}) : one_of({"\n", "\r\n"});
        }
        return text;
    }

private:
    std::string_view one_of(std::initializer_list<std::string_view> texts) {
        return texts.begin()[random_() % texts.size()];
    }
    std::mt19937 random_;
};

TEST(SecretFile, DecorationChangesNoToken) {
    for (unsigned seed = 0; seed < 1000; ++seed) {
        Editor editor{seed};
        std::vector<std::string> tokens;
        while (tokens.size() <= seed % 3) tokens.push_back("t" + editor.word("aZ09+/=#-_.~", seed % 40));
        const auto read = tls::tokens_of("file", editor.saved(tokens));
        ASSERT_TRUE(read) << "seed " << seed << ": " << read.error().message();
        ASSERT_EQ(*read, tokens) << "seed " << seed;
    }
}

TEST(SecretFile, ACarriageReturnEndsALineOnlyInAFileWithoutLineFeeds) {
    EXPECT_THAT(tls::tokens_of("file", "# comment\rone\r\rtwo\r").value(), ElementsAre("one", "two"));
    EXPECT_THAT(tls::tokens_of("file", "# comment\rone\ntwo\n").value(), ElementsAre("two"));
}

TEST(SecretFile, DecorationChangesNoSecret) {
    for (unsigned seed = 0; seed < 300; ++seed) {
        Editor editor{seed};
        const std::string line = "id \t" + editor.word("0123456789abcdefABCDEF", 64);
        tls::Credentials::Impl plain;
        tls::Credentials::Impl decorated;
        ASSERT_TRUE(tls::read_secrets("file", line, plain));
        ASSERT_TRUE(tls::read_secrets("file", editor.saved({line}), decorated)) << "seed " << seed;
        ASSERT_EQ(decorated.ids.at(0).id, "id") << "seed " << seed;
        ASSERT_EQ(decorated.secrets.text(), plain.secrets.text()) << "seed " << seed;
    }
}

TEST(SecretFile, Base64AndHexadecimalGiveTheSameSecret) {
    for (unsigned seed = 0; seed < 330; ++seed) {
        std::mt19937 random{seed};
        std::vector<unsigned char> key(32 + seed % 33);
        for (unsigned char& byte : key) byte = static_cast<unsigned char>(random());
        std::array<unsigned char, 89> base64{};
        const int size = EVP_EncodeBlock(base64.data(), key.data(), static_cast<int>(key.size()));
        const std::string text =
            Editor{seed}.saved({"a " + std::string(base64.begin(), base64.begin() + size),
                                fmt::format("b {:02x}", fmt::join(key, ""))});
        tls::Credentials::Impl read;
        ASSERT_TRUE(tls::read_secrets("file", text, read)) << "seed " << seed;
        for (const auto& secret : {read.ids.at(0), read.ids.at(1)})
            ASSERT_TRUE(std::ranges::equal(read.key_of(secret), std::as_bytes(std::span{key})))
                << "seed " << seed;
    }
}

TEST(SecretFile, DamagedSecretsAreRefusedAndNotReadInTheOtherEncoding) {
    const auto letters = [](std::size_t count) { return std::string(count, 'x'); };
    for (const auto& [text, why] : {std::pair{"1 O" + std::string(63, '0'), "not in hexadecimal"},
                                    {"1 " + std::string(48, 'a'), "24 bytes"},
                                    {"1 " + letters(43), "padding"},
                                    {"1 " + letters(45) + "===", "padding"},
                                    {"1 =" + letters(43), "padding"},
                                    {"1 " + letters(32), "24 bytes"},
                                    {"1 " + letters(88), "66 bytes"},
                                    {letters(43) + '=', "id, a space"},
                                    {"1 " + letters(64) + '\n' + letters(22) + "==", "on one line"}}) {
        const auto read = tls::Credentials::of_secrets(text);
        ASSERT_FALSE(read) << text;
        EXPECT_THAT(read.error().message(), testing::AllOf(HasSubstr(why), Not(HasSubstr("xxx"))));
    }
}

TEST(SecretFile, ArbitraryBytesGiveVisibleAsciiOrAnErrorThatNamesTheFile) {
    std::size_t accepted = 0;
    for (unsigned seed = 0; seed < 3000; ++seed) {
        const auto read =
            tls::tokens_of("the-file", Editor{seed}.word("abc#\r\n\n\t \0\x1b\x7f\xff"sv, seed % 9));
        if (!read) {
            ASSERT_THAT(read.error().message(), HasSubstr("the-file")) << "seed " << seed;
            continue;
        }
        ++accepted;
        for (const std::string& token : *read)
            ASSERT_TRUE(!token.empty() &&
                        std::ranges::all_of(token, [](char c) { return c > ' ' && c < 0x7f; }))
                << "seed " << seed;
    }
    EXPECT_GT(accepted, 100U);
}

TEST(SecretFile, ErrorsNameFileAndLineAndShowNoToken) {
    const Folder folder;
    for (const std::string_view bad : {"hidden\rtoken"sv, "hidden token"sv, "hidden\0token"sv}) {
        const std::string file = folder.write("token", "# comment\n" + std::string{bad});
        const std::string message = tls::read_tokens(file).error().message();
        EXPECT_THAT(message, HasSubstr(file + ", line 2"));
        EXPECT_THAT(message, Not(HasSubstr("hidden")));
    }
    EXPECT_THAT(tls::tokens_of("file", "\xff\xfet\0"sv).error().message(), HasSubstr("not UTF-8"));
    EXPECT_EQ(tls::read_tokens(folder.path("missing")).error(), Errc::not_found);
    EXPECT_THAT(tls::read_tokens(folder.path("")).error().message(), HasSubstr("directory"));
    EXPECT_THAT(tls::read_tokens(folder.write("large", std::string(2'000'000, 'x'))).error().message(),
                HasSubstr("too large"));
}

TEST(SecretFile, TokensComeFromAPipeToo) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe(ends.data()), 0);
    ASSERT_EQ(::write(ends[1], "token\n", 6), 6);
    ::close(ends[1]);
    EXPECT_THAT(tls::read_tokens("/dev/fd/" + std::to_string(ends[0])).value(), ElementsAre("token"));
    ::close(ends[0]);
}

} // namespace
} // namespace muster::test
