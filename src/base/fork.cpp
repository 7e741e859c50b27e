// SPDX-License-Identifier: Apache-2.0
#include "fork.hpp"

#include "journal.hpp"
#include "line_writer.hpp"
#include "parent_descriptors.hpp"
#include <cstdlib>
#include <fmt/format.h>
#include <pthread.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

namespace muster {

constinit detail::ForkGenerations detail::fork_generations;

namespace {

constinit std::atomic<std::size_t> fork_hazards{0};
constinit std::atomic<bool> has_reported_orphaned_use{false};

struct KeptObject {
    const void* object;
    KeptObject* next;
};
constinit std::atomic<KeptObject*> kept_objects{nullptr};

/// Runs in the child, which has one thread. It takes no lock and allocates nothing.
void begin_generation() {
    detail::ForkGenerations& generations = detail::fork_generations;
    const std::uint32_t generation = ++generations.current;
    generations.first_not_foreign = generation;
    has_reported_orphaned_use = false;
    if (fork_hazards.exchange(0) == 0) return;
    generations.first_not_orphaned = generation;
    release_parent_descriptors();
}

/// glibc removes the handler when the library is unloaded.
[[maybe_unused]] const int generation_handler_error = pthread_atfork(nullptr, nullptr, begin_generation);

bool is_stderr_discarded() noexcept {
    struct stat output {};
    struct stat null {};
    if (::fstat(STDERR_FILENO, &output) != 0) return true;
    return S_ISCHR(output.st_mode) && ::stat("/dev/null", &null) == 0 && output.st_rdev == null.st_rdev;
}

} // namespace

ForkHazard::ForkHazard() noexcept { ++fork_hazards; }

ForkHazard::~ForkHazard() {
    if (counts_ && !made_.is_inherited()) --fork_hazards;
}

void adopt_inherited_objects() noexcept {
    detail::fork_generations.first_not_foreign = detail::fork_generations.first_not_orphaned.load();
}

Error made_before_fork(std::string_view subject, std::string_view cause) {
    return Error{Errc::not_supported,
                 fmt::format("{} was created before fork(), and {}", subject, cause),
                 "call daemon() or fork() first, and create Runtimes, nodes, stores and leases afterwards",
                 {}};
}

Error orphaned_by_fork(std::string_view subject) {
    return made_before_fork(subject, "muster had a thread or a running loop at that time");
}

void report_orphaned_use() noexcept {
    if (has_reported_orphaned_use.exchange(true)) return;
    write_if_ready(STDERR_FILENO, "muster: " + orphaned_by_fork("the Runtime").message());
}

void abort_after_fork(const Error& why) noexcept {
    constexpr std::chrono::milliseconds patience{500};
    detail::write_last_words(STDERR_FILENO,
                             journal_prefix(LogLevel::Error) + ("muster: " + why.message()) + '\n', patience);
    if (is_stderr_discarded()) ::syslog(LOG_ERR, "muster: %s", why.message().c_str());
    std::abort();
}

void keep_reachable(const void* object) noexcept {
    auto* const kept = new KeptObject{object, kept_objects.load()};
    while (!kept_objects.compare_exchange_weak(kept->next, kept)) {
    }
}

} // namespace muster
