// SPDX-License-Identifier: Apache-2.0
#include "parent_descriptors.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

namespace muster {
namespace {

/// The default of fs.nr_open. Only the pages of the table that are used take memory.
constexpr int marked_descriptors_max = 1 << 20;

/// By descriptor: the identity of the file that was marked last, or 0. A mark needs no removal, because a
/// later file with that descriptor has another identity.
std::array<std::uint32_t, marked_descriptors_max> marked_files;
constinit std::atomic<int> marked_descriptors_end{0};

std::atomic_ref<std::uint32_t> mark_of(int descriptor) noexcept {
    return std::atomic_ref{marked_files[static_cast<std::size_t>(descriptor)]};
}

int open_placeholder() noexcept { return ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0); }

} // namespace

std::uint32_t file_identity(int descriptor) noexcept {
    struct stat file {};
    if (::fstat(descriptor, &file) != 0) return 0;
    return static_cast<std::uint32_t>(file.st_ino + file.st_dev * 0x9e37'79b9U);
}

void keep_from_children(int descriptor) noexcept {
    if (descriptor < 0 || descriptor >= marked_descriptors_max) return;
    mark_of(descriptor).store(file_identity(descriptor));
    int end = marked_descriptors_end.load();
    while (end <= descriptor && !marked_descriptors_end.compare_exchange_weak(end, descriptor + 1)) {
    }
}

void release_parent_descriptors() noexcept {
    const int saved_errno = errno;
    const int end = marked_descriptors_end.exchange(0);
    const int placeholder = end == 0 ? -1 : open_placeholder();
    for (int descriptor = 0; descriptor < end; ++descriptor) {
        const std::uint32_t marked = mark_of(descriptor).exchange(0);
        if (marked == 0 || marked != file_identity(descriptor)) continue;
        if (placeholder >= 0) {
            ::dup3(placeholder, descriptor, O_CLOEXEC);
        } else { // no descriptor is free, so the next one gets the number of this one
            ::close(descriptor);
            open_placeholder();
        }
    }
    if (placeholder >= 0) ::close(placeholder);
    errno = saved_errno;
}

} // namespace muster
