// SPDX-License-Identifier: Apache-2.0
#include "paxos.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <iterator>

namespace muster {

bool Acceptor::prepare(const Ballot& ballot) noexcept {
    if (ballot < promised) return false;
    promised = ballot;
    return true;
}

bool Acceptor::accept(const Ballot& ballot, std::span<const UniqueAddress> nodes,
                      std::shared_ptr<const SbrDecree> proposed) {
    if (!prepare(ballot)) return false;
    accepted = ballot;
    value.assign(nodes.begin(), nodes.end());
    decree = std::move(proposed);
    return true;
}

std::vector<UniqueAddress> not_yet_downed(const SbrModel& model, std::span<const UniqueAddress> value) {
    std::vector<UniqueAddress> nodes;
    std::ranges::copy_if(value, std::back_inserter(nodes), [&](const UniqueAddress& node) {
        const Member* const member = model.find(node);
        return member != nullptr && member->status() != MemberStatus::Down &&
               member->status() != MemberStatus::Exiting;
    });
    return nodes;
}

std::vector<UniqueAddress> value_to_propose(const SbrModel& model, std::span<const UniqueAddress> found,
                                            std::span<const UniqueAddress> wanted) {
    if (!not_yet_downed(model, found).empty()) return {found.begin(), found.end()};
    std::vector<UniqueAddress> value(wanted.begin(), wanted.end());
    // `found` may name a joiner that this node does not know yet.
    if (found.size() <= repeated_members_max) value.insert(value.end(), found.begin(), found.end());
    for (const Member& member : model.all_members())
        if (member.status() == MemberStatus::Down) value.push_back(member.unique_address());
    for (const Member& member : model.removed_members()) value.push_back(member.unique_address());
    return sorted_unique(std::move(value));
}

} // namespace muster
