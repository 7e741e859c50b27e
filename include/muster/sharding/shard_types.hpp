// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The values that a ShardGroup shows to the application.
#include <cstddef>
#include <cstdint>
#include <muster/error.hpp>
#include <muster/sharding/fencing_token.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// Where the state of a beginning shard comes from.
enum class StateOrigin : std::uint8_t {
    First,      ///< no running group remembers that the shard has existed; the state is empty
    HandedOver, ///< the state is what the last end() returned, and no begin() has succeeded since
    Lost,       ///< the holder crashed, was downed or stopped, or its end() failed; the state is empty
};
std::string_view to_string(StateOrigin origin) noexcept;

/// The argument of begin().
struct ShardStart {
    std::size_t shard = 0;
    std::string state;
    StateOrigin origin = StateOrigin::First;
    FencingToken token;
};

/// With every placement, a shard whose begin keeps failing tries another host.
/// While the state of an entity type has more nested fields on some hosts, no shard moves from those hosts to
/// the others for balance. A shard that must move prefers them, and unless it is Sticky, only up to twice a
/// host's share.
/// All nodes must have the same placement and count, so a change needs a stop of the group on all nodes.
enum class ShardPlacement : std::uint8_t {
    Spread, ///< owner_of("/shards/NAME/SHARD") among the hosts; a join moves the newcomer's share
    Sticky, ///< a shard stays until its host leaves, and then goes to the oldest host
    /// Hosts run equal numbers of shards, or in proportion to ShardGroupOptions::weight. While their
    /// app_version differs, shards prefer the newest hosts, up to twice a host's share.
    Balanced,
};

/// One node's part of a group.
struct ShardGroupStatus {
    std::string name;
    std::size_t count = 0;
    bool is_host = false; ///< false: a proxy
    bool is_coordinator = false;
    std::uint64_t epoch = 0;
    std::vector<std::size_t> running; ///< ascending; includes suspended shards
    bool is_suspended = false;        ///< shards have begun here, but the lease has expired, not only lapsed
    std::size_t unrouted = 0;         ///< shards for which this node buffers messages
    std::size_t buffered_bytes = 0;
    std::size_t entities = 0;          ///< ShardHost::entities
    std::optional<Error> refusal;      ///< why this node takes no part: it differs from the others
    std::optional<Error> last_failure; ///< of a begin(), an end() or a hand-over on this node
    /// This host gets no shards for a while: its begins or its store fail, or it is behind a broken link.
    bool is_failing = false;
    /// Why this host takes no shard: it does not reach its store, or a type that it calls is missing.
    std::optional<Error> obstacle{};
};

} // namespace muster
