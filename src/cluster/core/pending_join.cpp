// SPDX-License-Identifier: Apache-2.0
#include "pending_join.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include <muster/cluster/state/member.hpp>
#include <utility>
#include <vector>

namespace muster {
namespace {

/// Nearly every Welcome comes sooner, so a join usually costs no probe.
constexpr Duration target_probe_interval = std::chrono::seconds{1};

} // namespace

Join own_join(const CoreState& core) {
    std::vector<std::string> roles = core.settings().roles;
    roles.push_back(dc_role(core.settings().multi_dc.self_data_center));
    if (!core.settings().voting) roles.emplace_back(NON_VOTING_ROLE);
    return {core.self(), sorted_unique(std::move(roles)), core.settings().app_version};
}

PendingJoin::PendingJoin(const CoreState& core, Address target, bool is_member, Instant now, Effects& out)
    : core_(core), target_(std::move(target)), was_member_(is_member), may_be_lost_(!is_member),
      probe_at_(now + target_probe_interval) {
    if (const auto after = core.settings().retry_unsuccessful_join_after) retry_at_ = now + *after;
    send(out, target_, own_join(core));
}

void PendingJoin::tick(Instant now, Effects& out) {
    if (repeat_at_ && now >= *repeat_at_) {
        repeat_at_.reset();
        may_be_lost_ = true;
        probe_at_ = now + target_probe_interval;
        return send(out, target_, own_join(core_));
    }
    if (!watches_target() || now < probe_at_) return;
    probe_at_ = now + target_probe_interval;
    if (nonce_ == 0) nonce_ = core_.random()() | 1U;
    send(out, target_, ClusterProbe{core_.self(), nonce_, {}});
}

void PendingJoin::on_deferred(const JoinDeferred& m, Instant now) {
    was_member_ = true;
    is_outside_ = false;
    deferred_because_ = m.reason;
    // Advice only: without it the retry timer asks again, some seconds later.
    repeat_at_ = now + core_.settings().seed_ask_again_after;
}

void PendingJoin::on_info(const ClusterInfo& m, Effects& out) {
    if (m.from.address() != target_ || nonce_ == 0 || m.nonce != nonce_) return;
    nonce_ = 0;
    is_outside_ = !m.claim.is_member;
    if (is_outside_)
        may_be_lost_ = true;
    else if (!repeat_at_ && std::exchange(may_be_lost_, false))
        send(out, target_, own_join(core_));
}

void PendingJoin::on_disconnected(const Address& peer, Instant now) {
    if (peer != target_) return;
    may_be_lost_ = true;
    probe_at_ = now;
}

void PendingJoin::on_gone(const Address& peer) noexcept {
    if (peer != target_) return;
    is_outside_ = true;
    may_be_lost_ = true;
}

} // namespace muster
