// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages of a shard group and their encoding (internals/sharding.md, Messages).
#include <cstdint>
#include <muster/address.hpp>
#include <muster/sharding/shard_types.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::sharding {

/// Names an incarnation in messages and tables.
enum class NodeId : std::uint64_t { None = 0 };
inline NodeId id_of(const UniqueAddress& node) noexcept { return NodeId{node.key().low | 1U}; }

using Shard = std::uint32_t;
using Epoch = std::uint64_t;

/// The greeting and its reply.
struct Profile {
    std::uint64_t instance = 0; ///< rises when a node starts the group again
    std::uint32_t count = 0;
    ShardPlacement placement{};
    bool is_host = false;
    Epoch promised = 0;
    bool has_existed = false; ///< the node knows that shards have been created
};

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
struct ShardAt {
    Shard shard = 0;
    NodeId node{};
};
/// The sequence number of the last message between a sender and a host; `node` is the other one.
struct Mark {
    NodeId node{};
    std::uint64_t sequence = 0;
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
struct Ping {};

/// The index is the number on the wire: append only.
using Message = std::variant<Claim, Plan, Release, Begin, Routes, Reject, Report, Paused, Progress, Leaving,
                             Chunk, Accepted, Nudge, Ping>;

/// A piece of the byte stream between two instances.
struct Segment {
    std::uint64_t from_instance = 0;
    std::uint64_t to_instance = 0;
    bool is_goodbye = false; ///< the sender has ended all its shards and takes no further part
    std::uint64_t offset = 0;
    std::uint64_t acknowledged = 0;
    std::string bytes{};
};

std::string encode(const Profile& profile);
std::string encode(const Message& message);
std::string encode(const Segment& segment);
// Nothing for malformed bytes. Bytes after the last known field are ignored.
std::optional<Profile> decode_profile(std::string_view bytes);
/// Also refuses shards that are not below `count`.
std::optional<Message> decode_message(std::string_view bytes, std::uint32_t count);
std::optional<Segment> decode_segment(std::string_view bytes);

} // namespace muster::sharding
