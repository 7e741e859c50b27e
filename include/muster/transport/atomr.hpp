// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells to and from nodes of the Rust crate atomr-cluster 0.9.2 (porting.md). These links have no
/// handshake, TLS or identity, deliver at most once, and do not affect membership.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/transport/transport.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster {

namespace net {
class Runtime;
}

/// Everything is off by default. `listen_host` enables receiving, and `peers` enables sending.
struct AtomrOptions {
    /// The literal address of a second listener, for atomr-cluster's frames. Empty: no listener.
    std::string listen_host{};
    std::uint16_t listen_port = 0; ///< 0: the system chooses
    /// Where peers reach that listener. Empty: listen_host, or the node's own host if that is a wildcard.
    std::string advertised_host{};
    std::uint16_t advertised_port = 0; ///< 0: the listener's
    /// Tells to exactly these addresses use atomr-cluster's frames. No other address ever does.
    std::vector<Address> peers{};
    /// Received tells reach only paths that begin with this. It begins with "/user/" and ends with "/".
    std::string path_prefix = "/user/";

    /// Open inbound connections. Further ones wait in the listener's backlog.
    std::size_t connections_max = 256;
    /// The largest frame body, in both directions. The default is the crate's limit, and the maximum.
    std::size_t frame_bytes_max = std::size_t{16} << 20;
    /// Memory for partly received frames above 64 KiB, over all connections. Further frames wait. At least
    /// frame_bytes_max.
    std::size_t assembly_bytes_max = std::size_t{64} << 20;
    /// Unsent bytes per peer; beyond it tells answer Full. An empty queue accepts any one tell.
    std::size_t queue_bytes_max = std::size_t{8} << 20;
    /// Memory per peer for tells that wait for room (async_tell). One tell may always wait.
    std::size_t waiting_bytes_max = std::size_t{8} << 20;
    /// How long queued tells wait for a connection before they are dropped.
    std::chrono::milliseconds connect_timeout{5'000};
    /// A connection is closed if receiving its first frame, finishing a frame, or a write takes this long.
    std::chrono::milliseconds frame_timeout{30'000};
    /// Allows a listener beyond loopback. The protocol has no authentication, so whoever reaches it can send
    /// to every path below path_prefix. In a node, TlsOptions::insecure sets it too.
    bool insecure = false;

    bool is_enabled() const noexcept { return !listen_host.empty() || !peers.empty(); }
    /// Errors: Errc::invalid_argument with subject "setting atomr.<name>".
    result<void> validate() const;
};

/// Adds atomr-cluster links to a transport. Tells to AtomrOptions::peers take these links, and everything
/// else goes to the inner transport. ClusterRemoteAdapter uses it if RemoteAdapterConfig::atomr is enabled.
class AtomrTransport final : public ClusterTransport {
public:
    /// Opens the listener at once; accepts after start(). Errors: invalid_argument for a setting or a null
    /// `inner`, and those of net::Runtime::listen.
    static result<std::unique_ptr<AtomrTransport>>
    wrap(net::Runtime& runtime, std::shared_ptr<ClusterTransport> inner, AtomrOptions options);
    /// On the Runtime's thread, or after the Runtime stopped. Aborts the connections unless shutdown() ran.
    ~AtomrTransport() override;
    AtomrTransport(const AtomrTransport&) = delete;
    AtomrTransport& operator=(const AtomrTransport&) = delete;

    /// The address to which atomr-cluster nodes send. Absent without a listener. Any thread.
    const std::optional<Address>& listener_address() const noexcept;

    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override;
    TellResult tell(const Address& to, const Tell& tell) override;
    TellResult tell_actor(const ActorAddress& to, const Tell& tell) override;
    TellRoute route(const Address& to) override;
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                              WaitKind kind = WaitKind::Tell) override;
    void shutdown(Instant deadline, UniqueFunction<void()> done) override;

    UniqueAddress self() const override { return inner_->self(); }
    void send(const Destination& to, const ClusterMessage& message) noexcept override {
        inner_->send(to, message);
    }
    void quarantine(const UniqueAddress& node, bool harmless) override { inner_->quarantine(node, harmless); }
    void expect(const UniqueAddress& node) override { inner_->expect(node); }
    bool proves_addresses() const noexcept override { return inner_->proves_addresses(); }
    bool is_encrypted() const noexcept override { return inner_->is_encrypted(); }
    void prove(const UniqueAddress& node) override { inner_->prove(node); }
    void probe(const UniqueAddress& node) override { inner_->probe(node); }
    PeerTraffic traffic(const Address& peer) override { return inner_->traffic(peer); }
    std::optional<Uid> next_incarnation() override { return inner_->next_incarnation(); }
    void renew_incarnation(Uid uid) override { inner_->renew_incarnation(uid); }

private:
    class Links;
    AtomrTransport(std::shared_ptr<ClusterTransport> inner, std::shared_ptr<Links> links) noexcept;
    detail::TransportMedium medium() const noexcept override;
    TellResult tell_from_loop(const ActorAddress& to, const Tell& tell) override;

    std::shared_ptr<ClusterTransport> inner_;
    std::shared_ptr<Links> links_;
};

} // namespace muster
