// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HTTP/1.1 requests to bytes, and bytes to replies. No I/O. codec.cpp is the only file that includes Beast.
#include "url.hpp"
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/error.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster::platform::http {

struct Request {
    std::string method = "GET";
    std::string target;        ///< path and query, percent-encoded; follows the URL's base
    std::string authorization; ///< the whole field value; empty: none
    std::string content_type;  ///< of the body
    std::string body;
};

struct ReplyHead {
    int status = 0;
    std::optional<std::uint64_t> content_length;
    std::optional<std::chrono::seconds> retry_after; ///< only the form in seconds
};

/// Limit of a reply's header, and of each chunk line and the trailer.
inline constexpr std::size_t header_bytes_max = 32 * 1024;

/// Asks the server to close the connection after its reply.
/// Errors: invalid_argument, for a target or credentials that are too long or have control characters.
result<std::string> serialize(const Url& url, const Request& request);

/// Parses one reply, which may arrive in any pieces. Skips interim (1xx) replies. Errors have no subject, and
/// the parser must not be used after one.
class ReplyParser {
public:
    ReplyParser();
    ~ReplyParser();
    ReplyParser(const ReplyParser&) = delete;
    ReplyParser& operator=(const ReplyParser&) = delete;

    /// Errors: malformed, too_large.
    result<void> feed(std::string_view bytes);
    /// The server has closed the connection. Errors: end_of_stream, if the reply is incomplete.
    result<void> finish();

    /// Null until the header is complete.
    const ReplyHead* head() const noexcept;
    /// The decoded body bytes since the last call. The caller limits their total.
    std::string take_body();
    bool done() const noexcept;

private:
    class Parser;
    result<std::size_t> next_unit(std::string_view input) const;

    std::unique_ptr<Parser> parser_;
    std::string input_; ///< an incomplete header, chunk line or trailer
    int interim_replies_ = 0;
};

} // namespace muster::platform::http
