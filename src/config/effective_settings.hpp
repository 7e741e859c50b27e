// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The settings in effect, each with where it comes from: for --print-config, /config and a reload.
#include <muster/config/config.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::config {

/// A TOML file that sets all of them, with where each came from.
std::string to_toml(std::span<const EffectiveSetting> settings);
/// A TOML file in which every setting is explained and commented out.
std::string example_toml(std::string_view program, std::span<const EffectiveSetting> settings);
/// {"settings":[{"name","value","from"}]}, one JSON object on one line.
std::string to_json(std::span<const EffectiveSetting> settings);
/// Replaces the texts of a program's `own` settings with ***, because any of them may be a password.
std::vector<EffectiveSetting> without_own_texts(std::vector<EffectiveSetting> settings, const Settings& own);
/// The names of those that differ.
std::vector<std::string> changed_settings(std::span<const EffectiveSetting> before,
                                          std::span<const EffectiveSetting> after);

} // namespace muster::config
