// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AskReserve: room for small asks on top of a queue that a stream of tells keeps full (internals/shares.md).
#include "shares.hpp"
#include <cstdint>
#include <deque>
#include <functional>
#include <string_view>

namespace muster {

/// Stands for a path or a key. Two names with one hash would share a share. With 64 bits no result
/// depends on the hash function.
using NamedParty = std::size_t;
inline NamedParty party_named(std::string_view name) noexcept { return std::hash<std::string_view>{}(name); }

/// It only keeps the accounts. The asks lie in the queue itself, in order with its other messages, and a
/// *position* is any number that rises along that queue. Not thread-safe.
class AskReserve {
public:
    /// A larger ask gets no reserve.
    static constexpr std::size_t ask_bytes_max = std::size_t{8} << 10;

    /// Whether `recipient` has a share of `capacity` for one more ask.
    bool admits(NamedParty recipient, std::size_t bytes, std::size_t capacity) const noexcept {
        return bytes <= ask_bytes_max &&
               has_share(held_.of(recipient) + bytes, held_.total() + bytes, capacity);
    }
    /// The ask counts until release() is called with at least `position`.
    void add(NamedParty recipient, std::size_t bytes, std::uint64_t position) {
        asks_.push_back({recipient, 0, position});
        held_.add(recipient, bytes);
        asks_.back().bytes = bytes; // last, so that an allocation that fails charges nothing
    }
    /// Everything up to `position` has left the queue.
    void release(std::uint64_t position) noexcept {
        for (; !asks_.empty() && asks_.front().position <= position; asks_.pop_front())
            discharge(asks_.front());
    }
    /// For an owner whose queue has changed beyond `position`, and who adds those asks anew.
    void forget_beyond(std::uint64_t position) noexcept {
        for (; !asks_.empty() && asks_.back().position > position; asks_.pop_back()) discharge(asks_.back());
    }
    std::size_t bytes() const noexcept { return held_.total(); }

private:
    struct Ask {
        NamedParty recipient = 0;
        std::size_t bytes = 0;
        std::uint64_t position = 0;
    };

    void discharge(const Ask& ask) noexcept {
        if (ask.bytes != 0) held_.remove(ask.recipient, ask.bytes);
    }

    std::deque<Ask> asks_;
    PartyHoldings<NamedParty> held_;
};

/// The usual size of the reserve on top of a limit.
constexpr std::size_t reserve_beside(std::size_t limit) noexcept { return limit / 4; }

} // namespace muster
