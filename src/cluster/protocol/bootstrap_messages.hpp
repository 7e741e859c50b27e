// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The optional last fields of the messages with which nodes agree on a bootstrap, and probe each other's
/// clusters. The fields are declared apart from those messages, so that adding a field changes no installed
/// header.
#include "elector_note.hpp"
#include "side_report.hpp"
#include <cstdint>
#include <muster/address.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/hash.hpp>
#include <optional>
#include <vector>

namespace muster {

/// What a probe of the survey of notes asks for (protocol.md §5.15). Each but None gets a NoteReport.
enum class NoteQuery : std::uint8_t {
    None,
    Report,
    Collect, ///< the receiver is to probe all waiting nodes
    Erase,   ///< enough nodes wait for an ordinary bootstrap
};

/// From a waiting voter that could collect the notes.
struct NoteReport {
    std::optional<ElectorNote> note{};
    bool has_waited = false; ///< long enough for the note to count

    bool operator==(const NoteReport&) const = default;
};

/// Ends a ClusterProbe, and asks for a ClusterInfoDetail.
struct ClusterProbeQuery {
    /// Of the sender and the voters that it waits for (protocol.md §5.11). Absent: it wants no list.
    std::optional<Hash128> voters_digest{};
    bool wants_side = false; ///< protocol.md §5.14
    NoteQuery notes = NoteQuery::None;
};

/// How far a node has come on its way into a cluster.
enum class JoinStanding : std::uint8_t {
    Waiting,
    JoinsOnly, ///< waiting, with `bootstrap` off
    NonVoting, ///< waiting, and will not vote
    SentJoin,  ///< a Welcome may be on its way
    InCluster, ///< in any status
};

struct ClusterInfoDetail {
    /// The voters that the sender waits for, sorted. Empty if the query's digest shows that the asker waits
    /// for the same ones.
    std::vector<Address> voters;
    JoinStanding standing = JoinStanding::Waiting;
    std::optional<SideReport> side{}; ///< only from a node that is in a cluster
    std::optional<NoteReport> notes{};
};

/// When an attempt to bootstrap succeeds. Of two attempts, the one with the later rule goes on.
enum class BootstrapRule : std::uint8_t {
    AllSeeds,  ///< all seeds have committed to a node that is not the first of them (protocol.md §5.3)
    Count,     ///< bootstrap-expect nodes have committed
    AllListed, ///< §5.12
    Forced,    ///< §5.13
};

struct BootstrapTerms {
    BootstrapRule rule = BootstrapRule::Count;
    std::vector<Address> confirmed_off{}; ///< by the operator; sorted
    /// A commit to a forced attempt in its first round leaves the note on disk. 0.15.0 never says so.
    bool is_first_round = false;
};

inline BootstrapRule rule_of(const BootstrapRequest& request) noexcept {
    return request.terms ? request.terms->rule : BootstrapRule::Count;
}

} // namespace muster
