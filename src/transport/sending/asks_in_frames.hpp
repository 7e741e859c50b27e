// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the asks among dropped frames, so that a queue need not list the asks that it holds.
#include <cstdint>
#include <muster/buffer.hpp>
#include <span>
#include <vector>

namespace muster::transport {

// `frames` are whole frames, cut into pieces anywhere. No payload is copied.

/// The numbers of the asks in `frames`. A fragmented ask counts if the fragments with its sender are among
/// them.
std::vector<std::uint64_t> asks_in_frames(std::span<const Slice> frames);
/// `frames` without those that end within the first `bytes`.
std::vector<Slice> frames_ending_after(std::span<const Slice> frames, std::uint64_t bytes);

} // namespace muster::transport
