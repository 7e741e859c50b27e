// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An operator's bootstrap (protocol.md §5.13), or one that the notes of the waiting nodes permit (§5.15).
///
/// Every node that this one knows, or that a reply names as a former voter, must confirm that it is in no
/// cluster. Only the nodes that the operator has confirmed as off may stay silent, and they are asked too.
/// With notes only their nodes must confirm, because the notes show that no cluster can run elsewhere.
#include "bootstrap_quorum.hpp"
#include "core_state.hpp"
#include "unanimity.hpp"
#include <cstddef>
#include <map>
#include <memory>
#include <muster/cluster/core/bootstrap.hpp>
#include <muster/error.hpp>
#include <optional>
#include <vector>

namespace muster {

/// The refusal of a forced bootstrap because of this member.
Error member_forbids_bootstrap(const Address& member);
/// The refusal of a forced bootstrap because of the one at `proposer`.
Error other_bootstrap_goes_first(const Address& proposer);

class ForcedAttempt {
public:
    struct Options {
        bool has_discovery = false;
        bool takes_voters = true;   ///< the former voters that replies name must confirm too
        Duration listen_min{};      ///< it succeeds no sooner, so that members can contact this node (§5.7)
        bool closed_is_off = false; ///< as in ForcedBootstrapOptions
        /// Set if it needs notes in place of an operator's word: as in NoteCount::permits_bootstrap().
        std::optional<std::size_t> machines{};
    };

    /// `quorum` must just have begun a forced attempt with `confirmed_off`, which is sorted.
    ForcedAttempt(const CoreState& core, BootstrapQuorum& quorum, std::vector<Address> confirmed_off,
                  Options options, Instant now);

    /// Sets the nodes that this one knows by itself, in any order.
    void require(std::vector<Address> known);
    void on_info(const ClusterInfo& m, Effects& out);
    /// `m` is for the running attempt.
    void on_commit(const BootstrapCommit& m);
    void on_handshake_refused(const Address& peer, const Error& why);
    /// Asks the nodes that are due. Absent while the attempt goes on; `is_formed` permits the bootstrap.
    std::optional<result<ForcedBootstrap>> advance(Instant now, Effects& out);

    Unanimity& unanimity() noexcept { return unanimity_; }
    const Unanimity& unanimity() const noexcept { return unanimity_; }
    const std::vector<Address>& confirmed_off() const noexcept { return confirmed_off_; }
    bool is_by_notes() const noexcept { return options_.machines.has_value(); }
    /// The notes that this round has been handed.
    NoteCount notes() const;

private:
    void update_nodes();
    std::optional<result<ForcedBootstrap>> verdict(Instant now);
    Error overdue(const std::vector<BootstrapHold>& missing) const;

    const CoreState& core_;
    BootstrapQuorum& quorum_;
    Options options_;
    Unanimity unanimity_;
    std::vector<Address> confirmed_off_;
    std::vector<Address> known_; ///< sorted
    std::vector<Address> named_; ///< by replies; sorted, and at most Rejoin::voters_max
    ClusterProbeQuery query_;
    std::map<Address, std::shared_ptr<const ElectorNote>> notes_; ///< of the commits to notes_attempt_
    std::uint64_t notes_attempt_ = 0;
    Instant began_;
    Instant next_commit_{};
    std::size_t silent_ = 0;
    Instant silent_changed_at_;
};

} // namespace muster
