// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages of rounds, the protocol of 0.3.0 (internals/sharding.md).
#include "../ids.hpp"
#include <string>
#include <vector>

namespace muster::sharding {

/// What a host has of a shard. Of two copies the higher one counts.
enum class Copy : std::uint8_t {
    Empty,  ///< created, and not yet begun
    Parked, ///< a state from end()
    Busy,   ///< begin() or end() is under way
    Running,
};
struct Holding {
    Shard shard = 0;
    Copy copy{};
    bool is_pinned = false; ///< its state is too large to move
};

// Coordinator to participant.
struct Claim {
    Epoch epoch = 0;
};
/// Who remains when the leaving participants are gone.
enum class Remaining : std::uint8_t { Nobody, Proxies, Hosts };
struct Plan {
    Epoch epoch = 0;
    std::vector<NodeId> owners{};
    std::vector<std::uint32_t> routes{}; ///< per shard: 1 + its index in `owners`, or 0 to buffer
    std::vector<NodeId> sources{};       ///< the hosts that give shards away
    std::vector<Shard> discard{};        ///< the recipient's surplus copies
    std::vector<Shard> create{};         ///< only for the coordinator itself
    StateOrigin created_as{};
    bool has_existed = false; ///< shards have been created, now or earlier
    Remaining remaining{};
};
struct Release {
    Epoch epoch = 0;
    std::vector<ShardAt> moves{};
    std::vector<Mark> marks{}; ///< to be handled first
};
struct Begin {
    Epoch epoch = 0;
    Shard shard = 0;
    std::uint64_t counter = 0;
};
struct Routes {
    Epoch epoch = 0;
    std::vector<ShardAt> running{};
};

// Participant to coordinator.
struct Reject {
    Epoch promised = 0;
};
struct Report {
    Epoch epoch = 0;
    bool is_leaving = false;
    bool has_existed = false;
    std::vector<Holding> holdings{};
};
struct Paused {
    Epoch epoch = 0;
    std::vector<Mark> marks{};
};
enum class Step : std::uint8_t {
    Running,
    Parked,     ///< a begin() has failed, or an end() without a move has completed
    HandedOver, ///< the target has the state, and the sender no longer
    Pinned,     ///< the move is refused
    Postponed,  ///< the drain has taken too long, and the shard still runs
};
struct Progress {
    Epoch epoch = 0;
    Shard shard = 0;
    Step step{};
};
struct Leaving {};

// Between any two participants.
struct Chunk {
    Epoch epoch = 0;
    Shard shard = 0;
    StateOrigin origin{};
    bool is_last = false;
    std::string bytes{};
};
struct Accepted {
    Epoch epoch = 0;
    Shard shard = 0;
};
/// Asks a sender for a marker, because its last message may be lost.
struct Nudge {};

} // namespace muster::sharding
