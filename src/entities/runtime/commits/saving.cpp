// SPDX-License-Identifier: Apache-2.0
#include "saving.hpp"

#include "entity_state.hpp"
#include "manual_saving.hpp"
#include "transactional_saving.hpp"

namespace muster::sharding {
namespace {

[[noreturn]] void throw_needs_transaction(const char* call) {
    throw ErrorException{{Errc::not_supported, call, "only a DurableActor can do this"}};
}

} // namespace

void Saving::set_reminder_in_turn(
    ReminderMessage /*reminder*/) { // NOLINT(performance-unnecessary-value-param)
    throw_needs_transaction("remind_every with a first time");
}

void Saving::erase_all() { throw_needs_transaction("erase_all"); }

void Saving::send(const detail::ActorLink& /*to*/, std::string_view /*key*/,
                  const detail::ActorMessage& /*message*/) {
    throw_needs_transaction("send");
}

std::unique_ptr<Saving> make_saving(EntityPort& entity, SavingServices& services) {
    const ActorContext& context = entity.context();
    if (!context.storage) return nullptr;
    if (context.type.is_durable) return std::make_unique<TransactionalSaving>(entity, services);
    return std::make_unique<ManualSaving>(entity, services);
}

result<void> check_store(const detail::ActorType& type, const std::string& name, const EntityStore* store) {
    if (!type.is_durable || store) return {};
    return Error{Errc::not_supported, "entities " + name, "a DurableActor needs a store"};
}

RowWrites row_writes_of(const detail::ActorType& type) noexcept {
    return type.is_durable ? RowWrites::InOneCommit : RowWrites::OneByOne;
}

bool needs_commits(const detail::ActorType& type) noexcept { return type.is_durable; }

StartingState starting_state_of(const Inheritance& inheritance, StartReason without_state) {
    if (!inheritance.has_state) return {without_state};
    return {inheritance.is_passivated ? StartReason::Loaded : StartReason::Moved,
            StartingState::Source::Inheritance};
}

void adopt_starting_state(EntityPort& entity, const StartingState& start, const Inheritance& inheritance) {
    if (start.source == StartingState::Source::Store)
        entity.state().adopt(entity, start.stored.value(), {start.stored_shape}, false);
    if (start.source == StartingState::Source::Inheritance && !inheritance.is_stateless)
        entity.state().adopt(entity, inheritance.state, {inheritance.shape_tag, inheritance.shape}, true,
                             inheritance.links);
}

} // namespace muster::sharding
