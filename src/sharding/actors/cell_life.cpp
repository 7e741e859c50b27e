// SPDX-License-Identifier: Apache-2.0
/// The life of a Cell's entity: its start, its stop, and what it leaves to the next one.
#include "actor_host.hpp"
#include "cell.hpp"
#include "encoded.hpp"
#include "persistence/row.hpp"
#include "turns/entity_timers.hpp"

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds save_pause{1000};

thread_local Cell* constructing_cell = nullptr;

Error fenced_error() {
    return {Errc::fenced, {}, "a later owner has claimed this key in the store, so the entity has stopped"};
}

} // namespace

Cell* Cell::take_constructing() noexcept { return std::exchange(constructing_cell, nullptr); }

EntityTimers& Cell::timers() {
    if (!timers_) timers_ = std::make_unique<EntityTimers>(*this, host_.loop());
    return *timers_;
}

bool Cell::cancel_timer(std::string_view name) noexcept { return timers_ && timers_->cancel(name); }

Row& Cell::row() const {
    if (!row_)
        throw ErrorException{{Errc::invalid_argument, "entities " + host_.context().options.name,
                              "set ActorOptions::store to use save(), erase() and reminders"}};
    return *row_;
}

std::string Cell::encode_state() const {
    const auto state_of = host_.context().type.state_of;
    std::string state = state_of ? Encoded{state_of(*actor_)}.text() : std::string{};
    if (original_ && original_->digest == Row::digest_of(state)) return original_->bytes;
    return state;
}

void Cell::adopt_state(std::string_view bytes, bool is_inherited) {
    const detail::ActorType& type = host_.context().type;
    const auto decoded = type.decode_state ? type.decode_state(*actor_, payload_of(bytes)) : result<void>{};
    // A key that has not started since it left a host of 0.4.0 lacks `is_stateless`, however often it moves.
    if (!decoded && !(bytes.empty() && is_inherited)) {
        const auto converted = type.convert_state ? type.convert_state(*actor_, payload_of(bytes)) : decoded;
        if (converted) return;
        throw ErrorException{{Errc::malformed,
                              {},
                              "its state cannot be decoded: " + converted.error().message() +
                                  "; convert it in on_unreadable_state, or use `muster entity erase`"}};
    }
    const Encoded own{type.state_of ? type.state_of(*actor_) : detail::Encodable{}};
    if (!own.error() && own.view().size() < bytes.size())
        original_ = std::make_unique<Original>(Original{std::string{bytes}, Row::digest_of(own.view())});
}

void Cell::doom(Fate fate) noexcept {
    // Or an on_start that passivates would never let the waiting message in.
    fate_ = std::max(fate_, fate == Fate::Idle && phase_ == Phase::Starting ? Fate::Drained : fate);
}

bool Cell::is_idle() const noexcept {
    if (phase_ == Phase::Absent)
        return pending_ && !is_borrowed() && !has_letters() && pending_->inheritance &&
               !pending_->inheritance->starts_at_once;
    return is_at_rest() && turns_ == 0 && !(timers_ && timers_->keep_alive());
}

void Cell::move_to(Place place) {
    place_ = place;
    if (place != Place::Closing || !pending_) return;
    pending_->not_before = {};
    if (phase_ != Phase::Absent || !pending_->inheritance) return;
    pending_->inheritance->starts_at_once = pending_->inheritance->is_unsaved;
    if (!has_letters() && !pending_->inheritance->is_unsaved) pending_->inheritance.reset();
}

void Cell::back_off(BackOff pauses) {
    Pending& state = pending();
    state.not_before = host_.loop().now() + pauses.after(state.attempts++);
}

// --- records

KeyRecord Cell::take_record() {
    if (!pending_) return {};
    KeyRecord record{std::exchange(pending_->inheritance, std::nullopt),
                     std::exchange(pending_->borrow, std::nullopt), pending_->backlog.take_all()};
    for (EntityLetter& letter : record.letters) pack_time(letter);
    return record;
}

std::optional<std::string> Cell::save() {
    const KeyRecord record = take_record();
    if (!record.inheritance && !record.borrow && record.letters.empty()) return std::nullopt;
    const bool is_eager = record.borrow || !record.letters.empty() ||
                          (record.inheritance && record.inheritance->starts_at_once);
    return static_cast<char>(is_eager) + encode_record(record);
}

void Cell::restore(KeyRecord record) {
    Pending& state = pending();
    state.inheritance = std::move(record.inheritance);
    state.borrow = std::move(record.borrow);
    // A full loop may hold back the Return that these letters wait for. Busy bounds them.
    state.backlog.charge_to(state.borrow ? nullptr : &host_.memory());
    state.is_relaying = false;
    was_used_ = true; // a lent key was in use on its holder
    state.not_before = {};
    state.attempts = 0;
    for (EntityLetter& letter : record.letters) enqueue(std::move(letter));
}

// --- start

bool Cell::wants_start() {
    const ActorContext& context = host_.context();
    Backlog& backlog = pending_->backlog;
    while (context.options.asks_expire && has_letters() && backlog.first()->time) {
        const auto* const handler = context.find(backlog.first()->manifest);
        if (!handler || !has_expired(Incoming::of(*backlog.first()), *handler, true)) break;
        backlog.take(*backlog.first());
    }
    const bool is_wanted = has_letters() || (pending_->inheritance && pending_->inheritance->starts_at_once);
    if (!is_wanted || place_ == Place::Leaving) return false;
    // An asker learns the cause of a failure without waiting for the next attempt.
    if (backlog.has_ask() || host_.loop().now() >= pending_->not_before) return true;
    drive_at(pending_->not_before);
    return false;
}

bool Cell::start_if_due() {
    if (pending_->order) return obey();
    if (!wants_start()) {
        row_.reset();
        return false;
    }
    if (host_.context().storage && !row_) row_ = std::make_unique<Row>(*this);
    if (row_ && !row_->seat.may_load(pending_->backlog.has_ask())) return false;
    phase_ = Phase::Starting;
    run_hook(Turn::Kind::Start, "on_start", starting());
    return true;
}

boost::asio::awaitable<void> Cell::starting() {
    const ActorContext& context = host_.context();
    if (!pending_->inheritance)
        pending_->inheritance.emplace().is_lost = !context.storage && host_.has_lost_states(shard());
    const Inheritance& heir = *pending_->inheritance;
    const StartReason without_state = heir.is_lost ? StartReason::Lost : StartReason::New;
    const StartReason inherited = heir.is_passivated ? StartReason::Loaded : StartReason::Moved;
    StartReason reason = heir.has_state ? inherited : without_state;
    bool is_inherited = heir.has_state;
    std::string_view state = heir.state;
    StoredState stored;
    if (context.storage) {
        auto load = row_->load(host_.next_fence(shard()), heir.version);
        stored = co_await std::move(load);
        if (exclusive_->is_overdue) co_return;
        // A write that the previous entity did not make is newer than what it has handed over.
        if (!heir.has_state || stored.version > heir.version) {
            is_inherited = false;
            reason = stored.state ? StartReason::Loaded : without_state;
            state = stored.state ? std::string_view{*stored.state} : std::string_view{};
        }
    }
    if (row_ && reason == without_state && !heir.starts_at_once && pending_->backlog.has_only_wakes()) {
        auto attempt = answer_wakes_without_entity();
        const bool is_answered = co_await std::move(attempt);
        if (is_answered || exclusive_->is_overdue) co_return;
    }
    if (row_) row_->note_loaded();
    constructing_cell = this;
    const auto forget = [](Cell* /*cell*/) { constructing_cell = nullptr; };
    if (const std::unique_ptr<Cell, decltype(forget)> guard{this, forget}) actor_ = context.type.create();
    // An Actor that this type has replaced may hand over more than it has saved.
    const bool may_differ = context.type.is_durable && is_inherited;
    std::string committed = !may_differ ? "" : (stored.state ? *stored.state : encode_state());
    const bool has_state = reason == StartReason::Moved || reason == StartReason::Loaded;
    if (has_state && !(is_inherited && heir.is_stateless)) adopt_state(state, is_inherited);
    if (row_ && !(is_inherited && heir.is_unsaved)) row_->note_unchanged();
    if (context.type.is_durable) {
        row_->commits = std::make_unique<Commits>(*this, may_differ ? std::move(committed) : encode_state());
        exclusive_->commits = commits();
    }
    for (const TimerRecord& timer : heir.timers) timers().set(timer);
    auto hook = context.type.on_start(*actor_, reason);
    if (hook.valid()) co_await std::move(hook);
    if (!commits()) co_return;
    auto rest = std::exchange(commits()->after_start, {});
    for (auto& step : rest) co_await std::move(step.second);
}

/// An outdated Wake, or one for a kept reply, must not run on_start, which could bring an erased entity back.
boost::asio::awaitable<bool> Cell::answer_wakes_without_entity() {
    std::size_t wakes = pending_->backlog.size(); // a later one needs a later read
    auto removal = row_->remove_expired_replies();
    const bool is_all = co_await std::move(removal);
    if (!is_all) co_return false;
    pending_->backlog.remove_if([&](const EntityLetter& letter) {
        if (wakes == 0 || letter.manifest != wake_manifest) return false;
        --wakes;
        host_.context().responder(letter.asker).reply({.manifest = reply_manifest});
        return true;
    });
    co_return true;
}

void Cell::on_started(const std::optional<Error>& failure) {
    const ActorContext& context = host_.context();
    if (!failure && !actor_) return retire(std::nullopt);
    if (!failure && !is_doomed()) {
        phase_ = Phase::Running;
        if (pending_->order) doom(Fate::Idle);
        // It was started only to repeat its last save.
        if (pending_->inheritance && pending_->inheritance->is_passivated && !has_letters())
            doom(Fate::Drained);
        pending_->inheritance.reset();
        pending_->not_before = {};
        pending_->attempts = 0;
        if (row_) row_->note_turn();
        return context.count_start();
    }
    Error why = failure.value_or(Error{Errc::closed, {}, "a save in on_start has failed"});
    context.report(Trouble::StartFailed, key(), "on_start", why);
    if (why != Errc::application) why = {why.code, {}, "the entity did not start: " + why.message()};
    // The store may come back, so tells wait for that. Anything else would fail again.
    const bool is_passing = place_ != Place::Closing && fate_ != Fate::Fenced && row_ &&
                            (row_->is_unavailable() || fate_ == Fate::Reload);
    std::optional<Inheritance> heir = std::move(pending_->inheritance);
    if (heir) heir->starts_at_once = heir->starts_at_once && (is_passing || heir->has_state);
    if (fate_ == Fate::Fenced && heir && heir->is_unsaved) note_fenced_state();
    if (fate_ == Fate::Fenced || (heir && !heir->has_state && !heir->starts_at_once)) heir.reset();
    retire(std::move(heir), why);
    pending_->backlog.remove_if([&](const EntityLetter& letter) {
        if (letter.manifest == room_manifest || (is_passing && letter.asker.empty())) return false;
        context.drop(key(), letter, why);
        return true;
    });
    back_off(start_back_off);
}

// --- stop

bool Cell::must_end() const noexcept {
    if (phase_ != Phase::Running || fate_ >= Fate::Idle || place_ == Place::Leaving) return true;
    return (fate_ == Fate::Drained || place_ == Place::Closing) && !has_letters();
}

void Cell::note_fenced_state() const {
    host_.context().report(Trouble::KeyLost, key(), "save_interval", fenced_error());
    host_.context().note_unsaved(fenced_error());
}

/// No turn runs.
void Cell::end_entity() {
    if (row_ && (fate_ == Fate::Fenced || is_stale()) && row_->has_unsaved()) note_fenced_state();
    if (fate_ == Fate::Fenced) {
        retire(std::nullopt);
        drop_letters(fenced_error());
    } else if (is_doomed()) {
        Inheritance next{.is_lost = true, .starts_at_once = true};
        if (fate_ == Fate::Reload && timers_) next.timers = timers_->records();
        retire(std::move(next));
        if (restarts_ > 0 && place_ == Place::Home)
            pending_->not_before = host_.loop().now() + start_back_off.after(restarts_ - 1U);
        if (restarts_ < 15) ++restarts_;
    } else if (phase_ == Phase::Running) {
        phase_ = Phase::Stopping;
        stop_reason_ = place_ == Place::Leaving ? StopReason::Moved : StopReason::Shutdown;
        if (fate_ >= Fate::Idle || place_ == Place::Home) stop_reason_ = StopReason::Idle;
        if (pending_) pending_->is_prolonged = false;
        run_hook(Turn::Kind::Stop, "on_stop", stopping());
    } else {
        phase_ = Phase::Sealing;
        run_hook(Turn::Kind::Seal, "stop", sealing());
    }
}

boost::asio::awaitable<void> Cell::stopping() {
    auto hook = host_.context().type.on_stop(*actor_, stop_reason_);
    if (hook.valid()) co_await std::move(hook);
}

boost::asio::awaitable<void> Cell::sealing() {
    // An interleaving turn, or on_stop itself, has passivated it.
    if (fate_ >= Fate::Idle) stop_reason_ = StopReason::Idle;
    const bool saves = row_ && row_->saves_by_itself();
    if (stop_reason_ != StopReason::Moved && !saves) co_return;
    std::string state = encode_state();
    Inheritance& next = pending().inheritance.emplace();
    next.has_state = true;
    next.is_stateless = !host_.context().type.state_of && !original_;
    next.is_unsaved = saves && row_->differs(state);
    next.state = std::move(state);
    if (!next.is_unsaved) co_return;
    auto write = row_->write_when_room(next.state);
    co_await std::move(write);
    next.is_unsaved = false;
}

void Cell::on_sealed(const std::optional<Error>& failure) {
    if (!actor_) return end_order(failure);
    const ActorContext& context = host_.context();
    std::optional<Inheritance> next = std::exchange(pending().inheritance, std::nullopt);
    if (failure) context.report(next ? Trouble::SaveFailed : Trouble::KeyLost, key(), "stop", *failure);
    if (fate_ == Fate::Fenced) return end_entity();
    if (failure && !next)
        context.node.fail_leave({failure->code, "entities " + context.options.name,
                                 "a state was lost, because it cannot be encoded: " + failure->message()});
    if (stop_reason_ != StopReason::Moved && !(next && next->is_unsaved)) return retire(std::nullopt);
    if (!next) next.emplace().is_lost = true;
    if (row_) next->version = row_->version();
    if (timers_ && stop_reason_ == StopReason::Moved) next->timers = timers_->records();
    next->starts_at_once = next->is_unsaved || !next->timers.empty();
    next->is_passivated = stop_reason_ != StopReason::Moved;
    retire(std::move(next), failure);
    if (failure && place_ == Place::Home) back_off({save_pause, save_pause});
}

void Cell::retire(std::optional<Inheritance> next, const std::optional<Error>& failure) {
    const ActorContext& context = host_.context();
    if (failure && place_ == Place::Closing && next && next->is_unsaved) context.note_unsaved(*failure);
    if (phase_ == Phase::Sealing && stop_reason_ == StopReason::Idle)
        context.node.count("sharding.entities.passivated");
    if (phase_ == Phase::Sealing && place_ == Place::Home && row_ && !next && !has_letters())
        row_->release_if_unused();
    destroy_entity();
    phase_ = Phase::Absent;
    has_turned_ = false;
    fate_ = Fate::None;
    Pending& state = pending();
    state.backlog.remove_if(
        [](const EntityLetter& letter) { return letter.source != EntityLetter::Source::Sender; });
    state.admitted = 0;
    state.is_prolonged = false;
    state.not_before = {};
    if (context.type.is_singleton) {
        (next ? *next : next.emplace()).starts_at_once = true;
        state.not_before = host_.loop().now() + start_back_off.first;
    }
    state.inheritance = place_ == Place::Closing ? std::nullopt : std::move(next);
}

void Cell::destroy_entity() noexcept {
    // An abandoned turn keeps the object.
    const std::weak_ptr<ActorBase> survivor = std::exchange(actor_, nullptr);
    if (const auto actor = survivor.lock()) actor->cell_ = nullptr;
    timers_.reset();
    row_.reset();
    original_.reset();
}

} // namespace muster::sharding
