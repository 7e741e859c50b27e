// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The kernel's table of this process's descriptors.

namespace muster::net {

/// Enough for the leader of 10 000 members. It takes 132 KiB of the kernel's memory.
inline constexpr unsigned descriptors_reserved = 16'384;

/// Makes the table large enough for `descriptors_reserved`, or for RLIMIT_NOFILE if that is less. Linux
/// doubles a full table, and in a process with threads waits for an RCU grace period each time: one socket()
/// or accept() would hold the loop for some 15 ms. No descriptor stays open. A failure leaves the table as it
/// is. Any thread.
void reserve_descriptor_table() noexcept;

} // namespace muster::net
