// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Takes apart what a request names: percent signs, queries and forms.
#include "http.hpp"

namespace muster::management {

/// "%2F" to "/", and with `plus` also "+" to " ". nullopt for a percent sign without two hexadecimal digits,
/// and for text that is no UTF-8 or contains NUL.
std::optional<std::string> percent_decoded(std::string_view text, bool plus = false);
/// The same for the key of an entity, which may have any bytes.
std::optional<std::string> percent_decoded_bytes(std::string_view text, bool plus = false);

/// "a=1&b=2&b=3" in order. nullopt for a bad percent sign or more than `fields_max` fields.
/// All values are text, except those of "key*": an entity's key may have any bytes.
std::optional<std::vector<Field>> parse_query(std::string_view text);
inline constexpr std::size_t fields_max = 64;

/// The fields of a form by its Content-Type. Another type has none. nullopt: it is malformed.
std::optional<std::vector<Field>> parse_form(std::string_view content_type, std::string_view body);

/// Whether two texts are equal but for the case of ASCII letters.
bool equal_ignoring_case(std::string_view a, std::string_view b) noexcept;

} // namespace muster::management
