// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which payloads muster's queues share, and which they copy (limits.md, Copies).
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

/// The buffer that keeps the payload of `tell` alive, or null. text() sets no payload_owner, because a
/// program may give its result another payload; its copy counts only while the payload lies in it.
inline Buffer* owner_of_payload(const Tell& tell) noexcept {
    Buffer* const held = tell.hold.buffer();
    if (tell.payload_owner != nullptr || held == nullptr) [[likely]]
        return tell.payload_owner;
    const std::size_t offset = reinterpret_cast<std::uintptr_t>(tell.payload.data()) -
                               reinterpret_cast<std::uintptr_t>(held->data());
    return offset < held->size() && tell.payload.size() <= held->size() - offset ? held : nullptr;
}

/// The payload of `tell` if the transport sends it from where it lies. Empty if it is copied into its frame.
inline Slice referred_payload(const Tell& tell) noexcept {
    Buffer* const owner =
        tell.payload.size() >= referred_payload_bytes_min ? owner_of_payload(tell) : nullptr;
    return owner != nullptr ? Slice{tell.payload, owner} : Slice{};
}

/// As parse_tell(), for a body in three pieces. False unless the second is exactly the payload.
[[nodiscard]] bool parse_tell_around(std::span<const std::byte> head, std::span<const std::byte> payload,
                                     std::span<const std::byte> tail, Tell& out) noexcept;

/// For a tell that is sent many times: copies a large borrowed payload once, so that no queue has to. Keep
/// the result for as long as `tell` is used.
[[nodiscard]] inline Slice give_payload_an_owner(Tell& tell) {
    if (tell.payload.size() < referred_payload_bytes_min) return {};
    Slice payload = referred_payload(tell);
    if (payload.empty()) payload = Slice::copy_of(tell.payload);
    tell.payload = payload.bytes();
    tell.payload_owner = payload.owner();
    return payload;
}

/// As ReceivedTell::retain(), for one of muster's queues: the payload counts against its sender's credit.
inline Slice queued_payload(const ReceivedTell& tell) {
    return tell.payload_owner != nullptr ? Slice{tell.payload, tell.payload_owner}
                                         : Slice::copy_of(tell.payload);
}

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
