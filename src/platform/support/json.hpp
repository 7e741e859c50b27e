// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads JSON that a server sent, in which any field may be missing or of another type.
#include <boost/json/value.hpp>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster::platform {

/// Errors: malformed, about `subject`, unless `text` is a JSON object.
result<boost::json::value> parse_object(std::string_view text, const std::string& subject);

/// The value at a JSON pointer such as "/metadata/uid". A null value if there is none.
const boost::json::value& value_at(const boost::json::value& root, std::string_view pointer);

/// The string at a JSON pointer. Empty if there is none.
std::string string_at(const boost::json::value& root, std::string_view pointer);

/// The explanation in the body of an error reply, as printable(): its JSON field "message", or else its text.
std::string error_text_of(std::string_view body);

} // namespace muster::platform
