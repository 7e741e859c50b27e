// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HTTP/1.1 over a listener of the node's own Runtime. Runtime's thread.
#include "codec.hpp"
#include "router.hpp"
#include <list>
#include <muster/net/task_group.hpp>

namespace muster::net {
class TurnQueue;
}

namespace muster::management {

struct HttpLimits {
    RequestLimits request;
    std::size_t connections_max = 256;
    std::size_t streams_max = 128;
    Duration idle_timeout{};
    Duration request_timeout{};
    Duration send_timeout{};
};

/// Accepts connections and serves their requests one after another. Every connection has its deadlines, and
/// when all places are taken one makes room that waits for its client. All of them together have one request
/// answered in a turn of the loop, or get one piece of a long answer (TurnQueue).
class HttpServer : public std::enable_shared_from_this<HttpServer> {
public:
    using Handler = std::function<void(const Request&, Responder)>;
    using Decorator = std::function<std::unique_ptr<net::Connection>(std::unique_ptr<net::Connection>)>;

    HttpServer(net::Runtime& runtime, std::unique_ptr<net::Listener> listener, HttpLimits limits,
               Handler handler, Decorator decorate);
    ~HttpServer();

    void start();
    /// Closes everything. The server itself lives until its coroutines have ended. Idempotent.
    void stop();
    /// Resets each event stream, unless `allows` the Authorization field of its request.
    void reset_streams_unless(const std::function<bool(std::string_view authorization)>& allows);
    const net::Endpoint& local() const noexcept { return local_; }

private:
    enum class Phase : std::uint8_t;
    struct Session;
    class Deadline;
    using SessionPtr = std::shared_ptr<Session>;
    using Self = std::shared_ptr<HttpServer>;

    static net::Task<void> accept_loop(Self self);
    static net::Task<void> serve(Self self, SessionPtr session);
    static net::Task<void> answer_late(Self self, SessionPtr session);
    static net::Task<void> outlive(Self self);
    net::Task<void> serve_requests(SessionPtr session);
    net::Task<bool> next_turn(SessionPtr session);
    /// False: the connection ends after it.
    net::Task<bool> answer(SessionPtr session, Request request);
    net::Task<bool> send(SessionPtr session, std::string text);
    net::Task<bool> send_events(SessionPtr session, Response response, bool chunked);
    net::Task<void> linger(SessionPtr session);
    static net::Task<void> discard(SessionPtr session);
    static net::Task<void> watch(SessionPtr session);

    void accepted(std::unique_ptr<net::Connection> connection);
    bool is_from_own_user(const net::Connection& connection) const;
    bool displace_oldest(Phase phase);
    void reset(SessionPtr session);
    void note_end(const Session& session, const Error& why);
    Instant now() const noexcept { return runtime_.monotonic_now(); }

    net::Runtime& runtime_;
    std::unique_ptr<net::Listener> listener_;
    const net::Endpoint local_;
    const bool knows_users_; ///< it listens on loopback, and the system tells who owns a socket
    const HttpLimits limits_;
    Handler handler_;
    Decorator decorate_;
    Counter& requests_;
    Counter& refused_;
    Counter& displaced_;
    Counter& refused_tls_;
    Gauge& connections_;
    net::TaskGroup tasks_;
    const std::shared_ptr<net::TurnQueue> turns_; ///< a request holds the loop up as a handshake does
    std::list<SessionPtr> sessions_;              ///< those that have a descriptor
    std::size_t streams_ = 0;
    bool stopped_ = false;
};

} // namespace muster::management
