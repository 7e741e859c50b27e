// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Nodes with a transport each, on one Runtime, and a loop that runs until something is true.
#include "../support/io_loops_switch.hpp"
#include "transport/node_interface.hpp"
#include <chrono>
#include <functional>
#include <gtest/gtest.h>
#include <memory>
#include <muster/log.hpp>
#include <muster/metrics.hpp>
#include <muster/net/runtime.hpp>
#include <muster/sim/runtime.hpp>
#include <muster/transport/recording_sink.hpp>
#include <muster/transport/tcp.hpp>
#include <muster/wire/frame.hpp>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

inline std::ostream& operator<<(std::ostream& out, TellResult r) { return out << to_string(r); }
std::ostream& operator<<(std::ostream& out, LinkEvent event);

namespace test {

/// Records what the transport reports to a node, in order.
struct RecordingHandler final : TransportHandler, transport::NodeHooks {
    struct Received {
        UniqueAddress peer;
        ClusterMessage message;
    };
    struct Linked {
        UniqueAddress peer;
        LinkEvent event;
        Instant when;
    };
    void on_message(const UniqueAddress& peer, ClusterMessage message, Instant) override {
        messages.push_back({peer, std::move(message)});
        if (also) also();
    }
    void on_link(const UniqueAddress& peer, LinkEvent event) override {
        links.push_back({peer, event, clock ? clock->monotonic_now() : Instant{}});
    }
    void on_connect_refused(const Address& peer) override {
        refused.push_back(peer);
        refused_at.push_back(clock ? clock->monotonic_now() : Instant{});
    }
    void on_handshake_refused(const Address& peer, const Error&) override {
        handshakes_refused.push_back(peer);
    }
    void on_quarantined_by(const UniqueAddress& peer) override { quarantined_by.push_back(peer); }
    void on_session_ended(const SessionEnd& end) override { sessions_ended.push_back(end); }
    bool is_acquainted(const Address& address) const override { return acquainted.contains(address); }

    bool is_member(const UniqueAddress& node) const override { return members.contains(node); }
    void attach(transport::TransportControl& control) override {
        if (on_attach) on_attach(control);
    }
    unsigned patience() const noexcept override { return lateness; }
    bool may_dial_extra(DialPriority priority) override { return affordable.contains(priority); }

    std::size_t count(LinkEvent event) const;
    bool saw(const UniqueAddress& peer, LinkEvent event) const;

    std::vector<Received> messages;
    std::vector<Linked> links;
    std::vector<Address> refused;
    std::vector<Instant> refused_at;
    std::vector<Address> handshakes_refused;
    std::vector<UniqueAddress> quarantined_by;
    std::vector<SessionEnd> sessions_ended;
    std::function<void()> also;   ///< called with every message
    std::set<Address> acquainted; ///< members and seeds
    std::set<UniqueAddress> members;
    unsigned lateness = 1; ///< for patience()
    std::set<DialPriority> affordable{DialPriority::High, DialPriority::Low};
    std::function<void(transport::TransportControl&)> on_attach;
    net::Runtime* clock = nullptr;
};

/// The base of decorators that change what is sent.
class SendFilter : public net::Connection {
public:
    explicit SendFilter(std::unique_ptr<net::Connection> connection) : inner(std::move(connection)) {}
    net::Task<result<Slice>> receive() override { return inner->receive(); }
    bool try_receive(Slice& out) override { return inner->try_receive(out); }
    void close(net::Close how) override { inner->close(how); }
    const net::Endpoint& local() const noexcept override { return inner->local(); }
    const net::Endpoint& remote() const noexcept override { return inner->remote(); }

    const std::unique_ptr<net::Connection> inner;
};

/// A back end to test on: a Runtime, and the world it lives in when it is simulated.
struct Backend {
    std::unique_ptr<sim::Network> network;
    std::unique_ptr<net::Runtime> runtime;
};
struct BackendParam {
    const char* name;
    Backend (*make)(std::shared_ptr<LogSink> log);
    bool simulated;
    bool has_sockets = true; ///< false: pipes, which connect without a suspension
};
/// The back ends with sockets that run here. Without io_uring its tests are left out, and a line says why.
std::vector<BackendParam> socket_backends();
/// Those, and connections in memory, which cannot move to I/O loops.
std::vector<BackendParam> backends();
/// The back ends with real sockets and threads.
std::vector<BackendParam> real_backends();
/// The simulated back end, for tests that need faults or hours of time.
std::vector<BackendParam> simulated_backend();
inline std::ostream& operator<<(std::ostream& out, const BackendParam& param) { return out << param.name; }
inline std::string backend_name(const testing::TestParamInfo<BackendParam>& info) { return info.param.name; }

struct Node {
    RecordingHandler handler;
    std::shared_ptr<RecordingSink> sink = std::make_shared<RecordingSink>();
    std::unique_ptr<TcpClusterTransport> transport;

    UniqueAddress self() const { return transport->self(); }
    const Address& address() const { return self().address(); }
};

class TransportTest : public testing::TestWithParam<BackendParam> {
protected:
    TransportTest();
    ~TransportTest() override;

    static TcpTransportOptions options();
    /// A node that listens and has started.
    std::unique_ptr<Node> node(TcpTransportOptions options);
    std::unique_ptr<Node> node() { return node(options()); }
    /// Runs the Runtime until `condition` holds or `limit` (real or virtual time) is over. True: it holds.
    /// If a handler on one of the awaited_io_loops_ has made it true, that handler has also returned.
    bool run_until(const std::function<bool()>& condition,
                   std::chrono::milliseconds limit = std::chrono::seconds{20});
    void run_for(std::chrono::milliseconds duration);
    /// In the run with I/O loops, waits until they have executed the transports' calls so far.
    void await_io_loops();
    /// Shuts `node` down in order and destroys its transport.
    void stop(Node& node, std::chrono::milliseconds deadline = std::chrono::seconds{5});
    /// Destroys the transport without a Goodbye, as a crash does.
    void crash(Node& node);

    std::int64_t metric(std::string_view name) { return runtime_->metrics().value(name); }
    std::size_t logged(std::string_view code) { return log_->count(code); }
    /// Whether the last record with this code has `text` in one of its fields.
    bool logged_about(std::string_view code, std::string_view text);

    std::shared_ptr<MemoryLogSink> log_ = std::make_shared<MemoryLogSink>();
    Backend backend_;
    net::Runtime* const runtime_;
    /// The number of I/O loops whose running handlers run_until() waits for.
    std::size_t awaited_io_loops_ = forced_io_loops();
};

/// The texts behind a Tell, which only refers to them.
struct Told {
    std::string path = "akka.tcp://test@host:1/user/a";
    std::string text = "hello";
    Tell tell() const { return {path, "text", std::as_bytes(std::span{text}), std::nullopt}; }
};

/// A membership message of about that size.
inline ClusterMessage large_message(const UniqueAddress& from, std::size_t bytes) {
    return InitJoinAck{from.address(), ConfigCheck::Compatible, {{std::string(bytes, 'p'), {}}}};
}

/// A free port nobody listens on.
std::uint16_t unused_port(net::Runtime& runtime);

} // namespace test
} // namespace muster
