// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The listener of a peer.
#include <arpa/inet.h>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

#include "../processes.hpp"

namespace muster::bench {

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
        tune(fd, options);
        return fd;
    }
    std::uint16_t tcp_port() const {
        sockaddr_in a{};
        socklen_t length = sizeof a;
        getsockname(fd_, reinterpret_cast<sockaddr*>(&a), &length);
        return ntohs(a.sin_port);
    }

private:
    void tune(int fd, const Options& options) const {
        const int one = 1;
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
        const std::string control = options.text("cc", "");
        if (!control.empty() && setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, control.data(),
                                           static_cast<socklen_t>(control.size())))
            fail(program_, "cc=" + control + ": " + std::strerror(errno));
    }

    const std::string_view program_;
    int fd_;
};

} // namespace muster::bench
