// SPDX-License-Identifier: Apache-2.0
/// The HTTPS credentials of a running server.
#include "../tls/pki.hpp"
#include "http_client.hpp"
#include <muster/tls/renewal.hpp>

namespace muster::test {
namespace {

TEST(SetTls, ReplacesTheCredentialsWhoseRenewalsTheServerFollows) {
    const Folder folder;
    const Authority authority{folder};
    const auto until = [&authority](std::int64_t seconds) {
        return tls::Credentials::load_https(authority.issue("node", {.until = WallTime{seconds * 1000}}))
            .value();
    };
    const auto first = until(3'000'000'001);
    const auto second = until(3'000'000'002);
    ManagedWorld world(1, {.tls = first});
    const auto expiry = [&metrics = world.nodes.front()->runtime->metrics()] {
        return metrics.value("management.tls.certificate.expiry_timestamp_seconds");
    };
    EXPECT_EQ(world.server->set_tls(nullptr).error(), Errc::not_supported);
    ASSERT_TRUE(world.server->set_tls(second));
    EXPECT_EQ(expiry(), 3'000'000'002);
    ASSERT_TRUE(tls::renew(second, until(3'000'000'003), today));
    ASSERT_TRUE(tls::renew(first, until(3'000'000'004), today));
    EXPECT_TRUE(world.run_until([&] { return expiry() != 3'000'000'002; }));
    EXPECT_EQ(expiry(), 3'000'000'003);
}

} // namespace
} // namespace muster::test
