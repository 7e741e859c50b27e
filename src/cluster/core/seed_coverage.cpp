// SPDX-License-Identifier: Apache-2.0
#include "seed_coverage.hpp"

#include <algorithm>

namespace muster {
namespace {

/// A first seed sends its request within this time, and then needs no competitor.
constexpr Duration first_seed_head_start = std::chrono::seconds{1};

} // namespace

bool SeedCoverage::on_init_join(const Address& seed, Instant now) {
    Asker& asker = askers_[seed];
    asker.asked_at = now;
    return !asker.has_same_seeds.has_value();
}

void SeedCoverage::on_info(const Address& node, bool has_same_seeds) {
    if (const auto asker = askers_.find(node); asker != askers_.end())
        asker->second.has_same_seeds = has_same_seeds;
}

void SeedCoverage::update(std::span<const Address> seeds, Instant now) {
    required_.clear();
    bool is_listed = false;
    bool is_listed_by_others = false;
    std::size_t silent = 0;
    for (const Address& seed : seeds) {
        const auto asker = askers_.find(seed);
        if (seed == core_.self().address()) {
            is_listed = true;
        } else if (asker == askers_.end() || !quorum_.is_fresh(asker->second.asked_at, now)) {
            ++silent;
        } else {
            required_.push_back(seed);
            is_listed_by_others = is_listed_by_others || asker->second.has_same_seeds.value_or(false);
        }
    }

    // If a node with the same list finds this one in it, one entry is this node. Its own host may resolve
    // that name to an address on which it does not listen, such as 127.0.1.1.
    const std::size_t own_names = !is_listed && is_listed_by_others ? 1 : 0;
    const bool has_first_seed = first_seed_heard_ && quorum_.is_fresh(*first_seed_heard_, now);
    const bool is_covered = silent <= own_names && !required_.empty() &&
                            required_.size() < core_.settings().bootstrap_expect.value_or(0) &&
                            !has_first_seed;
    covered_since_ = is_covered ? std::optional{covered_since_.value_or(now)} : std::nullopt;
    may_propose_ = covered_since_ && now - *covered_since_ >= first_seed_head_start;
}

bool SeedCoverage::have_all_committed(Instant now) const {
    return std::ranges::all_of(required_,
                               [&](const Address& seed) { return quorum_.is_supported_by(seed, now); });
}

} // namespace muster
