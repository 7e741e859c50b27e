// SPDX-License-Identifier: Apache-2.0
#include "front.hpp"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <boost/uuid/random_generator.hpp>
#include <boost/uuid/uuid_io.hpp>
#include <cctype>
#include <charconv>
#include <sstream>
#include <vector>

namespace bank {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using namespace std::chrono_literals;
using Request = http::request<http::empty_body>;
using Response = http::response<http::string_body>;

/// Requests in progress. Further clients wait in the kernel's listen queue.
constexpr std::size_t clients_max = 256;

/// Names go into keys, paths and headers, so they have no separator or control character.
bool is_name(std::string_view text) {
    const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
    return !text.empty() && text.size() <= 64 && std::ranges::all_of(text, is_allowed);
}

/// "/alice/pay/bob/5" has four segments. Empty if one of them is no name.
std::vector<std::string> segments_of(std::string_view target) {
    if (!target.starts_with('/')) return {};
    std::istringstream rest{std::string{target.substr(1)}};
    std::vector<std::string> segments;
    for (std::string segment; getline(rest, segment, '/');) segments.push_back(segment);
    if (!std::ranges::all_of(segments, is_name)) return {};
    return segments;
}

std::optional<long> number_of(std::string_view text) {
    long number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return number;
}

asio::awaitable<muster::result<long>> route(muster::ActorsRef<Account> accounts, Request request) {
    const std::vector<std::string> path = segments_of(request.target());
    if (request.method() == http::verb::get && path.size() == 1)
        co_return co_await accounts.ask(path[0], GetBalance{});

    const bool pays = path.size() == 4 && path[1] == "pay";
    const bool withdraws = path.size() == 3 && path[1] == "withdraw";
    if (request.method() != http::verb::post || !(pays || withdraws))
        co_return muster::application_error(404, "use GET /NAME, POST /NAME/pay/TO/CENTS or "
                                                 "POST /NAME/withdraw/CENTS");
    const std::optional<long> cents = number_of(path.back());
    if (!cents) co_return muster::application_error(400, "CENTS must be a whole number");

    // The proxy before this front has authenticated the caller. Check here what that caller may do.
    const std::string caller{request["X-Caller"]};
    const std::string request_id{request["Idempotency-Key"]};
    if (!is_name(caller) || !is_name(request_id))
        co_return muster::application_error(400, "X-Caller and Idempotency-Key need 1 to 64 letters, "
                                                 "digits, - or _");

    // Without the caller, two callers that both send "order-1" would get each other's replies.
    const std::string idempotency_key = caller + ':' + request_id;
    const muster::ActorsRef<Account> once = accounts.with_idempotency_key(idempotency_key);
    // The messages are named, because g++ 12 would destroy a temporary twice.
    if (withdraws) {
        const Withdraw withdraw{*cents, to_string(boost::uuids::random_generator{}())};
        co_return co_await once.ask(path[0], withdraw);
    }
    const Pay pay{path[2], *cents};
    co_return co_await once.ask(path[0], pay);
}

Response response_to(const muster::result<long>& balance) {
    Response response;
    if (balance) {
        response.body() = std::to_string(*balance) + '\n';
    } else if (const std::optional<int> status = balance.error().application_code()) {
        response.result(static_cast<unsigned>(*status));
        response.body() = balance.error().advice + '\n';
    } else if (balance.error() == muster::Errc::invalid_argument) {
        response.result(http::status::unprocessable_entity);
        response.body() = "this Idempotency-Key was used for another request\n";
    } else {
        response.result(http::status::service_unavailable);
        response.body() = "the outcome is unknown; repeat the request with the same Idempotency-Key\n";
    }
    response.keep_alive(false);
    response.prepare_payload();
    return response;
}

} // namespace

Front::Front(muster::config::Service& service, muster::ActorsRef<Account> accounts,
             const tcp::endpoint& address)
    : accounts_(std::move(accounts)), log_(service.runtime().log()),
      requests_(service.runtime().metrics().counter("bank.requests")),
      failures_(service.runtime().metrics().counter("bank.requests.failed")), acceptor_(thread_, address),
      servers_(clients_max) {
    for (std::size_t i = 0; i < clients_max; ++i)
        asio::co_spawn(thread_, serve_clients(), muster::log_uncaught);
    // This phase comes before the hand-over of the shards, so the last requests still reach their entities.
    service.node().add_shutdown_task(muster::ShutdownPhase::ServiceUnbind, "front",
                                     [this](muster::UniqueFunction<void()> done) { stop(std::move(done)); });
}

Front::~Front() {
    thread_.stop();
    thread_.join();
}

void Front::stop(muster::UniqueFunction<void()> done) {
    asio::post(thread_, [this, done = std::move(done)]() mutable {
        on_stopped_ = std::move(done);
        acceptor_.close();
    });
}

asio::awaitable<void> Front::serve_clients() {
    while (acceptor_.is_open()) {
        boost::system::error_code error;
        tcp::socket client{thread_};
        co_await acceptor_.async_accept(client, asio::redirect_error(asio::use_awaitable, error));
        if (!error) {
            try {
                co_await serve(std::move(client));
            } catch (const std::exception& thrown) { // ends the request, but not this server
                failures_.add();
                log_.warning("bank.request.failed", {}, {{"error", thrown.what()}});
            }
        } else if (acceptor_.is_open()) {
            log_.warning("bank.accept.failed", {}, {{"error", error.message()}});
            asio::steady_timer pause{thread_, 100ms}; // an error such as "too many open files" lasts
            co_await pause.async_wait(asio::use_awaitable);
        }
    }
    if (--servers_ == 0) on_stopped_();
}

asio::awaitable<void> Front::serve(tcp::socket client) {
    boost::system::error_code error;
    boost::beast::tcp_stream stream{std::move(client)};
    boost::beast::flat_buffer buffer;
    Request request;
    stream.expires_after(5s);
    co_await http::async_read(stream, buffer, request, asio::redirect_error(asio::use_awaitable, error));
    if (error) co_return; // the client is gone or too slow, or has sent no HTTP request without a body

    requests_.add();
    const muster::result<long> balance = co_await route(accounts_, std::move(request));
    if (!balance && balance.error() != muster::Errc::application) {
        failures_.add();
        log_.warning("bank.request.failed", {}, {{"error", balance.error().message()}});
    }

    const Response response = response_to(balance);
    stream.expires_after(1s);
    co_await http::async_write(stream, response, asio::redirect_error(asio::use_awaitable, error));
}

} // namespace bank
