// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The memory of ActorAddresses, laid out so that a view of one is recognised by its pointer (tell-path.md).
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <string>
#include <string_view>

namespace muster::detail {

/// Shared by the addresses of one node.
struct ActorNode {
    std::uint32_t serial = 0; ///< consecutive, and so a good index for a small cache; not unique
    Address address;
    std::string text;
};

/// Precedes the text of an address.
struct ActorCell {
    static ActorCell& of(const char* text) noexcept {
        return *(reinterpret_cast<ActorCell*>(const_cast<char*>(text)) - 1);
    }
    char* text() noexcept { return reinterpret_cast<char*>(this + 1); }
    std::string_view path() noexcept { return {text() + node->text.size(), path_bytes}; }

    std::atomic<std::uint32_t> references{1};
    std::uint16_t path_bytes = 0;
    std::uint16_t next_free = 0; ///< of its slab, while it is free
    ActorNode* node = nullptr;
};

/// Describes a block of equal cells, which belong to one node. Never destroyed.
struct alignas(64) ActorSlab {
    static constexpr std::size_t bytes = 16 * 1024;
    static constexpr std::size_t cell_bytes_min = 64;
    static constexpr std::size_t cell_bytes_max = 544;
    static constexpr std::size_t cell_bytes_step = 16;
    static constexpr std::size_t cells_max = bytes / cell_bytes_min;
    static constexpr std::uint16_t no_cell = 0xffff;

    /// The slab in whose block `memory` lies, or null. Any thread; takes no lock and does not read `memory`.
    static ActorSlab* of(const void* memory) noexcept;

    /// Rises before a cell gets another text. So what was learnt about a cell holds while this is unchanged.
    std::atomic<std::uint64_t> stamp{0};
    // Constant while a cell is in use.
    ActorNode* node = nullptr;
    std::uint32_t cell_inverse = 0; ///< 2^32 / cell_bytes, rounded up
    std::uint16_t cell_bytes = 0;
    std::uint16_t path_at = 0;

    // Of the ActorCells that own it.
    std::byte* block = nullptr;
    ActorSlab* previous = nullptr;
    ActorSlab* next = nullptr;
    std::uint16_t kind = 0; ///< which texts it takes
    std::uint16_t used = 0;
    std::uint16_t touched = 0;       ///< cells from here on had no text under this stamp
    std::uint16_t free = no_cell;    ///< a list of cells that were freed under an earlier stamp
    std::uint16_t retired = no_cell; ///< and of those freed under this one
    std::uint16_t retired_count = 0;
    bool is_open = false;   ///< it is in the list of slabs with room
    bool is_sparse = false; ///< its node had too few addresses to fill it
};

/// The start of an aligned mapping, whose further blocks are those of its slabs. Never unmapped.
struct ActorRegion {
    static constexpr std::size_t bytes = 1024 * 1024;
    static constexpr std::size_t buckets = 1024;

    ActorRegion* next = nullptr; ///< in its bucket
    std::array<ActorSlab, bytes / ActorSlab::bytes - 1> slabs;
};
static_assert(sizeof(ActorRegion) <= ActorSlab::bytes);

/// A hash table of all regions, by address. It only grows, so readers need no lock.
[[gnu::visibility("hidden")]] extern std::array<std::atomic<ActorRegion*>, ActorRegion::buckets>
    actor_regions;

[[gnu::always_inline]] inline ActorSlab* ActorSlab::of(const void* memory) noexcept {
    const auto at = reinterpret_cast<std::uintptr_t>(memory);
    const std::size_t offset = at % ActorRegion::bytes;
    const auto& bucket = actor_regions[at / ActorRegion::bytes % ActorRegion::buckets];
    for (ActorRegion* region = bucket.load(std::memory_order_acquire); region; region = region->next)
        if (reinterpret_cast<std::uintptr_t>(region) == at - offset) [[likely]]
            return offset >= bytes ? &region->slabs[offset / bytes - 1] : nullptr;
    return nullptr;
}

/// Where a view begins, if that is the start of the text() or path() of an ActorAddress. Two views with the
/// same place, size and stamp have the same bytes. The path of an ask has no place, nor has a text of more
/// than about 512 bytes, nor an address that was made while ActorCells::sparse_slabs_max was reached.
struct ActorPlace {
    /// `text` is a valid view, which is not read.
    [[gnu::always_inline]] static ActorPlace of(std::string_view text) noexcept {
        const ActorSlab* const slab = text.empty() ? nullptr : ActorSlab::of(text.data());
        if (!slab) return {};
        const std::uint64_t offset = reinterpret_cast<std::uintptr_t>(text.data()) % ActorSlab::bytes;
        const std::uint64_t cell = offset * slab->cell_inverse >> 32U;
        const std::uint64_t at = offset - cell * slab->cell_bytes - sizeof(ActorCell);
        if (at != 0 && at != slab->path_at) return {};
        return {slab, static_cast<std::uint32_t>(cell), at != 0};
    }
    explicit operator bool() const noexcept { return slab != nullptr; }

    const ActorSlab* slab = nullptr;
    std::uint32_t cell = 0;
    bool is_path = false;
};

/// Allocates the cells of one node. Not thread-safe.
///
/// Freed cells of a slab are used again once they are a quarter of it. A new stamp makes lanes look up the
/// other cells again, which so costs at most three look-ups per lane for each new address.
///
/// A node with many addresses has slabs for each length of text, so that a lane keeps one length per slab.
class ActorCells {
public:
    /// Slabs of the process that went to nodes with few addresses. A message may name any number of nodes, so
    /// beyond this their cells come from the heap.
    static constexpr std::size_t sparse_slabs_max = 2048;

    ActorCells() = default;
    /// No cell is in use.
    ~ActorCells();
    ActorCells(const ActorCells&) = delete;
    ActorCells& operator=(const ActorCells&) = delete;

    /// A cell with one reference, and with the text of `path` on `node`.
    ActorCell& allocate(ActorNode& node, std::string_view path);
    void deallocate(ActorCell& cell) noexcept;
    std::size_t size() const noexcept { return size_; }

private:
    static constexpr std::size_t many = 1024;

    /// Null if the node may not have another slab.
    void* take_cell(ActorNode& node, std::size_t cell_bytes, std::uint16_t kind);
    void set_open(ActorSlab& slab, bool is_open) noexcept;
    void give_up_spare() noexcept;

    std::map<std::uint16_t, ActorSlab*> open_; ///< lists of the slabs with room, by kind
    ActorSlab* spare_ = nullptr;               ///< the one slab that may be empty
    std::size_t size_ = 0;
};

/// The bytes of all slabs that belong to a node, for tests.
std::size_t actor_arena_bytes_in_use();

} // namespace muster::detail
