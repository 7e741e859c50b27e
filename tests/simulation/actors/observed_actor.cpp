// SPDX-License-Identifier: Apache-2.0
#include "observed_actor.hpp"

#include <muster/sim/world/checker.hpp>

namespace muster::sim::actors {
namespace {

using namespace std::chrono_literals;
using Turn = ActorHistory::Turn;
using Type = ActorKey::Type;

constexpr Duration short_nap_max = 20ms;
constexpr Duration timer_max = 3s;
constexpr std::chrono::milliseconds tick_period{500};

/// With a period that no chunk size shares.
std::string padding_of(std::size_t bytes) {
    std::string padding(bytes, '\0');
    for (std::size_t i = 0; i < bytes; i += 251) padding[i] = static_cast<char>(i);
    return padding;
}

} // namespace

class ObservedActor::TurnScope {
public:
    TurnScope(const ObservedActor& actor, Turn turn)
        : history_(actor.stage_.history), entity_(actor.id_), turn_(turn) {
        history_.entered(entity_, turn_);
    }
    ~TurnScope() { history_.left(entity_, turn_); }
    TurnScope(const TurnScope&) = delete;
    TurnScope& operator=(const TurnScope&) = delete;

private:
    ActorHistory& history_;
    Id entity_;
    Turn turn_;
};

ObservedActor::ObservedActor(ActorStage& stage, Type type, const Site& site)
    : stage_(stage), key_(ActorKey::of(type, key().empty() ? 0 : std::stoul(std::string{key()}))),
      host_(site.name), cluster_(site.cluster()) {}

ObservedActor::~ObservedActor() { stage_.history.destroyed(id_); }

// --- hooks

ObservedActor::Awaitable<> ObservedActor::on_start(StartReason reason) {
    id_ = stage_.history.started({cluster_, key_.name()}, host_, reason, state.stamp);
    const TurnScope turn{*this, Turn::Start};
    // One key is large, which is enough to split states and Returns into parts.
    std::string padding = padding_of(key_.number == 0 ? stage_.scenario.entity_state_bytes : 0);
    if (state.stamp != 0 && state.padding != padding)
        stage_.world.checker().report("actor-state", "the state of " + key_.name() + " is damaged");
    state.padding = std::move(padding);
    const bool is_singleton = key_.type() == Type::Singleton;
    if (reason != StartReason::Moved && (is_singleton || key_.index() == 1))
        start_periodic_timer("tick", Tick{}, tick_period, {.keeps_alive = is_singleton});
    if (draws(2)) co_await nap(stage_.scenario.shard_hooks);
    if (key_.type() == Type::Front && draws(3)) co_await call<Credit>(any_key(Type::Back));
}

ObservedActor::Awaitable<> ObservedActor::on_stop(StopReason reason) {
    const TurnScope turn{*this, Turn::Stop};
    stage_.history.stops(id_, reason);
    if (draws(2)) co_await nap(stage_.scenario.shard_hooks);
    const bool is_front = key_.type() == Type::Front;
    if ((is_front || reason == StopReason::Moved) && draws(3))
        co_await call<Credit>(any_key(is_front ? Type::Back : Type::Front));
    if (reason == StopReason::Moved && draws(3)) tell(partner());
    change();
}

// --- handlers

void ObservedActor::take(const Numbered& message, bool interleaves) {
    stage_.history.delivered(id_, message.sender, message.id, interleaves);
    change();
}

/// A message that has waited long is handled quickly, so that no backlog outlasts the timeouts.
bool ObservedActor::has_time_for(const Numbered& message) const {
    return stage_.is_busy && stage_.world.elapsed() - Duration{message.sent_at_ns} < 500ms;
}

ObservedActor::Id ObservedActor::on(const Count& message) {
    const TurnScope turn{*this, Turn::Ordinary};
    take(message, false);
    return message.id;
}

ObservedActor::Id ObservedActor::on(const Credit& message) {
    const TurnScope turn{*this, Turn::Interleaving};
    take(message, true);
    return message.id;
}

ObservedActor::Awaitable<ObservedActor::Id> ObservedActor::on(const Work& message) {
    const TurnScope turn{*this, Turn::Ordinary};
    take(message, false);
    if (!has_time_for(message)) co_return message.id;
    if (draws(4)) {
        const auto after = stage_.draw_time(timer_max);
        Ring ring;
        ring.id = stage_.history.timer_set(id_, after);
        start_timer(std::to_string(ring.id), ring, after);
    }
    if (draws(2)) co_await nap(draws(2) ? stage_.settings.turn_max : short_nap_max);
    co_await call_others();
    if (draws(4)) tell(partner());
    change();
    if (stage_.settings.has_store && draws(6)) co_await set_recall();
    if (stage_.settings.has_store && draws(2)) co_await store();
    if (draws(30)) {
        stage_.history.passivates(id_);
        passivate();
    }
    co_return message.id;
}

ObservedActor::Awaitable<ObservedActor::Id> ObservedActor::on(const Visit& message) {
    const TurnScope turn{*this, Turn::Interleaving};
    take(message, true);
    if (!has_time_for(message)) co_return message.id;
    if (draws(2)) co_await nap(draws(8) ? stage_.settings.turn_max : short_nap_max);
    if (draws(3)) co_await call<Credit>(partner());
    if (key_.type() != Type::Singleton && draws(12)) co_await call<Work>(ActorKey::of(Type::Singleton));
    change();
    if (stage_.settings.has_store && draws(4)) co_await store();
    co_return message.id;
}

ObservedActor::Id ObservedActor::on(const Ring& message) {
    const TurnScope turn{*this, Turn::Ordinary};
    stage_.history.timer_rang(id_, message.id);
    change();
    return message.id;
}

ObservedActor::Awaitable<ObservedActor::Id> ObservedActor::on(const Recall& message) {
    const TurnScope turn{*this, Turn::Ordinary};
    if (draws(2)) co_await nap(draws(4) ? stage_.settings.turn_max : short_nap_max);
    change();
    stage_.history.reminder_handled(message.id);
    co_return message.id;
}

void ObservedActor::on(Tick /*message*/) {
    const TurnScope turn{*this, Turn::Ordinary};
    if (key_.type() == Type::Singleton) ++stage_.singleton_ticks;
    change();
}

// --- what turns do

ActorKey ObservedActor::any_key(Type type) {
    return ActorKey::of(type, stage_.random.below(ActorKey::per_type));
}

/// A key has one partner of each type, and is theirs in turn.
ActorKey ObservedActor::partner() {
    if (key_.type() == Type::Singleton) return any_key(Type::Front);
    if (stage_.random.chance(1, 2)) return ActorKey::of(key_.type(), key_.index() ^ 1U);
    return ActorKey::of(key_.type() == Type::Front ? Type::Back : Type::Front, key_.index());
}

ObservedActor::Awaitable<> ObservedActor::nap(Duration longest) {
    if (const auto time = stage_.draw_time(longest); time > 0ms) co_await sleep(time);
    stage_.history.acts(id_);
}

ObservedActor::Awaitable<> ObservedActor::call_others() {
    if (draws(3)) co_await call<Credit>(partner());
    if (key_.type() == Type::Singleton) co_return;
    if (draws(3)) co_await call<Visit>(partner());
    if (key_.type() == Type::Front && draws(4)) co_await call<Work>(any_key(Type::Back));
    if (key_.type() == Type::Back && draws(12)) co_await call<Work>(ActorKey::of(Type::Singleton));
}

template <class Message>
ObservedActor::Awaitable<> ObservedActor::call(ActorKey to) {
    const Message message{Numbered::next(stage_, id_)};
    const auto ask = [&] {
        if (to.type() == Type::Front) return actors<Front>().ask(to.text(), message, ActorStage::ask_timeout);
        if (to.type() == Type::Back) return actors<Back>().ask(to.text(), message, ActorStage::ask_timeout);
        return singleton<Lone>().ask(message, ActorStage::ask_timeout);
    };
    auto asked = ask();
    const result<Id> reply = co_await std::move(asked);
    stage_.history.acts(id_);
    stage_.check_reply(key_.name() + " on " + host_, to, message.id, reply);
}

void ObservedActor::tell(ActorKey to) {
    const Count message{Numbered::next(stage_, id_)};
    const result<void> told = to.type() == Type::Front ? actors<Front>().tell(to.text(), message)
                                                       : actors<Back>().tell(to.text(), message);
    if (told)
        stage_.history.accepted(message.id, to.name());
    else
        stage_.note_failure(key_.name() + " on " + host_, to, told.error());
}

ObservedActor::Awaitable<> ObservedActor::store() {
    const ActorHistory::Stamp written = state.stamp;
    try {
        co_await save();
    } catch (...) {
        stage_.history.save_failed(id_);
        throw;
    }
    stage_.history.acts(id_);
    stage_.history.saved(id_, written);
}

ObservedActor::Awaitable<> ObservedActor::set_recall() {
    Recall recall;
    recall.id = stage_.history.next_id();
    const std::string name = std::to_string(recall.id);
    co_await remind(name, recall, stage_.draw_time(timer_max));
    stage_.history.acts(id_);
    stage_.history.reminder_set(id_, recall.id);
}

} // namespace muster::sim::actors
