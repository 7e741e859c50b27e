// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A fixture for sessions between whole transports on simulated hosts.
#include "../harness.hpp"
#include "wire/shared_payloads.hpp"
#include <gmock/gmock.h>
#include <muster/sim/faults.hpp>

namespace muster::test {

using namespace std::chrono_literals;

/// A path with an MTU black hole: nothing arrives from the first large send on.
class BlackHoleConnection final : public SendFilter {
public:
    BlackHoleConnection(std::unique_ptr<net::Connection> connection, const bool& active)
        : SendFilter(std::move(connection)), active_(active) {}
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        for (const Slice& part : parts) stuck_ = stuck_ || (active_ && part.size() > 1400);
        if (stuck_) co_return result<void>{};
        co_return co_await inner->send(parts);
    }

private:
    const bool& active_;
    bool stuck_ = false;
};

/// Checks that each path gets 0, 1, 2 and so on. "/hold" holds its gate, and "/keep" queues its payloads.
struct SequenceSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells) {
            const std::string number{Slice{tell.payload}.text().substr(0, 10)};
            ASSERT_EQ(std::stoi(number), next[std::string{tell.target_path}]++) << tell.target_path;
            if (tell.target_path == "/hold") hold = (*tell.gate)->hold();
            if (tell.target_path == "/keep") kept.push_back(wire::queued_payload(tell));
        }
    }
    std::map<std::string, int> next;
    std::shared_ptr<void> hold;
    std::vector<Slice> kept;
};

class Sessions : public testing::Test {
protected:
    using Reason = SessionEnd::Reason;
    struct Host {
        std::int64_t metric(std::string_view name) const { return runtime->metrics().value(name); }
        Address address() const { return transport->self().address(); }

        std::string ip;
        sim::HostId id{};
        std::unique_ptr<sim::Runtime> runtime;
        RecordingHandler handler;
        std::shared_ptr<SequenceSink> sink = std::make_shared<SequenceSink>();
        std::unique_ptr<TcpClusterTransport> transport;
    };

    explicit Sessions(bool decorated = false, std::size_t socket_bytes = sim::NetworkOptions{}.window_bytes)
        : is_decorated(decorated), network({.links = links, .window_bytes = socket_bytes}) {
        for (Host* const host : {&a, &b, &c}) {
            host->id = network.add_host({});
            host->runtime = network.make_runtime(host->id, {.log_sink = log});
            start(*host);
        }
    }
    ~Sessions() override {
        for (Host* const host : {&a, &b, &c}) host->transport.reset();
        network.run_for(10ms);
    }
    void start(Host& host, TcpTransportOptions options = {}) {
        host.transport.reset();
        network.run_for(1ms);
        options.cluster_name = "test";
        options.listen_host = host.ip;
        if (options.listen_port == 0) options.listen_port = 2551;
        if (is_decorated)
            options.decorate_connection = [this](auto inner, auto) {
                return refuses ? nullptr
                               : std::make_unique<BlackHoleConnection>(std::move(inner), black_hole);
            };
        host.transport = TcpClusterTransport::listen(*host.runtime, options).value();
        host.transport->start(host.handler, host.sink);
        for (Host* const other : {&a, &b, &c}) {
            other->handler.acquainted.insert(host.address());
            other->handler.members.insert(host.transport->self());
        }
    }
    /// Sends the path's next number to `b`. False: it was refused.
    bool tell(Host& from, const std::string& path, std::size_t bytes = 16) {
        std::string text = std::to_string(told[path]);
        text.resize(bytes, ' ');
        const Tell message{
            .target_path = path, .payload = std::as_bytes(std::span{text}), .priority = path == "/priority"};
        if (from.transport->tell(b.address(), message) != TellResult::Queued) return false;
        ++told[path];
        return true;
    }
    void fill(Host& from, const std::string& path, std::size_t bytes) {
        while (tell(from, path, bytes)) {
        }
    }
    bool within(Duration limit, const std::function<bool()>& condition) {
        return network.run_until(condition, network.now() + limit);
    }
    bool all_arrive() {
        return within(30s, [&] { return b.sink->next == told; });
    }
    bool arrives(const std::string& path) {
        return within(1s, [&] { return b.sink->next[path] == told[path]; });
    }
    /// The longest gap between heartbeats that `a` sends every 100 ms for that long.
    Duration longest_silence(Duration time = 10s) {
        Duration longest{};
        Instant last = network.now();
        b.handler.also = [&] {
            longest = std::max(longest, network.now() - std::exchange(last, network.now()));
        };
        for (int i = 0; i < time / 100ms; ++i) {
            a.transport->send(Destination{b.address()}, Heartbeat{a.address(), i, 0});
            network.run_for(100ms);
        }
        std::exchange(b.handler.also, nullptr)();
        return longest;
    }
    /// Leaves `a` with three tells that `b` has received and not delivered.
    void hold_three(Host& from) {
        tell(from, "/hold");
        ASSERT_TRUE(all_arrive());
        for (int i = 0; i < 3; ++i) tell(from, "/x");
        network.run_for(1s);
    }
    void expect_end(Reason reason, int unconfirmed) {
        ASSERT_TRUE(within(10s, [&] { return !a.handler.sessions_ended.empty(); }));
        EXPECT_THAT(a.handler.sessions_ended,
                    testing::ElementsAre(testing::FieldsAre(testing::_, reason, unconfirmed)));
        EXPECT_EQ(a.metric("transport.tells.dropped.unconfirmed"), unconfirmed);
        EXPECT_EQ(log->count("transport.session.ended"), 1U);
        const std::string peer = a.handler.sessions_ended.front().peer.to_string();
        for (const LogRecord& record : log->records()) {
            if (record.code != "transport.session.ended") continue;
            for (const char* name : {"incarnation", "node"})
                EXPECT_THAT(record.fields, testing::Contains(testing::FieldsAre(name, peer)));
        }
    }
    /// Queues one message of each of muster's own protocols from `a` to `b`, on the loop as the node does.
    void tell_own() {
        a.runtime->post([this] {
            for (const Tell& own :
                 {Tell{.target_path = "/temp/ask/0", .manifest = "muster.ownership", .priority = true},
                  Tell{.target_path = "/temp/ask/muster/topics", .priority = true},
                  Tell{.target_path = "/temp/ask/uid/-7/temp/ask/watch", .manifest = "muster.watch"},
                  Tell{.target_path = "/temp/ask/9", .manifest = "muster.ask.failed"}})
                EXPECT_EQ(a.transport->tell(b.address(), own), TellResult::Queued);
        });
        network.run_for(10ms);
    }
    /// Leaves the application's tells on all lanes confirmed, and the session open.
    void use_all_lanes() {
        for (const char* const path : {"/priority", "/temp/ask/1", "/x"}) tell(a, path);
        ASSERT_TRUE(all_arrive());
        network.run_for(1s);
    }
    void cut() {
        links->cut({&a.id, 1}, {&b.id, 1});
        network.reset_connections(a.id, b.id);
    }

    void expect_shutdown_to_outwait(const std::function<void()>& begin_outage,
                                    const std::function<void()>& end_outage) {
        hold_three(a);
        fill(a, "/x", 5000);
        bool done = false;
        a.transport->shutdown(network.now() + 5s, [&] { done = true; });
        EXPECT_FALSE(within(2s, [&] { return done; }));
        begin_outage();
        network.reset_connections(a.id, b.id);
        EXPECT_FALSE(within(500ms, [&] { return done; }));
        end_outage();
        b.sink->hold.reset();
        EXPECT_TRUE(within(1s, [&] { return done; }));
        EXPECT_EQ(b.sink->next, told);
        EXPECT_TRUE(a.handler.sessions_ended.empty());
    }

    const bool is_decorated;
    bool black_hole = false;
    bool refuses = false; ///< handshakes fail
    std::shared_ptr<MemoryLogSink> log = std::make_shared<MemoryLogSink>();
    std::shared_ptr<sim::FaultyLinks> links = std::make_shared<sim::FaultyLinks>();
    sim::Network network;
    Host a{"10.0.0.1"};
    Host b{"10.0.0.2"};
    Host c{"10.0.0.3"};
    std::map<std::string, int> told;
};

/// For `black_hole` and `refuses`. A transport with a decorator cannot have I/O loops.
class DecoratedSessions : public Sessions {
protected:
    DecoratedSessions() : Sessions(true) {}
};

} // namespace muster::test
