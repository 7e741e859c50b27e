// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Every message of the membership protocol, as values. wire/ turns them into bytes; the node gives them to
/// ClusterCore.
#include <cstdint>
#include <memory>
#include <muster/cluster/state/app_version.hpp>
#include <muster/cluster/state/gossip.hpp>
#include <muster/cluster/state/gossip_delta.hpp>
#include <muster/hash.hpp>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace muster {

/// (key, hash of key and canonical value), sorted by key: settings are compared without sending them
/// (protocol.md §5.5).
struct ConfigDigest {
    std::string key;
    Hash128 hash;
    bool operator==(const ConfigDigest&) const = default;
};
using ConfigDigests = std::vector<ConfigDigest>;

struct InitJoin {
    Address from;
    ConfigDigests config; ///< of the joiner's required keys
};
enum class ConfigCheck : std::uint8_t { Unchecked, Compatible, Incompatible };
struct InitJoinAck {
    Address from;
    ConfigCheck check{};
    ConfigDigests config; ///< the member's own values of those keys
};
struct InitJoinNack {
    Address from;
};
struct Join {
    UniqueAddress node;
    std::vector<std::string> roles; ///< with the dc- role
    AppVersion app_version;
};
struct Welcome {
    UniqueAddress from;
    UniqueAddress to;
    GossipPtr gossip;
};
/// Advisory: tells the joiner why it has to wait (protocol.md §5.6 rule 4).
struct JoinDeferred {
    UniqueAddress from;
    UniqueAddress to;
    std::string reason;
};
/// Refuses a joining incarnation. One that was removed joins again with a new uid (protocol.md §5.6).
struct JoinRefused {
    UniqueAddress from;
    UniqueAddress to;
    std::string reason;
};
/// protocol.md §6.2.
struct NotMember {
    UniqueAddress from;
    UniqueAddress to;
};
/// protocol.md §6.1. The gossip is shared, immutable; its body is encoded once per version_id.
struct GossipEnvelope {
    UniqueAddress from;
    UniqueAddress to;
    GossipPtr gossip;
    /// The same, for a peer that holds the version it begins from and can read it; null: there is none.
    GossipDeltaPtr delta = nullptr;
};
struct GossipStatus {
    UniqueAddress from;
    UniqueAddress to;
    VectorClock version;
    Hash128 version_id;
    std::optional<Hash128> seen_digest;
    /// Its receiver most likely holds this version: `version` stays out for who asks back when it does not
    /// (protocol.md §6.6, Deltas). Does not travel.
    bool is_brief = false;
};
/// protocol.md §6.6.
struct SeenAck {
    UniqueAddress from;
    UniqueAddress to;
    Hash128 version_id;
};
/// protocol.md §6.6, Settling. `seen` is over the member order of exactly that version.
struct Converged {
    UniqueAddress from;
    UniqueAddress to;
    Hash128 version_id;
    SeenSet seen;
};
/// protocol.md §12.1. Knows only the receiver's Address.
struct Heartbeat {
    Address from;
    std::int64_t sequence_nr{};
    std::int64_t creation_time_ns{}; ///< the sender's monotonic clock, echoed
};
struct HeartbeatReply {
    UniqueAddress from; ///< the responder
    std::int64_t sequence_nr{};
    std::int64_t creation_time_ns{};
};
struct ExitingConfirmed {
    UniqueAddress from;
    UniqueAddress to;
};
/// protocol.md §6.6, Deltas: a GossipEnvelope for who holds the version that `delta` begins from. `seen` is
/// over the members of the version that it leads to.
struct DeltaEnvelope {
    UniqueAddress from;
    UniqueAddress to;
    SeenSet seen;
    GossipDeltaPtr delta;
};
/// A heartbeat of mutual monitoring (protocol.md §12.8).
struct Beat {
    UniqueAddress from;    ///< does not travel: whose connection it came on
    std::uint8_t number{}; ///< 1 to 255, and 1 again: of the beats to this receiver
    std::uint8_t heard{};  ///< the number of the receiver's last one; 0: none has come
    std::uint32_t
        next_ms{};     ///< the next one comes within that time; 0: nothing is promised, this is an answer
    bool asks = false; ///< for an answer at once
};
/// protocol.md §12.8: `from` hears nothing of `subject`. Does the receiver?
struct SilenceCheck {
    UniqueAddress from;
    UniqueAddress subject;
};
struct SilenceVote {
    UniqueAddress from;
    UniqueAddress subject;
    bool heard = false; ///< something came from it since the question
};

/// A Paxos ballot of the resolver's vote (protocol.md §15.10). Round 0 means "none".
struct Ballot {
    std::uint64_t round{};
    std::uint64_t proposer{}; ///< a hash of the proposer's UniqueAddress
    auto operator<=>(const Ballot&) const = default;
};
enum class VotePhase : std::uint8_t {
    Poll,    ///< collects fresh evidence and binds nobody; the ballot only identifies the poll
    Prepare, ///< Paxos phase 1
    Accept,  ///< Paxos phase 2
    Stop,    ///< the receiver's side has lost, and it must down itself; there is no reply
};
struct SbrElectorateInfo; // internal (protocol.md §15.12)
/// From a resolver that is about to decide, to the members of its data center.
struct VoteRequest {
    UniqueAddress from;
    UniqueAddress to;
    VotePhase phase{};
    Ballot ballot;
    std::vector<UniqueAddress> nodes; ///< Accept: the members to down
    std::shared_ptr<const SbrElectorateInfo> electorate = nullptr;
};
struct VoteReply {
    UniqueAddress from;
    UniqueAddress to;
    VotePhase phase{};
    Ballot ballot;   ///< of the request
    Ballot promised; ///< the request is refused if this is higher than `ballot`
    Ballot accepted; ///< Prepare: the ballot in which `nodes` was accepted. Poll: see protocol.md §15.11
    /// Poll: the members whose probe has failed. Prepare: the accepted value.
    std::vector<UniqueAddress> nodes;
    std::shared_ptr<const SbrElectorateInfo> electorate = nullptr;
};

/// A cluster's identity, fixed when it forms (protocol.md §5.7). The smaller one is older. All zero: formed
/// by a release without identities.
struct ClusterId {
    std::int64_t formed_at_ms{}; ///< the bootstrap node's wall clock, since 1970
    std::uint64_t number{};      ///< the bootstrap node's uid
    auto operator<=>(const ClusterId&) const = default;
};
/// What a node reports about its cluster.
struct ClusterClaim {
    Hash128 deployment;               ///< digest of its configured seeds
    bool is_member = false;           ///< has joined, and is neither Exiting nor Down
    std::optional<ClusterId> cluster; ///< absent until it has learned the identity
    bool yields = false;              ///< ClusterSettings::yield_to_older_cluster
};
struct ClusterProbeQuery; // internal (protocol.md §5.11)
struct ClusterInfoDetail; // internal
/// Asks for a ClusterInfo.
struct ClusterProbe {
    UniqueAddress from;
    std::uint64_t nonce{};
    ClusterClaim claim;
    std::shared_ptr<const ClusterProbeQuery> query = nullptr;
};
/// The reply to a ClusterProbe. It also precedes a Welcome, with nonce 0.
struct ClusterInfo {
    UniqueAddress from;
    UniqueAddress to;
    std::uint64_t nonce{};
    ClusterClaim claim;
    std::shared_ptr<const ClusterInfoDetail> detail = nullptr; ///< only in reply to a query
};
/// Tells a member why the gossip that follows downs it.
struct ClusterYield {
    UniqueAddress from;
    UniqueAddress to;
    UniqueAddress witness; ///< a member of the older cluster
    ClusterId older;
};
struct BootstrapTerms; // internal
/// Asks a non-member to commit to the sender's attempt to bootstrap (protocol.md §5.3).
struct BootstrapRequest {
    UniqueAddress from;
    std::uint64_t attempt{};
    std::shared_ptr<const BootstrapTerms> terms = nullptr; ///< null: the attempt counts its commits
};
struct ElectorNote; // internal
/// The sender supports no other node's attempt until `proposer` releases it or is gone.
struct BootstrapCommit {
    UniqueAddress from;
    UniqueAddress proposer;
    std::uint64_t attempt{};
    std::shared_ptr<const ElectorNote> note = nullptr; ///< that the sender has erased (protocol.md §5.15)
};
/// The reply to a BootstrapCommit for an abandoned attempt.
struct BootstrapRelease {
    UniqueAddress from;
    UniqueAddress proposer;
    std::uint64_t attempt{};
};

using ClusterMessage =
    std::variant<InitJoin, InitJoinAck, InitJoinNack, Join, Welcome, JoinDeferred, JoinRefused, NotMember,
                 GossipEnvelope, GossipStatus, SeenAck, Converged, Heartbeat, HeartbeatReply,
                 ExitingConfirmed, DeltaEnvelope, Beat, SilenceCheck, SilenceVote, VoteRequest, VoteReply,
                 ClusterProbe, ClusterInfo, ClusterYield, BootstrapRequest, BootstrapCommit,
                 BootstrapRelease>;

/// The message's name: "GossipEnvelope". For logs and counters.
std::string_view name_of(const ClusterMessage& message) noexcept;

/// The receiver of a message: an address (any incarnation there), or exactly one incarnation (otherwise the
/// message is dropped and counted).
struct Destination {
    Address address;
    std::optional<Uid> uid;
    Destination(Address a) : address(std::move(a)) {}
    Destination(const UniqueAddress& u) : address(u.address()), uid(u.uid()) {}
    bool operator==(const Destination&) const = default;
};

/// What happened to a connection with an incarnation: the raw material of evidence (protocol.md §12.7). Every
/// connection reports Established or Accepted once and then exactly one of the three ends; the core counts
/// them to know whether any connection with that incarnation is open. The direction matters: an incarnation
/// that was dialled at its address has proven that it runs there; one that connects only claims it
/// (protocol.md §5.6).
enum class LinkEvent : std::uint8_t {
    Established, ///< this node dialled the address, and exactly this incarnation shook hands
    EndedWithoutGoodbye,
    GoodbyeLink,      ///< idle, lane close, or given up in silence (a time-out): says nothing
    GoodbyeStopping,  ///< the process announced that it stops
    ReconnectRefused, ///< an attempt to reach it again was refused by all resolved addresses
    OtherIncarnation, ///< a handshake at its address named another uid
    Accepted,         ///< this incarnation, as it calls itself, connected to this node
    Answered,         ///< exactly this incarnation answered a probe of its address; no connection remains
    ProcessEnded,     ///< the operating system that it shares with this node says that its process has ended
    /// The peer's end of its silent connection was closed without Goodbye, as at an exit (protocol.md
    /// §15.13). That connection reports nothing else, and does not count as open.
    SilentClosed,
};

/// What it takes to reach a peer with whom no connection is open.
enum class LinkCost : std::uint8_t {
    None,      ///< messages come through no connections
    Plain,     ///< a connection: of hundreds at once the last one waits long
    Encrypted, ///< and milliseconds of both ends' CPU
};

} // namespace muster
