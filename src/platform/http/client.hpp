// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The HTTP(S) client, on any Runtime. Every request has its own connection and a deadline. It follows no
/// redirects and uses no proxy. Runtime's thread only.
#include "codec.hpp"
#include "tls_client.hpp"
#include "url.hpp"
#include <cstddef>
#include <memory>
#include <muster/net/runtime.hpp>
#include <optional>
#include <string>

namespace muster::platform::http {

struct Server {
    Url url;
    std::shared_ptr<const Trust> trust; ///< required if url.tls
};

struct Reply {
    ReplyHead head;
    std::string body;
};

/// One request and its reply, for callers that stream the body. It must outlive its operations.
///
/// Errors have the server's URL as their subject: not_found (the host name), refused, unreachable, reset,
/// end_of_stream, timed_out, cancelled, mismatch (a certificate), malformed, too_large, invalid_argument.
class Exchange {
public:
    Exchange(net::Runtime& runtime, Server server, Instant deadline);
    ~Exchange();
    Exchange(const Exchange&) = delete;
    Exchange& operator=(const Exchange&) = delete;

    /// Connects, sends the request and reads the reply's header. Call it once.
    net::Task<result<ReplyHead>> start(Request request);
    /// The next bytes of the body. Empty at its end.
    net::Task<result<std::string>> read_some();
    /// The rest of the body.
    net::Task<result<std::string>> read_body(std::size_t bytes_max);

    /// Replaces the deadline, between operations.
    void expires_at(Instant deadline);
    /// Whether the server may have received the request.
    bool sent() const noexcept { return sent_; }

private:
    net::Task<result<void>> connect();
    net::Task<result<void>> shake_hands();
    net::Task<result<void>> send(std::string bytes);
    net::Task<result<Slice>> receive();
    net::Task<result<void>> parse_more();
    result<void> parse(std::string_view received);
    Error explain(Error error) const;

    net::Runtime& runtime_;
    Server server_;
    Instant deadline_;
    net::TimerId timer_ = net::TimerId::None; ///< aborts the connection at the deadline
    std::unique_ptr<net::Connection> connection_;
    std::optional<TlsClient> tls_;
    ReplyParser parser_;
    bool sent_ = false;
};

/// A whole exchange. Any status is a Reply. Errors: as Exchange.
net::Task<result<Reply>> fetch(net::Runtime& runtime, Server server, Request request, Instant deadline,
                               std::size_t body_bytes_max);

} // namespace muster::platform::http
