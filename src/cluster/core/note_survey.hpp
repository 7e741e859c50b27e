// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NoteSurvey finds out which nodes wait for a cluster, and which notes they have (protocol.md §5.15).
///
/// A node with a note supports no ordinary bootstrap, because its commit could stand for days. So the lowest
/// listed node that waits, the *collector*, probes all others. If enough are there for an ordinary bootstrap,
/// it has them erase their notes. Otherwise it begins a forced attempt once their notes permit that.
///
/// Safety rests on nothing here: the attempt counts only the notes that its commits carry.
#include "cluster/protocol/bootstrap_messages.hpp"
#include "cluster/protocol/note_keeper.hpp"
#include "core_state.hpp"
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace muster {

class NoteSurvey {
public:
    /// Further nodes that are not listed are left out.
    static constexpr std::size_t unlisted_max = 1024;

    /// `notes` is null if this node has no folder. Both must live as long as this.
    NoteSurvey(const CoreState& core, const NoteKeeper* notes) noexcept : core_(core), notes_(notes) {}

    /// `node` looks for a cluster, and need not be listed.
    void on_candidate(const Address& node, Instant now);
    /// A node with a note takes this one for its collector.
    void on_wanted(Instant now) noexcept;
    void on_info(const ClusterInfo& m, Instant now);
    /// Whether this node or one that relies on it has a note. The rest needs that.
    bool is_wanted(Instant now) const noexcept;

    /// `listed` is sorted.
    void set_listed(std::span<const Address> listed, Instant now);
    /// Probes the next nodes if a round is due. `erases`: the nodes with notes are to erase them.
    void ask(const Hash128& deployment, bool erases, Instant now, Effects& out);

    /// Whether no other node collects in place of this one, and none has replied from a cluster.
    bool is_collector(Instant now) const;
    /// This node and the voters that could commit to an ordinary attempt, were it not for their notes.
    std::size_t waiting_voters(Instant now) const;
    /// Whether each of `nodes` has recently replied that it would confirm an ordinary attempt.
    bool do_all_wait(std::span<const Address> nodes, Instant now) const;
    /// The listed nodes that are not known to be non-voting, this one included.
    std::size_t listed_voters(Instant now) const;
    /// The other nodes that have not replied recently; sorted.
    std::vector<Address> silent_nodes(Instant now) const;
    /// The other nodes whose notes count by now; sorted.
    std::vector<Address> nodes_with_notes(Instant now) const;
    /// `has_waited`: whether to count only the nodes that have waited long enough.
    NoteCount count(bool has_waited, Instant now) const;

private:
    struct Node {
        bool is_listed = false;
        Instant known_until{}; ///< if it is not listed
        Instant replied_until = Instant::min();
        JoinStanding standing = JoinStanding::Waiting;
        std::optional<NoteReport> report{};

        /// Null without a recent reply that has one.
        const ElectorNote* note(bool has_waited, Instant now) const noexcept {
            const bool counts =
                now < replied_until && report && report->note && (!has_waited || report->has_waited);
            return counts ? &*report->note : nullptr;
        }
    };

    /// The lowest listed node that collects in place of this one, or null.
    const Address* collector(Instant now) const;
    Duration reply_counts_for() const noexcept;

    const CoreState& core_;
    const NoteKeeper* notes_;
    std::map<Address, Node> nodes_; ///< without this node
    std::size_t listed_count_ = 0;
    bool is_self_listed_ = false;
    std::uint64_t nonce_ = 0;
    std::optional<Address> asked_last_;
    Instant wanted_until_ = Instant::min();
    Instant next_round_ = Instant::min();
    bool has_ordered_erase_ = false;
};

} // namespace muster
