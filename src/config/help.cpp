// SPDX-License-Identifier: Apache-2.0
#include "help.hpp"

#include "command_line.hpp"
#include "draft.hpp"
#include "manual.hpp"
#include "value_parts.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <muster/config/values.hpp>

namespace muster::config {
namespace {

constexpr std::string_view config_help = "Reads settings from a TOML file. MUSTER_CONFIG names one too.";
constexpr std::string_view forms_help =
    "Each flag is also an environment variable (MUSTER_STABLE_AFTER) and a TOML key (stable-after), in this "
    "order of precedence. Write durations as 500ms, 1.5s or 1m30s, and sizes as 4096, 64KiB or 16MB.";
constexpr std::string_view first_choices = R"(
## What a deployment has to choose

- `cluster`: a name that never changes.
- `listen`, and behind NAT also `advertise`: the address of this node.
- `seed` or `discovery`: how the nodes find each other.
- `bootstrap-expect` or `no-bootstrap`: when the nodes may form a cluster.
- `tls-secret`, or `tls-ca` with `tls-cert` and `tls-key`: who may join.
- `state-directory`: a folder with which a majority returns from an outage by itself.
- `entity-store`: the database, if the program stores entities.

In production, also set `workers`, `management-probe-listen` and `management-writes` with its token.
The defaults of all other settings suit nearly everyone.
)";

struct BuiltInFlag {
    std::string_view name;
    std::string_view type;
    std::string_view help;
};

/// Those that are listed, and that no setting hides.
std::vector<BuiltInFlag> built_in_flags(const Settings& settings) {
    std::vector<BuiltInFlag> flags{{"config", "FILE", config_help}};
    for (const Action& action : actions)
        if (!action.help.empty()) flags.push_back({action.name, {}, action.help});
    std::erase_if(flags, [&](const BuiltInFlag& flag) { return settings.find(flag.name) != nullptr; });
    return flags;
}

/// In the order of their first settings.
Items groups_of(const Settings& settings) {
    Items groups;
    for (const Setting& setting : settings.all())
        if (std::ranges::count(groups, setting.group) == 0) groups.push_back(setting.group);
    return groups;
}

std::string type_of(const Setting& setting) {
    if (setting.value.kind == Value::Kind::Boolean)
        return readable_value(setting) == "true" ? "true|false" : "";
    return setting.value.type + (setting.value.shape == Value::Shape::Single ? "" : "...");
}

/// Empty for a switch that is off.
std::string default_of(const Setting& setting) {
    return type_of(setting).empty() ? "" : readable_value(setting);
}

std::string explanation(const Setting& setting) {
    return setting.help + (setting.value.range.empty() ? "" : " Range: " + setting.value.range + '.') +
           (setting.reloads ? " Reloads on SIGHUP." : "");
}

std::string help_entry(std::string_view name, std::string_view type, const std::string& standard,
                       std::string_view help) {
    return fmt::format("  --{}{}{}{}\n{}", name, type.empty() ? "" : " ", type,
                       standard.empty() ? "" : " (default " + standard + ')', wrapped(help, "      "));
}

std::string table_cell(std::string_view text) {
    std::string cell;
    for (const char c : text) cell += c == '|' ? std::string{", "} : std::string(1, c);
    return cell;
}

std::string page_row(const Setting& setting) {
    const Value& value = setting.value;
    const std::string type = value.kind == Value::Kind::Boolean ? "BOOL" : table_cell(type_of(setting));
    const std::string name = fmt::format("`{}`", setting.name);
    return fmt::format("| {} | {}{}{} | {} | {}{} |\n",
                       setting.level == Level::Basic ? "**" + name + "**" : name, type,
                       value.range.empty() ? "" : ", ", value.range, readable_value(setting), setting.help,
                       setting.reloads ? " Reloads." : "");
}

/// The settings that differ between the presets of failure detection.
std::string presets_table() {
    Draft draft;
    Settings settings;
    add_cluster_settings(settings, draft);
    const auto presets = FailureDetectorSettings::preset_names();
    std::string table = "| Setting | " + joined({presets.begin(), presets.end()}, " | ") + " |\n|---|";
    for (std::size_t i = 0; i < presets.size(); ++i) table += "---|";
    table += '\n';
    for (const Setting& setting : settings.all()) {
        Items values;
        for (const std::string_view preset : presets) {
            draft.config.node.daemon.cluster.failure_detector =
                FailureDetectorSettings::preset(preset).value();
            values.push_back(readable_value(setting));
        }
        if (std::ranges::count(values, values.front()) != std::ssize(values))
            table += fmt::format("| `{}` | {} |\n", setting.name, joined(values, " | "));
    }
    return table;
}

/// Only those whose last part is not the setting's name.
std::string specification_names(const Settings& settings) {
    std::string table = "| Specification and C++ errors | Setting |\n|---|---|\n";
    for (const Setting& setting : settings.all()) {
        const std::string& name = setting.library_name;
        const std::string last = name.substr(name.rfind('.') + 1);
        if (last.find('-') != std::string::npos && last != setting.name)
            table += fmt::format("| {} | `{}` |\n", name, setting.name);
    }
    return table;
}

} // namespace

std::string wrapped(std::string_view text, std::string_view indent) {
    const std::size_t columns = 110 - indent.size();
    std::string lines;
    while (!text.empty()) {
        auto end = text.size() <= columns ? text.size() : text.rfind(' ', columns);
        end = std::min({end == std::string_view::npos ? text.find(' ') : end, text.find('\n'), text.size()});
        lines += fmt::format("{}{}\n", indent, text.substr(0, end));
        text.remove_prefix(std::min(text.size(), end + 1));
    }
    return lines;
}

std::string readable_value(const Setting& setting) {
    std::string shown = joined(setting.value.print());
    if (setting.value.kind == Value::Kind::Duration)
        if (const auto time = parse_duration(shown)) return time->count() == 0 ? "0" : format_duration(*time);
    if (setting.value.kind == Value::Kind::Size)
        if (const auto bytes = parse_size(shown)) return format_size(*bytes);
    return shown;
}

std::string help_text(const Program& program, const Settings& settings, Level level) {
    std::string help =
        wrapped(program.description, "") +
        fmt::format("Usage: {} [flags]{}\n\n", program.name, program.takes_arguments ? " [arguments]" : "") +
        wrapped(forms_help, "");
    for (const std::string& group : groups_of(settings)) {
        std::string entries;
        for (const Setting& setting : settings.all())
            if (setting.group == group && setting.level <= level)
                entries +=
                    help_entry(setting.name, type_of(setting), default_of(setting), explanation(setting));
        if (!entries.empty()) help += fmt::format("\n{}:\n{}", group, entries);
    }
    help += "\nConfiguration:\n";
    for (const BuiltInFlag& flag : built_in_flags(settings))
        help += help_entry(flag.name, flag.type, {}, flag.help);
    return program.footer.empty() ? help : help + '\n' + program.footer + '\n';
}

std::string manual_page(const Program& program, const Settings& settings) {
    std::string page =
        manual_head(program.name, program.description, program.takes_arguments ? " [arguments]" : "") +
        troff_text(forms_help) + '\n';
    for (const BuiltInFlag& flag : built_in_flags(settings))
        page += manual_flag(fmt::format("--{}", flag.name), flag.type, flag.help, {});
    for (const std::string& group : groups_of(settings)) {
        page += ".SS " + troff_text(group) + '\n';
        for (const Setting& setting : settings.all())
            if (setting.group == group)
                page += manual_flag("--" + setting.name, type_of(setting), explanation(setting),
                                    default_of(setting));
    }
    return page + manual_notes(program.footer);
}

std::string completion_script(const Program& program, const Settings& settings) {
    Items words;
    for (const BuiltInFlag& flag : built_in_flags(settings)) words.push_back(fmt::format("--{}", flag.name));
    for (const Setting& setting : settings.all()) words.push_back("--" + setting.name);
    return bash_completion(program.name, joined(words, " "));
}

std::string settings_page(const Program& program, const Settings& settings) {
    std::string page = fmt::format(
        "# All settings\n\nGenerated by `{} --settings-page`. [Settings](settings.md) explains the syntax.\n"
        "Basic settings are bold, and `...` marks a list.\n",
        program.name);
    std::string own;
    for (const Setting& setting : program.settings.all())
        own += fmt::format("{}`{}`", own.empty() ? "" : ", ", setting.name);
    if (!own.empty())
        page += fmt::format("Only {} has {}. Every program that uses `config::Service` accepts the others.\n",
                            program.name, own);
    page += first_choices;

    for (const std::string& group : groups_of(settings)) {
        page +=
            fmt::format("\n## {}\n\n| Setting | Values | Default | Meaning |\n|---|---|---|---|\n", group);
        for (const Setting& setting : settings.all())
            if (setting.group == group) page += page_row(setting);
    }
    return page + "\n## Presets\n\nThe values of `failure-detection` set these defaults.\n\n" +
           presets_table() + "\n## Names in the specification\n\n" + specification_names(settings);
}

} // namespace muster::config
