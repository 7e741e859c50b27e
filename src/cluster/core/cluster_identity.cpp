// SPDX-License-Identifier: Apache-2.0
#include "cluster_identity.hpp"

#include "emit.hpp"
#include "side_probe.hpp"
#include <algorithm>
#include <utility>
#include <vector>

namespace muster {
namespace {

constexpr Duration identity_round_interval = std::chrono::seconds{1};
constexpr unsigned identity_rounds_max = 5;
constexpr std::size_t identity_sources_per_round = 8;

} // namespace

std::string to_string(const ClusterId& id) {
    return std::to_string(id.formed_at_ms) + '/' + std::to_string(id.number);
}

ClusterClaim ClusterIdentity::claim() const {
    const MemberStatus status = core_.membership()->self_status();
    // A cluster of which only non-voting members are left must not make its successor yield.
    const bool is_member = core_.settings().voting && core_.is_initialized() &&
                           core_.gossip().has_member(core_.self()) && status != MemberStatus::Exiting &&
                           status != MemberStatus::Down;
    return {seeds_.deployment, is_member, id_, core_.settings().yield_to_older_cluster};
}

void ClusterIdentity::on_bootstrapped(const Now& now, const std::optional<ClusterId>& noted) {
    // A frozen member of the noted cluster may wake, and must be the one that yields.
    const std::int64_t formed_at_ms =
        noted ? std::max<std::int64_t>(noted->formed_at_ms, 1) - 1 : now.wall.ms;
    // Above 0 whatever the clock says, so that a cluster of an older release stays the oldest.
    id_ = ClusterId{std::max<std::int64_t>(formed_at_ms, 1),
                    static_cast<std::uint64_t>(core_.self().uid().value)};
}

void ClusterIdentity::on_welcomed(const UniqueAddress& by) {
    const auto offer = std::exchange(offer_, std::nullopt);
    if (!offer || offer->from != by) return;
    id_ = offer->claim.cluster;
    const SideReport* const side = side_report_in(*offer);
    if (side != nullptr && side->data_center == core_.settings().multi_dc.self_data_center)
        unanimous_at_ms_ = side->unanimous_at_ms;
}

void ClusterIdentity::on_unanimous_decree(WallTime now) noexcept {
    unanimous_at_ms_ = std::max({unanimous_at_ms_, now.ms, std::int64_t{1}});
}

void ClusterIdentity::learn_unanimity(const ClusterInfo& m) {
    const SideReport* const side = side_report_in(m);
    const Member* const sender = core_.gossip().find(m.from);
    if (side != nullptr && side->receiver == SideReport::Receiver::Member && sender != nullptr &&
        core_.membership()->is_own_dc(*sender))
        unanimous_at_ms_ = std::max(unanimous_at_ms_, side->unanimous_at_ms);
}

void ClusterIdentity::learn(const UniqueAddress& from, const ClusterClaim& claim) {
    if (claim.cluster && id_.value_or(ClusterId{}) == ClusterId{} && core_.gossip().has_member(from))
        id_ = claim.cluster;
}

void ClusterIdentity::ask(Instant now, Effects& out) {
    if (id_ || now < next_round_) return;
    next_round_ = now + identity_round_interval;
    if (rounds_ == identity_rounds_max) {
        id_ = ClusterId{};
        return;
    }
    std::vector<const Member*> others;
    for (const Member& member : core_.gossip().members())
        if (member.unique_address() != core_.self()) others.push_back(&member);
    // Oldest first: the bootstrap node knows the identity if anybody does.
    std::ranges::stable_sort(others, {}, [](const Member* member) { return member->up_number(); });
    for (std::size_t i = 0; i < std::min(identity_sources_per_round, others.size()); ++i) {
        const Member& source = *others[(rounds_ * identity_sources_per_round + i) % others.size()];
        send(out, source.unique_address(), ClusterProbe{core_.self(), 0, claim()});
    }
    ++rounds_;
}

} // namespace muster
