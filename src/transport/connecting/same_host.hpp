// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moves links between two nodes of one host to a Unix socket, once both have proven that they share the
/// host (architecture.md, On one host).
#include "base/fork.hpp"
#include "net/socket_directory.hpp"
#include "wire/extensions.hpp"
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <muster/address.hpp>
#include <muster/net/runtime.hpp>
#include <muster/wire/handshake.hpp>
#include <optional>
#include <string_view>

namespace muster::transport {

struct Context;

/// The Unix socket of one transport, and how it reaches the sockets of others. Runtime's thread.
class SameHostSocket {
public:
    /// For connecting and shaking hands. It is short because the link waits meanwhile.
    static constexpr std::chrono::milliseconds reach_timeout{250};

    explicit SameHostSocket(Context& context) noexcept : context_(context) {}
    ~SameHostSocket() { close(); }
    SameHostSocket(const SameHostSocket&) = delete;
    SameHostSocket& operator=(const SameHostSocket&) = delete;
    /// Listens, unless the options turn it off or the Runtime has no Unix sockets. Then there are no offers.
    void open();
    /// Takes no more connections, and deletes its file.
    void close();

    /// Null when there is none.
    net::Listener* listener() const noexcept { return listener_.get(); }
    /// An offer with a fresh token.
    std::optional<wire::SameHostOffer> offer() const;
    /// Whether a connection to the socket may go on. If not, it is closed.
    bool admits(net::Connection& connection) const;

    struct Reached {
        std::shared_ptr<net::Connection> connection;
        wire::Agreement agreement;
        Slice rest; ///< bytes that came behind the peer's reply
    };
    /// A connection to the socket, on which `peer` has shaken hands again. nullopt: the peer is on another
    /// host (which is no failure), another node answers, or none does in time.
    net::Task<std::optional<Reached>> reach(UniqueAddress peer, wire::SameHostOffer offer);

private:
    net::Endpoint socket(const std::array<std::uint8_t, 16>& number) const;
    void failed(const UniqueAddress& peer, std::string_view why) const;

    Context& context_;
    std::optional<net::SocketDirectory> directory_; ///< nothing: names are abstract
    std::unique_ptr<net::Listener> listener_;
    const ForkStamp made_{}; ///< a forked child leaves the file to its parent
    bool is_closed_ = false;
};

} // namespace muster::transport
