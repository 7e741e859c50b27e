// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shows that none of a set of nodes is a member (protocol.md §5.12).
///
/// Each node confirms twice that it is in no cluster: a voter by its commit, another node by its reply to a
/// probe. Between the two rounds lies one whole lookup of discovery, and the second has a new attempt number
/// and nonce. A uid that has been a member never confirms. So if the same uids confirm in both rounds, they
/// ran during the lookup, and none was a member then. Any change of the set or of a uid returns to the first
/// round.
#include "bootstrap_quorum.hpp"
#include "core_state.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/cluster/core/report.hpp>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

class Unanimity {
public:
    /// What came from a node in place of a confirmation.
    enum class Answer : std::uint8_t { None, Closed, Handshake, InCluster, SentJoin, JoinsOnly, Uncommitted };

    /// For the attempt that `quorum` runs. `has_discovery`: whether there is a lookup to wait for.
    Unanimity(const CoreState& core, BootstrapQuorum& quorum, bool has_discovery);

    /// Replaces the set. `nodes` is sorted, and this node is left out of it.
    void require(std::span<const Address> nodes);
    /// From `from` on, those of `nodes` need not confirm that have shown no sign of life. They are still
    /// asked.
    void excuse(std::span<const Address> nodes, Instant from);
    /// Begins the next round if it can, and asks the nodes that are due. `query` ends the probes.
    void advance(const ClusterProbeQuery& query, Instant now, Effects& out);

    /// `node` has committed to the running attempt.
    void on_commit(const UniqueAddress& node);
    /// False unless it is a reply to this round's probe.
    bool on_info(const ClusterInfo& m);
    /// A process has completed or refused a handshake at `node`.
    void on_contact(const Address& node);
    /// A process or a proxy has accepted a connection to `node`, and closed it during the handshake.
    void on_closed(const Address& node);
    /// Call it after require() with the result of that lookup.
    void on_lookup_ended() noexcept;

    /// False once the quorum has abandoned the attempt.
    bool is_running() const noexcept { return quorum_.rule() && quorum_.attempt() == attempt_; }
    bool is_reached(Instant now) const;
    bool awaits_lookup() const noexcept { return round_ == Round::Lookup && lookups_left_ > 0; }
    /// A node that has replied from inside a cluster, or null.
    const Address* member() const noexcept;
    /// The voter with the lowest address, if it withholds its commit although another voter has committed.
    /// Otherwise null.
    const Address* withholding_lowest_voter() const;
    /// The nodes that have not confirmed in this round and are not excused, sorted.
    std::vector<BootstrapHold> missing() const;
    /// Whether this is the last answer of one of missing().
    bool is_held_by(Answer answer) const;
    /// Invariants (ENSURE).
    void check() const;

private:
    enum class Round : std::uint8_t { First, Lookup, Second };
    struct Node {
        Address address;
        std::optional<Uid> uid{};     ///< of the process that has confirmed
        std::optional<Uid> replier{}; ///< of the process that last replied to a probe with its standing
        bool is_voter = false;        ///< by its last reply to a probe
        bool has_repeated = false;    ///< in the second round
        bool is_excused = false;      ///< never together with `uid`
        Answer answer = Answer::None; ///< the last one that confirmed nothing
    };
    static const char* describe(Answer answer) noexcept;

    Node* find(const Address& address) noexcept;
    bool has_confirmed(const Node& node) const noexcept;
    bool is_round_complete() const;
    void confirm(Node& node, Uid uid);
    void note(Node& node, Answer answer);
    void return_to_first_round() noexcept;
    void begin_second_round(Instant now);
    void ask(const ClusterProbeQuery& query, Effects& out);

    const CoreState& core_;
    BootstrapQuorum& quorum_;
    bool has_discovery_;
    std::uint64_t attempt_;
    std::uint64_t nonce_;
    std::vector<Node> nodes_; ///< sorted by address
    Round round_ = Round::First;
    unsigned lookups_left_ = 0;
    Instant excused_from_{};
    Instant second_round_ends_{};
    Instant next_ask_{};
    std::size_t next_node_ = 0; ///< the index at which ask() goes on
};

} // namespace muster
