// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Transport between nodes of one process, without sockets: for tests, examples and embedded clusters.
#include <cstddef>
#include <memory>
#include <muster/transport/hub_transport.hpp>

namespace muster::net {
class Pipes;
class Runtime;
} // namespace muster::net

namespace muster {

/// Who is there: nodes of one process by address. Shared by their transports. Thread-safe.
class InProcessRegistry {
public:
    InProcessRegistry();
    static std::shared_ptr<InProcessRegistry> create() { return std::make_shared<InProcessRegistry>(); }
    std::size_t size() const;
    bool contains(const Address& address) const;

private:
    friend class InProcessClusterTransport;
    const std::shared_ptr<net::Pipes> pipes_;
};

/// One node of a registry. It is a TcpClusterTransport whose connections are in memory, with the same
/// sessions, backpressure and leave. So the Runtimes of both nodes must run, and a first tell waits for a
/// handshake, which takes some loop iterations. An address where nobody is registered refuses connections.
///
/// It has the default limits of TcpTransportOptions, which only send_remote() may exceed. It may send before
/// it has started, and accepted tells for it wait until then, for up to a day. Its peers may have any
/// address, also without a host or of another system, and may name any sender.
class InProcessClusterTransport final : public detail::HubTransport {
public:
    /// Twice the burst that send_remote() accepts, because paths and manifests count too.
    static constexpr std::size_t queue_bytes_max = std::size_t{512} << 20U;

    /// Registers `self`. Any thread. Errors: Errc::address_in_use when that Address is registered,
    /// invalid_argument for a null registry, or an address that Address::parse() would not return.
    static result<std::unique_ptr<InProcessClusterTransport>>
    create(std::shared_ptr<InProcessRegistry> registry, net::Runtime& runtime, UniqueAddress self);
    /// Leaves the registry. Any thread, except that after start() it needs the Runtime's thread, a stopped
    /// Runtime or a completed shutdown(). Without start(), the accepted tells are still delivered, and the
    /// inbox and its sink get no further call. It may be destroyed after its Runtime, whose end aborts it.
    ~InProcessClusterTransport() override;

    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override;
    /// Any thread.
    void send(const Destination& to, const ClusterMessage& message) noexcept override;
    /// Leaves the registry at once. Any thread.
    void shutdown(Instant deadline, UniqueFunction<void()> done) override;

    /// Starts a transport that has no daemon, as `start` does in atomr-cluster. `gossip_inbox` gets what
    /// peers pass to send_pdu(), a GossipMerge as a GossipStatus, and `sink` gets the tells. Both are called
    /// on the Runtime's thread, and what they throw is logged. Other membership messages are counted and
    /// dropped. Any thread. Errors: invalid_argument for an empty inbox, or if the transport has started.
    result<void> start_with_inbox(UniqueFunction<void(GossipPdu)> gossip_inbox,
                                  std::shared_ptr<RemoteMessageSink> sink);
    /// atomr-cluster's tell, whose callers expect no backpressure. It accepts a burst of 256 MiB, also for a
    /// recipient whose mailbox is full, and answers Full only beyond queue_bytes_max. It answers NoRoute if
    /// `to` is not registered. Awaited tells that still wait for that node may be sent ahead of it, and can
    /// then no longer be cancelled. Any thread.
    TellResult send_remote(const Address& to, const Tell& message);

private:
    class Inbox;
    InProcessClusterTransport(std::shared_ptr<Impl> impl, std::shared_ptr<Inbox> inbox) noexcept;

    const std::shared_ptr<Inbox> inbox_;
};

} // namespace muster
