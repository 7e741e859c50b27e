// SPDX-License-Identifier: Apache-2.0
#include "intern_table.hpp"

#include "base/text_hash.hpp"
#include <algorithm>
#include <new>
#include <span>
#include <utility>

namespace muster::transport {

InternTable::Entry* InternTable::find(Role role, std::string_view text) noexcept {
    if (const Place place = place_of(role, text)) {
        if (const auto* const shortcut = shortcuts_.find(place, text.size()).shortcut)
            return &entry_of(shortcut->number);
    } else if (Entry* const entry = recent(role, text); entry && same_text(entry->text.view(), text)) {
        return entry;
    }
    return look_up(role, text, hash_of_text(text));
}

InternTable::Entry* InternTable::look_up(Role role, std::string_view text, std::size_t hash) noexcept {
    const auto found = index_.find(Probe{hash, text});
    if (found == index_.end()) return nullptr;
    remember(role, text, *found->entry);
    return found->entry;
}

InternTable::Use InternTable::use_unknown(Role role, std::string_view text) {
    if (text.size() > wire::interned_text_bytes_max) return {};
    const std::size_t hash = hash_of_text(text);
    if (Entry* const entry = look_up(role, text, hash)) return {use_in_frame(*entry)};
    if (narrow_.has_free()) return {.has_free_number = true};
    if (!has_wide_room(role, text)) return {};
    if (!reuse_) reuse_ = std::make_unique<ReuseFilter>();
    return {.has_free_number = reuse_->count(hash)};
}

bool InternTable::has_free_number(Role role, std::string_view text) const noexcept {
    return narrow_.has_free() ||
           (has_wide_room(role, text) && reuse_ && reuse_->is_reused(hash_of_text(text)));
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
    const bool is_free = has_free_number(role, text);
    // Once the wide numbers are used up, recipients replace each other there. All else replaces narrow ones.
    const bool wide =
        is_free ? !narrow_.has_free() : role == Role::Target && credit_ != 0 && !has_wide_room(role, text);
    Range& range = wide ? wide_ : narrow_;
    if (!is_free && !(seen_lately(hash) && make_room(range, text, taken))) return nullptr;
    Entry& entry = range.next_free();
    entry.text.assign(text);
    index_.insert(Slot{hash, &entry});
    range.free.pop_back();
    entry.defined = true;
    use(entry, taken);
    if (wide) wide_bytes_ += cost_of(text);
    if (reuse_) reuse_->erase(hash);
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
    if (!door_) door_ = std::make_unique<std::array<std::uint16_t, doors>>();
    const auto mark = static_cast<std::uint16_t>((hash >> 32U) | 1U); // none is 0
    return std::exchange((*door_)[hash % doors], mark) == mark;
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
