// SPDX-License-Identifier: Apache-2.0
#include "copy_counter.hpp"

#include <atomic>
#include <dlfcn.h>

namespace muster::test {

#ifdef MUSTER_SANITIZED

bool counts_copies() noexcept { return false; }
std::size_t copied_bytes() noexcept { return 0; }

#else

namespace {
constexpr std::size_t counted_bytes_min = 512;
thread_local std::size_t copied = 0;
} // namespace

bool counts_copies() noexcept { return true; }
std::size_t copied_bytes() noexcept { return copied; }

// These take the place of the C library's functions, and of their forms for _FORTIFY_SOURCE.
#pragma GCC visibility push(default)
void* counted_move(void* to, const void* from, std::size_t bytes) asm("memmove");
void* counted_copy(void* to, const void* from, std::size_t bytes) asm("memcpy");
void* checked_move(void* to, const void* from, std::size_t bytes, std::size_t room) asm("__memmove_chk");
void* checked_copy(void* to, const void* from, std::size_t bytes, std::size_t room) asm("__memcpy_chk");
#pragma GCC visibility pop

void* counted_move(void* to, const void* from, std::size_t bytes) {
    using Move = void* (*)(void*, const void*, std::size_t);
    static std::atomic<Move> real{nullptr};
    if (real == nullptr) real = reinterpret_cast<Move>(dlsym(RTLD_NEXT, "memmove"));
    if (bytes >= counted_bytes_min && to != from) copied += bytes;
    return real.load()(to, from, bytes);
}

void* counted_copy(void* to, const void* from, std::size_t bytes) { return counted_move(to, from, bytes); }

void* checked_move(void* to, const void* from, std::size_t bytes, std::size_t room) {
    if (bytes > room) __builtin_trap();
    return counted_move(to, from, bytes);
}

void* checked_copy(void* to, const void* from, std::size_t bytes, std::size_t room) {
    return checked_move(to, from, bytes, room);
}

#endif

} // namespace muster::test
