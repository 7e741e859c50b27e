// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How the frame LeaseGrant passes between a transport and its node (wire.md, Ownership lease). The transport
/// does not look into it.
#include <cstddef>
#include <muster/address.hpp>
#include <span>

namespace muster::wire {

inline constexpr std::byte grant_frame_number{50};

inline bool is_grant_frame(std::span<const std::byte> body) noexcept {
    return !body.empty() && body.front() == grant_frame_number;
}

/// The transport's side. Runtime's thread.
class GrantChannel {
public:
    /// Best effort, as a membership message. `fields` follow the frame's number. False, and nothing is sent,
    /// unless a connection with `to` is open and has the feature. A transport that finds that out only later
    /// answers true, and calls GrantEndpoint::on_grant_unsent().
    virtual bool send_grant(const UniqueAddress& to, std::span<const std::byte> fields) = 0;

protected:
    ~GrantChannel() = default;
};

/// The node's side, which a TransportHandler may implement. Runtime's thread.
class GrantEndpoint {
public:
    /// When the transport starts. `channel` lives as long as the transport. True: offer the feature.
    virtual bool attach_grants(GrantChannel& channel) = 0;
    /// It may send.
    virtual void on_grant_frame(const UniqueAddress& peer, std::span<const std::byte> fields) = 0;
    /// It may send.
    virtual void on_grant_unsent(const UniqueAddress& to, std::span<const std::byte> fields) = 0;

protected:
    ~GrantEndpoint() = default;
};

} // namespace muster::wire
