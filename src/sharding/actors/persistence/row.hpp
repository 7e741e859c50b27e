// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Row: one entity's claim on its key in the store, its saves and its reminders.
#include "due_reminders.hpp"
#include "sharding/actors/durable/commits.hpp"
#include "sharding/actors/overload/start_queue.hpp"
#include "sharding/actors/turns/turns.hpp"
#include "storage.hpp"
#include <set>

namespace muster::sharding {

/// The coroutines run in turns of the entity, and throw ErrorException. A fenced one dooms the entity.
class Row {
public:
    explicit Row(Cell& cell) noexcept : seat(cell), cell_(cell) {}

    /// Adds the generation to `fence`. `known_version` is that of a handed-over state.
    boost::asio::awaitable<StoredState> load(KeyFence fence, std::uint64_t known_version);
    void note_loaded() {
        is_unavailable_ = false;
        seat.note_use();
    }
    /// The load has not succeeded in time, or a later call has not reached the store.
    bool is_unavailable() const noexcept { return is_unavailable_; }
    /// Whether a second cluster may have claimed the row since the last load() or verify().
    bool is_in_doubt() const noexcept;
    /// Has the entity reloaded if that is so.
    boost::asio::awaitable<void> verify();
    enum class Verification : std::uint8_t { Passed, Running, Failed, Stale };
    Verification verification() const noexcept { return verification_; }
    void note_unverified() noexcept { verification_ = Verification::Failed; }
    static std::uint64_t digest_of(std::string_view state);
    std::uint64_t version() const noexcept { return version_; }
    /// Removes the row of a passivated entity that was never written.
    void release_if_unused() const;
    /// Without a state it erases.
    boost::asio::awaitable<void> write(std::optional<std::string> state);
    /// The same, but it waits while too many calls wait for the store, as when all entities stop at once.
    boost::asio::awaitable<void> write_when_room(const std::string& state);

    /// Waits in the same way.
    boost::asio::awaitable<void> commit(TurnChanges changes);

    // ActorOptions::save_interval
    bool saves_by_itself() const noexcept;
    bool has_unsaved() const noexcept;
    bool differs(std::string_view state) const { return digest_of(state) != digest_; }
    /// The entity's state is the stored one.
    void note_unchanged();
    void note_turn();
    /// Reports a failure, and leaves the state for the next attempt.
    boost::asio::awaitable<void> save_if_changed();
    /// Its turn has ended, or was abandoned.
    void note_save_ended() noexcept { --saves_; }

    boost::asio::awaitable<result<std::vector<StoredReminder>>> read_reminders(WallTime due_by);
    /// For an entity that has not started. False, without a change, if a reminder or a send is due.
    boost::asio::awaitable<bool> remove_expired_replies();
    /// For a DurableActor it only joins the turn's changes.
    boost::asio::awaitable<void> write_reminder(ReminderChange change);
    /// The same for the application. Without a message it removes the reminder. For a DurableActor it takes
    /// effect in this call, and returns no coroutine.
    boost::asio::awaitable<void> change_reminder(std::string name, WallTime due,
                                                 std::optional<std::string> message);
    /// As change_reminder(), but a stored reminder with the same record keeps its time.
    boost::asio::awaitable<void> keep_reminder(std::string name, WallTime due, ReminderRecord record);

    StartQueue::Seat seat;
    std::unique_ptr<Commits> commits;            ///< of a DurableActor that has its state
    std::unique_ptr<DueReminders> due_reminders; ///< from a Wake until they are handled

private:
    boost::asio::awaitable<void> write_and_note(ReminderChange change);
    boost::asio::awaitable<result<StoredState>> read_state();
    Storage& storage() const noexcept;
    KeyClaim claim() const;
    template <class T>
    T check(result<T> outcome);

    Cell& cell_;
    KeyFence fence_;
    std::uint64_t version_ = 0;
    std::uint64_t digest_ = 0; ///< of the stored state; 0 if that is unknown
    std::uint64_t reminder_sequence_ = 0;
    std::unique_ptr<Alarm> save_alarm_;

    std::uint32_t doubts_ = 0; ///< Generation::doubts() at the last claim
    Verification verification_ = Verification::Passed;
    bool is_unavailable_ = true;
    bool is_save_due_ = false;
    std::uint8_t saves_ = 0;      ///< turns of save_if_changed(); a second one ends at once
    bool has_just_saved_ = false; ///< the turn that is ending was save_if_changed()
};

} // namespace muster::sharding
