// SPDX-License-Identifier: Apache-2.0
#include "backlog.hpp"

#include "entities/shards/limits.hpp"
#include <algorithm>

namespace muster::sharding {

std::size_t Backlog::bytes_of(const EntityLetter& letter) noexcept {
    constexpr std::size_t overhead = 512; // a first letter also has a cell
    return overhead + letter.manifest.size() + letter.payload.size() + letter.chain.size() +
           letter.trace_context.size() + letter.asker.size() + letter.moved_from.size();
}

void Backlog::charge_to(LoopMemory* memory) {
    if (memory == memory_) return;
    if (memory_) memory_->remove(bytes_);
    memory_ = memory;
    if (memory_) memory_->add(bytes_);
}

void Backlog::push(EntityLetter letter, bool interleaves) {
    letter.position = ++pushed_;
    letters_.add(1);
    if (letter.manifest == wake_manifest) ++wakes_;
    if (letter.is_ask_of_application()) ++asks_;
    if (letter.is_read) ++reads_;
    if (letter.handler && *letter.handler >= counts_.size()) counts_.resize(*letter.handler + 1U);
    if (letter.handler) ++counts_[*letter.handler];
    const std::size_t bytes =
        bytes_of((interleaves ? interleaving_ : exclusive_).emplace_back(std::move(letter)));
    bytes_ += bytes;
    if (memory_) memory_->add(bytes);
}

void Backlog::put_back(EntityLetter letter, bool is_first) {
    push(std::move(letter), false);
    const auto first_pushed =
        std::ranges::find_if(exclusive_, [](const EntityLetter& one) { return one.position != 0; });
    exclusive_.back().position = 0;
    exclusive_.splice(is_first ? exclusive_.begin() : first_pushed, exclusive_, std::prev(exclusive_.end()));
}

void Backlog::forget(const EntityLetter& letter) noexcept {
    if (letter.manifest == wake_manifest) --wakes_;
    letters_.remove(1);
    if (letter.is_ask_of_application()) --asks_;
    if (letter.is_read) --reads_;
    if (letter.handler) --counts_[*letter.handler];
    bytes_ -= bytes_of(letter);
    if (memory_) memory_->remove(bytes_of(letter));
}

const EntityLetter* Backlog::first() const noexcept {
    const EntityLetter* const other = first_interleaving();
    return exclusive_.empty() || (other && other->position < exclusive_.front().position)
               ? other
               : &exclusive_.front();
}

const EntityLetter* Backlog::first_read() const noexcept {
    return reads_ == 0 ? nullptr : &*std::ranges::find_if(exclusive_, &EntityLetter::is_read);
}

EntityLetter Backlog::take(const EntityLetter& letter) {
    std::list<EntityLetter>& list = &letter == first_interleaving() ? interleaving_ : exclusive_;
    const auto at =
        std::ranges::find_if(list, [&letter](const EntityLetter& one) { return &one == &letter; });
    forget(letter);
    EntityLetter taken = std::move(*at);
    list.erase(at);
    return taken;
}

std::vector<EntityLetter> Backlog::take_all() {
    std::vector<EntityLetter> letters;
    letters.reserve(size());
    while (const EntityLetter* const letter = first()) letters.push_back(take(*letter));
    return letters;
}

void Backlog::remove_if(const std::function<bool(const EntityLetter&)>& is_removed) {
    for (std::list<EntityLetter>* const list : {&exclusive_, &interleaving_})
        list->remove_if([&](const EntityLetter& letter) {
            if (!is_removed(letter)) return false;
            forget(letter);
            return true;
        });
}

std::vector<EntityLetter> Backlog::take_wakes() {
    std::vector<EntityLetter> wakes;
    if (!has_wake()) return wakes;
    remove_if([&wakes](const EntityLetter& letter) {
        if (letter.manifest != wake_manifest) return false;
        wakes.push_back(letter);
        return true;
    });
    return wakes;
}

bool Backlog::is_busy(std::size_t elsewhere) const noexcept {
    return size() + elsewhere >= limits::busy_letters || (size() > 1 && bytes_ >= limits::busy_bytes);
}

bool Backlog::needs_notice(NodeId sender) {
    if (pushed_ >= notified_until_) {
        notified_.clear();
        notified_until_ = pushed_ + limits::letters_per_notice;
    }
    if (std::ranges::find(notified_, sender) != notified_.end()) return false;
    notified_.push_back(sender);
    return true;
}

} // namespace muster::sharding
