// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages of a shard group and their encoding (internals/sharding.md, Messages).
#include "entities/shards/limits.hpp"
#include "ids.hpp"
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::sharding {

/// What the states of a host's shards hold.
enum class HostKind : std::uint8_t { Unknown, Shards, Entities, Actors };

/// What hosts learn of each other. A proxy has the defaults, which fit any host.
struct HostTraits {
    HostKind kind = HostKind::Unknown;
    std::uint64_t database = 0; ///< EntityStore::identify_database
    bool lacks_callees = false; ///< it takes part without a type that its entities call
};

/// How long a host keeps the reply to an ask with an idempotency key; 0 if it keeps none. It ends its
/// message, and 0.15.0 does not send it.
struct KeptFor {
    std::uint64_t ms = 0;
};

/// The greeting and its reply.
struct Profile {
    std::uint64_t instance = 0; ///< rises when a node starts the group again
    std::uint32_t count = 0;
    ShardPlacement placement{};
    bool is_host = false;
    Epoch promised = 0;
    bool has_existed = false; ///< the node knows that shards have been created
    bool is_early = false;    ///< it has not been Up yet, or is not prepared, so it only sends
    bool is_ready = false;
    HostTraits traits{};
    /// Sent as true. Nothing reads it, but the later fields are found by their position.
    bool takes_hints = false;
    /// In a greeting: the incarnation without whose reply the sender does not become ready, if any.
    NodeId awaited{};
    /// The processes at the recipient's address keep crashing.
    bool sees_crash_loop = false;
    bool forwards_hints = false; ///< as `takes_hints`
    KeptFor replies_kept_for{};
};

struct Ping {};

/// Asks for a Standing, which shows that the recipient is responsive and has read all earlier messages.
struct Hail {
    std::uint64_t number = 0;
};
/// GroupSettings::nested_fields. It ends its message, and 0.15.0 does not send it.
struct NestedFields {
    std::uint64_t count = 0;
    bool operator==(const NestedFields&) const = default;
};
/// What others need to know to choose targets. It is sent to all whenever it changes.
struct Standing {
    std::uint64_t hail = 0; ///< the one that this answers, or 0
    bool is_ready = false;
    bool is_leaving = false;
    bool is_failing = false;
    std::uint32_t weight = 1;
    std::vector<Shard> shunned{}; ///< their begin keeps failing on this host; ascending
    std::vector<Shard> pinned{};  ///< their state is so large that only a leave moves it
    Epoch epoch = 0;              ///< for the status of a newcomer; a change of it alone is not sent
    bool is_sending = false;      ///< it is leaving, and its last messages are still to come.
    std::string misfit{};         ///< why the stored states do not fit this host, if they do not
    /// The largest state that the host accepts. Only 0.15.0 reads it, and assumes 1 GiB without it.
    std::uint64_t offer_bytes_max = limits::offer_bytes_max;
    NestedFields nested_fields{};
    bool operator==(const Standing&) const = default;
};

// A move. A tenure is one stay of a shard on a host, and is named by a token that no begin gets.
struct Offer {
    Shard shard = 0;
    FencingToken tenure{};
    FencingToken since{}; ///< the tenure from which `marks` are complete
    StateOrigin origin{};
    std::vector<Mark> marks{}; ///< the last handled message of each sender
    std::uint64_t state_bytes = 0;
    std::string bytes{};    ///< the first part of the state
    bool is_unlent = false; ///< as Holdings::Held::is_unlent
};
struct OfferPart {
    Shard shard = 0;
    FencingToken tenure{};
    std::string bytes{};
};
struct OfferReply {
    Shard shard = 0;
    FencingToken tenure{};
    bool is_accepted = false;
};
struct Commit {
    Shard shard = 0;
    FencingToken tenure{};
};
struct Abort {
    Shard shard = 0;
    FencingToken tenure{};
};

// Host to sender.
struct Route {
    Shard shard = 0;
    FencingToken tenure{};
    FencingToken since{};
    NodeId host{};             ///< None: the previous tenure has ended without a successor
    std::uint64_t handled = 0; ///< the recipient's last message that was handled before this tenure
};
struct Whereabouts {
    std::vector<Route> routes{};
};
struct Receipt {
    Shard shard = 0;
    std::uint64_t handled = 0;
    bool is_paused = false; ///< messages wait for a begin or a move, and not for the handler
};
struct Receipts {
    std::vector<Receipt> receipts{};
};

// Rebalancing.
struct Suggest {
    std::vector<ShardAt> moves{};
};
struct Decline {
    Shard shard = 0;
};

// Recovery.
struct Survey {
    Epoch epoch = 0;
    std::uint64_t reserved = 0;
    std::vector<Participant> hosts{}; ///< ascending
};
/// A host's own last tenure of a shard, or the one that it has committed.
struct Sighting {
    Shard shard = 0;
    FencingToken tenure{};
    Participant host{};
};
struct SurveyReply {
    Epoch epoch = 0;
    bool has_existed = false;
    std::vector<Sighting> sightings{};
    bool is_unlent = false; ///< the host runs no lent key
};
struct SurveyRefusal {
    Epoch promised = 0;
    std::uint64_t reserved = 0;
};

// Routes from third parties.
/// A route without the recipient's mark. The shard has begun in that tenure.
struct Hint {
    Shard shard = 0;
    FencingToken tenure{};
    FencingToken since{};
    NodeId host{};
};
struct Hints {
    std::vector<Hint> hints{};
    bool is_for_all = false; ///< they are the advisor's batch, and no reply to a Locate
};
/// Asks a host to pass a large batch of the advisor on to other participants.
struct ForwardHints {
    Hints hints{};
    std::vector<NodeId> recipients{};
};
/// Asks the host that a hint has named for Whereabouts, because the sender has unconfirmed messages.
struct MarkRequest {
    std::vector<Shard> shards{};
};
struct KnownTenure {
    Shard shard = 0;
    FencingToken tenure{};
};
/// Asks any host for Hints of later tenures than these.
struct Locate {
    std::vector<KnownTenure> shards{};
};
/// Tells the coordinator that messages wait for shards that have never been created.
struct Demand {};

/// The alternatives are numbered on the wire from message_number_min: append only.
using Message = std::variant<Ping, Hail, Standing, Offer, OfferPart, OfferReply, Commit, Abort, Whereabouts,
                             Receipts, Suggest, Decline, Survey, SurveyReply, SurveyRefusal, Hints,
                             MarkRequest, Locate, Demand, ForwardHints>;
/// The lower numbers are retired.
inline constexpr std::size_t message_number_min = 13;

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
