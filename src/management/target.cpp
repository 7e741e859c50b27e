// SPDX-License-Identifier: Apache-2.0
#include "target.hpp"

#include "base/utf8.hpp"
#include <algorithm>
#include <charconv>

namespace muster::management {
namespace {

char lower(char c) noexcept { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

/// Cuts `text` at the first `separator` and answers with what is before it.
std::string_view take_until(std::string_view& text, std::string_view separator) noexcept {
    const auto at = text.find(separator);
    const auto front = text.substr(0, at);
    text.remove_prefix(at == std::string_view::npos ? text.size() : at + separator.size());
    return front;
}

/// The value of `name` in "form-data; name=\"x\"; filename=y".
std::string_view parameter_of(std::string_view field, std::string_view name) noexcept {
    take_until(field, ";");
    while (!field.empty()) {
        auto value = take_until(field, ";");
        const auto first = value.find_first_not_of(" \t");
        if (first == std::string_view::npos) continue;
        value.remove_prefix(first);
        if (!equal_ignoring_case(take_until(value, "="), name)) continue;
        if (value.size() >= 2 && value.front() == '"' && value.back() == '"')
            value = value.substr(1, value.size() - 2);
        return value;
    }
    return {};
}

/// RFC 7578, the part that forms without files need.
std::optional<std::vector<Field>> parse_multipart(std::string_view boundary, std::string_view body) {
    if (boundary.empty() || boundary.size() > 70) return std::nullopt;
    const std::string delimiter = "--" + std::string{boundary};
    if (!body.starts_with(delimiter)) return std::nullopt;
    body.remove_prefix(delimiter.size());
    std::vector<Field> fields;
    while (body.starts_with("\r\n")) {
        body.remove_prefix(2);
        const auto end = body.find("\r\n" + delimiter);
        if (end == std::string_view::npos || fields.size() == fields_max) return std::nullopt;
        std::string_view part = body.substr(0, end);
        body.remove_prefix(end + 2 + delimiter.size());
        std::string_view name;
        for (auto line = take_until(part, "\r\n"); !line.empty(); line = take_until(part, "\r\n"))
            if (equal_ignoring_case(take_until(line, ":"), "content-disposition"))
                name = parameter_of(line, "name");
        if (name.empty() || !is_utf8(part)) return std::nullopt;
        fields.push_back({std::string{name}, std::string{part}});
    }
    if (!body.starts_with("--")) return std::nullopt;
    return fields;
}

} // namespace

std::optional<std::string> percent_decoded_bytes(std::string_view text, bool plus) {
    std::string decoded;
    decoded.reserve(text.size());
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] == '+' && plus) {
            decoded += ' ';
        } else if (text[i] != '%') {
            decoded += text[i];
        } else {
            unsigned value = 0;
            const char* const digits = text.data() + i + 1;
            if (text.size() - i < 3) return std::nullopt;
            const auto [rest, code] = std::from_chars(digits, digits + 2, value, 16);
            if (code != std::errc{} || rest != digits + 2) return std::nullopt;
            decoded += static_cast<char>(value);
            i += 2;
        }
    }
    return decoded;
}

bool equal_ignoring_case(std::string_view a, std::string_view b) noexcept {
    return std::ranges::equal(a, b, {}, lower, lower);
}

const std::string* find(const std::vector<Field>& fields, std::string_view name) noexcept {
    const auto found = std::ranges::find(fields, name, &Field::name);
    return found == fields.end() ? nullptr : &found->value;
}

std::optional<std::string> percent_decoded(std::string_view text, bool plus) {
    auto decoded = percent_decoded_bytes(text, plus);
    if (!decoded || !is_utf8(*decoded) || decoded->find('\0') != std::string::npos) return std::nullopt;
    return decoded;
}

std::optional<std::vector<Field>> parse_query(std::string_view text) {
    std::vector<Field> fields;
    while (!text.empty()) {
        auto value = take_until(text, "&");
        if (value.empty()) continue;
        auto name = percent_decoded(take_until(value, "="), true);
        auto decoded = name && name->starts_with("key") ? percent_decoded_bytes(value, true)
                                                        : percent_decoded(value, true);
        if (!name || !decoded || fields.size() == fields_max) return std::nullopt;
        fields.push_back({std::move(*name), std::move(*decoded)});
    }
    return fields;
}

std::optional<std::vector<Field>> parse_form(std::string_view content_type, std::string_view body) {
    std::string_view type = content_type.substr(0, content_type.find(';'));
    while (type.ends_with(' ')) type.remove_suffix(1);
    if (equal_ignoring_case(type, "application/x-www-form-urlencoded")) return parse_query(body);
    if (equal_ignoring_case(type, "multipart/form-data"))
        return parse_multipart(parameter_of(content_type, "boundary"), body);
    return std::vector<Field>{};
}

} // namespace muster::management
