// SPDX-License-Identifier: Apache-2.0
#include "actor_history.hpp"

#include <fmt/format.h>

namespace muster::sim {
namespace {

/// A node's clock may drift by less than this.
Duration without_drift(Duration time) { return time - time / 100; }

} // namespace

std::string ActorHistory::name_of(const EntityState& entity) {
    return fmt::format("{} on {}", entity.key->first.name, entity.host);
}

bool ActorHistory::descends(Stamp state, Stamp ancestor) const {
    while (state > ancestor) state = parents_.at(state);
    return state == ancestor;
}

/// Sweeps are a quarter of the timeout apart, and one may follow a move at once.
bool ActorHistory::may_be_idle(const KeyState& key) const {
    return rules_.idle_timeout && now_() - key.used_at >= without_drift(*rules_.idle_timeout * 3 / 4);
}

// --- entities

ActorHistory::Id ActorHistory::started(const Key& key, std::string host, StartReason reason, Stamp state) {
    const Id id = next_id();
    auto& entry = *keys_.try_emplace(key).first;
    KeyState& known = entry.second;
    const EntityState& entity = entities_[id] = {.key = &entry, .host = std::move(host)};
    // After a failure the previous one may be frozen. acts() reports it if it goes on.
    if (rules_.is_graceful && known.owner != 0 && entities_.at(known.owner).is_alive)
        report_("actor-two-owners",
                fmt::format("{} starts beside that on {}", name_of(entity), entities_.at(known.owner).host));
    check_inheritance(entity, reason, state);
    known.owner = id;
    known.state = state;
    known.may_revert = known.is_dormant = false;
    return id;
}

void ActorHistory::check_inheritance(const EntityState& entity, StartReason reason, Stamp state) {
    const auto& [key, known] = *entity.key;
    const auto commit = commits_.find(key.name);
    // An earlier cluster may have loaded the key just before a later one fenced it.
    if (commit != commits_.end() && commit->second.cluster <= key.cluster &&
        !descends(state, commit->second.state))
        report_("actor-save-lost", name_of(entity) + " starts without a save that was acknowledged");
    if (reason == StartReason::Moved && state != known.state)
        report_("actor-state", name_of(entity) + " is handed a stale state");
    if (!rules_.is_graceful || known.may_revert) return;
    if (reason == StartReason::Lost)
        report_("actor-state", name_of(entity) + " starts as Lost, although nothing has failed");
    const bool may_be_dropped = known.is_dormant && !rules_.saves_on_stop && may_be_idle(known);
    const bool was_dropped = known.owner != 0 && entities_.at(known.owner).stop == StopReason::Idle;
    if (state != known.state && !may_be_dropped && !(was_dropped && !rules_.saves_on_stop))
        report_("actor-state",
                name_of(entity) + " starts without its latest state, although nothing has failed");
}

void ActorHistory::stops(Id id, StopReason reason) {
    EntityState& entity = entities_.at(id);
    KeyState& key = entity.key->second;
    entity.stop = reason;
    key.is_dormant = reason == StopReason::Moved;
    if (reason != StopReason::Idle) return;
    if (entity.passivates) {
        key.timers.clear();
        key.was_passivated = true;
    }
    if (rules_.is_graceful && !key.was_passivated && !may_be_idle(key))
        report_("actor-state", name_of(entity) + " is passivated although it is not idle");
}

void ActorHistory::destroyed(Id entity) noexcept {
    if (const auto found = entities_.find(entity); found != entities_.end()) found->second.is_alive = false;
}

void ActorHistory::entered(Id id, Turn turn) {
    acts(id);
    EntityState& entity = entities_.at(id);
    const auto refuse = [&](const char* what) { report_("actor-turn", name_of(entity) + ' ' + what); };
    if (turn == Turn::Interleaving) {
        if (entity.exclusive == Turn::Start) refuse("handles a message during on_start");
        if (entity.stop && entity.stop != StopReason::Moved) refuse("handles a message after on_stop");
        ++entity.interleaving;
        return;
    }
    if (entity.exclusive) refuse("runs two ordinary turns at once");
    if (entity.stop) refuse("runs an ordinary turn after on_stop");
    if (turn == Turn::Stop && entity.interleaving > 0) refuse("stops during an interleaved turn");
    entity.exclusive = turn;
}

void ActorHistory::left(Id entity, Turn turn) noexcept {
    const auto found = entities_.find(entity);
    if (found == entities_.end()) return;
    if (turn == Turn::Interleaving)
        --found->second.interleaving;
    else
        found->second.exclusive.reset();
}

void ActorHistory::acts(Id id) {
    const EntityState& entity = entities_.at(id);
    if (const Id owner = entity.key->second.owner; owner != id)
        report_("actor-two-owners", fmt::format("{} runs after the key has started on {}", name_of(entity),
                                                entities_.at(owner).host));
}

ActorHistory::Stamp ActorHistory::changed(Id entity, Stamp state) {
    acts(entity);
    parents_.push_back(state);
    return entities_.at(entity).key->second.state = parents_.size() - 1;
}

// --- messages

void ActorHistory::delivered(Id id, Id sender, Id message, bool interleaves) {
    const EntityState& entity = entities_.at(id);
    entity.key->second.used_at = now_();
    entity.key->second.was_passivated = false;
    owed_tells_.erase(message);
    // Interleaving messages keep their order only among themselves.
    const Id before = std::exchange(last_messages_[{sender, entity.key->first.name, interleaves}], message);
    if (message <= before)
        report_("entity-order", fmt::format("{} handles message {} of sender {} after its message {}",
                                            name_of(entity), message, sender, before));
}

// --- timers

ActorHistory::Id ActorHistory::timer_set(Id entity, Duration after) {
    const Id timer = next_id();
    entities_.at(entity).key->second.timers.insert(timer);
    unrung_timers_.emplace(timer, now_() + without_drift(after));
    return timer;
}

void ActorHistory::timer_rang(Id id, Id timer) {
    const EntityState& entity = entities_.at(id);
    entity.key->second.timers.erase(timer);
    const auto unrung = unrung_timers_.extract(timer);
    if (!unrung || now_() < unrung.mapped())
        report_("actor-timer",
                fmt::format("timer {} of {} rings {}", timer, name_of(entity), unrung ? "early" : "twice"));
}

// --- the store

void ActorHistory::saved(Id id, Stamp state) {
    const EntityState& entity = entities_.at(id);
    Commit& commit = commits_[entity.key->first.name];
    if (descends(commit.state, state)) return; // the replies of the store may overtake each other
    if (!descends(state, commit.state))
        report_("actor-save-lost", name_of(entity) + " has overwritten a save that was acknowledged");
    commit = {state, entity.key->first.cluster};
}

void ActorHistory::reminder_set(Id entity, Id reminder) {
    owed_reminders_.emplace(reminder, entities_.at(entity).key->first.name);
}

void ActorHistory::reminder_handled(Id reminder) { owed_reminders_.erase(reminder); }

std::optional<std::pair<std::string, std::string>> ActorHistory::first_debt() const {
    if (const auto first = owed_reminders_.begin(); first != owed_reminders_.end())
        return {{"actor-reminder-lost",
                 fmt::format("{} never handled reminder {}", first->second, first->first)}};
    if (!rules_.is_graceful) return std::nullopt;
    if (const auto first = owed_tells_.begin(); first != owed_tells_.end())
        return {{"entity-lost", fmt::format("{} never received tell {}", first->second, first->first)}};
    for (const auto& [key, known] : keys_)
        if (!known.timers.empty())
            return {
                {"actor-timer", fmt::format("timer {} of {} never rang", *known.timers.begin(), key.name)}};
    return std::nullopt;
}

} // namespace muster::sim
