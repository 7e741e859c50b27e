// SPDX-License-Identifier: Apache-2.0
#include "raw_peer.hpp"

#include "base/ensure.hpp"
#include <utility>

namespace muster::test {

RawPeer::RawPeer(net::Runtime& runtime) : runtime_(runtime), tasks_(runtime) {}

RawPeer::~RawPeer() {
    if (relay_) relay_->relay_ = nullptr;
    if (connection_) connection_->close(net::Close::Abort);
    if (listener_) listener_->close();
    tasks_.cancel();
    for (int i = 0; i < 1000 && !tasks_.empty(); ++i)
        runtime_.run_until(runtime_.monotonic_now() + std::chrono::milliseconds{1});
}

void RawPeer::dial(std::uint16_t port) { tasks_.spawn(dial_task(port)); }

net::Task<void> RawPeer::dial_task(std::uint16_t port) {
    const net::Endpoint to = net::Endpoint::loopback_v4(port);
    const net::ConnectOptions options{};
    auto connection = co_await runtime_.connect(to, options);
    if (connection)
        take(std::move(*connection), net::ConnectionRole::Dialled);
    else
        end_ = connection.error().code;
}

std::uint16_t RawPeer::listen() {
    auto listening = runtime_.listen(net::Endpoint::loopback_v4(0), {});
    listener_ = std::move(listening.value());
    tasks_.spawn(accept_task());
    return listener_->local().port;
}

net::Task<void> RawPeer::accept_task() {
    for (;;) {
        auto connection = co_await listener_->accept();
        if (!connection) co_return;
        ++accepted_;
        take(std::move(*connection), net::ConnectionRole::Accepted);
    }
}

void RawPeer::take(std::unique_ptr<net::Connection> connection, net::ConnectionRole role) {
    if (decorate_) connection = decorate_(std::move(connection), role);
    if (keeps_ && connection_) kept_.push_back(std::move(connection_));
    connection_ = std::move(connection);
    received_.clear();
    end_.reset();
    has_accepted_session_ = false;
    if (hangs_up_) {
        connection_->close(net::Close::Abort);
        return;
    }
    if (reading_) tasks_.spawn(read_task(connection_));
    flush();
}

net::Task<void> RawPeer::read_task(std::shared_ptr<net::Connection> connection) {
    for (;;) {
        auto received = co_await connection->receive();
        if (!received) {
            if (connection == connection_) end_ = received.error().code;
            co_return;
        }
        received_ += received->text();
        if (accepts_sessions_ && !has_accepted_session_ && !session_frames().empty()) {
            has_accepted_session_ = true;
            wire::Resumed reply{true, 1U << 24U, {}};
            reply.lanes.items.fill({.limit = 1U << 16U});
            send(reply);
        }
        if (!relay_) continue;
        if (relay_port_ != 0) relay_->dial(std::exchange(relay_port_, std::uint16_t{0}));
        relay_->send(std::string{received->text()});
    }
}

void RawPeer::relay_to(RawPeer& other, std::uint16_t port) {
    relay_ = &other;
    relay_port_ = port;
    other.relay_ = this;
}

void RawPeer::send(std::string bytes) {
    unsent_ += bytes;
    flush();
}

void RawPeer::send(const wire::ClusterFrame& frame) {
    send(std::string{wire::encode_frame(frame).value().text()});
}

void RawPeer::flush() {
    if (!connection_ || unsent_.empty() || std::exchange(sending_, true)) return;
    tasks_.spawn(send_task(connection_));
}

net::Task<void> RawPeer::send_task(std::shared_ptr<net::Connection> connection) {
    while (!unsent_.empty()) {
        const std::vector<Slice> parts{Slice::copy_of(std::exchange(unsent_, {}))};
        auto sent = co_await connection->send(parts);
        if (!sent) break;
    }
    sending_ = false;
}

void RawPeer::close(net::Close how) {
    if (connection_) connection_->close(how);
}

void RawPeer::send(const wire::SessionFrame& frame) {
    std::array<std::byte, wire::session_frame_bytes_max> bytes{};
    send(std::string{Slice{std::span{bytes.data(), wire::write_session_frame(bytes.data(), frame)}}.text()});
}

void RawPeer::tell(const wire::ClusterFrame& frame) {
    if (!std::exchange(has_told_, true)) send(wire::Resume{{std::byte{1}}, 1, 1});
    const auto bytes = static_cast<std::uint32_t>(wire::encode_frame(frame)->size());
    send(wire::Segment{wire::Lane::Ordinary, true, false, bytes});
    send(frame);
}

/// Without the bytes of segments.
std::vector<Slice> RawPeer::bodies() const {
    std::vector<Slice> bodies;
    for (std::size_t at = 0; at + 4 <= received_.size();) {
        const std::size_t length =
            wire::get_frame_length(reinterpret_cast<const std::byte*>(received_.data()) + at);
        if (received_.size() - at - 4 < length) break;
        bodies.push_back(Slice::copy_of(std::string_view{received_}.substr(at + 4, length)));
        at += 4 + length;
        const auto frame = wire::parse_session_frame(bodies.back().bytes());
        if (const auto* segment = frame ? std::get_if<wire::Segment>(&*frame) : nullptr) at += segment->bytes;
    }
    return bodies;
}

std::vector<wire::ClusterFrame> RawPeer::frames() const {
    std::vector<wire::ClusterFrame> frames;
    for (const Slice& body : bodies()) {
        if (wire::parse_session_frame(body.bytes())) continue;
        auto frame = wire::decode_frame(body);
        MUSTER_ENSURE(frame.has_value(), "a transport says only what can be decoded");
        frames.push_back(std::move(*frame));
    }
    return frames;
}

std::vector<wire::SessionFrame> RawPeer::session_frames() const {
    std::vector<wire::SessionFrame> frames;
    for (const Slice& body : bodies())
        if (const auto frame = wire::parse_session_frame(body.bytes());
            frame && !wire::is_session_ticket(body.bytes()))
            frames.push_back(*frame);
    return frames;
}

} // namespace muster::test
