// SPDX-License-Identifier: Apache-2.0
// URIs with placeholders, as settings ask for them.
#include "tls/uri_pattern.hpp"

#include <array>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

constexpr std::array<std::string_view, 2> known{"{role}", "{dc}"};

std::string why_not(std::string_view pattern, std::string_view needed = "{role}") {
    const auto checked = tls::check_pattern("tls.role_uri", pattern, needed, known);
    return checked ? "it is good" : checked.error().message();
}

} // namespace

TEST(UriPattern, IsFilledOnce) {
    const std::array<tls::Placeholder, 2> places{{{"{role}", "{dc}"}, {"{dc}", "eu"}}};
    EXPECT_EQ(tls::filled("x:{role}/{dc}/{dc}", places), "x:{dc}/eu/eu") << "what is put in is no pattern";
    EXPECT_EQ(tls::filled("{other}{", places), "{other}{");
}

TEST(UriPattern, ThatCannotWorkIsRefusedByName) {
    EXPECT_EQ(why_not("muster-role:{role}"), "it is good");
    EXPECT_EQ(why_not("spiffe://example.org/{dc}/{role}"), "it is good");
    EXPECT_THAT(why_not("muster-role:"),
                testing::AllOf(HasSubstr("tls.role_uri"), HasSubstr("pattern has no {role}")));
    EXPECT_THAT(why_not("muster-role:{rolle}"),
                testing::AllOf(HasSubstr("{rolle} is no"), HasSubstr("{role}, {dc}")));
    for (const char* const lone : {"a:{role}}", "a:{role}{", "a:{role}{dc"})
        EXPECT_THAT(why_not(lone), HasSubstr("an unmatched brace")) << lone;
    EXPECT_THAT(why_not("muster role:{role}"), HasSubstr("without spaces"));
    EXPECT_THAT(why_not("muster-r\xc3\xb6le:{role}\n"),
                testing::AllOf(HasSubstr("ASCII"), Not(HasSubstr("\n"))));
    EXPECT_THAT(why_not(std::string(2000, 'x') + "{role}"), HasSubstr("at most 1000"));
}

TEST(ClusterHash, IsWhatSha256sumSays) {
    EXPECT_EQ(tls::hash_of_cluster("abc"),
              "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

} // namespace muster::test
