// SPDX-License-Identifier: Apache-2.0
#include "sender_cache.hpp"

#include "fork.hpp"
#include <utility>

namespace muster {
namespace {

/// Has no destructor, so it can be read while other objects of the thread or the process are destroyed.
thread_local SenderCache* senders_of_thread = nullptr;
thread_local bool has_made_senders = false;

class SenderCacheOwner {
public:
    SenderCacheOwner() {
        senders_of_thread = new SenderCache;
        has_made_senders = true;
    }
    ~SenderCacheOwner() {
        // In a forked child, a thread that no longer exists may hold the lock of the addresses.
        if (!made_.is_inherited()) delete std::exchange(senders_of_thread, nullptr);
    }
    SenderCacheOwner(const SenderCacheOwner&) = delete;
    SenderCacheOwner& operator=(const SenderCacheOwner&) = delete;

private:
    const ForkStamp made_{};
};

} // namespace

SenderCache* SenderCache::of_this_thread() {
    if (SenderCache* const cache = senders_of_thread) [[likely]]
        return cache;
    if (has_made_senders) return nullptr;
    thread_local const SenderCacheOwner owner;
    return senders_of_thread;
}

void SenderCache::offer(const Key& key, const ActorAddress& address) noexcept {
    const std::size_t first = first_of(key);
    std::size_t way = 0;
    if (marks_[first + ways - 1] == 0) { // a set fills from its start
        while (marks_[first + way] != 0) ++way;
    } else {
        if (++offers_ % offers_per_replacement != 0) return;
        way = offers_ % ways;
    }
    if (!is_spelled(address, key.text)) return; // find() would never return it
    marks_[first + way] = mark_of(key);
    entries_[first + way] = {key.peer, address};
}

} // namespace muster
