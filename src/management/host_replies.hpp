// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Turns a host's replies to an operator's asks into the responses of `muster entity`.
#include "routes.hpp"

namespace muster::management {

/// For an encoded KeyListPage.
Response key_page_response(std::string_view reply);
/// Adds the members of a reply in JSON to `body`. Keys become text, each with a percent-encoded form.
Response facts_response(boost::json::object body, std::string_view reply);
/// `operation` is the manifest of the ask that has failed.
Response refusal_response(const Error& why, std::string_view operation);

/// An even number of hexadecimal digits, possibly none.
bool is_hex(std::string_view text) noexcept;

} // namespace muster::management
