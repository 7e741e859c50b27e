// SPDX-License-Identifier: Apache-2.0
/// The order of app versions, against models of SemVer and of the wire format (protocol.md §1.7).
#include <muster/cluster/state/app_version.hpp>

#include "cluster/state/gossip_limits.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <random>
#include <regex>
#include <variant>

namespace muster::test::app_versions {
namespace {

AppVersion parsed(std::string_view text) { return AppVersion::parse(text).value(); }

/// Sorts as the texts of the wire format do.
struct ReleasedKey {
    std::array<long, 3> numbers{};
    long distance = 0;
    bool is_release = false;
    std::string rest;
    auto operator<=>(const ReleasedKey&) const = default;
};

/// Nothing if the wire format cannot express the text.
std::optional<ReleasedKey> released_key(const std::string& text) {
    static const std::regex form{R"((\d+)(?:\.(\d+)(?:\.(\d+))?(?:[-+](?:(\d+)-)?([^.]*))?)?)"};
    std::smatch match;
    if (std::regex_match(text, match, form)) {
        const auto number = [&match](std::size_t i) { return match[i].matched ? std::stol(match[i]) : 0; };
        return ReleasedKey{{number(1), number(2), number(3)}, number(4), match.length(5) == 0, match[5]};
    }
    if (text.empty() || text.find('.') != std::string::npos) return std::nullopt;
    return ReleasedKey{.rest = text};
}

class AppVersionOrder : public ::testing::TestWithParam<unsigned> {
protected:
    std::string pick(const std::vector<std::string>& choices) { return choices[random() % choices.size()]; }

    /// Made of few pieces, so that many differ only near the end. Some are invalid.
    std::string any_text() {
        std::string text = pick({"", "", "v"});
        text += pick({"1", "1.0", "1.0.0", "1.0.0", "1.0.0.0", "1.0.0.2", "1.10", "1.9.0", ""});
        for (auto pieces = random() % 4; pieces > 0; --pieces) {
            text += pick({"-", "-", "+", ".", "."});
            text += pick({"rc", "rc1", "9", "09", "10", "", "a,b", "(v1,0)", "\xc3\xa9"});
        }
        return text;
    }
    std::vector<AppVersion> any_versions() {
        std::vector<AppVersion> versions;
        while (versions.size() < 300)
            if (const auto version = AppVersion::parse(any_text())) versions.push_back(*version);
        return versions;
    }

    std::mt19937 random{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(Seeds, AppVersionOrder, ::testing::Range(1U, 6U));

TEST_P(AppVersionOrder, IsTotal) {
    const std::vector<AppVersion> versions = any_versions();
    std::vector<std::ptrdiff_t> ranks;
    ranks.reserve(versions.size());
    for (const AppVersion& version : versions)
        ranks.push_back(
            std::ranges::count_if(versions, [&](const AppVersion& other) { return other < version; }));
    for (std::size_t a = 0; a < versions.size(); ++a)
        for (std::size_t b = 0; b < versions.size(); ++b)
            ASSERT_EQ(versions[a] <=> versions[b], ranks[a] <=> ranks[b])
                << versions[a].text() << ' ' << versions[b].text();
}

TEST_P(AppVersionOrder, KeepsTheReleasedFormsTheirBytesAndTheirOrder) {
    std::vector<std::pair<AppVersion, ReleasedKey>> versions;
    while (versions.size() < 300) {
        const std::string text = any_text();
        const auto key = released_key(text);
        if (!key) continue;
        const AppVersion version = parsed(text);
        ASSERT_EQ(version.wire_text(), text);
        if (text != "1.0.0+(v1,0)") versions.emplace_back(version, *key); // that one now stands for v1.0
    }
    for (const auto& [a, key_of_a] : versions)
        for (const auto& [b, key_of_b] : versions)
            ASSERT_EQ(a <=> b, key_of_a <=> key_of_b) << a.text() << ' ' << b.text();
}

TEST_P(AppVersionOrder, FollowsSemVerForPreReleasesThatBeginWithAWord) {
    using Identifiers = std::vector<std::variant<int, std::string>>;
    std::vector<std::pair<AppVersion, std::tuple<int, bool, Identifiers>>> versions;
    while (versions.size() < 300) {
        const std::string minor = pick({"9", "10"});
        std::string text = pick({"1.", "v1."}) + minor + ".0";
        Identifiers identifiers;
        for (auto count = random() % 4; count > 0; --count) {
            const bool is_word = identifiers.empty() || random() % 2 == 0;
            const std::string next = is_word ? pick({"rc", "rc-1", "RC", "1a"}) : pick({"0", "9", "10"});
            text += (identifiers.empty() ? '-' : '.') + next;
            if (is_word)
                identifiers.emplace_back(next);
            else
                identifiers.emplace_back(std::stoi(next));
        }
        text += pick({"", "+build.7", "+3-a.1"});
        versions.emplace_back(parsed(text), std::tuple{std::stoi(minor), identifiers.empty(), identifiers});
    }
    for (const auto& [a, key_of_a] : versions)
        for (const auto& [b, key_of_b] : versions)
            ASSERT_EQ(a <=> b, key_of_a <=> key_of_b) << a.text() << ' ' << b.text();
}

TEST_P(AppVersionOrder, TheWireTextReadsBackAndBeginsWithThreeNumbers) {
    std::vector<AppVersion> versions = any_versions();
    std::ranges::sort(versions);
    std::array<long, 3> previous{};
    for (const AppVersion& version : versions) {
        ASSERT_EQ(parsed(version.wire_text()).text(), version.text());
        const auto key = released_key(version.wire_text());
        ASSERT_TRUE(key) << version.text();
        ASSERT_LE(previous, key->numbers) << version.text();
        previous = key->numbers;
    }
}

TEST(AppVersionForms, AscendAsDocumented) {
    AppVersion previous = parsed("v2");
    for (const char* const text : {"0", "v0.28.1", "1.0.0-10", "1.0.0-9", "1.0.0+build", "1.0.0-rc.9",
                                   "1.0.0-rc.100000000000000000000", "1.0.0+build.7", "v1.0.0-3-g73475dc",
                                   "1.0.0.1-rc", "1.0.0.1", "1.0.0.10", "1.0.1"}) {
        EXPECT_LT(previous, parsed(text)) << text;
        previous = parsed(text);
    }
    EXPECT_EQ(parsed("1.5.0.0"), parsed("v1.5"));
    EXPECT_EQ(parsed("v1.4.0-rc.1").wire_text(), "1.4.0+(v1,4,0-rc,1)");
}

TEST(AppVersionForms, MalformedOnesAreRefused) {
    for (const char* const text : {"v.1", "vv1.0", "1-rc.1", "1.0.0.", "1.0-rc.", "1.0-.1", "1.0-a..b",
                                   "1.0-a.b+", "1.0-+a.b", "v1.0-a,b"})
        EXPECT_FALSE(AppVersion::parse(text)) << text;
}

TEST(AppVersionForms, TheLongestOneFitsTheWire) {
    std::string text = "v9223372036854775807.9223372036854775807.9223372036854775807-";
    text.resize(128, 'x');
    EXPECT_LE(parsed(text).wire_text().size(), app_version_bytes_max);
    EXPECT_FALSE(AppVersion::parse(text + 'x'));
}

} // namespace
} // namespace muster::test::app_versions
