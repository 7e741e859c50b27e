// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Writes tells whose texts are numbers (wire.md, Interned tells).
#include <array>
#include <cstddef>
#include <cstring>
#include <muster/wire/frame.hpp>
#include <optional>

namespace muster::transport {

/// All that lies before the payload of an InternedTell.
class InternedHead {
public:
    /// Memory that write() touches, however short the frame.
    static constexpr std::size_t written_min = 32;

    InternedHead() noexcept = default;
    InternedHead(std::uint32_t target, std::uint32_t manifest, std::optional<std::uint32_t> sender,
                 std::size_t payload_bytes) noexcept
        : payload_bytes_(payload_bytes) {
        // Of the payload only the size is looked at.
        const wire::InternedTellView tell{target, manifest, sender, {bytes_.data(), payload_bytes}};
        frame_bytes_ = wire::tell_frame_bytes(tell);
        wire::write_tell_head(bytes_.data(), tell, frame_bytes_);
    }

    std::size_t frame_bytes() const noexcept { return frame_bytes_; }
    /// Answers where the payload goes.
    std::byte* write(std::byte* out) const noexcept {
        std::memcpy(out, bytes_.data(), written_min); // a size that the compiler knows
        return out + (frame_bytes_ - payload_bytes_);
    }

private:
    std::array<std::byte, written_min> bytes_{};
    std::size_t frame_bytes_ = 0;
    std::size_t payload_bytes_ = 0;
};

} // namespace muster::transport
