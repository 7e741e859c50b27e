// SPDX-License-Identifier: Apache-2.0
// One end of a link on plain TCP sockets, with the commands of commands.hpp.
//
//     tcp_end HOST:PORT [tls]
//
// A stream has a connection of its own. The asks to a target share another one, which the first ask opens.
// An ask is a run of filler bytes and a last byte that marks its end. The reply is one byte.
// With `tls` at both ends the asks are encrypted, and there are no streams.
#include <algorithm>
#include <arpa/inet.h>
#include <deque>
#include <iostream>
#include <mutex>
#include <netinet/tcp.h>
#include <optional>
#include <poll.h>
#include <thread>
#include <unistd.h>

#include "../plain_tls.hpp"
#include "commands.hpp"

namespace muster::bench::links {
namespace {

constexpr char filler = 'x';
constexpr char end_of_ask = '?';
constexpr std::size_t buffer_bytes = 256 << 10;

/// `attach` is bind or connect.
int open_socket(const std::string& host_port, int (*attach)(int, const sockaddr*, socklen_t)) {
    const std::size_t colon = host_port.find(':');
    sockaddr_in address{};
    address.sin_family = AF_INET;
    if (colon == std::string::npos ||
        inet_pton(AF_INET, host_port.substr(0, colon).c_str(), &address.sin_addr) != 1)
        fail(host_port + ": write HOST:PORT, with an IPv4 address");
    address.sin_port = htons(Command{host_port.substr(colon + 1)}.next<std::uint16_t>());

    const int opened = require(socket(AF_INET, SOCK_STREAM, 0), "socket");
    const int on = 1;
    require(setsockopt(opened, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), "TCP_NODELAY");
    require(attach(opened, reinterpret_cast<const sockaddr*>(&address), sizeof address), host_port);
    return opened;
}

/// Closes its socket. Without a `context` it has no TLS.
class Connection {
public:
    Connection(int socket, const TlsContext& context, int (*side)(SSL*)) : socket_(socket) {
        if (context) tls_.emplace(context, socket, side);
    }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    ~Connection() { close(socket_); }

    int socket() const { return socket_; }
    ssize_t receive(std::span<char> room) {
        return tls_ ? static_cast<ssize_t>(tls_->read(room)) : recv(socket_, room.data(), room.size(), 0);
    }
    /// With TLS it blocks until all is sent.
    ssize_t send(std::span<const char> bytes, int flags = 0) {
        if (!tls_) return ::send(socket_, bytes.data(), bytes.size(), flags | MSG_NOSIGNAL);
        tls_->write(bytes);
        return std::ssize(bytes);
    }

private:
    int socket_;
    std::optional<TlsStream> tls_;
};

/// Has a thread for each connection, and must live as long as the process.
class Server {
public:
    Server(const std::string& host_port, const TlsContext& tls) : tls_(tls) {
        const int listener = open_socket(host_port, bind);
        require(listen(listener, SOMAXCONN), "listen");
        std::thread{[this, listener] {
            for (;;)
                std::thread{&Server::serve, this, require(accept(listener, nullptr, nullptr), "accept")}
                    .detach();
        }}.detach();
    }

    std::string status() {
        const std::scoped_lock lock{mutex_};
        return arrivals_.fields();
    }

private:
    void serve(int socket) {
        Connection connection{socket, tls_, SSL_accept};
        std::string buffer(buffer_bytes, filler);
        for (;;) {
            const ssize_t size = connection.receive(buffer);
            if (size <= 0) break;
            const std::string_view got(buffer.data(), size);
            for (auto at = got.find(end_of_ask); at != std::string_view::npos;
                 at = got.find(end_of_ask, at + 1))
                require(connection.send({&filler, 1}), "send");
            const std::scoped_lock lock{mutex_};
            arrivals_.add(got.size());
        }
    }

    const TlsContext& tls_;
    std::mutex mutex_;
    Arrivals arrivals_;
};

/// Sends each ask on time, whether or not the earlier ones have their replies.
class Asker {
public:
    Asker(std::string target, const TlsContext& tls) : target_(std::move(target)), tls_(tls) {}

    const std::string& target() const { return target_; }

    void run(Asks& asks) {
        if (asks.bytes == 0) fail("an ask needs at least one byte");
        std::string ask(asks.bytes, filler);
        ask.back() = end_of_ask;

        auto due = Clock::now();
        for (std::size_t started = 0; !asks.are_finished();) {
            if (Clock::now() >= due) {
                awaited_.push_back(Clock::now());
                unsent_.emplace_back(ask);
                due = ++started < asks.count ? due + ask_interval : Clock::time_point::max();
            }
            if (!connection_) connection_.emplace(open_socket(target_, connect), tls_, SSL_connect);
            const int events = wait_until(due);
            if ((events & POLLOUT) != 0) send_some();
            if ((events & ~POLLOUT) != 0) receive_reply(asks);
        }
    }

private:
    int wait_until(Clock::time_point due) const {
        pollfd watched{connection_->socket(), static_cast<short>(unsent_.empty() ? POLLIN : POLLIN | POLLOUT),
                       0};
        const timespec timeout{
            0, std::clamp<std::chrono::nanoseconds>(due - Clock::now(), {}, ask_interval).count()};
        require(ppoll(&watched, 1, &timeout, nullptr), "ppoll");
        return watched.revents;
    }

    void send_some() {
        std::string_view& rest = unsent_.front();
        const ssize_t size = connection_->send(rest, MSG_DONTWAIT);
        if (size < 0 && errno == EAGAIN) return;
        rest.remove_prefix(require(size, "send"));
        if (rest.empty()) unsent_.pop_front();
    }

    void receive_reply(Asks& asks) {
        char reply = 0;
        if (require(connection_->receive({&reply, 1}), "recv") == 0)
            fail(target_ + " has closed the connection");
        if (const auto time = Clock::now() - awaited_.front(); time <= asks.timeout)
            asks.add_reply(time);
        else
            asks.add_failure("timed out");
        awaited_.pop_front();
    }

    std::string target_;
    const TlsContext& tls_;
    std::optional<Connection> connection_;
    std::deque<Clock::time_point> awaited_;
    std::deque<std::string_view> unsent_;
};

[[noreturn]] void stream(const std::string& target, std::size_t bytes) {
    const int connection = open_socket(target, connect);
    const std::string message(bytes, filler);
    for (;;) require(send(connection, message.data(), message.size(), MSG_NOSIGNAL), "send");
}

void obey(Command command, const TlsContext& tls, Server& server, std::optional<Asker>& asker) {
    const std::string name = command.next();
    if (name == "status") {
        report(server.status());
    } else if (name == "target") {
        asker.emplace(command.next(), tls);
        report();
    } else if (name == "stream" && asker && !tls) {
        command.next(); // a socket has only one kind of recipient
        std::thread{stream, asker->target(), command.next<std::size_t>()}.detach();
        report();
    } else if (name == "asks" && asker) {
        Asks asks{command};
        asker->run(asks);
        report(asks.fields());
    } else {
        command.refuse();
    }
}

} // namespace
} // namespace muster::bench::links

int main(int argc, char** argv) {
    using namespace muster::bench::links;
    const bool has_tls = argc == 3 && std::string_view{argv[2]} == "tls";
    if (argc != 2 && !has_tls) fail("usage: tcp_end HOST:PORT [tls]");
    const auto tls =
        has_tls ? muster::bench::make_tls_context() : muster::bench::TlsContext{nullptr, SSL_CTX_free};
    Server server{argv[1], tls};
    std::optional<Asker> asker;
    report();
    for (std::string line; std::getline(std::cin, line);) obey(Command{line}, tls, server, asker);
    std::_Exit(EXIT_SUCCESS);
}
