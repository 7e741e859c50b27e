// SPDX-License-Identifier: Apache-2.0
#include "codec.hpp"

#include "target.hpp"
#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/serializer.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <utility>

namespace muster::management {
namespace {

namespace http = boost::beast::http;

std::string_view view(boost::beast::string_view text) noexcept { return {text.data(), text.size()}; }

Method method_of(http::verb verb) noexcept {
    switch (verb) {
    case http::verb::get: return Method::Get;
    case http::verb::head: return Method::Head;
    case http::verb::post: return Method::Post;
    case http::verb::put: return Method::Put;
    case http::verb::delete_: return Method::Delete;
    default: return Method::Other;
    }
}

} // namespace

struct RequestReader::Parser : http::request_parser<http::string_body> {
    std::size_t head_bytes = 0; ///< parsed so far
};

std::string_view to_string(Method method) noexcept {
    switch (method) {
    case Method::Get: return "GET";
    case Method::Head: return "HEAD";
    case Method::Post: return "POST";
    case Method::Put: return "PUT";
    case Method::Delete: return "DELETE";
    case Method::Other: break;
    }
    return "another method";
}

Response message(int status, std::string_view text) {
    Response response;
    response.status = status;
    response.body = boost::json::serialize(boost::json::object{{"message", text}});
    return response;
}

RequestReader::RequestReader(RequestLimits limits) : limits_(limits) {}
RequestReader::~RequestReader() = default;

void RequestReader::feed(std::string_view bytes) {
    input_.erase(0, std::exchange(parsed_, 0));
    input_ += bytes;
}

bool RequestReader::idle() const noexcept {
    return !parser_ && input_.find_first_not_of("\r\n", parsed_) == std::string::npos;
}

/// With its memory: most connections are idle.
void RequestReader::drop_input() noexcept {
    std::string{}.swap(input_);
    parsed_ = 0;
}

RequestReader::Next RequestReader::refuse(int status, std::string_view why) {
    refusal_ = message(status, why);
    drop_input();
    return Next::Refused;
}

RequestReader::Next RequestReader::next() {
    if (refusal_.status >= 400) return Next::Refused;
    // Empty lines before a request are skipped (RFC 9112 §2.2).
    if (!parser_) parsed_ = std::min(input_.find_first_not_of("\r\n", parsed_), input_.size());
    if (parsed_ == input_.size()) {
        drop_input();
        return Next::NeedMore;
    }
    if (!parser_) {
        parser_ = std::make_unique<Parser>();
        parser_->header_limit(static_cast<std::uint32_t>(limits_.header_bytes_max));
        parser_->body_limit(limits_.body_bytes_max);
    }
    boost::system::error_code error;
    while (parsed_ < input_.size() && !parser_->is_done()) {
        const bool is_head = !parser_->is_header_done();
        const std::size_t used = parser_->put(boost::asio::buffer(input_) + parsed_, error);
        parsed_ += used;
        if (is_head) parser_->head_bytes += used;
        // Beast limits only what it has not parsed yet: a head could go on for ever, line by line.
        if (error == http::error::header_limit || error == http::error::buffer_overflow ||
            parser_->head_bytes > limits_.header_bytes_max)
            return refuse(431, fmt::format("the request header exceeds {} bytes", limits_.header_bytes_max));
        if (error == http::error::need_more) return Next::NeedMore;
        if (error == http::error::body_limit)
            return refuse(413, fmt::format("the request body exceeds {} bytes", limits_.body_bytes_max));
        if (error == http::error::bad_version) return refuse(505, "use HTTP/1.1");
        if (error) return refuse(400, "malformed HTTP request: " + error.message());
        if (!is_head) continue;
        if (parser_->get().count(http::field::expect) > 0)
            return refuse(417, "the Expect header is not supported; send the body with the request");
        // Beast 1.81 limits neither the lines between chunks nor the trailer, and its assertions end the
        // process when the last chunk comes in pieces.
        if (parser_->get().count(http::field::transfer_encoding) > 0)
            return refuse(411, "send the body with Content-Length, without Transfer-Encoding");
    }
    return parser_->is_done() ? understand() : Next::NeedMore;
}

/// The parser's message as a Request.
RequestReader::Next RequestReader::understand() {
    const auto& head = parser_->get();
    request_ = {};
    request_.method = method_of(head.method());
    request_.keep_alive = head.keep_alive();
    request_.chunked = head.version() >= 11;
    request_.authorization = view(head[http::field::authorization]);
    request_.accept = view(head[http::field::accept]);
    if (const auto origin = head.find(http::field::origin); origin != head.end())
        request_.origin = view(origin->value());
    const auto hosts = head.count(http::field::host);
    if (hosts > 1 || (hosts == 0 && request_.chunked))
        return refuse(400, "the request must have exactly one Host header");
    request_.host = view(head[http::field::host]);
    std::string_view target = view(head.target());
    // The form for proxies, which a server has to take, too (RFC 9112 §3.2.2).
    if (target.starts_with("http://") || target.starts_with("https://")) {
        target.remove_prefix(target.find("//") + 2);
        const auto path = target.find_first_of("/?");
        request_.host = target.substr(0, path);
        target = path == std::string_view::npos || target[path] == '?' ? "/" : target.substr(path);
    }
    if (!target.starts_with('/')) return refuse(400, "the target must begin with /");
    const auto question = target.find('?');
    request_.path = target.substr(0, question);
    if (question != std::string_view::npos) {
        auto query = parse_query(target.substr(question + 1));
        if (!query) return refuse(400, "the query is malformed");
        request_.query = std::move(*query);
    }
    auto form = parse_form(view(head[http::field::content_type]), head.body());
    if (!form) return refuse(400, "the form is malformed");
    request_.form = std::move(*form);
    return Next::Request;
}

Request RequestReader::take() {
    parser_.reset();
    return std::move(request_);
}

std::string head_of(const Response& response, const Request* request) {
    http::response<http::empty_body> head;
    head.version(11);
    head.result(static_cast<unsigned>(response.status));
    head.set(http::field::server, "muster");
    head.set(http::field::content_type, response.type);
    head.set(http::field::cache_control, "no-store");
    // A browser must not guess another type, nor show an answer inside of a foreign page.
    head.set("X-Content-Type-Options", "nosniff");
    for (const Field& field : response.fields) head.set(field.name, field.value);
    const bool in_pieces = response.more || response.events;
    const bool chunked = in_pieces && request != nullptr && request->chunked;
    if (chunked)
        head.chunked(true);
    else if (!in_pieces)
        head.content_length(response.body.size());
    head.keep_alive(request != nullptr && request->keep_alive && (chunked || !in_pieces));
    http::response_serializer<http::empty_body> serializer(head);
    serializer.split(true);
    std::string text;
    boost::system::error_code error;
    while (!serializer.is_header_done() && !error)
        serializer.next(error, [&](boost::system::error_code&, const auto& buffers) {
            std::size_t size = 0;
            for (auto it = boost::asio::buffer_sequence_begin(buffers);
                 it != boost::asio::buffer_sequence_end(buffers); ++it) {
                const boost::asio::const_buffer part(*it);
                text.append(static_cast<const char*>(part.data()), part.size());
                size += part.size();
            }
            serializer.consume(size);
        });
    return text;
}

std::string framed(std::string_view piece, bool chunked) {
    return chunked ? fmt::format("{:x}\r\n{}\r\n", piece.size(), piece) : std::string{piece};
}

} // namespace muster::management
