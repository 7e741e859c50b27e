// SPDX-License-Identifier: Apache-2.0
#include "memory_tables.hpp"

#include "row_names.hpp"
#include <algorithm>

namespace muster::store {
namespace {

KeyFence without_activation(const KeyFence& fence) { return {fence.generation, fence.token, 0}; }

bool is_reminder_name(std::string_view name) { return !is_send_name(name) && !is_reply_name(name); }

std::uint64_t& count_of(WaitingRowCounts& counts, std::string_view name) {
    if (is_send_name(name)) return counts.sends;
    return is_reply_name(name) ? counts.kept_replies : counts.reminders;
}

} // namespace

Outcome MemoryTables::apply(Request request) {
    const KeyClaim& claim = request.claim;
    switch (request.kind) {
    case Kind::Generation: {
        auto& identities = generations_[claim.scope->cluster];
        const std::uint64_t next = identities.size() + 1;
        return Reply{identities.try_emplace(claim.key, next).first->second};
    }
    case Kind::Load:
    case Kind::LoadRow: return load(request);
    case Kind::Release: release(request); return Reply{};
    case Kind::Peek: return Reply{entity_of(claim).stored};
    case Kind::List: return Reply{list(request)};
    case Kind::CountShapes: return Reply{count_shapes(request)};
    case Kind::ReadWaiting:
        return Reply{read_waiting(entity_of(claim), std::get<WaitingRowQuery>(request.details))};
    case Kind::CountWaiting: {
        WaitingRowCounts counts = entity_of(claim).counts;
        counts.kept_replies += std::min(entity_of(claim).archive.size(), counted_rows_max);
        return Reply{counts};
    }
    case Kind::RecentReplies: return Reply{recent_replies(entity_of(claim))};
    case Kind::FindArchived:
        return Reply{find_archived(entity_of(claim), std::get<std::vector<std::string>>(request.details))};
    case Kind::TakeDueRows: return Reply{take_due_rows(request)};
    case Kind::ListUpcoming: return Reply{list_upcoming(request)};
    case Kind::ListOverdue: return Reply{list_overdue(request)};
    case Kind::ListUnused: return Reply{list_unused(request)};
    case Kind::ListSenders: return Reply{list_senders(request)};
    case Kind::Prune: return Reply{prune(request)};
    default: return request.checks() ? commit_checked(std::move(request)) : write(std::move(request));
    }
}

void MemoryTables::restore(const MemoryTables& backup) {
    generations_ = backup.generations_;
    scopes_ = backup.scopes_;
    ++restores_;
}

const MemoryTables::Entity& MemoryTables::entity_of(const KeyClaim& claim) const {
    static const Entity none;
    const auto rows = scopes_.find(*claim.scope);
    if (rows == scopes_.end()) return none;
    const auto entity = rows->second.entities.find(claim.key);
    return entity == rows->second.entities.end() ? none : entity->second;
}

std::optional<MemoryEntityStore::Row> MemoryTables::row(const StoreScope& scope, std::string_view key) const {
    const auto rows = scopes_.find(scope);
    if (rows == scopes_.end()) return std::nullopt;
    const auto entity = rows->second.entities.find(key);
    if (entity == rows->second.entities.end() || !entity->second.fence) return std::nullopt;
    MemoryEntityStore::Row found{*entity->second.fence, entity->second.stored, {}};
    for (const auto& named : entity->second.reminders) found.reminders.push_back(named.second.stored);
    for (const auto& named : entity->second.archive) found.archived_replies.push_back(named.second);
    return found;
}

Outcome MemoryTables::load(const Request& request) {
    const KeyClaim& claim = request.claim;
    Scope& scope = scopes_[*claim.scope];
    const KeyFence floor = request.shard ? scope.shard_fences[*request.shard] : KeyFence{};
    if (entity_of(claim).fence.value_or(floor) > claim.fence) return refuse();
    Entity& entity = scope.entities[claim.key];
    if (entity.fence && *entity.fence != claim.fence)
        entity.follows_same_owner = without_activation(*entity.fence) == without_activation(claim.fence);
    entity.fence = claim.fence;
    if (request.kind == Kind::Load) return Reply{entity.stored};
    return Reply{StoredEntityRow{entity.stored, entity.shape,
                                 std::min<std::uint64_t>(entity.counts.sends, counted_sends_max),
                                 !entity.archive.empty()}};
}

void MemoryTables::release(const Request& request) {
    Scope& scope = scopes_[*request.claim.scope];
    const auto found = scope.entities.find(request.claim.key);
    if (found == scope.entities.end()) return;
    const Entity& entity = found->second;
    // The shard's fence would not refuse an earlier activation on the same owner.
    if (entity.fence != request.claim.fence || entity.stored.version != 0 || entity.follows_same_owner ||
        !entity.reminders.empty())
        return;
    scope.entities.erase(found);
    KeyFence& fence = scope.shard_fences[request.shard.value()];
    fence = std::max(fence, without_activation(request.claim.fence));
}

Outcome MemoryTables::write(Request request) {
    Scope& scope = scopes_[*request.claim.scope];
    const auto found = scope.entities.find(request.claim.key);
    if (found == scope.entities.end() || found->second.fence != request.claim.fence) return refuse();
    Entity& entity = found->second;
    if (request.kind == Kind::SetReminder || request.kind == Kind::ClearReminder)
        change_reminder(scope, entity, std::move(request));
    else if (request.number > entity.stored.version)
        commit(scope, entity, request);
    return Reply{};
}

void MemoryTables::commit(Scope& scope, Entity& entity, Request& request) {
    if (request.kind != Kind::Touch) entity.shape = request.checks() ? request.checks()->shape : 0;
    entity.stored.version = request.number;
    if (request.kind == Kind::Erase) entity.stored.state.reset();
    if (request.kind == Kind::Save) entity.stored.state = std::move(request.value);
    for (ReminderChange& change : request.reminders) {
        const bool is_own_send = !change.scope && is_send_name(change.name);
        if (is_own_send && request.checks() && !entity.reminders.contains(change.name)) continue;
        if (!change.scope) remove_reminder(scope, entity, change.name);
        if (!change.message) continue;
        StoredReminder stored{change.key, change.name, request.number, change.due,
                              std::move(*change.message)};
        add_reminder(change.scope ? scopes_[*change.scope] : scope,
                     {std::move(stored), std::nullopt, change.wake_at});
    }
}

void MemoryTables::change_reminder(Scope& scope, Entity& entity, Request request) {
    if (const auto old = entity.reminders.find(request.name); old != entity.reminders.end() &&
                                                              old->second.fence == entity.fence &&
                                                              old->second.stored.sequence >= request.number)
        return;
    remove_reminder(scope, entity, request.name);
    if (request.kind == Kind::ClearReminder) return;
    StoredReminder stored{request.claim.key, request.name, request.number, request.time,
                          std::move(request.value)};
    add_reminder(scope, {std::move(stored), entity.fence, request.time});
}

void MemoryTables::remove_reminder(Scope& scope, Entity& entity, const std::string& name) {
    const auto old = entity.reminders.find(name);
    if (old == entity.reminders.end()) return;
    scope.wakes.erase({old->second.wake_at, old->second.stored.key, name});
    if (is_reminder_name(name)) entity.reminder_dues.erase({old->second.stored.due, name});
    --count_of(entity.counts, name);
    if (is_send_name(name)) entity.counts.send_bytes -= old->second.stored.message.size();
    entity.reminders.erase(old);
}

void MemoryTables::add_reminder(Scope& scope, Reminder reminder) {
    Entity& entity = scope.entities[reminder.stored.key];
    const std::string name = reminder.stored.name;
    if (entity.reminders.contains(name)) return;
    scope.wakes.emplace(reminder.wake_at, reminder.stored.key, name);
    if (is_reminder_name(name)) entity.reminder_dues.emplace(reminder.stored.due, name);
    ++count_of(entity.counts, name);
    if (is_send_name(name)) entity.counts.send_bytes += reminder.stored.message.size();
    entity.reminders.emplace(name, std::move(reminder));
}

StoredKeyPage MemoryTables::list(const Request& request) {
    const auto& all = scopes_[*request.claim.scope].entities;
    StoredKeyPage page;
    for (auto at = all.lower_bound(request.claim.key); at != all.end() && at->first < request.value; ++at) {
        const StoredState& stored = at->second.stored;
        if (!stored.state) continue;
        if (page.keys.size() == request.number) return {std::move(page.keys), at->first};
        page.keys.push_back({at->first, stored.version, stored.state->size()});
    }
    return page;
}

StateShapePage MemoryTables::count_shapes(const Request& request) {
    const auto& all = scopes_[*request.claim.scope].entities;
    StateShapePage page;
    std::uint64_t read = 0;
    for (auto at = all.lower_bound(request.claim.key); at != all.end(); ++at, ++read) {
        if (read == request.number) return {std::move(page.rows_by_shape), at->first};
        if (at->second.stored.state) ++page.rows_by_shape[at->second.shape];
    }
    return page;
}

Error MemoryTables::refuse() {
    ++fenced_calls_;
    return fenced_error();
}

} // namespace muster::store
