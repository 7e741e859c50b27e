// SPDX-License-Identifier: Apache-2.0
#include "activity.hpp"

#include "base/utf8.hpp"
#include "entities/shards/group/group_impl.hpp"
#include "entities/shards/group/message_subject.hpp"
#include "mailbox/backlog_monitor.hpp"
#include "operator_text.hpp"
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <cmath>

namespace muster::sharding {
namespace {

using SketchedKeys = std::map<std::size_t, KeySketch::Entry>;

/// The sum of a type's loops.
struct TypeActivity : TypeMeter::Reading {
    TypeActivity(const ShardGroup::Impl& group, Instant now)
        : Reading(group.meter().read(now)), name(to_utf8(group.options().name)),
          entities(group.status().entities), misfit(group.misfit()) {
        const auto merge = [](SketchedKeys& keys, const KeySketch& sketch) {
            for (const KeySketch::Entry& entry : sketch.entries)
                if (const auto [known, is_new] = keys.try_emplace(entry.hash, entry); !is_new)
                    known->second.add(entry.message, entry.times);
        };
        for (LoopActivity* const loop : loops) {
            const std::scoped_lock lock{loop->mutex};
            turn_us.add(loop->turn_us);
            wait_us.add(loop->wait_us);
            for (const LoopActivity::Period& period : loop->recent.at(now)) {
                recent.add(period.all);
                merge(by_turns, period.by_turns);
                merge(by_time, period.by_time);
            }
        }
        for (const auto& [subject, retry] : retries) sends += retry.sends;
    }
    std::uint64_t sum(LoopCount LoopActivity::*count) const {
        std::uint64_t total = 0;
        for (const LoopActivity* const loop : loops) total += (loop->*count).value();
        return total;
    }

    std::string name;
    std::uint64_t entities;
    std::optional<Error> misfit;
    std::uint64_t sends = sum(&LoopActivity::sends);
    Distribution turn_us;
    Distribution wait_us;
    TurnTimes recent;
    SketchedKeys by_turns;
    SketchedKeys by_time;
};

/// Calls `report.add()` for each type, and once for each store.
template <class Report>
Report gather_activity(const NodeInternals& node) {
    Report report;
    const Instant now = time_of(node);
    std::set<std::shared_ptr<store::StoreMeter>> stores;
    std::set<std::string> names;
    for (const auto& group : GroupRegistry::groups(node)) {
        TypeActivity type{*group, now};
        report.add(type, now);
        if (!type.store || !stores.insert(type.store).second) continue;
        const std::string name = to_utf8(type.store->name);
        report.add(names.insert(name).second ? name : name + " for " + type.name, *type.store);
    }
    return report;
}

struct ActivityMetrics {
    using Kind = MetricValue::Kind;

    auto adder(std::string_view label, const std::string& owner) {
        return [this, label, &owner](std::string_view name, Kind kind, decltype(LabelledMetric::value) value,
                                     std::string_view help) {
            all.push_back({label, owner, name, kind, help, value});
        };
    }
    void add(const TypeActivity& type, Instant /*now*/) {
        const auto put = adder("type", type.name);
        const auto total = [&type](TypeMeter::Mishap mishap) { return type.mishaps[mishap].total; };
        put("entities", Kind::Gauge, type.entities, "entities in memory");
        put("failed_asks", Kind::Counter, total(TypeMeter::FailedAsk), "failed asks of this node");
        if (type.loops.empty()) return;
        put("turns", Kind::Counter, type.sum(&LoopActivity::turns), "turns that have ended");
        put("slow_turns", Kind::Counter, type.sum(&LoopActivity::slow_turns), "turns of slow keys");
        put("turn_seconds", Kind::Histogram, type.turn_us, "duration of turns");
        put("wait_seconds", Kind::Histogram, type.wait_us, "time for which messages waited for their turn");
        put("failures", Kind::Counter, total(TypeMeter::FailedTurn), "failed turns, starts and saves");
        put("refusals", Kind::Counter, total(TypeMeter::Refusal), "messages refused because of overload");
        put("waiting_letters", Kind::Gauge, type.sum(&LoopActivity::letters), "messages that wait at keys");
        put("late_reminders", Kind::Counter, total(TypeMeter::LateReminder), "reminders over 5 s late");
        put("failing_reminders", Kind::Gauge, type.retries.size(), "reminders and sends to be tried again");
        put("pending_sends", Kind::Gauge, type.sends, "committed sends that are not handled yet");
    }
    void add(const std::string& name, store::StoreMeter& meter) {
        const auto put = adder("store", name);
        const auto store = meter.read();
        put("commit_seconds", Kind::Histogram, store.commit_us, "duration of transactions");
        put("batch_calls", Kind::Histogram, store.batch_calls, "calls per transaction");
        put("waiting_calls", Kind::Gauge, meter.waiting_calls.load(), "calls that have not completed");
        put("failures", Kind::Counter, store.failures, "failed transactions and connection attempts");
        put("connected", Kind::Gauge, store.is_connected ? 1U : 0U, "0 while the database is unavailable");
    }

    std::vector<LabelledMetric> all;
};

struct ActivityTables {
    static constexpr double store_weight = 1e9; ///< above the milliseconds of any slow key

    /// A sketch has only the front of a long key.
    static std::string sketched_key(std::string_view key) {
        return key.size() > key_bytes_shown ? key_as_arguments(utf8_front(key, key_bytes_shown)) + "..."
                                            : key_as_arguments(key);
    }
    static double ms(Duration time) { return std::round(static_cast<double>(time.count()) / 1e3) / 1e3; }
    static double rate(std::uint64_t count, Duration span) {
        return static_cast<double>(count) * 1e3 / ms(span);
    }

    void put(std::string_view table, boost::json::object row) {
        all.emplace(table, boost::json::array{}).first->value().as_array().push_back(std::move(row));
    }
    /// Causes weigh more than their symptoms.
    void put_problem(double weight, std::string_view cause, const std::string& name, std::string_view text) {
        constexpr std::size_t text_bytes_max = 4096; // room for a key of 1024 bytes, percent-encoded
        put("problems", {{"cause", cause},
                         {"weight", weight},
                         {"name", name},
                         {"text", to_utf8(text.substr(0, text_bytes_max))}});
    }
    void put_keys(std::string_view table, const std::string& type, const SketchedKeys& keys, Duration span) {
        const bool is_by_time = table == "slowest";
        std::multimap<double, const KeySketch::Entry*> ranked;
        for (const auto& [hash, key] : keys)
            ranked.emplace(is_by_time ? -ms(std::max(key.times.total, key.times.longest))
                                      : -rate(key.times.turns, span),
                           &key);
        for (std::size_t shown = 0; const auto& [rank, key] : ranked) {
            if (++shown > keys_shown_max) break;
            const TurnTimes& times = key->times;
            put(table, {{"name", type},
                        {"key", sketched_key(key->key)},
                        {"message", to_utf8(key->message)},
                        {"turnRate", rate(times.turns, span)},
                        {"totalMs", ms(std::max(times.total, times.longest))},
                        {"turnMsMax", ms(times.longest)},
                        {"waitMsMax", ms(times.longest_wait)}});
            if (is_by_time && times.is_slow)
                put_problem(-rank, "Slow key", type,
                            fmt::format("key {}, {}: turns take up to {:.0f} ms, and wait up to {:.0f} ms",
                                        sketched_key(key->key), key->message, ms(times.longest),
                                        ms(times.longest_wait)));
        }
    }
    void put_notice(const std::string& type, const TypeMeter::Notice& notice, Instant now) {
        const auto ago = (now - notice.noted_at) / std::chrono::seconds{1};
        const auto size = static_cast<double>(notice.size);
        switch (notice.finding) {
        case TypeMeter::Finding::OversizedState: // the largest first, and all after a failing send
            return put_problem(size / 1e9, "Oversized state", type,
                               fmt::format("key {}: its state had {:.0f} KiB, {} s ago; split it",
                                           key_as_arguments(notice.subject), size / 1024, ago));
        case TypeMeter::Finding::StrandedRows:
            if (!stranded_types.insert(notice.subject).second) return; // any type may have found them
            return put_problem(1, "Stranded messages", to_utf8(notice.subject),
                               fmt::format("{} s ago no member hosted this type, and its reminders or sends "
                                           "were {} s overdue",
                                           ago, notice.size));
        case TypeMeter::Finding::RewoundStore:
            return put_problem(
                2 * store_weight, "Rewound store", type,
                fmt::format("key {}: the database has lost acknowledged commits; noticed {} s ago",
                            key_as_arguments(notice.subject), ago));
        }
    }
    void add(TypeActivity& type, Instant now) {
        const Duration span = recent_span(now);
        for (const TypeMeter::Notice& notice : type.notices) put_notice(type.name, notice, now);
        if (type.misfit)
            put_problem(store_weight,
                        *type.misfit == Errc::not_found ? "New data center" : "Incompatible release",
                        type.name, type.misfit->advice);
        put_keys("busiest", type.name, type.by_turns, span);
        put_keys("slowest", type.name, type.by_time, span);
        for (std::size_t shown = 0; const auto& [subject, retry] : type.retries)
            if (++shown <= keys_shown_max)
                put_problem(1, subject.second.starts_with("send ") ? "Failing send" : "Failing reminder",
                            type.name,
                            fmt::format("key {}, {}: {}", key_as_arguments(subject.first), subject.second,
                                        retry.error));
        const auto mishaps = [&](TypeMeter::Mishap mishap, std::string_view cause) {
            const std::uint64_t count = type.mishaps[mishap].recent_count(now);
            if (count > 0) put_problem(0, cause, type.name, type.mishaps[mishap].example);
            return rate(count, span);
        };
        mishaps(TypeMeter::LateReminder, "Late reminders");
        put("types", {{"name", type.name},
                      {"entities", type.entities},
                      {"turnRate", rate(type.recent.turns, span)},
                      {"turnMsMax", ms(type.recent.longest)},
                      {"waitMsMax", ms(type.recent.longest_wait)},
                      {"waitingLetters", type.sum(&LoopActivity::letters)},
                      {"pendingSends", type.sends},
                      {"failureRate", mishaps(TypeMeter::FailedTurn, "Failing turns")},
                      {"refusalRate", mishaps(TypeMeter::Refusal, "Overload")},
                      {"failedAskRate", mishaps(TypeMeter::FailedAsk, "Failing asks")}});
    }
    void add(const std::string& name, store::StoreMeter& meter) {
        const auto store = meter.read();
        if (!store.is_connected || !store.recent.error.empty())
            put_problem(store_weight, store.is_connected ? "Failing store" : "Store unavailable", name,
                        store.recent.error);
        if (std::max(store.recent.in_slow_commits, store.running_for) >= std::chrono::seconds{1})
            put_problem(store_weight, "Slow store", name,
                        fmt::format("commits take up to {:.0f} ms", ms(store.recent.longest)));
        put("stores", {{"name", name},
                       {"hosts", 1},
                       {"connected", store.is_connected ? 1 : 0},
                       {"commitRate", rate(store.recent.commits, store.span)},
                       {"commitMsMax", ms(store.recent.longest)},
                       {"batchMax", store.recent.batch_max},
                       {"waitingCalls", meter.waiting_calls.load()}});
    }

    boost::json::object all;
    std::set<std::string> stranded_types;
};

} // namespace

std::string activity_json(const NodeInternals& node) {
    auto tables = gather_activity<ActivityTables>(node);
    const NodeInternals::Messenger messenger = node.messenger();
    const boost::json::value backlogs =
        boost::json::parse(messenger.backlogs().problems_json(messenger.failed_asks()));
    for (const boost::json::value& problem : backlogs.at("problems").as_array())
        tables.put("problems", problem.as_object());
    return boost::json::serialize(tables.all);
}

std::vector<LabelledMetric> activity_metrics(const NodeInternals& node) {
    return gather_activity<ActivityMetrics>(node).all;
}

} // namespace muster::sharding
