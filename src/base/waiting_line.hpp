// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WaitingLine: messages that wait in order for one destination, and may leave early, as at a deadline.
#include <atomic>
#include <cstddef>
#include <list>
#include <utility>

namespace muster {

/// It counts its bytes, and adds them to a total that several lines share. Its owner sets the limits on both.
/// `Item`, or what it points to, has a bytes() that is constant while it waits. Items are never moved.
/// Only the total is thread-safe, and the destructor leaves it as it is.
template <class Item>
class WaitingLine {
public:
    using Items = std::list<Item>;
    using Position = typename Items::const_iterator;

    explicit WaitingLine(std::atomic<std::size_t>& total_bytes) noexcept : total_bytes_(total_bytes) {}
    WaitingLine(const WaitingLine&) = delete;
    WaitingLine& operator=(const WaitingLine&) = delete;

    bool empty() const noexcept { return items_.empty(); }
    std::size_t size() const noexcept { return items_.size(); }
    std::size_t bytes() const noexcept { return bytes_; }
    const Item& front() const noexcept { return items_.front(); }
    Position begin() const noexcept { return items_.begin(); }
    Position end() const noexcept { return items_.end(); }

    struct Added {
        Position position;
        bool is_first_of_all = false; ///< all lines were empty
    };
    template <class... Arguments>
    Added emplace(Position before, Arguments&&... arguments) {
        const auto added = items_.emplace(before, std::forward<Arguments>(arguments)...);
        const std::size_t bytes = bytes_of(*added);
        bytes_ += bytes;
        return {added, total_bytes_.fetch_add(bytes) == 0};
    }

    // These return what they remove, so that the owner can complete it outside its lock.
    Items take(Position position) {
        const std::size_t bytes = bytes_of(*position);
        bytes_ -= bytes;
        total_bytes_ -= bytes;
        Items taken;
        taken.splice(taken.end(), items_, position);
        return taken;
    }
    template <class Predicate>
    Items take_if(Predicate predicate) {
        Items taken;
        for (auto next = begin(); next != end();)
            if (const auto at = next++; predicate(*at)) taken.splice(taken.end(), take(at));
        return taken;
    }
    Items take_all() {
        total_bytes_ -= std::exchange(bytes_, 0);
        return std::exchange(items_, {});
    }

private:
    static std::size_t bytes_of(const Item& item) noexcept {
        if constexpr (requires { item.bytes(); })
            return item.bytes();
        else
            return item->bytes();
    }

    std::atomic<std::size_t>& total_bytes_;
    Items items_;
    std::size_t bytes_ = 0;
};

} // namespace muster
