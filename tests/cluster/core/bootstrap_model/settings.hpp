// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bootstrap settings that the model's machines have.
#include "model.hpp"

namespace muster::testing::bootstrap_model {

inline ClusterSettings expecting_all() {
    ClusterSettings settings;
    settings.bootstrap_expect_all = true;
    return settings;
}

inline ClusterSettings expecting(std::size_t count, const std::vector<std::size_t>& seeds = {}) {
    ClusterSettings settings;
    settings.bootstrap_expect = count;
    settings.seed_nodes = Model::addresses_of(seeds);
    return settings;
}

inline ClusterSettings only_joining(const std::vector<std::size_t>& seeds = {}) {
    ClusterSettings settings = expecting(0, seeds);
    settings.bootstrap = false;
    return settings;
}

inline ClusterSettings not_voting() {
    ClusterSettings settings = expecting_all();
    settings.voting = false;
    return settings;
}

} // namespace muster::testing::bootstrap_model
