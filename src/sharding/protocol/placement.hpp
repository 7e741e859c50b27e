// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Placement: owner_of() for all shards, computed anew only where a change of the hosts can matter.
#include "messages.hpp"
#include <muster/cluster/state/member.hpp>

namespace muster::sharding {

class Placement {
public:
    Placement(const std::string& group, std::uint32_t count);

    /// `hosts` is not empty.
    void update(std::vector<Member> hosts);
    NodeId owner(Shard shard) const noexcept { return id_of(owners_[shard]->unique_address()); }

private:
    std::string key_front_;
    std::vector<Member> hosts_; ///< sorted
    std::vector<std::optional<Member>> owners_;
};

} // namespace muster::sharding
