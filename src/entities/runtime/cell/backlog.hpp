// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Backlog: the letters that wait for one key, in order. Interleaving ones can also be taken ahead.
#include "entities/runtime/common/loop_memory.hpp"
#include "entities/runtime/common/records.hpp"
#include "entities/shards/activity/type_meter.hpp"
#include "entities/shards/protocol/ids.hpp"
#include <boost/container/small_vector.hpp>
#include <functional>
#include <list>
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>
#include <span>

namespace muster::sharding {

inline bool is_read(const detail::ActorHandler& handler, bool is_ask) noexcept {
    return is_ask && handler.access == detail::StateAccess::Reads && !handler.interleaves;
}

class Backlog {
public:
    Backlog(LoopMemory& memory, LoopCount& letters) noexcept : memory_(&memory), letters_(letters) {}
    ~Backlog() {
        letters_.remove(size());
        charge_to(nullptr);
    }
    Backlog(const Backlog&) = delete;
    Backlog& operator=(const Backlog&) = delete;

    /// Null: the letters count for no loop.
    void charge_to(LoopMemory* memory);
    void push(EntityLetter letter, bool interleaves);
    /// For a letter that has been taken. It goes ahead of all letters that were pushed, and does not
    /// interleave. With `is_first` it also goes ahead of those that were put back.
    void put_back(EntityLetter letter, bool is_first);
    /// The oldest letter, or the oldest interleaving one. Null if there is none.
    const EntityLetter* first() const noexcept;
    const EntityLetter* first_interleaving() const noexcept {
        return interleaving_.empty() ? nullptr : &interleaving_.front();
    }
    /// The oldest read, for an entity that takes nothing else for now.
    const EntityLetter* first_read() const noexcept;
    /// `letter` is a result of one of those three.
    EntityLetter take(const EntityLetter& letter);
    std::vector<EntityLetter> take_all();
    /// Keeps the order of the rest.
    void remove_if(const std::function<bool(const EntityLetter&)>& is_removed);
    /// Those that were pushed as not interleaving.
    const std::list<EntityLetter>& exclusive() const noexcept { return exclusive_; }

    std::size_t size() const noexcept { return exclusive_.size() + interleaving_.size(); }
    bool empty() const noexcept { return size() == 0; }
    bool has_wake() const noexcept { return wakes_ > 0; }
    /// Removes the Wakes, and returns them in order.
    std::vector<EntityLetter> take_wakes();
    bool has_only_wakes() const noexcept { return has_wake() && wakes_ == size(); }
    std::size_t reads() const noexcept { return reads_; }
    bool has_ask() const noexcept { return asks_ > 0; }
    /// By EntityLetter::handler.
    std::span<const std::uint32_t> counts() const noexcept { return {counts_.data(), counts_.size()}; }
    /// `elsewhere` letters wait for the key on another host.
    bool is_busy(std::size_t elsewhere) const noexcept;

    /// Whether the sender of the last letter has yet to be told that the key is busy. It is told again
    /// after some letters, in case the notice was lost.
    bool needs_notice(NodeId sender);

private:
    static std::size_t bytes_of(const EntityLetter& letter) noexcept;
    void forget(const EntityLetter& letter) noexcept;

    LoopMemory* memory_;
    LoopCount& letters_;
    boost::container::small_vector<std::uint32_t, 6> counts_;
    std::size_t asks_ = 0; ///< of the application
    std::size_t bytes_ = 0;
    std::size_t wakes_ = 0;
    std::size_t reads_ = 0;
    std::uint64_t pushed_ = 0;
    std::list<EntityLetter> exclusive_;
    std::list<EntityLetter> interleaving_;
    std::vector<NodeId> notified_;
    std::uint64_t notified_until_ = 0;
};

} // namespace muster::sharding
