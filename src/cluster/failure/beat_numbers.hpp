// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The numbers of the heartbeats between two neighbours (protocol.md §12.8).
#include <cstdint>

namespace muster {

/// Each side tells the last number that it has heard of the other one. So a heartbeat proves that both
/// directions work, and that it is not an old one out of the buffers of a process that stands still, without
/// being answered.
class BeatNumbers {
public:
    /// So many heartbeats of this node's own may be under way or unheard.
    static constexpr std::uint32_t unheard_max = 8;

    /// The number of the heartbeat that goes out now: 1 to 255, and 1 again.
    std::uint8_t next() noexcept {
        ++unheard_;
        return sent_ = static_cast<std::uint8_t>(sent_ % 255 + 1);
    }
    /// For a ping, which must not shorten the time that the peer has for its echo.
    std::uint8_t last() const noexcept { return sent_ == 0 ? std::uint8_t{1} : sent_; }
    /// The peer's last number; 0: none yet.
    std::uint8_t heard() const noexcept { return heard_; }

    /// Takes the numbers of a heartbeat. Whether the peer has heard this node lately, as far as it was told
    /// anything.
    bool take(std::uint8_t number, std::uint8_t heard) noexcept {
        heard_ = number;
        // The same one again proves nothing new; 0 comes from a peer that has just begun to count.
        if (heard != 0 && heard != echoed_) {
            const std::uint32_t behind = (sent_ + 255U - heard) % 255U;
            if (behind < unheard_max) {
                echoed_ = heard;
                unheard_ = behind;
            }
        }
        return unheard_ < unheard_max;
    }

private:
    std::uint8_t sent_ = 0;
    std::uint8_t heard_ = 0;
    std::uint8_t echoed_ = 0;
    std::uint32_t unheard_ = 0; ///< sent since the one that the peer has told of last
};

} // namespace muster
