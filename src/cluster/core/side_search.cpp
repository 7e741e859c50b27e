// SPDX-License-Identifier: Apache-2.0
#include "side_search.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include "side_probe.hpp"
#include <algorithm>
#include <string>

namespace muster {
namespace {

/// How many ticks a round survives while no unanimous vote is due. Each change of the gossip withdraws the
/// vote until the members have converged, and a stream of joins must not restart the wait.
constexpr unsigned search_ticks_unwanted_max = 10;
/// After a longer stall of this node, a node that was in no side may have joined one.
constexpr Duration search_stall_max = std::chrono::seconds{1};
/// How many ticks a round waits for a further address of a host name. The transport dials those addresses one
/// after the other, and does not say which is the last.
constexpr unsigned search_ticks_per_name = 2;

} // namespace

// --- rounds

void SideSearch::follow(const LeaderMandate& mandate, Effects& out) {
    is_wanted_ = !mandate.unanimous.empty();
    if (!is_wanted_) return;

    const bool is_new = !round_ || round_->electorate != mandate.electorate->id;
    Round& round = is_new ? round_.emplace(Round{mandate.electorate->id}) : *round_;
    round.ticks_unwanted = 0;
    if (is_new) round.lacks_lookup = has_discovery_;
    round.follows_operator = has_operator_downed(*mandate.electorate);

    round.remaining.clear();
    for (const UniqueAddress& node : mandate.unanimous) {
        sorted_insert(round.remaining, node.address());
        round.targets.erase(node.address());
    }
    for (const Address& seed : seeds_.addresses) add_target(round, seed);
    if (!is_new || round.targets.empty()) return;
    log(out, LogLevel::Info, "cluster.split.searching", {},
        {{"nodes", std::to_string(round.targets.size())}});
    probe_targets(round, out);
}

void SideSearch::add_target(Round& round, const Address& node) const {
    // A member of another data center, or one that does not vote, is in no side of this one.
    const auto is_outside = [this](const Member& member) {
        return !member.is_voting() || !core_.membership()->is_own_dc(member);
    };
    if (!sorted_contains(round.remaining, node) && !round.targets.contains(node) &&
        std::ranges::none_of(core_.gossip().find_all(node), is_outside))
        round.targets.emplace(node, Target{core_.random()() | 1U});
}

void SideSearch::include(const Address& node, Effects& out) {
    if (!round_ || round_->targets.contains(node)) return;
    if (round_->targets.size() >= 2 * seeds_.addresses.size() + named_max)
        return count(out, "cluster.split.claims_unverified");
    add_target(*round_, node);
}

void SideSearch::on_discovered(Effects& out) {
    has_discovery_ = true;
    if (!round_ || !awaits_lookup()) return;
    round_->lacks_lookup = false;
    for (const Address& seed : seeds_.addresses) add_target(*round_, seed);
    probe_targets(*round_, out);
}

void SideSearch::tick(Instant now, Effects& out) {
    if (!round_) return;
    Round& round = *round_;
    if (!is_wanted_ && ++round.ticks_unwanted > search_ticks_unwanted_max) return round_.reset();
    if (round.ticks == ticks_max) return;

    const bool has_stalled = now - std::exchange(round.ticked_at, now).value_or(now) > search_stall_max;
    if (has_stalled && !may_go_on(round))
        for (auto& [address, target] : round.targets)
            if (target.finding == Finding::Harmless) target = Target{core_.random()() | 1U};
    ++round.ticks;
    for (auto& [address, target] : round.targets)
        if (target.finding == Finding::Silent &&
            round.ticks - target.resolved_at.value_or(round.ticks) >= search_ticks_per_name)
            target.finding = Finding::Harmless;
    probe_targets(round, out);
}

void SideSearch::probe_targets(Round& round, Effects& out) const {
    auto next = round.probed_last ? round.targets.upper_bound(*round.probed_last) : round.targets.begin();
    std::size_t sent = 0;
    for (std::size_t i = 0; i < round.targets.size() && sent < probes_max; ++i, ++next) {
        if (next == round.targets.end()) next = round.targets.begin();
        if (next->second.finding == Finding::Harmless) continue;
        send(out, next->first, side_probe(core_, identity_, next->second.nonce));
        round.probed_last = next->first;
        ++sent;
    }
}

// --- an operator's Downs

/// The gossip does not say who has downed a member. But a restart leaves a Terminated record, a verdict takes
/// the member's vote, and the news that a member has downed itself comes while that member is reachable.
void SideSearch::on_published(const Gossip& before, std::span<const ClusterEvent> events) {
    for (const ClusterEvent& event : events) {
        if (const auto* const removed = std::get_if<MemberRemoved>(&event)) {
            sorted_erase(downed_by_command_, removed->member.unique_address());
            sorted_erase(downed_in_absence_, removed->member.unique_address());
        }
        const auto* const downed = std::get_if<MemberDowned>(&event);
        if (downed == nullptr) continue;
        const UniqueAddress& node = downed->member.unique_address();
        if (!before.reachability().is_reachable(node) &&
            core_.gossip().reachability().status(node) == ReachabilityStatus::Unreachable)
            sorted_insert(downed_in_absence_, node);
    }
}

void SideSearch::on_down_command(const Address& node) {
    for (const Member& member : core_.gossip().find_all(node))
        sorted_insert(downed_by_command_, member.unique_address());
}

bool SideSearch::has_operator_downed(const SbrElectorate& electorate) const {
    const auto votes = [&](const UniqueAddress& node) { return electorate.has(node, ElectorStatus::Voting); };
    const auto has_restarted = [this](const UniqueAddress& node) {
        return core_.gossip().reachability().status(node) == ReachabilityStatus::Terminated;
    };
    // A member that downs itself behind a cut also becomes Down while unreachable. So `downed_in_absence_` is
    // no evidence of an operator if an elector has restarted.
    return std::ranges::any_of(downed_by_command_, votes) ||
           (std::ranges::any_of(downed_in_absence_, votes) &&
            std::ranges::none_of(electorate.nodes_with(ElectorStatus::Voting), has_restarted));
}

// --- replies

bool SideSearch::on_info(const ClusterInfo& m, const OwnSide& own, Effects& out) {
    if (!round_) return false;
    const auto target = round_->targets.find(m.from.address());
    if (target == round_->targets.end() || target->second.nonce != m.nonce) return false;

    if (const SideReport* const report = side_report_in(m))
        on_report(m.from, *report, own, out);
    else
        target->second.finding = core_.gossip().has_member(m.from) ? Finding::Undecided : Finding::Suspect;
    if (!m.claim.is_member || m.claim.cluster != own.cluster) target->second.finding = Finding::Harmless;
    return true;
}

void SideSearch::on_report(const UniqueAddress& from, const SideReport& report, const OwnSide& own,
                           Effects& out) {
    if (!round_) return;
    Round& round = *round_;
    include(from.address(), out);
    const auto target = round.targets.find(from.address());
    if (target == round.targets.end()) return;

    target->second.node = from;
    target->second.finding = judge(from, report, own);
    if (target->second.finding != Finding::Harmless && report.leader) include(report.leader->address(), out);
}

SideSearch::Finding SideSearch::judge(const UniqueAddress& from, const SideReport& report,
                                      const OwnSide& own) const {
    SideReport ours = own.at_best();
    ours.serves = false;
    if (!are_comparable_sides(ours, report)) return Finding::Harmless;

    // Joiners that are left without an Up voter have nothing to keep, even against a side that does not
    // serve.
    const bool is_newer = report.receiver == SideReport::Receiver::Removed ||
                          ((report.serves || ours.answering == 0) && report.electorate > ours.electorate);
    if (!report.is_up_voter || !is_newer) return Finding::Undecided;
    // The other side may be about to yield by the count of §5.7, and both sides must not stop.
    if (ours.counts_rival || report.counts_rival) return Finding::Suspect;
    if (has_downed(from) || !is_side_ahead(report, ours)) return Finding::Suspect;
    return report.receiver == SideReport::Receiver::Member ? Finding::Inviting : Finding::Ahead;
}

bool SideSearch::has_downed(const UniqueAddress& node) const {
    const Member* const member = core_.gossip().find(node);
    return member != nullptr ? member->status() == MemberStatus::Down : core_.gossip().is_tombstoned(node);
}

void SideSearch::on_quarantined_by(const UniqueAddress& node) {
    if (!round_) return;
    const auto target = round_->targets.find(node.address());
    if (target != round_->targets.end() && target->second.finding == Finding::Silent)
        target->second.finding = Finding::Suspect;
}

void SideSearch::on_other_address(const Address& dialled, const Address& advertised, Effects& out) {
    if (!round_) return;
    const auto name = round_->targets.find(dialled);
    if (name == round_->targets.end()) return;
    Round& round = *round_;
    const std::size_t known = round.targets.size();
    include(advertised, out);
    if (round.targets.size() > known || !name->second.resolved_at) name->second.resolved_at = round.ticks;
}

// --- the outcome

bool SideSearch::may_go_on(const Round& round) const {
    if (round.follows_operator) return true;
    if (awaits_lookup()) return false;
    return std::ranges::all_of(round.targets, [&](const auto& item) {
        const Finding finding = item.second.finding;
        return round.ticks == ticks_max ? finding != Finding::Inviting && finding != Finding::Ahead
                                        : finding == Finding::Harmless;
    });
}

bool SideSearch::is_clear() const { return is_wanted_ && round_ && may_go_on(*round_); }

bool SideSearch::take_clearance() {
    return round_ && is_clear() && !std::exchange(round_->has_reported_clearance, true);
}

std::vector<Address> SideSearch::awaited() const {
    std::vector<Address> nodes;
    if (!is_wanted_ || !round_ || may_go_on(*round_)) return nodes;
    for (const auto& [address, target] : round_->targets)
        if (target.finding != Finding::Harmless) nodes.push_back(address);
    return nodes;
}

std::optional<UniqueAddress> SideSearch::superseded_by() const {
    if (!is_wanted_ || !round_ || round_->follows_operator) return std::nullopt;
    for (const auto& [address, target] : round_->targets)
        if (target.finding == Finding::Ahead ||
            (target.finding == Finding::Inviting && round_->ticks == ticks_max))
            return target.node;
    return std::nullopt;
}

std::optional<Address> SideSearch::take_suspect() {
    if (!round_ || round_->has_reported_suspect || !may_go_on(*round_)) return std::nullopt;
    for (const auto& [address, target] : round_->targets) {
        if (target.finding < Finding::Suspect) continue;
        round_->has_reported_suspect = true;
        return address;
    }
    return std::nullopt;
}

} // namespace muster
