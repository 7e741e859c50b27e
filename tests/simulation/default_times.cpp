// SPDX-License-Identifier: Apache-2.0
#include "default_times.hpp"

#include "node/common/restart_policy.hpp"
#include "promises.hpp"
#include <algorithm>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/sim/random.hpp>
#include <utility>

namespace muster::sim {
namespace {

/// With it, the seeds of tests/mutants that took a long search keep their times.
constexpr std::uint64_t default_times_salt = 0x74696d65b3c20000ULL;

/// An early verdict rightly downs a node for an outage that stable-after alone would let it survive.
bool keeps_promises_of(const Scenario& drawn, const Scenario& with_defaults) {
    const auto costs_subscriber = [&](const Fault& fault) {
        return fault.kind == Fault::Kind::Pause && fault.length > spared_by_early_verdicts(with_defaults);
    };
    if (drawn.topics && std::ranges::any_of(drawn.faults, costs_subscriber)) return false;
    return std::ranges::includes(with_defaults.protected_nodes(), drawn.protected_nodes());
}

} // namespace

void use_default_times(Scenario& s) {
    const SbrSettings resolver;
    s.stable_after = resolver.stable_after;
    s.unstable_guard = resolver.down_all_when_unstable.limit(resolver.stable_after).has_value();
    use_default_early_verdicts(s);
}

void use_default_early_verdicts(Scenario& s) {
    s.failover_after = RestartPolicy::default_failover_after;
    s.crash_after = RestartPolicy::default_crash_after;
    if (!allows_failover_after(s)) s.failover_after = {};
    if (!allows_crash_after(s)) s.crash_after = {};
}

bool draws_default_times(std::uint64_t seed) { return Random(seed ^ default_times_salt).chance(1, 2); }

void draw_default_times(Scenario& s) {
    if (!draws_default_times(s.seed)) return;
    Scenario with_defaults = s;
    use_default_times(with_defaults);
    with_defaults.failover_mixed = false;
    const bool has_both =
        with_defaults.failover_after != Duration{} && with_defaults.crash_after != Duration{};
    if (has_both && keeps_promises_of(s, with_defaults)) s = std::move(with_defaults);
}

} // namespace muster::sim
