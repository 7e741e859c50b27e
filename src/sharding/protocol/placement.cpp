// SPDX-License-Identifier: Apache-2.0
#include "placement.hpp"

#include <algorithm>
#include <iterator>
#include <muster/cluster/state/questions.hpp>
#include <utility>

namespace muster::sharding {

Placement::Placement(const std::string& group, std::uint32_t count)
    : key_front_("/shards/" + group + '/'), owners_(count) {}

void Placement::update(std::vector<Member> hosts) {
    std::sort(hosts.begin(), hosts.end());
    // A remaining owner has beaten the other remaining hosts, so only newcomers can take its shard.
    std::vector<Member> rivals;
    std::set_difference(hosts.begin(), hosts.end(), hosts_.begin(), hosts_.end(), std::back_inserter(rivals));
    const bool has_newcomers = !rivals.empty();
    rivals.push_back(hosts.front()); // the place of the current owner
    for (std::size_t shard = 0; shard < owners_.size(); ++shard) {
        std::optional<Member>& owner = owners_[shard];
        const bool remains = owner && std::binary_search(hosts.begin(), hosts.end(), *owner);
        if (remains && !has_newcomers) continue;
        if (remains) rivals.back() = *owner;
        owner = *owner_of(key_front_ + std::to_string(shard), remains ? rivals : hosts);
    }
    hosts_ = std::move(hosts);
}

} // namespace muster::sharding
