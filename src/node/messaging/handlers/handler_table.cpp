// SPDX-License-Identifier: Apache-2.0
#include "handler_table.hpp"

#include "base/ensure.hpp"
#include "base/prefetch.hpp"
#include "base/split_mix64.hpp"
#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>

namespace muster {
namespace {

/// Waiting for a Reading is rare, so the reader does not pay for a notification.
constexpr std::chrono::microseconds reading_poll_interval{50};

std::uint64_t handler_key(std::string_view path, HandlerTable::Match match) noexcept {
    const std::uint64_t hash = std::hash<std::string_view>{}(path);
    return match == HandlerTable::Match::Exact ? hash : ~hash;
}

std::uint64_t next_table_salt() noexcept {
    static std::atomic<std::uint64_t> tables{0};
    return SplitMix64(++tables)();
}

} // namespace

void HandlerTable::StoredPath::assign(std::string_view path, Match match) {
    clear();
    char* text = bytes_.data();
    if (path.size() > bytes_.size()) {
        text = new char[path.size()];
        std::memcpy(bytes_.data(), static_cast<const void*>(&text), sizeof text);
    }
    path.copy(text, path.size());
    size_ = static_cast<std::uint16_t>(path.size());
    match_ = match;
}

void HandlerTable::StoredPath::clear() noexcept {
    if (size_ > bytes_.size()) delete[] on_heap();
    size_ = 0;
}

HandlerTable::HandlerTable() : salt_(next_table_salt()) {}

HandlerTable::~HandlerTable() {
    for (std::uint32_t number = 0; number < slots_; ++number) std::destroy_at(&at(number));
    for (unsigned chunk = 0; chunk < chunks_.size() && chunks_[chunk]; ++chunk)
        std::allocator<Slot>{}.deallocate(chunks_[chunk], first_chunk_slots << chunk);
}

/// A new chunk is left untouched, so its size costs no time.
void HandlerTable::add_free_slot() {
    const std::uint32_t number = slots_;
    if (const unsigned chunk = chunk_of(number); !chunks_[chunk]) {
        const std::size_t count = first_chunk_slots << chunk;
        free_.reserve(number + count);
        ended_.reserve(number + count);
        chunks_[chunk] = std::allocator<Slot>{}.allocate(count);
    }
    std::construct_at(&at(number))->stamp = number;
    slots_.store(number + 1, std::memory_order_release);
    free_.push_back(number);
}

result<std::uint32_t> HandlerTable::add(std::string_view path, Match match, Dispatcher::Handler&& handler) {
    const auto refused = [&](Errc code, const char* advice) {
        return Error{code, "handler of " + std::string{path}, advice, {}};
    };
    const std::uint64_t hash = handler_key(path, match);
    const std::scoped_lock lock{mutex_};
    if (number_of(path, match, hash) != PathIndex::none)
        return refused(Errc::invalid_argument, "remove the path's existing handler first");
    if (free_.empty() && slots_ == slots_max) return refused(Errc::limit_reached, "use a prefix handler");
    if (free_.empty()) add_free_slot();
    const std::uint32_t number = free_.back();
    const std::uint32_t covering = longest_prefix_of(path);
    Slot& slot = at(number);
    slot.path.assign(path, match);
    std::size_t* const prefixes = match == Match::Prefix ? &prefix_sizes_[path.size()] : nullptr;
    index_.insert(hash, number); // the last step that can throw

    if (prefixes) ++*prefixes;
    free_.pop_back();
    slot.handler = std::move(handler);
    // Only the tags of that prefix can belong to paths that the new handler takes over.
    if (covering != PathIndex::none) at(covering).stamp += slots_max;
    ++size_;
    ++changes_;
    return number;
}

std::shared_ptr<ActorLife> HandlerTable::remove(std::uint32_t number) noexcept {
    std::shared_ptr<ActorLife> life;
    {
        std::unique_lock lock{mutex_};
        MUSTER_ENSURE(number < slots_ && size_ != 0, "only a handler that was added is removed");
        Slot& slot = at(number);
        const std::string_view path = slot.path.text();
        index_.erase(handler_key(path, slot.path.match()), number);
        if (slot.path.match() == Match::Prefix) {
            const auto prefixes = prefix_sizes_.find(path.size());
            if (--prefixes->second == 0) prefix_sizes_.erase(prefixes);
        }
        if (const auto watched = lives_.find(number); watched != lives_.end()) life = watched->second;
        slot.stamp += slots_max;
        ++changes_; // before size_, which a look-up reads without the lock
        --size_;
        if (allows_lookups_) {
            lock.unlock();
            lookups_.drain();
            lock.lock();
        }
        ended_.push_back(number);
        has_ended_ = true;
    }
    collect();
    return life;
}

void HandlerTable::allow_lookups() {
    const std::scoped_lock lock{mutex_};
    allows_lookups_ = true;
}

std::uintptr_t HandlerTable::begin_reading() noexcept {
    const std::uintptr_t self = this_reader();
    for (std::uintptr_t before = 0; !reader_.compare_exchange_strong(before, self | uses_slots); before = 0) {
        if ((before & ~uses_slots) == self) return reader_.exchange(self | uses_slots);
        std::this_thread::sleep_for(reading_poll_interval);
    }
    return 0;
}

void HandlerTable::end_reading(std::uintptr_t outer) noexcept {
    if ((outer & uses_slots) != 0) return;
    const std::uintptr_t self = this_reader();
    const std::uintptr_t reader = reader_.exchange(self);
    MUSTER_ENSURE(reader == (self | uses_slots), "a Reading ends on its own thread");
    if (has_ended_) collect();
    if (outer != 0) return;

    readings_ended_.store(readings_ended_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
    reader_.store(0, std::memory_order_release);
}

void HandlerTable::wait_for_reading() const noexcept {
    const std::uint64_t ended = readings_ended_.load(std::memory_order_acquire);
    const auto is_of_other_thread = [](std::uintptr_t reader) {
        return reader != 0 && (reader & ~uses_slots) != this_reader();
    };
    while (is_of_other_thread(reader_) && readings_ended_.load(std::memory_order_acquire) == ended)
        std::this_thread::sleep_for(reading_poll_interval);
}

void HandlerTable::collect() noexcept {
    for (;;) {
        // Destroyed without the lock, the handler first: its captures may tell, or end other handlers.
        std::shared_ptr<ActorLife> life;
        Dispatcher::Handler handler;
        const std::scoped_lock lock{mutex_};
        if (ended_.empty() || (reader_ & uses_slots) != 0) return;
        const std::uint32_t number = ended_.back();
        ended_.pop_back();
        has_ended_ = !ended_.empty();
        handler.swap(at(number).handler);
        at(number).path.clear();
        if (auto watched = lives_.extract(number)) life = std::move(watched.mapped());
        free_.push_back(number);
    }
}

std::shared_ptr<ActorLife> HandlerTable::life_of(std::string_view path) {
    const std::scoped_lock lock{mutex_};
    const std::uint32_t number = serving(path, handler_key(path, Match::Exact));
    if (number == PathIndex::none) return nullptr;
    std::shared_ptr<ActorLife>& life = lives_[number];
    if (!life) life = std::make_shared<ActorLife>();
    return life;
}

std::uint32_t HandlerTable::number_of(std::string_view path, Match match, std::uint64_t hash) const {
    return index_.find(hash, [&](std::uint32_t number) {
        const StoredPath& stored = at(number).path;
        return stored.match() == match && stored.text() == path;
    });
}

std::uint32_t HandlerTable::longest_prefix_of(std::string_view path) const {
    for (auto sizes = prefix_sizes_.lower_bound(path.size()); sizes != prefix_sizes_.end(); ++sizes) {
        const std::string_view prefix = path.substr(0, sizes->first);
        if (!prefix.ends_with('/')) continue;
        const std::uint32_t number = number_of(prefix, Match::Prefix, handler_key(prefix, Match::Prefix));
        if (number != PathIndex::none) return number;
    }
    return PathIndex::none;
}

std::uint32_t HandlerTable::serving(std::string_view path, std::uint64_t hash) const {
    const std::uint32_t exact = number_of(path, Match::Exact, hash);
    if (exact != PathIndex::none) return exact;
    const std::uint32_t prefix = longest_prefix_of(path);
    // A prefix handler sees only paths that an actor can have.
    return prefix != PathIndex::none && ActorAddress::check_path(path) ? prefix : PathIndex::none;
}

void HandlerTable::find(std::span<const Query> queries) const {
    std::array<std::uint64_t, queries_max> hashes{};
    for (std::size_t i = 0; i < queries.size(); ++i) hashes[i] = handler_key(queries[i].path, Match::Exact);
    const auto prefetch_slot = [this](std::uint32_t number) {
        prefetch_line(&at(number));
        return true;
    };
    const std::scoped_lock lock{mutex_};
    for (std::size_t i = 0; i < queries.size(); ++i) index_.prefetch(hashes[i]);
    for (std::size_t i = 0; i < queries.size(); ++i) index_.find(hashes[i], prefetch_slot);
    for (std::size_t i = 0; i < queries.size(); ++i) {
        const std::uint32_t number = serving(queries[i].path, hashes[i]);
        if (number != PathIndex::none) *queries[i].answer = {&at(number), at(number).stamp.load()};
    }
}

} // namespace muster
