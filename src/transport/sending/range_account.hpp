// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RangeAccount: counts the bytes that one party has in a queue which it shares with others.
#include "transport/session/fifo.hpp"
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace muster::transport {

/// A position counts the bytes that the queue has ever accepted. Its owner limits bytes(), and with that the
/// number of ranges. Not thread-safe.
class RangeAccount {
public:
    /// While it lives, all that the queue accepts is the party's. `position()` gives the end of the queue.
    template <class Position>
    class Charge {
    public:
        Charge(RangeAccount& account, Position position) : account_(account), position_(position) {
            const std::uint64_t begin = position_();
            if (account_.ranges_.empty() || account_.ranges_.back().end != begin)
                account_.ranges_.push_back({begin, begin});
            account_.is_charging_ = true;
        }
        ~Charge() {
            Range& last = account_.ranges_.back();
            account_.bytes_ += position_() - last.end;
            last.end = position_();
            account_.is_charging_ = false;
        }
        Charge(const Charge&) = delete;
        Charge& operator=(const Charge&) = delete;

    private:
        RangeAccount& account_;
        const Position position_;
    };

    /// Everything before `position` has left the queue.
    void release(std::uint64_t position) noexcept {
        while (!ranges_.empty() && ranges_.front().begin < position) {
            Range& first = ranges_.front();
            const std::uint64_t end = std::min(first.end, position);
            bytes_ -= end - first.begin;
            first.begin = end;
            if (first.begin == first.end) ranges_.pop_front();
        }
    }
    std::size_t bytes() const noexcept { return bytes_; }
    bool is_charging() const noexcept { return is_charging_; }

private:
    struct Range {
        std::uint64_t begin = 0;
        std::uint64_t end = 0;
    };

    Fifo<Range> ranges_;
    std::size_t bytes_ = 0;
    bool is_charging_ = false;
};

} // namespace muster::transport
