// SPDX-License-Identifier: Apache-2.0
// ZeroMQ over TCP, with one I/O thread for each process. Prints one JSON line.
//
//     zeromq payload=64 n=1000000    PUSH to PULL
//     zeromq asks=1 n=4000           REQ to REP
//     zeromq asks=256 n=400000       DEALER to ROUTER
//
// queue=N: the high-water mark of each side, in messages. zero_copy=1 sends each message from where it lies.
// suspend=1 passes each message of a stream to a coroutine that suspends once. curve=1 encrypts.
// sockets.hpp has the other options.
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <sys/syscall.h>
#include <zmq.h>

#include "sockets.hpp"

namespace {

using namespace muster::bench;
namespace asio = boost::asio;

constexpr std::string_view program = "zeromq";

const Options* connect_options = nullptr;

/// Of a call that answers below zero when it fails.
int checked(int answer) {
    if (answer < 0) fail(program, zmq_strerror(zmq_errno()));
    return answer;
}

using Key = std::array<char, 41>; ///< of CURVE, in Z85

/// A context with one socket.
struct Socket {
    Socket(int type, const Exchange& exchange) : context(zmq_ctx_new()), socket(zmq_socket(context, type)) {
        // 1 000 is ZeroMQ's default. Asks limit themselves, and a ROUTER would drop replies at a limit.
        const auto queue = static_cast<int>(exchange.options.number("queue", exchange.asks > 1 ? 0 : 1000));
        set(ZMQ_SNDHWM, queue);
        set(ZMQ_RCVHWM, queue);
    }
    ~Socket() {
        zmq_close(socket);
        zmq_ctx_term(context);
    }
    Socket(const Socket&) = delete;
    Socket& operator=(const Socket&) = delete;
    void set(int option, int value) const { checked(zmq_setsockopt(socket, option, &value, sizeof value)); }
    void set(int option, const Key& key) const {
        checked(zmq_setsockopt(socket, option, key.data(), key.size()));
    }
    void* context;
    void* socket;
};

struct Received {
    Received() { zmq_msg_init(&message); }
    ~Received() { zmq_msg_close(&message); }
    Received(const Received&) = delete;
    Received& operator=(const Received&) = delete;
    void receive(const Socket& in, std::size_t bytes) {
        checked(zmq_msg_recv(&message, in.socket, 0));
        if (zmq_msg_size(&message) != bytes) fail(program, "a message of another size arrived");
    }
    zmq_msg_t message{};
};

/// `bytes` must outlive the socket.
void send_uncopied(const Socket& out, std::vector<std::byte>& bytes) {
    zmq_msg_t message;
    checked(zmq_msg_init_data(
        &message, bytes.data(), bytes.size(), [](void*, void*) {}, nullptr));
    checked(zmq_msg_send(&message, out.socket, 0));
}

void send_stream(const Socket& out, const Exchange& exchange, std::vector<std::byte>& message) {
    const bool is_zero_copy = exchange.options.number("zero_copy", 0) != 0;
    for (std::size_t i = 0; i < exchange.count; ++i) {
        if (is_zero_copy)
            send_uncopied(out, message);
        else
            checked(zmq_send(out.socket, message.data(), message.size(), 0));
    }
}

/// Each reply starts the next ask, and must have the number of its own.
void ask(const Socket& out, const Exchange& exchange, std::vector<std::byte>& message) {
    Received reply;
    for (std::size_t asked = 0, replied = 0; replied < exchange.count; ++replied) {
        for (; asked < std::min(exchange.count, replied + exchange.asks); ++asked) {
            std::memcpy(message.data(), &asked, sizeof asked);
            checked(zmq_send(out.socket, message.data(), message.size(), 0));
        }
        reply.receive(out, exchange.bytes);
        if (std::memcmp(zmq_msg_data(&reply.message), &replied, sizeof replied) != 0)
            fail(program, "a reply belongs to another ask");
    }
}

void receive(const Socket& in, const Exchange& exchange) {
    Received asker, body;
    const bool is_router = exchange.asks > 1;
    for (std::size_t got = 0; got < exchange.count; ++got) {
        if (is_router) checked(zmq_msg_recv(&asker.message, in.socket, 0));
        body.receive(in, exchange.bytes);
        if (got == 0) exchange.times.first = seconds_now();
        if (is_router) checked(zmq_msg_send(&asker.message, in.socket, ZMQ_SNDMORE));
        if (exchange.asks != 0) checked(zmq_msg_send(&body.message, in.socket, 0));
    }
}

/// As the handler in actor_workloads.cpp.
asio::awaitable<void> suspend_and_count(std::size_t& handled) {
    const auto executor = co_await asio::this_coro::executor;
    co_await asio::post(executor, asio::use_awaitable);
    ++handled;
}

asio::awaitable<void> call_for_each_message(const Socket& in, const Exchange& exchange) {
    Received body;
    for (std::size_t handled = 0; handled < exchange.count;) {
        body.receive(in, exchange.bytes);
        if (handled == 0) exchange.times.first = seconds_now();
        co_await suspend_and_count(handled);
    }
}

void receive_in_coroutine(const Socket& in, const Exchange& exchange) {
    asio::io_context loop{BOOST_ASIO_CONCURRENCY_HINT_UNSAFE};
    co_spawn(loop, call_for_each_message(in, exchange), asio::detached);
    loop.run();
}

} // namespace

/// Replaces the C library's function, because ZeroMQ has no option for the congestion control. BBR would pace
/// the replies, even if it were replaced after the connect.
extern "C" int connect(int fd, const sockaddr* address, socklen_t length) {
    if (address->sa_family == AF_INET) tune(program, fd, *connect_options);
    return static_cast<int>(syscall(SYS_connect, fd, address, length));
}

int main(int argc, char** argv) {
    static const Options options{program, argc, argv};
    connect_options = &options;
    const Exchange exchange{program, options};
    const bool suspends = options.number("suspend", 0) != 0, has_curve = options.number("curve", 0) != 0;
    if (exchange.asks != 0 && (suspends || exchange.bytes < sizeof(std::size_t)))
        fail(program, "use asks without suspend, and with a payload of at least 8 bytes");
    const auto types = exchange.asks == 0   ? std::pair{ZMQ_PUSH, ZMQ_PULL}
                       : exchange.asks == 1 ? std::pair{ZMQ_REQ, ZMQ_REP}
                                            : std::pair{ZMQ_DEALER, ZMQ_ROUTER};
    Key public_key{}, secret_key{}; // of both sides
    if (has_curve) checked(zmq_curve_keypair(public_key.data(), secret_key.data()));
    const BlockingListener listener{program};
    const int listening = listener.duplicate(options);
    const std::string endpoint = fmt::format("tcp://127.0.0.1:{}", ntohs(listener.address().sin_port));

    const auto run_receiver = [&] {
        const Socket in{types.second, exchange};
        if (has_curve) {
            in.set(ZMQ_CURVE_SERVERKEY, public_key);
            in.set(ZMQ_CURVE_PUBLICKEY, public_key);
            in.set(ZMQ_CURVE_SECRETKEY, secret_key);
        }
        checked(zmq_connect(in.socket, endpoint.c_str()));
        (suspends ? receive_in_coroutine : receive)(in, exchange);
        exchange.times.last = seconds_now();
    };
    const auto run_sender = [&] {
        std::vector<std::byte> message(exchange.bytes, std::byte{'x'});
        const Socket out{types.first, exchange};
        if (has_curve) {
            out.set(ZMQ_CURVE_SERVER, 1);
            out.set(ZMQ_CURVE_SECRETKEY, secret_key);
        }
        out.set(ZMQ_USE_FD, listening);
        checked(zmq_bind(out.socket, endpoint.c_str()));
        (exchange.asks != 0 ? ask : send_stream)(out, exchange, message);
    };
    exchange.measure(fmt::format("{}.{}.{}", ZMQ_VERSION_MAJOR, ZMQ_VERSION_MINOR, ZMQ_VERSION_PATCH),
                     run_receiver, run_sender);
}
