// SPDX-License-Identifier: Apache-2.0
/// A set only assigns ordinary settings, and no other code knows which set was chosen. Programs rely on a
/// released set, so it never changes. Every release adds a row, even if it recommends the same values.
#include "release_defaults.hpp"

#include "base/utf8.hpp"
#include <algorithm>
#include <array>

namespace muster {
namespace {

struct ReleaseDefaults {
    std::string_view release;
    void (*apply)(RemoteAdapterConfig&);
};

void apply_defaults_of_0_11(RemoteAdapterConfig& config) {
    config.transport.fair_queues = true;
    config.daemon.flush_on_leave = true;
    config.daemon.asks_expire = true;
    config.daemon.cluster.bootstrap_expect = ClusterSettings::bootstrap_expect_required;

    SbrSettings& resolver = config.daemon.sbr.emplace();
    resolver.failover_after = SbrSettings::auto_time;
    resolver.crash_after = SbrSettings::auto_time;
    resolver.yields_to_provider = true;
}

void apply_defaults_of_0_14(RemoteAdapterConfig& config) {
    apply_defaults_of_0_11(config);
    config.transport.bounded_backlogs = true;
    config.daemon.withdraw_on_broken_link = true;
}

constexpr std::array defaults_by_release{
    ReleaseDefaults{"0.11", apply_defaults_of_0_11}, ReleaseDefaults{"0.12", apply_defaults_of_0_11},
    ReleaseDefaults{"0.13", apply_defaults_of_0_11}, ReleaseDefaults{"0.14", apply_defaults_of_0_14}};

} // namespace

std::vector<std::string> releases_with_defaults() {
    std::vector<std::string> releases;
    releases.reserve(defaults_by_release.size());
    for (const ReleaseDefaults& set : defaults_by_release) releases.emplace_back(set.release);
    return releases;
}

result<void> apply_release_defaults(std::string_view release, RemoteAdapterConfig& config) {
    const auto* const set = std::ranges::find(defaults_by_release, release, &ReleaseDefaults::release);
    if (set == defaults_by_release.end())
        return Error{Errc::invalid_argument, "setting defaults \"" + to_utf8(release) + '"',
                     "name a release that has defaults; the latest is " + releases_with_defaults().back()};
    set->apply(config);
    return {};
}

result<RemoteAdapterConfig> release_defaults(std::string_view release) {
    RemoteAdapterConfig config;
    if (auto ok = apply_release_defaults(release, config); !ok) return ok.error();
    return config;
}

} // namespace muster
