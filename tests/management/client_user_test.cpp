// SPDX-License-Identifier: Apache-2.0
/// Which users of the machine get users' data from a node without tokens. Real sockets, and a real node.
#include "../net/another_user.hpp"
#include "../support/not_run.hpp"
#include "management/socket_user.hpp"
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <future>
#include <gmock/gmock.h>
#include <muster/management/server.hpp>
#include <muster/muster.hpp>
#include <sys/fsuid.h>
#include <unistd.h>

namespace muster::test {
namespace {

class ClientUser : public testing::Test {
protected:
    static constexpr uid_t stranger = 65'534;

    void TearDown() override { runtime->stop(); }

    result<void> start(const std::string& host) {
        auto started =
            management::ManagementServer::start(*runtime, node.daemon(), {.host = host, .port = 0});
        if (!started) return started.error();
        server.emplace(std::move(*started));
        runtime->start_thread();
        return {};
    }

    /// The whole response to a client whose socket belongs to `user`.
    std::string get_as(uid_t user, const std::string& host, const std::string& path,
                       const std::string& fields = {}) {
        namespace asio = boost::asio;
        const asio::ip::tcp::endpoint to{asio::ip::make_address(host), server->local().port};
        asio::io_context io;
        asio::ip::tcp::socket socket{io};
        const auto own = static_cast<uid_t>(setfsuid(user));
        socket.open(to.protocol());
        setfsuid(own);

        if (to.address().is_v6()) socket.set_option(asio::ip::v6_only{false});
        socket.connect(to);
        asio::write(socket, asio::buffer("GET " + path + " HTTP/1.0\r\n" + fields + "\r\n"));
        std::string response;
        boost::system::error_code end;
        asio::read(socket, asio::dynamic_buffer(response), end);
        return response;
    }

    static RemoteAdapterConfig config() {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "users";
        return config;
    }

    std::unique_ptr<net::Runtime> runtime = make_runtime().value();
    ClusterRemoteAdapter node = ClusterRemoteAdapter::start(*runtime, config()).value();
    std::optional<management::ManagementServer> server;
};

TEST_F(ClientUser, TheNodesOwnUserNeedsNoToken) {
    ASSERT_TRUE(start("127.0.0.1"));
    EXPECT_THAT(get_as(geteuid(), "127.0.0.1", "/cluster/entity-keys"), testing::StartsWith("HTTP/1.1 400"));
    EXPECT_THAT(get_as(geteuid(), "127.0.0.1", "/cluster/activity"),
                testing::AllOf(testing::StartsWith("HTTP/1.1 200"), Not(testing::HasSubstr("needsToken"))));
}

TEST_F(ClientUser, AnotherUserGetsNoUsersDataButAllElse) {
    if (!may_be_another_user()) return NotRun::another_user().report("this process cannot change its user");
    ASSERT_TRUE(start("127.0.0.1"));
    const auto is_refused = testing::AllOf(testing::StartsWith("HTTP/1.1 401"),
                                           testing::HasSubstr("--management-read-token-file"));
    for (const char* path :
         {"/cluster/entity", "/cluster/entity-keys", "/cluster/entity-failures", "/cluster/entity-shapes"})
        EXPECT_THAT(get_as(stranger, "127.0.0.1", path), is_refused) << path;
    for (const char* path : {"/cluster/activity", "/cluster/problems"})
        EXPECT_THAT(get_as(stranger, "127.0.0.1", path, "Authorization: Bearer any\r\n"), is_refused) << path;
    EXPECT_THAT(get_as(stranger, "127.0.0.1", "/cluster/activity"), testing::HasSubstr("needsToken"));
    for (const char* path : {"/cluster/members", "/cluster/problems", "/metrics"})
        EXPECT_THAT(get_as(stranger, "127.0.0.1", path), testing::StartsWith("HTTP/1.1 200")) << path;
}

TEST_F(ClientUser, AnotherUserGetsNoRecipientFromTheCachedMetrics) {
    if (!may_be_another_user()) return NotRun::another_user().report("this process cannot change its user");
    ASSERT_TRUE(start("127.0.0.1"));
    const ActorAddress alice = ActorAddress::of(node.daemon().address(), "/user/alice").value();
    std::promise<void> failed;
    node.daemon().async_ask(alice, text("?"), std::chrono::seconds{5},
                            [&failed](const result<Answer>&) { failed.set_value(); });
    failed.get_future().wait();
    EXPECT_THAT(get_as(0, "127.0.0.1", "/metrics"), testing::HasSubstr("alice"));
    const std::string metrics = get_as(stranger, "127.0.0.1", "/metrics");
    EXPECT_NE(metrics.find("muster_recipient_failed_asks_total{"), std::string::npos);
    EXPECT_EQ(metrics.find("alice"), std::string::npos);
}

TEST_F(ClientUser, IsKnownOverIpv6) {
    if (!may_be_another_user()) return NotRun::another_user().report("this process cannot change its user");
    if (const auto started = start("::1"); !started) return NotRun::ipv6().report(started.error().message());
    EXPECT_THAT(get_as(0, "::1", "/cluster/entity-keys"), testing::StartsWith("HTTP/1.1 400"));
    EXPECT_THAT(get_as(stranger, "::1", "/cluster/entity-keys"), testing::StartsWith("HTTP/1.1 401"));
}

/// Java's clients reach an IPv4 port in this way.
TEST_F(ClientUser, IsKnownForAnIpv6SocketWithAMappedAddress) {
    if (!may_be_another_user()) return NotRun::another_user().report("this process cannot change its user");
    const int probe = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe < 0) return NotRun::ipv6().report("no IPv6 socket can be opened");
    ::close(probe);

    ASSERT_TRUE(start("127.0.0.1"));
    const std::string mapped = "::ffff:127.0.0.1";
    EXPECT_THAT(get_as(0, mapped, "/cluster/entity-keys"), testing::StartsWith("HTTP/1.1 400"));
    EXPECT_THAT(get_as(stranger, mapped, "/cluster/entity-keys"), testing::StartsWith("HTTP/1.1 401"));
}

TEST(SocketUser, IsUnknownForAClosedSocketAndIsNotThatOfAListener) {
    using boost::asio::ip::tcp;
    boost::asio::io_context io;
    tcp::acceptor listener{io, {boost::asio::ip::address_v4::loopback(), 0}};
    tcp::socket client{io};
    client.connect(listener.local_endpoint());
    const tcp::socket accepted = listener.accept();
    const auto at_server = net::Endpoint::loopback_v4(listener.local_endpoint().port());
    const auto at_client = net::Endpoint::loopback_v4(client.local_endpoint().port());
    EXPECT_EQ(management::user_of_socket(at_client, at_server), geteuid());

    EXPECT_EQ(management::user_of_socket(at_server, net::Endpoint::loopback_v4(1)), std::nullopt);
    client.close();
    EXPECT_EQ(management::user_of_socket(at_client, at_server), std::nullopt);
}

} // namespace
} // namespace muster::test
