// SPDX-License-Identifier: Apache-2.0
#include "client.hpp"

#include "platform/http/client.hpp"
#include "platform/support/blocking_loop.hpp"
#include <fmt/format.h>
#include <utility>

namespace muster::tools {
namespace {

namespace http = platform::http;

constexpr std::uint16_t management_port = 8558;
constexpr std::size_t body_bytes_max = 256 * 1024 * 1024;
constexpr std::size_t line_bytes_max = 16 * 1024 * 1024;
/// The node sends a comment every ten seconds.
constexpr std::chrono::seconds silence_max{30};

/// Every failure of a request is "unreachable" to the command line, which prints the subject.
Error no_answer(const Error& cause) {
    const std::string why = cause.advice.empty() ? cause.message() : cause.subject + ": " + cause.advice;
    return Error{Errc::unreachable, why, {}, {}};
}

void add_failure(Error& all, const Error& cause) {
    all.subject += (all.subject.empty() ? "" : "; ") + no_answer(cause).subject;
}

http::Request request_of(std::string_view method, std::string_view path, std::string_view form,
                         const std::string& token) {
    return {std::string{method}, std::string{path}, token.empty() ? "" : "Bearer " + token,
            form.empty() ? "" : "application/x-www-form-urlencoded", std::string{form}};
}

/// Returns without an error only if `on_line` ends the stream.
result<void> read_lines(platform::BlockingLoop& loop, http::Exchange& exchange, const std::string& url,
                        const std::function<bool(std::string_view)>& on_line) {
    std::string line;
    while (line.size() <= line_bytes_max) {
        exchange.expires_at(loop.runtime().monotonic_now() + silence_max);
        const auto bytes = loop.run(exchange.read_some());
        if (!bytes) return bytes.error();
        if (bytes->empty()) return Error{Errc::end_of_stream, url, "the stream ended", {}};
        std::string_view rest = *bytes;
        for (auto end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
            line += rest.substr(0, end);
            rest.remove_prefix(end + 1);
            if (line.ends_with('\r')) line.pop_back();
            if (!on_line(line)) return {};
            line.clear();
        }
        line += rest;
    }
    return Error{
        Errc::too_large, url, fmt::format("a line of the stream exceeds {} bytes", line_bytes_max), {}};
}

} // namespace

result<Trust> make_trust(const TrustFiles& files) {
    TrustFiles interactive = files;
    interactive.is_interactive = true;
    return http::Trust::load(interactive, {"--ca-file", "--client-cert"});
}

result<Url> parse_management_url(std::string_view text) { return Url::parse(text, management_port); }

Client::Client(Options options)
    : options_(std::move(options)), loop_(platform::BlockingLoop::create().value()) {}

Client::~Client() = default;

result<Answer> Client::ask(std::string_view method, std::string_view path, std::string_view form) {
    net::Runtime& runtime = loop_->runtime();
    Error failures{Errc::unreachable, {}, {}, {}};
    for (std::size_t i = 0; i < options_.urls.size(); ++i) {
        const std::size_t index = (answered_ + i) % options_.urls.size();
        const auto url = parse_management_url(options_.urls[index]);
        if (!url) return url.error();
        http::Exchange exchange{runtime, {*url, options_.trust}, runtime.monotonic_now() + options_.timeout};
        const auto head = loop_->run(exchange.start(request_of(method, path, form, options_.token)));
        auto body = head ? loop_->run(exchange.read_body(body_bytes_max)) : result<std::string>(head.error());
        if (body) {
            answered_ = index;
            return Answer{head->status, std::move(*body), options_.urls[index]};
        }
        if (exchange.sent() && method != "GET") return no_answer(body.error());
        add_failure(failures, body.error());
    }
    return failures;
}

result<Answer> Client::stream(std::string_view path, const std::function<bool(std::string_view)>& on_line) {
    net::Runtime& runtime = loop_->runtime();
    Error failures{Errc::unreachable, {}, {}, {}};
    for (const std::string& text : options_.urls) {
        const auto url = parse_management_url(text);
        if (!url) return url.error();
        http::Exchange exchange{runtime, {*url, options_.trust}, runtime.monotonic_now() + options_.timeout};
        const auto head = loop_->run(exchange.start(request_of("GET", path, {}, options_.token)));
        if (!head) {
            add_failure(failures, head.error());
            continue;
        }
        if (head->status != 200) {
            auto body = loop_->run(exchange.read_body(body_bytes_max));
            if (!body) return no_answer(body.error());
            return Answer{head->status, std::move(*body), text};
        }
        if (const auto ended = read_lines(*loop_, exchange, text, on_line); !ended)
            return no_answer(ended.error());
        return Answer{200, {}, text};
    }
    return failures;
}

} // namespace muster::tools
