// SPDX-License-Identifier: Apache-2.0
// ZeroMQ: PUSH to PULL, and REQ to REP for round trips, over TCP with one I/O thread for each process.
//   zeromq mode=stream payload=64 n=1000000
//   zeromq mode=pingpong payload=64 n=4000
// pin=0: no places on cores. cc=cubic: the sender's congestion control. queue=N: the high-water mark of each
// side, in messages. zero_copy=1 sends each message from where it lies. Prints one JSON line.
#include <ctime>
#include <zmq.h>

#include "sockets.hpp"

namespace {

using namespace muster::bench;

constexpr std::string_view program = "zeromq";

struct Shared {
    double first = 0, last = 0, receiver_cpu = 0;
};

/// User and system time of this process.
double cpu_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

/// Of a call that answers below zero when it fails.
int checked(int answer) {
    if (answer < 0) fail(program, zmq_strerror(zmq_errno()));
    return answer;
}

/// A context with one socket.
struct Socket {
    Socket(int type, const Options& options) : context(zmq_ctx_new()), socket(zmq_socket(context, type)) {
        const auto queue = static_cast<int>(options.number("queue", 1000)); // ZeroMQ's default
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
    void* context;
    void* socket;
};

/// `bytes` must outlive the socket.
void send_uncopied(const Socket& out, std::vector<std::byte>& bytes) {
    zmq_msg_t message;
    checked(zmq_msg_init_data(
        &message, bytes.data(), bytes.size(), [](void*, void*) {}, nullptr));
    checked(zmq_msg_send(&message, out.socket, 0));
}

void receive(const Socket& in, bool pingpong, std::uint64_t count, std::size_t bytes, Shared& shared) {
    zmq_msg_t message;
    zmq_msg_init(&message);
    for (std::uint64_t got = 0; got < count; ++got) {
        checked(zmq_msg_recv(&message, in.socket, 0));
        if (got == 0) shared.first = seconds_now();
        if (zmq_msg_size(&message) != bytes) fail(program, "a message of another size arrived");
        if (pingpong) checked(zmq_msg_send(&message, in.socket, 0));
    }
    shared.last = seconds_now();
    zmq_msg_close(&message);
}

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const bool pinned = options.number("pin", 1) != 0;
    const bool pingpong = options.text("mode", "stream") == "pingpong";
    const auto n = static_cast<std::uint64_t>(options.number("n", 1'000'000));
    const auto bytes = static_cast<std::size_t>(options.number("payload", 64));
    auto& shared = shared_by_all<Shared>(program);
    const bool is_zero_copy = options.number("zero_copy", 0) != 0;
    // The sender listens, because ZeroMQ accepts a socket with our congestion control only as a listener.
    const BlockingListener listener{program};
    const int listening = listener.duplicate(options);
    const std::string endpoint = fmt::format("tcp://127.0.0.1:{}", listener.tcp_port());
    Processes processes{program};
    processes.fork_one([&] {
        if (pinned) pin_to(1);
        const double cpu = cpu_seconds();
        const Socket in{pingpong ? ZMQ_REP : ZMQ_PULL, options};
        checked(zmq_connect(in.socket, endpoint.c_str()));
        receive(in, pingpong, n, bytes, shared);
        shared.receiver_cpu = cpu_seconds() - cpu;
    });
    if (pinned) pin_to(0);
    const double cpu = cpu_seconds();
    const double begin = seconds_now();
    {
        std::vector<std::byte> message(bytes, std::byte{'x'});
        const Socket out{pingpong ? ZMQ_REQ : ZMQ_PUSH, options};
        out.set(ZMQ_USE_FD, listening);
        checked(zmq_bind(out.socket, endpoint.c_str()));
        std::vector<std::byte> answer(bytes);
        for (std::uint64_t i = 0; i < n; ++i) {
            if (is_zero_copy)
                send_uncopied(out, message);
            else
                checked(zmq_send(out.socket, message.data(), bytes, 0));
            if (pingpong) checked(zmq_recv(out.socket, answer.data(), bytes, 0));
        }
    }
    const double sending = seconds_now() - begin;
    processes.join();
    const auto count = static_cast<double>(n);
    // A stream is timed from the arrival of its first message.
    const double rate = pingpong ? count / sending : (count - 1) / (shared.last - shared.first);
    fmt::print("{{\"n\":{},\"msgs_per_s\":{:.1f},\"cpu_ns_per_msg\":{:.1f}}}\n", n, rate,
               (cpu_seconds() - cpu + shared.receiver_cpu) * 1e9 / count);
    return 0;
}
