// SPDX-License-Identifier: Apache-2.0
#include "hosted_entities.hpp"

#include "../group/group_impl.hpp"
#include "base/what_of.hpp"
#include "net/application_calls.hpp"
#include <algorithm>
#include <muster/net/runtime.hpp>

namespace muster::sharding {

HostedEntities::HostedEntities(NodeInternals node, const Entities& entities, const ShardGroupOptions& options,
                               const EntityHost& host)
    : node_(std::move(node)), entities_(entities), name_(options.name), create_(host.create),
      entities_max_(host.entities_max), shards_(options.count),
      sweeps_(host.on_workers ? std::clamp<std::size_t>(node_.config().workers, 1, options.count) : 1) {
    node_.with_runtime([this](net::Runtime& runtime) {
        runtime.fill_entropy(std::as_writable_bytes(std::span{&seed_, 1}));
        started_ = &runtime.metrics().counter("sharding.entities.started");
        passivated_ = &runtime.metrics().counter("sharding.entities.passivated");
        held_ = &runtime.metrics().gauge("sharding.entities.held");
    });
}

void HostedEntities::begin(ShardStart start) {
    auto table = EntityTable::load(seed_, std::move(start.state), start.origin == StateOrigin::Lost).value();
    discard(start.shard); // its end may have timed out
    add_to_size(static_cast<std::int64_t>(table->size()));
    const Sweep& sweep = sweeps_[start.shard % parts()];
    shards_[start.shard] = {std::move(table), &sweep, start.token, sweep.count};
}

std::optional<std::string> HostedEntities::unload_some(std::size_t shard, net::TimeBudget& budget) {
    const EntityTable::SaveFailed failed = [this](std::string_view key, const std::string& why) {
        note_thrown("save", key, why);
        node_.fail_leave({Errc::closed, "entities " + name_, "a state was lost in a move: " + why});
    };
    EntityTable& table = *shards_[shard].table;
    std::int64_t unloaded = 0;
    for (; table.size() > 0 && !budget.is_over(); ++unloaded) table.unload(*table.next_to_unload(), failed);
    add_to_size(-unloaded);
    if (table.size() > 0) return std::nullopt;
    return std::exchange(shards_[shard].table, nullptr)->take_unloaded();
}

void HostedEntities::note_end_timed_out(std::size_t shard) const {
    node_.count("sharding.entities.before_end_timeouts");
    node_.log(LogLevel::Warning, "sharding.before_end.timed_out",
              {{"name", name_}, {"shard", std::to_string(shard)}});
}

void HostedEntities::discard(std::size_t shard) noexcept {
    if (const auto table = std::move(shards_[shard].table))
        add_to_size(-static_cast<std::int64_t>(table->size()));
}

void HostedEntities::discard_all() noexcept {
    for (std::size_t shard = 0; shard < shards_.size(); ++shard) discard(shard);
}

void HostedEntities::receive(std::size_t shard, std::string_view key, const Delivery& message) {
    EntityTable& table = *shards_[shard].table;
    EntityTable::Slot* slot = table.find(key);
    if (!slot) [[unlikely]] {
        if (size() >= entities_max_) {
            node_.count("sharding.entities.refused");
            return message.fail("this node holds " + std::to_string(entities_max_) + " entities of " + name_ +
                                "; raise entities_max or set idle_timeout");
        }
        slot = &table.insert(key, create(shard, key, nullptr));
        add_to_size(1);
    } else if (!slot->entity) [[unlikely]] {
        table.wake(*slot, create(shard, key, slot));
    }
    slot->mark = shards_[shard].sweep->count;
    try {
        slot->entity->receive(message);
    } catch (...) {
        if (EntityTable::is_passivating(*slot->entity)) passivate(table, *slot);
        throw;
    }
    if (EntityTable::is_passivating(*slot->entity)) passivate(table, *slot);
}

bool HostedEntities::sweep_some(const ShardGroup& group, std::size_t part, net::TimeBudget budget) {
    Sweep& sweep = sweeps_[part];
    if (!sweep.is_under_way) sweep = {.count = sweep.count + 1, .is_under_way = true, .shard = part};
    while (sweep.shard < shards_.size() && !budget.is_over()) {
        // A shard that is suspended or ending may belong to another node soon, so its entities do nothing.
        EntityTable* const table = shards_[sweep.shard].table.get();
        if (table && sweep.slot < table->slots().size() && group.runs(sweep.shard)) {
            if (!passivate_if_idle(group, sweep.shard, table->slots()[sweep.slot])) ++sweep.slot;
            continue;
        }
        if (table) table->shrink();
        sweep.shard += parts();
        sweep.slot = 0;
    }
    sweep.is_under_way = sweep.shard < shards_.size();
    return !sweep.is_under_way;
}

std::unique_ptr<Entity> HostedEntities::create(std::size_t shard, std::string_view key,
                                               const EntityTable::Slot* dormant) {
    const EntityTable& table = *shards_[shard].table;
    const StateOrigin without_state = table.has_lost_states() ? StateOrigin::Lost : StateOrigin::First;
    auto entity = create_({.key = key,
                           .state = dormant ? table.state_of(*dormant) : std::string_view{},
                           .origin = dormant ? StateOrigin::HandedOver : without_state,
                           .shard = shard,
                           .token = shards_[shard].token,
                           .entities = entities_});
    if (!entity) throw std::runtime_error{"EntityHost::create of " + name_ + " returned null"};
    add(started_);
    return entity;
}

void HostedEntities::passivate(EntityTable& table, EntityTable::Slot& slot) {
    table.erase(slot);
    add_to_size(-1);
    add(passivated_);
}

bool HostedEntities::passivate_if_idle(const ShardGroup& group, std::size_t shard, EntityTable::Slot& slot) {
    const std::uint32_t used_at = slot.entity ? slot.mark : shards_[shard].begun_at;
    const std::uint32_t sweeps = shards_[shard].sweep->count;
    if (!slot.is_used() || sweeps - used_at <= sweeps_per_timeout) return false;
    EntityTable& table = *shards_[shard].table;
    if (ShardGroup::Impl::may_have_message(group, table.key_of(slot))) return false;
    try {
        // Only the entity knows whether its state may be dropped.
        if (!slot.entity) table.wake(slot, create(shard, table.key_of(slot), &slot));
        slot.mark = sweeps;
        net::note_application_call();
        if (!slot.entity->on_idle()) return false;
    } catch (...) {
        note_thrown(slot.entity ? "on_idle" : "create", table.key_of(slot),
                    what_of(std::current_exception()));
        return false;
    }
    passivate(table, slot);
    return true;
}

void HostedEntities::note_thrown(std::string_view call, std::string_view key, const std::string& why) const {
    node_.count("sharding.entities.failed");
    node_.log(LogLevel::Error, "sharding.entity.threw",
              {{"name", name_}, {"key", std::string{key}}, {"call", std::string{call}}, {"error", why}});
}

void HostedEntities::add(Counter* counter) const {
    node_.with_runtime([counter](net::Runtime&) { counter->add(); });
}

void HostedEntities::add_to_size(std::int64_t keys) noexcept {
    size_.fetch_add(static_cast<std::size_t>(keys), std::memory_order_relaxed);
    node_.with_runtime([this, keys](net::Runtime&) { held_->add(keys); });
}

} // namespace muster::sharding
