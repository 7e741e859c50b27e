// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The seeds of this node and the deployment that they name (protocol.md §5.2, §5.7).
#include "base/sorted_vector.hpp"
#include <muster/address.hpp>
#include <muster/hash.hpp>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

/// Members read the list anew for each round of contacts, so discovery can replace it at any time (§5.8).
struct SeedList {
    std::vector<Address> addresses;
    Hash128 deployment;

    /// Order and duplicates do not change the deployment.
    static SeedList configured(std::vector<Address> seeds) {
        Hasher digest("muster.deployment");
        for (const Address& seed : sorted_unique(seeds)) digest.add(seed.to_string());
        return {std::move(seeds), digest.finish()};
    }
    /// Empty until the source answers. The addresses change, so the source's name is the deployment.
    static SeedList discovered(std::string_view source) {
        return {{}, Hasher("muster.discovery").add(source).finish()};
    }
};

} // namespace muster
