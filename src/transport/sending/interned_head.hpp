// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Writes tells whose texts are numbers (wire.md, Interned tells) at the speed of copying them.
#include <array>
#include <cstddef>
#include <cstring>
#include <muster/wire/frame.hpp>

namespace muster::transport {

/// All that lies before the payload of an InternedTell. Most tells have the recipient, manifest, sender and
/// size of the one before, and then it is there already.
class InternedHead {
public:
    /// Memory that write() touches, however short the frame.
    static constexpr std::size_t written_min = 32;

    /// No number of a text, nor of a question's.
    static constexpr std::uint32_t nobody = 2 * wire::interned_texts_max;

    /// Makes it that of a tell with these numbers (`sender` may be nobody) and so large a payload. Answers
    /// the bytes of the frame.
    std::size_t prepare(std::uint32_t target, std::uint32_t manifest, std::uint32_t sender,
                        std::size_t payload_bytes) noexcept {
        if (target != target_ || manifest != manifest_ || sender != sender_ ||
            payload_bytes != payload_bytes_) [[unlikely]]
            make(target, manifest, sender, payload_bytes);
        return frame_bytes_;
    }
    /// Answers where the payload goes.
    std::byte* write(std::byte* out) const noexcept {
        std::memcpy(out, bytes_.data(), written_min); // a size that the compiler knows
        return out + (frame_bytes_ - payload_bytes_);
    }

private:
    [[gnu::noinline]] void make(std::uint32_t target, std::uint32_t manifest, std::uint32_t sender,
                                std::size_t payload_bytes) noexcept {
        target_ = target;
        manifest_ = manifest;
        sender_ = sender;
        payload_bytes_ = payload_bytes;
        // Of the payload only the size is looked at.
        wire::InternedTellView tell{target, manifest, std::nullopt, {bytes_.data(), payload_bytes}};
        if (sender != nobody) tell.sender = sender;
        frame_bytes_ = wire::tell_frame_bytes(tell);
        wire::write_tell_head(bytes_.data(), tell, frame_bytes_);
    }

    std::array<std::byte, written_min> bytes_{};
    std::size_t frame_bytes_ = 0;
    std::size_t payload_bytes_ = 0;
    std::uint32_t target_ = nobody; // none: nothing was prepared
    std::uint32_t manifest_ = nobody;
    std::uint32_t sender_ = nobody;
};

} // namespace muster::transport
