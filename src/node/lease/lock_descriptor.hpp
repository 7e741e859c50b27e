// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The owner of a file descriptor that may hold a flock.
#include <sys/file.h>
#include <unistd.h>

namespace muster {

/// Releases the flock and closes the file. Closing alone would leave it locked while a forked child has a
/// copy.
class LockDescriptor {
public:
    explicit LockDescriptor(int fd) noexcept : fd_(fd) {}
    LockDescriptor(const LockDescriptor&) = delete;
    LockDescriptor& operator=(const LockDescriptor&) = delete;
    ~LockDescriptor() {
        if (fd_ < 0) return;
        ::flock(fd_, LOCK_UN);
        ::close(fd_);
    }
    int get() const noexcept { return fd_; }

private:
    int fd_;
};

} // namespace muster
