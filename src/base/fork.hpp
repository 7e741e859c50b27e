// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a forked child may do with its copies of muster's objects (see net::Runtime).
///
/// Each fork() starts a new *generation* in the child. An object of an earlier generation is *inherited*, and
/// shares its descriptors with the parent.
///
/// A fork is *busy* if muster had a thread, or a loop was running. All that was inherited is then *orphaned*:
/// its locks may be held for ever, and its state half changed. It is neither used nor destroyed.
///
/// After any other fork the copies are consistent. They are *foreign*, and must leave the shared descriptors
/// alone, until a Runtime has taken over from a parent that has ended (net/runtime_owner.hpp).
///
/// Every orphaned object is foreign, and every foreign one is inherited.
#include <atomic>
#include <cstdint>
#include <memory>
#include <muster/error.hpp>
#include <string_view>
#include <utility>

namespace muster {

namespace detail {

struct alignas(64) ForkGenerations {
    std::atomic<std::uint32_t> current{0};
    std::atomic<std::uint32_t> first_not_foreign{0};
    std::atomic<std::uint32_t> first_not_orphaned{0};
};
extern ForkGenerations fork_generations;

} // namespace detail

/// For calls that cannot return orphaned_by_fork(): writes it to stderr, once in each process and without
/// waiting.
void report_orphaned_use() noexcept;

/// The generation in which its owner was made. No query makes a system call. Any thread.
struct ForkStamp {
    bool is_inherited() const noexcept { return is_before(detail::fork_generations.current); }
    bool is_foreign() const noexcept { return is_before(detail::fork_generations.first_not_foreign); }
    bool is_orphaned() const noexcept { return is_before(detail::fork_generations.first_not_orphaned); }
    /// is_orphaned() for a call that then fails without a cause. It reports the cause.
    bool refuses_use() const noexcept {
        if (!is_orphaned()) [[likely]]
            return false;
        report_orphaned_use();
        return true;
    }

    std::uint32_t generation = detail::fork_generations.current.load(std::memory_order_relaxed);

private:
    bool is_before(const std::atomic<std::uint32_t>& bound) const noexcept {
        return generation < bound.load(std::memory_order_relaxed);
    }
};

/// Held by a thread of muster and by a running loop. A fork is busy while one exists.
class ForkHazard {
public:
    ForkHazard() noexcept;
    ForkHazard(ForkHazard&& other) noexcept
        : made_(other.made_), counts_(std::exchange(other.counts_, false)) {}
    ForkHazard& operator=(ForkHazard&&) = delete;
    ~ForkHazard();

private:
    ForkStamp made_;
    bool counts_ = true;
};

/// The parent has ended: what is inherited and not orphaned is no longer foreign.
void adopt_inherited_objects() noexcept;

/// The error for a use of an inherited `subject`, with the remedy.
Error made_before_fork(std::string_view subject, std::string_view cause);
/// The same for one whose threads are missing.
Error orphaned_by_fork(std::string_view subject);
/// For a loop, which must not go on: writes `why` to stderr, and aborts. If stderr is /dev/null, as
/// after daemon(), it also goes to the system log.
[[noreturn]] void abort_after_fork(const Error& why) noexcept;

/// Keeps a pointer to an object that is never destroyed, so that a leak checker does not report it.
void keep_reachable(const void* object) noexcept;

/// Moves `owner` to where its destructor never runs.
template <class Owner>
void keep_for_ever(Owner owner) noexcept {
    keep_reachable(new Owner(std::move(owner)));
}

/// For the destructor of a handle whose state, if any, has stop() and the ForkStamp `fork_stamp`. In a child,
/// stop() would wait for the calls of threads that are missing, and run the application's hooks a second
/// time.
template <class State>
void stop_unless_foreign(std::shared_ptr<State>& state) noexcept {
    if (!state) return;
    if (state->fork_stamp.is_foreign()) return keep_for_ever(std::move(state));
    state->stop();
}

} // namespace muster
