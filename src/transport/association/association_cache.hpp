// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the association of an ActorAddress without the table's mutex, and without hashing the address.
#include "base/actor_access.hpp"
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace muster::transport {

class Association;

/// A direct-mapped cache that owns no association. Each slot is a readers-writer lock for which nobody waits:
/// a reader that finds it locked misses, and a writer that finds readers leaves it alone.
class AssociationCache {
    struct Slot {
        std::atomic<std::uint32_t> users{0}; ///< readers, and `writer`
        Association* association = nullptr;
        std::optional<ActorAddress> actor; ///< one of its node
    };

public:
    /// Keeps its association in the cache while it lives. Any thread.
    class Lookup {
    public:
        Lookup(AssociationCache& cache, const ActorAddress& to) noexcept
            : slot_(cache.slot_of(muster::detail::ActorAccess::node_hash(to))) {
            if ((slot_.users.fetch_add(1, std::memory_order_acquire) & writer) != 0 || !slot_.actor) return;
            const Address& cached = slot_.actor->node();
            if (&cached == &to.node() || cached == to.node()) found_ = slot_.association;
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
        Slot& slot = slot_of(muster::detail::ActorAccess::node_hash(to));
        if (!try_lock(slot)) return;
        slot.association = &association;
        slot.actor = to;
        unlock(slot);
    }
    /// Empties the slot of `node`. False if it is in use, so that the node's association has to stay.
    bool evict(const Address& node) noexcept {
        Slot& slot = slot_of(hash_value(node));
        if (!try_lock(slot)) return false;
        slot.association = nullptr;
        slot.actor.reset();
        unlock(slot);
        return true;
    }

private:
    static constexpr std::uint32_t writer = 1U << 31U;

    Slot& slot_of(std::size_t hash) noexcept { return slots_[hash % slots_.size()]; }
    static bool try_lock(Slot& slot) noexcept {
        std::uint32_t unused = 0;
        return slot.users.compare_exchange_strong(unused, writer, std::memory_order_acquire);
    }
    static void unlock(Slot& slot) noexcept { slot.users.fetch_sub(writer, std::memory_order_release); }

    std::array<Slot, 256> slots_;
};

} // namespace muster::transport
