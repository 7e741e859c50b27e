// SPDX-License-Identifier: Apache-2.0
// Two nodes of one host leave TCP once both have proven to be there; whatever somebody makes of that, TCP
// remains.
#include "../support/not_run.hpp"
#include <algorithm>
#include <bit>

#include "../net/another_user.hpp"
#include "harness.hpp"
#include "raw_peer.hpp"
#include "wire/extensions.hpp"

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class SameHostLinks : public TransportTest {
protected:
    static TcpTransportOptions on_tcp() {
        auto options = TransportTest::options();
        options.same_host = SameHost::Off;
        return options;
    }
    /// Tells `count` numbered texts, and expects each of them at `to` once, in order.
    void expect_tells(Node& from, Node& to, int count) {
        const std::size_t before = to.sink->count();
        for (int i = 0; i < count; ++i)
            EXPECT_EQ(from.transport->tell(to.address(), Told{.text = std::to_string(i)}.tell()),
                      TellResult::Queued);
        const auto expected = before + static_cast<std::size_t>(count);
        ASSERT_TRUE(run_until([&] { return to.sink->count() >= expected; }));
        run_for(20ms);
        const auto records = to.sink->records();
        ASSERT_EQ(records.size(), expected);
        for (int i = 0; i < count; ++i)
            EXPECT_EQ(records[before + static_cast<std::size_t>(i)].payload.text(), std::to_string(i));
    }
    std::int64_t moved() { return metric("transport.links.same_host"); }
    /// Makes `raw` answer a Hello over TCP with an offer of `socket`. Returns the address of `raw`.
    Address offer(RawPeer& raw, const net::Endpoint& socket, const wire::SameHostToken& token = {}) {
        Address there = Address::remote("akka.tcp", "test", "127.0.0.1", raw.listen());
        wire::HelloReply reply{.cluster_name = "test", .from = {there, Uid{7}}, .answer = accepts_all};
        const wire::SameHostOffer offered{std::bit_cast<decltype(wire::SameHostOffer::socket)>(socket.bytes),
                                          token};
        reply.extensions = wire::extensions_with(offered);
        raw.accept_sessions();
        raw.send(reply);
        return there;
    }
    /// The offer of `node` to a peer that connects to it: its socket, and a token for this peer.
    wire::SameHostOffer offer_of(const Node& node) {
        RawPeer visitor{*runtime_};
        visitor.dial(*node.address().port);
        visitor.send(wire::Hello{.features = wire::features_required,
                                 .cluster_name = "test",
                                 .from = {Address::remote("akka.tcp", "test", "127.0.0.1", 1), Uid{1}},
                                 .to = node.address()});
        EXPECT_TRUE(run_until([&] { return visitor.first<wire::HelloReply>().has_value(); }));
        return (*wire::same_host_offer(visitor.first<wire::HelloReply>()->extensions)).value();
    }
    /// Says `hello` at a socket, and hangs up when it is answered.
    net::Task<void> look_in(net::Endpoint socket, wire::Hello hello, bool& over) {
        const net::ConnectOptions options{};
        auto connected = co_await runtime_->connect(socket, options);
        const std::vector<Slice> parts{wire::encode_frame(std::move(hello)).value()};
        auto sent = co_await (*connected)->send(parts);
        auto answer = co_await (*connected)->receive();
        EXPECT_TRUE(sent && answer);
        (*connected)->close(net::Close::Abort);
        over = true;
    }
    static net::Endpoint socket_of(const wire::SameHostOffer& offer) {
        return net::Endpoint::unix_socket(std::bit_cast<std::array<std::uint8_t, 16>>(offer.socket));
    }
    void expect_tell_over_tcp(Node& from, const RawPeer& raw, const Address& there) {
        from.transport->tell(there, Told{.text = "over TCP"}.tell());
        EXPECT_TRUE(run_until([&] { return raw.has_received("over TCP"); }));
        EXPECT_EQ(moved(), 0);
        EXPECT_TRUE(run_until([&] { return from.handler.count(LinkEvent::Established) == 1; }));
    }
};
INSTANTIATE_TEST_SUITE_P(On, SameHostLinks, testing::ValuesIn(real_backends()), backend_name);

/// Changes every byte, as encryption does, and counts the connections that it decorates.
class Flipping final : public net::Connection {
public:
    explicit Flipping(std::unique_ptr<net::Connection> inner) : inner_(std::move(inner)) {}
    net::Task<result<Slice>> receive() override {
        auto received = co_await inner_->receive();
        if (!received) co_return received.error();
        co_return flipped(*received);
    }
    bool try_receive(Slice& out) override {
        Slice received;
        if (!inner_->try_receive(received)) return false;
        out = flipped(received);
        return true;
    }
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        std::vector<Slice> sent;
        for (const Slice& part : parts) sent.push_back(flipped(part));
        auto outcome = co_await inner_->send(sent);
        co_return outcome;
    }
    void close(net::Close how) override { inner_->close(how); }
    const net::Endpoint& local() const noexcept override { return inner_->local(); }
    const net::Endpoint& remote() const noexcept override { return inner_->remote(); }

private:
    static Slice flipped(const Slice& slice) {
        std::vector<std::byte> bytes(slice.bytes().begin(), slice.bytes().end());
        std::ranges::for_each(bytes, [](std::byte& b) { b = ~b; });
        return Slice::copy_of(bytes);
    }
    std::unique_ptr<net::Connection> inner_;
};

} // namespace

TEST_P(SameHostLinks, LeaveTcpBeforeTheFirstTellAndAreOneLinkToBothSides) {
    auto a = node();
    auto b = node();
    expect_tells(*a, *b, 1000);
    expect_tells(*b, *a, 1000);
    EXPECT_EQ(moved(), 1);
    EXPECT_EQ(metric("transport.links.outbound"), 1);
    EXPECT_TRUE(run_until([&] { return metric("transport.links.inbound") == 1; })) << "TCP is left";
    EXPECT_EQ(a->handler.count(LinkEvent::Established), 1U);
    EXPECT_EQ(b->handler.count(LinkEvent::Accepted), 1U);
    for (const Node* one : {a.get(), b.get()})
        EXPECT_EQ(one->handler.links.size(), one->handler.count(LinkEvent::Answered) + 1);
    stop(*a);
    stop(*b);
    EXPECT_EQ(moved(), 0);
    EXPECT_EQ(metric("transport.same_host.failed") + metric("transport.same_host.refused"), 0);
}

TEST_P(SameHostLinks, StayOnTcpWhenEitherSideSaysSo) {
    auto a = node();
    auto b = node(on_tcp());
    expect_tells(*a, *b, 10);
    expect_tells(*b, *a, 10);
    EXPECT_EQ(moved(), 0);
    stop(*a);
    stop(*b);
}

TEST_P(SameHostLinks, AreDecoratedLikeAllOthers) {
    auto options = TransportTest::options();
    std::size_t unix_ends = 0;
    options.decorate_connection = [&](std::unique_ptr<net::Connection> inner, net::ConnectionRole) {
        unix_ends += inner->remote().family == net::Endpoint::Family::Unix;
        return std::make_unique<Flipping>(std::move(inner));
    };
    auto a = node(options);
    auto b = node(options);
    expect_tells(*a, *b, 100);
    EXPECT_EQ(moved(), 1);
    EXPECT_EQ(unix_ends, 2U);
    stop(*a);
    stop(*b);
}

TEST_P(SameHostLinks, ThatBreakAreTheSameEvidenceAsOverTcp) {
    auto a = node();
    auto b = node();
    expect_tells(*a, *b, 1);
    expect_tells(*b, *a, 1);
    ASSERT_EQ(moved(), 1);
    crash(*b);
    ASSERT_TRUE(run_until([&] { return a->handler.count(LinkEvent::ReconnectRefused) >= 2; }));
    EXPECT_EQ(a->handler.count(LinkEvent::EndedWithoutGoodbye), 1U);
    EXPECT_EQ(a->handler.count(LinkEvent::GoodbyeLink), 0U);
    stop(*a);
}

TEST_P(SameHostLinks, SayGoodbyeLikeOthers) {
    auto a = node();
    auto b = node();
    expect_tells(*a, *b, 1);
    const UniqueAddress gone = b->self();
    stop(*b);
    EXPECT_TRUE(run_until([&] { return a->handler.saw(gone, LinkEvent::GoodbyeStopping); }));
    EXPECT_EQ(a->handler.count(LinkEvent::EndedWithoutGoodbye), 0U);
    stop(*a);
}

TEST_P(SameHostLinks, GoOnUnderAnotherIncarnation) {
    auto a = node();
    auto b = node();
    expect_tells(*a, *b, 10);
    a->transport->renew_incarnation(Uid{4711});
    ASSERT_TRUE(run_until([&] { return moved() == 0; }));
    expect_tells(*a, *b, 10);
    EXPECT_TRUE(b->handler.saw(a->self(), LinkEvent::Accepted));
    EXPECT_EQ(moved(), 1);
    stop(*a);
    stop(*b);
}

// --- what others may do with an offer

TEST_P(SameHostLinks, StayOnTcpWithAPeerWhoseSocketIsNotHere) {
    auto a = node();
    RawPeer elsewhere{*runtime_};
    const Address there = offer(elsewhere, net::Endpoint::unix_socket({1, 2, 3}));
    expect_tell_over_tcp(*a, elsewhere, there);
    EXPECT_EQ(metric("transport.same_host.failed"), 0) << "another host is no failure";
    EXPECT_EQ(metric("net.connect.failed"), 0);
    stop(*a, 100ms);
}

TEST_P(SameHostLinks, StayOnTcpWithAPeerWhoseSocketNeverAccepts) {
    auto a = node();
    const auto silent = runtime_->listen(net::Endpoint::unix_socket(), {});
    ASSERT_TRUE(silent);
    RawPeer raw{*runtime_};
    const Address there = offer(raw, (*silent)->local());
    expect_tell_over_tcp(*a, raw, there);
    EXPECT_EQ(metric("transport.same_host.failed"), 1);
    EXPECT_TRUE(logged_about("transport.same_host.failed", "did not reply"));
    stop(*a, 100ms);
}

/// The answer at the socket may come too late, and then nothing has happened.
TEST_P(SameHostLinks, StayOnTcpWithAPeerThatGivesUpWhenItIsAnswered) {
    auto a = node();
    RawPeer peer{*runtime_};
    wire::Hello hello{.features = wire::features_required,
                      .cluster_name = "test",
                      .from = {Address::remote("akka.tcp", "test", "127.0.0.1", 1), Uid{1}},
                      .to = a->address()};
    peer.dial(*a->address().port);
    peer.send(hello);
    ASSERT_TRUE(run_until([&] { return peer.first<wire::HelloReply>().has_value(); }));
    const auto offer = (*wire::same_host_offer(peer.first<wire::HelloReply>()->extensions)).value();
    hello.extensions = wire::extensions_with(offer.token);
    net::TaskGroup tasks{*runtime_};
    bool is_over = false;
    tasks.spawn(look_in(socket_of(offer), hello, is_over));
    ASSERT_TRUE(run_until([&] { return is_over && metric("transport.links.inbound") == 1; }));
    EXPECT_EQ(a->handler.links.size(), 1U) << "it was said that the peer's connection has ended";
    peer.send(Heartbeat{hello.from.address(), 1, 0});
    EXPECT_TRUE(run_until([&] { return !a->handler.messages.empty(); }));
    peer.close(net::Close::Abort);
    EXPECT_TRUE(run_until([&] { return a->handler.count(LinkEvent::EndedWithoutGoodbye) == 1; }));
    stop(*a, 100ms);
}

TEST_P(SameHostLinks, AreNotMadeWithANodeThatDidNotShakeHandsOverTcp) {
    auto a = node();
    auto other = node();
    const auto known = offer_of(*other); // every peer that has connected knows its socket
    RawPeer impostor{*runtime_};
    const Address there = offer(impostor, socket_of(known), known.token);
    expect_tell_over_tcp(*a, impostor, there);
    EXPECT_EQ(metric("transport.same_host.refused"), 1) << "the token was given to another peer";
    EXPECT_EQ(metric("transport.same_host.failed"), 1);
    EXPECT_EQ(other->handler.count(LinkEvent::Accepted), 1U) << "the visitor";
    stop(*a, 100ms);
    stop(*other, 100ms);
}

TEST_P(SameHostLinks, AreNotMadeWithAnotherUser) {
    if (!may_be_another_user()) {
        muster::test::NotRun::another_user().report("this process cannot change its user");
        return;
    }
    auto a = node();
    const int visitor = socket_of_another_user(Does::Connect, socket_of(offer_of(*a)));
    EXPECT_TRUE(run_until([&] { return metric("transport.same_host.refused") == 1; }));
    EXPECT_TRUE(run_until([&] { return logged("transport.same_host.stranger") == 1; }));
    char byte = 0;
    EXPECT_LE(::recv(visitor, &byte, 1, MSG_DONTWAIT), 0) << "nothing is said to him";
    ::close(visitor);

    net::Endpoint his = net::Endpoint::unix_socket();
    runtime_->fill_entropy(std::as_writable_bytes(std::span{his.bytes})); // all programs share these names
    const int listener = socket_of_another_user(Does::Listen, his);
    RawPeer raw{*runtime_};
    const Address there = offer(raw, his);
    expect_tell_over_tcp(*a, raw, there);
    EXPECT_TRUE(logged_about("transport.same_host.failed", "another user"));
    const int came = ::accept(listener, nullptr, nullptr);
    EXPECT_LE(::recv(came, &byte, 1, 0), 0) << "he does not get the token";
    ::close(came);
    ::close(listener);
    stop(*a, 100ms);
}

TEST_P(SameHostLinks, TakeNoFurtherDescriptorThanTheListeners) {
    const auto open_now = [&] { return metric("net.connections.open"); };
    auto a = node();
    auto b = node();
    expect_tells(*a, *b, 1);
    EXPECT_TRUE(run_until([&] { return open_now() == 2; })) << "one connection, whose both ends are here";
    stop(*a);
    stop(*b);
}

} // namespace muster::test
