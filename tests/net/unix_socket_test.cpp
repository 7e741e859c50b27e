// SPDX-License-Identifier: Apache-2.0
// Unix sockets are connections like others, whose name can be nothing but a number, and which know the user
// at the other end.
#include "../support/not_run.hpp"
#include "another_user.hpp"
#include "connecting_process.hpp"
#include "private_network.hpp"
#include "suite.hpp"

#include <cstddef>
#include <sys/un.h>
#include <unistd.h>

namespace muster::net::test {
namespace {

class UnixSockets : public RuntimeSuite {
protected:
    Task<Pair> unix_pair() { return connect_pair(Endpoint::unix_socket()); }
    Task<result<std::unique_ptr<Connection>>> connect_to(Endpoint at) {
        ConnectOptions options;
        auto connection = co_await runtime().connect(at, std::move(options));
        co_return connection;
    }
};
INSTANTIATE_TEST_SUITE_P(Net, UnixSockets, ::testing::ValuesIn(real_backends()), backend_name);

using Simulated = RuntimeSuite;
INSTANTIATE_TEST_SUITE_P(Net, Simulated, ::testing::ValuesIn(backends()), backend_name);

} // namespace

TEST_P(UnixSockets, CarryMoreThanTheyHoldInOrderInBothDirections) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await unix_pair();
        CO_ASSERT(pair.server);
        std::string text(8U << 20, '\0');
        for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>((i * 2654435761U) >> 16);
        for (const auto& [from, to] : {std::pair{pair.client.get(), pair.server.get()},
                                       std::pair{pair.server.get(), pair.client.get()}}) {
            TaskGroup group(runtime());
            auto sender = [&, from = from]() -> Task<void> {
                auto sent = co_await send_text(*from, text);
                EXPECT_TRUE(sent.has_value());
            };
            group.spawn(sender());
            const std::string got = co_await receive_text(*to, text.size());
            EXPECT_TRUE(got == text);
            co_await group.join();
        }
    };
    run(body());
}

TEST_P(UnixSockets, EndInOrderBehindWhatWasSentAndAtOnceWhenAborted) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await unix_pair();
        CO_ASSERT(pair.server);
        auto sent = co_await send_text(*pair.client, "last words");
        CO_ASSERT_OK(sent);
        pair.client->close(Close::Graceful);
        const auto words = co_await receive_text(*pair.server, 10);
        EXPECT_EQ(words, "last words");
        auto end = co_await receive_end(*pair.server);
        EXPECT_EQ(end, Errc::end_of_stream);
        sent = co_await send_text(*pair.server, "an answer");
        EXPECT_TRUE(sent.has_value()) << "only one direction has ended";

        pair = co_await unix_pair();
        CO_ASSERT(pair.server);
        pair.client->close(Close::Abort);
        end = co_await receive_end(*pair.server);
        EXPECT_TRUE(end == Errc::end_of_stream || end == Errc::reset);
    };
    run(body());
}

TEST_P(UnixSockets, WithoutANameListenAtARandomOneThatIsFreeAgainAfterwards) {
    auto body = [&]() -> Task<void> {
        auto one = runtime().listen(Endpoint::unix_socket(), {});
        CO_ASSERT_OK(one);
        auto other = runtime().listen(Endpoint::unix_socket(), {});
        CO_ASSERT_OK(other);
        const Endpoint name = (*one)->local();
        EXPECT_NE(name, Endpoint::unix_socket());
        EXPECT_NE(name, (*other)->local());
        EXPECT_EQ(name.to_string().size(), 5U + 32U);

        auto taken = runtime().listen(name, {});
        CO_ASSERT(!taken);
        EXPECT_EQ(taken.error().code, Errc::address_in_use);
        EXPECT_EQ(taken.error().subject, name.to_string());
        (*one)->close();
        auto nobody = co_await connect_to(name);
        CO_ASSERT(!nobody);
        EXPECT_EQ(nobody.error().code, Errc::refused);
        taken = runtime().listen(name, {});
        EXPECT_TRUE(taken.has_value()) << "nothing is left of the first one";
    };
    run(body());
}

TEST_P(UnixSockets, KnowWhetherTheOtherEndIsTheSameUsers) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await unix_pair();
        CO_ASSERT(pair.server);
        EXPECT_TRUE(pair.client->same_user());
        EXPECT_TRUE(pair.server->same_user());
        auto tcp = co_await connect_pair();
        CO_ASSERT(tcp.server);
        EXPECT_FALSE(tcp.client->same_user()) << "of TCP nobody vouches for anything";

        if (!muster::test::may_be_another_user()) {
            muster::test::NotRun::another_user().report("this process cannot change its user");
            co_return;
        }
        auto listener = runtime().listen(Endpoint::unix_socket(), {});
        CO_ASSERT_OK(listener);
        const int stranger =
            muster::test::socket_of_another_user(muster::test::Does::Connect, (*listener)->local());
        CO_ASSERT(stranger >= 0);
        auto accepted = co_await (*listener)->accept();
        CO_ASSERT_OK(accepted);
        EXPECT_FALSE((*accepted)->same_user());
        ::close(stranger);
    };
    run(body());
}

TEST_P(UnixSockets, KnowWhenTheProcessAtTheOtherEndHasEnded) {
    auto body = [&]() -> Task<void> {
        auto tcp = co_await connect_pair();
        CO_ASSERT(tcp.server);
        EXPECT_EQ(tcp.client->peer_process(), nullptr) << "TCP says nothing of processes";

        auto listener = runtime().listen(Endpoint::unix_socket(), {});
        CO_ASSERT_OK(listener);
        muster::test::ConnectingProcess other{(*listener)->local()};
        auto accepted = co_await (*listener)->accept();
        CO_ASSERT_OK(accepted);
        const auto process = (*accepted)->peer_process();
        if (!process) {
            muster::test::NotRun::pidfd().report("the system has no SO_PEERPIDFD");
            co_return;
        }
        EXPECT_FALSE(process->has_ended());
        other.kill();
        EXPECT_TRUE(process->has_ended());
        const auto late = (*accepted)->peer_process();
        CO_ASSERT(late);
        EXPECT_TRUE(late->has_ended()) << "it has been reaped before anybody asked";
    };
    run(body());
}

TEST_P(UnixSockets, AreNotFoundFromAnotherNetworkNamespace) {
    auto body = [&]() -> Task<void> {
        auto listener = runtime().listen(Endpoint::unix_socket(), {});
        CO_ASSERT_OK(listener);
        const muster::test::PrivateNetwork elsewhere;
        if (!elsewhere.why_not().empty()) {
            muster::test::NotRun::netns().report(elsewhere.why_not());
            co_return;
        }
        auto connection = co_await connect_to((*listener)->local());
        CO_ASSERT(!connection);
        EXPECT_EQ(connection.error().code, Errc::refused);
    };
    run(body());
}

TEST_P(Simulated, WorldsAloneHaveNoUnixSockets) {
    const auto listener = runtime().listen(Endpoint::unix_socket(), {});
    EXPECT_EQ(listener.has_value(), stage().real());
    if (!listener) EXPECT_EQ(listener.error().code, Errc::not_supported);
}

TEST(Endpoint, OfAUnixSocketHasANameOfANumberOnly) {
    const Endpoint at = Endpoint::unix_socket({0x01, 0xab, 0xff, 0});
    EXPECT_EQ(at.to_string(), "unix:01abff00000000000000000000000000");
    EXPECT_EQ(Endpoint::unix_socket().to_string(), "unix");
    const SocketAddress address(at);
    EXPECT_EQ(to_endpoint(address.get()), at);
    const std::string_view bytes{reinterpret_cast<const char*>(address.get()), address.length};
    EXPECT_EQ(bytes.substr(offsetof(sockaddr_un, sun_path)),
              std::string_view("\0muster-01abff00000000000000000000000000", 40));
}

} // namespace muster::net::test
