// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The one reader of secret and token files, for nodes and the command line. Free of OpenSSL's headers.
#include <cstddef>
#include <muster/error.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::tls {

struct SecretLine {
    std::size_t number = 0; ///< from 1
    std::string_view text;  ///< not empty; its only control characters are inner tabs
};

/// The lines of `text` without a UTF-8 byte order mark, line ends (LF, CRLF, or CR in a text without LF),
/// surrounding blanks, empty lines and # comments. Errors: malformed, with `subject` and the line number but
/// never the line's text.
result<std::vector<SecretLine>> secret_lines(const std::string& subject, std::string_view text);

/// One token per line of secret_lines(), at least one. Tokens are visible ASCII, so they are safe in an HTTP
/// header. Errors: invalid_argument, with `subject` and the line number.
result<std::vector<std::string>> tokens_of(const std::string& subject, std::string_view text);

/// tokens_of() a file or a pipe. Blocks while it reads. Errors: those of read_text_file(), and
/// invalid_argument; the subject starts with `path`.
result<std::vector<std::string>> read_tokens(const std::string& path);

} // namespace muster::tls
