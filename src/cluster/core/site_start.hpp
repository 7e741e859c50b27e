// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SiteStart says what the first decree of a data center waits for (protocol.md §15.12).
///
/// Nodes that join through another data center begin an electorate of their own. That data center may have
/// missed some earlier members of theirs, which still run behind a cut. So the first decree is a bootstrap,
/// and needs all machines.
#include "core_state.hpp"
#include "seed_list.hpp"
#include <map>
#include <muster/cluster/core/bootstrap.hpp>
#include <optional>
#include <vector>

namespace muster {

class SiteStart {
public:
    /// Both must live as long as this.
    SiteStart(const CoreState& core, const SeedList& seeds) noexcept : core_(core), seeds_(seeds) {}

    void on_bootstrapped() noexcept { is_founder_ = true; }
    void on_other_address(const Address& dialled, const Address& advertised);
    /// For a member whose electorate has had no decree. Nothing if that decree need not wait.
    std::optional<JoinWait> wait() const;

private:
    /// The seeds at which no member runs.
    std::vector<BootstrapHold> missing_seeds() const;

    const CoreState& core_;
    const SeedList& seeds_;
    std::map<Address, Address> advertised_; ///< by the node that last replied under a seed's name
    bool is_founder_ = false;
};

} // namespace muster
