// SPDX-License-Identifier: Apache-2.0
#include "held_state.hpp"

#include "base/ensure.hpp"
#include <utility>

namespace muster {

HeldState::HeldState(const UniqueAddress& self, const MultiDcSettings& multi_dc)
    : installed_(std::make_shared<const MembershipState>(
          self, multi_dc.self_data_center, std::make_shared<const Gossip>(), multi_dc.cross_dc_connections)),
      published_(installed_) {}

std::shared_ptr<const MembershipState> HeldState::state_of(GossipPtr gossip) const {
    return std::make_shared<const MembershipState>(installed_->self, installed_->self_data_center,
                                                   std::move(gossip), installed_->cross_dc_connections);
}

std::shared_ptr<const MembershipState> HeldState::nothing() const {
    return state_of(std::make_shared<const Gossip>());
}

void HeldState::install(Gossip g, Origin origin) {
    const bool is_new_version = g.version_id() != installed_->gossip->version_id();
    if (known_seen_ != nullptr && is_new_version) g = known_seen_->with_known_seen(std::move(g));
    installed_ = state_of(std::make_shared<const Gossip>(std::move(g)));
    // Where only seen changed there is nothing else to look at.
    if (checks_versions_ && is_new_version) installed_->gossip->check();
    if (origin != Origin::Unchanged) origin_ = origin;
}

std::optional<HeldState::Published> HeldState::publish() {
    if (published_ == installed_) return std::nullopt;
    Published published{std::exchange(published_, installed_), {}};
    published.events = diff_events(published.before.get(), installed_.get());
    return published;
}

void HeldState::renew(const UniqueAddress& self) {
    installed_ = published_ = std::make_shared<const MembershipState>(self, installed_->self_data_center,
                                                                      std::make_shared<const Gossip>(),
                                                                      installed_->cross_dc_connections);
}

std::vector<ClusterEvent> HeldState::withdrawal() const { return diff_events(published_.get(), nullptr); }

void HeldState::check() const {
    MUSTER_ENSURE(published_ == installed_, "every installed state is published before the input ends");
    MUSTER_ENSURE(installed_->gossip->version().size() <= installed_->members().size(),
                  "clock entries of removed members are pruned (protocol.md §19, 10)");
}

std::vector<Member> own_dc_members(const MembershipState& state) {
    std::vector<Member> own;
    for (const Member& m : state.members())
        if (state.is_own_dc(m)) own.push_back(m);
    return own;
}

bool is_own_dc_member(const MembershipState& state, const UniqueAddress& node) noexcept {
    const Member* m = state.gossip->find(node);
    return m != nullptr && state.is_own_dc(*m);
}

} // namespace muster
