// SPDX-License-Identifier: Apache-2.0
/// The messages of a Cell: which one runs now, and which ones wait.
#include "cell.hpp"

#include "actor_host.hpp"
#include "persistence/row.hpp"
#include "sending/actor_sender.hpp"
#include "turns/call_chain.hpp"
#include "turns/entity_timers.hpp"

namespace muster::sharding {
namespace {

/// Further interleaving messages wait.
constexpr std::size_t turns_per_key_max = 16'384;
/// An entity that is to end waits this long for its turns before it lets more letters in. The time doubles.
constexpr std::chrono::milliseconds admission_pause_min{10};

bool lacks_replies(const Commits& commits, std::string_view chain) noexcept {
    return !commits.knows_replies() && !take_idempotency_key(chain).empty();
}

bool is_own_manifest(std::string_view manifest) noexcept {
    return manifest == room_manifest || manifest == wake_manifest;
}

} // namespace

Cell::Pending::Pending(Cell& cell)
    : backlog(cell.host_.memory(), cell.host_.meter().activity.letters),
      alarm([&cell] { cell.host_.drive(cell); }) {}

Cell::Cell(ActorHost& host) noexcept : host_(host) {}

Cell::~Cell() { destroy_entity(); }

Shard Cell::shard() const noexcept {
    return static_cast<Shard>(shard_of_key(key(), host_.context().options.count));
}

Cell::Pending& Cell::pending() {
    if (!pending_) pending_ = std::make_unique<Pending>(*this);
    return *pending_;
}

Commits* Cell::commits() const noexcept { return row_ ? row_->commits.get() : nullptr; }

void Cell::drive_at(Instant due) {
    Alarm& alarm = pending().alarm;
    if (!alarm.is_set() || due < alarm.due()) host_.loop().set(alarm, due);
}

// --- arrival

void Cell::receive(const Delivery& message) {
    const ActorContext& context = host_.context();
    const detail::ActorHandler* const handler = context.find(message.manifest());
    Incoming incoming{.manifest = handler ? handler->manifest : message.manifest(),
                      .payload = message.text(),
                      .trace_context = Slice{message.trace_context()}.text(),
                      .ask = message.is_question() ? &message : nullptr};
    if (!handler && !is_own_manifest(message.manifest())) [[unlikely]]
        return Call{context, key(), incoming}.reject(ActorContext::unknown(message.manifest()));
    if (handler && incoming.ask) {
        const auto parts = split_chain(incoming.payload);
        if (!parts) [[unlikely]]
            return Call{context, key(), incoming}.reject({Errc::malformed, {}, "it was not sent by Actors"});
        incoming.payload = parts->payload;
        incoming.chain = parts->chain;
        if (const auto timeout = take_timeout(incoming.chain)) {
            const Instant arrived_at = host_.queue().arrived_at();
            incoming.time = {(arrived_at == Instant{} ? host_.loop().now() : arrived_at) + *timeout,
                             *timeout};
        }
        if (refuses(incoming, *handler)) [[unlikely]]
            return;
    }
    if (handler && may_run_at_once(*handler, incoming)) [[likely]]
        return run(*handler, incoming, Turn::Kind::Handler);
    if (closes_cycle(incoming, handler)) return;
    // For a DurableActor the reply also says that the waker's sends no longer pile up.
    if (incoming.manifest == wake_manifest && pending().backlog.has_wake() &&
        (!context.type.is_durable || pending_->backlog.is_busy(0)))
        return Call{context, key(), incoming}.reply({});

    enqueue(incoming.keep());
    if (handler && message.from()) notify_if_busy(*message.from(), handler);
}

bool Cell::refuses(const Incoming& ask, const detail::ActorHandler& handler) {
    const ActorContext& context = host_.context();
    const auto refuse = [&](const char* why) {
        context.refuse(Call{context, key(), ask}.defer(), why);
        return true;
    };
    const bool waits = !may_run_at_once(handler, ask);
    if (waits ? host_.memory().is_full() : host_.memory().is_exhausted())
        return refuse("too many messages wait on its host");
    if (!waits) return has_expired(ask, handler, false);
    if (!context.options.asks_expire || !ask.time || !has_turned_ || !pending_ || handler.interleaves)
        return false;
    const AskExpiry& expiry = host_.expiry();
    const Duration work =
        expiry.work_of(pending_->backlog.counts()) + expiry.work_of(context.index_of(handler));
    return !pending_->pace.admits(ask.time, host_.loop().now(), pending_->backlog.size(), work) &&
           refuse("the messages ahead of it would outlast its timeout");
}

bool Cell::has_expired(const Incoming& ask, const detail::ActorHandler& handler, bool was_queued) {
    if (!ask.time) return false;
    const ActorContext& context = host_.context();
    const Instant now = host_.loop().now();
    if (!context.options.asks_expire) {
        if (now > ask.time.deadline) [[unlikely]]
            context.report(Trouble::AskExpired, key(), ask.manifest,
                           {Errc::timed_out,
                            {},
                            "its asker has given up; set ActorOptions::asks_expire to skip such asks"});
        return false;
    }
    AskExpiry& expiry = host_.expiry();
    QueuePace& pace = was_queued && has_turned_ ? pending_->pace : expiry.loop;
    if (pace.runs(ask.time, now, has_turned_ ? expiry.work_of(context.index_of(handler)) : Duration{}))
        return false;
    context.refuse(Call{context, key(), ask}.defer(), "it has waited too long to be answered in time");
    return true;
}

void Cell::pack_time(EntityLetter& letter) const {
    if (const AskTime time = std::exchange(letter.time, {}))
        append_timeout(letter.chain,
                       std::chrono::floor<std::chrono::milliseconds>(time.deadline - host_.loop().now()));
}

void Cell::take_relayed(EntityLetter letter) {
    if (!closes_cycle(Incoming::of(letter), host_.context().find(letter.manifest)))
        enqueue(std::move(letter));
}

bool Cell::may_run_at_once(const detail::ActorHandler& handler, const Incoming& message) const noexcept {
    if (const Commits* const durable = commits();
        durable && (!durable->lets_turn_start(handler.is_coroutine) || durable->paused_until() ||
                    lacks_replies(*durable, message.chain)))
        return false;
    if (phase_ != Phase::Running || fate_ != Fate::None || turns_ >= turns_per_key_max) return false;
    if (is_in_doubt()) return false;
    if (!exclusive_) return !has_letters();
    return handler.interleaves && !(pending_ && pending_->backlog.first_interleaving());
}

bool Cell::closes_cycle(const Incoming& message, const detail::ActorHandler* handler) {
    if (!exclusive_ || message.chain.empty()) return false;
    const bool lets_it_in =
        phase_ == Phase::Running || (phase_ == Phase::Stopping && stop_reason_ == StopReason::Moved);
    if (handler && handler->interleaves && lets_it_in) return false;
    const auto cycle = cycle_in(message.chain, exclusive_->id());
    if (!cycle) return false;
    host_.context().node.count("sharding.asks.refused.cycle");
    Call{host_.context(), key(), message}.fail({Errc::invalid_argument,
                                                {},
                                                "the ask would wait for its own call chain, " + *cycle +
                                                    "; send a tell, or let the message interleave"});
    return true;
}

void Cell::enqueue(EntityLetter letter) {
    // The holder of a borrowed key decides what interleaves.
    const detail::ActorHandler* const handler =
        is_borrowed() ? nullptr : host_.context().find(letter.manifest);
    letter.handler =
        handler && !handler->interleaves ? std::optional{host_.context().index_of(*handler)} : std::nullopt;
    if (!letter.time) letter.queued_at = host_.loop().now();
    std::string_view chain = letter.chain;
    if (const auto timeout = letter.time ? std::nullopt : take_timeout(chain)) {
        letter.time = {host_.loop().now() + *timeout, *timeout};
        letter.chain.resize(chain.size());
    }
    // A DurableActor has no interleaving messages. Its stored ones use their way past the other letters.
    const bool is_stored =
        host_.context().type.is_durable && !is_borrowed() &&
        (letter.source == EntityLetter::Source::Reminders || letter.manifest == wake_manifest);
    pending().backlog.push(std::move(letter), is_stored || (handler && handler->interleaves));
}

void Cell::on_due(EntityLetter letter, std::string_view manifest) {
    letter.queued_at = host_.loop().now();
    const detail::ActorHandler* const handler = host_.context().find(manifest);
    if (handler && !handler->interleaves) letter.handler = host_.context().index_of(*handler);
    if (place_ != Place::Closing) pending().backlog.push(std::move(letter), handler && handler->interleaves);
    host_.drive(*this);
}

void Cell::notify_if_busy(const UniqueAddress& sender, const detail::ActorHandler* handler) {
    Backlog& backlog = pending_->backlog;
    // An interleaving message may be what a turn of this key awaits, so only its own kind holds it back.
    const std::size_t others = handler->interleaves && !is_borrowed() ? backlog.exclusive().size() : 0;
    const std::size_t elsewhere = is_borrowed() && !handler->interleaves ? pending_->borrow->held : 0;
    if (!backlog.is_busy(elsewhere) || others * 2 > backlog.size() || !backlog.needs_notice(id_of(sender)))
        return;
    const ActorContext& context = host_.context();
    const BusyKey busy{std::string{key()}, handler->interleaves};
    // Local senders go on while the node's loop is held up, so their notice must not wait there.
    if (sender == context.node.snapshot().state->self) return context.sender->paused_keys().pause(busy);
    const std::string notice = encode_record(busy);
    context.node.tell(sender.address(), {.target_path = context.control_path,
                                         .manifest = busy_manifest,
                                         .payload = payload_of(notice),
                                         .priority = true});
}

// --- choosing the next turn

void Cell::advance() {
    for (ActorLoop::Slice slice{host_.loop()}; step();)
        if (slice.is_over()) return drive_at(host_.loop().now());
    if (pending_ && pending_->backlog.empty() && !pending_->inheritance && !is_lent() &&
        !pending_->alarm.is_set() && !pending_->order)
        pending_.reset();
}

bool Cell::step() {
    if (has_letters() && pending_->backlog.first()->manifest == room_manifest &&
        pending_->backlog.first()->source == EntityLetter::Source::Sender) {
        const EntityLetter room = pending_->backlog.take(*pending_->backlog.first());
        host_.context().responder(room.asker).reply({.manifest = reply_manifest});
        return true;
    }
    if (phase_ == Phase::Starting || phase_ == Phase::Sealing) return false;
    const bool ends = turns_ == 0 && phase_ != Phase::Absent && must_end();
    const bool must_commit = commits() && commits()->is_due();
    if (!ends && !must_commit && !has_letters() && (phase_ != Phase::Absent || !pending_)) return false;
    if (is_lent() && host_.context().is_halted) return false;
    if (!host_.loop().has_lease()) {
        drive_at(host_.loop().now()); // the alarm waits for the lease
        return false;
    }
    if (phase_ == Phase::Absent) return start_if_due();
    if (must_commit) {
        run_hook(Turn::Kind::Commit, "commit", commits()->commit());
        return true;
    }
    // Without the store it must still be able to move.
    if (is_in_doubt() && !is_doomed() && !(ends && row_->verification() == Row::Verification::Failed))
        return verify();
    if (ends) {
        end_entity();
        return true;
    }
    if (Commits* const durable = commits()) return step_durable(*durable);
    const EntityLetter* const next = next_letter();
    if (next) run(pending_->backlog.take(*next));
    return next != nullptr;
}

bool Cell::step_durable(Commits& commits) {
    if (exclusive_ || must_end()) return false;
    const auto may_await = [this](const EntityLetter& letter) {
        if (letter.source == EntityLetter::Source::Reminders) return row_->due_reminders->needs_commit();
        return letter.handler && host_.context().type.handlers[*letter.handler].is_coroutine;
    };
    // Sends go first if they are quick, or if the entity's own sends may be waiting for them.
    const auto paused_until = place_ == Place::Home ? commits.paused_until() : std::nullopt;
    const EntityLetter* next = pending_->backlog.first_interleaving();
    // A new pass waits for an older coroutine, which needs a moment without a commit.
    const EntityLetter* const oldest = pending_->backlog.first();
    const bool begins_pass =
        next && next->source == EntityLetter::Source::Reminders && !row_->due_reminders->has_next();
    if (!paused_until && (!next || may_await(begins_pass ? *oldest : *next))) next = oldest;
    if (!next) drive_at(*paused_until);
    if (!next || !commits.lets_turn_start(may_await(*next))) return false;
    if (lacks_replies(commits, next->chain))
        run_hook(Turn::Kind::Load, "load", commits.load_replies());
    else
        run(pending_->backlog.take(*next));
    return true;
}

bool Cell::is_row_in_doubt() const noexcept { return actor_ && row_->is_in_doubt(); }

bool Cell::is_stale() const noexcept { return row_->verification() == Row::Verification::Stale; }

bool Cell::verify() {
    if (row_->verification() == Row::Verification::Running) return false;
    run_hook(Turn::Kind::Verify, "load", row_->verify());
    return true;
}

const EntityLetter* Cell::next_letter() {
    if (is_doomed()) refuse_awaited_interleavers();
    if (fate_ >= Fate::Erased || turns_ >= turns_per_key_max) return nullptr;
    if (phase_ != Phase::Running && stop_reason_ != StopReason::Moved) return nullptr;
    const Backlog& backlog = pending_->backlog;
    if (!must_end()) return exclusive_ ? backlog.first_interleaving() : backlog.first();
    return next_before_end();
}

/// The entity needs a moment without turns, but its turns may await its letters. Only interleaving coroutines
/// can keep that moment away, so only those are held back, and not for ever.
const EntityLetter* Cell::next_before_end() {
    const Backlog& backlog = pending_->backlog;
    if (const EntityLetter* const letter = backlog.first_interleaving()) {
        const bool is_plain = letter->source == EntityLetter::Source::Sender &&
                              !host_.context().find(letter->manifest)->is_coroutine;
        if (is_plain || (exclusive_ && !pending_->is_prolonged) || is_admitted()) return letter;
    }
    // After passivate() the ordinary letters are for the next entity.
    if (exclusive_ || phase_ != Phase::Running || fate_ == Fate::Idle || backlog.exclusive().empty())
        return nullptr;
    pending_->is_prolonged = true;
    return &backlog.exclusive().front();
}

/// A doomed entity handles nothing, and ends only after its turns, which may be waiting for these askers.
void Cell::refuse_awaited_interleavers() {
    if (!pending_->backlog.first_interleaving()) return;
    const ActorContext& context = host_.context();
    pending_->backlog.remove_if([&](const EntityLetter& letter) {
        const detail::ActorHandler* const handler =
            letter.chain.empty() ? nullptr : context.find(letter.manifest);
        if (!handler || !handler->interleaves) return false;
        context.drop(key(), letter, {Errc::closed, {}, "the entity is being discarded after a failure"});
        return true;
    });
}

/// Without the kept replies they cannot run, and would hold up the letters behind them.
void Cell::refuse_idempotent_asks(const Error& why) {
    pending().backlog.remove_if([&](const EntityLetter& letter) {
        if (!lacks_replies(*commits(), letter.chain)) return false;
        host_.context().drop(key(), letter, why);
        return true;
    });
}

bool Cell::is_admitted() {
    Pending& state = *pending_;
    if (state.admitted == 0 && state.not_before == Instant{})
        back_off({admission_pause_min, 2 * host_.context().options.turn_timeout + std::chrono::seconds{2}});
    if (state.admitted == 0 && host_.loop().now() >= state.not_before) {
        state.admitted = state.backlog.size() - state.backlog.exclusive().size();
        state.not_before = {};
    }
    if (state.admitted == 0) {
        drive_at(state.not_before);
        return false;
    }
    --state.admitted;
    return true;
}

// --- running it

void Cell::run(EntityLetter letter) {
    const ActorContext& context = host_.context();
    if (letter.source == EntityLetter::Source::SaveInterval)
        return run_hook(Turn::Kind::Save, "save_interval", row_->save_if_changed());
    if (letter.source == EntityLetter::Source::Reminders) return run_reminder_step();
    auto kind = Turn::Kind::Handler;
    if (letter.source == EntityLetter::Source::Timer) {
        auto timer = timers_->take(letter);
        if (!timer) return;
        letter.manifest = std::move(timer->manifest);
        letter.payload = std::move(timer->payload);
        kind = timer->keeps_alive ? Turn::Kind::Timer : Turn::Kind::Background;
    }
    Incoming incoming = Incoming::of(letter);
    if (const detail::ActorHandler* const handler = context.find(letter.manifest)) {
        incoming.manifest = handler->manifest;
        if (has_expired(incoming, *handler, true)) return;
        if (context.options.asks_expire) pending_->pace.note_turn(host_.loop().now());
        return run(*handler, incoming, kind);
    }
    if (letter.manifest != wake_manifest || !row_)
        return Call{context, key(), incoming}.reject(ActorContext::unknown(letter.manifest));
    const auto wake = decode_record<Wake>(letter.payload);
    if (!row_->due_reminders) row_->due_reminders = std::make_unique<DueReminders>(*this);
    row_->due_reminders->wake(wake ? *wake : Wake{}, Call{context, key(), incoming}.defer());
}

void Cell::run_reminder_step() {
    DueReminders& reminders = *row_->due_reminders;
    run_turn(Turn::Kind::Reminder, reminders.has_next(), {.manifest = "reminder"},
             [&reminders](Turn& turn) { return reminders.step(turn); });
}

void Cell::run(const detail::ActorHandler& handler, Incoming& message, Turn::Kind kind) {
    Commits* const durable = commits();
    const std::string_view idempotency_key = take_idempotency_key(message.chain);
    if (durable && !idempotency_key.empty() && durable->repeats(message, idempotency_key)) return;
    const ActorContext& context = host_.context();
    const bool is_timed = context.options.asks_expire && (handler.is_coroutine || message.time);
    const Instant began_at = is_timed ? host_.loop().now() : Instant{};
    if (handler.is_coroutine)
        return run_turn(kind, !handler.interleaves, message, [&](Turn& turn) {
            turn.is_const = handler.is_const;
            if (is_timed) turn.timed = {context.index_of(handler), began_at};
            return handler.start(*actor_, payload_of(message.payload), turn);
        });
    Call call{host_.context(), key(), message};
    call.commits = durable;
    call.is_tell = kind == Turn::Kind::Handler;
    bool has_failed = false;
    const TurnTiming timing = host_.meter().begin(watch_, true);
    try {
        const Call::Scope scope{&call};
        handler.start(*actor_, payload_of(message.payload), call).valid();
    } catch (...) {
        has_failed = true;
        // A ReplyTo may have taken the ask of `call`.
        Call again{context, key(), message};
        (durable ? call : again).report(Trouble::TurnFailed, error_of_thrown(std::current_exception()));
    }
    if (durable) durable->end_turn(call, has_failed, handler.is_const);
    if (is_timed) host_.expiry().note_turn(context.index_of(handler), host_.loop().now() - began_at);
    host_.meter().end(timing, watch_, call);
    note_handled(kind, has_failed);
}

void Cell::run_hook(Turn::Kind kind, std::string_view name, boost::asio::awaitable<void> job) {
    // A save encodes the state before it suspends, so other turns need not wait for the store.
    run_turn(kind, kind != Turn::Kind::Save && kind != Turn::Kind::Commit && kind != Turn::Kind::Verify,
             {.manifest = name}, [&job](Turn&) { return std::move(job); });
}

template <class MakeJob>
void Cell::run_turn(Turn::Kind kind, bool is_exclusive, const Incoming& message, MakeJob make_job) {
    Turn& turn = host_.turns().open(*this, kind, message);
    turn.commits = is_exclusive && kind != Turn::Kind::Load && kind != Turn::Kind::Seal ? commits() : nullptr;
    turn.is_tell = kind == Turn::Kind::Handler;
    turn.is_const = false;
    auto job = [&]() -> boost::asio::awaitable<void> {
        try {
            return make_job(turn);
        } catch (...) {
            turn.reject({Errc::malformed, {}, error_of_thrown(std::current_exception()).advice});
            return {};
        }
    }();
    if (!job.valid()) [[unlikely]] {
        if (turn.commits) turn.commits->end_turn(turn, true, true);
        return host_.turns().close(turn);
    }
    ++turns_;
    if (is_exclusive) exclusive_ = &turn;
    if (host_.turns().run(turn, std::move(job), is_exclusive)) finish(turn);
}

void Cell::on_resumed_to_end(Turn& turn) {
    finish(turn);
    host_.drive(*this);
}

void Cell::finish(Turn& turn) {
    --turns_;
    host_.meter().end(turn.timing, watch_, turn);
    if (exclusive_ == &turn) exclusive_ = nullptr;
    const Turn::Kind kind = turn.kind;
    std::optional<Error> failure;
    if (turn.is_overdue) {
        failure = {Errc::timed_out, {}, "it did not complete within the turn_timeout"};
    } else if (turn.thrown) [[unlikely]] {
        failure = error_of_thrown(turn.thrown);
        if (kind != Turn::Kind::Start && kind != Turn::Kind::Seal && kind != Turn::Kind::Commit)
            turn.report(Trouble::TurnFailed, *failure);
    }
    if (turn.commits && !turn.commits->end_turn(turn, failure.has_value(), turn.is_const) &&
        kind == Turn::Kind::Reminder)
        row_->due_reminders->note_undone();
    if (turn.timed) host_.expiry().note_turn(turn.timed->handler, host_.loop().now() - turn.timed->began_at);
    host_.turns().close(turn);
    if (kind == Turn::Kind::Save) row_->note_save_ended();
    if (kind == Turn::Kind::Verify) {
        if (failure) row_->note_unverified();
        host_.turns().on_verified(*this);
    }
    if (kind == Turn::Kind::Start)
        on_started(failure);
    else if (kind == Turn::Kind::Stop)
        phase_ = Phase::Stopped;
    else if (kind == Turn::Kind::Seal)
        on_sealed(failure);
    else if (kind == Turn::Kind::Commit)
        commits()->on_commit_ended(failure);
    else if (kind == Turn::Kind::Load && failure)
        refuse_idempotent_asks(*failure);
    else if (kind != Turn::Kind::Verify && kind != Turn::Kind::Load)
        note_handled(kind, failure.has_value());
}

void Cell::note_handled(Turn::Kind kind, bool has_failed) {
    bool is_use = kind == Turn::Kind::Handler || kind == Turn::Kind::Timer;
    has_turned_ = has_turned_ || is_use;
    if (kind == Turn::Kind::Handler && !has_failed && !is_doomed()) restarts_ = 0;
    if (kind == Turn::Kind::Reminder) [[unlikely]] {
        is_use = row_->due_reminders->has_succeeded();
        if (has_failed && row_->due_reminders->is_in_handler()) note_failure();
        if (!row_->due_reminders->on_step_ended()) row_->due_reminders.reset();
    } else if (has_failed && kind != Turn::Kind::Save) {
        note_failure();
    }
    if (is_use) was_used_ = true;
    if (is_use && row_) row_->seat.note_use();
    if (row_) row_->note_turn();
}

void Cell::note_failure() noexcept {
    if (!is_doomed() && host_.context().options.on_failure == OnFailure::Restart) doom(Fate::Restart);
}

void Cell::drop_letters(const Error& why) {
    if (!pending_) return;
    for (const EntityLetter& letter : pending_->backlog.take_all()) host_.context().drop(key(), letter, why);
}

} // namespace muster::sharding
