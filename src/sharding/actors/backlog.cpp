// SPDX-License-Identifier: Apache-2.0
#include "backlog.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::size_t backlog_bytes_max = std::size_t{256} << 20;
/// Of all keys of a loop. Beyond the first, every key that has a backlog is busy.
constexpr std::size_t loop_busy_bytes = std::size_t{128} << 20;
constexpr std::size_t loop_backlog_bytes_max = std::size_t{1} << 30U;
constexpr std::uint64_t letters_per_notice = 256;

} // namespace

std::size_t Backlog::bytes_of(const Letter& letter) noexcept {
    return sizeof(Letter) + letter.manifest.size() + letter.payload.size() + letter.chain.size() +
           letter.trace_context.size() + letter.asker.size();
}

void Backlog::push(Letter letter, bool interleaves) {
    letter.position = pushed_++;
    if (letter.manifest == wake_manifest) ++wakes_;
    const std::size_t bytes =
        bytes_of((interleaves ? interleaving_ : exclusive_).emplace_back(std::move(letter)));
    bytes_ += bytes;
    loop_bytes_ += bytes;
}

void Backlog::forget(const Letter& letter) noexcept {
    if (letter.manifest == wake_manifest) --wakes_;
    bytes_ -= bytes_of(letter);
    loop_bytes_ -= bytes_of(letter);
}

const Letter* Backlog::first() const noexcept {
    const Letter* const other = first_interleaving();
    return exclusive_.empty() || (other && other->position < exclusive_.front().position)
               ? other
               : &exclusive_.front();
}

Letter Backlog::take(const Letter& letter) {
    std::list<Letter>& list = &letter == first_interleaving() ? interleaving_ : exclusive_;
    forget(letter);
    Letter taken = std::move(list.front());
    list.pop_front();
    return taken;
}

std::vector<Letter> Backlog::take_all() {
    std::vector<Letter> letters;
    letters.reserve(size());
    while (const Letter* const letter = first()) letters.push_back(take(*letter));
    return letters;
}

void Backlog::remove_if(const std::function<bool(const Letter&)>& is_removed) {
    for (std::list<Letter>* const list : {&exclusive_, &interleaving_})
        list->remove_if([&](const Letter& letter) {
            if (!is_removed(letter)) return false;
            forget(letter);
            return true;
        });
}

bool Backlog::is_busy(std::size_t elsewhere) const noexcept {
    return size() + elsewhere >= busy_letters || (size() > 1 && bytes_ >= busy_bytes) ||
           loop_bytes_ >= loop_busy_bytes;
}

bool Backlog::is_full() const noexcept {
    return bytes_ >= backlog_bytes_max || (!empty() && loop_bytes_ >= loop_backlog_bytes_max);
}

bool Backlog::needs_notice(NodeId sender) {
    if (pushed_ >= notified_until_) {
        notified_.clear();
        notified_until_ = pushed_ + letters_per_notice;
    }
    if (std::ranges::find(notified_, sender) != notified_.end()) return false;
    notified_.push_back(sender);
    return true;
}

} // namespace muster::sharding
