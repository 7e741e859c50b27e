// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The two processes of a peer, and their listener.
#include <arpa/inet.h>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <ctime>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

#include "../processes.hpp"

namespace muster::bench {

/// Sets what muster sets on its sockets. cc=NAME chooses the congestion control.
inline void tune(std::string_view program, int fd, const Options& options) {
    const int one = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    const std::string control = options.text("cc", "");
    if (!control.empty() &&
        setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, control.data(), static_cast<socklen_t>(control.size())))
        fail(program, "cc=" + control + ": " + std::strerror(errno));
}

/// A listening socket at a free port of 127.0.0.1.
class BlockingListener {
public:
    explicit BlockingListener(std::string_view program)
        : program_(program), fd_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
        sockaddr_in a{};
        a.sin_family = AF_INET;
        a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        if (bind(fd_, reinterpret_cast<sockaddr*>(&a), sizeof a)) fail(program_, std::strerror(errno));
        if (listen(fd_, 64)) fail(program_, std::strerror(errno));
    }
    ~BlockingListener() { ::close(fd_); }
    BlockingListener(const BlockingListener&) = delete;
    BlockingListener& operator=(const BlockingListener&) = delete;

    /// For a library that accepts by itself, and closes the descriptor. Its connections inherit `options`.
    int duplicate(const Options& options) const {
        const int fd = ::dup(fd_);
        if (fd < 0) fail(program_, std::strerror(errno));
        tune(program_, fd, options);
        return fd;
    }
    sockaddr_in address() const {
        sockaddr_in a{};
        socklen_t length = sizeof a;
        getsockname(fd_, reinterpret_cast<sockaddr*>(&a), &length);
        return a;
    }

private:
    const std::string_view program_;
    int fd_;
};

/// n=N messages of payload=BYTES. asks=N keeps that many in flight, and each comes back. Without it they are
/// a stream. pin=0: no places on cores.
struct Exchange {
    /// In shared memory. The receiver of a stream notes when its first and its last message arrive.
    struct Times {
        double first = 0, last = 0, receiver_cpu = 0;
    };

    /// Runs `receive` in a second process, and prints one JSON line. `version` is that of the library.
    template <class Receive, class Send>
    void measure(std::string_view version, Receive receive, Send send) const {
        const auto cpu_seconds = [] { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; };
        const bool is_pinned = options.number("pin", 1) != 0;
        Processes processes{program};
        processes.fork_one([&] {
            if (is_pinned) pin_to(1);
            const double cpu = cpu_seconds();
            receive();
            times.receiver_cpu = cpu_seconds() - cpu;
        });
        if (is_pinned) pin_to(0);
        const double cpu = cpu_seconds(), begin = seconds_now();
        send();
        const double sending = seconds_now() - begin;
        processes.join();
        const auto n = static_cast<double>(count);
        fmt::print(R"({{"n":{},"msgs_per_s":{:.1f},"cpu_ns_per_msg":{:.1f},"version":"{}"}})"
                   "\n",
                   count, asks != 0 ? n / sending : (n - 1) / (times.last - times.first),
                   (cpu_seconds() - cpu + times.receiver_cpu) * 1e9 / n, version);
    }

    std::string_view program;
    const Options& options;
    const std::size_t count = static_cast<std::size_t>(options.number("n", 1'000'000));
    const std::size_t bytes = static_cast<std::size_t>(options.number("payload", 64));
    const std::size_t asks = static_cast<std::size_t>(options.number("asks", 0));
    Times& times = shared_by_all<Times>(program);
};

} // namespace muster::bench
