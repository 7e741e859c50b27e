// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A payload that cannot be written where it is sent from.
#include <muster/buffer.hpp>
#include <muster/transport/transport.hpp>

namespace muster::transport {

/// A tell with a payload of its own.
class WrittenTell {
public:
    WrittenTell(const Tell& about, std::size_t payload_bytes, PayloadWriter write) : tell_(about) {
        Buffer* const buffer = Buffer::allocate(payload_bytes);
        payload_ = Slice::adopt(buffer, {buffer->data(), payload_bytes});
        write({buffer->data(), payload_bytes});
        tell_.payload = payload_.bytes();
        tell_.payload_owner = buffer;
    }
    const Tell& tell() const noexcept { return tell_; }

private:
    Tell tell_;
    Slice payload_;
};

} // namespace muster::transport
