// SPDX-License-Identifier: Apache-2.0
#include "descriptor_table.hpp"

#include <algorithm>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

namespace muster::net {

void reserve_descriptor_table() noexcept {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    const int any = ::eventfd(0, EFD_CLOEXEC);
    if (any < 0) return;
    // The table never shrinks. F_DUPFD, unlike dup2(), closes no descriptor that the program has there.
    const int last = static_cast<int>(std::min<rlim_t>(limit.rlim_cur, descriptors_reserved)) - 1;
    if (const int copy = ::fcntl(any, F_DUPFD_CLOEXEC, last); copy >= 0) ::close(copy);
    ::close(any);
}

} // namespace muster::net
