// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Connects a node's ShapeDirectory to its tells, its log and its counters (wire.md, Declarations).
#include "node/messaging/common/node_access.hpp"
#include "node/messaging/common/via_path.hpp"
#include "wire/shape_directory.hpp"
#include <cstdint>
#include <memory>
#include <muster/metrics.hpp>
#include <muster/wire/tell.hpp>

namespace muster {

/// One that counts and logs the messages that do not fit. `metrics` are valid while `node` runs.
std::shared_ptr<wire::ShapeDirectory> make_shape_directory(const NodeAccess& node, Metrics& metrics);

/// The MessageSource::relay of `tell`.
inline std::uint8_t relay_of(const ReceivedTell& tell) noexcept {
    if (!tell.sender_path) return 0;
    const auto via = parse_via_path(wire::path_of(*tell.sender_path));
    if (!via) [[likely]]
        return 0;
    const bool is_known = via->zeros != 0 && via->zeros <= wire::ShapeDirectory::relays_max;
    return is_known ? static_cast<std::uint8_t>(via->zeros) : wire::detail::MessageSource::unknown_relay;
}

} // namespace muster
