// SPDX-License-Identifier: Apache-2.0
#include "unix_socket.hpp"

#include "base/ensure.hpp"
#include <cerrno>
#include <poll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

namespace muster::net {
namespace {

/// The system doubles it for its bookkeeping, and has a limit of its own (net.core.wmem_max).
constexpr int send_buffer_bytes = 1024 * 1024;

/// SO_PEERPIDFD of Linux 6.5, which Debian 12's headers lack.
constexpr int so_peerpidfd = 77;

/// Holds a pidfd, which can be read from the moment that the whole process has ended; or none, when it had
/// been reaped before anybody asked.
class PidFd final : public PeerProcess {
public:
    explicit PidFd(int descriptor) noexcept : descriptor_(descriptor) {}
    ~PidFd() override {
        if (descriptor_ >= 0) ::close(descriptor_);
    }
    PidFd(const PidFd&) = delete;
    PidFd& operator=(const PidFd&) = delete;
    bool has_ended() const noexcept override {
        if (descriptor_ < 0) return true;
        pollfd process{.fd = descriptor_, .events = POLLIN, .revents = 0};
        return ::poll(&process, 1, 0) == 1 && (process.revents & POLLIN) != 0;
    }

private:
    int descriptor_;
};

} // namespace

Endpoint named_unix_socket(const Endpoint& at) {
    Endpoint named = at;
    while (named.bytes == Endpoint::unix_socket().bytes) {
        const ssize_t count = ::getrandom(named.bytes.data(), named.bytes.size(), 0);
        MUSTER_ENSURE(count == static_cast<ssize_t>(named.bytes.size()), "the system gives random bytes");
    }
    return named;
}

void enlarge_send_buffer(int descriptor) noexcept {
    ::setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &send_buffer_bytes, sizeof(send_buffer_bytes));
}

bool is_own_users(int descriptor) noexcept {
    ucred peer{};
    socklen_t size = sizeof(peer);
    return ::getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == ::geteuid();
}

std::unique_ptr<PeerProcess> process_behind(int descriptor) {
    int process = -1;
    socklen_t size = sizeof(process);
    if (::getsockopt(descriptor, SOL_SOCKET, so_peerpidfd, &process, &size) == 0)
        return std::make_unique<PidFd>(process);
    // There was a process, and it has been reaped: the system's answer up to Linux 6.15, and until 6.9.
    if (errno == ESRCH || errno == EINVAL) return std::make_unique<PidFd>(-1);
    return nullptr;
}

} // namespace muster::net
