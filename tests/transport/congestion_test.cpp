// SPDX-License-Identifier: Apache-2.0
// What the transport asks of TCP holds at both ends of every connection.
#include "../net/descriptors.hpp"
#include "../tls/pki.hpp"
#include "harness.hpp"
#include "transport/common/context.hpp"

#include <algorithm>
#include <netinet/tcp.h>

namespace muster::test {
namespace {

class CongestionControl : public TransportTest {
protected:
    /// Keeps links on TCP, since a Unix socket has no congestion control.
    static TcpTransportOptions options() {
        auto options = TransportTest::options();
        options.same_host = SameHost::Off;
        return options;
    }
};

INSTANTIATE_TEST_SUITE_P(Transport, CongestionControl, testing::ValuesIn(real_backends()), backend_name);

/// The congestion control of every connected TCP socket of this process.
std::multiset<std::string> controls_in_use() {
    std::multiset<std::string> controls;
    net::test::for_each_connected([&](int descriptor, const net::Endpoint&, const net::Endpoint&) {
        char name[16] = {};
        socklen_t size = sizeof(name) - 1;
        if (getsockopt(descriptor, IPPROTO_TCP, TCP_CONGESTION, name, &size) == 0) controls.insert(name);
    });
    return controls;
}

/// How much of what it was given each of them may have unsent before it takes more.
std::vector<std::uint32_t> unsent_limits() {
    std::vector<std::uint32_t> limits;
    net::test::for_each_connected([&](int descriptor, const net::Endpoint&, const net::Endpoint&) {
        std::uint32_t limit = 0;
        socklen_t size = sizeof(limit);
        if (getsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &limit, &size) == 0)
            limits.push_back(limit);
    });
    return limits;
}

} // namespace

TEST_P(CongestionControl, IsWhatTheOptionsNameAtBothEndsOfALink) {
    auto options = this->options();
    options.congestion_control = "reno";
    auto a = node(options);
    auto b = node(options);
    ASSERT_EQ(a->transport->tell(b->address(), Told{}.tell()), TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return b->sink->records().size() == 1; }));
    EXPECT_EQ(controls_in_use(), (std::multiset<std::string>{"reno", "reno"}));
}

TEST_P(CongestionControl, ByDefaultDoesNotPaceBetweenTwoNodesOfOneHost) {
    auto a = node(options());
    auto b = node(options());
    ASSERT_EQ(a->transport->tell(b->address(), Told{}.tell()), TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return b->sink->records().size() == 1; }));
    const auto controls = controls_in_use();
    ASSERT_EQ(controls.size(), 2U);
    for (const std::string& control : controls)
        EXPECT_TRUE(control == "cubic" || control == "reno") << control;
}

TEST_P(CongestionControl, HasLittleToSendAtBothEndsOfALinkSoThatAHeartbeatIsNotHeldUp) {
    auto a = node(options());
    auto b = node(options());
    ASSERT_EQ(a->transport->tell(b->address(), Told{}.tell()), TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return b->sink->records().size() == 1; }));
    EXPECT_EQ(unsent_limits(), (std::vector<std::uint32_t>(2, transport::notsent_lowat_min)));
}

TEST_P(CongestionControl, TheLimitOfUnsentBytesFollowsTheSendQuantum) {
    Folder folder;
    auto options = this->options();
    options.tls.mode = Tls::Require; // which has to pass the limit on
    options.tls.credentials = secrets(folder, "one " + secret_of('1'));
    auto a = node(options);
    auto b = node(options);
    const auto limit_after_tell = [&](std::size_t bytes) {
        const std::size_t before = b->sink->records().size();
        const Told told{.text = std::string(bytes, 'x')};
        EXPECT_EQ(a->transport->tell(b->address(), told.tell()), TellResult::Queued);
        EXPECT_TRUE(run_until([&] { return b->sink->records().size() > before; }));
        return std::ranges::max(unsent_limits());
    };
    EXPECT_EQ(limit_after_tell(10), transport::notsent_lowat_min);
    std::uint32_t limit = limit_after_tell(250'000);
    EXPECT_GT(limit, transport::notsent_lowat_min);
    EXPECT_LE(limit, transport::notsent_lowat);
    for (int i = 0; i < 5000 && limit != transport::notsent_lowat_min; ++i) limit = limit_after_tell(10);
    EXPECT_EQ(limit, transport::notsent_lowat_min);
}

TEST_P(CongestionControl, OneThatTheSystemDoesNotKnowIsAnErrorOfListen) {
    auto options = this->options();
    options.congestion_control = "cubicle";
    const auto listening = TcpClusterTransport::listen(*runtime_, options);
    ASSERT_FALSE(listening);
    EXPECT_EQ(listening.error().code, Errc::invalid_argument);
    EXPECT_NE(listening.error().message().find("cubicle"), std::string::npos);
}

TEST(TcpTransportOptions, ACongestionControlIsAShortWord) {
    for (const std::string bad : {"", "a b", "cubic\n", "abcdefghijklmnop"}) {
        TcpTransportOptions options;
        options.cluster_name = "test";
        options.congestion_control = bad;
        const auto valid = options.validate();
        ASSERT_FALSE(valid) << bad;
        EXPECT_EQ(valid.error().subject, "setting congestion_control");
    }
}

} // namespace muster::test
