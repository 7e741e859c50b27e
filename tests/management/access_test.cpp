// SPDX-License-Identifier: Apache-2.0
/// Who may do what.
#include "management/access.hpp"

#include <gtest/gtest.h>
#include <muster/management/options.hpp>

namespace muster::management {
namespace {

using namespace std::chrono_literals;

const std::string read_token = "read-read-read-read";
const std::string write_token = "write-write-write-write";
const std::string new_token = "newer-newer-newer-newer";

AccessOptions with_tokens() {
    AccessOptions options;
    options.tokens = {{read_token}, {write_token, new_token}};
    options.writes = true;
    return options;
}

Request from(std::string_view remote, std::string_view token = {}) {
    Request request;
    request.host = "127.0.0.1:8558";
    request.remote = remote;
    if (!token.empty()) request.authorization = "Bearer " + std::string{token};
    return request;
}

int status_of(Access& access, const Request& request, Permission wanted, Instant now = {}) {
    const auto decision = access.judge(request, wanted, now);
    return decision.refusal ? decision.refusal->status : 200;
}

TEST(Access, AsksForTheTokenThatARouteNeeds) {
    Access access(with_tokens(), {});
    EXPECT_EQ(status_of(access, from("10.0.0.1:1"), Permission::Open), 200);
    EXPECT_EQ(status_of(access, from("10.0.0.1:1"), Permission::Read), 401);
    EXPECT_EQ(status_of(access, from("10.0.0.1:1", read_token), Permission::Read), 200);
    EXPECT_EQ(status_of(access, from("10.0.0.1:1", read_token), Permission::Write), 403);
    EXPECT_EQ(status_of(access, from("10.0.0.1:1", write_token), Permission::Write), 200);
    EXPECT_EQ(status_of(access, from("10.0.0.1:1", new_token), Permission::Write), 200) << "two at once";
    EXPECT_EQ(status_of(access, from("10.0.0.1:1", write_token), Permission::Read), 200);
    EXPECT_EQ(access.judge(from("10.0.0.1:1", new_token), Permission::Write, {}).principal, "write token 2");
}

TEST(Access, TheRefusalOfAWriteNamesTheFlagsThatAllowIt) {
    const auto names = [](const AccessOptions& options, std::string_view token, std::string_view flags) {
        const auto decision = Access(options, {}).judge(from("10.0.0.1:1", token), Permission::Write, {});
        return decision.refusal && decision.refusal->body.find(flags) != std::string::npos;
    };
    EXPECT_TRUE(names({}, {}, "--management-writes and --management-write-token-file"));
    EXPECT_TRUE(names(with_tokens(), {}, "--management-write-token-file"));
    EXPECT_TRUE(names(with_tokens(), read_token, "--management-write-token-file"));
}

TEST(Access, WritesAreOffByDefaultAlsoWithAToken) {
    AccessOptions options = with_tokens();
    options.writes = false;
    Access access(options, {});
    EXPECT_EQ(status_of(access, from("127.0.0.1:1", write_token), Permission::Write), 405);
}

TEST(Access, NoPrefixOfATokenIsAToken) {
    EXPECT_TRUE(is_token({read_token}, read_token));
    EXPECT_FALSE(is_token({read_token}, read_token.substr(1)));
    EXPECT_FALSE(is_token({read_token}, read_token + read_token));
    EXPECT_FALSE(is_token({read_token}, ""));
    EXPECT_FALSE(is_token({""}, ""));
    EXPECT_FALSE(is_token({}, ""));
}

TEST(Access, WhoGuessesHasToWaitAndOthersHaveNot) {
    Access access(with_tokens(), {});
    for (int i = 0; i < 10; ++i)
        EXPECT_EQ(status_of(access, from("10.0.0.1:1", "guess"), Permission::Read), 401);
    EXPECT_EQ(access.wrong_tokens(), 10U);
    EXPECT_EQ(status_of(access, from("10.0.0.1:2", read_token), Permission::Read), 429);
    EXPECT_EQ(status_of(access, from("10.0.0.2:1", read_token), Permission::Read), 200);
    EXPECT_EQ(status_of(access, from("10.0.0.1:3", read_token), Permission::Read, Instant{10s}), 200);
    EXPECT_EQ(access.wrong_tokens(), 10U) << "a refused guess tells nothing";
}

TEST(Access, AProbeIsNoWayAroundTheLockout) {
    Access access(with_tokens(), {});
    for (int i = 0; i < 20; ++i) EXPECT_FALSE(access.may_see_names(from("10.0.0.1:1"), {}));
    EXPECT_TRUE(access.may_see_names(from("10.0.0.1:1", read_token), {}));
    for (int i = 0; i < 10; ++i) EXPECT_FALSE(access.may_see_names(from("10.0.0.1:1", "guess"), {}));
    EXPECT_EQ(access.wrong_tokens(), 10U);
    EXPECT_FALSE(access.may_see_names(from("10.0.0.1:1", write_token), {}));
    EXPECT_TRUE(access.may_see_names(from("10.0.0.1:1", write_token), Instant{10s}));
}

TEST(Access, RemembersABoundedNumberOfNetworks) {
    Access access(with_tokens(), {});
    const auto guess_from = [&](std::size_t network, Instant now) {
        const std::string remote =
            "10." + std::to_string(network / 256) + '.' + std::to_string(network % 256) + ".1:1";
        return status_of(access, from(remote, "guess"), Permission::Read, now);
    };
    for (int i = 0; i < 10; ++i) guess_from(0, Instant{});
    ASSERT_EQ(guess_from(0, Instant{}), 429);
    for (std::size_t network = 1; network <= Access::networks_max; ++network)
        guess_from(network, Instant{1s});
    EXPECT_EQ(guess_from(0, Instant{2s}), 401) << "the oldest is forgotten";
}

TEST(Access, RefusesForeignNamesAndPages) {
    AccessOptions options;
    options.host_names = {"node1.example"};
    Access access(options, {"own.example"});
    const auto with = [](std::string_view host, std::optional<std::string> origin = {}) {
        Request request = from("127.0.0.1:1");
        request.host = host;
        request.origin = std::move(origin);
        return request;
    };
    for (const std::string_view own : {"localhost:8558", "LOCALHOST", "127.0.0.1", "[::1]:8558", "10.1.2.3:1",
                                       "node1.example", "own.example:8558"})
        EXPECT_EQ(status_of(access, with(own), Permission::Read), 200) << own;
    for (const std::string_view foreign :
         {"evil.example", "localhost.evil.example", "127.0.0.1.evil.example:8558"})
        EXPECT_EQ(status_of(access, with(foreign), Permission::Read), 421) << foreign;
    EXPECT_EQ(status_of(access, with("localhost:8558", "http://localhost:8558"), Permission::Read), 200);
    for (const std::string origin :
         {"http://evil.example", "null", "http://localhost:80", "http://localhost:8558.evil"})
        EXPECT_EQ(status_of(access, with("localhost:8558", origin), Permission::Read), 403) << origin;
}

TEST(ManagementOptions, BeyondLoopbackNeedATokenAndEncryption) {
    ManagementOptions options;
    EXPECT_TRUE(options.validate());
    options.host = "0.0.0.0";
    EXPECT_FALSE(options.validate());
    options.access.tokens.read = {read_token};
    ASSERT_FALSE(options.validate());
    EXPECT_EQ(options.validate().error().subject, "setting management.tls-cert");
    options.cleartext = true;
    EXPECT_TRUE(options.validate());
}

TEST(ManagementOptions, NameWhatIsWrong) {
    const auto subject = [](auto change) {
        ManagementOptions options;
        change(options);
        const auto valid = options.validate();
        return valid ? std::string{} : valid.error().subject;
    };
    EXPECT_EQ(subject([](auto& o) { o.access.writes = true; }), "setting management.writes");
    EXPECT_EQ(subject([](auto& o) { o.access.tokens.read = {"short"}; }),
              "setting management.read-token-file");
    EXPECT_EQ(subject([](auto& o) {
                  o.access.tokens.write = {write_token, new_token, read_token};
              }),
              "setting management.write-token-file");
    EXPECT_EQ(subject([](auto& o) { o.base_path = "x/"; }), "setting management.base-path");
    EXPECT_EQ(subject([](auto& o) { o.host = "localhost"; }), "setting management.host");
    EXPECT_EQ(subject([](auto& o) { o.connections_max = 0; }), "setting management.connections-max");
    EXPECT_EQ(subject([](auto& o) { o.idle_timeout = 0ms; }), "setting management.idle-timeout");
    EXPECT_EQ(subject([](auto& o) {
                  o.ready_checks.push_back({"empty", {}});
              }),
              "setting management.ready-checks");
}

} // namespace
} // namespace muster::management
