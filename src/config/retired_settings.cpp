// SPDX-License-Identifier: Apache-2.0
#include "retired_settings.hpp"

#include "value_parts.hpp"
#include <array>
#include <fmt/format.h>
#include <utility>

namespace muster::config {
namespace {

// skip_retired() only parses with these, so nothing assigns or prints their fields.
Value retired_switch() {
    static bool unused = false;
    return boolean(unused);
}
Value retired_release() {
    static std::string unused;
    return choice(unused, {"0.11", "0.12", "0.13", "0.14", "off"});
}
Value retired_blame() {
    static std::string unused;
    return choice(unused, {"blamed", "all"});
}
Value retired_count() {
    static std::size_t unused = 0;
    return integer(unused, 1);
}

struct Retired {
    std::string_view name;
    Value (*syntax)();          ///< null: the setting remains, and only `value` is retired
    std::string_view value;     ///< with a syntax: the one that describes what muster does
    std::string_view behaviour; ///< for the warning about a value that is gone; empty: no warning
};

constexpr std::array retired_table{
    Retired{"defaults", retired_release, "0.14", "muster has one set of defaults"},
    Retired{"fast-failover", retired_switch, "false",
            "crash-after and failover-after remove a killed process, by a vote"},
    Retired{"indirectly-connected", retired_blame, "blamed",
            "the resolver always downs as few members as explain the broken links"},
    Retired{"fair-queues", retired_switch, "true", "a backlog always delays only its own recipient"},
    Retired{"bounded-backlogs", retired_switch, "true", "a full mailbox always pauses its busiest senders"},
    Retired{"pace-bursts", retired_switch, "false", "a stream always leaves room for other recipients"},
    Retired{"flush-on-leave", retired_switch, "true", "a leave always waits for queued tells"},
    Retired{"withdraw-on-broken-link", retired_switch, "true",
            "with failover-after, a host behind a broken link always hands its shards over"},
    Retired{"classic", retired_switch, "false", "muster has one membership protocol"},
    Retired{"no-eager-gossip", retired_switch, "false", "a change is always sent at once"},
    Retired{"eager-deltas", retired_switch, "true", "gossip always sends changes where it can"},
    Retired{"patient-leave", retired_switch, "true",
            "a leaving node always stays a full member until it may go"},
    Retired{"fast-monitors", retired_count, "3", "all monitors get heartbeats at the same pace"},
    Retired{"failure-detection", nullptr, "classic",
            "members always monitor each other; lan applies, and wan is as slow as classic was"},
    Retired{"seed-ask-again-after", nullptr, "off", "a seed that is not ready is always asked again"},
    Retired{"asks-expire", nullptr, "auto", {}},
};

std::string ignored_value_text(std::string_view name, const GivenSetting& setting, std::string_view value,
                               std::string_view behaviour) {
    return fmt::format("{}--{}: '{}' is ignored, because {}",
                       setting.from == "flag" ? "" : setting.from + ": ", name, value, behaviour);
}

} // namespace

Settings with_retired_keys(Settings settings) {
    settings.group(std::string{retired_group}, Level::Expert);
    for (const Retired& retired : retired_table)
        if (settings.find(retired.name) == nullptr)
            settings.add(std::string{retired.name}, retired.syntax(), std::string{retired.behaviour});
    return settings;
}

result<void> skip_retired(GivenSettings& given, const Settings& own, std::vector<std::string>& warnings) {
    for (const Retired& retired : retired_table) {
        const auto entry = given.find(retired.name);
        if (entry == given.end() || own.find(retired.name) != nullptr) continue;
        const GivenSetting& setting = entry->second;
        if (setting.values.size() > 1) return refusal(retired.name, "it takes one value, not a list");
        const auto warn_of = [&](std::string_view value) {
            warnings.push_back(ignored_value_text(retired.name, setting, value, retired.behaviour));
        };
        if (retired.syntax == nullptr) {
            if (!is_keyword(setting.values.front(), retired.value)) continue;
            if (!retired.behaviour.empty()) warn_of(retired.value);
            given.erase(entry);
            continue;
        }
        const result<Parsed> parsed = retired.syntax().parse(setting.values);
        if (!parsed)
            return refusal(retired.name, fmt::format("{}; delete it, because {}", parsed.error().subject,
                                                     retired.behaviour));
        if (parsed->text.front() != retired.value) warn_of(parsed->text.front());
        given.erase(entry);
    }
    return {};
}

bool asks_for_impatient_leave(const GivenSettings& given, const Settings& own) {
    const auto is_given_as = [&](std::string_view name, std::string_view value) {
        const auto entry = given.find(name);
        if (entry == given.end() || own.find(name) != nullptr) return false;
        const result<Parsed> parsed = retired_switch().parse({entry->second.values.front()});
        return parsed && parsed->text.front() == value;
    };
    return is_given_as("patient-leave", "false") || is_given_as("classic", "true");
}

void skip_impatient_timeouts(GivenSettings& given, Config& config) {
    const auto skip = [&](std::string_view name, std::string_view prefix) {
        const auto entry = given.find(name);
        if (entry == given.end()) return;
        Items kept;
        for (const std::string& item : entry->second.values) {
            if (item.starts_with(prefix))
                config.warnings.push_back(ignored_value_text(
                    name, entry->second, item, "a leave always has the time to wait for a crashed member"));
            else
                kept.push_back(item);
        }
        entry->second.values = std::move(kept);
        if (entry->second.values.empty()) given.erase(entry);
    };
    DaemonConfig& daemon = config.node.daemon;
    if (daemon.leave_timeout && *daemon.leave_timeout < daemon.leave_timeout_min()) {
        daemon.leave_timeout.reset();
        skip("leave-timeout", "");
    }
    const auto usual =
        default_shutdown_phases()[static_cast<std::size_t>(ShutdownPhase::ClusterLeave)].timeout;
    if (std::exchange(daemon.shutdown_phase(ShutdownPhase::ClusterLeave).timeout, usual) != usual)
        skip("phase-timeout", "cluster-leave=");
}

} // namespace muster::config
