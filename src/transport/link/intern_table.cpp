// SPDX-License-Identifier: Apache-2.0
#include "intern_table.hpp"

#include <algorithm>
#include <cstring>
#include <new>
#include <span>
#include <utility>

namespace muster::transport {
namespace {

std::uint64_t folded_product(std::uint64_t a, std::uint64_t b) noexcept {
    const wire::Uint128 product = wire::Uint128{a} * b;
    return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64U);
}

std::uint64_t word_at(const char* bytes) noexcept {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes, sizeof word);
    return word;
}

/// One multiplication per 16 bytes. The same in every process, since it decides which texts get numbers.
[[gnu::always_inline]] inline std::size_t hash_of_text(std::string_view text) noexcept {
    constexpr std::uint64_t odd = 0x9e37'79b9'7f4a'7c15;
    constexpr std::uint64_t other_odd = 0xbf58'476d'1ce4'e5b9;
    const char* const bytes = text.data();
    const std::size_t size = text.size();
    std::uint64_t state = other_odd + size;
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    if (size >= 8) {
        for (std::size_t at = 0; at + 16 < size; at += 16)
            state = folded_product(word_at(bytes + at) ^ odd, word_at(bytes + at + 8) ^ state);
        low = word_at(bytes + (size > 16 ? size - 16 : 0));
        high = word_at(bytes + size - 8);
    } else {
        for (const char c : text) low = low << 8U | static_cast<unsigned char>(c);
    }
    return folded_product(folded_product(low ^ odd, high ^ state), odd);
}

} // namespace

InternTable::Entry* InternTable::look_up(std::string_view text) const noexcept {
    const auto found = index_.find(Probe{hash_of_text(text), text});
    return found == index_.end() ? nullptr : found->entry;
}

InternTable::Entry* InternTable::find(Role role, std::string_view text) noexcept {
    if (const Place place = place_of(role, text)) {
        if (const auto* const shortcut = shortcuts_.find(place, text.size()).shortcut)
            return &entry_of(shortcut->number);
    } else if (Entry* const entry = recent(role, text); entry && same_text(entry->text.view(), text)) {
        return entry;
    }
    Entry* const entry = look_up(text);
    if (entry) remember(role, text, *entry);
    return entry;
}

/// Lets use_known() find `entry` by this view of its text.
void InternTable::remember(Role role, std::string_view text, Entry& entry) noexcept {
    const Place place = place_of(role, text);
    if (!place) {
        recent(role, text) = &entry;
        return;
    }
    write_numbers();
    drop_shortcut(entry);
    try {
        if (!unwritten_ && shortcuts_.are_nearly_many())
            unwritten_ = std::make_unique<std::array<Unwritten, unwritten_max>>();
        entry.shortcut = shortcuts_.add(place, text.size(), entry.number, size(),
                                        [this](std::uint32_t number) { drop_shortcut(entry_of(number)); });
    } catch (const std::bad_alloc&) { // NOLINT(bugprone-empty-catch): the text is found by its hash
    }
}

void InternTable::write_numbers() noexcept {
    if (unwritten_count_ == 0) return;
    for (const Unwritten& late : std::span{*unwritten_}.first(std::exchange(unwritten_count_, 0))) {
        late.shortcut->used_at = late.used_at;
        wire::set_compact_number(late.word, late.shortcut->number);
    }
}

/// Takes over the use that only the shortcut knows of. One that is more than 4 GiB ago may seem later than it
/// was, which only keeps the number for longer.
void InternTable::collect_use(Entry& entry) const noexcept {
    const std::uint32_t used_at =
        entry.shortcut != 0 ? std::exchange(shortcuts_.at(entry.shortcut).used_at, 0) : 0;
    if (used_at == 0) return;
    const std::uint32_t ago = static_cast<std::uint32_t>(in_frame_) - used_at;
    use(entry, std::max(entry.used_until, in_frame_ - ago));
}

void InternTable::drop_shortcut(Entry& entry) noexcept {
    collect_use(entry);
    if (entry.shortcut != 0) shortcuts_.remove(std::exchange(entry.shortcut, 0));
}

InternTable::Entry* InternTable::add(Role role, std::string_view text, Position taken) {
    if (text.size() > wire::interned_text_bytes_max) return nullptr;
    const std::size_t hash = hash_of_text(text);
    const bool wide =
        !narrow_.has_free() && credit_ != 0 && (role == Role::Target || has_free_number(role, text));
    Range& range = wide ? wide_ : narrow_;
    if (!has_free_number(role, text) && !(seen_lately(hash) && make_room(range, text, taken))) return nullptr;
    Entry& entry = range.next_free();
    entry.text.assign(text);
    index_.insert(Slot{hash, &entry});
    range.free.pop_back();
    entry.defined = true;
    use(entry, taken);
    if (wide) wide_bytes_ += cost_of(text);
    remember(role, text, entry);
    return &entry;
}

/// Frees the number of one text that nobody needs any more. The peer keeps that text until the number is
/// defined anew, so a wide one is freed only if `text` then fits the credit.
bool InternTable::make_room(Range& range, std::string_view text, Position taken) {
    Entry* const unused = next_unused(range, taken);
    if (!unused) return false;
    if (is_wide(unused->number) && wide_bytes_ - unused->text.size() + text.size() > credit_) return false;
    remove(range, *unused);
    return true;
}

/// Its index is the last of `free`, and stays there.
InternTable::Entry& InternTable::Range::next_free() {
    if (free.empty()) {
        if (free.capacity() <= size) free.reserve(2 * std::size_t{size} + page_entries); // for remove()
        if (size == pages.size() * page_entries)
            pages.push_back(std::make_unique<std::array<Entry, page_entries>>());
        at(size).number = first + size;
        free.push_back(size++);
    }
    return at(free.back());
}

InternTable::Entry* InternTable::next_unused(Range& range, Position taken) noexcept {
    write_numbers();
    for (std::size_t looks = 0; looks < looks_max && range.size != 0; ++looks) {
        Entry& entry = range.at(range.hand);
        range.hand = (range.hand + 1) % range.size;
        collect_use(entry);
        if (entry.defined && entry.used_until <= taken && !std::exchange(entry.used_again, false))
            return &entry;
    }
    return nullptr;
}

/// Needs no memory: `free` has room for all numbers.
void InternTable::remove(Range& range, Entry& entry) noexcept {
    index_.erase(Slot{hash_of_text(entry.text.view()), &entry});
    if (is_wide(entry.number)) wide_bytes_ -= cost_of(entry.text.view());
    entry.defined = false;
    drop_shortcut(entry);
    std::ranges::replace(recent_, &entry, nullptr);
    range.free.push_back(entry.number - range.first);
}

bool InternTable::seen_lately(std::size_t hash) {
    if (door_.empty()) door_.resize(doors);
    const auto mark = static_cast<std::uint16_t>((hash >> 32U) | 1U); // none is 0
    return std::exchange(door_[hash % doors], mark) == mark;
}

void InternTable::forget_before(Position taken) {
    write_numbers();
    for (Range* range : {&narrow_, &wide_})
        for (std::uint32_t i = 0; i < range->size; ++i) {
            Entry& entry = range->at(i);
            collect_use(entry);
            if (entry.defined && entry.used_until <= taken) remove(*range, entry);
        }
    if (index_.empty()) clear();
}

void InternTable::clear() {
    write_numbers();
    *this = InternTable{};
}

} // namespace muster::transport
