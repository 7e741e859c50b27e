// SPDX-License-Identifier: Apache-2.0
#pragma once
/// From the view of an ActorAddress to the number that its text has in one lane (tell-path.md).
#include "base/actor_arena.hpp"
#include <array>
#include <bit>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace muster::transport {

/// A cache in front of an InternTable: a page for each slab that the lane has seen, and in it a Shortcut for
/// each cell. A page is void once its slab has another stamp. Not thread-safe.
class AddressShortcuts {
public:
    using Place = muster::detail::ActorPlace;
    /// Names a shortcut for as long as it exists. Never 0.
    using Id = std::uint64_t;

    struct Shortcut {
        std::uint32_t number : 22 = 0;
        std::uint32_t size : 10 = 0; ///< of the view; 0: there is no shortcut
        std::uint32_t used_at = 0;   ///< the low bits of the odd position of its last use; 0: none to report
    };
    struct Found {
        Shortcut* shortcut = nullptr;
        bool is_unread = false; ///< it is probably not in the processor's caches
    };

    /// The shortcut of the view of `size` bytes at `place`, if there is one.
    [[gnu::always_inline]] Found find(const Place& place, std::size_t size) const noexcept {
        if (count_ == 0) return {};
        const Page& page = pages_[index_of(key_of(place))];
        if (page.stamp != place.slab->stamp.load(std::memory_order_relaxed)) return {};
        Shortcut* const shortcut = &(*page.cells)[place.cell];
        if (are_many() && page.usual_size == size && page.is_usual[place.cell]) return {shortcut, true};
        return {shortcut->size == size ? shortcut : nullptr, false};
    }
    Shortcut& at(Id id) const noexcept { return (*page_of(id).cells)[id % cells_max]; }

    /// Makes the shortcut of a view. Calls `drop(number)` for those that have to go, which must remove()
    /// them. Returns 0 if the page would exceed the limit for a table of `texts` texts.
    template <class Drop>
    Id add(const Place& place, std::size_t size, std::uint32_t number, std::size_t texts, const Drop& drop) {
        const std::uint64_t key = key_of(place);
        if ((count_ == 0 || pages_[index_of(key)].key == 0) && !add_page(key, texts, drop)) return 0;
        Page& page = pages_[index_of(key)];
        if (const std::uint64_t stamp = place.slab->stamp.load(std::memory_order_relaxed);
            page.stamp != stamp) {
            drop_page(page, drop);
            page.stamp = stamp;
            page.usual_size = size;
        }
        Shortcut& shortcut = (*page.cells)[place.cell];
        if (shortcut.size != 0) drop(shortcut.number);
        shortcut.number = number & 0x3f'ffffU;
        shortcut.size = size & 0x3ffU;
        page.is_usual[place.cell] = size == page.usual_size;
        return key * cells_max + place.cell;
    }
    void remove(Id id) noexcept {
        at(id) = {};
        pages_[index_of(id / cells_max)].is_usual[id % cells_max] = false;
    }

    /// Whether the shortcuts are too many to stay in the processor's caches.
    bool are_many() const noexcept { return count_ > pages_min; }
    /// Whether that may be so after the next add().
    bool are_nearly_many() const noexcept { return count_ >= pages_min; }
    std::size_t bytes() const noexcept { return count_ * sizeof(Cells); }

private:
    static constexpr std::size_t cells_max = muster::detail::ActorSlab::cells_max;
    /// The limit is 64 KiB, and 128 bytes for each text.
    static constexpr std::size_t pages_min = 32;
    static constexpr std::size_t texts_per_page = 16;

    using Cells = std::array<Shortcut, cells_max>;
    /// One cache line, which tells for most cells that they have a shortcut.
    struct alignas(64) Page {
        std::uint64_t key = 0;   ///< 0: the place is free
        std::uint64_t stamp = 0; ///< no slab in use has 0
        std::unique_ptr<Cells> cells;
        std::size_t usual_size = 0;
        std::bitset<cells_max> is_usual; ///< the cell has a shortcut of that size
    };

    static std::uint64_t key_of(const Place& place) noexcept {
        return reinterpret_cast<std::uintptr_t>(place.slab) / (sizeof(*place.slab) / 2) +
               (place.is_path ? 1 : 0);
    }
    /// Of the page, or of the free place for it. Fibonacci hashing spreads consecutive slabs evenly.
    [[gnu::always_inline]] std::size_t index_of(std::uint64_t key) const noexcept {
        auto index = static_cast<std::size_t>(key * 0x9e37'79b9'7f4a'7c15 >> shift_);
        while (pages_[index].key != key && pages_[index].key != 0) [[unlikely]]
            index = (index + 1) & (pages_.size() - 1);
        return index;
    }
    const Page& page_of(Id id) const noexcept { return pages_[index_of(id / cells_max)]; }
    template <class Drop>
    static void drop_page(const Page& page, const Drop& drop) noexcept {
        for (const Shortcut& shortcut : *page.cells)
            if (shortcut.size != 0) drop(shortcut.number);
    }
    /// At the limit, the pages may be of addresses that are idle or gone. All are dropped once the refusals
    /// have cost several times what it takes to make the shortcuts again.
    template <class Drop>
    bool add_page(std::uint64_t key, std::size_t texts, const Drop& drop) {
        const std::size_t pages_max = pages_min + texts / texts_per_page;
        if (count_ >= pages_max) {
            if (++refusals_ < pages_max * cells_max) return false;
            for (const Page& page : pages_)
                if (page.cells) drop_page(page, drop);
            *this = {};
        }
        if (4 * (count_ + 1) > pages_.size()) grow();
        pages_[index_of(key)] = {.key = key, .cells = std::make_unique<Cells>()};
        ++count_;
        return true;
    }
    void grow() {
        std::vector<Page> other(pages_.empty() ? 8 : 2 * pages_.size());
        pages_.swap(other);
        shift_ = 64 - static_cast<unsigned>(std::countr_zero(pages_.size()));
        for (Page& page : other)
            if (page.cells) pages_[index_of(page.key)] = std::move(page);
    }

    std::vector<Page> pages_; ///< linear probing; a power of two, at most a quarter full
    unsigned shift_ = 0;
    std::size_t count_ = 0;
    std::size_t refusals_ = 0;
};

} // namespace muster::transport
