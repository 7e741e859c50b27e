// SPDX-License-Identifier: Apache-2.0
#include "entity_table.hpp"

#include "base/prefetch.hpp"
#include "base/split_mix64.hpp"
#include "base/what_of.hpp"
#include "net/application_calls.hpp"
#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>
#include <muster/wire/bytes.hpp>

namespace muster::sharding {
namespace {

constexpr char entity_format = 1;
constexpr std::size_t entity_count_at = 2;
constexpr std::size_t entity_header_bytes = 6;
constexpr std::size_t entity_lengths_bytes = 8;
constexpr std::size_t entity_state_bytes_max = std::numeric_limits<std::uint32_t>::max();

std::size_t length_at(std::string_view bytes, std::size_t at) noexcept {
    std::uint32_t length = 0;
    std::memcpy(&length, bytes.data() + at, sizeof length);
    return length;
}

void set_length_at(std::string& bytes, std::size_t at, std::size_t length) noexcept {
    wire::put_raw(reinterpret_cast<std::byte*>(bytes.data() + at), static_cast<std::uint32_t>(length));
}

void append_entity_record(std::string& out, std::string_view key, std::string_view state) {
    const std::size_t at = std::max(out.size(), entity_header_bytes);
    const std::size_t end = at + entity_lengths_bytes + key.size() + state.size();
    if (state.size() > entity_state_bytes_max) throw std::length_error{"the state exceeds 4 GiB"};
    out.resize(end);
    set_length_at(out, at, key.size());
    set_length_at(out, at + 4, state.size());
    auto* const texts = reinterpret_cast<std::byte*>(out.data() + at + entity_lengths_bytes);
    wire::put_bytes(wire::put_bytes(texts, key), state);
}

} // namespace

result<std::unique_ptr<EntityTable>> EntityTable::load(std::uint64_t seed, std::string state, bool is_lost) {
    std::unique_ptr<EntityTable> table{new EntityTable{seed}};
    table->has_lost_states_ = is_lost;
    table->records_ = std::move(state);
    if (!table->records_.empty() && !table->index_records())
        return Error{Errc::malformed, "the state of a shard of entities",
                     "start this name as Entities on every host"};
    return table;
}

bool EntityTable::index_records() {
    const std::size_t bytes = records_.size();
    if (bytes < entity_header_bytes || records_[0] != entity_format) return false;
    has_lost_states_ = has_lost_states_ || records_[1] != 0;
    const std::size_t count = length_at(records_, entity_count_at);
    if (count > bytes / entity_lengths_bytes) return false;
    resize_for(count);
    offsets_.reserve(count);
    std::size_t at = entity_header_bytes;
    for (; size_ < count; ++size_) {
        if (bytes - at < entity_lengths_bytes) return false;
        const std::size_t record =
            entity_lengths_bytes + length_at(records_, at) + length_at(records_, at + 4);
        if (bytes - at < record) return false;
        offsets_.push_back(at);
        Slot slot{.mark = static_cast<std::uint32_t>(offsets_.size())};
        slot.hash = hash_of(key_of(slot));
        place(std::move(slot));
        at += record;
    }
    dormant_ = size_;
    return at == bytes;
}

EntityTable::Slot* EntityTable::next_to_unload() noexcept {
    constexpr std::size_t prefetch_distance = 16;
    if (size_ == 0) return nullptr;
    for (; !slots_[home(unload_at_)].is_used(); ++unload_at_)
        prefetch_line(slots_[home(unload_at_ + prefetch_distance)].entity.get());
    return &slots_[home(unload_at_)];
}

void EntityTable::unload(Slot& slot, const SaveFailed& failed) {
    if (slot.entity) net::note_application_call();
    try {
        const auto saved = slot.entity ? slot.entity->save() : std::nullopt;
        if (saved || !slot.entity)
            add_unloaded(key_of(slot), saved ? std::string_view{*saved} : state_of(slot));
    } catch (...) {
        has_lost_states_ = true;
        failed(key_of(slot), what_of(std::current_exception()));
    }
    erase(slot);
}

void EntityTable::add_unloaded(std::string_view key, std::string_view state) {
    append_entity_record(unloaded_, key, state);
    ++unloaded_count_;
}

std::string EntityTable::take_unloaded() {
    std::string out = std::exchange(unloaded_, {});
    const std::size_t count = std::exchange(unloaded_count_, 0);
    if (count == 0 && !has_lost_states_) return {};
    if (count == 0) out.resize(entity_header_bytes);
    out[0] = entity_format;
    out[1] = static_cast<char>(has_lost_states_);
    set_length_at(out, entity_count_at, count);
    return out;
}

EntityTable::Slot* EntityTable::find(std::string_view key) noexcept {
    if (size_ == 0) return nullptr;
    const std::uint32_t hash = hash_of(key);
    for (std::size_t at = home(hash); slots_[at].is_used(); at = home(at + 1))
        if (slots_[at].hash == hash && key_of(slots_[at]) == key) return &slots_[at];
    return nullptr;
}

std::uint32_t EntityTable::prefetch_slot(std::string_view key) const noexcept {
    const std::uint32_t hash = hash_of(key);
    if (size_ != 0) prefetch_line(&slots_[home(hash)]);
    return hash;
}

void EntityTable::prefetch_entity(std::uint32_t hash) const noexcept {
    for (std::size_t at = home(hash); size_ != 0 && slots_[at].is_used(); at = home(at + 1)) {
        if (slots_[at].hash != hash || !slots_[at].entity) continue;
        prefetch_line(slots_[at].entity.get());
        return prefetch_line(reinterpret_cast<const char*>(slots_[at].entity.get()) + sizeof(Entity));
    }
}

EntityTable::Slot& EntityTable::insert(std::string_view key, std::unique_ptr<Entity> entity) {
    entity->key_ = key;
    if (4 * (size_ + 1) > 3 * slots_.size()) resize_for(size_ + 1);
    ++size_;
    return place({std::move(entity), hash_of(key)});
}

/// Backward-shift deletion leaves no tombstones, so passivation does not lengthen the probes.
void EntityTable::erase(Slot& slot) noexcept {
    auto gap = static_cast<std::size_t>(&slot - slots_.data());
    if (!slot.entity) release_record();
    slot = {};
    for (std::size_t at = home(gap + 1); slots_[at].is_used(); at = home(at + 1))
        if (home(at - slots_[at].hash) >= home(at - gap))
            slots_[std::exchange(gap, at)] = std::exchange(slots_[at], {});
    --size_;
}

void EntityTable::wake(Slot& slot, std::unique_ptr<Entity> entity) {
    entity->key_ = key_of(slot);
    slot.entity = std::move(entity);
    slot.mark = 0;
    release_record();
}

void EntityTable::release_record() noexcept {
    if (--dormant_ != 0) return;
    std::string{}.swap(records_);
    std::vector<std::size_t>{}.swap(offsets_);
}

std::unique_ptr<Entity> EntityTable::replace(Slot& slot, std::unique_ptr<Entity> entity) {
    entity->key_ = slot.entity->key_;
    return std::exchange(slot.entity, std::move(entity));
}

std::string_view EntityTable::key_of(const Slot& slot) const noexcept {
    if (slot.entity) return slot.entity->key_;
    const std::size_t at = offset_of(slot);
    return {records_.data() + at + entity_lengths_bytes, length_at(records_, at)};
}

std::string_view EntityTable::state_of(const Slot& dormant) const noexcept {
    const std::string_view key = key_of(dormant);
    return {key.data() + key.size(), length_at(records_, offset_of(dormant) + 4)};
}

void EntityTable::shrink() {
    if (8 * size_ < slots_.size()) resize_for(size_);
}

std::uint32_t EntityTable::hash_of(std::string_view key) const noexcept {
    std::uint64_t hash = SplitMix64(seed_ + key.size())();
    std::uint64_t word = 0;
    for (; key.size() >= sizeof word; key.remove_prefix(sizeof word)) {
        std::memcpy(&word, key.data(), sizeof word);
        hash = SplitMix64(hash ^ word)();
    }
    word = 0;
    for (const char byte : key) word = word << 8U | static_cast<unsigned char>(byte);
    return static_cast<std::uint32_t>(SplitMix64(hash ^ word)());
}

EntityTable::Slot& EntityTable::place(Slot slot) noexcept {
    std::size_t at = home(slot.hash);
    while (slots_[at].is_used()) at = home(at + 1);
    return slots_[at] = std::move(slot);
}

void EntityTable::resize_for(std::size_t keys) {
    std::vector<Slot> other(keys == 0 ? 0 : std::bit_ceil(keys + keys / 3 + 1));
    slots_.swap(other);
    for (Slot& slot : other)
        if (slot.is_used()) place(std::move(slot));
}

} // namespace muster::sharding
