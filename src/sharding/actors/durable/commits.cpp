// SPDX-License-Identifier: Apache-2.0
#include "commits.hpp"

#include "entity_store/call.hpp"
#include "row_names.hpp"
#include "sharding/actors/actor_host.hpp"
#include "sharding/actors/encoded.hpp"
#include "sharding/actors/persistence/row.hpp"
#include "sharding/actors/sending/actor_sender.hpp"
#include <boost/core/demangle.hpp>

namespace muster::sharding {
namespace {

/// From either on, the next turn waits until the open batch is being written.
constexpr std::size_t open_items_max = 1024;
constexpr std::size_t open_bytes_max = std::size_t{1} << 20;
constexpr std::size_t turn_rows_max = 4096;
constexpr std::size_t turn_bytes_max = std::size_t{16} << 20;
constexpr std::size_t send_bytes_max = std::size_t{1} << 20;
/// Only after a fault is a send still stored then, and the poller wakes its recipient.
constexpr std::chrono::seconds send_polled_after{3};
/// Replies expire together, so that their entity is woken seldom.
constexpr std::chrono::milliseconds reply_expiry_step{60'000};

} // namespace

Commits::Commits(Cell& cell, std::string state) : cell_(cell), state_(std::move(state)) {
    if (cell.row().version() == 0) replies_ = std::make_unique<KeptReplies>();
}

Commits::~Commits() {
    if (!writing_ && !open_ && !turn_) return;
    const Error why{Errc::closed, {}, "the entity has stopped before its commit was confirmed"};
    for (auto* const batch : {&writing_, &open_, &turn_}) release(std::move(*batch), &why);
}

Commits::Batch& Commits::made(std::unique_ptr<Batch>& batch) {
    if (!batch) batch = std::make_unique<Batch>();
    return *batch;
}

WallTime Commits::now() const noexcept { return cell_.host().loop().runtime().wall_now(); }

// --- in a turn

Commits& Commits::of_turn(const Cell& cell) {
    const Call* const call = Call::current();
    if (!call || !call->commits || call->commits != cell.commits())
        throw ErrorException{{Errc::invalid_argument, "entities " + cell.host().context().options.name,
                              "only on() or a hook can do this"}};
    return *call->commits;
}

void Commits::charge(std::size_t bytes) {
    if (turn().rows() >= turn_rows_max || turn().bytes + bytes > turn_bytes_max)
        throw ErrorException{
            {Errc::too_large, {}, "a turn has at most 4096 sends and reminders, of 16 MiB together"}};
    turn().bytes += bytes;
}

void Commits::change_reminder(ReminderChange change) {
    if (change.name.size() > store::name_bytes_max) return; // no such reminder can exist
    if (change.message) charge(change.message->size());
    const std::string name = change.name;
    after_start.erase(name);
    turn().reminders.insert_or_assign(name, std::move(change));
}

void Commits::send(const detail::ActorLink& to, std::string_view key, const detail::ActorMessage& message) {
    const auto refuse = [&to](Errc code, const char* advice) {
        return ErrorException{{code, "send to " + boost::core::demangle(to.tag->name()), advice}};
    };
    if (!to.sender)
        throw refuse(Errc::not_found, "start that type on this node too, as a host or as a proxy");
    if (const auto theirs = to.sender->group().database(), own = cell_.host().context().group->database();
        theirs != own && theirs != 0 && own != 0)
        throw refuse(Errc::mismatch, "give both types the same database");
    if (key.size() > ShardGroup::key_bytes_max)
        throw refuse(Errc::too_large, "use a key of at most 1024 bytes");
    if (to.sender->is_singleton() && !key.empty())
        throw refuse(Errc::invalid_argument, "it is a singleton, so use an empty key");
    const ReminderRecord record{.manifest = std::string{message.manifest},
                                .payload = Encoded{message.body}.text(),
                                .time_ms = now().ms};
    if (record.payload.size() > send_bytes_max) throw refuse(Errc::too_large, "send at most 1 MiB");
    charge(record.payload.size());
    turn().sends.emplace_back(SendWakes::Recipient{to.sender, std::string{key}}, encode_record(record));
}

// --- idempotency keys

boost::asio::awaitable<void> Commits::load_replies() {
    auto read = cell_.row().read_reminders(now() + 2 * KeptReplies::kept_for);
    auto rows = co_await std::move(read);
    std::multimap<std::int64_t, KeptReplies::Reply> by_age;
    for (const StoredReminder& row : rows.value())
        if (row.name.starts_with(reply_name_front))
            if (auto record = decode_record<ReminderRecord>(row.message))
                by_age.emplace(record->time_ms,
                               KeptReplies::Reply{row.name, record->manifest, std::move(record->payload)});
    replies_ = std::make_unique<KeptReplies>();
    for (auto& [time, kept] : by_age) replies_->add(std::move(kept));
}

bool Commits::repeats(const Incoming& ask, std::string_view idempotency_key) {
    reply_name_ = std::string{reply_name_front}.append(idempotency_key);
    const KeptReplies::Reply* const kept = replies_->find(reply_name_);
    if (!kept) return false;
    reply_name_.clear();
    const ActorContext& context = cell_.host().context();
    context.node.count("sharding.asks.repeated");
    Call call{context, cell_.key(), ask};
    if (kept->manifest == ask.manifest)
        reply(call, kept->bytes);
    else
        reply(call,
              Error{Errc::invalid_argument, {}, "its idempotency key was used for another kind of message"});
    return true;
}

void Commits::keep_reply(KeptReplies::Reply reply) {
    WallTime expiry = now() + KeptReplies::kept_for + reply_expiry_step;
    expiry.ms -= expiry.ms % reply_expiry_step.count();
    add({.name = reply.name,
         .due = expiry,
         .wake_at = expiry,
         .message = encode_record(
             ReminderRecord{.manifest = reply.manifest, .payload = reply.bytes, .time_ms = now().ms})});
    replies_->add(std::move(reply));
    while (auto oldest = replies_->surplus()) add({.name = *std::move(oldest)});
}

// --- the end of a turn

bool Commits::end_turn(Call& call, bool has_failed, bool is_const) {
    call.commits = nullptr;
    result<std::string> outcome = std::exchange(outcome_, std::nullopt).value_or(std::string{});
    std::string reply_name = std::exchange(reply_name_, {});
    if (const auto taken = outcome && !has_failed && !is_const ? take_state() : result<void>{}; !taken) {
        call.context().report(Trouble::TurnFailed, cell_.key(), call.manifest(), taken.error());
        outcome = taken.error();
    }
    const bool is_kept = outcome && !has_failed;
    if (!is_kept) undo_turn(is_const);
    if (is_kept && !is_const && !reply_name.empty())
        keep_reply({std::move(reply_name), std::string{call.manifest()}, *outcome});
    if (turn_) merge_turn();
    if (call.has_asker())
        reply(call, std::move(outcome));
    else if (is_kept && call.is_tell && (open_ || writing_))
        ++(open_ ? open_ : writing_)->tells;
    return is_kept;
}

result<void> Commits::take_state() try {
    if (cell_.fate() == Cell::Fate::Erased) return {};
    std::string state = cell_.encode_state();
    if (state == state_) return {};
    if (state.size() > store::value_bytes_max)
        return Error{Errc::too_large, {}, "a state has at most 64 MiB"};
    state_ = std::move(state);
    made(open_).has_state = true;
    return {};
} catch (const ErrorException& refusal) {
    return Error{refusal.error().code, {}, "its state cannot be encoded: " + refusal.error().message()};
}

bool Commits::is_unchanged() const try {
    return cell_.encode_state() == state_;
} catch (const ErrorException&) {
    return false;
}

/// False also for a load() that keeps some of what the state holds, or for a hash table in a new order.
bool Commits::restore_state() const try {
    return cell_.host().context().type.decode_state(*cell_.actor(), payload_of(state_)) && is_unchanged();
} catch (const ErrorException&) {
    return false;
}

void Commits::undo_turn(bool is_const) {
    if (!is_const && !is_unchanged() && !restore_state()) cell_.doom(Cell::Fate::Reload);
    const Error why{Errc::cancelled, {}, "its turn has failed"};
    release(std::move(turn_), &why);
}

void Commits::merge_turn() {
    const std::unique_ptr<Batch> ended = std::move(turn_);
    for (auto& [name, change] : ended->reminders) add(std::move(change));
    for (auto& send : ended->sends) {
        pause(cell_.host().send_wakes().pause_for(send.first));
        made(open_).bytes += send.second.size();
        open_->sends.push_back(std::move(send));
    }
    if (ended->erases) {
        made(open_).erases = true;
        cell_.doom(Cell::Fate::Erased);
    }
    for (Output& output : ended->outputs) after_commit(std::move(output));
}

void Commits::add(ReminderChange change) {
    const std::string name = change.name;
    if (replies_ && !change.message) replies_->remove(name);
    if (const auto& due = cell_.row().due_reminders; due && name.starts_with(reply_name_front))
        due->note_changed(name);
    made(open_).bytes += change.message ? change.message->size() : 0;
    open_->reminders.insert_or_assign(name, std::move(change));
}

void Commits::reply(Call& call, result<std::string> outcome) {
    if (outcome && (open_ || writing_)) (open_ ? open_ : writing_)->bytes += outcome->size();
    after_commit([asker = call.defer(), outcome = std::move(outcome)](const Error* failure) mutable {
        if (failure || !outcome) return asker.fail(for_asker(failure ? *failure : outcome.error()));
        asker.reply({.manifest = reply_manifest, .payload = payload_of(*outcome)});
    });
}

void Commits::after_commit(Output output) {
    if (!open_ && !writing_) return output(nullptr);
    (open_ ? open_ : writing_)->outputs.push_back(std::move(output));
}

// --- writing

boost::asio::awaitable<void> Commits::commit() {
    writing_ = std::move(open_);
    const ActorContext& context = cell_.host().context();
    TurnChanges changes{.erases = writing_->erases};
    if (writing_->has_state && !writing_->erases) changes.state = state_;
    for (const auto& [name, change] : writing_->reminders) changes.reminders.push_back(change);
    // A row's version rises across its owners, so the names keep the order of the sends.
    const std::string front =
        writing_->sends.empty()
            ? ""
            : with_number(sender_name(context.options.name, cell_.key()), cell_.row().version());
    auto scope = context.storage->scope();
    for (const auto& [recipient, record] : writing_->sends) {
        if (scope->type != recipient.type())
            scope = std::make_shared<const StoreScope>(
                StoreScope{scope->cluster, scope->data_center, recipient.type()});
        changes.reminders.push_back({scope,
                                     recipient.key,
                                     with_number(front, changes.reminders.size()),
                                     {},
                                     now() + send_polled_after,
                                     record});
    }
    return cell_.row().commit(std::move(changes));
}

void Commits::on_commit_ended(const std::optional<Error>& failure) {
    if (!failure) {
        cell_.host().send_wakes().add(cell_.key(), writing_->sends);
        return release(std::move(writing_), nullptr);
    }
    cell_.doom(Cell::Fate::Reload);
    const ActorContext& context = cell_.host().context();
    context.report(Trouble::SaveFailed, cell_.key(), "commit", *failure);
    if (context.is_halted) context.note_unsaved(*failure);
    for (auto* const batch : {&writing_, &open_}) release(std::move(*batch), &*failure);
}

void Commits::release(std::unique_ptr<Batch> batch, const Error* failure) const noexcept {
    if (!batch) return;
    if (failure && batch->tells > 0)
        cell_.host().context().node.count("sharding.tells.uncommitted", batch->tells);
    for (Output& output : batch->outputs) output(failure);
}

// --- what waits

bool Commits::lets_turn_start(bool may_await) const noexcept {
    const Batch* const newest = (open_ ? open_ : writing_).get();
    if (!newest || may_await) return !newest;
    return std::max(newest->outputs.size() + newest->tells, newest->rows()) < open_items_max &&
           newest->bytes < open_bytes_max;
}

void Commits::pause(Duration time) noexcept {
    if (time > Duration{}) paused_until_ = std::max(paused_until_, cell_.host().loop().now() + time);
}

std::optional<Instant> Commits::paused_until() const noexcept {
    if (paused_until_ == Instant{} || paused_until_ <= cell_.host().loop().now()) return std::nullopt;
    return paused_until_;
}

std::vector<const ReminderChange*> Commits::unsettled() const {
    std::vector<const ReminderChange*> all;
    for (const Batch* const batch : {writing_.get(), open_.get(), turn_.get()})
        if (batch)
            for (const auto& [name, change] : batch->reminders) all.push_back(&change);
    return all;
}

} // namespace muster::sharding
