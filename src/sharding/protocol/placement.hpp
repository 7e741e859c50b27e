// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Placement: owner_of() for all shards, computed anew only where a change of the hosts can matter.
#include "messages.hpp"
#include <muster/cluster/state/member.hpp>
#include <muster/hash.hpp>

namespace muster::sharding {

/// The same in every release.
inline std::size_t shard_of_key(std::string_view key, std::size_t count) noexcept {
    return Hasher{"muster.shard"}.add(key).finish().low % count;
}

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
