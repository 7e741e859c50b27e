// SPDX-License-Identifier: Apache-2.0
/// How a shard group feeds its LinkWithdrawal, and what it does when that changes.
#include "group_impl.hpp"
#include "node/own_stalls.hpp"
#include <algorithm>

namespace muster {

void ShardGroup::Impl::watch_links(const ClusterDaemonHandle& node) {
    if (is_host()) own_stalls_ = detail::OwnStalls::of(node);
}

void ShardGroup::Impl::review_links(const MembershipState& state, Instant now) {
    recent_faults_.on_stall(own_stalls_->latest(now));
    recent_faults_.on_state(state, now);
    link_withdrawal_.on_accusers(sharding::accusers_across_links(state, recent_faults_, now), now);
}

/// Returns when it is due again.
Instant ShardGroup::Impl::tend_withdrawal(Instant now) {
    if (is_finished_) return Instant::max();
    if (now < link_withdrawal_.next_due()) return link_withdrawal_.next_due();

    std::vector<UniqueAddress> hosts = core_->hosts();
    std::erase(hosts, membership_->self);
    // Without a host that it reaches, its shards would move only after the link has healed.
    const auto is_cut_off = [this](const UniqueAddress& host) {
        return std::ranges::binary_search(link_withdrawal_.accusers(), host);
    };
    const bool has_taker = !std::ranges::all_of(hosts, is_cut_off);

    const bool was_withdrawn = link_withdrawal_.is_withdrawn();
    link_withdrawal_.check(has_taker, own_stalls_->latest(now), now);
    if (link_withdrawal_.is_withdrawn() != was_withdrawn) {
        log_withdrawal();
        set_withdrawn(is_withdrawn_);
    }
    return link_withdrawal_.next_due();
}

void ShardGroup::Impl::log_withdrawal() const {
    if (!link_withdrawal_.is_withdrawn()) {
        if (!is_withdrawn_) node_.log(LogLevel::Info, "sharding.host.returned", {{"name", options_.name}});
        return;
    }
    std::string peers;
    for (const UniqueAddress& peer : link_withdrawal_.peers())
        peers += (peers.empty() ? "" : ",") + peer.address().host_port();
    node_.log(LogLevel::Warning, "sharding.host.link_broken",
              {{"name", options_.name},
               {"host", membership_->self.address().host_port()},
               {"peers", std::move(peers)},
               {"advice", "this host withdraws and hands its shards over, because these members cannot reach "
                          "it; check the network between them and this host"}});
}

} // namespace muster
