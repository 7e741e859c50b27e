// SPDX-License-Identifier: Apache-2.0
#include "scenario_defaults.hpp"

#include "../promises.hpp"
#include "node/common/dependent_settings.hpp"
#include "node/common/release_defaults.hpp"
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

constexpr std::uint64_t defaults_salt = 0x64656661756c7473ULL;

result<RemoteAdapterConfig> resolved_defaults(std::string_view release) {
    auto config = release_defaults(release);
    if (!config) return Error{Errc::invalid_argument, "defaults", config.error().advice};
    choose_times_for_rejoining(config->daemon); // every scenario starts a downed node again
    if (auto ok = resolve_dependent_settings(config->daemon); !ok) return ok.error();
    return config;
}

} // namespace

result<void> Scenario::apply_defaults(std::string_view release) {
    const auto config = resolved_defaults(release);
    if (!config) return config.error();
    const SbrSettings& resolver = config->daemon.sbr.value();

    defaults = release;
    fair_queues = config->transport.fair_queues;
    bounded_backlogs = config->transport.bounded_backlogs;
    withdraw_on_broken_link = config->daemon.withdraw_on_broken_link;
    stable_after = resolver.stable_after;
    unstable_guard = resolver.down_all_when_unstable.limit(resolver.stable_after).has_value();
    failover_after = resolver.failover_after;
    crash_after = resolver.crash_after.value_or(std::chrono::milliseconds{});
    if (!allows_failover_after(*this)) failover_after = {};
    if (!allows_crash_after(*this)) crash_after = {};
    return {};
}

void draw_defaults(Scenario& s) {
    if (s.seed % 4 < 2) return; // the parity alone decides how a run ends
    const Scenario drawn = s;
    Random random(s.seed ^ defaults_salt);
    const bool is_mixed = random.chance(1, 4);
    s.apply_defaults(random.chance(2, 3) ? "0.14" : "0.11").value();
    s.stable_after = drawn.stable_after;
    if (drawn.failover_after != Duration{}) s.failover_after = drawn.failover_after;
    if (drawn.crash_after != Duration{}) s.crash_after = drawn.crash_after;
    s.defaults_mixed = is_mixed;
    s.bounded_backlogs_mixed = s.bounded_backlogs && random.chance(1, 4);
    s.withdraw_on_broken_link_mixed = s.withdraw_on_broken_link && random.chance(1, 4);
}

bool omits_defaults(const Scenario& s, const World::Node& node) {
    return s.defaults_mixed && (s.seed + node.index + node.lives) % 3 == 0;
}

bool withdraws_on_broken_link(const Scenario& s, const World::Node& node) {
    return s.withdraw_on_broken_link && !omits_defaults(s, node) &&
           (!s.withdraw_on_broken_link_mixed || (s.seed + node.index + node.lives) % 3 != 2);
}

void apply_defaults_of(const Scenario& s, const World::Node& node, RemoteAdapterConfig& config) {
    if (!s.defaults.empty() && !omits_defaults(s, node)) apply_release_defaults(s.defaults, config).value();
}

result<void> validate_defaults(const Scenario& s) {
    if (s.defaults.empty()) {
        if (s.defaults_mixed) return Error{Errc::invalid_argument, "defaults_mixed", "it needs defaults"};
        return {};
    }
    if (const auto config = resolved_defaults(s.defaults); !config) return config.error();
    return {};
}

} // namespace muster::sim
