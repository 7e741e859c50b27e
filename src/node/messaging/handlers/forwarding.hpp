// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Forwarding a tell in its sender's name, and the way back to that sender (wire.md, Forwarding).
#include "delivery_port.hpp"
#include "node/messaging/common/via_path.hpp"
#include <string_view>

namespace muster {

/// The sender path of `tell` without its address.
inline std::string_view sender_path_of(const ReceivedTell& tell) noexcept {
    return wire::path_of(tell.sender_path.value_or(""), tell.ask);
}

/// Where the replies to a tell go: to the original sender if a member forwarded it, else to the peer. It
/// refers to the tell.
class ReplyTarget {
public:
    /// `port` is null without a node.
    ReplyTarget(const ReceivedTell& tell, const Delivery::Port* port);

    /// False if the tell has no sender or no peer.
    explicit operator bool() const noexcept { return peer_ != nullptr && !path_.empty(); }
    const Address& node() const noexcept { return origin_ ? *origin_ : peer_->address(); }
    std::string_view path() const noexcept { return path_; }
    bool is_forwarded() const noexcept { return origin_.has_value(); }
    std::uint32_t hops() const noexcept { return hops_; }

private:
    const UniqueAddress* peer_;
    std::string_view path_;
    std::optional<Address> origin_;
    std::uint32_t hops_ = 0;
};

/// Shows a copy of `lost` to the dead-letter hook. Any thread.
void show_dead_letter_later(const Delivery& lost, Delivery::Port& port);

/// Passes a tell to a via path of this node on to the original sender. False if the peer is not a member or
/// the path names nobody. Runtime's thread.
bool forward_to_origin(const ViaPath& target, const ReceivedTell& tell, Delivery::Port& port);

} // namespace muster
