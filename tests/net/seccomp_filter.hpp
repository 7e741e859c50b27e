// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A seccomp filter for one system call of the calling thread.
#include <array>
#include <cstddef>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <span>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace muster::net::test {

/// For this thread. Below 0: it cannot be installed.
inline int install_filter(std::span<sock_filter> filter, unsigned flags = 0) {
    const sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return -1;
    return static_cast<int>(::syscall(__NR_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program));
}

/// Has the system answer `verdict` whenever this thread makes the system call `number`. Below 0: it cannot.
inline int filter_calls(unsigned number, unsigned verdict, unsigned flags = 0) {
    auto filter = std::to_array<sock_filter>({
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, verdict),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    });
    return install_filter(filter, flags);
}

} // namespace muster::net::test
