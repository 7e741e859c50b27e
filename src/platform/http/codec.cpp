// SPDX-License-Identifier: Apache-2.0
#include "codec.hpp"

#include "platform/support/text.hpp"
#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/core/buffers_range.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/serializer.hpp>
#include <charconv>
#include <fmt/format.h>
#include <utility>

namespace muster::platform::http {
namespace {

namespace beast_http = boost::beast::http;

constexpr int interim_replies_max = 8;
constexpr std::string_view line_end = "\r\n";
constexpr std::string_view block_end = "\r\n\r\n";

/// The length of `text` through the first `mark` at or after `from`. 0: there is none.
std::size_t length_through(std::string_view text, std::string_view mark, std::size_t from = 0) noexcept {
    const std::size_t at = text.find(mark, from);
    return at == std::string_view::npos ? 0 : at + mark.size();
}

/// The length of the chunk line at `start`, with the trailer if it is the last chunk. 0: incomplete.
std::size_t chunk_line_length(std::string_view input, std::size_t start) noexcept {
    const std::size_t length = length_through(input, line_end, start);
    if (length == 0) return 0;
    const char after_zeros = input[input.find_first_not_of('0', start)];
    const bool is_last = input[start] == '0' && std::string_view{"123456789abcdefABCDEF"}.find(after_zeros) ==
                                                    std::string_view::npos;
    return is_last ? length_through(input, block_end, start) : length;
}

bool fits_in_header(std::string_view text) noexcept {
    return text.size() <= header_bytes_max && std::ranges::none_of(text, [](char c) {
               return static_cast<unsigned char>(c) < ' ' || c == 0x7f;
           });
}

} // namespace

result<std::string> serialize(const Url& url, const Request& request) {
    const std::string target = url.base + request.target;
    if (!fits_in_header(target) || !is_visible_ascii(target) || !fits_in_header(url.host))
        return Error{Errc::invalid_argument, {}, "the URL is too long or is not percent-encoded", {}};
    if (!fits_in_header(request.authorization))
        return Error{Errc::invalid_argument, {}, "the token is too long or has control characters", {}};

    beast_http::request<beast_http::empty_body> message;
    message.method_string(request.method);
    message.target(target);
    message.set(beast_http::field::host, url.authority());
    message.set(beast_http::field::user_agent, "muster");
    message.set(beast_http::field::connection, "close");
    if (!request.authorization.empty()) message.set(beast_http::field::authorization, request.authorization);
    if (!request.content_type.empty()) message.set(beast_http::field::content_type, request.content_type);
    if (request.method != "GET") message.content_length(request.body.size());

    std::string bytes;
    beast_http::request_serializer<beast_http::empty_body> serializer{message};
    boost::system::error_code error;
    while (!error && !serializer.is_done()) {
        const std::size_t before = bytes.size();
        serializer.next(error, [&bytes](boost::system::error_code&, const auto& buffers) {
            for (const boost::asio::const_buffer part : boost::beast::buffers_range_ref(buffers))
                bytes.append(static_cast<const char*>(part.data()), part.size());
        });
        serializer.consume(bytes.size() - before);
    }
    if (error) return Error{Errc::invalid_argument, {}, error.message(), {}};
    return bytes + request.body;
}

class ReplyParser::Parser final : public beast_http::basic_parser<false> {
public:
    Parser() {
        header_limit(static_cast<std::uint32_t>(2 * header_bytes_max)); // next_unit() enforces the real one
        body_limit(boost::none);
    }

    ReplyHead reply_head;
    std::string body;
    std::uint64_t chunk_bytes_left = 0;
    bool follows_chunk = false; ///< a line end precedes the next chunk line

private:
    using Text = boost::beast::string_view;
    using Failure = boost::system::error_code;

    void on_request_impl(beast_http::verb, Text, Text, int, Failure&) override {}
    void on_response_impl(int code, Text, int, Failure&) override { reply_head.status = code; }
    void on_field_impl(beast_http::field name, Text, Text value, Failure&) override {
        if (name != beast_http::field::retry_after) return;
        std::uint32_t seconds = 0;
        if (std::from_chars(value.data(), value.data() + value.size(), seconds).ec == std::errc{})
            reply_head.retry_after = std::chrono::seconds{seconds};
    }
#if BOOST_VERSION >= 109000
    void on_trailer_field_impl(beast_http::field, Text, Text, Failure&) override {}
#endif
    void on_header_impl(Failure&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>&, Failure&) override {}
    std::size_t on_body_impl(Text bytes, Failure&) override {
        body.append(bytes.data(), bytes.size());
        return bytes.size();
    }
    void on_chunk_header_impl(std::uint64_t size, Text, Failure&) override {
        chunk_bytes_left = size;
        follows_chunk = true;
    }
    std::size_t on_chunk_body_impl(std::uint64_t, Text bytes, Failure& failure) override {
        chunk_bytes_left -= bytes.size();
        return on_body_impl(bytes, failure);
    }
    void on_finish_impl(Failure&) override {}
};

ReplyParser::ReplyParser() : parser_(std::make_unique<Parser>()) {}
ReplyParser::~ReplyParser() = default;

/// How much of `input` Beast may see; 0 if more is needed. Beast 1.81 limits neither chunk lines nor the
/// trailer, and asserts when the last chunk arrives in pieces, so it gets these only when they are complete.
result<std::size_t> ReplyParser::next_unit(std::string_view input) const {
    const bool in_header = !parser_->is_header_done();
    if (!in_header && (!parser_->chunked() || parser_->chunk_bytes_left > 0)) return input.size();
    constexpr std::string_view protocol = "HTTP/1.";
    if (in_header && !protocol.starts_with(input.substr(0, protocol.size())))
        return Error{Errc::malformed, {}, "the reply is not HTTP: " + printable(input, 40), {}};
    const std::string_view window = input.substr(0, header_bytes_max);
    const std::size_t length = in_header
                                   ? length_through(window, block_end)
                                   : chunk_line_length(window, parser_->follows_chunk ? line_end.size() : 0);
    if (length > 0 || input.size() < header_bytes_max) return length;
    return Error{Errc::too_large,
                 {},
                 fmt::format("the reply's {} exceeds {} bytes",
                             in_header ? "header" : "chunk line or trailer", header_bytes_max),
                 {}};
}

result<void> ReplyParser::feed(std::string_view bytes) {
    input_ += bytes;
    std::string_view rest = input_;
    while (!rest.empty() && !done()) {
        const auto length = next_unit(rest);
        if (!length) return length.error();
        if (*length == 0) break;
        const bool was_in_header = !parser_->is_header_done();
        boost::system::error_code error;
        rest.remove_prefix(parser_->put(boost::asio::const_buffer{rest.data(), *length}, error));
        if (error) return Error{Errc::malformed, {}, "the reply is not valid HTTP: " + error.message(), {}};
        if (!was_in_header || !parser_->is_header_done()) continue;
        if (parser_->reply_head.status / 100 == 1) {
            if (++interim_replies_ > interim_replies_max)
                return Error{Errc::malformed, {}, "the server sends only interim (1xx) replies", {}};
            parser_ = std::make_unique<Parser>();
        } else if (const auto announced = parser_->content_length(); announced && !done()) {
            parser_->reply_head.content_length = *announced;
        }
    }
    input_.erase(0, done() ? input_.size() : input_.size() - rest.size());
    return {};
}

result<void> ReplyParser::finish() {
    if (done()) return {};
    if (!parser_->is_header_done())
        return Error{Errc::end_of_stream, {}, "the connection closed before a reply arrived", {}};
    boost::system::error_code error;
    parser_->put_eof(error);
    if (error) return Error{Errc::end_of_stream, {}, "the reply is truncated", {}};
    return {};
}

const ReplyHead* ReplyParser::head() const noexcept {
    return parser_->is_header_done() ? &parser_->reply_head : nullptr;
}

std::string ReplyParser::take_body() { return std::exchange(parser_->body, {}); }

bool ReplyParser::done() const noexcept { return parser_->is_done(); }

} // namespace muster::platform::http
