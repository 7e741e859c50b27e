// SPDX-License-Identifier: Apache-2.0
#include "effective_settings.hpp"

#include "base/utf8.hpp"
#include "help.hpp"
#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace muster::config {
namespace json = boost::json;
namespace {

/// JSON's text is TOML's, too.
std::string toml_string(const std::string& text) { return json::serialize(json::string(to_utf8(text))); }

std::string toml_value(const EffectiveSetting& setting) {
    if (!setting.is_list) {
        const std::string value = setting.values.empty() ? std::string{} : setting.values.front();
        const bool is_number = !value.empty() && value.size() < 19 &&
                               (value == "0" || value.front() != '0') &&
                               std::ranges::all_of(value, [](char c) { return c >= '0' && c <= '9'; });
        return is_number || value == "true" || value == "false" ? value : toml_string(value);
    }
    std::string list;
    for (const std::string& value : setting.values) list += (list.empty() ? "" : ", ") + toml_string(value);
    return '[' + list + ']';
}

std::string commented(std::string_view text) { return wrapped(text, "# "); }

} // namespace

std::string to_toml(std::span<const EffectiveSetting> settings) {
    std::string text;
    for (const EffectiveSetting& setting : settings)
        text += fmt::format("{} = {} # {}\n", setting.name, toml_value(setting), to_utf8(setting.from));
    return text;
}

std::string example_toml(std::string_view program, std::span<const EffectiveSetting> settings) {
    std::string text = commented(
        fmt::format("Settings of {}, with their defaults. Environment variables (MUSTER_LISTEN) override "
                    "this file, and flags (--listen) override both.",
                    program));
    for (const EffectiveSetting& setting : settings)
        text +=
            '\n' + commented(setting.about) + fmt::format("#{} = {}\n", setting.name, toml_value(setting));
    return text;
}

std::string to_json(std::span<const EffectiveSetting> settings) {
    json::array list;
    for (const EffectiveSetting& setting : settings) {
        json::object one{{"name", setting.name}, {"from", to_utf8(setting.from)}};
        json::array values;
        for (const std::string& value : setting.values) values.emplace_back(to_utf8(value));
        if (setting.is_list)
            one["value"] = std::move(values);
        else
            one["value"] = values.empty() ? json::value("") : values.front();
        list.emplace_back(std::move(one));
    }
    return json::serialize(json::object{{"settings", std::move(list)}});
}

std::vector<EffectiveSetting> without_own_texts(std::vector<EffectiveSetting> settings, const Settings& own) {
    for (EffectiveSetting& setting : settings) {
        const Setting* const described = own.find(setting.name);
        if (described == nullptr || described->value.kind != Value::Kind::Text) continue;
        // The type of a choice lists its keywords, which --help shows to everybody.
        const std::string keywords = '|' + described->value.type + '|';
        for (std::string& value : setting.values)
            if (keywords.find('|' + value + '|') == std::string::npos) value = "***";
    }
    return settings;
}

std::vector<std::string> changed_settings(std::span<const EffectiveSetting> before,
                                          std::span<const EffectiveSetting> after) {
    std::vector<std::string> changed;
    for (const EffectiveSetting& setting : after) {
        const auto was = std::ranges::find(before, setting.name, &EffectiveSetting::name);
        // A default that follows from another setting is no change of its own.
        const bool is_default = setting.from == "default" && was != before.end() && was->from == "default";
        if (!is_default && (was == before.end() || was->values != setting.values))
            changed.push_back(setting.name);
    }
    return changed;
}

} // namespace muster::config
