// SPDX-License-Identifier: Apache-2.0
#include "client.hpp"

#include "base/ensure.hpp"
#include <array>
#include <fmt/format.h>
#include <utility>

namespace muster::platform::http {

Exchange::Exchange(net::Runtime& runtime, Server server, Instant deadline)
    : runtime_(runtime), server_(std::move(server)), deadline_(deadline) {
    MUSTER_ENSURE(!server_.url.tls || server_.trust, "an https server has a Trust");
    expires_at(deadline);
}

Exchange::~Exchange() { runtime_.cancel(timer_); }

void Exchange::expires_at(Instant deadline) {
    deadline_ = deadline;
    runtime_.cancel(timer_);
    timer_ = runtime_.schedule(deadline, [this] {
        if (connection_) connection_->close(net::Close::Abort);
    });
}

Error Exchange::explain(Error error) const {
    const bool was_aborted = error == Errc::closed || error == Errc::cancelled;
    if (error == Errc::timed_out || (was_aborted && runtime_.monotonic_now() >= deadline_))
        error = Error{Errc::timed_out, {}, sent_ ? "no complete reply in time" : "no connection in time", {}};
    error.subject = server_.url.to_string();
    return error;
}

net::Task<result<void>> Exchange::connect() {
    const auto addresses = co_await runtime_.resolve(server_.url.host, server_.url.port, deadline_);
    if (!addresses) co_return addresses.error();
    Error failure{Errc::not_found, {}, "the host name has no address", {}};
    auto untried = static_cast<Duration::rep>(addresses->size());
    for (const net::Endpoint& address : *addresses) {
        // An address that drops packets must leave time for the others.
        const Instant now = runtime_.monotonic_now();
        net::ConnectOptions options;
        options.deadline = now + (deadline_ - now) / untried--;
        auto connection = co_await runtime_.connect(address, std::move(options));
        if (connection) {
            connection_ = std::move(*connection);
            co_return result<void>{};
        }
        failure = connection.error();
        if (failure == Errc::cancelled) break;
    }
    co_return failure;
}

net::Task<result<void>> Exchange::send(std::string bytes) {
    if (runtime_.monotonic_now() >= deadline_) co_return Error{Errc::timed_out, {}, {}, {}};
    if (bytes.empty()) co_return result<void>{};
    const std::array<Slice, 1> parts{Slice::copy_of(bytes)};
    auto sending = connection_->send(parts);
    co_return co_await std::move(sending);
}

net::Task<result<Slice>> Exchange::receive() {
    // The timer alone is not enough: it does not fire while a fast server keeps this coroutine running.
    if (runtime_.monotonic_now() >= deadline_) co_return Error{Errc::timed_out, {}, {}, {}};
    co_return co_await connection_->receive();
}

net::Task<result<void>> Exchange::shake_hands() {
    auto created = TlsClient::create(server_.trust, server_.url.host);
    if (!created) co_return created.error();
    tls_.emplace(std::move(*created));
    for (;;) {
        const auto complete = tls_->shake_hands();
        if (!complete) co_return complete.error();
        if (*complete) co_return result<void>{}; // the last flight goes out with the request
        std::string flight = tls_->take_output();
        const auto written = co_await send(std::move(flight));
        if (!written) co_return written.error();
        const auto received = co_await receive();
        if (!received) co_return received.error();
        if (const auto fed = tls_->feed(received->text()); !fed) co_return fed.error();
    }
}

result<void> Exchange::parse(std::string_view received) {
    if (!tls_) return parser_.feed(received);
    if (auto fed = tls_->feed(received); !fed) return fed;
    const auto text = tls_->decrypt();
    if (!text) return text.error();
    if (auto parsed = parser_.feed(*text); !parsed) return parsed;
    return tls_->closed() ? parser_.finish() : result<void>{};
}

net::Task<result<void>> Exchange::parse_more() {
    const auto received = co_await receive();
    if (received) co_return parse(received->text());
    if (received.error() != Errc::end_of_stream) co_return received.error();
    // Without close_notify, the end of a TLS stream may be forged.
    if (tls_ && parser_.head() != nullptr)
        co_return Error{Errc::end_of_stream, {}, "the reply is truncated", {}};
    co_return parser_.finish();
}

net::Task<result<ReplyHead>> Exchange::start(Request request) {
    auto serialized = serialize(server_.url, request);
    if (!serialized) co_return explain(serialized.error());
    std::string bytes = std::move(*serialized);
    result<void> step = co_await connect();
    if (step && server_.url.tls) {
        step = co_await shake_hands();
        if (step) step = tls_->encrypt(bytes);
        if (step) bytes = tls_->take_output();
    }
    if (step) {
        sent_ = true;
        step = co_await send(std::move(bytes));
    }
    while (step && parser_.head() == nullptr) step = co_await parse_more();
    if (!step) co_return explain(step.error());
    co_return *parser_.head();
}

net::Task<result<std::string>> Exchange::read_some() {
    for (;;) {
        std::string bytes = parser_.take_body();
        if (!bytes.empty() || parser_.done()) co_return bytes;
        const auto parsed = co_await parse_more();
        if (!parsed) co_return explain(parsed.error());
    }
}

net::Task<result<std::string>> Exchange::read_body(std::size_t bytes_max) {
    std::string body;
    while (body.size() <= bytes_max && parser_.head()->content_length.value_or(0) <= bytes_max) {
        const auto bytes = co_await read_some();
        if (!bytes) co_return bytes.error();
        if (bytes->empty()) co_return body;
        body += *bytes;
    }
    co_return explain(
        Error{Errc::too_large, {}, fmt::format("the reply's body exceeds {} bytes", bytes_max), {}});
}

net::Task<result<Reply>> fetch(net::Runtime& runtime, Server server, Request request, Instant deadline,
                               std::size_t body_bytes_max) {
    Exchange exchange{runtime, std::move(server), deadline};
    const auto head = co_await exchange.start(std::move(request));
    if (!head) co_return head.error();
    auto body = co_await exchange.read_body(body_bytes_max);
    if (!body) co_return body.error();
    co_return Reply{*head, std::move(*body)};
}

} // namespace muster::platform::http
