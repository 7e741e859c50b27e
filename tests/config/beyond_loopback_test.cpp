// SPDX-License-Identifier: Apache-2.0
/// What each way to start asks of a node that other machines can reach. No test listens at such an address:
/// 192.0.2.1 is no address of this machine, so a start that passes the checks fails at the listener.
#include <muster/config/service.hpp>

#include "../tls/pki.hpp"
#include <gmock/gmock.h>
#include <muster/tls/credentials.hpp>

namespace muster::config {
namespace {

class BeyondLoopback : public testing::Test {
protected:
    static EarlyExit checked(Items flags) {
        flags.emplace_back("--check-config");
        return std::get<EarlyExit>(load({}, std::move(flags), {}));
    }
    static auto exits_with(ExitCode code, const std::string& text) {
        return testing::AllOf(testing::Field(&EarlyExit::code, code),
                              testing::Field(&EarlyExit::output, testing::HasSubstr(text)));
    }
    static auto is_valid() { return exits_with(ExitCode::Stopped, "valid"); }

    static Config service_config(Items flags) {
        return std::get<Config>(
            load({}, std::move(flags), {"MUSTER_LOG_LEVEL=off", "MUSTER_MANAGEMENT_LISTEN=off"}));
    }
    static RemoteAdapterConfig node_at(const std::string& host) {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "test";
        config.transport.listen_host = host;
        return config;
    }
    /// The message of a refused setting; empty if the start has passed the checks.
    template <class Started>
    static std::string refusal_in(const result<Started>& started) {
        return !started && started.error() == Errc::invalid_argument ? started.error().message() : "";
    }
    std::string refusal_of(RemoteAdapterConfig config) const {
        return refusal_in(Node::start(*runtime, std::move(config)));
    }

    const test::Folder folder;
    const std::string secret_file = folder.write("secret", "1 " + test::secret_of('a'));
    const std::string secret = "--tls-secret=" + secret_file;
    const std::string listen = "--listen=192.0.2.1:2551";
    const std::string other_seed = "--seed=192.0.2.2";
    const std::unique_ptr<net::Runtime> runtime =
        make_runtime(Backend::Epoll, {.log = {.level = LogLevel::Off}}).value();
};

TEST_F(BeyondLoopback, AnOpenPortIsRefusedWithTheCommandForASecret) {
    for (const std::string host : {"192.0.2.1", "0.0.0.0", "[::]", "[2001:db8::1]"}) {
        const Items flags{"--listen=" + host + ":2551", "--advertise=a.test", other_seed};
        for (const char* const text : {"--listen: anyone", "echo \"1 $(openssl rand -hex 32)\"", "insecure"})
            EXPECT_THAT(checked(flags), exits_with(ExitCode::Usage, text)) << host;
    }
    EXPECT_THAT(checked({listen, other_seed, secret}), is_valid());
    EXPECT_THAT(checked({listen, other_seed, "--insecure"}), is_valid());
    for (const std::string host : {"127.0.0.1", "127.9.9.9", "[::1]", "[::ffff:127.0.0.1]"})
        EXPECT_THAT(checked({"--listen=" + host + ":2551"}), is_valid()) << host;
}

TEST_F(BeyondLoopback, EveryTlsModeButRequireNeedsInsecure) {
    for (const char* const mode : {"--tls=off", "--tls=accept", "--tls=prefer"}) {
        EXPECT_THAT(checked({listen, other_seed, secret, mode}), exits_with(ExitCode::Usage, "set insecure"));
        EXPECT_THAT(checked({listen, other_seed, secret, mode, "--insecure"}), is_valid());
    }
}

TEST_F(BeyondLoopback, TheAtomrPortNeedsInsecureAlsoWithTls) {
    EXPECT_THAT(checked({"--atomr-listen=192.0.2.1:2552", secret}),
                exits_with(ExitCode::Usage, "--atomr-listen: "));
    EXPECT_THAT(checked({"--atomr-listen=127.0.0.1:2552"}), is_valid());

    RemoteAdapterConfig config = node_at("127.0.0.1");
    config.atomr.listen_host = "192.0.2.1";
    const auto wrapped = [&] {
        return AtomrTransport::wrap(*runtime, TcpClusterTransport::listen(*runtime, config.transport).value(),
                                    config.atomr);
    };
    EXPECT_THAT(refusal_of(config), testing::HasSubstr("insecure"));
    EXPECT_THAT(refusal_in(wrapped()), testing::HasSubstr("insecure"));
    config.transport.tls.insecure = true;
    EXPECT_EQ(refusal_of(config), "");
    config.atomr.insecure = true;
    EXPECT_EQ(refusal_in(wrapped()), "");
}

TEST_F(BeyondLoopback, EveryWayToStartRefusesAnOpenPort) {
    RemoteAdapterConfig config = node_at("192.0.2.1");
    EXPECT_THAT(refusal_of(config), testing::HasSubstr("insecure"));
    EXPECT_THAT(refusal_in(TcpClusterTransport::listen(*runtime, config.transport)),
                testing::HasSubstr("insecure"));
    EXPECT_THAT(refusal_in(start_node(*runtime, "test", "192.0.2.1:2551")),
                testing::HasSubstr("Node::start"));
    EXPECT_THAT(refusal_in(Service::start(service_config({listen, other_seed}))),
                testing::StartsWith("--listen: "));
    EXPECT_EQ(run_service(service_config({listen, other_seed}), [](Service&) { return 0; }),
              static_cast<int>(ExitCode::Usage));

    config.transport.tls.insecure = true;
    EXPECT_EQ(refusal_of(config), "");
}

TEST_F(BeyondLoopback, AProgramMayAddItsCredentialsAndSeedsToTheLoadedConfig) {
    Config config = service_config({listen});
    config.node.transport.tls.mode = Tls::Require;
    config.node.transport.tls.credentials = tls::Credentials::load_secrets(secret_file).value();
    EXPECT_THAT(refusal_in(Service::start(config)), testing::StartsWith("--bootstrap-expect: "));
    config.node.daemon.cluster.seed_nodes = {Address::remote("akka.tcp", "muster", "192.0.2.2", 2551)};
    EXPECT_EQ(refusal_in(Service::start(config, {.handles_signals = false})), "");
}

TEST_F(BeyondLoopback, ANodeThatCouldFormAClusterAloneNeedsARule) {
    const std::string own_seed = "--seed=192.0.2.1";
    for (Items flags :
         {Items{listen, secret}, Items{listen, secret, own_seed}, Items{listen, secret, own_seed, own_seed},
          Items{"--listen=127.0.0.1:2551", "--advertise=proxy.test", "--seed=proxy.test"}}) {
        EXPECT_THAT(checked(flags),
                    exits_with(ExitCode::Usage, "--bootstrap-expect: this node has no seed but itself"));
        flags.emplace_back("--bootstrap-expect=1");
        EXPECT_THAT(checked(flags), is_valid());
    }
    for (const Items& flags : {Items{listen, secret, other_seed}, Items{listen, secret, "--no-join"},
                               Items{listen, secret, own_seed, "--no-bootstrap"},
                               Items{"--listen=127.0.0.1:2551", "--advertise=localhost", "--seed=localhost"}})
        EXPECT_THAT(checked(flags), is_valid()) << flags.back();
}

TEST_F(BeyondLoopback, AnOnlySeedInCodeNeedsARuleToo) {
    RemoteAdapterConfig config = node_at("127.0.0.1");
    config.transport.advertised_host = "192.0.2.1";
    config.transport.advertised_port = 2551;
    config.daemon.cluster.seed_nodes = {Address::remote("akka.tcp", "test", "192.0.2.1", 2551)};
    EXPECT_THAT(refusal_of(config), testing::HasSubstr("bootstrap-expect"));
    EXPECT_THAT(
        refusal_in(spawn_daemon(*runtime, TcpClusterTransport::listen(*runtime, config.transport).value(),
                                config.daemon)),
        testing::HasSubstr("bootstrap-expect"));
    config.daemon.cluster.bootstrap_expect = 1;
    EXPECT_EQ(refusal_of(config), "");
}

TEST_F(BeyondLoopback, AJoinOfItselfNeedsARuleToo) {
    for (const bool has_rule : {false, true})
        for (const bool as_seed : {false, true}) {
            SCOPED_TRACE(testing::Message() << "has_rule " << has_rule << ", as_seed " << as_seed);
            RemoteAdapterConfig config = node_at("127.0.0.1");
            config.transport.advertised_host = "192.0.2.1";
            if (has_rule) config.daemon.cluster.bootstrap_expect = 1;
            auto node = Node::start(*runtime, std::move(config)).value();
            if (as_seed)
                node.join_seed_nodes({node.address()});
            else
                node.join(node.address());

            const Instant deadline = runtime->monotonic_now() + std::chrono::seconds{20};
            while (!node.snapshot().joined && !node.snapshot().stopped && runtime->monotonic_now() < deadline)
                runtime->run_until(runtime->monotonic_now() + std::chrono::milliseconds{10});
            EXPECT_EQ(node.snapshot().joined, has_rule);
            EXPECT_EQ(node.snapshot().shutdown_reason == ShutdownReason::JoinUnsuccessful, !has_rule);
        }
}

TEST_F(BeyondLoopback, CheckConfigFailsForACertificateWithoutTheAdvertisedAddress) {
    const tls::CertificateFiles files =
        test::Authority{folder}.issue("node", {.names = {"DNS:a.test", "URI:node:a.test"}});
    const auto with = [&](Items flags) {
        flags.insert(flags.end(), {other_seed + ":1", "--tls-ca", files.authorities, "--tls-cert",
                                   files.chain, "--tls-key", files.key});
        return checked(flags);
    };
    EXPECT_THAT(with({listen}),
                exits_with(ExitCode::CannotStart, "does not cover 192.0.2.1: it has DNS:a.test"));
    EXPECT_THAT(with({listen, secret, "--tls-also-takes=certificates"}),
                exits_with(ExitCode::CannotStart, "cover"));
    EXPECT_THAT(with({"--listen=192.0.2.1:0", "--tls-uri=node:{host}"}),
                exits_with(ExitCode::CannotStart, "cover"));
    EXPECT_THAT(with({listen, "--advertise=a.test"}), is_valid());
    EXPECT_THAT(with({listen, "--tls-any-name"}), is_valid());
    EXPECT_THAT(with({"--listen=192.0.2.1:0", "--tls-uri=node:{port}"}), is_valid()) << "its port is unknown";
}

} // namespace
} // namespace muster::config
