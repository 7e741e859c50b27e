// SPDX-License-Identifier: Apache-2.0
/// The parsers of durations, sizes, lists and addresses. The random cases have fixed seeds.
#include <muster/config/values.hpp>

#include "base/address_text.hpp"
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <random>

namespace muster::config {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using testing::ElementsAre;

constexpr int random_cases = 2000;

/// NOLINTNEXTLINE(cert-msc51-cpp): a failure has to repeat
std::mt19937_64 seeded(std::uint64_t seed) { return std::mt19937_64{seed}; }

std::string random_text(std::mt19937_64& random, std::string_view letters, std::size_t size_max) {
    std::string made(random() % (size_max + 1), ' ');
    for (char& c : made) c = letters[random() % letters.size()];
    return made;
}

TEST(Durations, AreReadAsOperatorsWriteThem) {
    const std::pair<const char*, milliseconds> cases[] = {
        {"0", 0ms},      {"20", 20ms},        {"1.5s", 1500ms},          {"1m30s", 90s}, {" 1m 30s\n", 90s},
        {"5 s", 5s},     {"20 seconds", 20s}, {"0.25h", 15min},          {"1d", 24h},    {"8760h", 8760h},
        {"0.001s", 1ms}, {"1.500s", 1500ms},  {"1h1m1s1ms", 3'661'001ms}};
    for (const auto& [written, meant] : cases) EXPECT_EQ(parse_duration(written).value(), meant) << written;
    for (const char* const bad :
         {"", "s", "-1s", "1.5", "1.s", "1x", "1S", "1m30", "30s1m", "1s1s", "0.5ms", "1,5s", "1e3s", "8761h",
          "8760h1ms", "18446744073709551616", "9223372036854775807h"})
        EXPECT_FALSE(parse_duration(bad)) << bad;
}

TEST(Durations, KeepTheirValueInEveryNotation) {
    auto random = seeded(1);
    for (int i = 0; i < random_cases; ++i) {
        const std::uint64_t any = random() % 31'536'000'001;
        const auto count = static_cast<std::int64_t>(any >> (random() % 35));
        for (const std::string& written :
             {format_duration(milliseconds{count}), fmt::format("{}", count), fmt::format("{}ms", count),
              fmt::format("{}.{:03}s", count / 1000, count % 1000),
              fmt::format("{}m{}ms", count / 60'000, count % 60'000)})
            ASSERT_EQ(parse_duration(written).value().count(), count) << written;
    }
}

TEST(Sizes, AreReadAsOperatorsWriteThem) {
    const std::pair<const char*, std::uint64_t> cases[] = {
        {"4096", 4096},        {"0x1000", 4096},      {"64KiB", 65'536}, {"16Mi", 16U << 20U},
        {"16 MB", 16'000'000}, {"1.5GiB", 3U << 29U}, {"1kB", 1000},     {"7B", 7}};
    for (const auto& [written, meant] : cases) EXPECT_EQ(parse_size(written).value(), meant) << written;
    for (const char* const bad :
         {"", "MiB", "-1", "16M", "16m", "16Mb", "1.5", "0.1KiB", "1MiB1KiB", "16777216TiB"})
        EXPECT_FALSE(parse_size(bad)) << bad;
}

TEST(Sizes, KeepTheirValueInEveryNotation) {
    auto random = seeded(2);
    for (int i = 0; i < random_cases; ++i) {
        const std::uint64_t any = random();
        const std::uint64_t bytes = any << (random() % 64);
        for (const std::string& written : {format_size(bytes), fmt::format("{}B", bytes),
                                           fmt::format("{}.{:03}kB", bytes / 1000, bytes % 1000)})
            ASSERT_EQ(parse_size(written).value(), bytes) << written;
    }
}

TEST(Quantities, AreEitherRefusedOrReadBackFromTheirCanonicalForm) {
    auto random = seeded(3);
    int accepted = 0;
    for (int i = 0; i < 10 * random_cases; ++i) {
        const std::string written = random_text(random, "0019.. -+msshdKiB", 7);
        if (const auto time = parse_duration(written)) {
            ++accepted;
            ASSERT_EQ(written.find('-'), std::string::npos) << written;
            ASSERT_EQ(parse_duration(format_duration(*time)).value(), *time) << written;
        }
        if (const auto bytes = parse_size(written)) {
            ASSERT_EQ(parse_size(format_size(*bytes)).value(), *bytes) << written;
        }
    }
    EXPECT_GT(accepted, 500);
}

TEST(Lists, HaveTheSameItemsWhateverBlanksSurroundThem) {
    EXPECT_THAT(split_list(" a:1, b c ,,\r\nd\n"), ElementsAre("a:1", "b c", "d"));
    auto random = seeded(4);
    for (int i = 0; i < random_cases; ++i) {
        std::vector<std::string> items(random() % 5);
        std::string written = random_text(random, " \t\r\n,", 3);
        for (std::string& item : items) {
            item = 'a' + random_text(random, "b :[]=", 4) + 'z';
            written += item + random_text(random, " \t\r", 2) + ',';
            written += random_text(random, " \t\r\n,", 3);
        }
        ASSERT_EQ(split_list(written), items) << written;
    }
}

TEST(Addresses, NeedAHostNameOrAnIpAddress) {
    for (const char* const good :
         {"a:1", "my_db-0.svc.:2551", "10.0.0.1:0", "[::1]:1", "[fe80::1%eth0]:1", "3com.x:1"})
        EXPECT_EQ(HostAndPort::parse_with_port(good).value().to_string(), good);
    EXPECT_EQ(HostAndPort::parse("[0::1]").value().to_string(), "[::1]");
    for (const char* const bad :
         {"",       "a",    "a:",     ":1",       "a:65536", "a:-1",    "a:1x",         "$(POD_NAME).x:1",
          "${H}:1", ".x:1", "-0.x:1", "a..b:1",   "a b:1",   "a:1 b:1", "10.0.0.256:1", "10.0.1:1",
          "::1:1",  "[::1", "[::1]",  "[::1]x:1", "[::g]:1", "\"a\":1", "a\xc2\xa0:1",  "http://a:1",
          "s@a",    "@a:1"})
        EXPECT_FALSE(NodeName::parse(bad)) << bad;
}

TEST(Addresses, NameTheSameNodeInEverySpelling) {
    auto random = seeded(5);
    for (int i = 0; i < random_cases; ++i) {
        const auto port = static_cast<std::uint16_t>(random());
        const std::string host = i % 2 == 0 ? 'h' + random_text(random, "ab-_09", 9) + ".x"
                                            : fmt::format("[2001:db8:0:0:0:0:0:{:04x}]", random() % 65'536);
        const Address node = Address::remote("akka.tcp", "shop", host, port);
        for (const char* const front : {"", "shop@", "akka.tcp://shop@"}) {
            std::string written = fmt::format("{}{}:{}", front, host, port);
            for (char& c : written)
                if (c >= 'a' && c <= 'z' && random() % 2 == 0) c = static_cast<char>(c - 'a' + 'A');
            const NodeName name = NodeName::parse(written).value();
            ASSERT_TRUE(name.names(node)) << written;
            ASSERT_EQ(name.in_cluster_of(node).value(), node) << written;
            ASSERT_FALSE(name.names(Address::remote("akka.tcp", "shop", host, port ^ 1U))) << written;
            ASSERT_EQ(name.names(Address::remote("akka.tcp", "other", host, port)), *front == '\0')
                << written;
        }
    }
}

TEST(Addresses, ThatAreAcceptedCanBeReadByPeers) {
    auto random = seeded(6);
    int accepted = 0;
    for (int i = 0; i < 10 * random_cases; ++i) {
        const std::string written = random_text(random, "aaB11..::-@[] $/%", 8) + ":7";
        const auto name = NodeName::parse(written);
        if (!name || !name->system.empty()) continue;
        ++accepted;
        const Address address = name->in_cluster_of(Address::local("p", "s")).value();
        ASSERT_EQ(Address::parse(address.to_string()).value(), address) << written;
    }
    EXPECT_GT(accepted, 500);
}

} // namespace
} // namespace muster::config
