// SPDX-License-Identifier: Apache-2.0
#include "mistyped_values.hpp"

#include "base/ascii.hpp"
#include "base/store_location.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <muster/net/endpoint.hpp>

namespace muster::config {
namespace {

constexpr std::string_view quotes_problem = "the quotes become part of the value; remove them";

bool is_from_variable(const Setting& setting, const GivenSetting& given) {
    return given.from == environment_name(setting.name);
}

bool takes_pairs(const Setting& setting) { return setting.value.type.find('=') != std::string::npos; }

/// A list is split at commas, so an item may have only one of the two quotes.
bool has_quotes(std::string_view text) {
    // The last two are the opening quotes of a word processor.
    constexpr std::array<std::string_view, 4> quotes{"\"", "'", "\xe2\x80\x9c", "\xe2\x80\x98"};
    return std::ranges::any_of(quotes, [text](std::string_view quote) { return text.starts_with(quote); }) ||
           (text.ends_with('"') && std::ranges::count(text, '"') == 1);
}

/// A file of variables has comments only on lines of their own.
bool has_comment(std::string_view text) {
    return text.starts_with("# ") || text.find(" #") != std::string_view::npos ||
           text.find("\t#") != std::string_view::npos;
}

/// $NAME, ${NAME} or Kubernetes' $(NAME). Within a text, a bare $ is too often a part of a password.
bool has_unexpanded_variable(std::string_view text) {
    return (text.size() > 1 && text[0] == '$' && text[1] >= 'A' && text[1] <= 'Z') ||
           text.find("${") != std::string_view::npos || text.find("$(") != std::string_view::npos;
}

bool takes_names(const Setting& setting) {
    return setting.value.type == "NAME" || setting.value.type == "ROLE";
}

/// A name is no password, so a bare $ counts anywhere in it.
bool has_variable_in_name(std::string_view name) {
    const auto begins_variable = [](char first, char next) {
        return first == '$' && ((next >= 'A' && next <= 'Z') || (next >= 'a' && next <= 'z'));
    };
    return std::ranges::adjacent_find(name, begins_variable) != name.end();
}

/// `name` is an item, or the key of a pair.
std::string several_in_one(const Setting& setting, std::string_view name, const GivenSetting& given) {
    const Value& value = setting.value;
    if (value.shape == Value::Shape::Single) {
        if (!takes_names(setting) || name.find_first_of(",;") == std::string_view::npos) return {};
        return fmt::format("'{}' is one name, because this setting takes no list; write a single name", name);
    }
    // A role may contain a blank, and only a variable holds a whole list in one text.
    const bool may_have_blanks =
        value.shape == Value::Shape::List && takes_names(setting) && !is_from_variable(setting, given);
    if (name.find_first_of(may_have_blanks ? ",;" : ",; \t") == std::string_view::npos) return {};
    if (takes_pairs(setting))
        return fmt::format("'{}' is one key; give each key its own value", store::without_passwords(name));

    std::string_view cure = given.from == "flag" ? "repeat the flag" : R"(write an array: ["a", "b"])";
    if (value.shape == Value::Shape::CommaList || is_from_variable(setting, given) || given.from == "program")
        cure = "separate them with commas";
    return fmt::format("'{}' is one item; for several, {}", value.type == "URL" ? "***" : name, cure);
}

std::string mistake_in_item(const Setting& setting, std::string_view item, const GivenSetting& given) {
    const auto equals = takes_pairs(setting) ? item.find('=') : std::string_view::npos;
    const std::string_view name = ascii::trimmed(item.substr(0, equals));
    const std::string_view value = equals == std::string_view::npos ? name : item.substr(equals + 1);

    if (has_quotes(name) || has_quotes(ascii::trimmed(value))) return std::string{quotes_problem};
    if (item == "#" || (is_from_variable(setting, given) && has_comment(item)))
        return "the comment after # becomes part of the value; put it on a line of its own";
    if (has_unexpanded_variable(name) || has_unexpanded_variable(value) ||
        (takes_names(setting) && has_variable_in_name(name)))
        return fmt::format("a variable in the value was not expanded; write its value{}",
                           setting.name == "entity-store" ? ", or write a $ in a password as %24" : "");
    return several_in_one(setting, name, given);
}

} // namespace

std::string probable_mistake(const Setting& setting, const Items& items, const GivenSetting& given) {
    for (const std::string& item : items)
        if (std::string mistake = mistake_in_item(setting, item, given); !mistake.empty()) return mistake;
    return {};
}

std::string probable_mistake_in_own(const Setting& setting, const Items& items, const GivenSetting& given) {
    if (given.from == "flag" && !brackets_mistake(setting, items, given).empty())
        return "the brackets become part of the item; for several items, repeat the flag";
    if (!is_from_variable(setting, given)) return {};
    if (setting.value.shape != Value::Shape::Single && is_list_in_brackets(items))
        return "the brackets become part of the items; write a,b";
    return std::ranges::any_of(items, has_quotes) ? std::string{quotes_problem} : std::string{};
}

bool is_list_in_brackets(const Items& items) {
    if (items.empty() || !items.front().starts_with('[') || !items.back().ends_with(']')) return false;
    return !net::Endpoint::parse(items.front().substr(0, items.front().find(']') + 1), 0);
}

std::string brackets_mistake(const Setting& setting, const Items& items, const GivenSetting& given) {
    if (setting.value.shape == Value::Shape::Single) return {};
    const auto is_in_brackets = [](const std::string& value) { return is_list_in_brackets({value}); };
    if (given.from == "flag" && std::ranges::any_of(given.values, is_in_brackets))
        return "a list has no brackets here; repeat the flag for each item";
    if (!is_list_in_brackets(items)) return {};
    return given.is_from_file ? R"(the brackets are inside a string; write an array: ["a", "b"])"
                              : "a list has no brackets here; write a,b";
}

std::string setting_below_table(const Setting& pairs, const GivenSetting& given, const Settings& known) {
    constexpr std::array<std::string_view, 4> ordinary_keys{"backend", "protocol", "role", "weight"};
    for (const std::string& key : given.table_keys) {
        std::string name = key;
        std::ranges::replace(name, '.', '-');
        if (known.find(name) == nullptr || std::ranges::count(ordinary_keys, name) != 0) continue;
        return fmt::format(R"('{0}' stands below [{1}], so it would not set --{2}; move it above that )"
                           R"(heading, or write {1} = ["{0}=..."] if it is meant as a key)",
                           key, pairs.name, name);
    }
    return {};
}

bool add_saved_units(const Setting& setting, Items& items) {
    constexpr std::size_t digits_min = 4;
    const Value& value = setting.value;
    if (value.kind != Value::Kind::Duration && !value.type.ends_with("=DURATION")) return false;
    bool has_added = false;
    for (std::string& item : items) {
        const std::string_view number = ascii::trimmed(std::string_view{item}.substr(item.find('=') + 1));
        if (number.size() < digits_min || number.starts_with('0') || !ascii::is_digits(number)) continue;
        item = std::string{ascii::trimmed(item)} + "ms";
        has_added = true;
    }
    return has_added;
}

} // namespace muster::config
