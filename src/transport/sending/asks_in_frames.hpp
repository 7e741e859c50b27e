// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the asks among dropped frames, so that a queue need not list the asks that it holds.
#include <cstdint>
#include <muster/buffer.hpp>
#include <span>
#include <vector>

namespace muster::transport {

/// The numbers of the asks in `frames`, which are whole frames cut into pieces anywhere. It passes over
/// frames with interned texts, which only a session has, and copies no payload.
std::vector<std::uint64_t> asks_in_frames(std::span<const Slice> frames);

} // namespace muster::transport
