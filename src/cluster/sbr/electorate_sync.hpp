// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Holds a node's version of the electorate, and exchanges versions with the other members (protocol.md
/// §15.12).
///
/// Members compare versions by a poll, and the one that is behind gets a snapshot, or the last decree if it
/// lacks only that.
///
/// A member that keeps no electorate, such as one with a strategy that does not vote, answers that poll
/// without a version, and is called *incompatible*. The version held only ever rises.
#include "cluster/protocol/electorate.hpp"
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/sbr/model.hpp>
#include <optional>
#include <unordered_map>

namespace muster {

/// The caller has checked that a message is for this node and from a member that is not Down.
class ElectorateSync {
public:
    /// What one other member has reported.
    struct Peer {
        std::optional<ElectorateId> id{};
        bool is_incompatible = false;
        bool is_heard = false; ///< by its monitors
        bool is_asked = false; ///< since this node has its version
        /// The version that it will hold if all that was sent arrives, and the tick of the last such message.
        std::optional<ElectorateId> sent{};
        std::size_t sent_at = 0;
    };

    explicit ElectorateSync(UniqueAddress self) : self_(std::move(self)) {}

    const SbrElectoratePtr& electorate() const noexcept { return electorate_; }
    /// Whether this node is the author of the decree that led to electorate().
    bool is_author() const noexcept { return is_author_; }
    Peer peer(const UniqueAddress& node) const;
    void forget(const UniqueAddress& node) { peers_.erase(node); }
    void note_incompatible(const UniqueAddress& node) { peers_[node].is_incompatible = true; }
    bool is_heard() const noexcept { return is_heard_; }
    void set_heard(bool is_heard) noexcept { is_heard_ = is_heard; }
    void on_tick() noexcept { ++ticks_; }

    /// Adopts a decree that this node has seen chosen, and sends it to the members.
    void announce(const SbrDecree& decree, const SbrModel& model, Effects& out);
    void ask(const UniqueAddress& node, Effects& out);
    /// Starts an exchange, unless a request of another kind shows that its sender holds this version.
    void compare_with(const VoteRequest& request, Effects& out);

    /// Whether a poll with this ballot belongs to the exchange.
    static bool owns(const Ballot& ballot) noexcept;
    static bool is_poll(const VoteRequest& request) noexcept {
        return request.phase == VotePhase::Poll && owns(request.ballot);
    }
    void on_request(const VoteRequest& request, const SbrModel& model, Effects& out);
    void on_reply(const VoteReply& reply, const SbrModel& model, Effects& out);

private:
    SbrElectorateInfo own_info(bool with_snapshot) const;
    void take(const UniqueAddress& from, const SbrElectorateInfo& info, const SbrModel& model, Effects& out);
    void apply(const SbrDecree& decree, Effects& out);
    /// The last decree, for a member that holds the version before.
    SbrElectorateInfo last_step() const;
    void adopt(SbrElectorate electorate, bool is_author, Effects& out);
    /// False if this version is most likely on its way to `node`. Otherwise the caller sends a snapshot.
    bool claim_snapshot_for(const UniqueAddress& node);
    void send_snapshot(const UniqueAddress& node, Effects& out) const;
    /// Invariants (ENSURE). It reads all entries, so it runs only when the version changes.
    void check() const;

    UniqueAddress self_;
    SbrElectoratePtr electorate_ = std::make_shared<const SbrElectorate>();
    /// The decree that led to it, and the version that chose that decree; nothing after a snapshot.
    std::optional<SbrDecree> last_decree_;
    std::optional<ElectorateId> previous_;
    bool is_author_ = false;
    bool has_incompatible_entry_ = false;
    bool is_heard_ = false;
    std::size_t ticks_ = 0;
    std::unordered_map<UniqueAddress, Peer> peers_; ///< members only
};

/// For the polls of the resolver: the version that `model` counts by, or null.
std::shared_ptr<const SbrElectorateInfo> electorate_info_of(const SbrModel& model);

} // namespace muster
