// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Building blocks for the types of single settings.
#include <muster/config/setting.hpp>

namespace muster::config {

/// A parser's error: "'TEXT' PROBLEM".
Error bad_value(std::string_view text, std::string_view problem, std::string advice = {});
/// Ignores the case of `text` and the blanks around it. `keyword` is in lower case.
bool is_keyword(std::string_view text, std::string_view keyword);
/// A Value with one item, which `parse` gets without blanks around it.
Value single(Value::Kind kind, std::string type, std::function<result<Parsed>(const std::string&)> parse,
             std::function<Items()> print);
/// A list whose items contain no comma, so that commas separate them in flags and files too.
Value comma_list(Items& field, std::string type);
/// The canonical form of a duration: "1500ms".
std::string duration_text(std::chrono::milliseconds time);
/// Reads a duration, which needs a unit unless it is 0, and hands it to `store` on assignment. For the error,
/// `words` names what else the setting accepts: "on, off".
result<Parsed> parsed_duration(const std::string& text, std::chrono::milliseconds min,
                               std::chrono::milliseconds max, std::string_view words,
                               const std::function<void(std::chrono::milliseconds)>& store);
/// "a, b, c"
std::string joined(const Items& items, std::string_view separator = ", ");

} // namespace muster::config
