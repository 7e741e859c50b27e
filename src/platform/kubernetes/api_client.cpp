// SPDX-License-Identifier: Apache-2.0
#include "api_client.hpp"

#include "base/byte_encoding.hpp"
#include "platform/support/json.hpp"
#include "platform/support/text.hpp"
#include "tls/secret_file.hpp"
#include <algorithm>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <utility>

namespace muster::platform::kubernetes {
namespace {

constexpr std::chrono::seconds token_refresh_interval{60};
constexpr std::chrono::seconds retry_after_min{1};
constexpr std::chrono::seconds retry_after_max{30};

} // namespace

ApiClient::ApiClient(net::Runtime& runtime, Access access)
    : runtime_(runtime), access_(std::move(access)),
      token_file_(runtime, "token file", access_.token_file, token_bytes_max) {}

std::string ApiClient::describe(std::string_view verb, Resource resource) const {
    return fmt::format("{} {} in namespace {} at {}", verb, resource.plural, access_.namespace_name,
                       access_.server.url.to_string());
}

http::Request ApiClient::request_for(std::string method, Resource resource, const std::string& suffix) const {
    http::Request request;
    request.method = std::move(method);
    request.target =
        fmt::format("{}/namespaces/{}/{}{}", resource.api, access_.namespace_name, resource.plural, suffix);
    if (request.method != "GET") request.content_type = "application/json";
    return request;
}

net::Task<ApiClient::Object> ApiClient::get(Resource resource, std::string name, Instant deadline) {
    return call("get", resource, request_for("GET", resource, '/' + percent_encoded(name)), deadline);
}

net::Task<ApiClient::Object> ApiClient::create(Resource resource, boost::json::value object,
                                               Instant deadline) {
    http::Request request = request_for("POST", resource, {});
    request.body = boost::json::serialize(object);
    return call("create", resource, std::move(request), deadline);
}

net::Task<ApiClient::Object> ApiClient::update(Resource resource, boost::json::value object, DryRun dry_run,
                                               Instant deadline) {
    const std::string name = percent_encoded(string_at(object, "/metadata/name"));
    http::Request request =
        request_for("PUT", resource, fmt::format("/{}{}", name, dry_run == DryRun::Yes ? "?dryRun=All" : ""));
    request.body = boost::json::serialize(object);
    return call("update", resource, std::move(request), deadline);
}

net::Task<result<void>> ApiClient::list(Resource resource, std::string label_selector, OnItem on_item,
                                        Instant deadline) {
    const std::string query =
        fmt::format("?labelSelector={}&limit={}", percent_encoded(label_selector), page_items_max);
    std::string continuation;
    for (std::size_t pages = 0; pages < pages_max; ++pages) {
        http::Request request = request_for("GET", resource, query + continuation);
        const Object page = co_await call("list", resource, std::move(request), deadline);
        if (!page) co_return page.error();
        const boost::json::array* const items = value_at(*page, "/items").if_array();
        if (items == nullptr)
            co_return Error{Errc::malformed, describe("list", resource), "the reply has no items", {}};
        for (const boost::json::value& item : *items) on_item(item);
        const std::string next = string_at(*page, "/metadata/continue");
        if (next.empty()) co_return result<void>{};
        continuation = "&continue=" + percent_encoded(next);
    }
    co_return Error{Errc::too_large,
                    describe("list", resource),
                    fmt::format("the list has more than {} pages: use a narrower selector", pages_max),
                    {}};
}

net::Task<result<void>> ApiClient::read_token(Instant deadline) {
    const auto content = co_await token_file_.read(deadline);
    if (!content && content.error() == Errc::cancelled) co_return content.error();
    using Tokens = result<std::vector<std::string>>;
    const Tokens tokens = content ? tls::tokens_of(token_file_.path(), *content) : Tokens{content.error()};
    if (tokens) token_ = tokens->front();
    // The previous token may still be valid while the file is unreadable or half written.
    if (token_.empty()) co_return Error{Errc::permission_denied, {}, tokens.error().message(), {}};
    token_stale_at_ = runtime_.monotonic_now() + token_refresh_interval;
    co_return result<void>{};
}

/// Terminates: a 401 is repeated once, and every 429 uses up a second or more of the deadline.
net::Task<result<http::Reply>> ApiClient::send(http::Request request, Instant deadline) {
    if (runtime_.monotonic_now() >= token_stale_at_) {
        const auto loaded = co_await read_token(deadline);
        if (!loaded) co_return loaded.error();
    }
    for (bool token_is_reread = false;;) {
        if (throttled_until_ >= deadline)
            co_return Error{Errc::limit_reached, {}, "the server throttles requests (429)", {}};
        if (throttled_until_ > runtime_.monotonic_now()) {
            const auto slept = co_await runtime_.sleep_until(throttled_until_);
            if (!slept) co_return slept.error();
        }
        request.authorization = "Bearer " + token_;
        auto fetching = http::fetch(runtime_, access_.server, request, deadline, reply_bytes_max);
        auto reply = co_await std::move(fetching);
        if (reply && reply->head.status == 429) {
            const auto pause = reply->head.retry_after.value_or(retry_after_min);
            throttled_until_ = runtime_.monotonic_now() + std::clamp(pause, retry_after_min, retry_after_max);
            continue;
        }
        if (!reply || reply->head.status != 401 || std::exchange(token_is_reread, true)) co_return reply;
        const std::string refused = token_;
        const auto loaded = co_await read_token(deadline);
        if (!loaded) co_return loaded.error();
        if (token_ == refused) co_return reply;
    }
}

net::Task<ApiClient::Object> ApiClient::call(std::string_view verb, Resource resource, http::Request request,
                                             Instant deadline) {
    const auto reply = co_await send(std::move(request), deadline);
    if (!reply) {
        Error error = reply.error();
        error.subject = describe(verb, resource);
        if (error == Errc::not_found) // callers read not_found as a missing object
            error = Error{Errc::unreachable, error.subject, "the host name does not resolve", {}};
        co_return error;
    }
    if (reply->head.status / 100 != 2) co_return refusal(verb, resource, *reply);
    co_return parse_object(reply->body, describe(verb, resource));
}

Error ApiClient::refusal(std::string_view verb, Resource resource, const http::Reply& reply) const {
    Error error{Errc::io,
                describe(verb, resource),
                fmt::format("HTTP {}: {}", reply.head.status, error_text_of(reply.body)),
                {}};
    switch (reply.head.status) {
    case 400:
    case 422: error.code = Errc::invalid_argument; break;
    case 401:
        error.code = Errc::permission_denied;
        error.advice =
            fmt::format("the server rejects the token in {} ({})", token_file_.path(), error.advice);
        break;
    case 403:
        error.code = Errc::permission_denied;
        error.advice = fmt::format("grant the verb \"{}\" on the resource \"{}\" to the service account ({})",
                                   verb, resource.plural, error.advice);
        break;
    case 404: error.code = Errc::not_found; break;
    case 409: error.code = Errc::illegal_transition; break;
    default: break;
    }
    return error;
}

} // namespace muster::platform::kubernetes
