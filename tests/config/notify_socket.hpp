// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Stands in for systemd's end of sd_notify(3), with a watchdog of 40 ms.
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <gtest/gtest.h>
#include <poll.h>
#include <string>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

namespace muster::config {

/// Sets the variables of a unit while it exists.
class NotifySocket {
public:
    NotifySocket() {
        static int units = 0; // a process remembers which socket it has notified
        const std::string name =
            "@muster-test-notify-" + std::to_string(::getpid()) + '-' + std::to_string(++units);
        sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
        name.copy(address.sun_path + 1, name.size() - 1, 1);
        const auto bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
        EXPECT_EQ(::bind(socket_, reinterpret_cast<const sockaddr*>(&address), bytes), 0);
        ::setenv("NOTIFY_SOCKET", name.c_str(), 1);
        ::setenv("WATCHDOG_USEC", "40000", 1);
        ::setenv("WATCHDOG_PID", std::to_string(::getpid()).c_str(), 1);
    }
    ~NotifySocket() {
        for (const char* const name : {"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"}) ::unsetenv(name);
        ::close(socket_);
    }
    NotifySocket(const NotifySocket&) = delete;
    NotifySocket& operator=(const NotifySocket&) = delete;

    /// Empty if no message comes in time.
    std::string next(std::chrono::milliseconds timeout = patience) const {
        pollfd readable{socket_, POLLIN, 0};
        while (::poll(&readable, 1, static_cast<int>(timeout.count())) < 0) {
        }
        std::array<char, 64> text{};
        ::recv(socket_, text.data(), text.size() - 1, MSG_DONTWAIT);
        return text.data();
    }
    /// Whether several further keep-alives come from now on.
    bool is_fed() const {
        while (!next({}).empty()) {
        }
        for (int count = 0; count < 5; ++count)
            if (next().empty()) return false;
        return next() == "WATCHDOG=1";
    }
    /// Whether the messages stop for ten times the watchdog's limit.
    bool expires() const {
        const auto deadline = std::chrono::steady_clock::now() + patience;
        while (std::chrono::steady_clock::now() < deadline)
            if (next(std::chrono::milliseconds{400}).empty()) return true;
        return false;
    }

private:
    static constexpr std::chrono::seconds patience{20};
    int socket_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
};

} // namespace muster::config
