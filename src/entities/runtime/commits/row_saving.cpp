// SPDX-License-Identifier: Apache-2.0
#include "row_saving.hpp"

#include "entities/runtime/common/back_off.hpp"
#include "entities/runtime/store_access/generation.hpp"
#include "entity_state.hpp"

namespace muster::sharding {
namespace {

/// No coroutine if the registry can check that tag already.
boost::asio::awaitable<result<void>> look_up_shape(const ActorContext& context,
                                                   std::optional<std::uint64_t> tag) {
    const std::uint32_t doubts = context.generation->doubts();
    if (!context.shapes->is_outdated(tag, doubts)) return {};
    return context.storage->call<void>([&context, doubts](EntityStore&, EntityStore::Done<void> done) {
        context.shapes->refresh(doubts, std::move(done));
    });
}

/// Two lives of a key can reach one version, if a failover undoes the deletion of its row. The state of a
/// plain Actor shows nothing, because it may have changed since the last save.
bool differs_from_row(const Inheritance& inheritance, const StoredState& row) {
    if (!inheritance.is_durable) return false;
    return inheritance.is_stored ? row.state != inheritance.state : row.state.has_value();
}

/// A row gets another state only with a higher version. Otherwise the row that a plain Actor knew is gone:
/// another cluster or side has erased and pruned the key, or the database has lost commits.
bool has_lost_row(const KnownRow& known, const KnownRow& row) noexcept {
    return known.digest != 0 && row.version <= known.version && row.digest != known.digest;
}

/// Runs after an entity has failed to start, and postpones the key's due reminders and sends. Otherwise the
/// store would offer those messages again without a growing pause.
class PostponeCommand final : public KeyCommand {
public:
    PostponeCommand(Error why, std::optional<SenderSet> senders) noexcept
        : why_(std::move(why)), senders_(std::move(senders)) {}

    boost::asio::awaitable<void> run(EntityPort& key, std::optional<Inheritance>& /*inheritance*/) override {
        Row row{key};
        auto loading = row.load(0);
        co_await std::move(loading);
        auto postponing = postpone_stored_messages(key, row, why_, std::move(senders_));
        co_await std::move(postponing);
    }
    /// After a failure the store offers the messages again with its first pause.
    void finish(const std::optional<Error>& /*failure*/) override {}

private:
    Error why_;
    std::optional<SenderSet> senders_;
};

} // namespace

std::string RowSaving::encode_state() const { return entity_.state().encode(entity_.context()); }

// --- activation

boost::asio::awaitable<std::optional<StartingState>> RowSaving::load(Activation activation) {
    const Inheritance& inheritance = activation.inheritance;
    was_woken_ = activation.has_wakes;
    auto loading = row_.load(inheritance.version);
    StoredEntityRow loaded = co_await std::move(loading);
    StoredState& stored = loaded.stored;
    const bool is_durable = entity_.context().type.is_durable;
    KnownRow current{stored.version};
    if (!is_durable || inheritance.known_row.digest != 0) current.digest = digest_of_row(stored.state);
    if (!is_durable) known_row_ = current;

    const StartReason without_state = reason_without_state(inheritance);
    StartingState start = starting_state_of(inheritance, without_state);
    // A write that the previous entity did not make is newer than what it has handed over.
    // A lower version means that the database has lost commits, and their sends with them.
    const bool has_lost_commits = stored.version < inheritance.version && !may_be_ahead_of_store(inheritance);
    if (!inheritance.has_state || stored.version > inheritance.version || has_lost_commits ||
        has_lost_row(inheritance.known_row, current)) {
        start.reason = stored.state ? StartReason::Loaded : without_state;
        start.source = stored.state ? StartingState::Source::Store : StartingState::Source::Constructor;
    } else if (!may_be_ahead_of_store(inheritance) && differs_from_row(inheritance, stored)) {
        if (!stored.state) start.reason = without_state;
        start.source = stored.state ? StartingState::Source::Store : StartingState::Source::Constructor;
    }
    start.stored = std::move(stored.state);
    start.stored_shape = loaded.shape;
    start.fence = row_.fence();
    start.stored_version = stored.version;

    const bool is_inherited = start.source == StartingState::Source::Inheritance;
    std::optional<std::uint64_t> tag;
    if (start.source != StartingState::Source::Constructor)
        tag = is_inherited ? inheritance.shape_tag : loaded.shape;
    auto lookup = look_up_shape(entity_.context(), tag);
    if (lookup.valid()) {
        const result<void> found = co_await std::move(lookup);
        found.value();
    }

    had_archived_replies_ = loaded.has_archived_replies;
    if (activation.has_wakes || loaded.waiting_sends > 0) {
        const bool has_other_cause =
            start.source != StartingState::Source::Constructor || !activation.has_only_wakes;
        auto check = needs_entity(has_other_cause, loaded.waiting_sends);
        const bool is_needed = co_await std::move(check);
        if (!is_needed) co_return std::nullopt;
    }
    // Back off only if Wakes alone start the key, because only Wakes are repeated automatically after a
    // crash. With a handed-over state, the commit of the start mark would outrank that state.
    const bool may_back_off = stored_ && activation.has_only_wakes && !inheritance.has_state;
    if (may_back_off && stored_->is_start_forbidden()) {
        stored_->end_without_entity();
        co_return std::nullopt;
    }
    seat_.note_use(); // the next key may load during the write
    if (may_back_off) {
        auto marking = stored_->mark_start();
        if (marking.valid()) co_await std::move(marking);
    }
    row_.note_available();
    co_return start;
}

/// The stored messages are read before the entity starts, so that one of them runs before any other message
/// can passivate it. An outdated Wake must not run on_start, which could bring an erased entity back.
boost::asio::awaitable<bool> RowSaving::needs_entity(bool has_other_cause, std::uint64_t waiting_sends) {
    try {
        auto reading = stored_messages().read_at_activation(waiting_sends);
        co_await std::move(reading);
    } catch (const ErrorException&) {
        if (!has_other_cause) throw;
    }
    if (has_other_cause || stored_->needs_entity()) co_return true;
    stored_->end_without_entity();
    co_return false;
}

std::unique_ptr<KeyCommand> RowSaving::after_failed_start(const Error& why) const {
    if (!was_woken_) return nullptr;
    return std::make_unique<PostponeCommand>(why, stored_ ? stored_->senders_to_postpone() : std::nullopt);
}

// --- the claim

TurnOwner::Claim RowSaving::claim() const noexcept {
    if (!entity_.actor() || !row_.is_in_doubt()) return TurnOwner::Claim::Valid;
    // It has only just read its row, and verifies that before its first message.
    if (entity_.life().is_activating() && !row_.has_newer_findings()) return TurnOwner::Claim::Valid;
    return verification_ == Verification::Fenced ? TurnOwner::Claim::Lost : TurnOwner::Claim::InDoubt;
}

void RowSaving::verify_claim() {
    if (ticket_) return;
    ticket_ = std::make_unique<VerifyQueue::Ticket>(services_.verifications, entity_,
                                                    [this] { begin_verification(); });
    if (ticket_->is_admitted()) begin_verification();
}

void RowSaving::begin_verification() {
    entity_.run_task({.name = "load", .is_exclusive = false, .needs_claim = false}, verify(),
                     [this](const TurnOutcome& outcome) {
                         if (outcome.failure) verification_ = Verification::Failed;
                         services_.verifications.note_outcome(!outcome.failure);
                         ticket_.reset();
                         services_.on_verified(entity_);
                     });
}

boost::asio::awaitable<void> RowSaving::verify() {
    auto claiming = row_.verify();
    const bool is_valid = co_await std::move(claiming);
    verification_ = is_valid ? Verification::Passed : Verification::Fenced;
    if (!is_valid) entity_.request(LifeEvent::Reload);
}

// --- which turn runs next

bool RowSaving::has_work() const noexcept { return is_write_due() || (stored_ && stored_->has_work()); }

Saving::Step RowSaving::write_or_verify(bool is_ending) {
    if (is_write_due()) {
        begin_write();
        return Step::Started;
    }
    if (!is_ending && must_claim_anew()) {
        entity_.request(LifeEvent::Reload);
        return Step::Started;
    }
    if (claim() == TurnOwner::Claim::Valid || entity_.life().is_discarded()) return Step::None;
    if (is_ending && may_end_unverified()) {
        ticket_.reset(); // no turn runs, so it was not admitted
        verification_ = Verification::Failed;
        return Step::None;
    }
    if (ticket_) return Step::Waits;
    verify_claim();
    return Step::Started;
}

/// A side that was outlived can fence a claim of the former generation, and a turn that changes nothing would
/// not notice. An entity that commits every turn has nothing to lose, so it is loaded again between two
/// turns.
bool RowSaving::must_claim_anew() const noexcept {
    return row_.is_outdated() && row_writes() == RowWrites::InOneCommit && !entity_.has_exclusive_turn() &&
           !entity_.life().must_end(true);
}

bool RowSaving::may_end_unverified() const noexcept {
    // A move must not wait for a read of every row. The commit of on_stop is checked, and the next host
    // compares the handed-over version with the row. A passivation has time, and so can raise the alarm.
    if (entity_.life().shard != LifeCycle::ShardState::Stays && !row_.has_newer_findings() &&
        row_writes() == RowWrites::InOneCommit)
        return true;
    // Without the store it must still be able to move.
    return ticket_ ? services_.verifications.is_store_away() : verification_ == Verification::Failed;
}

// --- stored messages

StoredMessages& RowSaving::stored_messages() {
    if (!stored_)
        stored_ = std::make_unique<StoredMessages>(entity_, row_, static_cast<StoredRowWriter&>(*this));
    return *stored_;
}

Saving::Step RowSaving::run_stored_message(std::size_t waiting) {
    if (!stored_) return Step::None;
    const StoredMessages::Step step = stored_->advance(waiting);
    if (step == StoredMessages::Step::Started) return Step::Started;
    if (step == StoredMessages::Step::Waits) return Step::Waits;
    if (stored_->is_empty()) stored_.reset();
    return Step::None;
}

void RowSaving::note_message_taken() noexcept {
    if (stored_) stored_->note_message_taken();
}

void RowSaving::note_row_changed(const std::string& name) {
    // on_start's later calls for this name must know of it.
    if (stored_ || entity_.life().is_activating()) stored_messages().note_changed(name);
}

/// A start must not change which reminders run. So a periodic one that is stored already keeps its time, and
/// one that is due runs before it is replaced.
boost::asio::awaitable<RowSaving::StartRows>
RowSaving::reconcile_start_reminders(std::vector<ReminderMessage> reminders) {
    // A reminder that has woken the entity is due, also if this host's clock is a little behind.
    const WallTime now = std::max(entity_.wall_now(), stored_ ? stored_->woken_for() : WallTime{});
    WallTime horizon = now;
    for (const ReminderMessage& reminder : reminders) horizon = std::max(horizon, now + reminder.period);
    std::set<std::string_view> names;
    for (const ReminderMessage& reminder : reminders) names.insert(reminder.name);
    std::map<std::string, ReminderMessage> by_name;
    auto reading =
        visit_reminders(row_, horizon + reminder_back_off.longest, [&](const ReminderMessage& old) {
            if (names.contains(old.name)) by_name.emplace(old.name, old);
            return by_name.size() < names.size();
        });
    co_await std::move(reading);

    StartRows rows;
    for (ReminderMessage& reminder : reminders) {
        const auto found = by_name.find(reminder.name);
        ReminderMessage* const old = found == by_name.end() ? nullptr : &found->second;
        const bool can_run = old && handler_for(entity_.context(), *old).has_value();
        if (can_run && !old->successor && reminder.period.count() > 0 && old->period == reminder.period &&
            old->manifest == reminder.manifest && old->payload == reminder.payload)
            continue;
        // One that cannot run would keep its successor out for ever.
        if (!can_run || old->scheduled_at > now) {
            rows.replaced.push_back(row_of(reminder));
            continue;
        }
        old->successor = {reminder.next_attempt_at, row_of(reminder).message.value_or("")};
        rows.due.push_back(row_of(*old));
        stored_messages().note_successor(*old);
    }
    co_return rows;
}

} // namespace muster::sharding
