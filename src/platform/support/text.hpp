// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Text that goes to or comes from a server.
#include <cstddef>
#include <string>
#include <string_view>

namespace muster::platform {

/// A server's text for an error message: one line of printable ASCII, cut after `bytes_max` bytes.
std::string printable(std::string_view text, std::size_t bytes_max = 300);

/// Whether `text` has only printable ASCII without spaces, and so fits into a request line or header field.
bool is_visible_ascii(std::string_view text) noexcept;

std::string_view without_trailing_newlines(std::string_view text) noexcept;

} // namespace muster::platform
