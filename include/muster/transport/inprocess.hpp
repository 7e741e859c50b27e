// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Transport between nodes of one process, without sockets: for tests, examples and embedded clusters.
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <muster/transport/transport.hpp>
#include <mutex>

namespace muster::net {
class Runtime;
}

namespace muster {

class Messaging;
namespace wire {
class ShapeDirectory;
}
class InProcessClusterTransport;

/// Who is there: nodes of one process by address. Shared by their transports. Thread-safe.
class InProcessRegistry {
public:
    static std::shared_ptr<InProcessRegistry> create() { return std::make_shared<InProcessRegistry>(); }
    std::size_t size() const;
    bool contains(const Address& address) const;

private:
    friend class InProcessClusterTransport;
    struct Node;
    std::shared_ptr<Node> find(const Address& address) const;
    /// Also fails the awaited tells of `node` that still wait.
    void remove(const Node& node);
    mutable std::mutex mutex_;
    std::map<Address, std::shared_ptr<Node>> nodes_;
};

/// One node of a registry. Messages and tells reach the other node's handler and sink through its
/// Runtime::post, in order per sending thread, at most once. Heartbeats and the resolver's votes overtake a
/// backlog of tells. There is no connection, so no LinkEvent; a message to an address where nobody is
/// registered is a refused connection. Tells to a node in the second round of its leave answer NoRoute.
///
/// tell() never answers Full, and a mailbox drops such tells beyond MailboxOptions::reserve_bytes_max.
/// tell_when_room() waits there instead, while tells to other recipients go on. It answers Full if the
/// mailbox handles nothing for 5 s, and after 30 s at the latest. Such tells are not delivered, and for
/// the next second further ones fail without waiting, so handlers that await each other go on. At most 65 536
/// tells or 64 MiB wait for one mailbox. Beyond that tell_when_room() answers Full too, and a tell() can
/// overtake the waiting ones.
class InProcessClusterTransport final : public ClusterTransport {
public:
    /// Registers `self`. Errors: Errc::address_in_use when that Address is registered, invalid_argument for
    /// a null registry.
    static result<std::unique_ptr<InProcessClusterTransport>>
    create(std::shared_ptr<InProcessRegistry> registry, net::Runtime& runtime, UniqueAddress self);
    /// Leaves the registry. Without shutdown(), a tell_when_room() that still waits gets no answer.
    ~InProcessClusterTransport() override;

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

    /// Starts a transport that has no daemon, as `start` does in atomr-cluster. `gossip_inbox` gets what
    /// peers pass to send_pdu(), a GossipMerge as a GossipStatus, and `sink` gets the tells. Both are called
    /// on the Runtime's thread, and what they throw is logged. Other membership messages are counted and
    /// dropped. While the Runtime runs, destroy the transport only on that thread, or after shutdown() has
    /// completed. Any thread. Errors: invalid_argument for an empty inbox, or if the transport has started.
    result<void> start_with_inbox(UniqueFunction<void(GossipPdu)> gossip_inbox,
                                  std::shared_ptr<RemoteMessageSink> sink);
    /// The name of tell() in atomr-cluster.
    TellResult send_remote(const Address& to, const Tell& message) { return tell(to, message); }

private:
    friend class Messaging;
    /// Those of its node, which may send before start().
    void use_shapes(std::shared_ptr<wire::ShapeDirectory> shapes);

    class Route;
    struct Inbox;
    InProcessClusterTransport(std::shared_ptr<InProcessRegistry> registry, net::Runtime& runtime,
                              std::shared_ptr<InProcessRegistry::Node> node);

    const std::shared_ptr<InProcessRegistry> registry_;
    net::Runtime& runtime_;
    const std::shared_ptr<InProcessRegistry::Node> node_;
    const std::shared_ptr<Inbox> inbox_; ///< shared, because the transport can be copied
};

} // namespace muster
