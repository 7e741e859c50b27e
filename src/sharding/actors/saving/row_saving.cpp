// SPDX-License-Identifier: Apache-2.0
#include "row_saving.hpp"

#include "entity_state.hpp"
#include "sharding/actors/common/back_off.hpp"

namespace muster::sharding {

std::string RowSaving::encode_state() const { return entity_.state().encode(entity_.context().type); }

// --- activation

boost::asio::awaitable<std::optional<StartingState>> RowSaving::load(Activation activation) {
    const Inheritance& inheritance = activation.inheritance;
    auto loading = row_.load(inheritance.version);
    StoredState stored = co_await std::move(loading);

    const StartReason without_state = reason_without_state(inheritance);
    StartingState start = starting_state_of(inheritance, without_state);
    // A write that the previous entity did not make is newer than what it has handed over.
    if (!inheritance.has_state || stored.version > inheritance.version) {
        start.reason = stored.state ? StartReason::Loaded : without_state;
        start.source = stored.state ? StartingState::Source::Store : StartingState::Source::Constructor;
    }
    start.stored = std::move(stored.state);

    if (activation.has_wakes) {
        auto check =
            needs_entity(start.source != StartingState::Source::Constructor || !activation.has_only_wakes);
        const bool is_needed = co_await std::move(check);
        if (!is_needed) co_return std::nullopt;
    }
    row_.note_available();
    seat_.note_use();
    co_return start;
}

/// The stored messages are read before the entity starts, so that one of them runs before any other message
/// can passivate it. An outdated Wake must not run on_start, which could bring an erased entity back.
boost::asio::awaitable<bool> RowSaving::needs_entity(bool has_other_cause) {
    try {
        auto reading = stored_messages().read_at_activation();
        co_await std::move(reading);
    } catch (const ErrorException&) {
        if (!has_other_cause) throw;
    }
    if (has_other_cause || stored_->has_messages()) co_return true;
    TurnChanges changes{.reminders = stored_->end_empty_pass()};
    if (changes.reminders.empty()) co_return false;
    auto removal = row_.commit(std::move(changes));
    co_await std::move(removal);
    co_return false;
}

// --- the claim

TurnOwner::Claim RowSaving::claim() const noexcept {
    if (!entity_.actor() || !row_.is_in_doubt()) return TurnOwner::Claim::Valid;
    return verification_ == Verification::Fenced ? TurnOwner::Claim::Lost : TurnOwner::Claim::InDoubt;
}

void RowSaving::verify_claim() {
    if (std::exchange(verification_, Verification::Running) == Verification::Running) return;
    entity_.run_task({.name = "load", .is_exclusive = false, .needs_claim = false}, verify(),
                     [this](const TurnOutcome& outcome) {
                         if (outcome.failure) verification_ = Verification::Failed;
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
    if (claim() == TurnOwner::Claim::Valid || entity_.life().is_discarded()) return Step::None;
    // Without the store it must still be able to move.
    if (is_ending && verification_ == Verification::Failed) return Step::None;
    if (verification_ == Verification::Running) return Step::Waits;
    verify_claim();
    return Step::Started;
}

// --- stored messages

StoredMessages& RowSaving::stored_messages() {
    if (!stored_)
        stored_ = std::make_unique<StoredMessages>(entity_, row_, static_cast<StoredRowWriter&>(*this));
    return *stored_;
}

Saving::Step RowSaving::run_stored_message(std::size_t waiting) {
    if (!stored_) return Step::None;
    const StoredMessages::Step step = stored_->advance(paused_until() ? 0 : waiting);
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
boost::asio::awaitable<std::vector<ReminderMessage>>
RowSaving::reconcile_start_reminders(std::vector<ReminderMessage> reminders) {
    // A reminder that has woken the entity is due, also if this host's clock is a little behind.
    const WallTime now = std::max(entity_.wall_now(), stored_ ? stored_->woken_for() : WallTime{});
    WallTime horizon = now;
    for (const ReminderMessage& reminder : reminders) horizon = std::max(horizon, now + reminder.period);
    auto reading = row_.read_rows(horizon + reminder_back_off.longest);
    auto rows = co_await std::move(reading);
    std::map<std::string, ReminderMessage> by_name;
    for (StoredReminder& stored : rows) {
        StoredRow row = parse_row(std::move(stored));
        if (const auto* const old = std::get_if<ReminderMessage>(&row)) by_name.emplace(old->name, *old);
    }

    std::vector<ReminderMessage> to_write;
    for (ReminderMessage& reminder : reminders) {
        const auto found = by_name.find(reminder.name);
        const ReminderMessage* const old = found == by_name.end() ? nullptr : &found->second;
        if (old && reminder.period.count() > 0 && old->period == reminder.period &&
            old->manifest == reminder.manifest && old->payload == reminder.payload)
            continue;
        // One that cannot run would keep its successor out for ever.
        if (old && old->scheduled_at <= now && entity_.context().find(old->manifest))
            stored_messages().set_after_run(std::move(reminder));
        else
            to_write.push_back(std::move(reminder));
    }
    co_return to_write;
}

} // namespace muster::sharding
