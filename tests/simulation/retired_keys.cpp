// SPDX-License-Identifier: Apache-2.0
#include "retired_keys.hpp"

#include "promises.hpp"
#include <algorithm>
#include <array>
#include <boost/json/value.hpp>

namespace muster::sim {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

/// A release implies times for the keys that the file lacks. They are part of the stored format, so they do
/// not follow the library's defaults.
result<void> apply_release(const json::value& release, const json::object& file, Scenario& s) {
    const std::string_view name = release.get_string();
    if (name.empty()) return {};
    if (name != "0.11" && name != "0.12" && name != "0.13" && name != "0.14")
        return Error{Errc::invalid_argument, "defaults", "delete the key: muster has one set of defaults"};

    if (!file.contains("stable_after_ms")) s.stable_after = 20s;
    if (!file.contains("unstable_guard")) s.unstable_guard = true;
    if (!file.contains("failover_after_ms")) {
        s.failover_after = 3s;
        if (!allows_failover_after(s)) s.failover_after = {};
    }
    if (!file.contains("crash_after_ms") && s.orchestrated) {
        s.crash_after = 4s;
        if (!allows_crash_after(s)) s.crash_after = {};
    }
    return {};
}

/// Of all that such processes lacked, only failover-after can still be off.
result<void> apply_mixed_release(const json::value& is_mixed, const json::object& /*file*/, Scenario& s) {
    if (is_mixed.get_bool() && s.failover_after != 0s) s.failover_mixed = true;
    return {};
}

struct RetiredKey {
    std::string_view name;
    json::kind kind = json::kind::bool_;
    /// Null: the key has no effect.
    result<void> (*apply)(const json::value& value, const json::object& file, Scenario& s) = nullptr;
};

/// They are applied in this order.
constexpr std::array retired_keys{
    RetiredKey{"defaults", json::kind::string, apply_release},
    RetiredKey{"defaults_mixed", json::kind::bool_, apply_mixed_release},
    RetiredKey{"fast_failover"},
    RetiredKey{"classic"},
    RetiredKey{"fair_queues"},
    RetiredKey{"fair_queues_mixed"},
    RetiredKey{"pace_bursts"},
    RetiredKey{"bounded_backlogs"},
    RetiredKey{"bounded_backlogs_mixed"},
    RetiredKey{"withdraw_on_broken_link"},
    RetiredKey{"withdraw_on_broken_link_mixed"},
};

} // namespace

bool is_retired_key(std::string_view key) {
    return std::ranges::find(retired_keys, key, &RetiredKey::name) != retired_keys.end();
}

result<void> apply_retired_keys(const json::object& file, Scenario& scenario) {
    // This preset tolerates as long a silence as the retired one.
    if (scenario.detection == "classic") scenario.detection = "wan";
    for (const RetiredKey& key : retired_keys) {
        const json::value* const value = file.if_contains(key.name);
        if (value == nullptr) continue;
        if (value->kind() != key.kind)
            return Error{Errc::malformed, std::string(key.name),
                         key.kind == json::kind::string ? "use a string" : "use true or false"};
        if (key.apply == nullptr) continue;
        if (auto ok = key.apply(*value, file, scenario); !ok) return ok;
    }
    return {};
}

} // namespace muster::sim
