// SPDX-License-Identifier: Apache-2.0
#include "failure_reports.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include "gossip_sender.hpp"
#include "peer_links.hpp"
#include <algorithm>
#include <muster/ensure.hpp>
#include <utility>

namespace muster {
namespace {

using std::chrono::milliseconds;

/// Between tries: the refusals come back some time after them.
constexpr Duration tries_apart = milliseconds{22};
constexpr unsigned tries_max = 3;
/// All who have no connection try at once, and the address of the dead one answers each.
constexpr Duration jitter_per_member = std::chrono::microseconds{200};

} // namespace

// --- what becomes known

bool FailureReports::may_be_gone(const UniqueAddress& node) const {
    const Member* m = core_.gossip().find(node);
    return m != nullptr && m->is_voting() && node != core_.self() && core_.membership()->is_own_dc(*m) &&
           !remove_unreachable.contains(m->status());
}

FailureReports::Subject* FailureReports::subject(const UniqueAddress& node, Effects* out) {
    if (const auto known = subjects_.find(node); known != subjects_.end()) return &known->second;
    if (!may_be_gone(node)) return nullptr;
    if (subjects_.size() >= subjects_max) {
        if (out != nullptr) count(*out, "cluster.failover.too_many");
        return nullptr;
    }
    return &subjects_[node];
}

void FailureReports::on_link(const UniqueAddress& peer, LinkEvent event, const Now& now) {
    if (!is_on_ || !core_.is_initialized()) return;
    if (event == LinkEvent::ProcessEnded && may_be_gone(peer)) sorted_insert(ended_, peer);
    // Whoever answers at an address may have taken another one's place there.
    is_work_left_ = is_work_left_ || !subjects_.empty();
    const bool may_be_evidence = event == LinkEvent::ReconnectRefused ||
                                 event == LinkEvent::OtherIncarnation || event == LinkEvent::ProcessEnded;
    if (!subjects_.contains(peer) && !(may_be_evidence && finding(peer, {}) != Finding::Nothing)) return;
    Subject* s = subject(peer, nullptr);
    if (s == nullptr) return;
    is_work_left_ = true;
    if (event == LinkEvent::ReconnectRefused && !evidence_.does_doubt_hold()) {
        if (!s->first_refusal) s->first_refusal = now.monotonic;
        s->refused_twice = s->refused_twice || now.monotonic - *s->first_refusal >= refusals_apart;
        if (s->refused_twice) s->has_answered = false;
    }
    const bool is_open = event == LinkEvent::Established || event == LinkEvent::Accepted;
    if (is_open || event == LinkEvent::Answered) {
        s->has_answered = !is_open; // an open connection says so itself, as long as it stands
        s->refused_twice = false;
        s->first_refusal.reset();
    }
}

void FailureReports::on_report(const FailureReport& m, Effects& out) {
    const bool counts =
        is_on_ && core_.is_initialized() && may_tell(core_, m.from, m.to) && m.subject != m.from;
    Subject* s = counts ? subject(m.subject, &out) : nullptr;
    if (s == nullptr) return count(out, "cluster.failover.reports.ignored");
    if (m.finding == Finding::Ended) sorted_insert(ended_, m.subject);
    s->reports.insert_or_assign(m.from, m.finding);
    is_work_left_ = true;
}

void FailureReports::on_removed(const UniqueAddress& node) {
    subjects_.erase(node);
    for (auto& [subject, s] : subjects_) s.reports.erase(node);
    sorted_erase(ended_, node);
    sorted_erase(announced_, node);
}

bool FailureReports::has_ended(const UniqueAddress& node) const noexcept {
    return sorted_contains(ended_, node);
}

/// What this node knows by itself.
Finding FailureReports::finding(const UniqueAddress& node, const Subject& s) const {
    const PeerLink* link = links_.find(node);
    if (link != nullptr && link->has_ended) return Finding::Ended;
    if ((link != nullptr && link->open > 0) || s.has_answered) return Finding::Connected;
    if (evidence_.does_doubt_hold()) return Finding::Nothing;
    const bool broke = link != nullptr && link->was_open && !link->said_goodbye && link->refused_twice;
    const bool is_replaced = link != nullptr && link->replaced;
    return broke || is_replaced || s.refused_twice ? Finding::Refused : Finding::Nothing;
}

// --- what is done with it

void FailureReports::look(const Now& now, Effects& out) {
    if (!is_on_ || !core_.is_initialized()) return;
    end_trust();
    const bool in_doubt = evidence_.does_doubt_hold();
    const Hash128 version = core_.gossip().version_id();
    if (version == looked_at_ && in_doubt == was_in_doubt_ && !is_work_left_) return;
    looked_at_ = version;
    was_in_doubt_ = in_doubt;
    is_work_left_ = false;
    if (subjects_.empty() && core_.gossip().reachability().is_all_reachable()) return;
    add_accused(now, out);
    for (auto at = subjects_.begin(); at != subjects_.end();) {
        auto& [node, s] = *at;
        const Finding found = finding(node, s);
        tell(node, s, found, out);
        const auto accuses = [](const auto& report) { return report.second >= Finding::Refused; };
        if (!may_be_gone(node) ||
            (!s.accused && found < Finding::Refused && std::ranges::none_of(s.reports, accuses))) {
            at = subjects_.erase(at);
            continue;
        }
        if (s.accused && found == Finding::Nothing && !in_doubt) try_connecting(node, s, now, out);
        ++at;
    }
    if (core_.membership()->is_leader(core_.self())) {
        tell_everybody_of_ends(out);
        hand_over(now, out);
    }
    set_timer_of_next(now, out);
}

/// When all members hold this very state, or the leader's process has ended.
void FailureReports::end_trust() {
    if (!trusted_) return;
    const Gossip& gossip = core_.gossip();
    const auto knows = [&](const Member& m) {
        return m.status() == MemberStatus::Down || !m.is_voting() || !core_.membership()->is_own_dc(m) ||
               gossip.seen_by(m.unique_address());
    };
    if (has_ended(*trusted_) ||
        (core_.membership()->convergence() && std::ranges::all_of(gossip.members(), knows)))
        trusted_.reset();
}

void FailureReports::add_accused(const Now& now, Effects& out) {
    const std::vector<UniqueAddress> accused = core_.membership()->dc_reach().all_unreachable_or_terminated();
    for (auto& [node, s] : subjects_)
        if (!sorted_contains(accused, node)) s.accused.reset();
    for (const UniqueAddress& node : accused) {
        Subject* s = subject(node, &out);
        if (s == nullptr || s->accused) continue;
        s->accused = now.monotonic;
        const Duration most = jitter_per_member * static_cast<std::int64_t>(core_.gossip().members().size());
        const auto later = core_.random()() % static_cast<std::uint64_t>(most.count() + 1);
        s->next_try = now.monotonic + Duration(static_cast<std::int64_t>(later));
        s->tries = 0;
    }
}

/// Without a connection that broke nothing tells this node whether the member is there.
void FailureReports::try_connecting(const UniqueAddress& node, Subject& s, const Now& now,
                                    Effects& out) const {
    if (s.tries >= tries_max || now.monotonic < s.next_try) return;
    ++s.tries;
    s.next_try = now.monotonic + tries_apart;
    out.emplace_back(effect::Probe{node});
}

void FailureReports::tell(const UniqueAddress& node, Subject& s, Finding found, Effects& out) {
    // Nobody asks about a member that all can reach.
    if (!s.accused && found == Finding::Connected && s.told == Finding::Nothing) return;
    const auto leader = core_.membership()->leader();
    if (!leader || leader == node || leader == core_.self()) return;
    const bool is_news = found != s.told || (found != Finding::Nothing && s.told_to != leader);
    if (!is_news) return;
    if (found == Finding::Refused) {
        if (!may_trust(*leader)) return;
        trusted_ = leader;
    }
    s.told = found;
    s.told_to = leader;
    count(out, "cluster.failover.reports");
    send(out, *leader, FailureReport{core_.self(), *leader, node, found});
}

/// Everybody may then take over its work at once (§15.7).
void FailureReports::tell_everybody_of_ends(Effects& out) {
    for (const UniqueAddress& node : ended_) {
        if (!sorted_insert(announced_, node)) continue;
        for (const Member& m : core_.gossip().members()) {
            const UniqueAddress& to = m.unique_address();
            if (to == core_.self() || to == node || !core_.gossip().reachability().is_reachable(to)) continue;
            send(out, to, FailureReport{core_.self(), to, node, Finding::Ended});
        }
    }
}

/// Who has a connection is asked first: its word is as far away as the row was.
bool FailureReports::is_settled(const Subject& s, const Now& now) const {
    return s.accused && now.monotonic - *s.accused >= core_.settings().eager.interval_min;
}

void FailureReports::hand_over(const Now& now, Effects& out) {
    effect::Evidence evidence;
    for (const auto& [node, s] : subjects_) {
        const Finding own = finding(node, s);
        const bool ended = has_ended(node);
        if (!ended && (own != Finding::Refused || !is_settled(s, now) || !may_trust(core_.self()))) continue;
        if (!ended) trusted_ = core_.self();
        FailureEvidence e{node, {}, {}, ended};
        const auto add = [&](const UniqueAddress& who, Finding found) {
            if (found >= Finding::Refused) e.refused.push_back(who);
            if (found == Finding::Connected) e.connected.push_back(who);
        };
        for (const auto& [who, found] : s.reports) add(who, found);
        add(core_.self(), own);
        std::ranges::sort(e.refused);
        std::ranges::sort(e.connected);
        evidence.against.push_back(std::move(e));
    }
    if (!evidence.against.empty()) out.emplace_back(std::move(evidence));
}

void FailureReports::set_timer_of_next(const Now& now, Effects& out) const {
    std::optional<Instant> next;
    const auto consider = [&](Instant at) {
        if (at > now.monotonic && (!next || at < *next)) next = at;
    };
    for (const auto& [node, s] : subjects_) {
        if (!s.accused) continue;
        consider(*s.accused + Duration(core_.settings().eager.interval_min));
        if (s.tries < tries_max && finding(node, s) == Finding::Nothing) consider(s.next_try);
    }
    if (next) set_timer(out, CoreTimer::Failover, 0, *next - now.monotonic);
}

void FailureReports::check() const {
    MUSTER_ENSURE(is_on_ || (subjects_.empty() && ended_.empty()),
                  "failure reports are kept only with fast-failover");
    MUSTER_ENSURE(subjects_.size() <= subjects_max, "fast failover tracks at most subjects_max members");
    for (const auto& [node, s] : subjects_)
        for (const auto& [who, found] : s.reports)
            MUSTER_ENSURE(core_.gossip().has_member(who), "only members report");
}

} // namespace muster
