// SPDX-License-Identifier: Apache-2.0
#include "decision_log.hpp"

#include "base/milliseconds.hpp"
#include "base/sorted_vector.hpp"
#include <algorithm>
#include <utility>

namespace muster {

LogFields DecisionLog::about_decision(LogFields fields) const {
    fields.push_back({"decision_id", std::to_string(number_)});
    return fields;
}

void DecisionLog::report_unreachable(const StableView& view, std::chrono::milliseconds earliest,
                                     Effects& out) {
    const std::size_t count = view.model().unreachable().size();
    LogFields fields{{"unreachable", std::to_string(count)},
                     {"responsible", view.is_responsible() ? "true" : "false"},
                     {"strategy", view.strategy().describe()}};
    if (count == 0) {
        out.emplace_back(
            effect::Log{LogLevel::Info, sbr_code::healed, {}, about_decision(std::move(fields))});
        ++number_; // what comes next has nothing to do with this
        return;
    }
    fields.push_back({"earliest_decision_in_ms", std::to_string(earliest.count())});
    out.emplace_back(
        effect::Log{LogLevel::Info, sbr_code::unreachable, {}, about_decision(std::move(fields))});
}

void DecisionLog::report_unstable(const StableView& view, Duration unrest, Duration limit,
                                  Effects& out) const {
    LogFields fields = about_decision({{"changes", std::to_string(view.changes().count)},
                                       {"since_first_change_ms", ms_text(unrest)},
                                       {"limit_ms", ms_text(limit)}});
    out.emplace_back(effect::Log{LogLevel::Warning, sbr_code::unstable, {}, std::move(fields)});
}

std::optional<SbrDecisionRecord> DecisionLog::on_quarantine(const StableView& view,
                                                            const UniqueAddress& remote, const Now& now,
                                                            Effects& out) const {
    const bool is_member = view.is_voter(remote);
    LogFields fields =
        about_decision({{"consequence", is_member ? "this node downs itself" : "ignored: not a member"}});
    out.emplace_back(
        effect::Log{LogLevel::Warning, sbr_code::quarantined, remote.to_string(), std::move(fields)});
    if (!is_member) return std::nullopt;

    DowningVerdict verdict;
    verdict.decision = DowningDecision::DownSelfQuarantinedByRemote;
    verdict.rule = "a member has permanently quarantined this node; restart this node (run_service does that "
                   "itself, unless an operator downed it)";
    SbrDecisionRecord record = make_record(view, verdict, SbrTrigger::QuarantinedByRemote, now);
    record.quarantined_by = remote;
    return record;
}

std::shared_ptr<const SbrDecisionRecord> DecisionLog::publish(SbrDecisionRecord decision, Effects& out) {
    if (decision.conflict) {
        LogFields fields = about_decision(
            {{"decision", std::string(to_string(decision.verdict.decision))},
             {"consequence",
              "conflicting decisions about indirectly connected members: all members are downed"}});
        out.emplace_back(effect::Log{LogLevel::Warning, sbr_code::conflict, {}, std::move(fields)});
    }
    if (decision.down.empty()) return nullptr;

    decision.number = number_;
    auto record = std::make_shared<const SbrDecisionRecord>(std::move(decision));
    out.emplace_back(effect::Record{record});
    out.emplace_back(effect::Count{sbr_code::decisions});
    out.emplace_back(effect::Log{
        LogLevel::Warning, sbr_code::decision, {}, about_decision({{"record", record->to_line()}})});
    ++number_;
    return record;
}

SbrDecisionRecord make_record(const StableView& view, const DowningVerdict& verdict, SbrTrigger trigger,
                              const Now& now) {
    const SbrModel& model = view.model();
    SbrDecisionRecord record;
    record.when = now.wall;
    record.self = view.self();
    record.strategy = view.strategy().describe();
    record.trigger = trigger;
    record.responsible = view.is_responsible();
    record.dry_run = view.settings().dry_run;
    record.verdict = verdict;
    for (const Member& member : model.all_members()) {
        const UniqueAddress& node = member.unique_address();
        record.members.push_back({node, member.status(), member.up_number(), model.is_unreachable(node),
                                  sorted_contains(model.seen_by(), node)});
    }
    const auto rows = model.reachability().records();
    record.rows.assign(rows.begin(), rows.end());
    record.indirectly_connected = model.indirectly_connected();

    NodesToDown chosen = nodes_to_down(view.strategy(), model, verdict);
    record.additional = std::move(chosen.additional);
    record.conflict = chosen.conflict;
    record.down = with_self_last(std::move(chosen.nodes), view.self());

    record.since_last_change = now.monotonic - view.stable_since();
    record.changes = view.changes().count;
    record.since_first_change = record.changes > 0 ? now.monotonic - view.changes().first : Duration{0};
    return record;
}

std::vector<UniqueAddress> with_self_last(std::vector<UniqueAddress> nodes, const UniqueAddress& self) {
    const auto found = std::find(nodes.begin(), nodes.end(), self);
    if (found != nodes.end()) std::rotate(found, found + 1, nodes.end());
    return nodes;
}

SbrAction action_of(const SbrDecisionRecord& record) {
    switch (record.verdict.decision) {
    case DowningDecision::DownAll: return sbr_action::DownAll{record.down};
    case DowningDecision::DownReachable:
    case DowningDecision::ReverseDownIndirectlyConnected:
    case DowningDecision::DownSelfQuarantinedByRemote: return sbr_action::DownSelf{record.down};
    default: break;
    }
    // The indirectly connected may include this node, which then reports its own end.
    if (std::ranges::count(record.down, record.self) != 0) return sbr_action::DownSelf{record.down};
    return sbr_action::DownUnreachable{record.down};
}

std::string who_decides(bool is_this_node) { return is_this_node ? "the resolver" : "the leader's resolver"; }

std::chrono::seconds seconds_until_stable(const StableView& view, Instant now) {
    return std::chrono::ceil<std::chrono::seconds>(-view.overdue(now));
}

std::string dry_run_note(const StableView& view) {
    return view.settings().dry_run ? " (dry run: it downs nobody)" : "";
}

std::string describe_stable_wait(const std::string& who, std::chrono::seconds left, const std::string& note) {
    if (left.count() <= 0)
        return who + " is due to decide, once the reachable members have confirmed the failure" + note;
    return who + " decides in " + std::to_string(left.count()) + " s, unless a change restarts stable-after" +
           note;
}

} // namespace muster
