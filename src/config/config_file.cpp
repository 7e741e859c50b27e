// SPDX-License-Identifier: Apache-2.0
#include "config_file.hpp"

#include "base/ascii.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <stdexcept>
// toml++ 3.3 asserts that a table's name begins as one: a file may have anything there.
#define TOML_ASSERT(expression)                                                                              \
    ((expression) ? static_cast<void>(0)                                                                     \
                  : throw std::logic_error("a table has no name, or one that needs quotes"))
#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC diagnostic ignored "-Wterminate" // where toml++ itself is noexcept
#endif
#include <toml++/toml.h>

namespace muster::config {
namespace {

/// Finds how a number is written, which toml++ does not keep: the version 1.10 is not 1.1.
class SourceText {
public:
    explicit SourceText(std::string_view text) : text_(text) {}

    /// Continues from the previous position, so that a long array takes one pass.
    std::string number_at(toml::source_position wanted) {
        if (wanted < position_) *this = SourceText{text_};
        while (position_ < wanted && offset_ < text_.size()) {
            position_ = text_[offset_] == '\n' ? toml::source_position{position_.line + 1, 1}
                                               : toml::source_position{position_.line, position_.column + 1};
            offset_ += std::max<std::size_t>(1, utf8_character(text_.substr(offset_)));
        }
        const auto rest = text_.substr(offset_);
        return {rest.begin(), std::ranges::find_if_not(rest, [](char c) {
                    return ascii::is_digit(c) || ascii::is_letter(c) || c == '.' || c == '_' || c == '+' ||
                           c == '-';
                })};
    }

private:
    std::string_view text_;
    toml::source_position position_{1, 1}; ///< of offset_; columns count characters
    std::size_t offset_ = 0;
};

class Reader {
public:
    Reader(std::string_view text, std::string_view file, const Settings& known)
        : file_(file), known_(known), source_(text) {}

    /// A table is a prefix of names. Within that of `pairs`, a list of KEY=VALUE, the keys that name no
    /// setting are its items.
    result<void> read(const toml::table& table, const std::string& front, const Setting* pairs = nullptr,
                      const std::string& key_front = {}) {
        for (const auto& [key, node] : table) {
            const std::string name = front + std::string{key.str()};
            const std::string dotted = key_front + std::string{key.str()};
            const std::size_t line = key.source().begin.line;
            const Setting* const setting = known_.find(name);
            result<void> done;
            if (const toml::table* const inner = node.as_table())
                done = takes_pairs(setting) ? read(*inner, name + '-', setting)
                                            : read(*inner, name + '-', pairs, dotted + '.');
            else
                done = pairs && !setting ? add_pair(*pairs, dotted, node, line, table.is_inline())
                                         : add(name, node, line);
            if (!done) return done;
        }
        return {};
    }
    GivenSettings settings;

private:
    Error error(std::size_t line, std::string what, std::string advice) const {
        return Error{
            Errc::invalid_argument, fmt::format("{}:{}: {}", file_, line, what), std::move(advice), {}};
    }
    static bool takes_pairs(const Setting* setting) {
        return setting != nullptr && setting->value.shape == Value::Shape::List &&
               setting->value.type.find('=') != std::string::npos;
    }
    result<void> add_pair(const Setting& setting, const std::string& key, const toml::node& node,
                          std::size_t line, bool is_inline) {
        const std::string what = fmt::format("'{}' in [{}]", key, setting.name);
        if (key.find('=') != std::string::npos) return error(line, what + " contains =", {});
        const auto value = text_of(node, Value::Kind::Text);
        if (!value) return error(line, what + " is not a string, a number or a boolean", {});
        GivenSetting& given = settings[setting.name];
        if (given.from.empty()) given.from = fmt::format("{}:{}", file_, line);
        given.is_from_file = true;
        if (value->empty()) return {};
        given.values.push_back(key + '=' + *value);
        if (!is_inline) given.table_keys.push_back(key);
        return {};
    }
    result<void> add(const std::string& name, const toml::node& node, std::size_t line) {
        const Setting* const setting = known_.find(name);
        if (setting == nullptr) {
            const std::string near = nearest_name(name, known_);
            return error(line, fmt::format("there is no setting '{}'", to_utf8(name)),
                         near.empty() ? "--example-config lists all settings"
                                      : fmt::format("did you mean '{}'?", near));
        }
        GivenSetting given{{}, fmt::format("{}:{}", file_, line), true};
        const toml::array* const list = node.as_array();
        const std::size_t count = list ? list->size() : 1;
        for (std::size_t i = 0; i < count; ++i) {
            auto value = text_of(list ? *list->get(i) : node, setting->value.kind);
            if (!value)
                return error(line, fmt::format("'{}' is not a string, a number or a boolean", name), {});
            if (!value->empty()) given.values.push_back(std::move(*value));
        }
        if (!settings.emplace(name, std::move(given)).second)
            return error(line, fmt::format("'{}' is set twice", name),
                         "remove it from the table or from the top level");
        return {};
    }
    std::optional<std::string> text_of(const toml::node& node, Value::Kind kind) {
        if (const auto* string = node.as_string()) return string->get();
        if (kind == Value::Kind::Text && node.is_number()) return source_.number_at(node.source().begin);
        if (const auto* number = node.as_integer()) return fmt::to_string(number->get());
        if (const auto* number = node.as_floating_point()) return fmt::to_string(number->get());
        if (const auto* flag = node.as_boolean()) return flag->get() ? "true" : "false";
        return std::nullopt;
    }

    std::string_view file_;
    const Settings& known_;
    SourceText source_;
};

/// toml++ guesses the type of an unquoted value such as 20s from its first character, and reports that type.
const char* advice_for(std::string_view description) {
    for (const std::string_view type : {"integer", "floating-point", "boolean", "date", "time", "value"})
        if (description.substr(0, description.find(':')).ends_with(type))
            return "; put text, addresses, durations and sizes in quotes";
    return "";
}

} // namespace

result<GivenSettings> parse_config(std::string_view text, std::string_view file, const Settings& known) {
    Reader reader(text, file, known);
    try {
        const toml::table parsed = toml::parse(text);
        if (auto ok = reader.read(parsed, {}); !ok) return ok.error();
    } catch (const toml::parse_error& error) {
        return Error{Errc::invalid_argument,
                     fmt::format("{}:{}", file, error.source().begin.line),
                     to_utf8(error.description()) + advice_for(error.description()),
                     {}};
    } catch (const std::logic_error& error) {
        return Error{Errc::invalid_argument, std::string{file}, error.what(), {}};
    }
    return std::move(reader.settings);
}

result<GivenSettings> read_config(const std::string& file, const Settings& known) {
    const auto text = read_text_file({}, file, config_bytes_max, FileKind::Any);
    if (!text) return text.error();
    return parse_config(*text, file, known);
}

} // namespace muster::config
