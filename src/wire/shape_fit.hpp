// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Whether a state of one shape may be decoded as another (guide/persistence.md).
#include "shape.hpp"

namespace muster::wire {

/// Bincode does not mark the end of a struct, so it cannot gain fields.
enum class AppendedFields : std::uint8_t { Allowed, Refused };

/// Succeeds if the reader decodes each value of `written` to the same meaning, or fails to decode it. Either
/// side may have appended fields, enumerators and alternatives. Error: mismatch, with the field as its
/// subject, such as "state.lines[].count", and the change and its remedy as its advice. `root` begins the
/// subject.
result<void> check_fit(const Shape& written, const Shape& reader, std::string_view root = "state",
                       AppendedFields appended = AppendedFields::Allowed);
/// The same for two texts. A shape that cannot be parsed, such as one beyond the limits, fits any other.
result<void> check_fit_of_texts(std::string_view written, std::string_view reader, std::string_view root,
                                AppendedFields appended = AppendedFields::Allowed);

} // namespace muster::wire
