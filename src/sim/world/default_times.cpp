// SPDX-License-Identifier: Apache-2.0
#include "default_times.hpp"

#include "node/common/restart_policy.hpp"
#include "promises.hpp"
#include <muster/cluster/sbr/settings.hpp>

namespace muster::sim {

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

} // namespace muster::sim
