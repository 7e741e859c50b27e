// SPDX-License-Identifier: Apache-2.0
#include "row.hpp"

#include "generation.hpp"
#include "sharding/actors/actor_host.hpp"
#include "sharding/actors/cell.hpp"
#include "sharding/actors/durable/row_names.hpp"
#include <algorithm>
#include <muster/hash.hpp>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds full_store_pause{100};

} // namespace

std::uint64_t Row::digest_of(std::string_view state) {
    return Hasher{"entity state"}.add(state).finish().low | 1U;
}

Storage& Row::storage() const noexcept { return *cell_.host().context().storage; }

KeyClaim Row::claim() const { return {storage().scope(), std::string{cell_.key()}, fence_}; }

template <class T>
T Row::check(result<T> outcome) {
    storage().note_outcome(outcome.has_value());
    if (!outcome && (outcome.error() == Errc::timed_out || outcome.error() == Errc::unreachable ||
                     outcome.error() == Errc::limit_reached))
        is_unavailable_ = true;
    if (!outcome && outcome.error() == Errc::fenced) {
        cell_.doom(Cell::Fate::Fenced);
        if (Generation& generation = *cell_.host().context().generation; generation.known() != 0)
            generation.refresh();
    }
    return std::move(outcome).value();
}

boost::asio::awaitable<StoredState> Row::load(KeyFence fence, std::uint64_t known_version) {
    fence_ = fence;
    Generation& generations = *cell_.host().context().generation;
    fence_.generation = generations.known();
    if (fence_.generation == 0) {
        auto ask = storage().call<std::uint64_t>(
            [&generations](EntityStore&, EntityStore::Done<std::uint64_t> done) {
                generations.get(std::move(done));
            });
        auto generation = co_await std::move(ask);
        fence_.generation = check(std::move(generation));
    }
    auto claiming = read_state();
    auto outcome = co_await std::move(claiming);
    StoredState stored = check(std::move(outcome));
    version_ = std::max(known_version, stored.version);
    doubts_ = generations.doubts();
    co_return stored;
}

boost::asio::awaitable<result<StoredState>> Row::read_state() {
    return storage().call<StoredState>([this](EntityStore& store, EntityStore::Done<StoredState> done) {
        store.load_in_shard(claim(), cell_.shard(), std::move(done));
    });
}

void Row::release_if_unused() const {
    ActorHost& host = cell_.host();
    if (version_ != 0 || reminder_sequence_ != 0) return;
    // The shard's fence takes the place of the row's. A lent key has an earlier one.
    if (host.has_borrowed_keys(cell_.shard())) return;
    if (const auto store = storage().store())
        store->release_claim(claim(), cell_.shard(), [](const result<void>&) {});
}

bool Row::is_in_doubt() const noexcept { return doubts_ != cell_.host().context().generation->doubts(); }

boost::asio::awaitable<void> Row::verify() {
    verification_ = Verification::Running;
    auto claiming = read_state();
    const auto outcome = co_await std::move(claiming);
    if (outcome) {
        doubts_ = cell_.host().context().generation->doubts();
        verification_ = Verification::Passed;
    } else if (outcome.error() == Errc::fenced) {
        verification_ = Verification::Stale;
        cell_.doom(Cell::Fate::Reload);
    } else {
        // The cell would repeat it at once.
        auto pause = cell_.host().loop().runtime().sleep_for(full_store_pause);
        static_cast<void>(co_await std::move(pause));
        throw ErrorException{outcome.error()};
    }
}

boost::asio::awaitable<void> Row::commit(TurnChanges changes) {
    ++version_;
    for (;;) {
        auto write = storage().call<void>([&](EntityStore& store, EntityStore::Done<void> done) {
            store.commit_turns(claim(), version_, changes, std::move(done));
        });
        auto outcome = co_await std::move(write);
        if (outcome || outcome.error() != Errc::limit_reached) co_return check(std::move(outcome));
        auto pause = cell_.host().loop().runtime().sleep_for(full_store_pause);
        const result<void> slept = co_await std::move(pause);
        slept.value(); // the turn's deadline ends the loop
    }
}

boost::asio::awaitable<void> Row::write(std::optional<std::string> state) {
    const std::uint64_t version = ++version_;
    const std::uint64_t digest = saves_by_itself() && state ? digest_of(*state) : 0;
    digest_ = 0;
    auto commit = storage().call<void>([&](EntityStore& store, EntityStore::Done<void> done) {
        if (state)
            store.save(claim(), version, *std::move(state), std::move(done));
        else
            store.erase(claim(), version, std::move(done));
    });
    auto outcome = co_await std::move(commit);
    check(std::move(outcome));
    if (version == version_) digest_ = digest;
}

boost::asio::awaitable<void> Row::write_when_room(const std::string& state) {
    for (;;) {
        try {
            auto attempt = write(state);
            co_await std::move(attempt);
            co_return;
        } catch (const ErrorException& failure) {
            if (failure.error() != Errc::limit_reached) throw;
        }
        auto pause = cell_.host().loop().runtime().sleep_for(full_store_pause);
        const result<void> slept = co_await std::move(pause);
        slept.value(); // the turn's deadline ends the loop
    }
}

// --- save_interval

bool Row::saves_by_itself() const noexcept {
    const ActorContext& context = cell_.host().context();
    return context.options.save_interval && context.type.state_of && cell_.fate() != Cell::Fate::Erased;
}

bool Row::has_unsaved() const noexcept {
    try {
        return saves_by_itself() && differs(cell_.encode_state());
    } catch (...) {
        return true;
    }
}

void Row::note_unchanged() {
    if (saves_by_itself()) digest_ = digest_of(cell_.encode_state());
}

void Row::note_turn() {
    const auto& interval = cell_.host().context().options.save_interval;
    if (!interval || std::exchange(has_just_saved_, false) || is_save_due_ || !saves_by_itself()) return;
    is_save_due_ = true;
    if (!save_alarm_)
        save_alarm_ = std::make_unique<Alarm>(
            [this] { cell_.on_due({.source = EntityLetter::Source::SaveInterval}, {}); });
    ActorLoop& loop = cell_.host().loop();
    loop.set(*save_alarm_, loop.now() + *interval);
}

boost::asio::awaitable<void> Row::save_if_changed() {
    is_save_due_ = false;
    ++saves_;
    if (saves_ > 1 || !saves_by_itself()) co_return;
    try {
        std::string state = cell_.encode_state();
        if (differs(state)) {
            auto save = write(std::move(state));
            co_await std::move(save);
        }
        has_just_saved_ = true;
    } catch (...) {
        cell_.host().context().report(Trouble::SaveFailed, cell_.key(), "save_interval",
                                      error_of_thrown(std::current_exception()));
    }
}

// --- reminders

boost::asio::awaitable<result<std::vector<StoredReminder>>> Row::read_reminders(WallTime due_by) {
    return storage().call<std::vector<StoredReminder>>(
        [this, due_by](EntityStore& store, EntityStore::Done<std::vector<StoredReminder>> done) {
            store.reminders_of(claim(), due_by, std::move(done));
        });
}

boost::asio::awaitable<bool> Row::remove_expired_replies() {
    const WallTime now = cell_.host().loop().runtime().wall_now();
    auto read = read_reminders(WallTime{now.ms + DueReminders::clock_lead_ms_max});
    auto outcome = co_await std::move(read);
    TurnChanges changes;
    for (const StoredReminder& row : check(std::move(outcome))) {
        if (!row.name.starts_with(reply_name_front)) co_return false;
        if (row.due <= now) changes.reminders.push_back({.name = row.name});
    }
    if (changes.reminders.empty()) co_return true;
    auto removal = commit(std::move(changes));
    co_await std::move(removal);
    co_return true;
}

boost::asio::awaitable<void> Row::write_reminder(ReminderChange change) {
    if (commits) co_return commits->change_reminder(std::move(change));
    auto commit = storage().call<void>([&](EntityStore& store, EntityStore::Done<void> done) {
        const std::uint64_t sequence = ++reminder_sequence_;
        if (change.message)
            store.set_reminder(claim(), {{}, change.name, sequence, change.due, *std::move(change.message)},
                               std::move(done));
        else
            store.clear_reminder(claim(), change.name, sequence, std::move(done));
    });
    auto outcome = co_await std::move(commit);
    check(std::move(outcome));
}

boost::asio::awaitable<void> Row::change_reminder(std::string name, WallTime due,
                                                  std::optional<std::string> message) {
    cell_.host().context().meter->note_attempt(cell_.key(), "reminder " + name, std::nullopt);
    ReminderChange change{.name = std::move(name), .due = due, .wake_at = due, .message = std::move(message)};
    if (!cell_.host().context().type.is_durable) return write_and_note(std::move(change));
    if (due_reminders) due_reminders->note_changed(change.name);
    Commits::of_turn(cell_).change_reminder(std::move(change));
    return {};
}

boost::asio::awaitable<void> Row::write_and_note(ReminderChange change) {
    const std::string name = change.name;
    if (due_reminders) due_reminders->note_changed(name);
    auto write = write_reminder(std::move(change));
    co_await std::move(write);
    if (due_reminders) due_reminders->note_changed(name); // a pass may have begun meanwhile
}

boost::asio::awaitable<void> Row::keep_reminder(std::string name, WallTime due, ReminderRecord record) {
    auto read = read_reminders(due + reminder_back_off.longest);
    auto stored = co_await std::move(read);
    const auto is_same = [&](const StoredReminder& one) {
        if (one.name != name) return false;
        const auto old = decode_record<ReminderRecord>(one.message);
        return old && old->manifest == record.manifest && old->payload == record.payload &&
               old->period_ms == record.period_ms;
    };
    if (std::ranges::any_of(check(std::move(stored)), is_same)) co_return;
    auto commit = change_reminder(std::move(name), due, encode_record(record));
    if (commit.valid()) co_await std::move(commit);
}

} // namespace muster::sharding
