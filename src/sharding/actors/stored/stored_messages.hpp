// SPDX-License-Identifier: Apache-2.0
#pragma once
/// StoredMessages: handles the due reminders and the sends of one active entity, each in a turn of its own
/// (internals/actors.md, Stored messages).
#include "sharding/actors/persistence/row.hpp"
#include "stored_row.hpp"
#include <deque>
#include <map>
#include <set>

namespace muster::sharding {

/// How the rows of stored messages are changed, which depends on how the entity saves.
class StoredRowWriter {
public:
    /// Whether a turn may begin now. One that may await must see only what is committed.
    virtual bool lets_turn_start(bool may_await) const noexcept = 0;
    /// Whether many turns in a row cost about as much as one.
    virtual bool writes_in_batches() const noexcept = 0;
    /// Calls `completion` once the change is durable or has failed. No message runs in between.
    virtual void write_before_turn(ReminderChange change, TurnCompletion completion) = 0;
    /// Writes the change no earlier than the effects of the turn that has just ended.
    virtual void write_after_turn(std::optional<ReminderChange> change, bool has_succeeded) = 0;
    /// The changes of the key's own rows that a read of the store may not reflect yet.
    virtual std::vector<const ReminderChange*> unsettled() const = 0;
    /// Its own sends pile up, so it takes no sender's message until then.
    virtual std::optional<Instant> paused_until() const noexcept = 0;

protected:
    ~StoredRowWriter() = default;
};

/// It works in *passes*: a read of the store, and then the rows in order.
class StoredMessages {
public:
    enum class Step : std::uint8_t {
        None,    ///< a waiting message may run
        Waits,   ///< for a commit, and no waiting message may pass it
        Started, ///< a turn or a read
    };

    StoredMessages(EntityPort& entity, Row& row, StoredRowWriter& writer) noexcept
        : entity_(entity), row_(row), writer_(writer) {}
    /// Fails the asks of the wakers that still wait, who then wake the key again.
    ~StoredMessages();
    StoredMessages(const StoredMessages&) = delete;
    StoredMessages& operator=(const StoredMessages&) = delete;

    /// `waker` gets a reply after a pass that begins later.
    void wake(const Wake& wake, Responder waker);
    /// The read of a first pass, for a key that is being activated for these Wakes.
    boost::asio::awaitable<void> read_at_activation();
    /// For a key that needs no entity, because that read has found no message. It ends the pass, and returns
    /// the removals of the replies that have expired.
    std::vector<ReminderChange> end_empty_pass();
    /// A reminder or a send is due, or will be when a waker's clock says so.
    bool has_messages() const noexcept {
        return !sends_.empty() || !reminders_.empty() || has_early_reminder_;
    }

    /// The latest time that a waker's clock has shown, or for which an early reminder was read.
    WallTime woken_for() const noexcept { return woken_for_; }

    /// The entity has set or removed this row, so what was read of it is outdated.
    void note_changed(const std::string& name);
    bool has_changed(const std::string& name) const { return changed_.contains(name); }
    /// Sets this reminder once the due one of its name has run, unless the entity changes that name first.
    void set_after_run(ReminderMessage reminder);

    /// Begins the next read or turn, if it is its go. No exclusive turn runs, and `waiting` messages wait.
    Step advance(std::size_t waiting);
    /// One of those has left the queue.
    void note_message_taken() noexcept { messages_ahead_ -= messages_ahead_ > 0 ? 1 : 0; }

    bool has_rows() const noexcept { return !sends_.empty() || !reminders_.empty() || !expired_.empty(); }
    bool has_work() const noexcept { return wants_pass_ || is_in_pass_; }
    /// It knows nothing that a new one would not.
    bool is_empty() const noexcept { return !has_work() && set_after_run_.empty(); }

private:
    /// The message whose attempt is being stored, or whose turn runs.
    struct Attempt {
        std::variant<ReminderMessage, SentMessage> message;
        std::string title;
        bool is_counted = false; ///< in the store, before its turn
    };

    void begin_pass();
    boost::asio::awaitable<void> read();
    void take_rows(std::vector<StoredReminder> rows);
    void skip_outdated_rows();
    void block(const SentMessage& send);
    void end_pass();
    WakeReply pauses_of_senders() const;

    const StoredMessage& next_message() const;
    bool is_suspect(const StoredMessage& message, bool is_send) const;
    void begin_attempt(bool is_counted_first);
    StoredMessage& attempted();
    ReminderChange count_attempt();
    void run_attempt();
    void on_turn_ended(const TurnOutcome& outcome);
    std::optional<ReminderChange> change_after_success();
    void end_attempt();

    EntityPort& entity_;
    Row& row_;
    StoredRowWriter& writer_;

    bool wants_pass_ = false;
    std::vector<Responder> next_wakers_;
    WallTime woken_for_{};
    std::map<std::string, ReminderMessage> set_after_run_;

    // The pass.
    bool is_in_pass_ = false;
    bool is_reading_ = false;
    bool has_early_reminder_ = false;
    bool has_read_rows_ = false;
    std::vector<Responder> wakers_;
    std::deque<SentMessage> sends_;
    std::deque<ReminderMessage> reminders_;
    std::vector<std::string> expired_; ///< the names of kept replies
    std::set<std::string> changed_;
    std::set<std::string, std::less<>> senders_;
    /// The senders with a failing send, and the weight of their sends that wait.
    std::map<std::string, std::size_t, std::less<>> blocked_;
    std::size_t blocked_rows_ = 0;
    std::optional<Attempt> attempt_;
    bool suspects_one_send_ = true;
    bool suspects_all_sends_ = false;

    // Taking turns with the messages in memory.
    std::size_t turns_in_a_row_ = 0;
    std::size_t messages_ahead_ = 0;
};

} // namespace muster::sharding
