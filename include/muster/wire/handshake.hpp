// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a connection begins and ends: offers, agreement, and the reasons for a refusal or a close.
/// src/doc/wire.md says what may change between versions.
#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <muster/version.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::wire {

// --- what is offered and agreed upon

/// What a side can do beyond its wire version. Both sides' common bits are in force. A bit never gets another
/// meaning, and a new feature takes the bit above the highest one.
enum Feature : std::uint64_t {
    feature_tell_parts = 1U << 0U,     ///< takes TellPart
    feature_interned_tells = 1U << 1U, ///< takes Define and InternedTell
    feature_open_reasons = 1U << 2U,   ///< takes a reason that it has no name for (refusal_reasons)
    feature_tell_all = 1U << 3U,       ///< takes TellAll
    feature_credit = 1U << 4U,         ///< tells by Credit what it takes, and keeps to the Credit of others
    feature_both_ways = 1U << 5U,      ///< one connection carries what both nodes of a pair say
    feature_deltas = 1U << 6U,         ///< takes DeltaEnvelope
    feature_beats = 1U << 7U,          ///< takes Beat, SilenceCheck and SilenceVote
    feature_traces = 1U << 10U,        ///< takes TracedTell
    feature_sessions = 1U << 11U,      ///< acknowledges tells and resumes after a reconnect
    feature_votes = 1U << 12U,         ///< takes VoteRequest and VoteReply
    feature_cluster_identity = 1U << 13U, ///< takes ClusterProbe, ClusterInfo and ClusterYield
    feature_bootstrap = 1U << 14U,        ///< takes BootstrapRequest, BootstrapCommit and BootstrapRelease
    feature_compact_tells = 1U << 16U,    ///< takes CompactTell in sessions, and text credit in Ack
    feature_non_voting = 1U << 17U,       ///< does not count members with NON_VOTING_ROLE
    feature_metadata_gossip = 1U << 21U,  ///< takes MetadataGossip, and forwards its entries
    feature_lease_grants = 1U << 22U,     ///< takes LeaseGrant
    feature_down_notices = 1U << 24U,     ///< takes DownNotice
    feature_shortage_notices = 1U << 26U, ///< takes ShortageNotice
    feature_fair_queues = 1U << 29U,      ///< obeys a PauseRule
    feature_release_0_14 = 1ULL << 32U,   ///< runs 0.14.0 or later; only 0.15.0 reads it
    feature_release_0_15 = 1ULL << 33U,   ///< runs 0.15.0 or later
    feature_release_0_16 = 1ULL << 34U,   ///< runs 0.16.0 or later
};
inline constexpr std::uint64_t features_known =
    feature_tell_parts | feature_interned_tells | feature_open_reasons | feature_tell_all | feature_credit |
    feature_both_ways | feature_deltas | feature_beats | feature_traces | feature_sessions | feature_votes |
    feature_cluster_identity | feature_bootstrap | feature_compact_tells | feature_non_voting |
    feature_metadata_gossip | feature_lease_grants | feature_down_notices | feature_shortage_notices |
    feature_fair_queues | feature_release_0_14 | feature_release_0_15 | feature_release_0_16;
/// A peer that lacks one of these is refused (protocol.md §5.9). feature_interned_tells is not among them,
/// because a node withdraws it while it is short of memory for texts.
inline constexpr std::uint64_t features_required = feature_tell_all | feature_credit | feature_deltas |
                                                   feature_traces | feature_sessions | feature_compact_tells |
                                                   feature_fair_queues | feature_release_0_15;
/// The features of every transport of this build. One that serves a node adds four more.
inline constexpr std::uint64_t features_offered =
    features_known & ~std::uint64_t{feature_metadata_gossip | feature_lease_grants | feature_down_notices |
                                    feature_shortage_notices};

/// The offer of one side in its Hello, which the other compares with its own.
struct Offer {
    std::uint16_t version_min = wire_version_min;
    std::uint16_t version_max = wire_version_max;
    std::uint64_t features = features_offered;
    bool operator==(const Offer&) const = default;
};

/// What a peer has to support to be sent a frame, a field or a reason.
struct Needs {
    std::uint16_t version = 1; ///< since which wire version it exists
    std::uint64_t features = 0;
    bool operator==(const Needs&) const = default;
};

/// The version and features in force on one connection. The default has everything that this build has a
/// codec for, for tests and tools that have no peer.
struct Agreement {
    std::uint16_t version = wire_version_max;
    std::uint64_t features = features_known;
    constexpr bool meets(const Needs& needs) const noexcept {
        return version >= needs.version && (features & needs.features) == needs.features;
    }
    bool operator==(const Agreement&) const = default;
};
/// The agreement that every completed handshake implies.
inline constexpr Agreement agreed_by_all{wire_version_min, 0};

/// The highest version that both speak, with the features that both have; nullopt when there is no such
/// version.
constexpr std::optional<Agreement> agree(const Offer& mine, const Offer& theirs) noexcept {
    const std::uint16_t highest = std::min(mine.version_max, theirs.version_max);
    if (highest < std::max(mine.version_min, theirs.version_min)) return std::nullopt;
    return Agreement{highest, mine.features & theirs.features};
}

/// Whether `theirs` has a later version or feature than `mine` knows. An unknown bit below the highest known
/// one is retired, and an earlier release may still offer it.
constexpr bool is_newer(const Offer& theirs, const Offer& mine) noexcept {
    return theirs.version_max > mine.version_max ||
           std::bit_width(theirs.features) > std::bit_width(features_known | mine.features);
}

// --- Hello

/// First frame of the side that connected. Its layout never changes between wire versions; what later
/// versions add goes into `extensions`.
struct Hello {
    std::uint16_t version_min = wire_version_min;
    std::uint16_t version_max = wire_version_max;
    std::uint64_t features = 0;
    std::string cluster_name;
    UniqueAddress from;
    Address to;                        ///< as dialled: the acceptor refuses a Hello to another address
    std::uint16_t lane = 0;            ///< 0: normal; 1: a side channel; 65 535: an address check
    std::vector<std::byte> extensions; ///< tagged entries (wire.md, Extensions); unknown tags are skipped
    Offer offer() const noexcept { return {version_min, version_max, features}; }
    bool operator==(const Hello&) const = default;
};

// --- reasons

/// Why a Hello is refused. Only appended to, with a row in refusal_reasons: a number that this build has no
/// name for means "not now" (Overloaded), the least harmful misreading.
enum class RefusalReason : std::uint32_t {
    WrongCluster,     ///< another cluster name
    WrongVersion,     ///< no common wire version
    WrongAddress,     ///< `to` is not the acceptor
    WrongIncarnation, ///< the dialling uid is superseded or removed
    Quarantined,      ///< the dialling incarnation is quarantined here
    Overloaded,       ///< a limit of the acceptor is reached: try later
    Stopping,         ///< the acceptor shuts down
    Protocol,         ///< no Hello first, a second Hello, a malformed one
};

/// Why a side closes in order. Only appended to, with a row in goodbye_reasons: a number that this build has
/// no name for means "this connection ends" (Link), which says nothing about the node.
enum class GoodbyeReason : std::uint32_t {
    Link,        ///< only this connection: it was idle; the node lives
    Stopping,    ///< the node shuts down in order
    Quarantined, ///< the receiving incarnation is quarantined by the sender (protocol.md §15.6)
    Incarnation, ///< the sender goes on under another uid (protocol.md §5.6)
    Superseded,  ///< another connection between the two takes over
    Protocol,    ///< the receiver of this Goodbye sent something malformed; `detail` says what
    Overloaded,  ///< a limit of the sender is reached
};

/// A row of a table of reasons, whose number is its place.
template <class Reason>
struct ReasonRow {
    Reason reason{};
    std::string_view name;
    Needs needs;             ///< a later reason needs its version or feature_open_reasons
    Reason instead = reason; ///< what is said to a peer that has neither
};

inline constexpr std::array<ReasonRow<RefusalReason>, 8> refusal_reasons{{
    {RefusalReason::WrongCluster, "wrong-cluster", {}},
    {RefusalReason::WrongVersion, "wrong-version", {}},
    {RefusalReason::WrongAddress, "wrong-address", {}},
    {RefusalReason::WrongIncarnation, "wrong-incarnation", {}},
    {RefusalReason::Quarantined, "quarantined", {}},
    {RefusalReason::Overloaded, "overloaded", {}},
    {RefusalReason::Stopping, "stopping", {}},
    {RefusalReason::Protocol, "protocol", {}},
}};
inline constexpr std::array<ReasonRow<GoodbyeReason>, 7> goodbye_reasons{{
    {GoodbyeReason::Link, "link", {}},
    {GoodbyeReason::Stopping, "stopping", {}},
    {GoodbyeReason::Quarantined, "quarantined", {}},
    {GoodbyeReason::Incarnation, "incarnation", {}},
    {GoodbyeReason::Superseded, "superseded", {}},
    {GoodbyeReason::Protocol, "protocol", {}},
    {GoodbyeReason::Overloaded, "overloaded", {}},
}};

/// Null for a number that this build has no name for.
template <class Reason>
constexpr const ReasonRow<Reason>* row_of(std::span<const ReasonRow<Reason>> rows, Reason reason) noexcept {
    const auto place = static_cast<std::size_t>(reason);
    return place < rows.size() ? &rows[place] : nullptr;
}
/// The reason to send to a peer: itself if the peer knows it or takes any, else its substitute.
template <class Reason>
constexpr Reason said_to_peer(std::span<const ReasonRow<Reason>> rows, Reason reason,
                              const Agreement& agreement) noexcept {
    const ReasonRow<Reason>* const row = row_of(rows, reason);
    const bool taken = row == nullptr || agreement.meets(row->needs) ||
                       agreement.meets({.version = 1, .features = feature_open_reasons});
    return taken ? reason : row->instead;
}

RefusalReason said_to_peer(RefusalReason reason, const Agreement& agreement) noexcept;
GoodbyeReason said_to_peer(GoodbyeReason reason, const Agreement& agreement) noexcept;
/// The reason to act on: itself, or for a number without a name the meaning given above.
RefusalReason meaning_of(RefusalReason reason) noexcept;
GoodbyeReason meaning_of(GoodbyeReason reason) noexcept;
/// "wrong-cluster"; "unknown-9" for a number without a name. For logs.
std::string to_string(RefusalReason reason);
std::string to_string(GoodbyeReason reason);

// --- HelloReply, Proof and Goodbye

struct HelloAccepted {
    std::uint16_t version = wire_version_max; ///< the one in force
    std::uint64_t features = 0;               ///< those in force
    bool operator==(const HelloAccepted&) const = default;
};
struct HelloRefused {
    RefusalReason reason{};
    std::string detail; ///< one line for the other side's log
    bool operator==(const HelloRefused&) const = default;
};

/// First frame of the side that accepted. Same stability as Hello.
struct HelloReply {
    std::uint16_t version_min = wire_version_min;
    std::uint16_t version_max = wire_version_max;
    std::string cluster_name;
    UniqueAddress from; ///< the acceptor, so that the dialler knows which incarnation it reached
    std::variant<HelloAccepted, HelloRefused> answer;
    std::vector<std::byte> extensions;
    bool operator==(const HelloReply&) const = default;
};

/// Random bytes that only their receiver knows. They mean something once, or between two incarnations.
using Token = std::array<std::byte, 16>;

/// Says on a connection that this node dialled what was said to its address (src/doc/wire.md, Both ways):
/// whoever lives there opened this connection, too.
struct Proof {
    Token token{};
    bool operator==(const Proof&) const = default;
};

/// Last frame of a side that closes in order.
struct Goodbye {
    GoodbyeReason reason{};
    std::string detail; ///< one line for the other side's log
    bool operator==(const Goodbye&) const = default;
};

} // namespace muster::wire
