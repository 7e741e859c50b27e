// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For peers of 0.7.0, which do not know the Deadline frame. An ask is encoded before its peer's release is
/// known, so the frame is removed when it enters the session.
#include <muster/buffer.hpp>
#include <vector>

namespace muster::transport {

/// `parts` holds whole frames, which may be divided at any byte.
void remove_deadlines(std::vector<Slice>& parts);

} // namespace muster::transport
