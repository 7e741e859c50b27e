// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Two members and a mock atomr-cluster node in a simulated world. Node 0 has the atomr-cluster links.
#include "../support/source_path.hpp"
#include "node_pair.hpp"
#include <boost/json.hpp>
#include <fstream>
#include <muster/net/task_group.hpp>
#include <sstream>

namespace muster::test {

/// A frame as the crate writes it, encoded without muster's wire layer.
inline std::string atomr_frame(const std::string& body) {
    std::string frame;
    for (int shift = 24; shift >= 0; shift -= 8) frame += static_cast<char>(body.size() >> shift);
    return frame + body;
}
inline std::string atomr_tell(const std::string& target, const std::string& payload,
                              const std::optional<std::string>& sender = {},
                              const std::string& manifest = "text") {
    const auto field = [](const std::string& bytes) {
        if (bytes.size() < 251) return static_cast<char>(bytes.size()) + bytes;
        const bool is_short = bytes.size() <= 0xffff;
        std::string length = is_short ? "\xfb" : "\xfc";
        for (int i = 0; i < (is_short ? 2 : 4); ++i) length += static_cast<char>(bytes.size() >> (8 * i));
        return length + bytes;
    };
    return atomr_frame('\1' + field(target) + field(manifest) + field(payload) +
                       (sender ? '\1' + field(*sender) : std::string(1, '\0')));
}

/// The sockets of the crate's TcpClusterTransport: it only writes on the connections that it opens, and only
/// reads on those that it accepts.
class MockAtomr {
public:
    MockAtomr(sim::Network& network, sim::HostId host, std::uint16_t port)
        : runtime(network.make_runtime(host)), tasks_(*runtime),
          listener_(runtime->listen(network.address(host, port), {}).value()) {
        tasks_.spawn(accept());
    }
    ~MockAtomr() {
        runtime->resume();
        tasks_.cancel();
        runtime->settle();
    }
    MockAtomr(const MockAtomr&) = delete;
    MockAtomr& operator=(const MockAtomr&) = delete;

    enum class Then : std::uint8_t { Close, StayOpen };
    /// Opens a connection and writes `bytes`, in pieces of `piece_bytes`.
    void send(const Address& to, std::string bytes, Then then = Then::StayOpen,
              std::size_t piece_bytes = std::string::npos) {
        tasks_.spawn(
            write(net::Endpoint::parse(*to.host, *to.port).value(), std::move(bytes), then, piece_bytes));
    }

    const std::unique_ptr<sim::Runtime> runtime;
    std::string received;       ///< on accepted connections
    std::string greeting;       ///< written to accepted connections, which the crate never does
    std::size_t accepted = 0;   ///< connections
    std::size_t finished = 0;   ///< accepted connections that ended gracefully
    std::size_t closed = 0;     ///< own connections that the other side ended
    std::size_t unexpected = 0; ///< bytes that arrived on own connections

private:
    net::Task<void> accept() {
        for (;;) {
            auto connection = co_await listener_->accept();
            if (!connection) co_return;
            ++accepted;
            tasks_.spawn(read(std::move(*connection)));
        }
    }
    net::Task<void> read(std::unique_ptr<net::Connection> connection) {
        const Slice first = Slice::copy_of(greeting);
        const std::span<const Slice> parts{&first, 1};
        if (!first.empty()) co_await connection->send(parts);
        for (;;) {
            auto bytes = co_await connection->receive();
            if (!bytes) {
                if (bytes.error() == Errc::end_of_stream) ++finished;
                break;
            }
            received += bytes->text();
        }
        connection->close(net::Close::Graceful);
    }
    net::Task<void> write(net::Endpoint to, std::string bytes, Then then, std::size_t piece_bytes) {
        net::ConnectOptions options;
        auto connected = co_await runtime->connect(to, std::move(options));
        if (!connected) co_return;
        net::Connection& connection = **connected;
        for (std::string_view rest = bytes; !rest.empty();) {
            const Slice piece = Slice::copy_of(rest.substr(0, piece_bytes));
            const std::span<const Slice> parts{&piece, 1};
            auto sent = co_await connection.send(parts);
            if (!sent) break;
            rest.remove_prefix(piece.size());
            if (!rest.empty()) co_await runtime->sleep_for(10ms);
        }
        if (then == Then::Close) connection.close(net::Close::Graceful);
        for (;;) {
            auto answer = co_await connection.receive();
            if (!answer) break;
            unexpected += answer->size();
        }
        ++closed;
    }

    net::TaskGroup tasks_;
    std::unique_ptr<net::Listener> listener_;
};

class AtomrFixture : public NodePair {
public:
    static constexpr std::uint16_t atomr_port = 2552;
    using Then = MockAtomr::Then;

    void start_nodes(const std::function<void(AtomrOptions&)>& adjust = {}) {
        for (int i = 0; i < 3; ++i) world.add_host();
        peer = Address::remote("akka.tcp", "Rust", world.config(2).transport.listen_host, atomr_port);
        start_mock();
        RemoteAdapterConfig config = world.config(0);
        config.atomr.listen_host = config.transport.listen_host;
        config.atomr.listen_port = atomr_port;
        config.atomr.peers = {peer};
        if (adjust) adjust(config.atomr);
        world.start(0, std::move(config));
        world.start(1);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        listener = world[0].node->atomr_address().value_or(Address{});
    }
    void start_mock() { mock.emplace(world.network, world.hosts[2], atomr_port); }
    std::int64_t count(const std::string& name) { return metric(0, "transport.atomr." + name); }
    bool reaches(const std::string& name, std::int64_t value, Duration limit = 20s) {
        return world.run_until([&] { return count(name) == value; }, limit);
    }
    /// All of node 0's log records with this code.
    std::string logged(std::string_view code) {
        std::string lines;
        for (const LogRecord& record : world[0].log->records())
            if (record.code == code) lines += record.to_line() + '\n';
        return lines;
    }

    /// The rows of a file of bytes recorded from the crate.
    static boost::json::array recorded(const std::string& file, std::string_view key) {
        std::ostringstream text;
        text << std::ifstream{test::source_path("tests/wire/golden/" + file)}.rdbuf();
        return boost::json::parse(text.str()).at(key).as_array();
    }
    static std::string string_of(const boost::json::value& value) { return std::string{value.as_string()}; }
    static std::string bytes_of(const boost::json::value& hex) {
        const std::string digits = string_of(hex);
        std::string bytes;
        for (std::size_t i = 0; i < digits.size(); i += 2)
            bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
        return bytes;
    }
    struct RecordedFrame {
        std::string bytes;
        std::optional<RemoteTellRecord> tell; ///< absent for gossip
    };
    static std::vector<RecordedFrame> recorded_frames() {
        std::vector<RecordedFrame> frames;
        for (const boost::json::value& row : recorded("frames.json", "frames")) {
            const boost::json::value* const hex = row.as_object().if_contains("frame_hex");
            if (hex == nullptr) continue;
            RecordedFrame& frame = frames.emplace_back();
            frame.bytes = bytes_of(*hex);
            const boost::json::value* const tell = row.at("value").as_object().if_contains("RemoteTell");
            if (tell == nullptr) continue;
            const boost::json::value& payload = tell->at("payload");
            const std::string bytes =
                payload.as_object().contains("hex")
                    ? bytes_of(payload.at("hex"))
                    : std::string(static_cast<std::size_t>(payload.at("len").as_int64()),
                                  static_cast<char>(payload.at("repeat_byte").as_int64()));
            frame.tell = {string_of(tell->at("target_path")), string_of(tell->at("manifest")),
                          Slice::copy_of(bytes), std::nullopt};
            if (tell->at("sender_path").is_string())
                frame.tell->sender_path = string_of(tell->at("sender_path"));
        }
        return frames;
    }

    Address peer;     ///< the mock's
    Address listener; ///< node 0's
    std::optional<MockAtomr> mock;
};

} // namespace muster::test
