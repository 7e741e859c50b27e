// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The handlers of a Dispatcher, found by path or by the tag of an interned text.
///
/// A *reading* is a thread's use of the slots to call handlers, once per batch. One thread reads at a time,
/// and a handler that ends meanwhile is destroyed by that thread, at the end of its reading. A *look-up* is
/// an I/O loop's use of the slots, in which it calls no handler. Many run side by side, and remove() waits
/// for them. So no handler is destroyed on an I/O loop, and none gets a letter from there after its removal.
#include "base/call_gate.hpp"
#include "base/prefetch.hpp"
#include "path_index.hpp"
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <muster/node/actor_life.hpp>
#include <muster/node/dispatcher.hpp>
#include <mutex>
#include <span>
#include <string_view>
#include <vector>

namespace muster {

/// Thread-safe. Slots never move, and each has a stamp: its number and a generation. A tag is a copy of the
/// stamp, so checking it takes one comparison and no lock. Slots may be used only during a Reading or a
/// LookupGuard.
class HandlerTable {
public:
    enum class Match : std::uint8_t { Exact, Prefix };

    /// A short path is stored in place.
    class StoredPath {
    public:
        StoredPath() = default;
        StoredPath(const StoredPath&) = delete;
        StoredPath& operator=(const StoredPath&) = delete;
        ~StoredPath() { clear(); }
        void assign(std::string_view path, Match match);
        void clear() noexcept;
        std::string_view text() const noexcept {
            return {size_ <= bytes_.size() ? bytes_.data() : on_heap(), size_};
        }
        Match match() const noexcept { return match_; }

    private:
        char* on_heap() const noexcept {
            char* text = nullptr;
            std::memcpy(static_cast<void*>(&text), bytes_.data(), sizeof text);
            return text;
        }
        std::uint16_t size_ = 0;
        Match match_ = Match::Exact;
        std::array<char, 21> bytes_{}; ///< the text, or a pointer to it; fills the Slot's cache line
    };
    struct alignas(64) Slot {
        Dispatcher::Handler handler;
        std::atomic<std::uint64_t> stamp{0};
        StoredPath path;
    };
    struct Found {
        const Slot* slot = nullptr;
        std::uint64_t stamp = 0;
        /// False once the handler has ended, or a more specific one may have taken over the path.
        bool is_current() const noexcept { return slot->stamp.load() == stamp; }
        /// As add() has returned it.
        std::uint32_t number() const noexcept { return static_cast<std::uint32_t>(stamp % slots_max); }
    };
    struct Query {
        std::string_view path;
        Found* answer = nullptr;
    };
    static constexpr std::size_t queries_max = 16;

    /// It may be nested. It waits for the Reading of another thread, which only a Dispatcher without a node
    /// sees.
    class Reading {
    public:
        explicit Reading(HandlerTable& table) noexcept : table_(table), outer_(table.begin_reading()) {}
        Reading(const Reading&) = delete;
        Reading& operator=(const Reading&) = delete;
        ~Reading() { table_.end_reading(outer_); }
        /// Calls `wait` outside the Reading, unless that is nested. Slots must be checked again afterwards.
        template <class Wait>
        void interrupt(const Wait& wait) const noexcept {
            if (outer_ == 0) table_.end_reading(0);
            wait();
            if (outer_ == 0) table_.begin_reading();
        }

    private:
        HandlerTable& table_;
        const std::uintptr_t outer_;
    };
    class LookupGuard {
    public:
        explicit LookupGuard(HandlerTable& table) noexcept : guard_(table.lookups_) {}

    private:
        const GateGuard guard_;
    };

    HandlerTable();
    ~HandlerTable();
    HandlerTable(const HandlerTable&) = delete;
    HandlerTable& operator=(const HandlerTable&) = delete;

    /// Returns the slot's number. `path` has at most ActorAddress::path_bytes_max bytes.
    result<std::uint32_t> add(std::string_view path, Match match, Dispatcher::Handler&& handler);
    /// Once per add(). Returns the handler's life if it is watched.
    std::shared_ptr<ActorLife> remove(std::uint32_t number) noexcept;
    /// Of the handler that serves `path`; null if there is none. It is destroyed once the handler has ended
    /// and its last call has returned, on whichever thread that is.
    std::shared_ptr<ActorLife> life_of(std::string_view path);
    /// Of a handler that was added, until its remove().
    const StoredPath& path_of(std::uint32_t number) const noexcept { return at(number).path; }
    std::size_t size() const noexcept { return size_.load(std::memory_order_acquire); }
    /// Rises after each addition and removal. Look-ups between two equal readings of it agree.
    std::uint64_t changes() const noexcept { return changes_.load(std::memory_order_acquire); }
    /// Before the first LookupGuard.
    void allow_lookups();
    /// Returns once the Reading that another thread has now has ended.
    void wait_for_reading() const noexcept;

    /// Looks up at most queries_max paths under one lock, and overlaps their cache misses.
    void find(std::span<const Query> queries) const;
    std::uint64_t tag_of(Found found) const noexcept { return found.stamp ^ salt_; }
    /// Prefetches the slot that a tag names. Any value is safe; the result counts only if it is_current().
    Found candidate(std::uint64_t tag) const noexcept {
        const std::uint64_t stamp = tag ^ salt_;
        const auto number = static_cast<std::uint32_t>(stamp % slots_max);
        if (number >= slots_.load(std::memory_order_acquire)) return {};
        const Slot* const slot = &at(number);
        prefetch_line(slot);
        return {slot, stamp};
    }

private:
    static constexpr unsigned number_bits = 28;
    /// Also the step from one generation of a stamp to the next.
    static constexpr std::uint64_t slots_max = std::uint64_t{1} << number_bits;
    /// Each further chunk has twice the slots of the one before.
    static constexpr unsigned first_chunk_bits = 4;
    static constexpr std::uint32_t first_chunk_slots = 1U << first_chunk_bits;

    static unsigned chunk_of(std::uint32_t number) noexcept {
        return static_cast<unsigned>(31 - std::countl_zero(number + first_chunk_slots)) - first_chunk_bits;
    }
    Slot& at(std::uint32_t number) const noexcept {
        const unsigned chunk = chunk_of(number);
        return chunks_[chunk][number + first_chunk_slots - (first_chunk_slots << chunk)];
    }
    /// Set in reader_ while the reader may use a slot, and clear while it destroys the handlers that have
    /// ended.
    static constexpr std::uintptr_t uses_slots = 1;

    /// An even number that no other running thread has.
    static std::uintptr_t this_reader() noexcept {
        static thread_local const int mark = 0;
        return reinterpret_cast<std::uintptr_t>(&mark);
    }
    /// Returns what reader_ was on this thread before.
    std::uintptr_t begin_reading() noexcept;
    void end_reading(std::uintptr_t outer) noexcept;
    void collect() noexcept;
    // Under mutex_:
    void add_free_slot();
    std::uint32_t number_of(std::string_view path, Match match, std::uint64_t hash) const;
    std::uint32_t longest_prefix_of(std::string_view path) const;
    std::uint32_t serving(std::string_view path, std::uint64_t hash) const;

    /// Differs between tables, so that the tags of other sinks match no stamp.
    const std::uint64_t salt_;
    std::array<Slot*, number_bits - first_chunk_bits + 1> chunks_{}; ///< published by slots_
    std::atomic<std::uint32_t> slots_{0};                            ///< constructed so far
    std::atomic<std::size_t> size_{0};
    std::atomic<std::uint64_t> changes_{0};
    // Sequentially consistent, like the stamps: either a Reading sees the new stamp of an ended handler, or
    // remove() sees the Reading and leaves the destruction to it.
    alignas(64) std::atomic<std::uintptr_t> reader_{0}; ///< this_reader() and uses_slots; 0 without a Reading
    std::atomic<bool> has_ended_{false};
    std::atomic<std::uint64_t> readings_ended_{0};
    StripedGate<16> lookups_;

    mutable std::mutex mutex_;
    bool allows_lookups_ = false;
    PathIndex index_;
    std::map<std::size_t, std::size_t, std::greater<>> prefix_sizes_; ///< how many prefixes have each size
    // Both have room for all slots, so that remove() allocates nothing.
    std::vector<std::uint32_t> free_;
    std::vector<std::uint32_t> ended_; ///< not destroyed yet
    std::map<std::uint32_t, std::shared_ptr<ActorLife>> lives_;
};

} // namespace muster
