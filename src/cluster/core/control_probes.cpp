// SPDX-License-Identifier: Apache-2.0
#include "control_probes.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/state/voters.hpp"
#include "emit.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {

bool ControlProbes::on_link(const UniqueAddress& peer, LinkEvent event) {
    if (event != LinkEvent::Answered || !round_ || !sorted_erase(round_->unanswered, peer)) return false;
    round_->has_reply = true;
    return round_->unanswered.empty();
}

bool ControlProbes::may_lack_connection(const UniqueAddress& node) const {
    if (!heartbeats_.is_watched(node) || heartbeats_.mutual().was_heard(node)) return false;
    const PeerLink* const link = links_.find(node);
    return link == nullptr || (!link->stopping && !link->replaced && !link->has_ended);
}

std::vector<UniqueAddress> ControlProbes::suspects(Instant now) const {
    std::vector<UniqueAddress> nodes = heartbeats_.unavailable(now);
    std::erase_if(nodes, [this](const UniqueAddress& node) {
        return !may_lack_connection(node) ||
               !core_.gossip().reachability().is_reachable(core_.self(), node) ||
               core_.membership()->is_unreachable_for_enough(node);
    });
    return nodes;
}

std::vector<UniqueAddress> ControlProbes::controls(Instant now) const {
    const Duration heard_within = Duration{core_.settings().failure_detector.heartbeat_interval} * 3 / 2;
    std::vector<UniqueAddress> nodes;
    std::size_t lost = 0;
    for (const PeerHealth& peer : heartbeats_.peers(now)) {
        const Member* const member = core_.gossip().find(peer.node);
        if (peer.cross_dc || member == nullptr || !member->is_voting() ||
            member->status() != MemberStatus::Up)
            continue;
        if (may_lack_connection(peer.node)) continue;
        if (!peer.available)
            ++lost;
        else if (peer.since_last && *peer.since_last <= heard_within)
            sorted_insert(nodes, peer.node);
    }
    // The small side of a partition gets no records from a suspect's monitors, so it must write its own.
    if (lost > nodes.size()) nodes.clear();
    return nodes;
}

void ControlProbes::look(std::span<const UniqueAddress> disputed, const Now& now, Effects& out) {
    if (core_.link_cost() == LinkCost::None) return;

    withheld_ = suspects(now.monotonic);
    std::erase_if(accusable_,
                  [this](const UniqueAddress& node) { return !sorted_contains(withheld_, node); });
    const auto heard = withheld_.empty() ? std::vector<UniqueAddress>{} : controls(now.monotonic);
    if (heard.empty()) {
        withheld_.clear();
        round_.reset();
        report({}, out);
        return;
    }

    if (round_) {
        std::erase_if(round_->unanswered, [&](const auto& node) { return !sorted_contains(heard, node); });
        const bool has_passed =
            round_->unanswered.empty() && round_->has_reply && now.monotonic >= recovers_at_;
        const auto needs_one_reply = [&](const UniqueAddress& node) {
            const Member* const member = core_.gossip().find(node);
            return std::ranges::binary_search(disputed, node) || (member != nullptr && is_joiner(*member));
        };
        for (const UniqueAddress& node : round_->suspects)
            if (has_passed || (round_->has_reply && needs_one_reply(node))) sorted_insert(accusable_, node);
        // A late node lets each round run out, which limits its dials.
        if (now.monotonic >= round_->ends || (has_passed && health_.level() == 0)) {
            if (!round_->unanswered.empty())
                recovers_at_ = now.monotonic + core_.settings().failure_detector.detection_max();
            report(std::move(round_->unanswered), out);
            round_.reset();
        }
    }
    std::erase_if(withheld_, [this](const UniqueAddress& node) { return sorted_contains(accusable_, node); });
    if (!round_ && !withheld_.empty()) begin_round(heard, now, out);
    withhold_surplus(now.monotonic);
}

/// An outage may spare all controls of one node, which must not accuse half the cluster then. Two records are
/// enough to blame this node, if the fault is its own.
void ControlProbes::withhold_surplus(Instant now) {
    constexpr std::ptrdiff_t records_max = 2;
    const auto is_unheard = [this](const UniqueAddress& node) { return may_lack_connection(node); };
    if (!std::ranges::all_of(heartbeats_.unavailable(now), is_unheard)) return;

    const auto is_up = [this](const UniqueAddress& node) {
        const Member* const member = core_.gossip().find(node);
        return member != nullptr && member->is_voting() && member->status() == MemberStatus::Up;
    };
    if (!is_up(core_.self())) return;
    auto records =
        std::ranges::count_if(core_.gossip().reachability().all_unreachable_from(core_.self()), is_up);
    for (const UniqueAddress& node : accusable_)
        if (is_up(node) && ++records > records_max) sorted_insert(withheld_, node);
}

void ControlProbes::begin_round(const std::vector<UniqueAddress>& controls, const Now& now, Effects& out) {
    round_ = Round{
        .ends = now.monotonic + 2 * health_.probe_timeout(), .suspects = withheld_, .unanswered = controls};
    // The transport replaces a connection that stays silent beside an answered probe. It also closes idle
    // ones, which could not be opened again during an outage.
    for (const UniqueAddress& node : is_outage() ? links_.linked() : controls)
        if (core_.gossip().has_member(node)) heartbeats_.ping(node, now, out);
    for (const UniqueAddress& node : controls) out.emplace_back(effect::Probe{node});
    count(out, "cluster.dials.control_probes", controls.size());
}

void ControlProbes::report(std::vector<UniqueAddress> failed, Effects& out) {
    if (failed.empty() && is_outage()) log(out, LogLevel::Info, "cluster.dials.cleared");
    if (!failed.empty()) count(out, "cluster.dials.failing");
    if (!failed.empty() && !is_outage())
        log(out, LogLevel::Warning, "cluster.dials.failing", failed.front().to_string(),
            {{"members", std::to_string(failed.size())},
             {"advice", "heartbeats arrive from these members, but new connections to them fail, so a failed "
                        "dial marks no member unreachable; check DNS, firewall rules, the connection "
                        "tracking table and the limit of open files"}});
    heartbeats_.set_undialable(std::move(failed));
}

} // namespace muster
