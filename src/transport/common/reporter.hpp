// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a transport tells its node about links, and asks it about peers.
#include "cluster/failure/local_load.hpp"
#include "wire/grant_channel.hpp"
#include "wire/metadata_channel.hpp"
#include "wire/session_frames.hpp"
#include <muster/transport/transport.hpp>

namespace muster::transport {

/// Has a handler between start() and stop(): nobody wants to know before and after. Runtime's thread.
class Reporter {
public:
    void start(TransportHandler& handler) noexcept {
        handler_ = session_handler_ = &handler;
        load_ = dynamic_cast<LocalLoad*>(&handler);
        metadata_ = dynamic_cast<wire::MetadataEndpoint*>(&handler);
        grants_ = dynamic_cast<wire::GrantEndpoint*>(&handler);
    }
    void stop() noexcept { handler_ = nullptr; }
    /// Ends of sessions are reported beyond stop(), until this call.
    void finish() noexcept { handler_ = session_handler_ = nullptr; }
    /// Null before start() and after stop().
    TransportHandler* handler() const noexcept { return handler_; }
    /// The same, and null if the handler is none.
    wire::MetadataEndpoint* metadata() const noexcept { return handler_ ? metadata_ : nullptr; }
    wire::GrantEndpoint* grants() const noexcept { return handler_ ? grants_ : nullptr; }

    void link(const UniqueAddress& peer, LinkEvent event);
    /// Reports a peer outside the upgrade window. It must have answered at its address: the report ends a
    /// membership, and anybody can send a Hello in a member's name.
    void features(const UniqueAddress& peer, std::uint64_t agreed);
    void connect_refused(const Address& peer);
    void handshake_refused(const Address& peer, const Error& why);
    void other_address(const Address& dialled, const Address& advertised);
    void lookup_delayed(const Address& peer);
    void quarantined_by(const UniqueAddress& peer);
    void quarantined_seen(const UniqueAddress& peer);
    void stalled(const Address& peer);
    void stall_ended(const Address& peer);
    void asks_dropped(const muster::detail::DroppedAsks& asks);
    /// The lane `direction` ("to" or "from") `peer` is full, and has refused so many tells since the last
    /// call.
    void lane_full(wire::Lane lane, std::string_view direction, const Address& peer, std::size_t bytes,
                   std::uint64_t refused);
    /// Keeps `end` for report_sessions(), where the handler may use the transport.
    void note(SessionEnd end) { ended_.push_back(std::move(end)); }
    void report_sessions();
    /// Whether a member or seed has this address.
    bool acquainted(const Address& address) const { return handler_ && handler_->is_acquainted(address); }
    /// Whether this incarnation is a member.
    bool is_member(const UniqueAddress& node) const { return handler_ && handler_->is_member(node); }
    /// Whether the link with `peer` stays for gossip alone.
    bool keeps(const UniqueAddress& peer) const { return handler_ && handler_->keeps_link(peer); }
    /// See LocalLoad. A node that stops has only its own deadline.
    unsigned patience() const noexcept { return handler_ && load_ ? load_->patience() : 1; }
    bool may_dial_extra(DialPriority priority) {
        return !handler_ || !load_ || load_->may_dial_extra(priority);
    }

private:
    TransportHandler* handler_ = nullptr;
    TransportHandler* session_handler_ = nullptr;
    LocalLoad* load_ = nullptr;                  ///< the handler, if it is one
    wire::MetadataEndpoint* metadata_ = nullptr; ///< likewise
    wire::GrantEndpoint* grants_ = nullptr;      ///< likewise
    std::vector<SessionEnd> ended_;
};

} // namespace muster::transport
