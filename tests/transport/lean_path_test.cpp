// SPDX-License-Identifier: Apache-2.0
/// Small exchanges on an open link: by callback, without the writer's coroutine, and with few Acks.
#include "../tls/pki.hpp"
#include "harness.hpp"
#include "net/loop_loan.hpp"
#include "net/readable_signal.hpp"
#include "wire/session_frames.hpp"
#include <limits>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// What a node has done on its connections.
struct LinkCalls {
    int receives = 0; ///< awaited ones
    int sends = 0;    ///< awaited ones
    int direct_sends = 0;
    int acks = 0;
    int ack_requests = 0;
    std::uint64_t acknowledged_tells = 0;
    std::size_t direct_bytes_max = std::numeric_limits<std::size_t>::max();
};

/// Counts the calls, and passes the connection's callbacks through.
class CountedConnection final : public SendFilter, public net::DirectSender, public net::ReadableSignal {
public:
    CountedConnection(std::unique_ptr<net::Connection> connection, LinkCalls& calls)
        : SendFilter(std::move(connection)), sender_(dynamic_cast<net::DirectSender&>(*inner)),
          signal_(dynamic_cast<net::ReadableSignal&>(*inner)), calls_(calls) {}

    net::Task<result<Slice>> receive() override {
        ++calls_.receives;
        return inner->receive();
    }
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        ++calls_.sends;
        count_frames(parts);
        return inner->send(parts);
    }
    std::size_t send_directly(std::span<const Slice> parts) noexcept override {
        ++calls_.direct_sends;
        std::vector<Slice> taken;
        taken.reserve(parts.size());
        std::size_t left = calls_.direct_bytes_max;
        for (const Slice& part : parts)
            left -= taken.emplace_back(part.sub(0, std::min(left, part.size()))).size();
        count_frames(taken);
        return sender_.send_directly(taken);
    }
    bool post_sender(net::ReusableTask& task) noexcept override { return sender_.post_sender(task); }
    bool post_when_readable(net::ReusableTask& task) noexcept override {
        return signal_.post_when_readable(task);
    }
    void forget_reader() noexcept override { signal_.forget_reader(); }

private:
    /// Each session frame is a part of its own.
    void count_frames(std::span<const Slice> parts) {
        for (const Slice& part : parts) {
            if (part.size() <= wire::frame_header_bytes) continue;
            const auto body = part.bytes().subspan(wire::frame_header_bytes);
            const auto frame = wire::is_session_frame(body) ? wire::parse_session_frame(body) : std::nullopt;
            if (!frame) continue;
            if (const auto* ack = std::get_if<wire::Ack>(&*frame)) {
                ++calls_.acks;
                calls_.acknowledged_tells = ack->position.tells;
            }
            if (const auto* segment = std::get_if<wire::Segment>(&*frame); segment && segment->ack_now)
                ++calls_.ack_requests;
        }
    }

    net::DirectSender& sender_;
    net::ReadableSignal& signal_;
    LinkCalls& calls_;
};

struct ActingSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice& payload,
                 std::optional<std::string_view>) override {
        texts.emplace_back(payload.text());
        if (act) act();
    }
    std::vector<std::string> texts;
    std::function<void()> act;
};

class LeanPath : public TransportTest {
protected:
    static constexpr int rounds = 200;

    struct Side : Node {
        LinkCalls calls;
        std::shared_ptr<ActingSink> acting = std::make_shared<ActingSink>();
    };

    ~LeanPath() override {
        a.transport.reset();
        b.transport.reset();
        run_for(10ms); // their connections refer to `calls`
    }
    /// Leaves one open link with a session in each direction, and nothing to acknowledge.
    void connect(const TcpTransportOptions& base = options()) {
        for (Side* const side : {&a, &b}) {
            TcpTransportOptions own = base;
            own.same_host = SameHost::Off;
            own.decorate_connection = [side](std::unique_ptr<net::Connection> inner, net::ConnectionRole) {
                return std::make_unique<CountedConnection>(std::move(inner), side->calls);
            };
            side->transport = TcpClusterTransport::listen(*runtime_, own).value();
            side->transport->start(side->handler, side->acting);
        }
        exchange(1);
        run_for(100ms);
        a.calls = b.calls = {};
    }
    static void tell(Side& from, const Side& to, const std::string& text) {
        EXPECT_EQ(from.transport->tell(to.address(), Told{.text = text}.tell()), TellResult::Queued);
    }
    /// `b` echoes each tell of `a`, which then sends the next. Calls `at_end` in the last delivery.
    void exchange(int count, std::size_t bytes = 1, const std::function<void()>& at_end = {}) {
        int done = 0;
        const auto text = [&] { return std::string(bytes, static_cast<char>('a' + done % 26)); };
        b.acting->act = [&] { tell(b, a, b.acting->texts.back()); };
        a.acting->act = [&] {
            EXPECT_EQ(a.acting->texts.back(), text());
            if (++done < count) return tell(a, b, text());
            if (at_end) at_end();
        };
        tell(a, b, text());
        EXPECT_TRUE(run_until([&] { return done == count; }));
        a.acting->act = b.acting->act = nullptr;
    }
    void heartbeat() { a.transport->send(b.address(), Heartbeat{a.address(), 1, 0}); }

    Side a;
    Side b;
};
class LeanPathInVirtualTime : public LeanPath {};
INSTANTIATE_TEST_SUITE_P(On, LeanPath, testing::ValuesIn(socket_backends()), backend_name);
INSTANTIATE_TEST_SUITE_P(On, LeanPathInVirtualTime, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(LeanPath, ARoundTripResumesNoCoroutine) {
    connect();
    exchange(rounds);
    for (const Side* const side : {&a, &b}) {
        EXPECT_EQ(side->calls.receives, 0);
        // On io_uring a delayed Ack that falls into the iteration of the other node's send uses the ring.
        EXPECT_LE(side->calls.sends, GetParam().simulated ? 0 : rounds / 2);
        EXPECT_GE(side->calls.direct_sends + side->calls.sends, rounds);
    }
}

TEST_P(LeanPath, AnEncryptedLinkReadsByCallbackToo) {
    const Folder folder;
    TcpTransportOptions encrypted = options();
    encrypted.tls.mode = Tls::Require;
    encrypted.tls.credentials = secrets(folder, "one " + secret_of('1'));
    connect(encrypted);
    exchange(rounds);
    EXPECT_EQ(a.calls.receives + b.calls.receives, 0);
    exchange(3, 300'000);
}

TEST_P(LeanPath, AnEncryptedLinkSendsWithoutTheCoroutineWhichFinishesAShortWrite) {
    const Folder folder;
    TcpTransportOptions encrypted = options();
    encrypted.tls.mode = Tls::Require;
    encrypted.tls.credentials = secrets(folder, "one " + secret_of('1'));
    connect(encrypted);
    exchange(rounds);
    EXPECT_LE(a.calls.sends, GetParam().simulated ? 0 : rounds / 2);
    for (const std::size_t bytes_max : {0U, 3U, 30U}) {
        a.calls = b.calls = {.direct_bytes_max = bytes_max};
        exchange(20, 100);
        EXPECT_GT(a.calls.direct_sends, 0);
        EXPECT_GE(a.calls.sends, 20);
    }
    EXPECT_EQ(metric("transport.sessions.resumed"), 0);
}

TEST_P(LeanPath, TellsOfOneIterationLeaveInOneSend) {
    connect();
    for (const std::size_t burst : {5U, 100U}) {
        b.acting->texts.clear();
        a.calls = {};
        runtime_->post([&] {
            for (std::size_t i = 0; i < burst; ++i) tell(a, b, "x");
        });
        ASSERT_TRUE(run_until([&] { return b.acting->texts.size() == burst; }));
        EXPECT_EQ(a.calls.direct_sends + a.calls.sends, 1) << burst;
    }
}

TEST_P(LeanPath, TheWriterFinishesAShortWrite) {
    connect();
    for (const std::size_t bytes_max : {0U, 3U, 30U}) {
        a.calls = b.calls = {.direct_bytes_max = bytes_max};
        exchange(20, 100);
        EXPECT_GT(a.calls.direct_sends, 0);
        EXPECT_GE(a.calls.sends, 20);
    }
    EXPECT_EQ(metric("transport.sessions.resumed"), 0);
}

TEST_P(LeanPath, AFrameThatArrivesInPiecesIsCompletedByTheCoroutine) {
    connect();
    a.transport->send(b.address(), large_message(a.self(), 400'000));
    heartbeat();
    ASSERT_TRUE(run_until([&] { return b.handler.messages.size() == 2; }));
    b.calls = {};
    exchange(10);
    EXPECT_EQ(b.calls.receives, 0) << "the callback has taken over again";
}

TEST_P(LeanPath, ASinkMayDestroyItsTransportInsideTheCallback) {
    connect();
    b.acting->texts.clear();
    b.acting->act = [&] { b.transport.reset(); };
    const Address gone = b.address();
    for (int i = 0; i < 3; ++i) a.transport->tell(gone, Told{}.tell());
    ASSERT_TRUE(run_until([&] { return a.handler.count(LinkEvent::EndedWithoutGoodbye) != 0; }));
    EXPECT_EQ(b.acting->texts.size(), 1U);
    EXPECT_TRUE(run_until([&] { return metric("net.connections.open") == 0; }));
}

TEST_P(LeanPath, AHandlerMayCloseTheLinkInsideTheCallback) {
    connect();
    b.handler.also = [&] { b.transport->quarantine(a.self(), false); };
    heartbeat();
    ASSERT_TRUE(run_until([&] { return !a.handler.quarantined_by.empty(); }));
    EXPECT_EQ(b.handler.messages.size(), 1U);
    EXPECT_TRUE(run_until([&] { return metric("net.connections.open") == 0; }));
}

TEST_P(LeanPath, ALackOfMemoryInsideTheCallbackEndsOnlyTheLink) {
    connect();
    b.handler.also = [] { throw std::bad_alloc{}; };
    heartbeat();
    ASSERT_TRUE(run_until([&] { return metric("transport.links.no_memory") == 1; }));
    b.handler.also = nullptr;
    exchange(10);
}

TEST_P(LeanPath, TheRuntimeMayEndWithParkedReadersAndAQueuedSend) {
    Backend own = GetParam().make(log_);
    for (Side* const side : {&a, &b}) {
        side->transport = TcpClusterTransport::listen(*own.runtime, options()).value();
        side->transport->start(side->handler, side->acting);
    }
    tell(a, b, "first");
    const Instant deadline = own.runtime->monotonic_now() + 20s;
    while (b.acting->texts.empty() && own.runtime->monotonic_now() < deadline)
        own.runtime->run_until(own.runtime->monotonic_now() + 1ms);

    tell(a, b, "queued");
    a.transport.reset();
    b.transport.reset();
    own.runtime.reset();
    EXPECT_EQ(b.acting->texts, std::vector<std::string>{"first"});
    EXPECT_EQ(b.acting.use_count(), 1) << "nothing keeps the transport's state";
}

/// Empty where io_uring cannot be used, which socket_backends() reports.
std::vector<BackendParam> ring_backend() {
    std::vector<BackendParam> found = real_backends();
    std::erase_if(found,
                  [](const BackendParam& backend) { return backend.name != std::string_view{"uring"}; });
    return found;
}

class LeanPathOnARing : public LeanPath {};
INSTANTIATE_TEST_SUITE_P(On, LeanPathOnARing, testing::ValuesIn(ring_backend()), backend_name);
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(LeanPathOnARing);

TEST_P(LeanPathOnARing, SendsToSeveralPeersShareTheRing) {
    const auto sender = node();
    std::vector<std::unique_ptr<Node>> peers(8);
    for (auto& peer : peers) peer = node();
    const auto sent_alone = [&] {
        const std::size_t wanted = peers.front()->sink->count() + 1;
        std::int64_t at_once = 0;
        runtime_->post([&] {
            at_once = -metric("runtime.uring.sends.at_once");
            for (const auto& peer : peers) sender->transport->tell(peer->address(), Told{}.tell());
            runtime_->post([&] { at_once += metric("runtime.uring.sends.at_once"); });
        });
        EXPECT_TRUE(run_until([&] {
            return std::ranges::all_of(peers,
                                       [&](const auto& peer) { return peer->sink->count() == wanted; });
        }));
        return at_once;
    };
    sent_alone(); // connects
    for (int i = 0; i < 10; ++i) EXPECT_LE(sent_alone(), 1) << "the first cannot know of the others";
}

TEST_P(LeanPathOnARing, SendsOfSeveralConnectionsResumeNoCoroutine) {
    connect();
    for (int i = 0; i < 20; ++i) {
        const std::size_t wanted = a.acting->texts.size() + 1;
        runtime_->post([&] {
            tell(a, b, "x");
            tell(b, a, "y");
        });
        ASSERT_TRUE(
            run_until([&] { return a.acting->texts.size() == wanted && b.acting->texts.size() == wanted; }));
    }
    EXPECT_LT(a.calls.sends + b.calls.sends, 10) << "only a send right behind a delayed Ack has to wait";
}

TEST_P(LeanPathInVirtualTime, ASlowHandlerLeavesTheRestOfAReadToTheNextIteration) {
    connect();
    bool has_timer_fired = false;
    std::size_t before_timer = 0;
    b.handler.also = [&] {
        dynamic_cast<sim::Runtime&>(*runtime_).spend(200us);
        if (!has_timer_fired) ++before_timer;
        runtime_->schedule(runtime_->monotonic_now(), [&] { has_timer_fired = true; });
    };
    for (int i = 0; i < 5; ++i) a.transport->send(b.address(), InitJoinNack{a.address()});
    ASSERT_TRUE(run_until([&] { return b.handler.messages.size() == 5; }));
    run_for(1ms);
    EXPECT_EQ(before_timer, 2U) << "a link has 300 µs of an iteration";
}

TEST_P(LeanPathInVirtualTime, ABusyExchangeCarriesOneDelayedAckPerMillisecond) {
    connect();
    const Instant began = runtime_->monotonic_now();
    exchange(rounds);
    const auto milliseconds = (runtime_->monotonic_now() - began) / 1ms;
    ASSERT_LT(milliseconds, rounds / 10);
    for (const Side* const side : {&a, &b}) {
        EXPECT_LE(side->calls.acks, milliseconds + 1);
        EXPECT_GE(side->calls.acks, milliseconds / 2);
    }
}

TEST_P(LeanPathInVirtualTime, TheTimerSendsAnAckThatWasPostponed) {
    connect();
    exchange(5);
    ASSERT_LT(b.calls.acknowledged_tells, 6U);
    run_for(21ms);
    EXPECT_EQ(b.calls.acknowledged_tells, 6U);
}

TEST_P(LeanPathInVirtualTime, PostponedAcksNeverMakeTheSenderRequestOne) {
    connect();
    for (const std::size_t bytes : {64U, 400U, 900U}) {
        run_for(25ms);
        exchange(50, bytes);
        EXPECT_EQ(a.calls.ack_requests + b.calls.ack_requests, 0) << bytes;
    }
}

TEST_P(LeanPathInVirtualTime, ANodeThatStopsPostponesNoAck) {
    connect();
    exchange(5, 1, [&] { b.transport->shutdown(runtime_->monotonic_now() + 5s, [] {}); });
    run_for(1ms);
    EXPECT_EQ(b.calls.acknowledged_tells, 6U);
}

} // namespace
} // namespace muster::test
