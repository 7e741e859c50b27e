// SPDX-License-Identifier: Apache-2.0
#include "descriptor_reserve.hpp"

#include "base/parent_descriptors.hpp"
#include "sockaddr.hpp"
#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <poll.h>
#include <span>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

namespace muster::net {
namespace {

struct alignas(std::uint64_t) SpareSocket {
    int descriptor = -1;
    /// A forked child may have closed all descriptors, and given the number to another file.
    std::uint32_t identity = 0;
};
using SpareSlot = std::atomic<SpareSocket>;
static_assert(SpareSlot::is_always_lock_free);

constinit std::array<SpareSlot, DescriptorReserve::spares_max> spare_slots{};
constinit std::atomic<std::size_t> spares_wanted{0};
constinit std::atomic<std::size_t> reserve_owners{0};

bool lacks_descriptor(int error) noexcept { return error == EMFILE || error == ENFILE; }

rlim_t open_files_max() noexcept {
    rlimit limit{};
    return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

/// A sandbox may forbid some families.
int open_spare() noexcept {
    for (const int family : {AF_UNIX, AF_INET, AF_INET6}) {
        const int descriptor = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (descriptor >= 0 || errno != EAFNOSUPPORT) return descriptor;
    }
    return -1;
}

bool close_spare(SpareSlot& slot) noexcept {
    const SpareSocket spare = slot.exchange({});
    return spare.descriptor >= 0 && file_identity(spare.descriptor) == spare.identity &&
           ::close(spare.descriptor) == 0;
}

/// Keeps errno.
void refill_spares() noexcept {
    const int error = errno;
    for (SpareSlot& slot : std::span{spare_slots}.first(reserve_owners == 0 ? 0 : spares_wanted.load())) {
        SpareSocket held = slot.load();
        if (held.descriptor >= 0) continue;
        const int descriptor = open_spare();
        if (descriptor < 0) break;
        if (!slot.compare_exchange_strong(held, {descriptor, file_identity(descriptor)})) ::close(descriptor);
        if (reserve_owners == 0) close_spare(slot); // the last owner has ended meanwhile
    }
    errno = error;
}

/// Repeats a call that has failed with `error`, for lack of a descriptor.
template <class Open>
int open_in_place_of_spare(int error, const Open& open) noexcept {
    // The place of a spare is useless if the limit has been lowered to below it.
    const rlim_t limit = open_files_max();
    for (SpareSlot& slot : spare_slots) {
        const int spare = slot.load().descriptor;
        if (spare < 0 || static_cast<rlim_t>(spare) >= limit || !close_spare(slot)) continue;
        if (const int descriptor = open(); descriptor >= 0) return descriptor;
        error = errno;
        if (!lacks_descriptor(error)) break;
    }
    refill_spares();
    errno = error;
    return -1;
}

} // namespace

DescriptorReserve::DescriptorReserve() noexcept {
    spares_wanted = std::min<rlim_t>(spares_max, open_files_max() / descriptors_per_spare);
    ++reserve_owners;
    refill_spares();
}

DescriptorReserve::~DescriptorReserve() {
    if (--reserve_owners != 0) return;
    for (SpareSlot& slot : spare_slots) close_spare(slot);
}

int open_stream_socket(int family, bool uses_reserve) noexcept {
    const auto open = [family] { return ::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); };
    const int descriptor = open();
    if (descriptor >= 0 || !uses_reserve || !lacks_descriptor(errno)) return descriptor;
    return open_in_place_of_spare(errno, open);
}

int accept_socket(int listener, SocketAddress* peer, int flags, bool uses_reserve) noexcept {
    const auto accept = [&] {
        return peer == nullptr ? ::accept4(listener, nullptr, nullptr, flags)
                               : ::accept4(listener, peer->fill(), &peer->length, flags);
    };
    const int descriptor = accept();
    if (descriptor >= 0 || !uses_reserve || !lacks_descriptor(errno)) return descriptor;

    // Linux reports the lack even if no peer waits, and then no spare must be put at risk.
    const int error = errno;
    pollfd waiting{.fd = listener, .events = POLLIN, .revents = 0};
    if (::poll(&waiting, 1, 0) != 0) return open_in_place_of_spare(error, accept);
    errno = EAGAIN;
    return -1;
}

void close_and_refill(int descriptor) noexcept {
    ::close(descriptor);
    refill_spares();
}

std::optional<Errc> socket_shortage() noexcept {
    refill_spares();
    if (const int descriptor = open_spare(); descriptor >= 0) {
        ::close(descriptor);
        return std::nullopt;
    }
    if (lacks_descriptor(errno)) return Errc::no_descriptors;
    return errno == ENOMEM || errno == ENOBUFS ? std::optional{Errc::no_memory} : std::nullopt;
}

} // namespace muster::net
