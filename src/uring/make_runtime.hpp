// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The Runtime on io_uring (architecture.md, The event loop).
#include "capabilities.hpp"
#include <cstddef>
#include <memory>
#include <muster/net/runtime.hpp>

namespace muster::uring {

/// Options, with defaults for a node. The second group is for measurements and for tests of older kernels.
struct Options : net::RuntimeOptions {
    /// The most unread bytes of one connection; above it the connection is not read until half of them are
    /// taken, and TCP makes the peer wait.
    std::size_t receive_queue_bytes_max = 1024 * 1024;

    TaskRun task_run_max = TaskRun::Deferred;
    bool multishot_receive = true;
    bool incremental_buffers = true;
    /// Receive buffers, shared by all connections, and as many again for those that send faster than they are
    /// read. 0: 16 of 256 KiB with incremental buffers, else 64 of 64 KiB. The count is a power of two, at
    /// least 2.
    /// If both are 0, up to 32 MiB of spare buffers replace those that received frames still use.
    std::size_t receive_buffer_bytes = 0;
    std::size_t receive_buffer_count = 0;
    unsigned submission_entries = 256;
    /// Each takes 16 bytes, which some kernels count as locked memory. The kernel queues further completions.
    unsigned completion_entries = 2048;

    /// An I/O loop that lacks the memory for a ring uses epoll, with a warning. Backend::Auto sets it.
    bool io_loops_may_use_epoll = false;
};

/// Tests first whether the kernel delivers bytes in their order (one or two milliseconds), and goes without
/// what it does not do right: one log line each. Errors: those of probe(); not_supported when nothing helps.
result<std::unique_ptr<net::Runtime>> make_runtime(Options options = {});

} // namespace muster::uring
