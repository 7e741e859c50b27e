// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The texts that the sender's side of a lane has given numbers (wire.md, Interned tells).
#include "address_shortcuts.hpp"
#include "base/prefetch.hpp"
#include "base/small_memory.hpp"
#include "reuse_filter.hpp"
#include "small_text.hpp"
#include "wire/compact_tell.hpp"
#include <array>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/wire/tell.hpp>
#include <string_view>
#include <type_traits>
#include <vector>

namespace muster::transport {

/// Any text may get one of the 4096 narrow numbers. Recipients also get wide ones, within the peer's credit,
/// and so do senders that are ActorAddresses. Both nodes keep a wide number until the session ends, so a new
/// one goes only to a text that the ReuseFilter has seen again and again.
///
/// A number is given to another text only when no unsent frame uses it, and then to the place of a text that
/// was not used for long (second chance). While all numbers are taken a text gets one on its second use
/// within a short while: thousands of recipients that are told in turn would otherwise be defined each time.
///
/// A text is found by its shortcut, among the recent ones, or by its hash. The way has no effect on which
/// texts have numbers: it depends on memory addresses, and a simulation must not.
///
/// Where a frame lies in the queue is said as the bytes that were ever accepted up to its end. Not
/// thread-safe.
class InternTable {
public:
    using Position = std::uint64_t;
    /// What a text is to a tell.
    enum class Role : std::uint8_t { Target, Manifest, Sender };

    /// Keeps its address until clear().
    struct alignas(64) Entry {
        Position used_until = 0;           ///< the end of the last frame with its number
        AddressShortcuts::Id shortcut = 0; ///< if it has one, which may know of a later use
        std::uint32_t number = 0;
        bool defined = false;
        bool used_again = false; ///< since the search for a place last passed
        SmallText<40> text;
    };

    /// The entry of `number` if that means `text`, else null. Any number may be tried.
    Entry* check(std::uint32_t number, std::string_view text) const noexcept {
        const Range& range = range_of(number);
        if (number - range.first >= range.size) return nullptr;
        Entry& entry = range.at(number - range.first);
        return entry.defined && same_text(entry.text.view(), text) ? &entry : nullptr;
    }
    /// Null when it has no number.
    Entry* find(Role role, std::string_view text) noexcept;

    static constexpr std::uint32_t unknown = ~std::uint32_t{0};
    struct Known {
        std::uint32_t number = 0;
        /// If set, reading the number would wait for memory: pass this to write_later() or number_now().
        AddressShortcuts::Shortcut* unread = nullptr;
    };
    /// The next frame begins at `begin`.
    void begin_frame(Position begin) noexcept { in_frame_ = (begin + 1) | 1U; }
    /// The number of `text`, which that frame uses; `unknown` if only use_unknown() can tell. Does not read
    /// the view of an ActorAddress.
    [[gnu::always_inline]] Known use_known(Role role, std::string_view text) noexcept {
        if (const Place place = place_of(role, text)) {
            const auto [shortcut, is_unread] = shortcuts_.find(place, text.size());
            if (is_unread) return {0, shortcut};
            return {shortcut ? use_in_frame(*shortcut) : unknown};
        }
        Entry* const entry = recent(role, text);
        return {entry && same_text(entry->text.view(), text) ? use_in_frame(*entry) : unknown};
    }
    struct Use {
        std::uint32_t number = unknown;
        bool has_free_number = false; ///< of a text without one
    };
    /// The number of a text that use_known() did not know. If it has none, this use counts towards one.
    Use use_unknown(Role role, std::string_view text);
    std::uint32_t number_now(const Known& known) noexcept {
        if (!known.unread) return known.number;
        write_numbers(); // or an earlier use would be noted after this one
        return use_in_frame(*known.unread);
    }
    /// Starts to load an unread number, which is later written to `word` of a CompactTell. So the cache
    /// misses of many tells overlap.
    [[gnu::always_inline]] void write_later(AddressShortcuts::Shortcut& unread, std::byte* word) noexcept {
        if (unwritten_count_ == unwritten_max) [[unlikely]]
            write_numbers();
        prefetch_line(&unread);
        (*unwritten_)[unwritten_count_++] = {&unread, word, static_cast<std::uint32_t>(in_frame_)};
    }
    /// Completes those frames. To be called before they are read, or their memory is freed.
    void write_numbers() noexcept;
    std::uint32_t use_in_frame(Entry& entry) const noexcept {
        use(entry, in_frame_);
        return entry.number;
    }
    /// The frame that ends at `until` has its number.
    static void use(Entry& entry, Position until) noexcept {
        entry.used_until = until;
        entry.used_again = true;
    }
    /// Gives `text`, which has none, a number, or null. Frames that end at `taken` or before are sent or
    /// lost.
    Entry* add(Role role, std::string_view text, Position taken);
    /// Whether add() has a number for `text` that no other text has to give up.
    bool has_free_number(Role role, std::string_view text) const noexcept;
    /// What the wide numbers may cost the peer, in bytes. 0 after clear().
    void set_credit(std::uint64_t bytes) noexcept { credit_ = bytes; }
    /// Takes the numbers from all texts that no frame behind `taken` uses.
    void forget_before(Position taken);
    void clear();

    std::size_t size() const noexcept { return index_.size(); }
    std::size_t shortcut_bytes() const noexcept { return shortcuts_.bytes(); }
    /// Calls `visit(const Entry&)` for each, in the order of numbers.
    template <class Visit>
    void for_each(Visit visit) const {
        for (const Range* range : {&narrow_, &wide_})
            for (std::uint32_t i = 0; i < range->size; ++i)
                if (range->at(i).defined) visit(range->at(i));
    }

private:
    using Place = AddressShortcuts::Place;

    /// Places that a search for one looks at: what it costs has a limit.
    static constexpr std::size_t looks_max = 64;
    static constexpr std::size_t doors = 4096;
    static constexpr std::uint32_t page_entries = 16;

    static constexpr std::size_t unwritten_max = 64;

    struct Unwritten {
        AddressShortcuts::Shortcut* shortcut = nullptr;
        std::byte* word = nullptr;
        std::uint32_t used_at = 0;
    };

    /// Consecutive numbers and their entries.
    struct Range {
        Range(std::uint32_t begin, std::uint32_t end) noexcept : first(begin), size_max(end - begin) {}
        Entry& at(std::uint32_t index) const noexcept {
            return (*pages[index / page_entries])[index % page_entries];
        }
        bool has_free() const noexcept { return !free.empty() || size < size_max; }
        Entry& next_free();

        std::uint32_t first;
        std::uint32_t size_max;
        std::uint32_t size = 0;
        std::uint32_t hand = 0; ///< of the search
        std::vector<std::unique_ptr<std::array<Entry, page_entries>>> pages;
        std::vector<std::uint32_t> free; ///< indices below `size`
    };

    /// Has the hash, so that the index grows without reading an entry.
    struct Slot {
        std::size_t hash;
        Entry* entry;
    };
    struct Probe {
        std::size_t hash;
        std::string_view text;
    };
    struct Hash {
        using is_transparent = void;
        using is_avalanching = std::true_type;
        std::size_t operator()(const auto& key) const noexcept { return key.hash; }
    };
    struct Equal {
        using is_transparent = void;
        bool operator()(const Slot& a, const Slot& b) const noexcept {
            return a.hash == b.hash && a.entry == b.entry;
        }
        bool operator()(const Probe& a, const Slot& b) const noexcept {
            return a.hash == b.hash && same_text(a.text, b.entry->text.view());
        }
        bool operator()(const Slot& a, const Probe& b) const noexcept { return (*this)(b, a); }
    };

    static bool is_wide(std::uint32_t number) noexcept { return number >= wire::interned_texts_max; }
    static std::size_t cost_of(std::string_view text) noexcept {
        return text.size() + wire::text_overhead_bytes;
    }
    const Range& range_of(std::uint32_t number) const noexcept { return is_wide(number) ? wide_ : narrow_; }
    Entry& entry_of(std::uint32_t number) const noexcept {
        return range_of(number).at(number - range_of(number).first);
    }
    /// Senders leave the last quarter to recipients, whose numbers also save the peer a look-up.
    bool has_wide_room(Role role, std::string_view text) const noexcept {
        if (!wide_.has_free()) return false;
        if (role == Role::Target) return wide_bytes_ + cost_of(text) <= credit_;
        return wide_bytes_ + cost_of(text) <= credit_ - credit_ / 4 && place_of(role, text);
    }
    [[gnu::always_inline]] static Place place_of(Role role, std::string_view text) noexcept {
        return role == Role::Manifest ? Place{} : Place::of(text);
    }
    /// Callers tend to keep a text where it is, so its address chooses the place.
    Entry*& recent(Role role, std::string_view text) noexcept {
        const std::uint64_t mixed = reinterpret_cast<std::uintptr_t>(text.data()) * 0x9e37'79b9'7f4a'7c15;
        if (role == Role::Manifest) return recent_[mixed >> 62U];
        return recent_[(role == Role::Target ? 4 : 6) + (mixed >> 63U)];
    }
    std::uint32_t use_in_frame(AddressShortcuts::Shortcut& shortcut) const noexcept {
        shortcut.used_at = static_cast<std::uint32_t>(in_frame_);
        return shortcut.number;
    }
    void remember(Role role, std::string_view text, Entry& entry) noexcept;
    void collect_use(Entry& entry) const noexcept;
    void drop_shortcut(Entry& entry) noexcept;
    Entry* next_unused(Range& range, Position taken) noexcept;
    Entry* look_up(Role role, std::string_view text, std::size_t hash) noexcept;
    bool seen_lately(std::size_t hash);
    bool make_room(Range& range, std::string_view text, Position taken);
    void remove(Range& range, Entry& entry) noexcept;

    Position in_frame_ = 1; // an odd position inside the latest frame
    AddressShortcuts shortcuts_;
    // Written before any shortcut changes. The array exists whenever the shortcuts are many.
    std::unique_ptr<std::array<Unwritten, unwritten_max>> unwritten_;
    std::size_t unwritten_count_ = 0;
    std::array<Entry*, 8> recent_{}; // 4 manifests, 2 targets and 2 senders; defined or null
    Range narrow_{0, wire::interned_texts_max};
    Range wide_{wire::interned_texts_max, wire::compact_texts_max};
    boost::unordered_flat_set<Slot, Hash, Equal> index_;
    std::uint64_t credit_ = 0;
    std::uint64_t wide_bytes_ = 0; // of the credit
    // Parts of the hashes of texts seen without a number.
    std::unique_ptr<std::array<std::uint16_t, doors>> door_;
    std::unique_ptr<ReuseFilter> reuse_; // made when the first text could get a wide number
};

} // namespace muster::transport
