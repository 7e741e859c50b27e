// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sockets and rings that the child of a busy fork (fork.hpp) gives up at once.
///
/// A child that kept them could write into its parent's connections. It would also hold them open: peers
/// would not see the parent's end, and its successor would not get the port.
#include <cstdint>

namespace muster {

/// Tells apart the sockets, rings and other files that have had one descriptor. 0: it is not open.
std::uint32_t file_identity(int descriptor) noexcept;

/// Marks a socket or an io_uring until it is closed. Negative numbers, and those from 2^20 on, are ignored.
/// Any thread.
void keep_from_children(int descriptor) noexcept;

/// In the child: puts an unconnected socket in the place of each marked descriptor. So its number stays
/// taken, and its owner cannot hit another file. Async-signal-safe.
void release_parent_descriptors() noexcept;

} // namespace muster
