// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Commits: makes each turn of a DurableActor a transaction (internals/actors.md, Durable turns).
#include "kept_replies.hpp"
#include "send_wakes.hpp"
#include "sharding/actors/turns/call.hpp"

namespace muster::sharding {

/// A turn's changes join the *open* batch when it succeeds. One batch at a time is being written, and an
/// output waits for the newest batch that its turn has seen.
class Commits {
public:
    /// Called once: with null after the commit, or with the reason why there is none.
    using Output = UniqueFunction<void(const Error*)>;

    /// `state` is what a new entity of this key would start with.
    Commits(Cell& cell, std::string state);
    ~Commits();
    Commits(const Commits&) = delete;
    Commits& operator=(const Commits&) = delete;

    // For the running turn. These throw ErrorException.
    static Commits& of_turn(const Cell& cell);
    void change_reminder(ReminderChange change);
    bool has_changed(const std::string& reminder) const {
        return after_start.contains(reminder) || (turn_ && turn_->reminders.contains(reminder));
    }
    void send(const detail::ActorLink& to, std::string_view key, const detail::ActorMessage& message);
    void erase() { turn().erases = true; }
    void hold(Output output) { turn().outputs.push_back(std::move(output)); }
    /// What its asker gets. The first one counts.
    void set_outcome(result<std::string> outcome) {
        if (!outcome_) outcome_ = std::move(outcome);
    }

    /// Answers the ask if it repeats an earlier one. Otherwise the next turn keeps its reply under that key.
    bool repeats(const Incoming& ask, std::string_view idempotency_key);
    bool knows_replies() const noexcept { return replies_ != nullptr; }
    boost::asio::awaitable<void> load_replies();

    /// Keeps or undoes the turn's changes, and says whether it has kept them.
    bool end_turn(Call& call, bool has_failed, bool is_const);
    // Between turns.
    void add(ReminderChange change);
    void after_commit(Output output);

    bool is_due() const noexcept { return open_ && !writing_; }
    boost::asio::awaitable<void> commit();
    void on_commit_ended(const std::optional<Error>& failure);

    /// A turn that may await must see only what is committed.
    bool lets_turn_start(bool may_await) const noexcept;
    /// Its sends pile up, so it takes no sender's message for this long.
    void pause(Duration time) noexcept;
    std::optional<Instant> paused_until() const noexcept;
    /// Its own reminders that a read of the store may not reflect yet.
    std::vector<const ReminderChange*> unsettled() const;

    /// What on_start's calls of remind_every() have left to do, by name. A later change cancels that.
    std::map<std::string, boost::asio::awaitable<void>> after_start;

private:
    struct Batch {
        std::size_t rows() const noexcept { return reminders.size() + sends.size(); }

        std::map<std::string, ReminderChange> reminders;
        std::vector<std::pair<SendWakes::Recipient, std::string>> sends; ///< with their ReminderRecord
        std::vector<Output> outputs;
        std::size_t bytes = 0;
        std::size_t tells = 0; ///< that it has handled
        bool has_state = false;
        bool erases = false;
    };

    static Batch& made(std::unique_ptr<Batch>& batch);
    Batch& turn() { return made(turn_); }
    WallTime now() const noexcept;
    void charge(std::size_t bytes);
    result<void> take_state();
    bool is_unchanged() const;
    bool restore_state() const;
    void undo_turn(bool is_const);
    void merge_turn();
    void keep_reply(KeptReplies::Reply reply);
    void reply(Call& call, result<std::string> outcome);
    void release(std::unique_ptr<Batch> batch, const Error* failure) const noexcept;

    Cell& cell_;
    std::string state_; ///< after the last turn that has succeeded
    std::unique_ptr<Batch> turn_;
    std::unique_ptr<Batch> open_; ///< null unless it has a change
    std::unique_ptr<Batch> writing_;
    std::optional<result<std::string>> outcome_;
    std::string reply_name_; ///< of the running turn's idempotency key
    std::unique_ptr<KeptReplies> replies_;
    Instant paused_until_{};
};

} // namespace muster::sharding
