// SPDX-License-Identifier: Apache-2.0
#include "http_server.hpp"

#include "callbacks.hpp"
#include "event_stream.hpp"
#include "net/loopback_address.hpp"
#include "net/turn_queue.hpp"
#include "socket_user.hpp"
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <exception>
#include <new>
#include <utility>

namespace muster::management {
namespace asio = boost::asio;
namespace {

/// Pause after the system had no descriptor or memory for a connection.
constexpr std::chrono::milliseconds accept_retry{100};
/// How long a client may take to read a last answer before the connection is reset.
constexpr std::chrono::seconds linger_max{2};
/// How long a handler may take for its answer. A forced bootstrap can take 10 s.
constexpr std::chrono::seconds answer_max{12};
/// A comment keeps an idle stream alive through proxies, and finds clients that are gone.
constexpr std::chrono::seconds comment_interval{10};
/// Connections beyond connections_max: those that are told so, and those that have their last answer.
constexpr std::size_t ending_max = 32;

/// Asked once, at the start, so that the kernel loads its module then and not at a client's arrival.
bool system_knows_users(const net::Runtime& runtime, const net::Endpoint& listener) noexcept {
    return runtime.backend() != "sim" && net::is_loopback_address(listener) &&
           user_of_socket(listener, {listener.family}).has_value();
}

} // namespace

/// What a connection waits for.
enum class HttpServer::Phase : std::uint8_t {
    Receiving, ///< a request, the rest of one, or its turn
    Answering, ///< the node
    Sending,   ///< the client, which has to read
    Ending,    ///< the client, which has its last answer: the place is free
};

struct HttpServer::Session {
    Session(net::Runtime& runtime, std::unique_ptr<net::Connection> c, RequestLimits limits, Instant now)
        : connection(std::move(c)), remote(connection->remote().to_string()), reader(limits), since(now),
          wake(runtime) {}
    void enter(Phase next, Instant now) noexcept {
        phase = next;
        since = now;
    }

    std::unique_ptr<net::Connection> connection;
    std::string remote;
    RequestReader reader;
    std::optional<std::string> stream_authorization; ///< while the answer is, or may be, an event stream
    Phase phase = Phase::Receiving;
    Instant since; ///< when the phase began, or the request that is being received
    bool is_from_own_user = false;
    bool turned_away = false; ///< there is no place for it
    bool watched = false;     ///< watch() reads: nobody else may
    bool gone = false;        ///< the client, as watch() has found
    net::Notifier wake;       ///< its turn has come; of a stream: something to send, or the client is gone
};

/// Does something unless it is destroyed before.
class HttpServer::Deadline {
public:
    Deadline(net::Runtime& runtime, Instant when, UniqueFunction<void()> action) : runtime_(runtime) {
        timer_ = runtime_.schedule(when, std::move(action));
    }
    ~Deadline() { runtime_.cancel(timer_); }
    Deadline(const Deadline&) = delete;
    Deadline& operator=(const Deadline&) = delete;

private:
    net::Runtime& runtime_;
    net::TimerId timer_;
};

HttpServer::HttpServer(net::Runtime& runtime, std::unique_ptr<net::Listener> listener, HttpLimits limits,
                       Handler handler, Decorator decorate)
    : runtime_(runtime), listener_(std::move(listener)), local_(listener_->local()),
      knows_users_(system_knows_users(runtime, local_)), limits_(limits), handler_(std::move(handler)),
      decorate_(std::move(decorate)), requests_(runtime.metrics().counter("management.requests")),
      refused_(runtime.metrics().counter("management.requests.refused")),
      displaced_(runtime.metrics().counter("management.connections.displaced")),
      refused_tls_(runtime.metrics().counter("management.tls.refused")),
      connections_(runtime.metrics().gauge("management.connections.open")), tasks_(runtime),
      turns_(std::make_shared<net::TurnQueue>(runtime)) {}

HttpServer::~HttpServer() = default;

void HttpServer::start() { tasks_.spawn(accept_loop(shared_from_this())); }

void HttpServer::stop() {
    if (std::exchange(stopped_, true)) return;
    listener_->close();
    for (const SessionPtr& session : sessions_) session->connection->close(net::Close::Abort);
    tasks_.cancel();
    // The tasks hold the server, and the server holds their group: outlive() holds it until they have ended.
    auto ended = [keep = shared_from_this()](const std::exception_ptr&) {};
    asio::co_spawn(runtime_.executor(), outlive(shared_from_this()), std::move(ended));
}

void HttpServer::reset_streams_unless(const std::function<bool(std::string_view)>& allows) {
    for (const SessionPtr& session : std::vector<SessionPtr>{sessions_.begin(), sessions_.end()})
        if (session->stream_authorization && !allows(*session->stream_authorization)) reset(session);
}

net::Task<void> HttpServer::outlive(Self self) { co_await self->tasks_.join(); }

net::Task<void> HttpServer::accept_loop(Self self) {
    while (!self->tasks_.stopping()) {
        auto connection = co_await self->listener_->accept();
        if (connection) {
            try {
                self->accepted(std::move(*connection));
                continue;
            } catch (const std::bad_alloc&) {
                connection = Error{Errc::no_memory, {}, {}, {}}; // and that connection is closed
            }
        }
        if (connection.error() == Errc::cancelled || connection.error() == Errc::closed) co_return;
        co_await self->runtime_.sleep_for(accept_retry);
    }
}

/// Resets the connection that has been in this phase for longest. False: there is none.
bool HttpServer::displace_oldest(Phase phase) {
    SessionPtr oldest;
    for (const SessionPtr& session : sessions_)
        if (session->phase == phase && (!oldest || session->since < oldest->since)) oldest = session;
    if (!oldest) return false;
    displaced_.add();
    reset(std::move(oldest));
    return true;
}

/// Gives a connection up at once. Its coroutine ends soon, also if it waits for its turn.
void HttpServer::reset(SessionPtr session) {
    session->phase = Phase::Ending;
    session->connection->close(net::Close::Abort);
    session->wake.notify();
    sessions_.remove(session);
}

/// All processes of a simulation have one user.
bool HttpServer::is_from_own_user(const net::Connection& connection) const {
    if (runtime_.backend() == "sim") return net::is_loopback_address(connection.remote());
    return knows_users_ && is_socket_of_own_user(connection.remote(), local_);
}

void HttpServer::accepted(std::unique_ptr<net::Connection> connection) {
    const auto are_taken = [this] {
        const auto places = std::ranges::count_if(
            sessions_, [](const SessionPtr& session) { return session->phase != Phase::Ending; });
        return static_cast<std::size_t>(places) >= limits_.connections_max;
    };
    if (are_taken() && !displace_oldest(Phase::Receiving)) displace_oldest(Phase::Sending);
    const bool is_full = are_taken();
    if (sessions_.size() >= limits_.connections_max + ending_max && !displace_oldest(Phase::Ending)) {
        displaced_.add();
        return connection->close(net::Close::Abort);
    }
    const bool is_own = is_from_own_user(*connection); // a decorator may report other addresses
    try {
        if (decorate_) connection = decorate_(std::move(connection));
    } catch (...) {
        return callback_threw(runtime_, "decorate_connection");
    }
    if (!connection) return;
    auto session = std::make_shared<Session>(runtime_, std::move(connection), limits_.request, now());
    session->is_from_own_user = is_own;
    session->turned_away = is_full;
    sessions_.push_back(session);
    connections_.add(1);
    tasks_.spawn(serve(shared_from_this(), std::move(session)));
}

net::Task<void> HttpServer::serve(Self self, SessionPtr session) {
    try {
        co_await self->serve_requests(session);
    } catch (const std::bad_alloc&) {
        session->connection->close(net::Close::Abort);
    }
    // A client that has sent everything and closed its side still reads the answer.
    session->connection->close(net::Close::Graceful);
    self->connections_.add(-1);
    self->sessions_.remove(session);
}

net::Task<void> HttpServer::serve_requests(SessionPtr session) {
    for (;;) {
        const auto next = session->reader.next();
        if (next == RequestReader::Next::Request) {
            if (!co_await next_turn(session)) co_return;
            session->phase = Phase::Answering;
            Request request = session->reader.take();
            request.remote = session->remote;
            request.is_from_own_user = session->is_from_own_user;
            requests_.add();
            const bool goes_on = co_await answer(session, std::move(request));
            if (!goes_on || session->phase == Phase::Ending) break;
            session->enter(Phase::Receiving, now());
            continue;
        }
        if (next == RequestReader::Next::Refused) {
            refused_.add();
            const Response& refusal = session->reader.refusal();
            session->enter(Phase::Ending, now());
            co_await send(session, head_of(refusal, nullptr) + refusal.body);
            break;
        }
        const bool idle = session->reader.idle();
        const Deadline deadline(runtime_,
                                session->since + (idle ? limits_.idle_timeout : limits_.request_timeout),
                                [this, session, idle] {
                                    if (idle) return reset(session);
                                    session->enter(Phase::Ending, now());
                                    tasks_.spawn(answer_late(shared_from_this(), session));
                                });
        auto received = co_await session->connection->receive();
        if (tasks_.stopping()) co_return;
        if (!received) co_return note_end(*session, received.error());
        if (session->phase == Phase::Ending)
            co_return co_await discard(session); // until answer_late() ends it
        session->reader.feed(received->text());
        if (idle && !session->reader.idle()) session->since = now();
    }
    co_await linger(session);
}

/// Lets everything else have its turn, however many requests wait on however many connections. False: the
/// connection ends.
net::Task<bool> HttpServer::next_turn(SessionPtr session) {
    auto turn = co_await net::TurnQueue::wait(turns_, session->wake, false, true);
    co_return turn.has_value() && session->phase != Phase::Ending;
}

/// A client that trusts no certificate of this node's authority looks like silence otherwise.
void HttpServer::note_end(const Session& session, const Error& why) {
    if (why != Errc::mismatch) return;
    refused_tls_.add();
    runtime_.log().info("management.tls.refused", session.remote, {{"error", why.message()}});
}

/// A connection that is closed with unread bytes is reset, and its client might not see the answer.
net::Task<void> HttpServer::linger(SessionPtr session) {
    session->enter(Phase::Ending, now());
    session->connection->close(net::Close::Graceful);
    const Deadline deadline(runtime_, now() + linger_max,
                            [session] { session->connection->close(net::Close::Abort); });
    if (!session->watched) co_return co_await discard(session);
    while (!session->gone && !tasks_.stopping()) co_await session->wake.wait();
}

/// Notices the end of a client that only listens: its place is free at once, and not with the next comment.
net::Task<void> HttpServer::watch(SessionPtr session) {
    co_await discard(session);
    session->gone = true;
    session->wake.notify();
}

/// Takes what arrives until the connection ends.
net::Task<void> HttpServer::discard(SessionPtr session) {
    for (;;) {
        auto received = co_await session->connection->receive();
        if (!received) co_return;
    }
}

/// Sends 408 while serve_requests() still waits for bytes, which ends with the connection.
net::Task<void> HttpServer::answer_late(Self self, SessionPtr session) {
    self->refused_.add();
    const Response response = message(408, "the request timed out");
    const bool sent = co_await self->send(session, head_of(response, nullptr) + response.body);
    if (sent) session->connection->close(net::Close::Graceful);
    co_await self->runtime_.sleep_for(linger_max);
    session->connection->close(net::Close::Abort);
}

net::Task<bool> HttpServer::send(SessionPtr session, std::string text) {
    const Deadline deadline(runtime_, now() + limits_.send_timeout,
                            [session] { session->connection->close(net::Close::Abort); });
    const std::vector<Slice> parts{Slice{std::as_bytes(std::span{text})}};
    if (session->phase == Phase::Answering) session->enter(Phase::Sending, now());
    auto sent = co_await session->connection->send(parts);
    if (session->phase == Phase::Sending) session->phase = Phase::Answering;
    co_return sent.has_value();
}

net::Task<bool> HttpServer::answer(SessionPtr session, Request request) {
    struct Answer {
        explicit Answer(net::Runtime& runtime) : arrived(runtime) {}
        std::optional<Response> response;
        net::Notifier arrived;
    };
    const auto answer = std::make_shared<Answer>(runtime_);
    if (session->turned_away) {
        answer->response = message(503, "too many connections");
        request.keep_alive = false;
    } else {
        handler_(request, Responder{[answer](Response response) {
                     answer->response = std::move(response);
                     answer->arrived.notify();
                 }});
    }
    if (!answer->response || answer->response->events) session->stream_authorization = request.authorization;
    if (!answer->response) co_await answer->arrived.wait_until(now() + answer_max);
    if (tasks_.stopping()) co_return false;
    Response response =
        answer->response ? std::move(*answer->response) : message(503, "the node did not respond in time");
    if (response.status >= 400) refused_.add();
    if (response.events && streams_ >= limits_.streams_max) response = message(503, "too many streams");
    if (!response.events || request.method == Method::Head) session->stream_authorization.reset();
    const bool is_whole = !response.more && !response.events;
    std::string text = head_of(response, &request);
    const bool has_body = request.method != Method::Head;
    if (has_body && !response.body.empty())
        text += is_whole ? response.body : framed(response.body, request.chunked);
    if (!co_await send(session, std::move(text))) co_return false;
    if (!has_body) co_return request.keep_alive;
    if (response.events) co_return co_await send_events(session, std::move(response), request.chunked);
    while (response.more) {
        if (!co_await next_turn(session)) co_return false;
        auto piece = response.more();
        if (!piece) break;
        if (!co_await send(session, framed(*piece, request.chunked))) co_return false;
    }
    if (!is_whole && request.chunked && !co_await send(session, std::string{last_chunk})) co_return false;
    co_return request.keep_alive && (is_whole || request.chunked);
}

net::Task<bool> HttpServer::send_events(SessionPtr session, Response response, bool chunked) {
    struct Place {
        explicit Place(std::size_t& n) noexcept : count(n) { ++count; }
        ~Place() { --count; }
        Place(const Place&) = delete;
        Place& operator=(const Place&) = delete;
        std::size_t& count;
    };
    const Place place(streams_);
    const auto events = std::move(response.events);
    events->on_change([&wake = session->wake] { wake.notify(); });
    session->watched = true;
    tasks_.spawn(watch(session));
    while (!tasks_.stopping() && !session->gone) {
        std::string text = events->take();
        if (text.empty() && events->overflown()) break;
        if (text.empty()) {
            auto woken = co_await session->wake.wait_until(now() + comment_interval);
            if (woken) continue;
            if (woken.error() != Errc::timed_out) break;
            text = ":\n\n";
        }
        if (!co_await send(session, framed(text, chunked))) co_return false;
        if (!events->has_state_left()) continue;
        if (!co_await next_turn(session)) co_return false;
    }
    if (chunked) co_await send(session, std::string{last_chunk});
    co_return false;
}

} // namespace muster::management
