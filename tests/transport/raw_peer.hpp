// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The other end of a connection, byte by byte: for what a well-behaved transport never says.
#include "wire/session_frames.hpp"
#include <functional>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/net/task_group.hpp>
#include <muster/wire/frame.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster::test {

inline constexpr wire::HelloAccepted accepts_all{wire_version_max, wire::features_known};
/// The least that a transport accepts. Such a peer gets no Credit, Proof or interned tell.
inline constexpr wire::HelloAccepted accepts_required{wire_version_max, wire::features_required};

/// A peer without a transport: dials or accepts one connection at a time, and collects the bytes it gets.
class RawPeer {
public:
    explicit RawPeer(net::Runtime& runtime);
    /// Aborts the connection, and runs the Runtime until the peer's coroutines have ended.
    ~RawPeer();

    void dial(std::uint16_t port);
    /// Accepts connections on a free port, which is returned.
    std::uint16_t listen();
    /// Reads nothing on later connections, so that the other side's send buffer fills up.
    void stop_reading() { reading_ = false; }
    void start_reading() { reading_ = true; }
    /// Ends every later connection as soon as it is accepted.
    void hang_up() { hangs_up_ = true; }
    /// From now on a new connection does not end the one before.
    void keep_connections() { keeps_ = true; }

    /// Whatever comes over the next connection that this peer accepts goes on to `port` through `other`, and
    /// the answers back.
    void relay_to(RawPeer& other, std::uint16_t port);
    /// The bytes received so far.
    const std::string& received() const noexcept { return received_; }

    /// Sends now, or as soon as there is a connection.
    void send(std::string bytes);
    void send(const wire::ClusterFrame& frame);
    void send(const wire::SessionFrame& frame);
    /// Sends a tell in a segment of its own. The first call opens a session.
    void tell(const wire::ClusterFrame& frame);
    /// From now on it accepts a session on each connection, but acknowledges nothing.
    void accept_sessions() { accepts_sessions_ = true; }
    bool has_received(std::string_view text) const { return received_.find(text) != std::string::npos; }
    void close(net::Close how);

    /// Puts something around every later connection.
    using Decorate = std::function<std::unique_ptr<net::Connection>(std::unique_ptr<net::Connection>,
                                                                    net::ConnectionRole)>;
    void decorate(Decorate decorate) { decorate_ = std::move(decorate); }
    const std::shared_ptr<net::Connection>& connection() const noexcept { return connection_; }

    bool connected() const noexcept { return connection_ != nullptr; }
    /// The error with which the other side ended the stream, if it did.
    const std::optional<Errc>& end() const noexcept { return end_; }
    /// Complete frames received so far, decoded.
    std::vector<wire::ClusterFrame> frames() const;
    /// The frames of sessions, which frames() leaves out.
    /// Without the SessionTicket, which every connection has.
    std::vector<wire::SessionFrame> session_frames() const;
    /// The first frame of type T.
    template <class T>
    std::optional<T> first() const {
        for (auto& frame : frames())
            if (const T* found = std::get_if<T>(&frame)) return *found;
        return std::nullopt;
    }
    std::size_t accepted() const noexcept { return accepted_; }

private:
    std::vector<Slice> bodies() const;
    net::Task<void> dial_task(std::uint16_t port);
    net::Task<void> accept_task();
    net::Task<void> read_task(std::shared_ptr<net::Connection> connection);
    net::Task<void> send_task(std::shared_ptr<net::Connection> connection);
    void take(std::unique_ptr<net::Connection> connection, net::ConnectionRole role);
    void flush();

    net::Runtime& runtime_;
    net::TaskGroup tasks_;
    Decorate decorate_;
    std::unique_ptr<net::Listener> listener_;
    std::shared_ptr<net::Connection> connection_;
    RawPeer* relay_ = nullptr; ///< gets what this peer receives
    std::uint16_t relay_port_ = 0;
    std::string unsent_;
    std::string received_;
    std::optional<Errc> end_;
    std::vector<std::shared_ptr<net::Connection>> kept_;
    bool has_told_ = false;
    bool accepts_sessions_ = false;
    bool has_accepted_session_ = false;
    bool keeps_ = false;
    bool hangs_up_ = false;
    bool reading_ = true;
    bool sending_ = false;
    std::size_t accepted_ = 0;
};

} // namespace muster::test
