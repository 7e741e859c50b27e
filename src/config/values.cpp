// SPDX-License-Identifier: Apache-2.0
#include <muster/config/values.hpp>

#include "base/ascii.hpp"
#include "base/setting_limits.hpp"
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <limits>
#include <optional>
#include <span>

namespace muster::config {
namespace {

constexpr std::uint64_t amount_max = std::numeric_limits<std::uint64_t>::max();

struct Unit {
    std::string_view names; ///< separated by blanks; the first is printed
    std::uint64_t factor;

    std::string_view name() const noexcept { return names.substr(0, names.find(' ')); }
};
constexpr Unit time_units[] = {{"d day days", 86'400'000},
                               {"h hour hours", 3'600'000},
                               {"m min minute minutes", 60'000},
                               {"s sec second seconds", 1000},
                               {"ms millis millisecond milliseconds", 1}};
constexpr Unit binary_units[] = {
    {"TiB Ti", 1ULL << 40U}, {"GiB Gi", 1ULL << 30U}, {"MiB Mi", 1ULL << 20U}, {"KiB Ki", 1ULL << 10U}};
constexpr Unit decimal_units[] = {
    {"TB", 1'000'000'000'000}, {"GB", 1'000'000'000}, {"MB", 1'000'000}, {"kB KB", 1000}, {"B", 1}};

const Unit* find_unit(std::span<const Unit> units, std::string_view name) {
    const std::string word = fmt::format(" {} ", name);
    for (const Unit& unit : units)
        if (fmt::format(" {} ", unit.names).find(word) != std::string::npos) return &unit;
    return nullptr;
}

Error unreadable(std::string_view text, std::string_view problem, std::string advice = {}) {
    return {Errc::invalid_argument, fmt::format("'{}' {}", text, problem), std::move(advice)};
}

/// "1.5 GiB", cut into its parts.
struct Quantity {
    std::string_view whole;
    std::string_view fraction; ///< without trailing zeros
    std::string_view unit;
};

template <class Predicate>
std::string_view take_while(std::string_view& text, Predicate predicate) {
    const auto taken = text.substr(0, std::ranges::find_if_not(text, predicate) - text.begin());
    text.remove_prefix(taken.size());
    return taken;
}

/// Removes one quantity, and the blanks after it, from the front of `text`.
std::optional<Quantity> take_quantity(std::string_view& text) {
    const auto is_blank = [](char c) { return c == ' '; };
    Quantity quantity;
    quantity.whole = take_while(text, ascii::is_digit);
    if (quantity.whole.empty()) return std::nullopt;
    if (text.starts_with('.')) {
        text.remove_prefix(1);
        const auto digits = take_while(text, ascii::is_digit);
        if (digits.empty()) return std::nullopt;
        quantity.fraction = digits.substr(0, digits.find_last_not_of('0') + 1);
    }
    take_while(text, is_blank);
    quantity.unit = take_while(text, ascii::is_letter);
    take_while(text, is_blank);
    return quantity;
}

/// The exact product. Errors, without texts: too_large, and malformed if it is not a whole number.
result<std::uint64_t> scaled(const Quantity& quantity, std::uint64_t factor) {
    // From the last digit to the first: if one step leaves a remainder, so does the sum.
    std::uint64_t part = 0;
    for (auto digit = quantity.fraction.rbegin(); digit != quantity.fraction.rend(); ++digit) {
        part += static_cast<std::uint64_t>(*digit - '0') * factor;
        if (part % 10 != 0) return Error{Errc::malformed, {}, {}};
        part /= 10;
    }
    std::uint64_t whole = 0;
    const auto read =
        std::from_chars(quantity.whole.data(), quantity.whole.data() + quantity.whole.size(), whole);
    if (read.ec != std::errc{} || whole > (amount_max - part) / factor) return Error{Errc::too_large, {}, {}};
    return whole * factor + part;
}

std::string_view without_plus(std::string_view text) noexcept {
    return text.starts_with('+') ? text.substr(1) : text;
}

} // namespace

result<std::chrono::milliseconds> parse_duration(std::string_view text) {
    text = ascii::trimmed(text);
    const auto invalid = [text] {
        return unreadable(text, "is not a duration", "write 500ms, 1.5s or 1m30s");
    };
    constexpr auto total_max = static_cast<std::uint64_t>(setting_duration_max.count());
    std::uint64_t total = 0;
    std::span<const Unit> allowed = time_units;
    std::string_view rest = without_plus(text);
    const bool is_bare = ascii::is_digits(rest);
    do {
        const auto quantity = take_quantity(rest);
        const Unit* const unit = quantity ? find_unit(allowed, is_bare ? "ms" : quantity->unit) : nullptr;
        if (unit == nullptr) return invalid();
        allowed = allowed.subspan(unit - allowed.data() + 1);
        const auto amount = scaled(*quantity, unit->factor);
        if (!amount && amount.error() == Errc::malformed)
            return unreadable(text, "is not a whole number of milliseconds");
        if (!amount || *amount > total_max - total)
            return unreadable(text, "is too long", "use at most 8760h");
        total += *amount;
    } while (!rest.empty());
    return std::chrono::milliseconds{static_cast<std::int64_t>(total)};
}

std::string format_duration(std::chrono::milliseconds duration) {
    if (duration.count() <= 0) return fmt::format("{}ms", duration.count());
    auto rest = static_cast<std::uint64_t>(duration.count());
    std::string text;
    for (const Unit& unit : time_units) {
        if (unit.factor == 1000 && rest > 1000)
            return text + fmt::format("{}s", static_cast<double>(rest) / 1000);
        if (rest >= unit.factor) text += fmt::format("{}{}", rest / unit.factor, unit.name());
        rest %= unit.factor;
    }
    return text;
}

result<std::uint64_t> parse_size(std::string_view text) {
    text = ascii::trimmed(text);
    if (auto bytes = parse_integer(text)) return bytes;
    std::string_view rest = without_plus(text);
    const auto quantity = take_quantity(rest);
    const Unit* unit = quantity ? find_unit(binary_units, quantity->unit) : nullptr;
    if (quantity && unit == nullptr) unit = find_unit(decimal_units, quantity->unit);
    if (unit == nullptr || !rest.empty())
        return unreadable(text, "is not a size", "write 4096, 64KiB, 16MiB or 16MB");
    auto bytes = scaled(*quantity, unit->factor);
    if (bytes) return bytes;
    return unreadable(text,
                      bytes.error() == Errc::malformed ? "is not a whole number of bytes" : "is too large");
}

std::string format_size(std::uint64_t bytes) {
    for (const Unit& unit : binary_units)
        if (bytes != 0 && bytes % unit.factor == 0)
            return fmt::format("{}{}", bytes / unit.factor, unit.name());
    return fmt::to_string(bytes);
}

result<std::uint64_t> parse_integer(std::string_view text) {
    text = ascii::trimmed(text);
    std::string_view digits = without_plus(text);
    if (digits.size() > 1 && digits.starts_with('0') && ascii::is_digits(digits))
        return unreadable(text, "has a leading zero, so it could be octal", "write it without that zero");
    int base = 10;
    if (digits.starts_with("0x") || digits.starts_with("0X")) {
        base = 16;
        digits.remove_prefix(2);
    }
    std::uint64_t number = 0;
    const char* const end = digits.data() + digits.size();
    const auto [rest, code] = std::from_chars(digits.data(), end, number, base);
    if (code == std::errc::result_out_of_range) return unreadable(text, "is too large");
    if (code != std::errc{} || rest != end) return unreadable(text, "is not a whole number of 0 or more");
    return number;
}

result<double> parse_real(std::string_view text) {
    text = ascii::trimmed(text);
    const std::string_view digits = without_plus(text);
    double number = 0;
    const char* const end = digits.data() + digits.size();
    const auto [rest, code] = std::from_chars(digits.data(), end, number);
    if (code != std::errc{} || rest != end || !std::isfinite(number))
        return unreadable(text, "is not a finite number");
    return number;
}

result<bool> parse_boolean(std::string_view text) {
    text = ascii::trimmed(text);
    const std::string word = ascii::lower(text);
    for (const std::string_view yes : {"true", "on", "yes", "enable", "1"})
        if (word == yes) return true;
    for (const std::string_view no : {"false", "off", "no", "disable", "0"})
        if (word == no) return false;
    return unreadable(text, "is neither true nor false");
}

std::vector<std::string> split_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        const auto end = std::min(text.find_first_of(",\n"), text.size());
        if (const auto item = ascii::trimmed(text.substr(0, end)); !item.empty()) items.emplace_back(item);
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return items;
}

} // namespace muster::config
