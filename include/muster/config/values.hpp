// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Durations, sizes, numbers and lists as operators write them. Pure functions. Blanks around a value are
/// ignored. Errors: invalid_argument, whose subject is a sentence that quotes the text.
#include <muster/language.hpp> // first

#include <chrono>
#include <cstdint>
#include <muster/error.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::config {

/// Reads "250ms", "1.5s", "1m30s" or "20 seconds". The units are ms, s, m, h and d, largest first. A whole
/// number without a unit is milliseconds. The result is a whole number of milliseconds, from 0 to a year.
result<std::chrono::milliseconds> parse_duration(std::string_view text);
/// "1m30s". parse_duration() reads it back.
std::string format_duration(std::chrono::milliseconds duration);

/// Reads bytes: "4096", "64KiB", "1.5GiB", "16Mi" (powers of 1024) or "16MB" (powers of 1000). "16M" is
/// refused, because Kubernetes and the JVM disagree about its meaning.
result<std::uint64_t> parse_size(std::string_view text);
/// "16MiB", in the largest binary unit that is exact. parse_size() reads it back.
std::string format_size(std::uint64_t bytes);

/// Reads a whole number of 0 or more. "0x10" is hexadecimal, and "010" is refused.
result<std::uint64_t> parse_integer(std::string_view text);
/// Reads a finite number.
result<double> parse_real(std::string_view text);
/// Reads true/false, on/off, yes/no, enable/disable or 1/0, in any letter case.
result<bool> parse_boolean(std::string_view text);

/// Splits at commas and line ends, trims the items and drops the empty ones.
std::vector<std::string> split_list(std::string_view text);

} // namespace muster::config
