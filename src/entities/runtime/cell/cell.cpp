// SPDX-License-Identifier: Apache-2.0
#include "cell.hpp"

#include "base/ensure.hpp"
#include "entities/runtime/turns/call_chain.hpp"
#include "entities/runtime/turns/entity_timers.hpp"
#include "moved_messages.hpp"
#include "net/application_calls.hpp"
#include "unsettled_tells.hpp"

namespace muster::sharding {
namespace {

/// Further interleaving messages wait. It fits Cell::turns_, with room for the library's own turns.
constexpr std::size_t turns_per_key_max = 16'384;
/// The most that Cell::restarts_ holds, and far beyond the longest pause of start_back_off.
constexpr std::uint8_t restarts_counted_max = 15;
/// After a failed save at a stop, the entity starts again to repeat it. Once a second does not load the
/// store.
constexpr BackOff save_back_off{std::chrono::seconds{1}, std::chrono::seconds{1}};

thread_local Cell* constructing_cell = nullptr;

Error fenced_entity_error() {
    return {Errc::fenced, {}, "a later owner has claimed this key in the store, so the entity has stopped"};
}

/// Unsaved changes are lost to a later owner.
void report_fenced_state(const ActorContext& context, std::string_view key) {
    context.report(Trouble::KeyLost, key, "save", fenced_entity_error());
    context.note_unsaved(fenced_entity_error());
}

std::optional<Error> refusal_of(const Call& call) {
    return call.refusal() ? std::optional{*call.refusal()} : std::nullopt;
}

bool may_change_state(const Turn& turn) noexcept {
    return turn.plan.code != TurnPlan::Code::Library && turn.access != detail::StateAccess::Reads;
}

/// Whatever it says, a pass finds.
Wake decode_wake(std::string_view payload) {
    auto wake = decode_record<Wake>(payload);
    return wake ? *std::move(wake) : Wake{};
}

/// Only a singleton leaves a host on which it cannot start. One bad key must not move the others of its
/// shard.
void report_singleton_start(const ActorContext& context, const Error* failure) {
    if (!context.type.is_singleton) return;
    context.node.post(
        [weak = std::weak_ptr{context.group}, why = failure ? std::optional{*failure} : std::nullopt] {
            if (const auto group = weak.lock()) group->on_singleton_start(why);
        });
}

} // namespace

Cell::Cell(CellHost& host) noexcept : host_(host) {}

Cell::~Cell() { destroy_entity(); }

Cell* Cell::take_constructing() noexcept { return std::exchange(constructing_cell, nullptr); }

void Cell::construct_entity() {
    if (state_.replace(nullptr)) timers_.reset();
    constructing_cell = this;
    const auto forget = [](Cell* /*cell*/) { constructing_cell = nullptr; };
    if (const std::unique_ptr<Cell, decltype(forget)> guard{this, forget})
        state_.replace(context().type.create());
}

PendingWork& Cell::pending() {
    if (!pending_) pending_ = std::make_unique<PendingWork>(host_, *this);
    return *pending_;
}

EntityTimers& Cell::timers() {
    if (!timers_)
        timers_ =
            std::make_unique<EntityTimers>(loop(), [this](EntityLetter letter, std::string_view manifest) {
                if (life_.shard != LifeCycle::ShardState::Closes)
                    pending().enqueue_timer(std::move(letter), manifest);
                drive();
            });
    return *timers_;
}

bool Cell::cancel_timer(std::string_view name) noexcept { return timers_ && timers_->cancel(name); }

void Cell::drive_at(Instant due) {
    Alarm& alarm = pending().alarm;
    if (!alarm.is_set() || due < alarm.due()) loop().set(alarm, due);
}

bool Cell::take_use() noexcept {
    const bool was_used = was_used_;
    was_used_ = false;
    return was_used;
}

bool Cell::is_idle() const noexcept {
    if (life_.is_inactive())
        return pending_ && !is_borrowed() && !has_letters() && pending_->inheritance &&
               !pending_->inheritance->starts_at_once;
    return is_at_rest() && turns_ == 0 && !(timers_ && timers_->keep_alive());
}

bool Cell::has_unsaved_state() const noexcept {
    if (pending_ && pending_->inheritance && pending_->inheritance->is_unsaved) return true;
    return actor() && saving().has_unsaved_state();
}

bool Cell::may_release_claim() {
    return life_.shard == LifeCycle::ShardState::Stays && !has_letters() && !host_.has_borrowed_keys(shard());
}

// --- moves

std::optional<std::string> Cell::save() {
    const KeyRecord record = pending_ ? pending_->take_record() : KeyRecord{};
    if (!record.inheritance && !record.borrow && record.letters.empty()) return std::nullopt;
    const bool is_eager = record.borrow || !record.letters.empty() ||
                          (record.inheritance && record.inheritance->starts_at_once);
    return static_cast<char>(is_eager) + encode_record(record);
}

void Cell::restore(KeyRecord record) {
    MUSTER_ENSURE(life_.is_inactive(), "a key gets its record before its entity starts");
    was_used_ = true; // a lent key was in use on its holder
    pending().restore(std::move(record));
}

void Cell::on_shard_closing() {
    request(LifeEvent::ShardCloses);
    if (pending_) pending_->on_shard_closing(life_);
}

// --- arrival

Admission Cell::admission() const noexcept {
    return {host_, key(), has_handled_ ? pending_.get() : nullptr, has_handled_};
}

void Cell::receive(const Delivery& message) {
    const detail::ActorHandler* const handler = context().find(message.manifest());
    Incoming incoming{.manifest = handler ? handler->manifest : message.manifest(),
                      .payload = message.text(),
                      .trace_context = Slice{message.trace_context()}.text(),
                      .ask = message.is_question() ? &message : nullptr};
    if (!handler) [[unlikely]] {
        if (incoming.manifest == wake_manifest) return take_wake(incoming);
        if (incoming.manifest == room_manifest) return pending().enqueue(incoming.keep());
        return Call{context(), key(), incoming}.reject(ActorContext::unknown(incoming.manifest));
    }
    if (!context().declared_messages.admits(context().index_of(*handler), message, incoming.ask != nullptr))
        return;
    if (incoming.ask && !admission().unpack(incoming)) return;
    const bool runs_at_once = may_run_at_once(*handler, incoming);
    const bool waits_in_line = !runs_at_once && !(is_read(*handler, true) && saving().is_slowed());
    if (incoming.ask && admission().refuses(incoming, *handler, waits_in_line)) [[unlikely]]
        return;
    if (runs_at_once) [[likely]]
        return run_handler(*handler, incoming, Origin::Sender, {});
    if (closes_cycle(incoming, handler)) return;
    pending().enqueue(incoming.keep());
    if (message.from()) pending_->notify_if_busy(*message.from(), *handler);
}

void Cell::take_relayed(EntityLetter letter) {
    if (!closes_cycle(Incoming::of(letter), context().find(letter.manifest)))
        pending().enqueue(std::move(letter));
}

/// Without an entity that takes it, a Wake is a letter: it activates the key, and moves with it.
void Cell::take_wake(const Incoming& wake) {
    Call call{context(), key(), wake};
    if (life_.takes_stored_messages()) {
        return saving().wake(decode_wake(wake.payload), call.defer());
    }
    // Further ones need not add to a long queue. A sender repeats its Wake after a pause.
    if (pending().backlog.has_wake() && pending_->backlog.is_busy(0))
        return call.fail({Errc::overloaded, {}, "too many messages wait for the key"});
    pending_->enqueue(wake.keep());
}

bool Cell::may_run_at_once(const detail::ActorHandler& handler, const Incoming& message) const {
    if (!life_.is_active() || life_.ending != LifeCycle::Ending::None || turns_ >= turns_per_key_max)
        return false;
    if (saving_ && (saving_->claim() != Claim::Valid || !saving_->lets_run_at_once(handler, message.chain)))
        return false;
    if (!exclusive_) return !has_letters();
    return handler.interleaves && !(pending_ && pending_->backlog.first_interleaving());
}

bool Cell::closes_cycle(const Incoming& message, const detail::ActorHandler* handler) const {
    if (!exclusive_ || message.chain.empty()) return false;
    const bool lets_it_in = life_.is_active() || (life_.phase == LifeCycle::Phase::Stopping &&
                                                  life_.stop == LifeCycle::Stop::Move);
    return !(handler && handler->interleaves && lets_it_in) &&
           admission().closes_cycle(message, exclusive_->id());
}

// --- choosing the next turn

void Cell::advance() {
    const auto span = host_.meter().blocking_watch().time([this] {
        return LogFields{{"name", context().options.name}, {"key", std::string{key()}}};
    });
    for (auto budget = loop().time_budget(); step();)
        if (budget.is_over()) return drive_at(loop().now());
    if (pending_ && pending_->is_empty()) pending_.reset();
}

bool Cell::must_end() const noexcept {
    const bool has_stored_messages = life_.takes_stored_messages() && saving().leaves_stored_messages();
    return life_.must_end(has_letters() || has_stored_messages);
}

/// False if nothing can be done now.
bool Cell::step() {
    if (const EntityLetter* const first = has_letters() ? pending_->backlog.first() : nullptr;
        first && first->manifest == room_manifest && first->source == EntityLetter::Source::Sender) {
        const EntityLetter room = pending_->backlog.take(*first);
        context().responder(room.asker).reply({.manifest = reply_manifest});
        return true;
    }
    if (life_.is_in_transition()) return false;
    const bool is_ending = !life_.is_inactive() && turns_ == 0 && must_end();
    const bool has_work = life_.is_inactive() ? pending_ != nullptr : has_letters() || saving().has_work();
    if ((!is_ending && !has_work) || (is_lent() && context().is_halted)) return false;
    if (!loop().has_lease()) {
        drive_at(loop().now()); // the alarm waits for the lease
        return false;
    }
    if (life_.is_inactive()) return activate_if_due();
    if (const Saving::Step first = saving().write_or_verify(is_ending); first != Saving::Step::None)
        return first == Saving::Step::Started;
    if (!is_ending) return run_next_message();
    end_entity();
    return true;
}

bool Cell::run_next_message() {
    if (life_.takes_stored_messages() && pending_)
        for (const EntityLetter& wake : pending_->backlog.take_wakes()) take_wake(Incoming::of(wake));
    if (pending_ && pending_->give_up_refused_tell()) return true;
    const bool may_take_letter = has_letters() && !pending_->hold_behind_refused_tell();
    is_letter_next_ = is_letter_next_ && may_take_letter;
    if (life_.takes_stored_messages() && !exclusive_ && !is_letter_next_) {
        const Saving::Step stored = saving().run_stored_message(may_take_letter ? ready_letters() : 0);
        if (stored != Saving::Step::None) return stored == Saving::Step::Started;
        if (turns_ == 0 && must_end()) return true; // it has only waited for these
    }
    const EntityLetter* const next = may_take_letter && has_letters() ? next_letter() : nullptr;
    if (!next) return false;
    const detail::ActorHandler* const handler =
        next->handler ? &context().type.handlers[*next->handler] : nullptr;
    const Saving::Step before = saving().admit(handler, next->chain, next->is_read);
    if (before == Saving::Step::None) run_letter(pending_->backlog.take(*next));
    return before != Saving::Step::Waits;
}

std::size_t Cell::ready_letters() const noexcept {
    if (!pending_) return 0;
    return saving().is_slowed() ? pending_->backlog.reads() : pending_->backlog.size();
}

const EntityLetter* Cell::next_letter() {
    if (life_.is_discarded()) pending_->drop_awaited_interleavers();
    if (!life_.handles_messages() || turns_ >= turns_per_key_max) return nullptr;
    if (must_end()) return pending_->next_before_end(life_, exclusive_ != nullptr);
    const Backlog& backlog = pending_->backlog;
    if (exclusive_) return backlog.first_interleaving();
    return backlog.reads() > 0 && saving().is_slowed() ? backlog.first_read() : backlog.first();
}

// --- turns

void Cell::run_letter(EntityLetter letter) {
    is_letter_next_ = false;
    Origin origin = Origin::Sender;
    if (letter.source == EntityLetter::Source::Timer) {
        auto timer = timers_->take(letter);
        if (!timer) return;
        letter.manifest = std::move(timer->manifest);
        letter.payload = std::move(timer->payload);
        letter.moved_from = std::move(timer->moved_from);
        origin = timer->keeps_alive ? Origin::Timer : Origin::Background;
    }
    Incoming incoming = Incoming::of(letter);
    if (letter.manifest == wake_manifest) return saving().wake({}, context().responder(letter.asker));
    const detail::ActorHandler* const handler = context().find(letter.manifest);
    if (!handler) return Call{context(), key(), incoming}.reject(ActorContext::unknown(letter.manifest));
    incoming.manifest = handler->manifest;
    if (!letter.moved_from.empty() && !admits_moved(context(), key(), *handler, letter)) return;
    if (admission().has_expired(incoming, *handler, true)) return;
    if (context().options.asks_expire) pending_->pace.note_turn(loop().now(), pending_->backlog.size());
    net::note_application_call();
    run_handler(*handler, incoming, origin, {});
}

void Cell::run_stored_message(const detail::ActorHandler& handler, Incoming message,
                              TurnCompletion completion) {
    net::note_application_call();
    run_handler(handler, message, Origin::Store, std::move(completion));
}

/// A plain handler is called here, and needs no coroutine.
void Cell::run_handler(const detail::ActorHandler& handler, Incoming& message, Origin origin,
                       TurnCompletion completion) {
    const std::string_view idempotency_key = take_idempotency_key(message.chain);
    if (!idempotency_key.empty() && saving().answers_repetition(message, idempotency_key)) return;
    if (state_.can_refuse() && origin == Origin::Sender && !message.ask && !message.asker &&
        (handler.access != detail::StateAccess::Reads || state_.is_refused())) [[unlikely]]
        completion = keep_if_refused(handler, message);
    if (handler.is_coroutine) return run_coroutine(handler, message, origin, std::move(completion));

    const bool is_timed = message.time && context().options.asks_expire;
    const Instant began_at = is_timed ? loop().now() : Instant{};
    Call call{context(), key(), message};
    if (saving_) saving_->begin_turn(call);
    if (state_.checks_turn(handler.access)) [[unlikely]]
        call.checker = this;
    std::exception_ptr thrown;
    const TurnTiming timing = host_.meter().begin(watched_turns, true);
    try {
        const auto span =
            host_.meter().blocking_watch(timing).time([&call] { return TurnMeter::describe(call); });
        const Call::Scope scope{&call};
        handler.start(*actor(), payload_of(message.payload), call).valid();
    } catch (...) {
        thrown = std::current_exception();
        if (handler.access != detail::StateAccess::Reads) saving().note_thrown_turn();
        call.release_outputs();
        // A ReplyTo may have taken the ask of `call`.
        Call again{context(), key(), message};
        (call.transaction ? call : again).report(Trouble::TurnFailed, error_of_thrown(thrown));
    }
    if (call.checker) [[unlikely]]
        keep_change(call, message);
    if (saving_) saving_->end_turn(call, handler.access, thrown != nullptr, origin == Origin::Sender);
    if (is_timed) host_.expiry().note_turn(context().index_of(handler), loop().now() - began_at);
    host_.meter().end(timing, watched_turns, call);
    note_handled(origin, thrown != nullptr, call.refusal() != nullptr);
    if (completion) [[unlikely]]
        completion({thrown ? std::optional{error_of_thrown(thrown)} : std::nullopt, refusal_of(call)});
}

void Cell::run_coroutine(const detail::ActorHandler& handler, const Incoming& message, Origin origin,
                         TurnCompletion completion) {
    const TurnPlan plan{message.manifest, TurnPlan::Code::Handler,
                        origin == Origin::Store || !handler.interleaves};
    Turn& turn = host_.turns().open(*this, plan, message);
    turn.access = handler.access;
    if (state_.checks_turn(handler.access)) turn.checker = this;
    turn.is_from_sender = origin == Origin::Sender;
    if (context().options.asks_expire) turn.timed = {context().index_of(handler), loop().now()};
    if (completion)
        turn.completion = [this, origin, completion = std::move(completion)](const TurnOutcome& outcome) {
            note_handled(origin, outcome.failure.has_value(), outcome.refusal.has_value());
            completion(outcome);
        };
    else // small enough to need no allocation
        turn.completion = [this, origin](const TurnOutcome& outcome) {
            note_handled(origin, outcome.failure.has_value(), outcome.refusal.has_value());
        };
    if (saving_) saving_->begin_turn(turn);
    if (turn.transaction && turn.is_from_sender && !turn.has_asker()) turn.tell = message.keep();
    auto job = [&]() -> boost::asio::awaitable<void> {
        try {
            return handler.start(*actor(), payload_of(message.payload), turn);
        } catch (...) {
            turn.reject({Errc::malformed, {}, error_of_thrown(std::current_exception()).advice});
            return {};
        }
    }();
    start_turn(turn, std::move(job));
}

void Cell::run_task(const TurnPlan& plan, boost::asio::awaitable<void> task, TurnCompletion completion) {
    Turn& turn = host_.turns().open(*this, plan, {});
    turn.completion = std::move(completion);
    start_turn(turn, std::move(task));
}

/// Without a job, the turn's message could not be decoded.
void Cell::start_turn(Turn& turn, boost::asio::awaitable<void> job) {
    MUSTER_ENSURE(!turn.plan.is_exclusive || !exclusive_, "a key has one exclusive turn at a time");
    ++turns_;
    if (turn.plan.is_exclusive) exclusive_ = &turn;
    if (!job.valid() || host_.turns().run(turn, std::move(job))) return finish_turn(turn);
    if (!turn.plan.is_exclusive && may_change_state(turn)) has_interleaved_change_ = true;
}

void Cell::on_resumed_to_end(Turn& turn) {
    finish_turn(turn);
    drive();
}

void Cell::finish_turn(Turn& turn) {
    --turns_;
    host_.meter().end(turn.timing, watched_turns, turn);
    if (exclusive_ == &turn) exclusive_ = nullptr;
    if (turns_ == (exclusive_ ? 1 : 0)) has_interleaved_change_ = false;
    TurnOutcome outcome;
    if (turn.is_overdue) {
        outcome.failure = {Errc::timed_out, {}, "it did not complete within the turn_timeout"};
    } else if (turn.thrown) [[unlikely]] {
        outcome.failure = error_of_thrown(turn.thrown);
        if (turn.plan.logs_exception) turn.report(Trouble::TurnFailed, *outcome.failure);
    }
    if (outcome.failure && turn.access != detail::StateAccess::Reads &&
        (turn.plan.code == TurnPlan::Code::Handler || turn.plan.code == TurnPlan::Code::StopHook))
        saving().note_thrown_turn();
    if (turn.checker) [[unlikely]]
        keep_change(turn, {});
    if (turn.transaction)
        saving_->end_turn(turn, turn.access, outcome.failure.has_value(), turn.is_from_sender);
    if (turn.refusal()) outcome.refusal = *turn.refusal();
    if (turn.timed) host_.expiry().note_turn(turn.timed->handler, loop().now() - turn.timed->began_at);
    const TurnCompletion completion = std::move(turn.completion);
    host_.turns().close(turn);
    if (completion) completion(outcome);
}

TurnCompletion Cell::keep_if_refused(const detail::ActorHandler& handler, const Incoming& tell) {
    EntityLetter letter = tell.keep();
    letter.handler = context().index_of(handler);
    letter.queued_at = std::min(tell.queued_at, loop().now());
    const bool is_cause = !handler.is_coroutine && turns_ == 0 && !state_.is_refused();
    return
        [this, is_cause, letter = std::move(letter), before = state_.verdicts()](const TurnOutcome&) mutable {
            const std::optional<Error> why = state_.refusal_since(before);
            if (!why) return;
            restarts_ = 0; // the tell has a pause of its own, and those behind it must not each add another
            pending().keep_refused_tell(std::move(letter), *why, is_cause);
        };
}

/// `message` has the asker, whom a ReplyTo may have taken from `call`.
void Cell::keep_change(Call& call, const Incoming& message) {
    call.release_outputs();
    const result<void> kept = state_.keep_change(*this);
    if (kept || call.refusal()) return;
    Call again{context(), key(), message};
    (again.has_asker() ? again : call).report(Trouble::TurnFailed, kept.error());
}

void Cell::note_handled(Origin origin, bool has_thrown, bool has_refused) {
    if (has_thrown && !life_.is_discarded() && context().options.on_failure == OnFailure::Restart)
        request(LifeEvent::Restart);
    if (origin == Origin::Sender && !has_thrown && !life_.is_discarded()) restarts_ = 0;
    has_handled_ = has_handled_ || origin == Origin::Sender || origin == Origin::Timer;
    // A stored message that fails again and again must not keep its entity in memory.
    const bool is_use = origin == Origin::Store ? !has_thrown && !has_refused : origin != Origin::Background;
    was_used_ = was_used_ || is_use;
    if (saving_) saving_->note_turn(is_use);
    if (context().passivates_eagerly && saving_ && !(timers_ && timers_->keep_alive())) [[unlikely]]
        request(LifeEvent::Passivate);
    if (origin == Origin::Store) is_letter_next_ = life_.ending >= LifeCycle::Ending::Passivate;
}

// --- activation

bool Cell::activate_if_due() {
    if (pending_->command) {
        run_command();
        return true;
    }
    if (!wants_entity()) {
        saving_.reset();
        return false;
    }
    if (!saving_) saving_ = make_saving(*this, host_.saving_services());
    if (!saving().may_activate(pending_->backlog.has_ask())) return false;
    request(LifeEvent::Activate);
    run_task({"on_start", TurnPlan::Code::StartHook, true, false, false}, activate(),
             [this](const TurnOutcome& outcome) { on_activated(outcome); });
    return true;
}

bool Cell::wants_entity() {
    Backlog& backlog = pending_->backlog;
    while (context().options.asks_expire && has_letters() && backlog.first()->time) {
        const auto* const handler = context().find(backlog.first()->manifest);
        if (!handler || !admission().has_expired(Incoming::of(*backlog.first()), *handler, true)) break;
        backlog.take(*backlog.first());
    }
    const bool is_wanted = has_letters() || (pending_->inheritance && pending_->inheritance->starts_at_once);
    if (!is_wanted || life_.shard == LifeCycle::ShardState::Leaves) return false;
    // An asker learns the cause of a failure without waiting for the next attempt.
    if (backlog.has_ask() || loop().now() >= pending_->not_before) return true;
    drive_at(pending_->not_before);
    return false;
}

boost::asio::awaitable<void> Cell::activate() {
    const bool is_first = !pending_->inheritance;
    const Inheritance& inheritance = is_first ? pending_->inheritance.emplace() : *pending_->inheritance;
    const Activation activation{inheritance, is_first && host_.has_lost_states(shard()),
                                pending_->backlog.has_wake(),
                                pending_->backlog.has_only_wakes() && !inheritance.starts_at_once};
    for (const EntityLetter& letter : pending_->backlog.take_wakes())
        saving().wake(decode_wake(letter.payload), context().responder(letter.asker));
    auto loading = saving().load(activation);
    const std::optional<StartingState> start = co_await std::move(loading);
    if (!start || exclusive_->is_overdue) co_return;

    settle_tells(*this, *pending_, *start);
    construct_entity();
    saving().adopt(*this, *start, inheritance);
    for (const TimerRecord& timer : inheritance.timers) timers().set(timer);
    saving().begin_turn(*exclusive_);
    net::note_application_call();
    auto hook = context().type.on_start(*actor(), start->reason);
    if (hook.valid()) co_await std::move(hook);
    state_.keep_change(*this).value();
    auto rest = saving().after_start_hook();
    if (rest.valid()) co_await std::move(rest);
}

void Cell::on_activated(const TurnOutcome& outcome) {
    if (outcome.failure) return on_activation_failed(*outcome.failure);
    if (!actor()) return remove_entity(std::nullopt);
    if (life_.is_discarded())
        return on_activation_failed({Errc::closed, {}, "a save in on_start has failed"});
    request(LifeEvent::Activated);
    if (pending_->command) request(LifeEvent::Passivate);
    // It was started only to repeat its last save.
    if (pending_->inheritance && pending_->inheritance->is_passivated && !has_letters())
        request(LifeEvent::PassivateWhenDrained);
    pending_->inheritance.reset();
    pending_->reset_back_off();
    saving().note_turn(false);
    context().count_start();
    report_singleton_start(context(), nullptr);
}

void Cell::on_activation_failed(Error why) {
    context().report(Trouble::StartFailed, key(), "on_start", why);
    if (why != Errc::application) why = {why.code, {}, "the entity did not start: " + why.message()};
    const bool is_fenced = life_.ending == LifeCycle::Ending::Fence;
    const bool is_store_away = saving().is_unavailable() || (!actor() && why == Errc::timed_out);
    const bool may_retry = life_.shard != LifeCycle::ShardState::Closes && !is_fenced;
    const bool may_pass = may_retry && (is_store_away || life_.ending == LifeCycle::Ending::Reload);
    // StoreHealth decides whether a host without its database gives up its shards.
    if (!may_pass && !is_fenced && life_.shard == LifeCycle::ShardState::Stays)
        report_singleton_start(context(), &why);
    std::optional<Inheritance> next = std::move(pending_->inheritance);
    const bool keeps_timers = context().type.is_singleton && next && !next->timers.empty();
    if (next) next->starts_at_once = next->starts_at_once && (may_pass || next->has_state || keeps_timers);
    if (next && next->is_unsaved && is_fenced) report_fenced_state(context(), key());
    if (is_fenced || (next && !next->has_state && !next->starts_at_once)) next.reset();
    if (next && next->is_unsaved && life_.shard == LifeCycle::ShardState::Closes) context().note_unsaved(why);
    // A command would outrank a state that is only in memory.
    if (!may_pass && !is_fenced && !(next && next->has_state) && !pending_->command &&
        life_.shard == LifeCycle::ShardState::Stays)
        pending_->command = saving().after_failed_start(why);
    remove_entity(std::move(next));
    using enum PendingWork::TellsWait;
    const auto wait = may_pass ? UntilStoreReturns : ForAWhile;
    pending_->drop_after_failed_start(why, may_retry ? wait : NotAtAll);
    pending_->back_off(start_back_off);
}

// --- commands

void Cell::submit(std::unique_ptr<KeyCommand> command) {
    if (is_borrowed() || life_.shard != LifeCycle::ShardState::Stays) return command->finish(key_is_moving());
    if (pending().command)
        return command->finish(
            Error{Errc::limit_reached, {}, "an earlier command for this key is under way"});
    pending_->command = std::move(command);
    request(LifeEvent::Passivate);
}

void Cell::run_command() {
    if (life_.shard != LifeCycle::ShardState::Stays)
        return std::exchange(pending_->command, nullptr)->finish(key_is_moving());
    saving_.reset();
    request(LifeEvent::Reserve);
    run_task({.name = "command", .needs_claim = false, .logs_exception = false},
             pending_->command->run(*this, pending_->inheritance), [this](const TurnOutcome& outcome) {
                 const std::unique_ptr<KeyCommand> command = std::move(pending_->command);
                 remove_entity(std::move(pending_->inheritance));
                 command->finish(outcome.failure);
             });
}

// --- deactivation

/// Takes the next step towards the end of an entity. No turn runs.
void Cell::end_entity() {
    if (life_.is_discarded()) return discard_entity();
    if (life_.is_active()) {
        request(LifeEvent::CallStopHook);
        if (pending_) pending_->is_prolonged = false;
        return run_task({"on_stop", TurnPlan::Code::StopHook}, call_stop_hook(),
                        [this](const TurnOutcome&) { request(LifeEvent::StopHookEnded); });
    }
    request(LifeEvent::Deactivate);
    const bool stays = life_.shard != LifeCycle::ShardState::Closes;
    run_task({.name = "stop", .needs_claim = false, .logs_exception = false, .needs_lease = stays},
             deactivate(), [this](const TurnOutcome& outcome) { on_deactivated(outcome); });
}

/// After a failure the state stays unsaved, which the entity's stop or the end of the group reports.
void Cell::save_before_stop() {
    if (has_interleaved_change_ || (exclusive_ && may_change_state(*exclusive_))) return;
    if (!actor() || life_.is_in_transition() || life_.is_discarded() || !saving().has_unsaved_state()) return;
    run_task({.name = "stop",
              .is_exclusive = false,
              .needs_claim = false,
              .logs_exception = false,
              .needs_lease = false},
             write_state(), {});
}

boost::asio::awaitable<void> Cell::write_state() {
    // on_stop may have run, and its change has not been checked yet.
    if (const auto kept = state_.is_refused() ? result<void>{} : check_change(); !kept)
        context().report(Trouble::TurnFailed, key(), "on_stop", kept.error());
    std::string state = state_.encode(context());
    state_.accept_encoding(state);
    auto write = saving().save_at_stop(std::move(state));
    co_await std::move(write);
}

void Cell::discard_entity() {
    const bool is_fenced = life_.ending == LifeCycle::Ending::Fence;
    if ((is_fenced || claim() == Claim::Lost) && saving().has_unsaved_state())
        report_fenced_state(context(), key());
    if (is_fenced) {
        remove_entity(std::nullopt);
        return pending_->drop_all(fenced_entity_error());
    }
    Inheritance next{.is_lost = true, .starts_at_once = true};
    // No later write takes the version of a failed commit, which would make that commit look landed.
    if (context().type.is_durable && life_.shard == LifeCycle::ShardState::Leaves)
        next.version = saving().version();
    if (life_.ending == LifeCycle::Ending::Reload && timers_) next.timers = timers_->records();
    if (life_.ending == LifeCycle::Ending::Reload && state_.is_refused() && claim() != Claim::Lost) {
        next.is_lost = false;
        next.version = saving().version();
        next.known_row = saving().known_row();
        pass_state_to(next, state_.encode(context()));
    }
    remove_entity(std::move(next));
    if (restarts_ > 0 && life_.shard == LifeCycle::ShardState::Stays)
        pending_->not_before = loop().now() + start_back_off.after(restarts_ - 1U);
    if (restarts_ < restarts_counted_max) ++restarts_;
}

boost::asio::awaitable<void> Cell::call_stop_hook() {
    StopReason reason = life_.stop == LifeCycle::Stop::Move ? StopReason::Moved : StopReason::Shutdown;
    if (life_.stop == LifeCycle::Stop::Passivation) reason = StopReason::Idle;
    saving().begin_turn(*exclusive_);
    net::note_application_call();
    auto hook = context().type.on_stop(*actor(), reason);
    if (hook.valid()) co_await std::move(hook);
}

/// Takes the state for the next entity, if that gets it or the store needs it.
boost::asio::awaitable<void> Cell::deactivate() {
    if (saving().has_thrown() && !life_.is_erased())
        context().node.log(LogLevel::Warning, "sharding.key.unsaved",
                           {{"name", context().options.name},
                            {"key", std::string{key()}},
                            {"advice", "a turn has thrown since the last save, so the changes since then are "
                                       "not saved; return an error instead of throwing, or call save()"}});
    const bool saves = saving().saves_at_stop();
    if (life_.stop != LifeCycle::Stop::Move && !saves) co_return;
    ShapeRegistry& shapes = *context().shapes;
    // This release has written no state, so the store has all of it. The next host would store what it
    // inherits, and the row would get the shape of a release that has only read it.
    if (context().type.is_durable && shapes.needs_record()) co_return;
    if (const auto kept = state_.is_refused() ? result<void>{} : check_change(); !kept)
        context().report(Trouble::TurnFailed, key(), "on_stop", kept.error());
    std::string state = state_.encode(context());
    Inheritance& next = pending().inheritance.emplace();
    pass_state_to(next, std::move(state));
    if (next.is_unsaved) {
        auto write = saving().save_at_stop(next.state);
        co_await std::move(write);
        next.is_unsaved = false;
    }
    if (life_.stop != LifeCycle::Stop::Move || next.shape_tag != shapes.own_tag() || shapes.use_own_tag())
        co_return;
    auto recording = context().storage->call<void>([&shapes](EntityStore&, EntityStore::Done<void> done) {
        shapes.record_for_hand_over(std::move(done));
    });
    static_cast<void>(co_await std::move(recording));
    if (shapes.use_own_tag()) next.shape.clear();
}

void Cell::pass_state_to(Inheritance& next, std::string state) {
    next.has_state = true;
    next.is_durable = context().type.is_durable;
    next.is_stored = saving().has_committed_state();
    state_.accept_encoding(state);
    state_.note_hand_over(*this, next);
    next.is_unsaved = saving().saves_at_stop() && saving().is_unsaved(state);
    next.has_thrown = saving().has_thrown();
    next.state = std::move(state);
}

void Cell::on_deactivated(const TurnOutcome& outcome) {
    const std::optional<Error>& failure = outcome.failure;
    std::optional<Inheritance> next = std::exchange(pending().inheritance, std::nullopt);
    if (failure) context().report(next ? Trouble::SaveFailed : Trouble::KeyLost, key(), "stop", *failure);
    if (life_.ending == LifeCycle::Ending::Fence) return discard_entity();
    if (failure && !next)
        context().node.fail_leave({failure->code, "entities " + context().options.name,
                                   "a state was lost, because it cannot be encoded: " + failure->message()});
    const bool moves = life_.stop == LifeCycle::Stop::Move;
    if (life_.stop == LifeCycle::Stop::Passivation) context().node.count("sharding.entities.passivated");
    if (!moves && !(next && next->is_unsaved)) {
        saving().release_if_unused();
        return remove_entity(std::nullopt);
    }
    if (!next) next.emplace().is_lost = true;
    next->version = saving().version();
    next->known_row = saving().known_row();
    if (timers_ && moves) next->timers = timers_->records();
    next->starts_at_once = next->is_unsaved || !next->timers.empty();
    next->is_passivated = !moves;
    if (failure && next->is_unsaved && life_.shard == LifeCycle::ShardState::Closes)
        context().note_unsaved(*failure);
    remove_entity(std::move(next));
    if (failure && life_.shard == LifeCycle::ShardState::Stays) pending_->back_off(save_back_off);
}

void Cell::remove_entity(std::optional<Inheritance> next) {
    MUSTER_ENSURE(turns_ == 0, "an entity outlives its turns");
    // After a failed activation the store offers the messages again, with a pause.
    const bool wakes_next =
        !life_.is_activating() && !context().is_halted && saving().leaves_stored_messages();
    destroy_entity();
    request(LifeEvent::Deactivated);
    has_handled_ = false;
    PendingWork& work = pending();
    work.forget_entity();
    if (wakes_next && !work.backlog.has_wake())
        work.enqueue({std::string{wake_manifest}, encode_record(Wake{})});
    if (context().type.is_singleton) {
        (next ? *next : next.emplace()).starts_at_once = true;
        work.not_before = loop().now() + start_back_off.first;
    }
    work.inheritance = life_.shard == LifeCycle::ShardState::Closes ? std::nullopt : std::move(next);
}

void Cell::destroy_entity() noexcept {
    // An abandoned turn keeps the object.
    const std::weak_ptr<ActorBase> survivor = state_.replace(nullptr);
    if (const auto actor = survivor.lock()) detach(*actor);
    timers_.reset();
    saving_.reset();
}

} // namespace muster::sharding
