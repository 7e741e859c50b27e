// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the protocol of a shard group needs from its surroundings.
#include "messages.hpp"
#include <muster/time.hpp>
#include <set>

namespace muster::sharding {

struct GroupSettings {
    std::string name;
    std::uint32_t count = 0;
    ShardPlacement placement{};
    bool is_host = false;
    std::uint64_t instance = 0;
    Epoch epoch_floor = 0;
    std::size_t state_bytes_max = 0;
    Duration drain_timeout{};
    std::optional<std::string> placed_as{}; ///< replaces the name in the keys of the placement
};

/// Failures that are logged and counted.
enum class Incident : std::uint8_t {
    BeginFailed,
    EndFailed,
    StateTooLarge,
    HandOverRefused, ///< a state from a host that may no longer send it
    DrainTimedOut,
    Malformed,
    Mismatch,
};

/// A change in the availability of shards, as one node sees it.
struct Outage {
    enum class Kind : std::uint8_t {
        Lost,      ///< their host is gone without a hand-over
        Stuck,     ///< they have had no reachable owner for a while
        Restarted, ///< all lost shards run again
        Resumed,   ///< all other stuck shards run again
    };
    Kind kind{};
    std::vector<Shard> shards; ///< ascending
    std::string cause{};       ///< of Lost and Stuck
    Duration after{};          ///< of Restarted and Resumed: since the first report
};

/// No function calls back into the protocol before it has returned.
class Port {
public:
    virtual ~Port() = default;

    /// False if the transport has no room. The bytes may be lost.
    virtual bool send(const UniqueAddress& to, const std::string& segment) = 0;
    /// Must lead to exactly one GroupCore::on_greeted().
    virtual void greet(const UniqueAddress& to, const Profile& own) = 0;
    virtual void add_peer(const UniqueAddress& peer) = 0;
    /// Also pauses the shards that are routed to the peer.
    virtual void remove_peer(NodeId peer) = 0;

    /// NodeId::None, or a node that is no peer, pauses the shard: its messages are buffered.
    virtual void route(Shard shard, NodeId owner) = 0;
    /// The sequence number of the last message to `host`; 0 if there was none.
    virtual std::uint64_t last_sent(NodeId host) = 0;
    virtual std::uint64_t last_handled(NodeId sender) = 0;
    /// Sends an empty message with the next sequence number.
    virtual void send_marker(NodeId host) = 0;

    virtual bool has_lease() = 0;
    /// Leads to GroupCore::on_takeover() with an epoch above `floor`.
    virtual void take_over(Epoch floor) = 0;
    /// Each must lead to exactly one GroupCore::on_returned().
    virtual void call_begin(ShardStart start) = 0;
    virtual void call_end(Shard shard) = 0;
    /// Nothing: the shard no longer runs.
    virtual void set_running(Shard shard, std::optional<FencingToken> token) = 0;

    /// The members that are unreachable now.
    virtual std::set<NodeId> unreachable() = 0;
    virtual void announce(const Outage& outage) = 0;
    virtual void report(Incident incident, const Error& error) = 0;
    /// The target has accepted a state, this long after the coordinator ordered the move.
    virtual void count_move(Duration took) = 0;
};

/// Messages to the participants, this node among them.
class Outbox {
public:
    virtual ~Outbox() = default;
    /// Nothing happens if `to` is gone.
    virtual void send(NodeId to, const Message& message) = 0;
    virtual bool has_room(NodeId to) const = 0;
};

} // namespace muster::sharding
