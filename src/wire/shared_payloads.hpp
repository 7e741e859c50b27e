// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which payloads muster's queues share, and which they copy (guide/tells.md, Copies).
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <muster/wire/tell.hpp>

namespace muster::wire {

/// A mailbox shares a payload from this size on, which saves a sixth of the receiver's CPU. Below it, the
/// gain is within the noise.
inline constexpr std::size_t shared_payload_bytes_min = 1024;
/// The transport sends a payload from where it lies from this size on. A smaller one travels in a compact
/// frame, into which it is copied.
inline constexpr std::size_t referred_payload_bytes_min = std::size_t{8} << 10;

/// Whether a queue may keep the payload of `tell` where it lies, however long the queue is.
inline bool may_borrow_payload(const ReceivedTell& tell) noexcept {
    if (tell.payload_owner == nullptr) return false;
    if (const DeliveryGate* const gate = tell.gate ? tell.gate->get() : nullptr)
        return gate->lends_receive_buffers();
    // It is the memory of a local sender. Nothing limits the rest of that buffer, so there must be little.
    return tell.payload.size() >= std::max(referred_payload_bytes_min, tell.payload_owner->size() / 2);
}

/// Whether a mailbox keeps the payload of `tell` where it lies.
inline bool is_worth_sharing(const ReceivedTell& tell) noexcept {
    constexpr std::size_t always_shared_bytes_min = std::size_t{128} << 10;
    if (tell.payload.size() < shared_payload_bytes_min || tell.payload_owner == nullptr) [[likely]]
        return false;
    return tell.payload.size() >= std::max(always_shared_bytes_min, tell.payload_owner->size() / 2) ||
           may_borrow_payload(tell);
}

/// Makes `message` share the buffer of `received`, if its payload is large and a part of that one. The buffer
/// then counts against the sender until the next node has consumed the message, so it has to be lent.
inline void share_payload(const ReceivedTell& received, Tell& message) noexcept {
    if (message.payload.size() < referred_payload_bytes_min || message.payload_owner != nullptr) [[likely]]
        return;
    const std::size_t offset = reinterpret_cast<std::uintptr_t>(message.payload.data()) -
                               reinterpret_cast<std::uintptr_t>(received.payload.data());
    const bool is_part =
        offset < received.payload.size() && message.payload.size() <= received.payload.size() - offset;
    if (is_part && may_borrow_payload(received)) message.payload_owner = received.payload_owner;
}

} // namespace muster::wire
