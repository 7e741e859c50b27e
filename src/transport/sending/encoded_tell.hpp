// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A tell that is encoded outside the chunks of an outbox. It uses no interned text, so it may be sent at any
/// point of its lane.
#include <cstddef>
#include <muster/buffer.hpp>
#include <muster/wire/tell.hpp>
#include <utility>

namespace muster::transport {

/// What comes before a payload, and what comes after it, is written into a chunk up to this size each.
inline constexpr std::size_t around_payload_bytes_max = 1024;

/// An encoded frame: whole in `head`, or around a payload that is sent from where it lies.
struct EncodedTell {
    EncodedTell(Slice whole) noexcept : head(std::move(whole)) {}
    EncodedTell(Slice before, Slice referred, Slice after) noexcept
        : head(std::move(before)), payload(std::move(referred)), tail(std::move(after)) {}
    std::size_t size() const noexcept { return head.size() + payload.size() + tail.size(); }

    Slice head;
    Slice payload;
    Slice tail;
};

/// With its deadline, in a buffer of its own. `bytes`: of the plain frame.
Slice whole_frame_of(const Tell& tell, std::size_t bytes);
/// The same without a copy of a large payload that has an owner.
EncodedTell encoded_tell_of(const Tell& tell, std::size_t bytes);

} // namespace muster::transport
