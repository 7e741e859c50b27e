// SPDX-License-Identifier: Apache-2.0
// Handshakes in which no reply comes: the connection is dead, or the peer is slow.
#include "../tls/pki.hpp"
#include "harness.hpp"
#include "raw_peer.hpp"

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// An accepted connection that is reset at one of its sends. The dialler learns nothing of it.
class ResetAtTheAcceptor final : public net::Connection {
public:
    ResetAtTheAcceptor(std::shared_ptr<net::Connection> inner, int sends)
        : inner_(std::move(inner)), sends_(sends) {}
    net::Task<result<Slice>> receive() override { return inner_->receive(); }
    bool try_receive(Slice& out) override { return inner_->try_receive(out); }
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        if (sends_-- <= 0) co_return Error{Errc::reset, "test", {}, {}};
        auto sent = co_await inner_->send(parts);
        co_return sent;
    }
    void close(net::Close /*how*/) override {}
    const net::Endpoint& local() const noexcept override { return inner_->local(); }
    const net::Endpoint& remote() const noexcept override { return inner_->remote(); }

private:
    std::shared_ptr<net::Connection> inner_;
    int sends_;
};

/// An accepted connection of a process that reads nothing before `until`.
class ReadsLate final : public SendFilter {
public:
    ReadsLate(std::unique_ptr<net::Connection> connection, net::Runtime& runtime, Instant until)
        : SendFilter(std::move(connection)), runtime_(runtime), until_(until) {}
    net::Task<result<void>> send(std::span<const Slice> parts) override { return inner->send(parts); }
    bool try_receive(Slice& /*out*/) override { return false; }
    net::Task<result<Slice>> receive() override {
        auto slept = co_await runtime_.sleep_until(until_);
        if (!slept) co_return slept.error();
        auto received = co_await inner->receive();
        co_return received;
    }

private:
    net::Runtime& runtime_;
    Instant until_;
};

class SilentHandshakes : public TransportTest {
protected:
    /// Where the acceptor sees the reset.
    struct Step {
        const char* name;
        bool is_encrypted;
        int sends_before;
    };
    static constexpr std::array<Step, 3> steps{
        {{"HelloReply", false, 0}, {"ServerHello", true, 0}, {"encrypted HelloReply", true, 1}}};

    ~SilentHandshakes() override { stop_both(); }
    void stop_both() {
        if (a_) stop(*a_, 100ms);
        if (b_) stop(*b_, 100ms);
        dead_.clear();
    }
    /// The connections that `b_` accepts are reset where resets_ has an 'x'.
    void start(const Step& step, std::string resets, std::chrono::milliseconds handshake_timeout = 1min) {
        stop_both();
        resets_ = std::move(resets);
        TcpTransportOptions o = options();
        o.same_host = SameHost::Off;
        o.handshake_timeout = handshake_timeout;
        if (step.is_encrypted) o.tls = {.mode = Tls::Require, .credentials = credentials_};
        a_ = node(o);
        o.decorate_connection = [this, step](std::unique_ptr<net::Connection> inner,
                                             net::ConnectionRole role) {
            return role == net::ConnectionRole::Dialled ? std::move(inner) : accepted(std::move(inner), step);
        };
        b_ = node(o);
    }
    std::unique_ptr<net::Connection> accepted(std::unique_ptr<net::Connection> inner, const Step& step) {
        if (runtime_->monotonic_now() < paused_until_)
            return std::make_unique<ReadsLate>(std::move(inner), *runtime_, paused_until_);
        const bool is_reset = resets_.starts_with('x');
        resets_.erase(0, 1);
        if (!is_reset) return inner;
        return std::make_unique<ResetAtTheAcceptor>(dead_.emplace_back(std::move(inner)), step.sends_before);
    }
    bool delivers(Node& from, Node& to, std::chrono::milliseconds limit) {
        const std::size_t before = to.sink->count();
        from.transport->tell(to.address(), Told{}.tell());
        return run_until([&] { return to.sink->count() > before; }, limit);
    }

    Folder folder_;
    std::shared_ptr<const tls::Credentials> credentials_ = Authority{folder_}.credentials("node");
    std::string resets_;
    Instant paused_until_{};
    std::vector<std::shared_ptr<net::Connection>> dead_;
    std::unique_ptr<Node> a_;
    std::unique_ptr<Node> b_;
};
class SilentHandshakesInVirtualTime : public SilentHandshakes {};
INSTANTIATE_TEST_SUITE_P(On, SilentHandshakes, testing::ValuesIn(backends()), backend_name);
INSTANTIATE_TEST_SUITE_P(On, SilentHandshakesInVirtualTime, testing::ValuesIn(simulated_backend()),
                         backend_name);

TEST_P(SilentHandshakes, EndBeforeTheirTimeoutWhenOnlyTheAcceptorHasSeenAReset) {
    for (const Step& step : steps) {
        start(step, "x");
        EXPECT_TRUE(delivers(*a_, *b_, 20s)) << step.name;
        EXPECT_EQ(dead_.size(), 1U);
        EXPECT_TRUE(a_->handler.handshakes_refused.empty()) << step.name;
    }
}

TEST_P(SilentHandshakesInVirtualTime, DelayAReconnectByLessThanHalfASecond) {
    for (const Step& step : steps) {
        start(step, ".x");
        ASSERT_TRUE(delivers(*a_, *b_, 1s));
        run_for(40s); // the idle link closes
        EXPECT_TRUE(delivers(*a_, *b_, 400ms)) << step.name;
        EXPECT_EQ(dead_.size(), 1U);
    }
}

TEST_P(SilentHandshakesInVirtualTime, EndAlthoughAProbeOrTheNextAttemptIsResetToo) {
    for (const char* const resets : {"xx", "x.x"}) {
        start(steps[0], resets);
        EXPECT_TRUE(delivers(*a_, *b_, 1s)) << resets;
        EXPECT_EQ(dead_.size(), 2U);
    }
}

TEST_P(SilentHandshakesInVirtualTime, EndWithoutAProbeWhenThePeerConnects) {
    start(steps[0], "x");
    a_->transport->tell(b_->address(), Told{}.tell());
    run_for(10ms);
    EXPECT_TRUE(delivers(*b_, *a_, 400ms));
    EXPECT_TRUE(run_until([&] { return b_->sink->count() == 1; }, 400ms));
    EXPECT_EQ(metric("transport.handshakes.probed"), 0);
}

TEST_P(SilentHandshakesInVirtualTime, PassOnTheProofThatThePeerWaitsFor) {
    start(steps[1], "x");
    ASSERT_LT(a_->address(), b_->address()) << "only the lower address answers a knock";
    a_->transport->tell(b_->address(), Told{}.tell());
    run_for(500ms); // the first attempt is given up at 700 ms
    EXPECT_TRUE(delivers(*b_, *a_, 400ms));
    EXPECT_EQ(metric("transport.handshakes.spared"), 1);
}

TEST_P(SilentHandshakesInVirtualTime, AResetThatLooksLikeTheAnswerToAKnockDelaysAReconnectOnlyBriefly) {
    TcpTransportOptions o = options();
    o.same_host = SameHost::Off;
    o.tls = {.mode = Tls::Require, .credentials = credentials_};
    o.decorate_connection = [this](std::unique_ptr<net::Connection> inner, net::ConnectionRole role) {
        if (role == net::ConnectionRole::Accepted && !std::exchange(resets_, "").empty()) inner.reset();
        return inner;
    };
    a_ = node(o);
    b_ = node(o);
    ASSERT_LT(a_->address(), b_->address()) << "only the lower address answers a knock";
    ASSERT_TRUE(delivers(*b_, *a_, 1s));
    run_for(40s);
    resets_ = "x";
    EXPECT_TRUE(delivers(*b_, *a_, 400ms));
    EXPECT_TRUE(resets_.empty());
}

TEST_P(SilentHandshakesInVirtualTime, CostAShutdownNoTell) {
    start(steps[0], ".x");
    ASSERT_TRUE(delivers(*a_, *b_, 1s));
    run_for(40s);
    a_->transport->tell(b_->address(), Told{}.tell());
    stop(*a_, 3s);
    EXPECT_EQ(b_->sink->count(), 2U);
    a_.reset();
}

TEST_P(SilentHandshakesInVirtualTime, GoOnWhileThePeerIsPaused) {
    for (const Step& step : steps) {
        start(step, "");
        paused_until_ = runtime_->monotonic_now() + 1500ms;
        EXPECT_TRUE(delivers(*a_, *b_, 1600ms)) << step.name;
    }
    EXPECT_GT(metric("transport.handshakes.probed"), 0);
    EXPECT_EQ(metric("transport.handshakes.timed_out"), 0);
}

TEST_P(SilentHandshakesInVirtualTime, AreProbedLaterByALateNode) {
    start(steps[0], "x");
    a_->handler.lateness = 8;
    if (forced_io_loops() != 0) run_for(200ms); // I/O loops learn it from their next probe
    EXPECT_FALSE(delivers(*a_, *b_, 1100ms));
    EXPECT_EQ(metric("transport.handshakes.probed"), 0);
    run_for(800ms);
    EXPECT_EQ(metric("transport.handshakes.probed"), 1);
    EXPECT_EQ(b_->sink->count(), 0U) << "the reply has 800 ms after the probe";
    EXPECT_TRUE(run_until([&] { return b_->sink->count() == 1; }, 300ms));
}

TEST_P(SilentHandshakesInVirtualTime, TimeOutLaterOnALateNode) {
    start(steps[0], "", 1s);
    a_->handler.lateness = 2;
    if (forced_io_loops() != 0) run_for(200ms); // I/O loops learn it from their next probe
    a_->handler.affordable.clear();
    b_->transport.reset();
    TcpTransportOptions o = options();
    o.decorate_connection = [this](auto inner, auto) { return accepted(std::move(inner), steps[0]); };
    b_ = node(o);
    paused_until_ = runtime_->monotonic_now() + 1500ms;
    EXPECT_TRUE(delivers(*a_, *b_, 1600ms));
    EXPECT_EQ(metric("transport.handshakes.timed_out"), 0);
}

TEST_P(SilentHandshakesInVirtualTime, AreProbedAndAbandonedOnlyWithinTheDialBudget) {
    start(steps[0], "x");
    a_->handler.affordable = {DialPriority::High};
    EXPECT_FALSE(delivers(*a_, *b_, 2s));
    EXPECT_EQ(metric("transport.handshakes.probed"), 0);
    a_->handler.affordable = {DialPriority::Low};
    run_for(2s);
    EXPECT_EQ(metric("transport.handshakes.probed"), 1);
    EXPECT_EQ(b_->sink->count(), 0U);
    a_->handler.affordable = {DialPriority::High};
    EXPECT_TRUE(run_until([&] { return b_->sink->count() == 1; }, 200ms));
}

TEST_P(SilentHandshakesInVirtualTime, NeedNoBudgetForTheFirstConnectionOrAfterTheTimeout) {
    start(steps[0], "x", 1s);
    a_->handler.affordable.clear();
    EXPECT_TRUE(delivers(*a_, *b_, 1200ms));
}

TEST_P(SilentHandshakesInVirtualTime, TimeOutLaterOnALateAcceptor) {
    start(steps[0], "", 1s);
    b_->handler.lateness = 2;
    RawPeer silent{*runtime_};
    silent.dial(b_->address().port.value_or(0));
    run_for(1900ms);
    EXPECT_EQ(metric("transport.handshakes.timed_out"), 0);
    run_for(200ms);
    EXPECT_EQ(metric("transport.handshakes.timed_out"), 1);
}

TEST_P(SilentHandshakesInVirtualTime, OfALateNodeCostAFrozenPeerOneProbe) {
    start(steps[0], "", 5s);
    a_->handler.lateness = 8;
    paused_until_ = runtime_->monotonic_now() + 20s;
    EXPECT_TRUE(delivers(*a_, *b_, 1min));
    EXPECT_EQ(metric("transport.handshakes.probed"), 1);
}

TEST_P(SilentHandshakesInVirtualTime, CostAFrozenPeerOnlyAFewProbes) {
    start(steps[0], "", 5s);
    paused_until_ = runtime_->monotonic_now() + 20s;
    EXPECT_TRUE(delivers(*a_, *b_, 1min));
    EXPECT_LE(metric("transport.handshakes.probed"), 3);
}

} // namespace
} // namespace muster::test
