// SPDX-License-Identifier: Apache-2.0
#include "site_start.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <string>

namespace muster {
namespace {

bool is_present_at_start(const Member& member) noexcept {
    return !remove_unreachable.contains(member.status());
}

} // namespace

void SiteStart::on_other_address(const Address& dialled, const Address& advertised) {
    const auto is_seed = [this](const Address& node) {
        return std::ranges::count(seeds_.addresses, node) != 0;
    };
    std::erase_if(advertised_, [&](const auto& item) { return !is_seed(item.first); });
    if (is_seed(dialled)) advertised_.insert_or_assign(dialled, advertised);
}

std::vector<BootstrapHold> SiteStart::missing_seeds() const {
    std::vector<BootstrapHold> missing;
    for (const Address& seed : sorted_unique(seeds_.addresses)) {
        const auto name = advertised_.find(seed);
        const Address& node = name != advertised_.end() ? name->second : seed;
        if (std::ranges::none_of(core_.gossip().find_all(node), is_present_at_start))
            missing.push_back({node, "it is no member", {}, false, true});
    }
    return missing;
}

std::optional<JoinWait> SiteStart::wait() const {
    if (is_founder_ || !core_.is_initialized()) return std::nullopt;
    std::size_t voters = 0;
    for (const Member& member : core_.gossip().members()) {
        if (!member.is_voting() || !is_present_at_start(member)) continue;
        // That member has the electorate, or keeps none.
        if (member.up_number() != Member::never_up && core_.membership()->is_own_dc(member))
            return std::nullopt;
        ++voters;
    }

    const ClusterSettings& settings = core_.settings();
    JoinWait wait{
        JoinWaitCause::TooFewNodes,
        {},
        "start the missing nodes; if they are off and stay off, run `muster bootstrap` on this node",
        missing_seeds(),
        true};
    if (!settings.bootstrap) {
        wait.reason = "this node has no-bootstrap";
        wait.advice = "if no member of this data center runs elsewhere, run `muster bootstrap` on this node";
    } else if (settings.bootstrap_expect_all) {
        if (wait.nodes.empty()) return std::nullopt;
        const std::size_t listed = sorted_unique(seeds_.addresses).size();
        wait.reason = std::to_string(listed - wait.nodes.size()) + " of " + std::to_string(listed) +
                      " listed nodes are here";
    } else {
        const std::size_t expected = settings.bootstrap_expect.value_or(0);
        if (voters >= expected) return std::nullopt;
        wait.reason = std::to_string(voters) + " of " + std::to_string(expected) + " voters are here";
    }
    return wait;
}

} // namespace muster
