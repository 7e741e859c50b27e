// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the association of an ActorAddress without the table's mutex, and without hashing the address.
#include "base/actor_access.hpp"
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace muster::transport {

class Association;

/// A direct-mapped cache that owns no association. Each slot is a readers-writer lock for which nobody waits:
/// a reader that finds it locked misses, and a writer that finds readers leaves it alone.
class AssociationCache {
    struct Slot {
        std::atomic<std::uint32_t> users{0}; ///< readers, and `writer`
        Association* association = nullptr;
        const muster::detail::ActorNode* node = nullptr;
        ActorAddress actor; ///< keeps `node`
    };

public:
    /// Keeps its association in the cache while it lives. Any thread.
    class Lookup {
    public:
        Lookup(AssociationCache& cache, const muster::detail::ActorNode& node) noexcept
            : slot_(cache.slot_of(node)) {
            if ((slot_.users.fetch_add(1, std::memory_order_acquire) & writer) == 0 && slot_.node == &node)
                found_ = slot_.association;
        }
        ~Lookup() { slot_.users.fetch_sub(1, std::memory_order_release); }
        Lookup(const Lookup&) = delete;
        Lookup& operator=(const Lookup&) = delete;

        /// Null on a miss.
        Association* found() const noexcept { return found_; }

    private:
        Slot& slot_;
        Association* found_ = nullptr;
    };

    /// Any thread. The caller keeps `association` alive during the call, and its owner until evict().
    void insert(const ActorAddress& to, Association& association) noexcept {
        const muster::detail::ActorNode& node = *muster::detail::ActorAccess::node(to);
        Slot& slot = slot_of(node);
        if (!try_lock(slot)) return;
        slot.association = &association;
        slot.node = &node;
        slot.actor = to;
        unlock(slot);
    }
    /// Empties the slots whose association `is_unused`. Calls `stays` for that of a slot that is in use.
    /// False if a slot is being written, so that any association may still be in the cache.
    template <class IsUnused, class Stays>
    bool evict(const IsUnused& is_unused, const Stays& stays) {
        bool is_complete = true;
        for (Slot& slot : slots_) {
            if (try_lock(slot)) {
                if (slot.association && is_unused(slot.association)) {
                    slot.association = nullptr;
                    slot.node = nullptr;
                    slot.actor = {};
                }
                unlock(slot);
                continue;
            }
            if ((slot.users.fetch_add(1, std::memory_order_acquire) & writer) != 0)
                is_complete = false;
            else if (slot.association)
                stays(slot.association);
            slot.users.fetch_sub(1, std::memory_order_release);
        }
        return is_complete;
    }

private:
    static constexpr std::uint32_t writer = 1U << 31U;

    Slot& slot_of(const muster::detail::ActorNode& node) noexcept {
        return slots_[node.serial % slots_.size()];
    }
    static bool try_lock(Slot& slot) noexcept {
        std::uint32_t unused = 0;
        return slot.users.compare_exchange_strong(unused, writer, std::memory_order_acquire);
    }
    static void unlock(Slot& slot) noexcept { slot.users.fetch_sub(writer, std::memory_order_release); }

    std::array<Slot, 256> slots_;
};

} // namespace muster::transport
