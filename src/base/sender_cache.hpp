// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The addresses that Delivery::sender() has lately returned on one thread (tell-path.md, Receiving).
#include "text_hash.hpp"
#include <array>
#include <muster/actor_address.hpp>

namespace muster {

/// A set-associative cache from a peer and a sender path to the ActorAddress. A hit needs no validation, lock
/// or allocation. It keeps at most `capacity` addresses alive. Not thread-safe.
class SenderCache {
public:
    static constexpr std::size_t capacity = 4096;

    struct Key {
        const UniqueAddress& peer;
        std::string_view text; ///< with or without the peer's address
        std::size_t hash = hash_of_text(text) + static_cast<std::size_t>(peer.uid().value);
    };

    /// Made at the first call. Null once the thread's exit has destroyed it.
    static SenderCache* of_this_thread();

    /// Null if it is not cached. Valid until the next offer().
    const ActorAddress* find(const Key& key) const noexcept {
        const std::size_t first = first_of(key);
        for (std::size_t i = first; i < first + ways; ++i) {
            if (marks_[i] != mark_of(key)) continue;
            const auto& [peer, address] = entries_[i];
            if (peer == key.peer && is_spelled(address, key.text)) return &address;
        }
        return nullptr;
    }
    /// May keep `address`, which is an actor of the key's peer that find() did not know.
    void offer(const Key& key, const ActorAddress& address) noexcept;

private:
    static constexpr std::size_t ways = 4;
    /// A full set accepts one offer in so many, so that temporary senders seldom replace frequent ones. A
    /// prime, so that it does not follow the period of a workload.
    static constexpr std::size_t offers_per_replacement = 31;

    struct Entry {
        UniqueAddress peer;
        ActorAddress address;
    };

    static std::size_t first_of(const Key& key) noexcept { return key.hash * ways % capacity; }
    static std::uint16_t mark_of(const Key& key) noexcept {
        return static_cast<std::uint16_t>(key.hash >> 48U | 1U);
    }
    static bool is_spelled(const ActorAddress& address, std::string_view text) noexcept {
        return text == address.text() || text == address.path();
    }

    std::array<std::uint16_t, capacity> marks_{}; ///< parts of the hashes; 0: the entry is free
    std::array<Entry, capacity> entries_;
    std::size_t offers_ = 0; ///< to full sets
};

} // namespace muster
