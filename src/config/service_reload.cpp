// SPDX-License-Identifier: Apache-2.0
/// Settings that change while a Service runs.
#include "service_impl.hpp"

#include "effective_settings.hpp"
#include "sources.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::config {
namespace {

bool has_https(const Config& config) { return config.management && config.management->tls; }

/// False if the value cannot be stored, as when a setting without a default has been removed.
bool store_own(const Setting& setting, Items values) {
    if (values.empty() && setting.value.shape == Value::Shape::Single) values.emplace_back();
    const auto parsed = setting.value.parse(values);
    if (parsed) parsed->assign();
    return parsed.has_value();
}

} // namespace

void Service::Impl::reload() {
    if (log_output)
        if (auto reopened = log_output->reopen(); !reopened) say(reopened.error().message());
    const std::scoped_lock lock{reload_mutex};
    if (sources || !credentials) ++unfinished_reloads;
    if (!credentials) return;
    credentials->reload(); // even if the configuration has become invalid
    if (!sources) return;
    Loaded loaded = load_again(sources);
    if (const auto* now = std::get_if<Config>(&loaded))
        if (auto ok = credentials->adopt(*now); !ok)
            loaded = EarlyExit{ok.error().message(), ExitCode::Usage};
    runtime->post([this, loaded = std::move(loaded)] { take_over(loaded); });
}

void Service::Impl::take_over(const Loaded& loaded) {
    --unfinished_reloads;
    auto& log = runtime->log();
    if (const auto* refused = std::get_if<EarlyExit>(&loaded))
        return log.error("muster_node.config.refused", {},
                         {{"signal", "SIGHUP"}, {"error", refused->output}});
    const auto& now = std::get<Config>(loaded);
    for (const std::string& warning : now.warnings)
        if (std::ranges::count(config.warnings, warning) == 0) say("warning: " + warning, LogLevel::Warning);
    config.warnings = now.warnings;
    const auto changed = changed_settings(config.settings, now.settings);
    for (const std::string& name : changed) {
        const auto& setting = *std::ranges::find(now.settings, name, &EffectiveSetting::name);
        if (!take_over_setting(setting, now))
            log.warning("muster_node.config.needs_restart", {}, {{"setting", name}});
        else if (const auto known = std::ranges::find(config.settings, name, &EffectiveSetting::name);
                 known != config.settings.end())
            *known = setting;
    }
    log.warning("muster_node.config.reloaded", {},
                {{"signal", "SIGHUP"}, {"changed", fmt::to_string(changed.size())}});
}

bool Service::Impl::take_over_setting(const EffectiveSetting& setting, const Config& now) {
    if (!is_reloadable(*sources, setting.name)) return false;
    if (const Setting* const own = sources->program.settings.find(setting.name)) {
        if (!store_own(*own, setting.values)) return false;
        if (options.on_reloaded) options.on_reloaded(setting.name);
    } else if (setting.name == "log-level") {
        config.runtime.log.level = now.runtime.log.level;
        runtime->log().set_level(now.runtime.log.level);
    } else if (setting.name.starts_with("tls-")) {
        return have_same_kinds(config.node.transport.tls, now.node.transport.tls);
    } else if (setting.name.starts_with("management-tls")) {
        return has_https(config) && has_https(now); // only a restart turns HTTPS on or off
    }
    return true;
}

} // namespace muster::config
