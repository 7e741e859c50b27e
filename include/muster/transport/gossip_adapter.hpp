// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs a daemon on an application's own GossipTransport (porting.md).
#include <cstddef>
#include <memory>
#include <muster/transport/transport.hpp>
#include <muster/wire/gossip_packet.hpp> // IWYU pragma: export

namespace muster::net {
class Runtime;
}

namespace muster {

/// Makes a ClusterTransport, which spawn_daemon needs, of a class that has only GossipTransport::send().
/// That class is the carrier. The carrier may lose, repeat, delay and reorder messages, but must not change
/// them. The adapter adds what the protocol otherwise gets from connections: the adapter drops messages for
/// other incarnations, keeps removed nodes in quarantine and tells them so, and lets a joiner prove that it
/// runs at its address.
///
/// The adapter carries membership only. A tell answers NoRoute. Awaited tells, asks, metadata, topics, shards
/// and entities fail with Errc::not_supported, and an OwnershipLease is never valid.
///
/// **The adapter authenticates nobody.** Whoever can reach deliver() can join the cluster and stop its nodes.
class GossipTransportAdapter final : public ClusterTransport {
public:
    /// Of the packets that wait for the Runtime's thread. Beyond it the oldest is dropped and counted.
    static constexpr std::size_t waiting_packets_max = 4096;

    /// An adapter for one daemon at `self`, with a random uid. It keeps `carrier`, and calls it on the
    /// Runtime's thread, always with an address that has a host and a port. Any thread.
    /// Errors: invalid_argument for a null carrier, or an address without a host and a port.
    static result<std::shared_ptr<GossipTransportAdapter>> create(net::Runtime& runtime, const Address& self,
                                                                  std::shared_ptr<GossipTransport> carrier);

    /// Queues a packet that has arrived for this node. Any thread, also inside a carrier's send(). Packets
    /// wait until the daemon starts, and are dropped once the daemon or its Runtime has ended.
    void deliver(GossipPacket packet);

    UniqueAddress self() const override;
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override;
    void send(const Destination& to, const ClusterMessage& message) noexcept override;
    TellResult tell(const Address& to, const Tell& tell) override;
    TellRoute route(const Address& to) override;
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                              WaitKind kind = WaitKind::Tell) override;
    void quarantine(const UniqueAddress& node, bool harmless) override;
    void renew_incarnation(Uid uid) override;
    void shutdown(Instant deadline, UniqueFunction<void()> done) override;

private:
    class Impl;
    explicit GossipTransportAdapter(std::shared_ptr<Impl> impl) noexcept;
    detail::TransportMedium medium() const noexcept override;

    const std::shared_ptr<Impl> impl_;
};

} // namespace muster
