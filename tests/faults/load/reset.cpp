// SPDX-License-Identifier: Apache-2.0
// A separate unit: only linux/tcp.h has the byte counts, and it conflicts with Asio's netinet/tcp.h.
#include "reset.hpp"

#include <filesystem>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <string>
#include <sys/socket.h>

namespace load {

int reset_connections(std::uint64_t bytes_min) {
    constexpr int established = 1; // TCP_ESTABLISHED
    int count = 0;
    for (const auto& entry : std::filesystem::directory_iterator{"/proc/self/fd"}) {
        const int descriptor = std::stoi(entry.path().filename().string());
        tcp_info info{};
        socklen_t size = sizeof info;
        if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) continue;
        if (info.tcpi_state != established) continue;
        if (info.tcpi_bytes_acked + info.tcpi_bytes_received < bytes_min) continue;
        // Connecting to AF_UNSPEC discards both socket buffers and sends RST. Both ends see ECONNRESET.
        const sockaddr unspecified{.sa_family = AF_UNSPEC};
        if (connect(descriptor, &unspecified, sizeof unspecified) == 0) ++count;
    }
    return count;
}

} // namespace load
