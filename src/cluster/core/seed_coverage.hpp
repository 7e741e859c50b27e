// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets a node that is not the first seed propose a bootstrap, if bootstrap-expect covers it and all its
/// seeds (protocol.md §5.3).
///
/// Its attempt needs the commits of all those seeds, and a node commits only to one of its own seeds. So it
/// proposes only while every seed sends it InitJoin, and no first seed proposes.
#include "bootstrap_quorum.hpp"
#include "core_state.hpp"
#include <map>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

class SeedCoverage {
public:
    SeedCoverage(const CoreState& core, const BootstrapQuorum& quorum) noexcept
        : core_(core), quorum_(quorum) {}

    /// `seed` must be a seed, which bounds the table. True while it is unknown whether it has the same seeds.
    bool on_init_join(const Address& seed, Instant now);
    void on_info(const Address& node, bool has_same_seeds);
    void on_first_seed_request(Instant now) noexcept { first_seed_heard_ = now; }
    /// `seeds`: the nodes at the listed addresses, which may include this one.
    void update(std::span<const Address> seeds, Instant now);

    bool may_propose() const noexcept { return may_propose_; }
    bool have_all_committed(Instant now) const;

private:
    struct Asker {
        Instant asked_at;
        std::optional<bool> has_same_seeds;
    };

    const CoreState& core_;
    const BootstrapQuorum& quorum_;
    std::map<Address, Asker> askers_;
    std::optional<Instant> first_seed_heard_;
    std::vector<Address> required_;
    std::optional<Instant> covered_since_;
    bool may_propose_ = false;
};

} // namespace muster
