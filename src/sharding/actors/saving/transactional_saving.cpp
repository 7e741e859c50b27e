// SPDX-License-Identifier: Apache-2.0
#include "transactional_saving.hpp"

#include "entity_state.hpp"
#include "entity_store/call.hpp"
#include "entity_store/row_names.hpp"
#include "sharding/actors/common/encoded.hpp"
#include "sharding/actors/sending/actor_sender.hpp"
#include "sharding/actors/turns/call_chain.hpp"
#include <boost/core/demangle.hpp>
#include <muster/ensure.hpp>

namespace muster::sharding {
namespace {

/// From either on, the next turn waits until the open batch is being written. A database takes 1024 calls in
/// one transaction, and more turns in one commit would gain little.
constexpr std::size_t open_items_max = 1024;
constexpr std::size_t open_bytes_max = std::size_t{1} << 20;
// The limits of guide/durable-details.md.
constexpr std::size_t turn_rows_max = 4096;
constexpr std::size_t turn_bytes_max = std::size_t{16} << 20;
constexpr std::size_t send_bytes_max = std::size_t{1} << 20;
/// Only after a fault is a send still stored then, and the poller wakes its recipient.
constexpr std::chrono::seconds send_polled_after{3};
/// Replies expire together, so that their entity is woken seldom.
constexpr std::chrono::milliseconds reply_expiry_step{60'000};

void check_recipient(const ActorContext& context, const detail::ActorLink& to, std::string_view key,
                     std::size_t bytes) {
    const auto refuse = [&to](Errc code, const char* advice) {
        return ErrorException{{code, "send to " + boost::core::demangle(to.tag->name()), advice}};
    };
    if (!to.sender)
        throw refuse(Errc::not_found, "start that type on this node too, as a host or as a proxy");
    if (const auto theirs = to.sender->group().database(), own = context.group->database();
        theirs != own && theirs != 0 && own != 0)
        throw refuse(Errc::mismatch, "give both types the same database");
    if (key.size() > ShardGroup::key_bytes_max)
        throw refuse(Errc::too_large, "use a key of at most 1024 bytes");
    if (to.sender->is_singleton() && !key.empty())
        throw refuse(Errc::invalid_argument, "it is a singleton, so use an empty key");
    if (bytes > send_bytes_max) throw refuse(Errc::too_large, "send at most 1 MiB");
}

} // namespace

TransactionalSaving::~TransactionalSaving() {
    if (!writing_ && !open_ && !turn_) return;
    const Error why{Errc::closed, {}, "the entity has stopped before its commit was confirmed"};
    release(std::move(writing_), &why);
    release(std::move(open_), &why);
    release(std::move(turn_), &why);
}

// --- activation

void TransactionalSaving::adopt(EntityPort& entity, const StartingState& start,
                                const Inheritance& inheritance) {
    // An Actor that this type has replaced may hand over more than it has saved. Then on_start commits that.
    const bool is_inherited = start.source == StartingState::Source::Inheritance;
    if (is_inherited) state_ = start.stored ? *start.stored : encode_state();
    adopt_starting_state(entity, start, inheritance);
    if (!is_inherited) state_ = encode_state();
    has_stored_state_ = start.stored.has_value();
    if (version() == 0) replies_ = std::make_unique<KeptReplies>();
}

boost::asio::awaitable<void> TransactionalSaving::after_start_hook() {
    if (!turn_ || turn_->start_reminders.empty()) return {};
    return set_start_reminders();
}

boost::asio::awaitable<void> TransactionalSaving::set_start_reminders() {
    std::vector<ReminderMessage> reminders;
    for (auto& [name, reminder] : turn_->start_reminders) reminders.push_back(std::move(reminder));
    turn_->start_reminders.clear();
    auto reconciling = reconcile_start_reminders(std::move(reminders));
    const std::vector<ReminderMessage> to_write = co_await std::move(reconciling);
    for (const ReminderMessage& reminder : to_write)
        turn_->own_rows.insert_or_assign(reminder.name, row_of(reminder));
}

// --- which turn runs next

bool TransactionalSaving::lets_turn_start(bool may_await) const noexcept {
    const Batch* const newest = newest_batch();
    if (!newest || may_await || next_turn_) return !newest;
    return std::max(newest->outputs.size() + newest->tells, newest->rows()) < open_items_max &&
           newest->bytes < open_bytes_max;
}

bool TransactionalSaving::lets_run_at_once(const detail::ActorHandler& handler,
                                           std::string_view chain) const {
    return lets_turn_start(handler.is_coroutine) && !has_stored_rows() && !paused_until() &&
           !lacks_replies(chain);
}

Saving::Step TransactionalSaving::admit(const detail::ActorHandler* handler, std::string_view chain) {
    // It ends when its commits have, so it begins no further one.
    if (entity().life().must_end(true)) return Step::Waits;
    if (const auto until =
            entity().life().shard == LifeCycle::ShardState::Stays ? paused_until() : std::nullopt) {
        entity().drive_at(*until);
        return Step::Waits;
    }
    if (!lets_turn_start(handler && handler->is_coroutine)) return Step::Waits;
    if (!lacks_replies(chain)) {
        note_message_taken();
        return Step::None;
    }
    entity().run_task({.name = "load"}, load_replies(), [this](const TurnOutcome& outcome) {
        // Without the kept replies these cannot run, and would hold up the messages behind them.
        if (outcome.failure) services().refuse_idempotent_asks(entity(), *outcome.failure);
    });
    return Step::Started;
}

void TransactionalSaving::pause(Duration time) noexcept {
    if (time > Duration{}) paused_until_ = std::max(paused_until_, entity().loop().now() + time);
}

std::optional<Instant> TransactionalSaving::paused_until() const noexcept {
    if (paused_until_ == Instant{} || paused_until_ <= entity().loop().now()) return std::nullopt;
    return paused_until_;
}

// --- what a turn asks for

Batch& TransactionalSaving::running_turn() {
    const Call* const call = Call::current();
    if (!call || call->transaction != this)
        throw ErrorException{{Errc::invalid_argument, "entities " + entity().context().options.name,
                              "only on() or a hook can do this"}};
    if (!turn_) turn_ = std::make_unique<Batch>();
    return *turn_;
}

void TransactionalSaving::set_outcome(result<std::string> outcome) {
    if (!outcome_) outcome_ = std::move(outcome);
}

void TransactionalSaving::charge(std::size_t bytes) {
    Batch& turn = running_turn();
    if (turn.rows() + turn.start_reminders.size() >= turn_rows_max || turn.bytes + bytes > turn_bytes_max)
        throw ErrorException{
            {Errc::too_large, {}, "a turn has at most 4096 sends and reminders, of 16 MiB together"}};
    turn.bytes += bytes;
}

boost::asio::awaitable<void> TransactionalSaving::save(EntityPort& /*entity*/) {
    throw ErrorException{{Errc::not_supported, {}, "a DurableActor saves with each turn"}};
}

boost::asio::awaitable<void> TransactionalSaving::erase(EntityPort& entity) {
    if (entity.life().is_activating())
        throw ErrorException{{Errc::invalid_argument, {}, "on_start cannot erase; reset the state"}};
    running_turn().erases = true;
    return {};
}

boost::asio::awaitable<void> TransactionalSaving::set_reminder(EntityPort& entity, ReminderMessage reminder) {
    Batch& turn = running_turn();
    const std::string name = reminder.name;
    const bool is_first_change = !turn.own_rows.contains(name);
    charge(reminder.payload.size());
    turn.own_rows.erase(name);
    turn.start_reminders.erase(name);
    if (entity.life().is_activating() && is_first_change)
        turn.start_reminders.emplace(name, std::move(reminder));
    else
        turn.own_rows.emplace(name, row_of(reminder));
    return {};
}

boost::asio::awaitable<void> TransactionalSaving::cancel_reminder(EntityPort& /*entity*/, std::string name) {
    Batch& turn = running_turn();
    turn.start_reminders.erase(name);
    turn.own_rows.insert_or_assign(name, removal_of(name));
    return {};
}

void TransactionalSaving::send(const detail::ActorLink& to, std::string_view key,
                               const detail::ActorMessage& message) {
    Batch& turn = running_turn();
    SentMessage send{{.manifest = std::string{message.manifest},
                      .payload = Encoded{message.body}.text(),
                      .next_attempt_at = entity().wall_now()}};
    check_recipient(entity().context(), to, key, send.payload.size());
    charge(send.payload.size());
    turn.sends.push_back({{to.sender, std::string{key}}, row_of(send).message.value()});
}

// --- idempotency keys

bool TransactionalSaving::lacks_replies(std::string_view chain) const noexcept {
    return !replies_ && !take_idempotency_key(chain).empty();
}

boost::asio::awaitable<void> TransactionalSaving::load_replies() {
    auto read = row().read_rows(entity().wall_now() + 2 * KeptReplies::kept_for);
    auto rows = co_await std::move(read);
    std::multimap<WallTime, KeptReply> by_age;
    for (StoredReminder& stored : rows) {
        StoredRow row = parse_row(std::move(stored));
        if (auto* const reply = std::get_if<KeptReply>(&row)) by_age.emplace(reply->kept_at, *reply);
    }
    replies_ = std::make_unique<KeptReplies>();
    for (auto& [time, reply] : by_age) replies_->add(std::move(reply));
}

bool TransactionalSaving::answers_repetition(const Incoming& ask, std::string_view idempotency_key) {
    MUSTER_ENSURE(replies_ != nullptr, "an ask with an idempotency key waits for the kept replies");
    std::string name = reply_name(idempotency_key);
    const KeptReply* const kept = replies_->find(name);
    if (!kept) {
        reply_name_ = std::move(name);
        return false;
    }
    const ActorContext& context = entity().context();
    context.node.count("sharding.asks.repeated");
    Call call{context, entity().key(), ask};
    if (kept->manifest == ask.manifest)
        reply(call, kept->bytes);
    else
        reply(call,
              Error{Errc::invalid_argument, {}, "its idempotency key was used for another kind of message"});
    return true;
}

void TransactionalSaving::keep_reply(std::string name, std::string_view manifest, std::string bytes) {
    const WallTime now = entity().wall_now();
    WallTime expiry = now + KeptReplies::kept_for + reply_expiry_step;
    expiry.ms -= expiry.ms % reply_expiry_step.count();
    KeptReply reply{std::move(name), std::string{manifest}, std::move(bytes), now, expiry};
    note_row_changed(reply.name);
    add(row_of(reply));
    replies_->add(std::move(reply));
    while (auto oldest = replies_->surplus()) add(removal_of(*std::move(oldest)));
}

// --- the end of a turn

void TransactionalSaving::end_turn(Call& call, detail::StateAccess access, bool has_thrown,
                                   bool is_from_sender) {
    const bool has_returned = !has_thrown && (!outcome_ || *outcome_);
    if (const auto taken = has_returned ? take_state(access) : result<void>{}; !taken) {
        outcome_.reset();
        call.report(Trouble::TurnFailed, taken.error());
    }
    call.transaction = nullptr;
    result<std::string> outcome = std::exchange(outcome_, std::nullopt).value_or(std::string{});
    std::string name = std::exchange(reply_name_, {});
    const bool is_kept = outcome && !has_thrown;
    if (!is_kept) undo_turn(access);
    if (is_kept && access != detail::StateAccess::Reads && !name.empty())
        keep_reply(std::move(name), call.manifest(), *outcome);
    if (turn_) merge_turn();
    if (call.has_asker())
        reply(call, std::move(outcome));
    else if (is_kept && is_from_sender && newest_batch())
        ++newest_batch()->tells;
}

void TransactionalSaving::note_turn(bool is_use) {
    if (is_use) note_use();
}

result<void> TransactionalSaving::take_state(detail::StateAccess access) try {
    if (access == detail::StateAccess::Reads || entity().life().is_erased()) return {};
    std::string state = encode_state();
    // The constructor may give another state next time.
    const bool is_first_write = access == detail::StateAccess::Writes && !has_stored_state_;
    if (state == state_ && !is_first_write) return {};
    if (state.size() > store::value_bytes_max)
        return Error{Errc::too_large, {}, "a state has at most 64 MiB"};
    state_ = std::move(state);
    has_stored_state_ = true;
    open_batch().has_state = true;
    return {};
} catch (const ErrorException& refusal) {
    return Error{refusal.error().code, {}, "its state cannot be encoded: " + refusal.error().message()};
}

bool TransactionalSaving::is_state_unchanged() const try {
    return encode_state() == state_;
} catch (const ErrorException&) {
    return false;
}

/// False also for a load() that keeps some of what the state holds, or for a hash table in a new order.
bool TransactionalSaving::restore_state() const try {
    return entity().context().type.decode_state(*entity().actor(), payload_of(state_)) &&
           is_state_unchanged();
} catch (const ErrorException&) {
    return false;
}

void TransactionalSaving::undo_turn(detail::StateAccess access) {
    if (access != detail::StateAccess::Reads && !is_state_unchanged() && !restore_state())
        entity().request(LifeEvent::Reload);
    const Error why{Errc::cancelled, {}, "its turn has failed"};
    release(std::move(turn_), &why);
}

void TransactionalSaving::merge_turn() {
    const std::unique_ptr<Batch> ended = std::move(turn_);
    for (auto& [name, change] : ended->own_rows) {
        entity().context().meter->note_attempt(entity().key(), "reminder " + name, std::nullopt);
        note_row_changed(name);
        add(std::move(change));
    }
    for (SendWakes::Send& send : ended->sends) {
        pause(services().send_wakes.pause_for(send.recipient));
        open_batch().bytes += send.record.size();
        open_->sends.push_back(std::move(send));
    }
    if (ended->erases) {
        open_batch().erases = true;
        entity().request(LifeEvent::Erase);
    }
    for (Output& output : ended->outputs) when_committed(std::move(output));
}

// --- the rows of stored messages

void TransactionalSaving::write_before_turn(ReminderChange change, TurnCompletion completion) {
    add(std::move(change));
    next_turn_ = std::make_unique<TurnCompletion>(std::move(completion));
}

void TransactionalSaving::write_after_turn(std::optional<ReminderChange> change, bool /*has_succeeded*/) {
    if (change) add(*std::move(change));
}

std::vector<const ReminderChange*> TransactionalSaving::unsettled() const {
    std::vector<const ReminderChange*> all;
    for (const Batch* const batch : {writing_.get(), open_.get()})
        if (batch)
            for (const auto& [name, change] : batch->own_rows) all.push_back(&change);
    return all;
}

// --- batches

Batch& TransactionalSaving::open_batch() {
    MUSTER_ENSURE(!has_failed_, "no turn runs after a failed commit");
    if (!open_) open_ = std::make_unique<Batch>();
    return *open_;
}

void TransactionalSaving::add(ReminderChange change) {
    const std::string name = change.name;
    if (replies_ && !change.message) replies_->remove(name);
    open_batch().bytes += change.message ? change.message->size() : 0;
    open_->own_rows.insert_or_assign(name, std::move(change));
}

void TransactionalSaving::reply(Call& call, result<std::string> outcome) {
    if (outcome && newest_batch()) newest_batch()->bytes += outcome->size();
    when_committed([asker = call.defer(), outcome = std::move(outcome)](const Error* failure) mutable {
        if (failure || !outcome) return asker.fail(for_asker(failure ? *failure : outcome.error()));
        asker.reply({.manifest = reply_manifest, .payload = payload_of(*outcome)});
    });
}

void TransactionalSaving::when_committed(Output output) {
    if (!newest_batch()) return output(nullptr);
    newest_batch()->outputs.push_back(std::move(output));
}

void TransactionalSaving::begin_write() {
    MUSTER_ENSURE(!writing_, "one batch at a time is being written, so versions rise in order");
    writing_ = std::move(open_);
    const ActorContext& context = entity().context();
    TurnChanges changes{.erases = writing_->erases};
    if (writing_->has_state && !writing_->erases) changes.state = state_;
    for (const auto& [name, change] : writing_->own_rows) changes.reminders.push_back(change);

    const std::string sender =
        writing_->sends.empty() ? "" : sender_name(context.options.name, entity().key());
    auto scope = context.storage->scope();
    for (const auto& [recipient, record] : writing_->sends) {
        if (scope->type != recipient.type())
            scope = std::make_shared<const StoreScope>(
                StoreScope{scope->cluster, scope->data_center, recipient.type()});
        changes.reminders.push_back({.scope = scope,
                                     .key = recipient.key,
                                     .name = send_name(sender, version(), changes.reminders.size()),
                                     .wake_at = entity().wall_now() + send_polled_after,
                                     .message = record});
    }
    entity().run_task(
        {.name = "commit", .is_exclusive = false, .needs_claim = false, .logs_exception = false},
        row().commit(std::move(changes)),
        [this](const TurnOutcome& outcome) { on_commit_ended(outcome.failure); });
}

void TransactionalSaving::on_commit_ended(const std::optional<Error>& failure) {
    if (failure) {
        has_failed_ = true;
        entity().request(LifeEvent::Reload);
        const ActorContext& context = entity().context();
        context.report(Trouble::SaveFailed, entity().key(), "commit", *failure);
        if (context.is_halted) context.note_unsaved(*failure);
        release(std::move(writing_), &*failure);
        release(std::move(open_), &*failure);
    } else {
        services().send_wakes.add(entity().key(), writing_->sends);
        release(std::move(writing_), nullptr);
    }
    if (!next_turn_ || open_) return;
    const std::unique_ptr<TurnCompletion> begin_next_turn = std::move(next_turn_);
    (*begin_next_turn)({failure});
}

void TransactionalSaving::release(std::unique_ptr<Batch> batch, const Error* failure) const noexcept {
    if (!batch) return;
    if (failure && batch->tells > 0)
        entity().context().node.count("sharding.tells.uncommitted", batch->tells);
    for (Output& output : batch->outputs) output(failure);
}

} // namespace muster::sharding
