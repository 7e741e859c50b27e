// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which incarnation an ask is for, without a search among the members for each ask.
#include "base/actor_access.hpp"
#include "base/brief_mutex.hpp"
#include "cluster/state/credibility.hpp"
#include "node/messaging/common/published_state.hpp"
#include <algorithm>
#include <array>
#include <memory>
#include <muster/cluster/state/questions.hpp>
#include <mutex>
#include <optional>
#include <utility>

namespace muster {

/// Whether the member at `address` is unreachable or Down, or was removed and has no successor. A node always
/// reaches itself. `state` is that of `members`.
inline bool is_unreachable_at(const PublishedState& members, const MembershipState& state,
                              const Address& address) {
    if (address == state.self.address()) return false;
    const std::optional<Member> member = member_at(state, address);
    if (!member)
        return std::ranges::any_of(state.latest().tombstones(), [&](const Tombstone& removed) {
            return removed.node.address() == address;
        });
    return member->status() == MemberStatus::Down || members.is_silent(member->unique_address()) ||
           is_credibly_accused_excluding_downed(state, member->unique_address());
}

/// A direct-mapped cache of member_at(), valid for one state. Thread-safe.
class MemberUids {
public:
    /// Of the member at the node of `to`, which is not nobody.
    std::optional<Uid> find(const PublishedState& members, const ActorAddress& to) {
        const std::scoped_lock lock{mutex_};
        return look_up(members, to).uid;
    }
    /// As is_unreachable_at() for the node of `to`.
    bool is_unreachable(const PublishedState& members, const ActorAddress& to) {
        const std::scoped_lock lock{mutex_};
        Known& known = look_up(members, to);
        if (!known.is_unreachable)
            known.is_unreachable = is_unreachable_at(members, *members.state(), to.node());
        return *known.is_unreachable;
    }
    /// As PublishedState::is_suspected() for the node of `to`.
    bool is_suspected(const PublishedState& members, const ActorAddress& to) {
        const std::scoped_lock lock{mutex_};
        Known& known = look_up(members, to);
        if (!known.is_suspected) known.is_suspected = members.is_suspected(to.node());
        return *known.is_suspected;
    }

private:
    struct Known {
        const detail::ActorNode* node = nullptr;
        ActorAddress actor; ///< keeps `node`
        std::optional<Uid> uid;
        std::optional<bool> is_unreachable; ///< absent until an ask needs it
        std::optional<bool> is_suspected{}; ///< likewise
    };

    Known& look_up(const PublishedState& members, const ActorAddress& to) {
        const detail::ActorNode* const node = detail::ActorAccess::node(to);
        if (const std::uint64_t version = members.version(); std::exchange(version_, version) != version)
            known_ = {};
        Known& known = known_[node->serial % known_.size()];
        if (known.node != node) {
            const std::optional<Member> member = member_at(*members.state(), node->address);
            known = {node, to, member ? std::optional{member->unique_address().uid()} : std::nullopt,
                     std::nullopt};
        }
        return known;
    }

    BriefMutex mutex_;
    std::uint64_t version_ = 0;
    std::array<Known, 64> known_;
};

} // namespace muster
