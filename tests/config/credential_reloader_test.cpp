// SPDX-License-Identifier: Apache-2.0
/// A reload that is refused changes none of the credentials.
#include "config/credential_reloader.hpp"

#include "../tls/pki.hpp"
#include <gmock/gmock.h>
#include <muster/config/service.hpp>
#include <muster/tls/renewal.hpp>

namespace muster::config {
namespace {

class RefusedReload : public testing::Test {
protected:
    /// A node that presents a secret, also accepts certificates, and serves HTTPS.
    struct Files {
        std::string secret;
        tls::CertificateFiles node;
        tls::CertificateFiles https;
        std::string write_token; ///< empty: no writes
    };

    Files files_of(const std::string& name, char digit) const {
        return {folder.write(name + ".secret", "id " + test::secret_of(digit)), authority.issue(name),
                authority.issue(name + "-https"), folder.write(name + ".token", test::secret_of(digit))};
    }
    static Config config_of(const Files& files) {
        Items arguments{"--tls-secret=" + files.secret,
                        "--tls-also-takes=certificates",
                        "--tls-ca=" + files.node.authorities,
                        "--tls-cert=" + files.node.chain,
                        "--tls-key=" + files.node.key,
                        "--management-tls-cert=" + files.https.chain,
                        "--management-tls-key=" + files.https.key};
        if (!files.write_token.empty())
            arguments.insert(arguments.end(),
                             {"--management-writes", "--management-write-token-file=" + files.write_token});
        return std::get<Config>(
            load({}, std::move(arguments),
                 {"MUSTER_BACKEND=epoll", "MUSTER_LOG_LEVEL=off", "MUSTER_MANAGEMENT_LISTEN=127.0.0.1:0"}));
    }
    /// How many of the three credentials have a successor.
    int renewed() const {
        const Config& config = service.config();
        const TlsOptions& node = config.node.transport.tls;
        int count = 0;
        for (const auto& first : {node.credentials, node.also_takes, config.management->tls})
            count += tls::latest(first) != first ? 1 : 0;
        return count;
    }
    void expect_refusal(const Files& files, const std::string& cause) {
        const auto adopted = reloader.adopt(config_of(files));
        ASSERT_FALSE(adopted);
        EXPECT_THAT(adopted.error().message(), testing::HasSubstr(cause));
        EXPECT_EQ(renewed(), 0);
        EXPECT_TRUE(reloader.adopt(config_of(next)));
        EXPECT_EQ(renewed(), 3);
    }

    test::Folder folder;
    test::Authority authority{folder};
    const Files next = files_of("next", '2');
    Service service = Service::start(config_of(files_of("first", '1')), {.handles_signals = false}).value();
    CredentialReloader reloader{service.runtime(), service.config(), service.management()};
};

TEST_F(RefusedReload, ForAnExpiredHttpsCertificateChangesNothing) {
    Files files = next;
    files.https = authority.issue("old", {.until = WallTime{1'000'000}});
    expect_refusal(files, "is valid from");
}

TEST_F(RefusedReload, ForACertificateOfAnotherNodeChangesNothing) {
    Files files = next;
    files.node = authority.issue("other", {.names = {"DNS:other.test"}});
    expect_refusal(files, "other.test");
}

TEST_F(RefusedReload, ForATokenThatTheRunningServerNeedsChangesNothing) {
    Files files = next;
    files.write_token.clear();
    expect_refusal(files, "write-token-file");
}

} // namespace
} // namespace muster::config
