// SPDX-License-Identifier: Apache-2.0
#include "provider.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <muster/net/spawn_blocking.hpp>
#include <stdexcept>

namespace bank {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;

/// Below the entity's turn_timeout (10 s), so that the log names the provider as the cause of a failure.
constexpr std::chrono::seconds call_timeout{5};

asio::awaitable<Verdict> post_payout(ProviderAddress address, std::string id, Transfer transfer) {
    if (address.host.empty()) throw std::runtime_error{"no payment provider is set; use --provider"};
    const auto executor = co_await asio::this_coro::executor;
    asio::ip::tcp::resolver resolver{executor};
    const std::string port = std::to_string(address.port);
    const auto endpoints = co_await resolver.async_resolve(address.host, port, asio::use_awaitable);

    boost::beast::tcp_stream stream{executor};
    stream.expires_after(call_timeout);
    co_await stream.async_connect(endpoints, asio::use_awaitable);

    http::request<http::empty_body> request;
    request.method(http::verb::post);
    request.target("/payouts/" + transfer.account + '/' + std::to_string(transfer.cents));
    request.set(http::field::host, address.host + ':' + port);
    request.set("Idempotency-Key", id);
    request.prepare_payload();
    co_await http::async_write(stream, request, asio::use_awaitable);

    boost::beast::flat_buffer buffer;
    http::response<http::string_body> response;
    co_await http::async_read(stream, buffer, response, asio::use_awaitable);
    if (response.result() == http::status::ok) co_return Verdict::Paid;
    if (response.result() == http::status::payment_required) co_return Verdict::Declined;
    throw std::runtime_error{"the payment provider replied " + std::to_string(response.result_int())};
}

} // namespace

CallProvider http_provider(asio::any_io_executor executor, ProviderAddress address) {
    return [executor = std::move(executor), address = std::move(address)](std::string id, Transfer transfer) {
        return muster::spawn_blocking(executor, post_payout(address, std::move(id), std::move(transfer)),
                                      asio::use_awaitable);
    };
}

} // namespace bank
