// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The seeds of this node and the deployment that they name (protocol.md §5.2, §5.7).
#include "base/sorted_vector.hpp"
#include <muster/address.hpp>
#include <muster/hash.hpp>
#include <utility>
#include <vector>

namespace muster {

/// Members read the list anew for each round of contacts, and a seed process for each attempt to join. A
/// discovery source can therefore assign a new list at any time, with a deployment digest of its own.
struct SeedList {
    std::vector<Address> addresses;
    Hash128 deployment;

    /// Order and duplicates do not change the deployment.
    static SeedList configured(std::vector<Address> seeds) {
        Hasher digest("muster.deployment");
        for (const Address& seed : sorted_unique(seeds)) digest.add(seed.to_string());
        return {std::move(seeds), digest.finish()};
    }
};

} // namespace muster
