// SPDX-License-Identifier: Apache-2.0
#include "data_center_reunion.hpp"

#include "cluster/protocol/random.hpp"
#include "data_center_outage.hpp"
#include "emit.hpp"
#include <algorithm>

namespace muster {
namespace {

constexpr Duration reunion_interval = std::chrono::seconds{1};
constexpr Duration verification_lasts = std::chrono::seconds{5};

/// Whether `other` has an old member of `data_center` of which `native`, the gossip of that data center, has
/// never heard. The data center has then been rebuilt beside the group that holds `native`.
bool shows_second_group(const Gossip& other, const Gossip& native, std::string_view data_center) {
    return std::ranges::any_of(other.members(), [&](const Member& member) {
        const UniqueAddress& node = member.unique_address();
        return member.data_center() == data_center && is_old_member(member) &&
               !remove_unreachable.contains(member.status()) && !native.has_member(node) &&
               !native.is_tombstoned(node);
    });
}

} // namespace

std::vector<std::string> DataCenterReunion::lost_data_centers() const {
    std::vector<std::string> names;
    for (DataCenterOutage& outage : data_center_outages(*core_.membership()))
        if (outage.data_center != core_.membership()->self_data_center)
            names.push_back(std::move(outage.data_center));
    return names;
}

std::optional<Address> DataCenterReunion::next_probe(Instant now) {
    if (now < next_probe_) return std::nullopt;
    next_probe_ = now + reunion_interval;

    const std::vector<std::string> lost = lost_data_centers();
    std::vector<const Member*> candidates;
    for (const Member& member : core_.gossip().members())
        if (member.is_voting() && std::ranges::count(lost, member.data_center()) != 0)
            candidates.push_back(&member);
    if (candidates.empty()) return std::nullopt;
    return candidates[uniform_below(core_.random(), candidates.size())]->address();
}

void DataCenterReunion::on_verified(const UniqueAddress& node, Instant now) {
    std::erase_if(peers_, [now](const auto& peer) { return now - peer.second >= verification_lasts; });
    const Member* const member = core_.gossip().find(node);
    if (member != nullptr && core_.membership()->is_own_dc(*member)) return;
    if (peers_.size() < peers_max || peers_.contains(node)) peers_[node] = now;
}

void DataCenterReunion::tick(Instant now, Effects& out) {
    if (peers_.empty() || now < next_gossip_ || core_.membership()->is_all_own_dc()) return;

    const std::vector<std::string> lost = lost_data_centers();
    std::vector<UniqueAddress> unreached;
    for (const auto& [node, verified_at] : peers_) {
        if (now - verified_at >= verification_lasts || core_.gossip().is_tombstoned(node)) continue;
        const Member* const member = core_.gossip().find(node);
        if (member == nullptr || std::ranges::count(lost, member->data_center()) != 0)
            unreached.push_back(node);
    }
    if (unreached.empty()) return;

    next_gossip_ = now + reunion_interval;
    const UniqueAddress& target = unreached[uniform_below(core_.random(), unreached.size())];
    send(out, target, GossipEnvelope{core_.self(), target, core_.membership()->gossip});
}

bool DataCenterReunion::accepts(const UniqueAddress& from, const Gossip& remote, Instant now) const {
    const auto peer = peers_.find(from);
    if (peer == peers_.end() || now - peer->second >= verification_lasts) return false;

    const Gossip& own = core_.gossip();
    if (own.has_member(from) && remote.has_member(core_.self())) return false;
    if (own.is_tombstoned(from) || remote.is_tombstoned(core_.self())) return false;
    const Member* const sender = remote.find(from);
    if (sender == nullptr || core_.membership()->is_own_dc(*sender)) return false;
    if (shows_second_group(own, remote, sender->data_center()) ||
        shows_second_group(remote, own, core_.membership()->self_data_center))
        return false;
    // A newer gossip replaces the own one, so it must list this node.
    return remote.has_member(core_.self()) ||
           remote.version().compare(own.version()) == VectorRelation::Concurrent;
}

} // namespace muster
