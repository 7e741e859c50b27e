// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the protocol of a shard group needs from its surroundings.
#include "entities/shards/limits.hpp"
#include "handover_window.hpp"
#include "messages.hpp"
#include <muster/time.hpp>

namespace muster::sharding {

struct GroupSettings {
    std::string name;
    std::uint32_t count = 0;
    ShardPlacement placement{};
    bool is_host = false;
    std::uint64_t instance = 0;
    Epoch epoch_floor = 0;
    std::size_t state_bytes_max = 0;
    std::uint32_t weight = 1;
    /// Absent: the node only sends, until GroupCore::on_prepared().
    std::optional<HostTraits> traits = HostTraits{};
    bool has_restarted_often = false; ///< so it asks the others whether it is in a crash loop
    /// Higher in a build whose states have more fields inside their fields. A host with fewer cannot change
    /// all of such a state.
    std::uint64_t nested_fields = 0;
    KeptFor replies_kept_for{};
};

/// Failures that are logged and counted.
enum class Incident : std::uint8_t {
    BeginFailed,
    EndFailed,
    StateTooLarge,
    Malformed,
    Mismatch,
    HostFailing,
};

/// Events that are only counted.
enum class Tally : std::uint8_t {
    OfferSent,
    OfferAccepted,
    OfferCommitted,
    OfferAborted,
    Survey,
    Stale, ///< a message that came late, twice or from a former owner, and changed nothing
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

/// Names a tenure in routed messages.
enum class Stamp : std::uint64_t {};
Stamp stamp_of(FencingToken tenure) noexcept;

/// What a sender does when a shard has a new tenure.
struct Redirection {
    NodeId host{}; ///< None, or a node that is no peer: messages are buffered
    Stamp stamp{};
    std::uint64_t handled = 0; ///< unconfirmed messages above it are sent again
    bool is_lost = false;      ///< nobody knows which were handled, so none is sent again
    bool is_recreated = false; ///< it was created anew since the previous route, so its waiting asks are lost
};

/// One greeting to a member, and what this node knew when it sent it.
struct SentGreeting {
    Instant sent_at{};
    std::chrono::milliseconds timeout{};
    std::uint64_t instance = 0; ///< of the participant, or 0
    bool is_early = false;
    bool shares_address = false; ///< so the reply may be that of another incarnation
    bool operator==(const SentGreeting&) const = default;
};

/// No function calls back into the protocol before it has returned.
class Port {
public:
    virtual ~Port() = default;

    /// The factor by which this node stretches its timeouts, because it is late itself. At least 1.
    virtual unsigned patience() = 0;
    /// False if the transport has no room. The bytes may be lost.
    virtual bool send(const UniqueAddress& to, const std::string& segment) = 0;
    /// Must lead to exactly one GroupCore::on_greeted(), by the timeout. A reply after that leads to
    /// GroupCore::on_late_reply().
    virtual void greet(const UniqueAddress& to, const Profile& own, const SentGreeting& greeting) = 0;
    virtual void add_peer(const UniqueAddress& peer) = 0;
    /// Also pauses the shards that are routed to the peer.
    virtual void remove_peer(NodeId peer) = 0;

    // This node as a sender.
    virtual void redirect(Shard shard, const Redirection& to) = 0;
    /// Changes nothing, and returns false, if messages to the shard are unconfirmed.
    virtual bool redirect_if_idle(Shard shard, const Redirection& to) = 0;
    /// Whether messages are buffered, as for a shard without a route.
    virtual bool has_waiting_messages() = 0;
    /// False if no such message was sent.
    virtual bool confirm(const Receipt& receipt) = 0;

    // This node as a host.
    /// Messages with this stamp are queued from now on, and handled while the shard runs.
    virtual void open_queue(Shard shard, Stamp stamp) = 0;
    /// The last message of each sender that has been handled since open_queue().
    virtual std::vector<Mark> handled(Shard shard) = 0;
    /// Discards the waiting messages, and calls GroupCore::on_stray() for their senders later. Returns the
    /// final handled().
    virtual std::vector<Mark> close_queue(Shard shard) = 0;

    /// Joins the window that all groups of this node share for `target`. Its wake leads to GroupCore::tend().
    virtual std::unique_ptr<HandoverWindow::Sender> open_handover(NodeId target) = 0;

    virtual bool has_lease() = 0;
    /// Leads to GroupCore::on_takeover() with an epoch above `floor`.
    /// Cancels a takeover that is under way.
    virtual void take_over(Epoch floor) = 0;
    /// Whether a key still runs here although its shard has moved on (internals/actors.md, Loans).
    virtual bool runs_lent_keys() { return false; }
    /// How many of this host's `shards` may pause for moves at once, unless those moves are slow.
    virtual std::size_t moves_at_once(std::size_t /*shards*/) { return limits::moves_at_once; }
    /// Whether a loop is working through the keys of a shard, so that further ends would only wait for it.
    virtual bool has_long_walk() { return false; }
    /// Each must lead to exactly one GroupCore::on_returned(). `is_unlent`: see Holdings::Held.
    virtual void call_begin(ShardStart start, bool is_unlent) = 0;
    virtual void call_end(Shard shard) = 0;
    /// Nothing: the shard no longer runs.
    virtual void set_running(Shard shard, std::optional<FencingToken> token) = 0;

    /// The group has halted while this state was on its way.
    virtual void note_dropped(const std::string& /*state*/) {}

    virtual void announce(const Outage& outage) = 0;
    virtual void report(Incident incident, const Error& error) = 0;
    virtual void count(Tally tally) = 0;
    /// The target has accepted a state, this long after the move started.
    virtual void count_move(Duration took) = 0;
};

} // namespace muster::sharding
