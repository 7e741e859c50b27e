// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads text files as editors save them. The parsers of the text accept CR LF as well as LF.
#include "input_file.hpp"
#include <cstddef>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster {

/// The whole file without a byte order mark; it may be empty. Blocks. `what` names the file in errors, as in
/// "token file". Errors: those of InputFile and of check_utf8().
result<std::string> read_text_file(std::string_view what, const std::string& path, std::size_t bytes_max,
                                   FileKind kind);

// The steps of read_text_file(), for a secret, which must not be copied.

/// Editors on Windows put one at the start of a UTF-8 file.
std::string_view without_byte_order_mark(std::string_view text) noexcept;
/// The rest of a line after a # is not checked, because a comment in Latin-1 does no harm.
/// Errors: malformed, with `subject` and the line's number but never its text.
result<void> check_utf8(std::string_view subject, std::string_view text);

} // namespace muster
