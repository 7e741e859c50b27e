// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The texts that the sender's side of a lane has given numbers (wire.md, Interned tells).
#include "small_memory.hpp"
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

/// Any text may get one of the 4096 narrow numbers. Recipients also get wide ones, within the peer's credit.
///
/// A number is given to another text only when no unsent frame uses it, and then to the place of a text that
/// was not used for long (second chance). While all numbers are taken a text gets one on its second use
/// within a short while: thousands of recipients that are told in turn would otherwise be defined each time.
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
        Position used_until = 0; ///< the end of the last frame with its number
        std::uint32_t number = 0;
        bool defined = false;
        bool used_again = false; ///< since the search for a place last passed
        SmallText<48> text;
    };

    /// The entry of `number` if that means `text`, else null. Any number may be tried.
    Entry* check(std::uint32_t number, std::string_view text) const noexcept {
        const Range& range = range_of(number);
        if (number - range.first >= range.size) return nullptr;
        Entry& entry = range.at(number - range.first);
        return entry.defined && same_text(entry.text.view(), text) ? &entry : nullptr;
    }
    /// Null when it has no number. Tells have few manifests, so the last one is tried first.
    Entry* find(Role role, std::string_view text) noexcept {
        if (role != Role::Manifest) return look_up(text);
        if (Entry* const last = check(last_manifest_, text)) return last;
        Entry* const entry = look_up(text);
        if (entry) last_manifest_ = entry->number;
        return entry;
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
    bool has_free_number(Role role, std::string_view text) const noexcept {
        return narrow_.has_free() || (role == Role::Target && wide_.has_free() && has_credit(cost_of(text)));
    }
    /// What the wide numbers may cost the peer, in bytes. 0 after clear().
    void set_credit(std::uint64_t bytes) noexcept { credit_ = bytes; }
    /// Takes the numbers from all texts that no frame behind `taken` uses.
    void forget_before(Position taken);
    void clear();

    std::size_t size() const noexcept { return index_.size(); }
    bool has_wide_numbers() const noexcept { return wide_bytes_ != 0; }
    /// Calls `visit(const Entry&)` for each, in the order of numbers.
    template <class Visit>
    void for_each(Visit visit) const {
        for (const Range* range : {&narrow_, &wide_})
            for (std::uint32_t i = 0; i < range->size; ++i)
                if (range->at(i).defined) visit(range->at(i));
    }

private:
    /// Places that a search for one looks at: what it costs has a limit.
    static constexpr std::size_t looks_max = 64;
    static constexpr std::size_t doors = 4096;
    static constexpr std::uint32_t page_entries = 16;

    /// Consecutive numbers and their entries.
    struct Range {
        Range(std::uint32_t begin, std::uint32_t end) noexcept : first(begin), size_max(end - begin) {}
        Entry& at(std::uint32_t index) const noexcept {
            return (*pages[index / page_entries])[index % page_entries];
        }
        bool has_free() const noexcept { return !free.empty() || size < size_max; }
        Entry& next_free();
        Entry* next_unused(Position taken) noexcept;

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
    bool has_credit(std::size_t bytes) const noexcept { return wide_bytes_ + bytes <= credit_; }
    Entry* look_up(std::string_view text) const noexcept;
    bool seen_lately(std::size_t hash);
    bool make_room(Range& range, std::string_view text, Position taken);
    void remove(Range& range, Entry& entry) noexcept;

    Range narrow_{0, wire::interned_texts_max};
    Range wide_{wire::interned_texts_max, wire::compact_texts_max};
    boost::unordered_flat_set<Slot, Hash, Equal> index_;
    std::uint32_t last_manifest_ = 0;
    std::uint64_t credit_ = 0;
    std::uint64_t wide_bytes_ = 0;    // of the credit
    std::vector<std::uint16_t> door_; // parts of the hashes of texts seen without a number
};

} // namespace muster::transport
