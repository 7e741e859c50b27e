// SPDX-License-Identifier: Apache-2.0
#include "runtime_owner.hpp"

#include "base/parent_descriptors.hpp"
#include <fcntl.h>
#include <sys/mman.h>
#include <thread>
#include <unistd.h>

namespace muster::net {

RuntimeOwner::~RuntimeOwner() {
    if (all_uses_ != nullptr) {
        count_use(); // the Runtime has closed its sockets
        ::munmap(all_uses_, sizeof *all_uses_);
    }
    if (lock_file_ >= 0) ::close(lock_file_);
}

void RuntimeOwner::allow_takeover() noexcept {
    lock_file_ = ::memfd_create("muster-runtime", MFD_CLOEXEC);
    if (lock_file_ < 0 || !try_lock()) return;
    lock_file_identity_ = file_identity(lock_file_);
    void* const shared =
        ::mmap(nullptr, sizeof *all_uses_, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared != MAP_FAILED) all_uses_ = ::new (shared) std::atomic<std::uint64_t>{known_uses_.load()};
}

result<void> RuntimeOwner::claim() {
    if (!is_this_process())
        if (auto taken = take_over(); !taken) return taken;
    count_use();
    return {};
}

void RuntimeOwner::claim_or_abort() {
    if (const auto claimed = claim(); !claimed) abort_after_fork(claimed.error());
}

void RuntimeOwner::begin_run() {
    claim_or_abort();
    running_.emplace();
}

result<void> RuntimeOwner::take_over() {
    constexpr std::string_view subject = "the Runtime";
    if (since_.load().is_orphaned()) return orphaned_by_fork(subject);
    const std::scoped_lock one_thread{takeover_mutex_};
    if (is_this_process()) return {};
    if (all_uses_ == nullptr) return made_before_fork(subject, "this system cannot hand it over");
    if (file_identity(lock_file_) != lock_file_identity_)
        return made_before_fork(subject, "this process has closed its descriptors");

    const auto is_unused = [this] { return all_uses_->load() == known_uses_.load(); };
    const auto deadline = std::chrono::steady_clock::now() + parent_patience;
    while (is_unused() && !try_lock()) {
        if (std::chrono::steady_clock::now() >= deadline)
            return made_before_fork(subject, "the process that owns it is still running");
        std::this_thread::sleep_for(std::chrono::milliseconds{1});
    }
    if (!is_unused()) return made_before_fork(subject, "another process has used or destroyed it since");

    adopt_inherited_objects();
    since_ = ForkStamp{};
    return {};
}

bool RuntimeOwner::try_lock() const noexcept {
    struct flock whole_file {};
    whole_file.l_type = F_WRLCK;
    return ::fcntl(lock_file_, F_SETLK, &whole_file) == 0;
}

void RuntimeOwner::count_use() noexcept {
    ++known_uses_;
    if (all_uses_ != nullptr) ++*all_uses_;
}

} // namespace muster::net
