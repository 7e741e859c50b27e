// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The entities of one shard by key, and their states while the shard moves.
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/sharding/entities.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::sharding {

/// Open addressing with linear probing. A look-up reads one slot and the entity, which holds the key.
///
/// A handed-over state stays in the bytes that it arrived in until its entity is needed. So a move creates no
/// entity, and the next move copies such a dormant state unparsed.
///
/// The state of a shard is empty, or: the format (1), whether states were lost (0 or 1), the number of
/// records (4 bytes), and for each the lengths of key and state (4 bytes each), the key and the state.
/// Numbers are little endian. Not thread-safe.
class EntityTable {
public:
    struct Slot {
        bool is_used() const noexcept { return entity || mark != 0; }

        std::unique_ptr<Entity> entity; ///< null: dormant or unused
        std::uint32_t hash = 0;
        /// With an entity: the caller's time of its last use. Dormant: the number of its record, from 1.
        std::uint32_t mark = 0;
    };
    using SaveFailed = std::function<void(std::string_view key, const std::string& why)>;

    /// `seed` keys the hash, so that clients cannot choose keys that collide. Errors: malformed.
    static result<std::unique_ptr<EntityTable>> load(std::uint64_t seed, std::string state, bool is_lost);
    /// The next key to unload, or null if the table is empty. Keys may be erased between two calls.
    Slot* next_to_unload() noexcept;
    /// Saves the key's state, and erases the key.
    void unload(Slot& slot, const SaveFailed& failed);
    /// As if a key with this state had been unloaded.
    void add_unloaded(std::string_view key, std::string_view state);
    /// The state of a shard with the keys that were unloaded.
    std::string take_unloaded();

    /// Entities and dormant states.
    std::size_t size() const noexcept { return size_; }
    /// Whether the shard has ever lost a state.
    bool has_lost_states() const noexcept { return has_lost_states_; }

    /// Null for an unknown key. Valid until the next insert, erase or shrink.
    Slot* find(std::string_view key) noexcept;
    /// The two cache misses of a find(). The first returns the argument of the second.
    std::uint32_t prefetch_slot(std::string_view key) const noexcept;
    void prefetch_entity(std::uint32_t hash) const noexcept;
    /// The key must be unknown.
    Slot& insert(std::string_view key, std::unique_ptr<Entity> entity);
    void erase(Slot& slot) noexcept;
    /// Gives a dormant slot its entity.
    void wake(Slot& slot, std::unique_ptr<Entity> entity);
    /// Gives the key to another entity, and returns the previous one.
    static std::unique_ptr<Entity> replace(Slot& slot, std::unique_ptr<Entity> entity);
    std::string_view key_of(const Slot& slot) const noexcept;
    std::string_view state_of(const Slot& dormant) const noexcept;
    static bool is_passivating(const Entity& entity) noexcept { return entity.is_passivating_; }

    /// For scans. An erase may move a later slot into the erased one.
    std::span<Slot> slots() noexcept { return slots_; }
    /// Frees memory if few slots are used.
    void shrink();

private:
    explicit EntityTable(std::uint64_t seed) noexcept : seed_(seed) {}
    bool index_records();
    std::size_t offset_of(const Slot& dormant) const noexcept { return offsets_[dormant.mark - 1]; }
    void release_record() noexcept;
    std::uint32_t hash_of(std::string_view key) const noexcept;
    std::size_t home(std::size_t hash) const noexcept { return hash & (slots_.size() - 1); }
    Slot& place(Slot slot) noexcept;
    void resize_for(std::size_t keys);

    std::vector<Slot> slots_; ///< none or a power of two, at most three quarters used
    std::uint64_t seed_;
    std::size_t size_ = 0;
    std::size_t dormant_ = 0;
    std::string records_;              ///< freed when the last dormant state wakes
    std::vector<std::size_t> offsets_; ///< of the records, which may exceed 4 GiB together
    std::string unloaded_;             ///< empty, or room for the header and then the records
    std::size_t unloaded_count_ = 0;
    std::size_t unload_at_ = 0; ///< where next_to_unload() looks first
    bool has_lost_states_ = false;
};

} // namespace muster::sharding
