// SPDX-License-Identifier: Apache-2.0
#include "socket_directory.hpp"

#include "sockaddr.hpp"
#include <cerrno>
#include <ctime>
#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <memory>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

namespace muster::net {
namespace {

/// 0 says that a socket is in no folder.
constexpr int descriptor_min = 3;

Error wrong(const std::string& subject, std::string why) {
    return Error{Errc::invalid_argument, subject, std::move(why), {}};
}

result<void> check(const std::string& subject, const struct stat& folder) {
    const uid_t user = ::geteuid();
    if (folder.st_uid != user)
        return wrong(
            subject,
            fmt::format(
                "it belongs to user {}, but this process runs as {}: use a directory that this user owns",
                folder.st_uid, user));
    const mode_t mode = folder.st_mode & 07777U;
    if ((mode & 0777U) == S_IRWXU) return {};
    return wrong(subject, fmt::format("its mode is {:04o}, and only its owner may use it: chmod 0700", mode));
}

/// Whether a process listens there. Does not wait: a full queue is an answer, too.
bool is_listening(const Endpoint& socket) noexcept {
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return true; // nobody knows
    const SocketAddress address{socket};
    const bool refused = ::connect(fd, address.get(), address.length) != 0 && errno == ECONNREFUSED;
    ::close(fd);
    return !refused;
}

} // namespace

result<SocketDirectory> SocketDirectory::open(const std::string& path) {
    const std::string subject = fmt::format("directory {}", path);
    const int opened = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (opened < 0) {
        const int cause = errno;
        struct stat there {};
        if (::lstat(path.c_str(), &there) == 0 && S_ISLNK(there.st_mode))
            return wrong(subject, "it is a symbolic link: name the directory itself");
        if (cause == ENOTDIR) return wrong(subject, "it is not a directory");
        return from_errno(cause, subject, cause == ENOENT ? "create it: mkdir -m 0700" : std::string{});
    }
    const int descriptor = ::fcntl(opened, F_DUPFD_CLOEXEC, descriptor_min);
    const int cause = errno;
    ::close(opened);
    if (descriptor < 0) return from_errno(cause, subject);
    SocketDirectory directory{descriptor};
    struct stat folder {};
    if (::fstat(descriptor, &folder) != 0) return from_errno(errno, subject);
    if (auto ok = check(subject, folder); !ok) return ok.error();
    return directory;
}

SocketDirectory::SocketDirectory(SocketDirectory&& o) noexcept
    : descriptor_(std::exchange(o.descriptor_, -1)) {}

SocketDirectory& SocketDirectory::operator=(SocketDirectory&& o) noexcept {
    std::swap(descriptor_, o.descriptor_);
    return *this;
}

SocketDirectory::~SocketDirectory() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

Endpoint SocketDirectory::socket(const std::array<std::uint8_t, 16>& number) const noexcept {
    Endpoint at = Endpoint::unix_socket(number);
    at.scope = static_cast<std::uint32_t>(descriptor_);
    return at;
}

void SocketDirectory::remove(const Endpoint& socket) const noexcept {
    ::unlinkat(descriptor_, unix_name(socket.bytes).c_str(), 0);
}

std::size_t SocketDirectory::remove_abandoned() const {
    const int copy =
        ::openat(descriptor_, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC); // with a place of its own
    if (copy < 0) return 0;
    const std::unique_ptr<DIR, int (*)(DIR*)> files{::fdopendir(copy), ::closedir};
    if (!files) {
        ::close(copy);
        return 0;
    }
    const std::int64_t now = std::time(nullptr);
    std::size_t removed = 0;
    for (std::size_t seen = 0; seen < files_max; ++seen) {
        const dirent* const entry = ::readdir(files.get());
        if (entry == nullptr) break;
        const Endpoint left = this->socket(number_of_unix_name(entry->d_name));
        struct stat file {};
        if (left.bytes == Endpoint::unix_socket().bytes || unix_name(left.bytes) != entry->d_name ||
            ::fstatat(descriptor_, entry->d_name, &file, AT_SYMLINK_NOFOLLOW) != 0 ||
            !S_ISSOCK(file.st_mode) || now - file.st_mtim.tv_sec < abandoned_after_s || is_listening(left))
            continue;
        if (::unlinkat(descriptor_, entry->d_name, 0) == 0) ++removed;
    }
    return removed;
}

} // namespace muster::net
