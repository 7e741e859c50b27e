// SPDX-License-Identifier: Apache-2.0
#include "expectations.hpp"

#include "../promises.hpp"
#include "../worker_scenario.hpp"
#include "move_steps.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/cluster/sbr/settings.hpp>

namespace muster::sim {

using namespace std::chrono_literals;

bool is_failure(const Fault& fault) {
    using enum Fault::Kind;
    const bool is_outage = (fault.kind == Pause || fault.kind == Partition) && fault.others.empty();
    return fault.nodes.size() == 1 && (fault.kind == Crash || fault.kind == PowerOff || is_outage);
}

namespace {

bool has_one_failure_at_most(const Scenario& s) {
    std::size_t failures = 0;
    std::size_t absent = 0;
    for (const Fault& fault : s.faults) {
        if (is_failure(fault))
            ++failures;
        else if (fault.kind != Fault::Kind::Start && fault.kind != Fault::Kind::Leave)
            return false;
        if (fault.at < 4s) return false; // the cluster is still forming
        absent += fault.nodes.size();
    }
    return failures <= 1 && 2 * absent < s.nodes;
}

bool has_quick_hand_overs(const Scenario& s) {
    return s.shard_hooks <= 300ms && s.failing_begins_permille == 0 && s.entity_state_bytes <= 20'000 &&
           s.shards <= 16 && s.shard_proxies <= 1 && s.detection == "lan" &&
           s.distance != Scenario::Distance::HeavyTail;
}

/// The field that is wrong, and the advice.
std::optional<std::pair<const char*, const char*>> wrong_actor_setting(const Scenario& s,
                                                                       const Scenario::ActorSettings& a) {
    const auto is_within = [](Duration time, Duration low, Duration high) {
        return time >= low && time <= high;
    };
    if (s.shards == 0) return {{"actors", "it needs shards"}};
    if (s.failing_begins_permille != 0) return {{"failing_begins_permille", "remove it or actors"}};
    if (!is_within(a.turn_max, 0s, 3s)) return {{"actors.turn_max_ms", "use 0 to 3000"}};
    if (!is_within(a.turn_timeout, 1ms, 60s)) return {{"actors.turn_timeout_ms", "use 1 to 60000"}};
    if (a.idle_timeout != 0s && !is_within(a.idle_timeout, 4ms, 60s))
        return {{"actors.idle_timeout_ms", "use 0, or 4 to 60000"}};
    if (!is_within(a.store_delay_max, 0s, 200ms)) return {{"actors.store_delay_max_ms", "use 0 to 200"}};
    if (a.store_failed_permille > 500) return {{"actors.store_failed_permille", "use 0 to 500"}};
    if (a.save_interval != 0s && (!a.has_store || !is_within(a.save_interval, 1ms, 60s)))
        return {{"actors.save_interval_ms", "use 0, or 1 to 60000 with a store"}};
    return std::nullopt;
}

} // namespace

ShardExpectations ShardExpectations::of(const Scenario& scenario) {
    const Scenario s = voters_only(scenario);
    using enum Fault::Kind;
    const bool has_defaults = s.strategy == "keep-majority" && s.stable_after == SbrSettings{}.stable_after;
    const Duration pause_max = std::min<Duration>(2s, spared_by_early_verdicts(s));
    const auto is_graceful = [&](const Fault& fault) {
        return fault.kind == Start || fault.kind == Leave || fault.kind == RollingRestart ||
               fault.kind == Reset || (fault.kind == WorkerStall && fault.length <= tolerated_worker_stall) ||
               (has_defaults && fault.kind == Pause && fault.length <= pause_max);
    };
    const auto is_tolerated = [&](const Fault& fault) {
        return fault.nodes.size() == 1 && (fault.kind == Crash || fault.kind == PowerOff ||
                                           (fault.kind == Pause && fault.length <= pause_max));
    };
    return {.is_graceful = std::ranges::all_of(s.faults, is_graceful),
            .is_uninterrupted =
                has_defaults && s.nodes >= 3 && s.faults.size() == 1 && is_tolerated(s.faults.front()),
            .is_available = has_defaults && has_one_failure_at_most(s) && has_quick_hand_overs(s)};
}

result<void> validate_shards(const Scenario& s) {
    const auto wrong = [](std::string subject, std::string advice) {
        return Error{Errc::invalid_argument, std::move(subject), std::move(advice), {}};
    };
    if (s.shards > 64) return wrong("shards", "use 0 to 64");
    if (s.shards != 0 && s.data_centers != 1) return wrong("shards", "use one data center");
    if (s.shards != 0 && s.corrupts()) return wrong("shards", "remove the faults that corrupt bytes");
    if (s.shard_proxies >= s.nodes - s.non_voting) return wrong("shard_proxies", "leave at least one host");
    if (s.entity_state_bytes > 1'048'576) return wrong("entity_state_bytes", "use 0 to 1048576");
    if (s.shard_hooks < 0s || s.shard_hooks > 1s) return wrong("shard_hooks", "use 0 to 1000 milliseconds");
    if (s.balanced_shards && s.sticky_shards) return wrong("balanced_shards", "remove it or sticky_shards");
    if (s.failing_begins_permille > 500) return wrong("failing_begins_permille", "use 0 to 500");
    if (const auto setting = s.actors ? wrong_actor_setting(s, *s.actors) : std::nullopt)
        return wrong(setting->first, setting->second);
    for (std::size_t i = 0; i < s.faults.size(); ++i) {
        const Fault& fault = s.faults[i];
        if (!fault.step.empty() && (find_move_step(fault.step) == nullptr || !fault.after_hand_over))
            return wrong(fmt::format("faults[{}].step", i),
                         "use offer, accept, commit, arrival, resend, abort, survey, loan, relay, return or "
                         "census, with after_hand_over");
        if (fault.hits_actor && (fault.step.empty() || fault.nodes.size() != 1))
            return wrong(fmt::format("faults[{}].hits_actor", i), "it needs a step, and a fault of one node");
        if (!fault.after_hand_over) continue;
        const auto subject = fmt::format("faults[{}].after_hand_over", i);
        if (s.shards == 0) return wrong(subject, "it needs shards");
        if (s.actors && fault.step.empty()) return wrong(subject, "with actors it needs a step");
        if (fault.lead) return wrong(subject, "remove it or the lead");
        if (*fault.after_hand_over < 0s || *fault.after_hand_over > 60s)
            return wrong(subject, "use 0 to 60 seconds");
    }
    return {};
}

} // namespace muster::sim
