// SPDX-License-Identifier: Apache-2.0
#include "side_census.hpp"

#include "emit.hpp"
#include "side_probe.hpp"
#include <algorithm>
#include <utility>

namespace muster {

void SideCensus::probe_voters(const OwnSide& own, Instant now, Effects& out) {
    std::map<UniqueAddress, Voter> earlier = std::exchange(voters_, {});
    for (const Member* const member : own.present_voters()) {
        const UniqueAddress& node = member->unique_address();
        if (node == core_.self()) continue;

        Voter& voter = voters_.emplace(node, earlier[node]).first->second;
        if (voter.nonce == 0) {
            voter.nonce = core_.random()() | 1U;
            voter.asked_at = now;
        }
        send(out, node, side_probe(core_, identity_, voter.nonce));
    }
}

bool SideCensus::on_info(const ClusterInfo& m) {
    const auto found = voters_.find(m.from);
    if (found == voters_.end() || m.nonce == 0 || found->second.nonce != m.nonce) return false;

    const SideReport* const report = side_report_in(m);
    const bool follows = report != nullptr && report->leader == core_.self() && !report->counts_rival;
    Voter& voter = found->second;
    voter.nonce = 0;
    voter.follows_until = follows ? voter.asked_at + reply_counts_for : Instant::min();
    voter.yields = m.claim.yields;
    return true;
}

std::optional<OwnSide::Count> SideCensus::result(const OwnSide& own, Instant now) const {
    OwnSide::Count counted{.expires = now + reply_counts_for};
    for (const Member* const member : own.present_voters()) {
        if (member->status() == MemberStatus::Up) ++counted.answering;
        if (member->unique_address() == core_.self()) continue;

        const auto voter = voters_.find(member->unique_address());
        if (voter == voters_.end() || voter->second.follows_until <= now) return std::nullopt;
        counted.expires = std::min(counted.expires, voter->second.follows_until);
    }
    return counted;
}

bool SideCensus::may_yield() const {
    return core_.settings().yield_to_older_cluster &&
           std::ranges::all_of(voters_, [](const auto& item) { return item.second.yields; });
}

} // namespace muster
