// SPDX-License-Identifier: Apache-2.0
/// A tell or a reply with use_awaitable, between its call and its co_await.
#include "node_pair.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <muster/transport/tcp.hpp>

namespace muster::test {
namespace {

class PreparedTells : public NodePair {
protected:
    using Send = boost::asio::awaitable<result<void>>;
    struct Seen {
        std::string path, manifest, payload, sender, trace;
        bool operator==(const Seen&) const = default;
    };

    void SetUp() override {
        start([](RemoteAdapterConfig& config) { config.daemon.workers = 1; });
        const auto note = [this](const Delivery& tell) {
            seen.push_back({std::string{tell.path()}, std::string{tell.manifest()}, std::string{tell.text()},
                            std::string{tell.sender().path()},
                            std::string{Slice{tell.trace_context()}.text()}});
        };
        handler = node(1).receive_prefix("/user/", note).value();
    }
    ActorAddress actor(std::size_t i, std::string_view at) const {
        return ActorAddress::of(world.address_of(i), at).value();
    }
    Send prepare(const ActorAddress& to, const Tell& tell) {
        return node(0).async_tell(to, tell, boost::asio::use_awaitable);
    }
    /// The code of the outcome, which is Errc{} for success.
    std::optional<Errc> await_on(const boost::asio::any_io_executor& executor, Send send) {
        std::optional<Errc> code;
        const auto done = [&code](const std::exception_ptr&, const result<void>& outcome) {
            code = outcome ? Errc{} : outcome.error().code;
        };
        boost::asio::co_spawn(executor, std::move(send), done);
        poll();
        world.network.run_for(100ms);
        return code;
    }
    std::optional<Errc> await_outside(Send send) {
        return await_on(context->get_executor(), std::move(send));
    }

    std::vector<Seen> seen;
    Registration handler;
};

TEST_F(PreparedTells, OwnAllTheirPartsAtAnySizeOnAnyExecutor) {
    const std::array<boost::asio::any_io_executor, 3> executors{
        world[0].runtime->executor(), node(0).workers()[0]->executor(), context->get_executor()};
    for (const boost::asio::any_io_executor& executor : executors)
        for (const std::size_t bytes : {20 * kib, 4 * kib, std::size_t{0}, std::size_t{64}, 300 * kib}) {
            const Seen expected{"/user/to", "manifest", std::string(bytes, 'p'), "/user/from", "trace"};
            Seen parts = expected;
            Send send = prepare(actor(1, parts.path), {.manifest = parts.manifest,
                                                       .payload = payload_of(parts.payload),
                                                       .sender_path = parts.sender,
                                                       .trace_context = payload_of(parts.trace)});
            for (std::string* const part : {&parts.manifest, &parts.payload, &parts.sender, &parts.trace})
                std::ranges::fill(*part, '?');
            EXPECT_EQ(await_on(executor, std::move(send)), Errc{});
            EXPECT_TRUE(std::exchange(seen, {}) == std::vector{expected}) << bytes;
        }
}

TEST_F(PreparedTells, ToANodeOwnItsAddressAndThePath) {
    std::optional<Address> to = world.address_of(1);
    std::string target = "/user/text";
    Send copied = node(0).async_tell(*to, {.target_path = target}, boost::asio::use_awaitable);
    Send viewed =
        node(0).async_tell(*to, {.target_path = actor(0, "/user/view").path()}, boost::asio::use_awaitable);
    to = world.address_of(0);
    std::ranges::fill(target, '?');
    const ActorAddress successor = actor(0, "/user/next"); // it would take the freed memory
    EXPECT_EQ(await_outside(std::move(copied)), Errc{});
    EXPECT_EQ(await_outside(std::move(viewed)), Errc{});
    EXPECT_EQ(seen, (std::vector{Seen{"/user/text"}, Seen{"/user/view"}}));
}

TEST_F(PreparedTells, ThatAreRepliesOwnTheirMessage) {
    for (const std::size_t bytes : {std::size_t{64}, kib}) {
        std::string payload(bytes, 'p');
        Send send = node(0).async_reply(worker(1), {.manifest = "m", .payload = payload_of(payload)}, 1s,
                                        boost::asio::use_awaitable);
        std::ranges::fill(payload, '?');
        world.network.run_for(100ms);
        EXPECT_TRUE(seen.empty());
        EXPECT_EQ(await_outside(std::move(send)), Errc{});
        ASSERT_EQ(seen.size(), 1U);
        EXPECT_EQ(std::exchange(seen, {})[0].payload, std::string(bytes, 'p'));
    }
}

TEST_F(PreparedTells, KeepTheAddressOfTheirSender) {
    Send send = prepare(actor(1, "/user/to"), {.sender_path = actor(0, "/user/first").text()});
    const ActorAddress successor = actor(0, "/user/other"); // it would take the freed memory
    EXPECT_EQ(await_outside(std::move(send)), Errc{});
    ASSERT_EQ(seen.size(), 1U);
    EXPECT_EQ(seen[0].sender, "/user/first");
}

TEST_F(PreparedTells, InheritNothingFromTheOneBefore) {
    EXPECT_EQ(await_outside(typed(0).async_tell(worker(1), 5, boost::asio::use_awaitable)), Errc::not_found);
    const Tell full{.manifest = "m",
                    .payload = payload_of("p"),
                    .sender_path = "/user/from",
                    .trace_context = payload_of("t")};
    EXPECT_EQ(await_outside(prepare(worker(1), full)), Errc{});
    EXPECT_EQ(await_outside(prepare(worker(1), {})), Errc{});
    ASSERT_EQ(seen.size(), 2U);
    EXPECT_EQ(seen[1], Seen{path});
}

/// A thread that has sent this many keeps the addresses for its next tells.
TEST_F(PreparedTells, OfAThreadThatSendsOftenOwnTheirPartsToo) {
    const std::array<ActorAddress, 3> recipients{actor(1, "/user/a"), actor(1, "/user/b"),
                                                 actor(1, "/user/c")};
    const ActorAddress from = actor(0, "/user/from");
    std::vector<Seen> expected;
    const auto send_all = [&]() -> Send {
        for (std::size_t i = 0; i < 3000; ++i) {
            Seen parts{std::string{recipients[i % 3].path()}, std::string(i % 4, 'm'),
                       std::string(i % 5 * 9, 'p'), i % 2 == 0 ? "/user/from" : "", i % 7 == 0 ? "t" : ""};
            expected.push_back(parts);
            Tell tell{.manifest = parts.manifest,
                      .payload = payload_of(parts.payload),
                      .trace_context = payload_of(parts.trace)};
            if (!parts.sender.empty()) tell.sender_path = from.text();
            ActorAddress to = recipients[i % 3];
            Send send = prepare(to, tell);
            to = from;
            for (std::string* const part : {&parts.manifest, &parts.payload}) std::ranges::fill(*part, '?');
            const result<void> sent = co_await std::move(send);
            if (!sent) co_return sent;
        }
        co_return result<void>{};
    };
    EXPECT_EQ(await_on(world[0].runtime->executor(), send_all()), Errc{});
    const auto by_recipient = [](std::vector<Seen> tells) {
        std::ranges::stable_sort(tells, {}, &Seen::path);
        return tells;
    };
    EXPECT_TRUE(by_recipient(seen) == by_recipient(expected));
}

TEST_F(PreparedTells, GoOutInTheOrderInWhichTheyAreAwaited) {
    Send first = prepare(worker(1), text("first"));
    Send second = prepare(worker(1), text("second"));
    await_outside(std::move(second));
    await_outside(std::move(first));
    ASSERT_EQ(seen.size(), 2U);
    EXPECT_EQ(seen[0].payload, "second");
    EXPECT_EQ(seen[1].payload, "first");
}

TEST_F(PreparedTells, ThatAreNeverAwaitedSendNothingAndReleaseTheirPayload) {
    const auto payload = std::make_shared<std::string>(64 * kib, 'p');
    {
        const Send send = prepare(worker(1), zero_copy_tell("m", payload, std::span{*payload}));
        EXPECT_GT(payload.use_count(), 1);
    }
    EXPECT_EQ(payload.use_count(), 1);
    world.network.run_for(100ms);
    EXPECT_TRUE(seen.empty());
}

TEST_F(PreparedTells, ToNobodyAreInvalid) {
    EXPECT_EQ(await_outside(prepare({}, text("lost"))), Errc::invalid_argument);
    EXPECT_EQ(metric(0, "transport.tells.refused.no_route"), 0);
}

TEST_F(PreparedTells, FailAsACallbackDoesOnceTheNodeHasEnded) {
    Send send = prepare(worker(1), text("late"));
    Outcomes shutdown;
    node(0).async_shutdown(shutdown.token());
    ASSERT_TRUE(wait_for(shutdown, 1, 60s));
    world.network.run_for(1s);
    Outcomes callback;
    node(0).async_tell(worker(1), text("late"), callback.token());
    ASSERT_TRUE(wait_for(callback, 1));
    ASSERT_EQ(callback.errors.size(), 1U);
    EXPECT_EQ(await_on(world[0].runtime->executor(), std::move(send)), callback.errors.begin()->first);
}

/// An application's transport around the TCP transport.
class TellCountingTransport final : public ClusterTransport {
public:
    explicit TellCountingTransport(std::unique_ptr<ClusterTransport> below) : below_(std::move(below)) {}

    UniqueAddress self() const override { return below_->self(); }
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override {
        below_->start(handler, std::move(sink));
    }
    void send(const Destination& to, const ClusterMessage& message) noexcept override {
        below_->send(to, message);
    }
    TellResult tell(const Address& to, const Tell& tell) override {
        ++tells;
        return below_->tell(to, tell);
    }
    TellRoute route(const Address& to) override { return below_->route(to); }
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                              WaitKind kind) override {
        ++tells;
        return below_->tell_when_room(to, tell, std::move(done), kind);
    }
    void quarantine(const UniqueAddress& node, bool harmless) override { below_->quarantine(node, harmless); }
    void renew_incarnation(Uid uid) override { below_->renew_incarnation(uid); }
    void shutdown(Instant deadline, UniqueFunction<void()> done) override {
        below_->shutdown(deadline, std::move(done));
    }

    std::size_t tells = 0;

private:
    const std::unique_ptr<ClusterTransport> below_;
};

TEST(TellsFromTheLoop, PassThroughAnApplicationsTransport) {
    sim::Network network;
    const auto runtime = network.make_runtime(network.add_host("one"));
    TcpTransportOptions options;
    options.cluster_name = "test";
    const auto transport =
        std::make_shared<TellCountingTransport>(TcpClusterTransport::listen(*runtime, options).value());
    ClusterDaemonHandle daemon = spawn_daemon(*runtime, transport, DaemonConfig{}).value();
    network.run_for(10ms);
    const ActorAddress to = ActorAddress::of(daemon.address(), "/user/a").value();
    runtime->post([&] { EXPECT_EQ(daemon.tell(to, text("plain")), TellResult::Queued); });
    boost::asio::co_spawn(runtime->executor(),
                          daemon.async_tell(to, text("awaited"), boost::asio::use_awaitable),
                          boost::asio::detached);
    network.run_for(10ms);
    EXPECT_EQ(transport->tells, 2U);
}

} // namespace
} // namespace muster::test
