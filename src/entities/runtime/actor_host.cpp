// SPDX-License-Identifier: Apache-2.0
#include "actor_host.hpp"

#include "commands/inspection.hpp"
#include "sending/actor_sender.hpp"
#include "store_access/generation.hpp"
#include "turns/call_chain.hpp"

namespace muster::sharding {
namespace {

Duration sweep_period_of(std::chrono::milliseconds idle_timeout) noexcept {
    return Duration{idle_timeout} / ActorHost::sweeps_per_timeout;
}

/// See Cell::save().
result<KeyRecord> dormant_record(std::string_view bytes) {
    return decode_record<KeyRecord>(bytes.substr(std::min<std::size_t>(bytes.size(), 1)));
}

/// The record of this key holds ShapeRegistry::long_shapes() while a shard moves. No message can have so long
/// a key, so no entity has it.
const std::string& long_shapes_key() {
    static const std::string key(ShardGroup::key_bytes_max + 1, '\0');
    return key;
}

/// The record gets no cell, because its key belongs to another shard.
void put_long_shapes(EntityTable& table, const ShapeRegistry& shapes) {
    std::vector<std::string> texts = shapes.long_shapes();
    if (texts.empty()) return;
    KeyRecord record;
    record.inheritance.emplace().state = encode_record(ShapeRecord{std::move(texts)});
    table.add_unloaded(long_shapes_key(), '\0' + encode_record(record));
}

void take_long_shapes(EntityTable& table, ShapeRegistry& shapes) {
    EntityTable::Slot* const slot = table.find(long_shapes_key());
    if (!slot) return;
    const auto record = dormant_record(table.state_of(*slot));
    table.erase(*slot);
    const Inheritance carrier = record ? record->inheritance.value_or(Inheritance{}) : Inheritance{};
    if (auto list = decode_record<ShapeRecord>(carrier.state))
        shapes.learn_long_shapes(std::move(list->shapes));
}

} // namespace

ActorHost::ActorHost(ActorContext& context, std::shared_ptr<ActorLoop> loop, std::size_t index)
    : CellHost(context, std::move(loop), index), shards_(context.options.count), lender_(*this),
      borrower_(*this) {
    this->loop().runtime().fill_entropy(std::as_writable_bytes(std::span{&seed_, 1}));
}

ActorHost::~ActorHost() {
    const Error why{Errc::closed, {}, "its host has stopped"};
    lender_.drop_all(why);
    for (Shard shard = 0; shard < shards_.size(); ++shard) discard(shard, why);
}

std::shared_ptr<ActorSender> ActorHost::sender_for(const std::type_info& tag) {
    for (const auto& sender : senders_)
        if (sender->tag() == tag && !sender->is_stopped()) return sender;
    std::erase_if(senders_, [](const auto& sender) { return sender->is_stopped(); });
    const auto found = tag == *context().type.tag ? context().sender : context().registry->find(tag);
    return found ? senders_.emplace_back(found.get(), [found](ActorSender*) {}) : nullptr;
}

// --- cells

void ActorHost::add_keys(std::int64_t keys) noexcept {
    keys_ += static_cast<std::size_t>(keys);
    context().add_entities(keys);
}

std::vector<Cell*> ActorHost::cells_of(const Hosted& hosted) {
    std::vector<Cell*> cells;
    cells.reserve(hosted.cells);
    for (const EntityTable::Slot& slot : hosted.table->slots())
        if (slot.entity) cells.push_back(&cell_in(slot));
    return cells;
}

Cell& ActorHost::add_cell(Hosted& hosted, std::string_view key) {
    Cell& cell = cell_in(hosted.table->insert(key, std::make_unique<Cell>(*this)));
    ++hosted.cells;
    add_keys(1);
    return cell;
}

Cell& ActorHost::wake(Hosted& hosted, EntityTable::Slot& slot) {
    auto record = dormant_record(hosted.table->state_of(slot));
    hosted.table->wake(slot, std::make_unique<Cell>(*this));
    ++hosted.cells;
    Cell& cell = cell_in(slot);
    if (!record) {
        context().report(Trouble::KeyLost, cell.key(), "move", record.error());
        record.emplace().inheritance.emplace().is_lost = true;
    }
    cell.restore(*std::move(record));
    return cell;
}

Cell* ActorHost::find_or_wake(Hosted& hosted, std::string_view key) {
    EntityTable::Slot* const slot = hosted.table->find(key);
    if (!slot) return nullptr;
    return slot->entity ? &cell_in(*slot) : &wake(hosted, *slot);
}

void ActorHost::remove(Hosted& hosted, EntityTable::Slot& slot) {
    if (slot.entity) --hosted.cells;
    hosted.table->erase(slot);
    add_keys(-1);
}

Cell* ActorHost::find(Shard shard, std::string_view key) {
    const auto& table = shards_[shard].table;
    const EntityTable::Slot* const slot = table ? table->find(key) : nullptr;
    return slot && slot->entity ? &cell_in(*slot) : nullptr;
}

void ActorHost::receive(Shard shard, std::string_view key, const Delivery& message) {
    Hosted& hosted = shards_[shard];
    if (!hosted.is_active) [[unlikely]]
        activate(shard);
    if (message.manifest() == return_manifest) [[unlikely]]
        return borrower_.on_return(find_or_wake(hosted, key), message);
    if (key.empty() && message.manifest() == detail::list_keys_manifest) [[unlikely]]
        if (const auto parts = split_chain(message.text()))
            return list_keys(context(), parts->payload, message.responder());
    EntityTable::Slot* const slot = hosted.table->find(key);
    if (!slot) [[unlikely]] {
        if (message.manifest() == prune_manifest) return prune(shard, message);
        if (message.manifest() == room_manifest)
            return static_cast<void>(message.reply({.manifest = reply_manifest}));
        if (starts().evicts() ? message.is_question() && starts().is_stuck()
                              : context().entities >= context().options.entities_max)
            return refuse_new_key(key, message);
    }
    Cell* cell = slot && slot->entity ? &cell_in(*slot) : nullptr;
    if (!cell) [[unlikely]]
        cell = slot ? &wake(hosted, *slot) : &add_cell(hosted, key);
    cell->receive(message);
    if (!cell->is_at_rest()) drive(*cell);
}

void ActorHost::operate(Shard shard, std::string_view key, const Operation& operation, Responder asker) {
    Hosted& hosted = shards_[shard];
    if (!hosted.is_active || hosted.is_ending || context().is_halted) return asker.fail(key_is_moving());
    if (context().type.is_singleton && !key.empty())
        return asker.fail({Errc::invalid_argument, {}, "a singleton has no key"});
    Cell* const known = find_or_wake(hosted, key);
    Cell& cell = known ? *known : add_cell(hosted, key);
    operation(cell, std::move(asker));
    drive(cell);
}

/// A key that still runs on an earlier host has a fence below any floor of this one.
void ActorHost::prune(Shard shard, const Delivery& request) {
    const Hosted& hosted = shards_[shard];
    const auto is_in_use = [&hosted, has_loans = has_borrowed_keys(shard)](std::string_view key) {
        return has_loans || hosted.table->find(key) != nullptr;
    };
    pruner_.prune(shard, {.token = hosted.token, .activation = activations_ + 1}, is_in_use, request);
}

void ActorHost::refuse_new_key(std::string_view key, const Delivery& message) {
    const Error why{Errc::limit_reached,
                    {},
                    "its host holds " + std::to_string(context().options.entities_max) +
                        " entities; raise entities_max or set idle_timeout"};
    context().node.count("sharding.entities.refused");
    context().meter->note(TypeMeter::Refusal, why);
    if (!message.is_question()) context().report(Trouble::Dropped, key, message.manifest(), why);
    message.fail(why);
}

void ActorHost::drive(Cell& cell) {
    if (cell.is_borrowed()) return borrower_.tend(cell);
    cell.advance();
    if (cell.is_lent() && cell.life().is_inactive()) return lender_.give_back(cell);
    if (!cell.is_vacant()) return;
    Hosted& hosted = shards_[cell.shard()];
    remove(hosted, *hosted.table->find(cell.key()));
    if (hosted.cells == 0 && hosted.on_closed) std::exchange(hosted.on_closed, {})();
}

// --- shards

void ActorHost::begin(ShardStart start, std::span<const RunningLoan> loans) {
    const auto shard = static_cast<Shard>(start.shard);
    auto table = EntityTable::load(seed_, std::move(start.state), start.origin == StateOrigin::Lost).value();
    take_long_shapes(*table, *context().shapes);
    discard(shard, {Errc::closed, {}, "its shard has begun anew"});
    add_keys(static_cast<std::int64_t>(table->size()));
    Hosted& hosted = shards_[shard] = {.table = std::move(table), .token = start.token, .begun_at = sweeps_};
    for (const RunningLoan& running : loans) {
        if (running.shard != shard || hosted.table->find(running.key)) continue;
        KeyRecord record;
        record.borrow = Borrow{running.loan, {.era = start.token}};
        add_cell(hosted, running.key).restore(std::move(record));
    }
}

void ActorHost::walk(Shard shard, HostQueue::WalkSome some) {
    queue().walk(shard, [this, shard, token = shards_[shard].token,
                         some = std::move(some)](net::TimeBudget& budget) mutable {
        const GateGuard guard{loop().calls()};
        return !guard || !shards_[shard].table || shards_[shard].token != token || some(budget);
    });
}

void ActorHost::activate(Shard shard) {
    Hosted& hosted = shards_[shard];
    if (hosted.is_active || !hosted.table) return;
    hosted.is_active = true;
    if (context().type.is_singleton && !hosted.table->find({})) {
        KeyRecord record;
        record.inheritance = Inheritance{.is_lost = hosted.table->has_lost_states(), .starts_at_once = true};
        add_cell(hosted, {}).restore(std::move(record));
    }
    for (const EntityTable::Slot& slot : hosted.table->slots())
        if (slot.entity || (slot.is_used() && hosted.table->state_of(slot).starts_with('\1')))
            hosted.unstarted.emplace_back(hosted.table->key_of(slot));
    std::ranges::reverse(hosted.unstarted);
    if (auto first = loop().time_budget(); !start_some(hosted, first))
        walk(shard, [this, &hosted](net::TimeBudget& budget) { return start_some(hosted, budget); });
    // It also makes the store know this cluster before the next one, even if no key is ever claimed.
    if (context().generation) context().generation->refresh();
    if (const auto& timeout = context().options.idle_timeout; timeout && !sweep_alarm_.is_set())
        loop().set(sweep_alarm_, loop().now() + sweep_period_of(*timeout));
}

bool ActorHost::start_some(Hosted& hosted, net::TimeBudget& budget) {
    for (auto& keys = hosted.unstarted; !keys.empty(); keys.pop_back()) {
        if (budget.is_over()) return false;
        Cell* const cell = find_or_wake(hosted, keys.back());
        if (!cell) continue;
        cell->drive_at(loop().now());
        if (cell->is_borrowed()) hosted.borrowed.push_back(std::move(keys.back()));
    }
    hosted.unstarted.shrink_to_fit();
    evicted_shard_ = 0;
    return true;
}

bool ActorHost::has_borrowed_keys(Shard shard) {
    // During a walk, a key that runs elsewhere may have no cell here.
    if (shards_[shard].is_ending || !shards_[shard].unstarted.empty()) return true;
    for (auto& keys = shards_[shard].borrowed; !keys.empty(); keys.pop_back())
        if (const Cell* const cell = find(shard, keys.back()); cell && cell->is_borrowed()) return true;
    return false;
}

void ActorHost::end(Shard shard, UniqueFunction<void()> done) {
    shards_[shard].is_ending = true;
    if (has_keys(shard)) put_long_shapes(*shards_[shard].table, *context().shapes);
    walk(shard, [this, shard, done = std::move(done)](net::TimeBudget& budget) mutable {
        if (!end_some(shard, budget)) return false;
        done();
        return true;
    });
}

bool ActorHost::end_some(Shard shard, net::TimeBudget& budget) {
    const EntityTable::SaveFailed failed = [this](std::string_view key, const std::string& why) {
        context().report(Trouble::KeyLost, key, "move", {Errc::closed, {}, why});
        context().node.fail_leave(
            {Errc::closed, "entities " + context().options.name, "a state was lost in a move: " + why});
    };
    Hosted& hosted = shards_[shard];
    // After a halt no key may be lent, since the lender has dropped its loans.
    while (hosted.table->size() > 0 && !context().is_halted) {
        if (budget.is_over()) return false;
        EntityTable::Slot& slot = *hosted.table->next_to_unload();
        if (slot.entity) {
            stop_or_lend(shard, slot);
            --hosted.cells;
        }
        hosted.table->unload(slot, failed);
        add_keys(-1);
    }
    return true;
}

/// Leaves a cell without an entity in the slot.
void ActorHost::stop_or_lend(Shard shard, EntityTable::Slot& slot) {
    Cell& cell = cell_in(slot);
    if (cell.is_borrowed()) return;
    cell.request(LifeEvent::ShardLeaves);
    cell.advance();
    if (cell.life().is_inactive()) return;
    KeyRecord record;
    record.borrow = Borrow{lender_.lend(shard, EntityTable::replace(slot, std::make_unique<Cell>(*this)))};
    record.borrow->held = cell.pending().backlog.size();
    cell_in(slot).restore(std::move(record));
}

bool ActorHost::has_unsaved(EntityTable& table) {
    return std::ranges::any_of(table.slots(), [&table](const EntityTable::Slot& slot) {
        if (!slot.is_used() || slot.entity) return false;
        const auto record = dormant_record(table.state_of(slot));
        return record && record->is_unsaved();
    });
}

bool ActorHost::has_dormant_tells(EntityTable& table) {
    return std::ranges::any_of(table.slots(), [&table](const EntityTable::Slot& slot) {
        if (!slot.is_used() || slot.entity || !table.state_of(slot).starts_with('\1')) return false;
        const auto record = dormant_record(table.state_of(slot));
        return record && std::ranges::any_of(record->letters, &EntityLetter::is_tell);
    });
}

void ActorHost::close(Shard shard, UniqueFunction<void()> done) {
    shards_[shard].is_ending = true;
    walk(shard, [this, shard, done = std::move(done)](net::TimeBudget& budget) mutable {
        if (budget.is_over()) return false;
        close_cells(shard, std::move(done));
        return true;
    });
}

/// With a lease, even one that has lapsed, it only sets the alarms in which the entities stop.
void ActorHost::close_cells(Shard shard, UniqueFunction<void()> done) {
    Hosted& hosted = shards_[shard];
    const bool has_lease = !context().group->hosting().has_lease_expired();
    if (!has_lease && hosted.cells > 0 && std::ranges::any_of(cells_of(hosted), &Cell::has_unsaved_state))
        context().note_unsaved({Errc::timed_out, {}, "the node's lease has expired"});
    if (!hosted.is_active && hosted.table && has_unsaved(*hosted.table))
        context().note_unsaved({Errc::closed, {}, "the last host stopped during its move"});
    if (!hosted.is_active || !has_lease) {
        if (hosted.table && has_dormant_tells(*hosted.table))
            context().note_lost_tell({Errc::closed, {}, "the last host stopped during their move"});
        discard(shard, {Errc::closed, {}, "its host has stopped"});
        return done();
    }
    for (Cell* const cell : cells_of(hosted)) {
        if (cell->is_borrowed()) {
            cell->pending().drop_all({Errc::closed, {}, "its host has stopped"});
            cell->pending().take_record();
        }
        cell->on_shard_closing();
        cell->drive_at(loop().now());
    }
    if (hosted.cells == 0) return done();
    hosted.on_closed = std::move(done);
}

void ActorHost::save_during_lapse() {
    for (Shard shard = 0; shard < shards_.size(); ++shard) {
        if (shards_[shard].cells == 0) continue;
        walk(shard, [this, shard, next = std::size_t{0}](net::TimeBudget& budget) mutable {
            const auto slots = shards_[shard].table->slots();
            for (; next < slots.size() && !loop().has_lease(); ++next) {
                if (budget.is_over()) return false;
                if (slots[next].entity) cell_in(slots[next]).save_before_stop();
            }
            return true;
        });
    }
}

void ActorHost::discard(Shard shard, const Error& why) {
    if (!shards_[shard].table) return;
    const Hosted ended = std::exchange(shards_[shard], {});
    add_keys(-static_cast<std::int64_t>(ended.table->size()));
    if (!ended.is_active) return; // its letters are in the group's copy of the state
    if (ended.cells == 0) return;
    turns().abandon(
        [shard](const TurnOwner& key) {
            return !key.is_lent() && static_cast<const Cell&>(key).shard() == shard;
        },
        why);
    for (Cell* const cell : cells_of(ended))
        if (cell->pending_if_any()) cell->pending().drop_all(why);
}

// --- passivation

bool ActorHost::evict_dormant() {
    for (; evicted_shard_ < shards_.size(); ++evicted_shard_) {
        Hosted& hosted = shards_[evicted_shard_];
        if (!hosted.is_active || !hosted.unstarted.empty() || hosted.table->size() == hosted.cells) continue;
        for (const auto slots = hosted.table->slots();; ++evicted_slot_) {
            EntityTable::Slot& slot = slots[evicted_slot_ % slots.size()];
            if (slot.entity || !slot.is_used()) continue;
            context().node.count("sharding.entities.evicted");
            remove(hosted, slot);
            return true;
        }
    }
    return false;
}

void ActorHost::sweep_some() {
    for (auto budget = loop().time_budget(); swept_shard_ < shards_.size();) {
        Hosted& hosted = shards_[swept_shard_];
        if (hosted.is_active && !hosted.is_ending && hosted.unstarted.empty() &&
            swept_slot_ < hosted.table->slots().size()) {
            if (!sweep(hosted, hosted.table->slots()[swept_slot_])) ++swept_slot_;
            if (swept_slot_ % 16 == 0 && budget.is_over())
                return loop().set(sweep_alarm_, loop().now() + Duration{1});
            continue;
        }
        if (hosted.table) hosted.table->shrink();
        ++swept_shard_;
        swept_slot_ = 0;
    }
    swept_shard_ = 0;
    ++sweeps_;
    if (const auto& timeout = context().options.idle_timeout)
        loop().set(sweep_alarm_, loop().now() + sweep_period_of(*timeout));
}

bool ActorHost::sweep(Hosted& hosted, EntityTable::Slot& slot) {
    if (!slot.is_used()) return false;
    Cell* const cell = slot.entity ? &cell_in(slot) : nullptr;
    if (cell && cell->take_use()) slot.mark = sweeps_;
    if (sweeps_ - (cell ? slot.mark : hosted.begun_at) < sweeps_per_timeout || (cell && !cell->is_idle()) ||
        context().group->hosting().may_have_message(hosted.table->key_of(slot)))
        return false;
    if (cell && !cell->life().is_inactive()) {
        cell->request(LifeEvent::Passivate);
        cell->drive_at(loop().now());
        return false;
    }
    context().node.count("sharding.entities.passivated");
    remove(hosted, slot);
    return true;
}

} // namespace muster::sharding
