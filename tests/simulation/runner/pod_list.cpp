// SPDX-License-Identifier: Apache-2.0
#include "pod_list.hpp"

namespace muster::sim {
namespace {

constexpr Duration pod_deleted_after = std::chrono::seconds(1);
constexpr Duration lost_machine_deleted_after = std::chrono::seconds(30);

} // namespace

void PodList::remove(std::size_t machine, bool has_lost_power) {
    const Duration lingers = has_lost_power ? lost_machine_deleted_after : pod_deleted_after;
    removals_[machine] = {world_[machine].lives, world_.now() + lingers, !has_lost_power};
}

bool PodList::is_gone(std::size_t machine) const {
    return removal_of(machine) != nullptr && !world_[machine].running();
}

bool PodList::is_listed(std::size_t machine) const {
    if (world_[machine].lives == 0) return false;
    return !is_gone(machine) || world_.now() < removal_of(machine)->listed_until;
}

std::vector<DiscoveredNode> PodList::listing() const {
    std::vector<DiscoveredNode> nodes;
    for (std::size_t machine = 0; machine < world_.size(); ++machine) {
        if (!is_listed(machine)) continue;
        const Address& address = world_[machine].address;
        const Removal* const removal = removal_of(machine);
        const bool is_terminating =
            evicted_.contains(machine) || (removal != nullptr && removal->is_terminating);
        nodes.push_back({*address.host, *address.port, is_terminating});
    }
    return nodes;
}

const PodList::Removal* PodList::removal_of(std::size_t machine) const {
    const auto found = removals_.find(machine);
    return found != removals_.end() && found->second.life == world_[machine].lives ? &found->second : nullptr;
}

} // namespace muster::sim
