// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The size limits for tells in parts that follow from a node's settings.
#include <algorithm>
#include <cstddef>

namespace muster::wire {

struct TellLimits {
    std::size_t tell_bytes_max = 0;
    std::size_t assembly_bytes_max = 0;

    /// Fills in those that are 0.
    constexpr TellLimits completed(std::size_t frame_bytes_max) const noexcept {
        // How many frames of full size can be assembled at a time by default.
        constexpr std::size_t assembly_frames = 16;
        const std::size_t assembly = assembly_bytes_max != 0
                                         ? assembly_bytes_max
                                         : std::max(assembly_frames * frame_bytes_max, 2 * tell_bytes_max);
        return {tell_bytes_max != 0 ? tell_bytes_max : assembly / 2, assembly};
    }
};

} // namespace muster::wire
