// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which incarnation an ask is for, without a search among the members for each ask.
#include "base/actor_access.hpp"
#include "base/brief_mutex.hpp"
#include "published_state.hpp"
#include <array>
#include <memory>
#include <muster/cluster/state/questions.hpp>
#include <mutex>
#include <optional>
#include <utility>

namespace muster {

/// A direct-mapped cache of member_at(), valid for one state. Thread-safe.
class MemberUids {
public:
    /// Of the member at the node of `to`, which is not nobody.
    std::optional<Uid> find(const PublishedState& members, const ActorAddress& to) {
        const detail::ActorNode* const node = detail::ActorAccess::node(to);
        const std::scoped_lock lock{mutex_};
        if (const std::uint64_t version = members.version(); std::exchange(version_, version) != version)
            known_ = {};
        Known& known = known_[node->serial % known_.size()];
        if (known.node != node) {
            const std::optional<Member> member = member_at(*members.state(), node->address);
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
    std::uint64_t version_ = 0;
    std::array<Known, 64> known_;
};

} // namespace muster
