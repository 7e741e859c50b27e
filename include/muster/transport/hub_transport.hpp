// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The common part of TcpClusterTransport and InProcessClusterTransport, which differ in their connections.
#include <memory>
#include <muster/transport/transport.hpp>
#include <optional>

namespace muster::detail {

/// Internal. ClusterTransport documents its functions.
class HubTransport : public ClusterTransport {
public:
    struct Impl;
    explicit HubTransport(std::shared_ptr<Impl> impl) noexcept;
    ~HubTransport() override;
    HubTransport(const HubTransport&) = delete;
    HubTransport& operator=(const HubTransport&) = delete;

    UniqueAddress self() const override;
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override;
    void send(const Destination& to, const ClusterMessage& message) noexcept override;
    TellResult tell(const Address& to, const Tell& tell) override;
    TellRoute route(const Address& to) override;
    TellResult tell_actor(const ActorAddress& to, const Tell& tell) override;
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                              WaitKind kind = WaitKind::Tell) override;
    void quarantine(const UniqueAddress& node, bool harmless) override;
    void expect(const UniqueAddress& node) override;
    bool proves_addresses() const noexcept override { return true; }
    bool is_encrypted() const noexcept override;
    void prove(const UniqueAddress& node) override;
    void probe(const UniqueAddress& node) override;
    PeerTraffic traffic(const Address& peer) override;
    std::optional<Uid> next_incarnation() override;
    void renew_incarnation(Uid uid) override;
    void shutdown(Instant deadline, UniqueFunction<void()> done) override;

protected:
    /// Shared with the coroutines, which may end after the transport. A destructor may take it.
    std::shared_ptr<Impl> impl_;

private:
    TransportMedium medium() const noexcept override;
    TellResult tell_from_loop(const ActorAddress& to, const Tell& tell) override;
};

} // namespace muster::detail
