// SPDX-License-Identifier: Apache-2.0
#include "expectations.hpp"

#include "../worker_scenario.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/cluster/sbr/settings.hpp>

namespace muster::sim {

using namespace std::chrono_literals;

ShardExpectations ShardExpectations::of(const Scenario& s) {
    using enum Fault::Kind;
    const bool has_defaults = s.strategy == "keep-majority" && s.stable_after == SbrSettings{}.stable_after;
    const auto is_graceful = [has_defaults](const Fault& fault) {
        return fault.kind == Start || fault.kind == Leave || fault.kind == RollingRestart ||
               fault.kind == Reset || (fault.kind == WorkerStall && fault.length <= tolerated_worker_stall) ||
               (has_defaults && fault.kind == Pause && fault.length <= 2s);
    };
    const auto is_tolerated = [](const Fault& fault) {
        return fault.nodes.size() == 1 &&
               (fault.kind == Crash || fault.kind == PowerOff || (fault.kind == Pause && fault.length <= 2s));
    };
    return {.is_graceful = std::ranges::all_of(s.faults, is_graceful),
            .is_uninterrupted =
                has_defaults && s.nodes >= 3 && s.faults.size() == 1 && is_tolerated(s.faults.front())};
}

result<void> validate_shards(const Scenario& s) {
    const auto wrong = [](std::string subject, std::string advice) {
        return Error{Errc::invalid_argument, std::move(subject), std::move(advice), {}};
    };
    if (s.shards > 64) return wrong("shards", "use 0 to 64");
    if (s.shards != 0 && s.data_centers != 1) return wrong("shards", "use one data center");
    if (s.shards != 0 && s.corrupts()) return wrong("shards", "remove the faults that corrupt bytes");
    if (s.shard_proxies >= s.nodes) return wrong("shard_proxies", "leave at least one host");
    if (s.entity_state_bytes > 1'048'576) return wrong("entity_state_bytes", "use 0 to 1048576");
    if (s.shard_hooks < 0s || s.shard_hooks > 1s) return wrong("shard_hooks", "use 0 to 1000 milliseconds");
    for (std::size_t i = 0; i < s.faults.size(); ++i) {
        const Fault& fault = s.faults[i];
        if (!fault.after_hand_over) continue;
        const auto subject = fmt::format("faults[{}].after_hand_over", i);
        if (s.shards == 0) return wrong(subject, "it needs shards");
        if (fault.lead) return wrong(subject, "remove it or the lead");
        if (*fault.after_hand_over < 0s || *fault.after_hand_over > 60s)
            return wrong(subject, "use 0 to 60 seconds");
    }
    return {};
}

} // namespace muster::sim
