// SPDX-License-Identifier: Apache-2.0
#include "encoded_tell.hpp"

#include "wire/deadline_frame.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <muster/wire/frame.hpp>

namespace muster::transport {

Slice whole_frame_of(const Tell& tell, std::size_t bytes) {
    const std::size_t total = wire::deadline_bytes(tell.time) + bytes;
    Buffer* const buffer = Buffer::allocate(total);
    wire::write_tell(wire::write_deadline(buffer->data(), tell.time), tell, bytes);
    return Slice::adopt(buffer, {buffer->data(), total});
}

EncodedTell encoded_tell_of(const Tell& tell, std::size_t bytes) {
    Slice referred = wire::referred_payload(tell);
    if (referred.empty() ||
        std::max(wire::tell_head_bytes(tell), wire::tell_tail_bytes(tell)) > around_payload_bytes_max)
        return whole_frame_of(tell, bytes);
    Buffer* const around = Buffer::allocate(wire::deadline_bytes(tell.time) + bytes - referred.size());
    std::byte* const tail =
        wire::write_tell_head(wire::write_deadline(around->data(), tell.time), tell, bytes);
    return {Slice::adopt(around, {around->data(), tail}), std::move(referred),
            Slice{{tail, wire::write_tell_tail(tail, tell)}, around}};
}

} // namespace muster::transport
