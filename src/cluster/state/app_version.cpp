// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/state/app_version.hpp>

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <optional>
#include <span>
#include <tuple>

namespace muster {
namespace {

constexpr std::size_t dotted_numbers_max = 4;
/// With the three numbers that wrap_version() adds, such a version still fits app_version_bytes_max.
constexpr std::size_t wrapped_version_bytes_max = 128;

bool is_digit(char c) noexcept { return c >= '0' && c <= '9'; }

/// Parses all of `text` as a decimal number without a sign.
std::optional<std::int64_t> parse_number(std::string_view text) noexcept {
    if (text.empty() || !std::ranges::all_of(text, is_digit)) return std::nullopt;
    std::int64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return value;
}

Error bad_version(std::string_view text) {
    return {Errc::invalid_argument, "app version \"" + std::string(text) + '"',
            "use a form like 1.4, v1.4.0, 1.4.0.2 or 1.4.0-rc.1+build.7 of at most " +
                std::to_string(wrapped_version_bytes_max) + " bytes, or one word"};
}

/// Removes the text up to the first dot, and that dot. Returns that text.
std::string_view take_dotted_part(std::string_view& text) noexcept {
    const std::string_view part = text.substr(0, text.find('.'));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    return part;
}

bool has_empty_dotted_part(std::string_view text) noexcept {
    return text.empty() || text.starts_with('.') || text.ends_with('.') ||
           text.find("..") != std::string_view::npos;
}

struct VersionQualifier {
    std::int64_t commit_distance = 0;
    std::string_view rest{};
};

/// "+3-73475dce26" is a commit distance and a rest. Anything else after the sign is all rest.
VersionQualifier read_plain_qualifier(std::string_view qualifier) noexcept {
    if (qualifier.empty()) return {};
    qualifier.remove_prefix(1);
    const std::size_t dash = qualifier.find('-');
    if (dash != std::string_view::npos)
        if (const auto distance = parse_number(qualifier.substr(0, dash)))
            return {*distance, qualifier.substr(dash + 1)};
    return {.rest = qualifier};
}

/// "-rc.1+build.7": the pre-release is the rest, and the build metadata does not count.
std::optional<VersionQualifier> read_semver_qualifier(std::string_view qualifier) noexcept {
    const std::size_t plus = qualifier.find('+');
    if (plus != std::string_view::npos && has_empty_dotted_part(qualifier.substr(plus + 1)))
        return std::nullopt;
    if (plus == 0) return VersionQualifier{};
    const std::string_view pre_release = qualifier.substr(0, plus).substr(1);
    if (has_empty_dotted_part(pre_release)) return std::nullopt;
    return VersionQualifier{.rest = pre_release};
}

/// "v1.4.0-rc.1" becomes "1.4.0+(v1,4,0-rc,1)". Released nodes exchange and hash this form, so it must not
/// change.
std::string wrap_version(std::string text, std::span<const std::int64_t> numbers) {
    std::ranges::replace(text, '.', ',');
    return fmt::format("{}.{}.{}+({})", numbers[0], numbers[1], numbers[2], text);
}

std::optional<std::string> unwrap_version(std::string_view text) {
    const std::size_t start = text.find("+(");
    if (start == std::string_view::npos || !text.ends_with(')')) return std::nullopt;
    text.remove_suffix(1);
    std::string inner{text.substr(start + 2)};
    std::ranges::replace(inner, ',', '.');
    return inner;
}

/// SemVer's rule: numbers of any length compare by value, and come before other identifiers.
std::strong_ordering compare_identifiers(std::string_view a, std::string_view b) noexcept {
    const auto key_of = [](std::string_view identifier) {
        const bool is_word = !std::ranges::all_of(identifier, is_digit);
        while (!is_word && identifier.starts_with('0')) identifier.remove_prefix(1);
        return std::tuple{is_word, is_word ? 0 : identifier.size(), identifier};
    };
    return key_of(a) <=> key_of(b);
}

/// "No rest" is the release itself and greater than any rest.
std::strong_ordering compare_rest(std::string_view a, std::string_view b) noexcept {
    if (a.empty() || b.empty()) return a.empty() <=> b.empty();
    // The first identifier compares as text even if it is a number, as in every release.
    std::strong_ordering order = take_dotted_part(a) <=> take_dotted_part(b);
    while (order == 0 && !a.empty() && !b.empty()) {
        const std::string_view next_of_a = take_dotted_part(a);
        order = compare_identifiers(next_of_a, take_dotted_part(b));
    }
    return order != 0 ? order : a.size() <=> b.size();
}

} // namespace

AppVersion::AppVersion() : text_("0.0.0") {}

result<AppVersion> AppVersion::parse(std::string_view text) {
    if (const auto inner = unwrap_version(text))
        if (auto version = parse_unwrapped(*inner); version && version->wrapped_ == text) return version;
    return parse_unwrapped(text);
}

result<AppVersion> AppVersion::parse_unwrapped(std::string_view text) {
    if (text.empty()) return bad_version(text);
    AppVersion version;
    version.text_ = text;
    if (text.find('.') == std::string_view::npos) {
        // A single part takes no "v" and no qualifier: it is a number, or a word compared as text.
        if (const auto number = parse_number(text))
            version.numbers_[0] = *number;
        else
            version.rest_ = text;
        return version;
    }

    std::string_view numbers = text.substr(0, text.find_first_of("-+"));
    const std::string_view suffix = text.substr(numbers.size());
    const bool has_prefix = numbers.starts_with('v');
    if (has_prefix) numbers.remove_prefix(1);
    const auto count = static_cast<std::size_t>(std::ranges::count(numbers, '.')) + 1;
    if (count == 1 || count > dotted_numbers_max) return bad_version(text);
    for (std::size_t i = 0; i < count; ++i) {
        const auto number = parse_number(take_dotted_part(numbers));
        if (!number) return bad_version(text);
        version.numbers_[i] = *number;
    }

    const bool is_semver = suffix.find('.') != std::string_view::npos;
    const auto qualifier = is_semver ? read_semver_qualifier(suffix) : read_plain_qualifier(suffix);
    if (!qualifier) return bad_version(text);
    version.numbers_.back() = qualifier->commit_distance;
    version.rest_ = qualifier->rest;

    if (has_prefix || is_semver || count == dotted_numbers_max) {
        if (text.size() > wrapped_version_bytes_max || text.find(',') != std::string_view::npos)
            return bad_version(text);
        version.wrapped_ = wrap_version(version.text_, version.numbers_);
    }
    return version;
}

std::strong_ordering operator<=>(const AppVersion& a, const AppVersion& b) noexcept {
    if (const auto numbers = a.numbers_ <=> b.numbers_; numbers != 0) return numbers;
    return compare_rest(a.rest_, b.rest_);
}

} // namespace muster
