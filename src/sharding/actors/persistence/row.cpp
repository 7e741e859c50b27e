// SPDX-License-Identifier: Apache-2.0
#include "row.hpp"

#include "generation.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// About the time in which a database works off one full batch of calls.
constexpr std::chrono::milliseconds full_store_pause{100};

} // namespace

template <class T>
T Row::check(result<T> outcome) {
    storage().note_outcome(outcome.has_value());
    if (!outcome && (outcome.error() == Errc::timed_out || outcome.error() == Errc::unreachable ||
                     outcome.error() == Errc::limit_reached))
        is_unavailable_ = true;
    if (!outcome && outcome.error() == Errc::fenced) {
        entity_.request(LifeEvent::Fence);
        if (Generation& generation = *entity_.context().generation; generation.known() != 0)
            generation.refresh();
    }
    return std::move(outcome).value();
}

boost::asio::awaitable<void> Row::pause() {
    auto sleep = entity_.loop().runtime().sleep_for(full_store_pause);
    const result<void> slept = co_await std::move(sleep);
    slept.value();
}

// --- the claim

boost::asio::awaitable<StoredEntityRow> Row::load(std::uint64_t known_version) {
    fence_ = entity_.next_fence();
    Generation& generations = *entity_.context().generation;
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
    StoredEntityRow row = check(std::move(outcome));
    version_ = std::max(known_version, row.stored.version);
    doubts_ = generations.doubts();
    co_return row;
}

boost::asio::awaitable<result<StoredEntityRow>> Row::read_state() {
    return storage().call<StoredEntityRow>(
        [this](EntityStore& store, EntityStore::Done<StoredEntityRow> done) {
            if (storage().has_queue_calls())
                return store.load_entity_row(claim(), entity_.shard(), std::move(done));
            store.load_in_shard(claim(), entity_.shard(),
                                [done = std::move(done)](result<StoredState> stored) mutable {
                                    if (!stored) return done(std::move(stored).error());
                                    done(StoredEntityRow{*std::move(stored)});
                                });
        });
}

void Row::commit_state(EntityStore& store, std::uint64_t version, TurnChanges changes,
                       EntityStore::Done<void> done) {
    const std::uint64_t shape = changes.state ? entity_.note_state_write(changes.state->size()) : 0;
    if (!storage().has_queue_calls() && entity_.context().type.is_durable)
        return store.commit_turns(claim(), version, std::move(changes), std::move(done));
    if (!storage().has_queue_calls())
        return store.save(claim(), version, *std::move(changes.state), std::move(done));
    store.commit_checked_turns(claim(), version, {.changes = std::move(changes), .shape = shape},
                               [done = std::move(done)](const result<CommitVerdict>& verdict) mutable {
                                   done(verdict ? result<void>{} : result<void>{verdict.error()});
                               });
}

void Row::release_if_unused() const {
    if (version_ != 0 || reminder_sequence_ != 0 || !entity_.may_release_claim()) return;
    if (const auto store = storage().store())
        store->release_claim(claim(), entity_.shard(), [](const result<void>&) {});
}

bool Row::is_in_doubt() const noexcept { return doubts_ != entity_.context().generation->doubts(); }

boost::asio::awaitable<bool> Row::verify() {
    auto claiming = read_state();
    const auto outcome = co_await std::move(claiming);
    if (outcome) doubts_ = entity_.context().generation->doubts();
    if (outcome || outcome.error() == Errc::fenced) co_return outcome.has_value();
    // The caller repeats it at once.
    auto wait = pause();
    co_await std::move(wait);
    throw ErrorException{outcome.error()};
}

// --- writes and reads

boost::asio::awaitable<void> Row::commit(TurnChanges changes) {
    ++version_;
    for (;;) {
        auto write = storage().call<void>([&](EntityStore& store, EntityStore::Done<void> done) {
            commit_state(store, version_, changes, std::move(done));
        });
        auto outcome = co_await std::move(write);
        if (outcome || outcome.error() != Errc::limit_reached) co_return check(std::move(outcome));
        auto wait = pause();
        co_await std::move(wait);
    }
}

boost::asio::awaitable<void> Row::write(std::optional<std::string> state) {
    const std::uint64_t version = ++version_;
    auto commit = storage().call<void>([&](EntityStore& store, EntityStore::Done<void> done) {
        if (state)
            commit_state(store, version, {std::move(state)}, std::move(done));
        else
            store.erase(claim(), version, std::move(done));
    });
    auto outcome = co_await std::move(commit);
    check(std::move(outcome));
}

boost::asio::awaitable<void> Row::write_when_room(std::string state) {
    for (;;) {
        try {
            auto attempt = write(state);
            co_await std::move(attempt);
            co_return;
        } catch (const ErrorException& failure) {
            if (failure.error() != Errc::limit_reached) throw;
        }
        auto wait = pause();
        co_await std::move(wait);
    }
}

boost::asio::awaitable<void> Row::write_reminder(ReminderChange change) {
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

boost::asio::awaitable<std::vector<StoredReminder>> Row::read_rows(WallTime due_by) {
    using Rows = std::vector<StoredReminder>;
    auto read = storage().call<Rows>([this, due_by](EntityStore& store, EntityStore::Done<Rows> done) {
        store.reminders_of(claim(), due_by, std::move(done));
    });
    auto outcome = co_await std::move(read);
    co_return check(std::move(outcome));
}

} // namespace muster::sharding
