// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which incarnation an ask is for, without a search among the members for each ask.
#include "base/actor_access.hpp"
#include "base/brief_mutex.hpp"
#include <array>
#include <memory>
#include <muster/cluster/state/questions.hpp>
#include <mutex>
#include <optional>

namespace muster {

/// A direct-mapped cache of member_at(), valid for one state. Thread-safe.
class MemberUids {
public:
    /// Of the member at the node of `to`, which is not nobody.
    std::optional<Uid> find(const std::shared_ptr<const MembershipState>& state, const ActorAddress& to) {
        const detail::ActorNode* const node = detail::ActorAccess::node(to);
        const std::scoped_lock lock{mutex_};
        if (state_.owner_before(state) || state.owner_before(state_)) {
            known_ = {};
            state_ = state;
        }
        Known& known = known_[node->serial % known_.size()];
        if (known.node != node) {
            const std::optional<Member> member = member_at(*state, node->address);
            known = {node, to, member ? std::optional{member->unique_address().uid()} : std::nullopt};
        }
        return known.uid;
    }

private:
    struct Known {
        const detail::ActorNode* node = nullptr;
        ActorAddress actor; ///< keeps `node`
        std::optional<Uid> uid;
    };

    BriefMutex mutex_;
    std::weak_ptr<const MembershipState> state_;
    std::array<Known, 64> known_;
};

} // namespace muster
