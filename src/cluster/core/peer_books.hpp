// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What passed between this node and each peer about versions (protocol.md §6.6): one book per peer.
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/cluster/state/gossip.hpp>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace muster {

/// The book of one peer. No state has a version_id of zero: it stands for none.
struct PeerBook {
    /// The version that it last said it holds with itself in seen. Such an ack may overtake its state.
    std::optional<Hash128> acked;
    std::optional<Hash128> unknown_ack; ///< named a version not held here; answered after repair-after
    Hash128 sent;                       ///< the version it was sent last
    std::optional<Hash128> held;        ///< the version that it showed last, since the last settled one
    std::optional<Hash128> told;        ///< the version that it was sent last, since then
    bool is_lacking = false;            ///< it did not know what the last delta began from
    Hash128 acked_to;                   ///< the version this node acknowledged to it
    std::uint64_t acked_to_pass = 0;    ///< in which pass
    Hash128 acked_again;                ///< the version of which it got acks in place of a full gossip
    std::uint32_t acked_again_times = 0;
    std::uint64_t acked_again_term = 0; ///< while which version was looked at
    bool is_awaited = false;            ///< leader: convergence waits for its ack of this version
    bool is_owed = false;               ///< a reply of §6.3, which joins the next forwarding
};

/// The books of members, and of strangers whose ack waits for the state that makes them members. Nothing here
/// decides: EagerGossip does, and GossipSender notes what it sends.
class PeerBooks {
public:
    void note_sent(const UniqueAddress& to, const Hash128& version) {
        PeerBook& book = books_[to];
        book.sent = version;
        book.told = version;
    }
    bool was_sent(const UniqueAddress& to, const Hash128& version) const noexcept;

    // --- what they hold
    void note_held(const UniqueAddress& by, const Hash128& version) { note_held(books_[by], version); }
    /// nullopt: it has shown none since the last settled version.
    std::optional<Hash128> held_by(const UniqueAddress& node) const noexcept;
    /// What it holds if nothing was lost. nullopt: it was sent none since the last settled version.
    std::optional<Hash128> told_to(const UniqueAddress& node) const noexcept;
    /// It does not know what the last delta began from. True the first time, until it shows the version that
    /// it was sent: what it showed and was sent before counts no longer, but it may know the settled one.
    bool note_lack(const UniqueAddress& of);
    bool is_lacking(const UniqueAddress& node) const noexcept;
    /// A version is settled: what its members showed before says less than that.
    void forget_held() noexcept;

    // --- acks that came
    /// False: its last ack was the same.
    bool note_ack(const UniqueAddress& from, const Hash128& version);
    bool has_acked(const UniqueAddress& from) const noexcept;
    /// Which members of `gossip` acknowledged exactly it. nullopt: none.
    std::optional<SeenSet> acked_in(const Gossip& gossip) const;
    void note_unknown_ack(const UniqueAddress& from, const Hash128& version);
    std::size_t unknown_acks() const noexcept { return unknown_acks_; }
    /// In UniqueAddress order; they are unknown no more.
    std::vector<std::pair<UniqueAddress, Hash128>> take_unknown_acks();

    // --- acks that are awaited
    /// From now on only of these, in UniqueAddress order.
    void await(std::span<const UniqueAddress> nodes);
    void await_no_more(const UniqueAddress& node);
    bool is_anybody_awaited() const noexcept { return awaited_ != 0; }

    // --- acks that went
    /// Begins a pass that notes every leader's ack; a leader left out of it counts as told nothing.
    void begin_acks() noexcept { ++pass_; }
    /// True when the pass before did not tell it this version.
    bool note_acked_to(const UniqueAddress& to, const Hash128& version);
    /// Whether it may get an ack of this version in place of a full gossip once more: `max` times in a term,
    /// which begin_term() ends. Notes that it does.
    bool may_ack_again(const UniqueAddress& to, const Hash128& version, unsigned max);
    void begin_term() noexcept { ++term_; }

    // --- what is owed
    void owe(const UniqueAddress& to);
    bool is_anybody_owed() const noexcept { return !owed_.empty(); }
    /// Unsorted; nothing is owed afterwards.
    std::vector<UniqueAddress> take_owed();

    void forget(const UniqueAddress& node);
    /// Invariants (ENSURE). `gossip`: the installed one.
    void check(const Gossip& gossip) const;

private:
    static void note_held(PeerBook& book, const Hash128& version) noexcept {
        book.held = version;
        if (version == book.sent) book.is_lacking = false;
    }

    using Books = std::map<UniqueAddress, PeerBook>;
    Books books_;
    std::vector<Books::value_type*> owed_; ///< whose books say so
    std::size_t acks_ = 0;                 ///< how many books hold one
    std::size_t unknown_acks_ = 0;
    std::size_t awaited_ = 0;
    std::uint64_t pass_ = 1;
    std::uint64_t term_ = 1;
};

} // namespace muster
