// SPDX-License-Identifier: Apache-2.0
#pragma once
/// From the view of an ActorAddress to the number that its text has in one lane (tell-path.md).
#include "base/actor_arena.hpp"
#include <array>
#include <bit>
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

    struct Shortcut {
        std::uint32_t number : 22 = 0;
        std::uint32_t size : 10 = 0; ///< of the view; 0: there is no shortcut
        std::uint32_t used_at = 0;   ///< the low bits of the odd position of its last use; 0: none to report
    };

    /// The shortcut of the view of `size` bytes at `place`, or null.
    [[gnu::always_inline]] Shortcut* find(const Place& place, std::size_t size) const noexcept {
        if (pages_.empty()) return nullptr;
        const Page& page = pages_[index_of(key_of(place))];
        if (page.stamp != place.slab->stamp.load(std::memory_order_relaxed)) return nullptr;
        Shortcut& shortcut = (*page.cells)[place.cell];
        return shortcut.size == size ? &shortcut : nullptr;
    }
    /// The empty shortcut of `place`, which keeps its address until it is dropped. Null if its page would
    /// exceed the limit for a table of `texts` texts. Calls `drop(Shortcut&)` for those that have to go.
    template <class Drop>
    Shortcut* make(const Place& place, std::size_t texts, const Drop& drop) {
        const std::uintptr_t key = key_of(place);
        if ((pages_.empty() || pages_[index_of(key)].key == 0) && !add_page(key, texts, drop)) return nullptr;
        Page& page = pages_[index_of(key)];
        const std::uint64_t stamp = place.slab->stamp.load(std::memory_order_relaxed);
        if (page.stamp != stamp) drop_page(page, drop);
        page.stamp = stamp;
        Shortcut& shortcut = (*page.cells)[place.cell];
        if (shortcut.size != 0) drop(shortcut);
        return &shortcut;
    }
    std::size_t bytes() const noexcept { return count_ * sizeof(Cells); }

private:
    using Cells = std::array<Shortcut, muster::detail::ActorSlab::cells_max>;
    struct Page {
        std::uintptr_t key = 0;  ///< 0: the place is free
        std::uint64_t stamp = 0; ///< no slab in use has 0
        std::unique_ptr<Cells> cells;
    };
    /// The limit is 64 KiB, and 128 bytes for each text.
    static constexpr std::size_t pages_min = 64;
    static constexpr std::size_t texts_per_page = 8;

    static std::uintptr_t key_of(const Place& place) noexcept {
        return reinterpret_cast<std::uintptr_t>(place.slab) / (sizeof(*place.slab) / 2) +
               (place.is_path ? 1 : 0);
    }
    /// Of the page, or of the free place for it. Fibonacci hashing spreads consecutive slabs evenly.
    [[gnu::always_inline]] std::size_t index_of(std::uintptr_t key) const noexcept {
        auto index = static_cast<std::size_t>(std::uint64_t{key} * 0x9e37'79b9'7f4a'7c15 >> shift_);
        while (pages_[index].key != key && pages_[index].key != 0) [[unlikely]]
            index = (index + 1) & (pages_.size() - 1);
        return index;
    }
    template <class Drop>
    static void drop_page(Page& page, const Drop& drop) noexcept {
        for (Shortcut& shortcut : *page.cells)
            if (shortcut.size != 0) drop(shortcut);
    }
    /// At the limit, the pages may be of addresses that are idle or gone. All are dropped once the refusals
    /// have cost several times what it takes to make the shortcuts again.
    template <class Drop>
    bool add_page(std::uintptr_t key, std::size_t texts, const Drop& drop) {
        const std::size_t pages_max = pages_min + texts / texts_per_page;
        if (count_ >= pages_max) {
            if (++refusals_ < pages_max * muster::detail::ActorSlab::cells_max) return false;
            for (Page& page : pages_)
                if (page.cells) drop_page(page, drop);
            *this = {};
        }
        if (2 * (count_ + 1) > pages_.size()) grow();
        pages_[index_of(key)] = {key, 0, std::make_unique<Cells>()};
        ++count_;
        return true;
    }
    void grow() {
        std::vector<Page> other(pages_.empty() ? 4 : 2 * pages_.size());
        pages_.swap(other);
        shift_ = 64 - static_cast<unsigned>(std::countr_zero(pages_.size()));
        for (Page& page : other)
            if (page.cells) pages_[index_of(page.key)] = std::move(page);
    }

    std::vector<Page> pages_; ///< linear probing; a power of two, at most half full
    unsigned shift_ = 0;
    std::size_t count_ = 0;
    std::size_t refusals_ = 0;
};

} // namespace muster::transport
