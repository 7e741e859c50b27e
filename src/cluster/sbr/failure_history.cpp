// SPDX-License-Identifier: Apache-2.0
#include "failure_history.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/protocol/electorate.hpp"
#include "credible_model.hpp"
#include "electorate.hpp"
#include <algorithm>
#include <iterator>
#include <utility>

namespace muster {
namespace {

/// A member that is heard again gets this long to reconnect, and its accusers to withdraw their records.
constexpr Duration return_time = std::chrono::seconds{3};

bool is_quorum_without(const DowningStrategy& strategy, const SbrModel& model, const Blame& downed,
                       std::span<const UniqueAddress> undecided) {
    std::vector<UniqueAddress> rest = model.downable();
    std::erase_if(rest, [&](const UniqueAddress& node) {
        return sorted_contains(downed.lost, node) || sorted_contains(downed.sick, node) ||
               sorted_contains(undecided, node);
    });
    return is_quorum(strategy, model, rest);
}

} // namespace

void DowningGrounds::inform(SbrModel& model) const {
    model.forget_informed();
    for (const UniqueAddress& node : heard) model.note_informed(node);
}

void FailureHistory::observe(const SbrModel& model, Duration stable_after, Instant now) {
    std::erase_if(absences_,
                  [&](const auto& item) { return !sorted_contains(model.unreachable(), item.first); });
    const std::vector<UniqueAddress> spared = accused_by_joiners_only(model);
    for (const UniqueAddress& node : model.unreachable()) {
        auto& credible_since = absences_.try_emplace(node, Absence{now}).first->second.credible_since;
        credible_since =
            sorted_contains(spared, node) ? std::nullopt : std::optional{credible_since.value_or(now)};
        if (sorted_contains(model.seen_by(), node)) on_heard(node, now);
    }
    std::erase_if(newcomers_,
                  [&](const auto& item) { return absences_.empty() || model.find(item.first) == nullptr; });
    // With an electorate the failures of others may never end, and rare pauses must not add up meanwhile.
    const Duration remembered = model.electorate() ? stable_after : Duration{WithdrawnSuspicions::remembered};
    observe_records(model.reachability(), remembered, now);
    if (ages_.size() > records_max || model.all_unreachable_down_or_exiting()) forget_withdrawn();
}

void FailureHistory::on_heard(const UniqueAddress& member, Instant now) {
    const auto found = absences_.find(member);
    if (found == absences_.end()) return;
    found->second.first_heard = found->second.first_heard.value_or(now);
    found->second.last_heard = now;
}

std::optional<Instant> FailureHistory::unreachable_since(const UniqueAddress& member) const {
    const auto found = absences_.find(member);
    return found == absences_.end() ? std::nullopt : found->second.credible_since;
}

void FailureHistory::on_up(const UniqueAddress& member, Instant now) {
    if (!absences_.empty()) newcomers_.try_emplace(member, now);
    promotions_.emplace_back(now, member);
    while (now - promotions_.front().first > 3 * new_for) promotions_.pop_front();
}

std::vector<UniqueAddress> FailureHistory::new_members(Instant now) const {
    if (absences_.empty()) return {};
    std::vector<UniqueAddress> nodes;
    for (const auto& [time, node] : promotions_) {
        const auto absence = absences_.find(node);
        const Instant answered_until = absence == absences_.end() ? now : absence->second.since;
        if (answered_until - time <= new_for) nodes.push_back(node);
    }
    return sorted_unique(std::move(nodes));
}

bool FailureHistory::is_first_witness(const SbrModel& model, Duration patience, Instant now) const {
    if (newcomers_.empty()) return false;
    const auto own = newcomers_.find(model.self());
    const Instant self_up_at = own == newcomers_.end() ? Instant::min() : own->second;
    for (const Member& member : model.all_members()) {
        const UniqueAddress& node = member.unique_address();
        if (!leader_status.contains(member.status()) || model.is_unreachable(node)) continue;
        if (node == model.self()) return true;
        const auto newcomer = newcomers_.find(node);
        const bool is_newer = newcomer != newcomers_.end() && newcomer->second > self_up_at;
        if (!is_newer || now - newcomer->second > patience) return false;
    }
    return false;
}

std::vector<Suspicion> FailureHistory::records_beyond(Duration pause, Instant now) const {
    std::vector<Suspicion> records = standing_;
    std::erase_if(records, [&](const Suspicion& record) {
        const Instant written = ages_.at(record).changed;
        const auto newcomer = newcomers_.find(record.subject);
        const bool is_short_lived = newcomer != newcomers_.end() && written - newcomer->second <= 2 * pause;
        return now - written < pause && !is_short_lived;
    });
    return records;
}

std::vector<UniqueAddress> FailureHistory::replaced_electors(const SbrModel& model, Duration window) const {
    if (newcomers_.empty() || !model.electorate()) return {};
    const SbrElectorate& electorate = *model.electorate();
    std::vector<Instant> without_vote_since;
    for (const auto& [node, absence] : absences_) {
        const Member* const member = model.find(node);
        if (member != nullptr && member->up_number() != Member::never_up && electorate.find(node) == nullptr)
            without_vote_since.push_back(absence.since);
    }

    std::vector<UniqueAddress> replaced;
    for (const auto& [node, absence] : absences_) {
        const ElectorateEntry* const elector = electorate.find(node);
        if (elector == nullptr || elector->status != ElectorStatus::Voting) continue;
        const Instant since = absence.since;
        const auto is_successor = [&](const auto& newcomer) {
            if (newcomer.second < since || newcomer.second > since + window) return false;
            const ElectorateEntry* const entry = electorate.find(newcomer.first);
            return entry != nullptr && entry->roles == elector->roles;
        };
        const auto is_near = [&](Instant other) { return std::chrono::abs(other - since) <= window; };
        if (std::ranges::count_if(newcomers_, is_successor) >
            std::ranges::count_if(without_vote_since, is_near))
            replaced.push_back(node);
    }
    return replaced;
}

void FailureHistory::observe_records(const Reachability& table, Duration remembered, Instant now) {
    if (table == table_) return;
    table_ = table;
    const std::vector<Suspicion> before = std::exchange(standing_, suspicions_of(table));
    std::vector<Suspicion> changed;
    std::ranges::set_symmetric_difference(before, standing_, std::back_inserter(changed));
    for (const Suspicion& record : changed) {
        RecordAge& age = ages_[record];
        if (sorted_contains(before, record)) {
            age.last_span = now - age.changed;
            age.earlier += age.last_span;
        } else if (now - age.changed > remembered) {
            age.earlier = {};
        }
        age.changed = now;
    }
}

void FailureHistory::forget_withdrawn() {
    std::erase_if(ages_, [this](const auto& item) { return !sorted_contains(standing_, item.first); });
    for (auto& [record, age] : ages_) age.earlier = {};
}

bool FailureHistory::is_lasting(const Suspicion& standing, const Times& times) const {
    const RecordAge& age = ages_.at(standing);
    return age.earlier + (times.now - age.changed) >= times.stable_after;
}

/// Links that no minority explains cost nobody. They heal one by one, and the last few must cost nobody
/// either.
bool FailureHistory::is_healing(const SbrModel& model, const Times& times) const {
    return model.electorate() && std::ranges::any_of(ages_, [&](const auto& item) {
               const auto& [record, age] = item;
               return age.last_span >= times.stable_after &&
                      times.now - age.changed < times.stable_after / 2 &&
                      !sorted_contains(standing_, record) && model.find(record.observer) != nullptr &&
                      model.find(record.subject) != nullptr;
           });
}

FailureHistory::Contact FailureHistory::contact_with(const Absence& absence,
                                                     std::optional<Instant> accused_again, bool is_informed,
                                                     const Times& times) {
    if (!absence.first_heard) return Contact::Silent;
    // It may have died since it was heard. Then new records are all that shows it, and its silence counts
    // from them.
    if (accused_again)
        return times.now - *accused_again < times.stable_after ? Contact::Uncertain : Contact::Silent;
    const bool is_recent = times.now - absence.last_heard < times.stable_after;
    // While the gossip does not change, a member that this node cannot poll has no way to be heard again.
    if (!is_recent && !is_informed) return Contact::Silent;
    const bool is_returning =
        *absence.first_heard - absence.since > std::min(return_time, times.stable_after / 2) &&
        times.now - *absence.first_heard < return_time;
    return is_returning ? Contact::Uncertain : Contact::Heard;
}

bool FailureHistory::is_lost(const Absence& absence, Testimony testimony, const Times& times) {
    const Duration absent = times.now - absence.since;
    if (absent >= times.stable_after) return testimony.is_lasting || times.has_polled_long;
    // It keeps failing, and has missed a poll. A single witness may be the one at fault.
    return testimony.is_lasting && testimony.witnesses >= 2 && absent > times.tick;
}

DowningGrounds FailureHistory::grounds(const SbrModel& model, const Times& times) const {
    const std::vector<UniqueAddress> downable = model.downable();
    const std::vector<UniqueAddress> informed = model.informed();
    std::map<UniqueAddress, std::optional<Instant>>
        accused_again; // by the first record since it was last heard
    for (const Suspicion& record : standing_) {
        const auto absence = absences_.find(record.subject);
        const Instant written = ages_.at(record).changed;
        if (absence == absences_.end() || written <= absence->second.last_heard) continue;
        std::optional<Instant>& first = accused_again[record.subject];
        first = std::min(first.value_or(written), written);
    }
    DowningGrounds grounds;
    std::vector<UniqueAddress> silent;
    for (const auto& [node, absence] : absences_) {
        const Contact contact =
            contact_with(absence, accused_again[node], sorted_contains(informed, node), times);
        if (contact == Contact::Silent || model.is_departed(node))
            silent.push_back(node);
        else if (sorted_contains(downable, node))
            (contact == Contact::Heard ? grounds.heard : grounds.undecided).push_back(node);
    }

    const auto takes_part = [&](const UniqueAddress& node) {
        const Member* const member = model.find(node);
        return member != nullptr && member->status() != MemberStatus::Down &&
               !sorted_contains(silent, node) && !sorted_contains(grounds.undecided, node);
    };
    std::map<UniqueAddress, Testimony> against;
    bool has_lasting_link = false;
    for (const Suspicion& record : standing_) {
        if (!takes_part(record.observer)) continue;
        const bool lasts = is_lasting(record, times);
        Testimony& testimony = against[record.subject];
        ++testimony.witnesses;
        testimony.is_lasting = testimony.is_lasting || lasts;
        if (!takes_part(record.subject) || !sorted_contains(downable, record.subject)) continue;
        // The records of one fault are written over some seconds. Blame needs them all, or it downs nodes of
        // both halves.
        if (lasts || times.now - ages_.at(record).changed >= times.stable_after / 4)
            grounds.broken_links.push_back(record);
        else
            grounds.has_new_links = true;
        has_lasting_link = has_lasting_link || lasts;
    }
    if (!grounds.broken_links.empty() && (!has_lasting_link || is_healing(model, times))) {
        grounds.broken_links.clear();
        grounds.has_new_links = true;
    }

    for (const UniqueAddress& node : silent) {
        if (!sorted_contains(downable, node)) continue;
        const bool may_go = model.is_departed(node) || is_lost(absences_.at(node), against[node], times);
        sorted_insert(may_go ? grounds.lost : grounds.undecided, node);
    }
    return grounds;
}

DowningVerdict verdict_sparing_quorum(const DowningStrategy& strategy, SbrModel model,
                                      const DowningGrounds& grounds, std::span<const Suspicion> withdrawn,
                                      std::span<const Suspicion> before) {
    if (grounds.lost.empty() && grounds.broken_links.empty()) return {};
    grounds.inform(model);

    // The other records need no explanation, but they show which end of a broken link is at fault.
    std::vector<Suspicion> explain = grounds.broken_links;
    std::vector<Suspicion> hints(withdrawn.begin(), withdrawn.end());
    for (const Suspicion& record : suspicions_of(model.reachability()))
        (sorted_contains(grounds.lost, record.subject) ? explain : hints).push_back(record);
    Blame downed = blame(model, grounds.lost, explain, hints, before, SbrJoiners::Neutral);
    if (!downed.leaves_majority || !is_quorum_without(strategy, model, downed, grounds.undecided))
        downed.sick.clear();
    if (!is_quorum_without(strategy, model, downed, grounds.undecided)) return {};

    DowningVerdict indirect = strategy.decide(model);
    indirect.decision = DowningDecision::DownIndirectlyConnected;
    DowningVerdict verdict = verdict_on(strategy, model, std::move(downed), std::move(indirect));
    if (verdict.decision != DowningDecision::DownUnreachable && !is_indirect(verdict.decision)) return {};
    verdict.rule = "reachability kept changing, so the members that have failed for stable-after are downed";
    return verdict;
}

} // namespace muster
