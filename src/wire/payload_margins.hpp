// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Each buffer of a PayloadSink lies in a larger block, so that a header and a trailer can be written around
/// the payload. A Serializer sees nothing of these margins: its sink begins empty.
#include <muster/buffer.hpp>

namespace muster::wire {

/// On each side, at least.
inline constexpr std::size_t payload_margin_bytes = 2048;

/// The block around `buffer`, which is the owner of a result of PayloadSink::finish(). It lives as long as
/// `buffer`, or longer with a reference of its own.
Buffer* block_around(Buffer& buffer) noexcept;

} // namespace muster::wire
