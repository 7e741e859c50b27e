// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Spare descriptors for the cluster's own connections, when the application has used up all others.
///
/// A process has one reserve, as it has one limit. A spare is an unconnected socket. It is closed just before
/// the call that needs its place, and opened again just after a connection has closed. Another thread may
/// take the place in between, and then the reserve is smaller until a descriptor is free. There is no lock,
/// so a forked child may use all of this. Any thread.
#include <cstddef>
#include <muster/error.hpp>
#include <optional>

namespace muster::net {

/// The reserve is filled while at least one of these exists.
class DescriptorReserve {
public:
    /// Enough to replace the links to all monitors, with a probe beside each.
    static constexpr std::size_t spares_max = 32;
    /// A process with a low RLIMIT_NOFILE gets one spare for every so many descriptors.
    static constexpr std::size_t descriptors_per_spare = 32;

    DescriptorReserve() noexcept;
    ~DescriptorReserve();
    DescriptorReserve(const DescriptorReserve&) = delete;
    DescriptorReserve& operator=(const DescriptorReserve&) = delete;
};

/// As socket(2), for a non-blocking stream that is closed on exec.
int open_stream_socket(int family, bool uses_reserve) noexcept;
struct SocketAddress;
/// As accept4(2). `peer` may be null.
int accept_socket(int listener, SocketAddress* peer, int flags, bool uses_reserve) noexcept;
/// As close(2). A reserve that lacks a spare gets the place.
void close_and_refill(int descriptor) noexcept;

/// Refills the reserve, and returns why no further socket opens without it: no_descriptors or no_memory.
std::optional<Errc> socket_shortage() noexcept;

/// A Listener of muster's own Runtimes also implements this.
class ShortageProbe {
public:
    /// As socket_shortage(), for the real or simulated process.
    virtual std::optional<Errc> shortage() noexcept = 0;

protected:
    ~ShortageProbe() = default;
};

} // namespace muster::net
