// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DueReminders: handles the due reminders and the stored sends of one entity, each in a turn of its own.
#include "sharding/actors/turns/turns.hpp"
#include <set>

namespace muster::sharding {

/// It works in *passes*: a read of the store, and then the rows in order. Each step is a letter of the key.
/// A row stays in the store until its handler has succeeded.
class DueReminders {
public:
    /// A waker's clock may be this far ahead, and its reminders are still on time.
    static constexpr std::int64_t clock_lead_ms_max = 1000;

    explicit DueReminders(Cell& cell) noexcept : cell_(cell) {}

    /// `waker` gets a reply after a pass that begins later.
    void wake(const Wake& wake, Responder waker);
    /// The entity has set or removed it, so what was read is outdated.
    void note_changed(const std::string& name) { changed_.insert(name); }

    /// Whether the next step is about a row, and not the read.
    bool has_next() const noexcept { return next_ < rows_.size(); }
    /// Whether it must wait for the earlier turns' commits.
    bool needs_commit() const;
    boost::asio::awaitable<void> step(Turn& turn);
    bool is_in_handler() const noexcept { return progress_ == Progress::InHandler; }
    bool has_succeeded() const noexcept { return progress_ == Progress::Succeeded; }
    /// The step's changes were undone.
    void note_undone() noexcept {
        if (has_succeeded()) progress_ = Progress::InHandler;
    }
    /// False if no step follows.
    bool on_step_ended();

private:
    enum class Progress : std::uint8_t { Reading, Preparing, Counted, InHandler, Succeeded };
    struct DueRow {
        bool is_send() const noexcept;
        std::string sender() const;
        std::string title() const { return is_send() ? "send " + record.manifest : "reminder " + name; }

        std::string name;
        WallTime due;
        ReminderRecord record;
        std::optional<std::string> unreadable{}; ///< its bytes, in place of `record`
        bool is_counted = false;
    };

    WallTime now() const noexcept;
    void queue_step();
    void block(const std::string& sender, std::string_view message);
    void skip_blocked();
    WakeReply pauses_of_senders() const;
    void end_pass();
    boost::asio::awaitable<void> read();
    boost::asio::awaitable<void> handle(Turn& turn, DueRow& row);
    bool is_suspect(const DueRow& row);
    ReminderChange next_attempt_of(const DueRow& row) const;
    boost::asio::awaitable<void> finish(DueRow& row);

    Cell& cell_;
    std::vector<DueRow> rows_;
    std::size_t next_ = 0;
    std::set<std::string> changed_;
    /// The senders with a failing send, and the weight of their sends that wait.
    std::map<std::string, std::size_t> blocked_;
    std::size_t blocked_rows_ = 0;
    std::vector<Responder> wakers_; ///< of this pass
    std::vector<Responder> next_wakers_;
    WallTime woken_for_{};
    Progress progress_ = Progress::Reading;
    bool suspects_one_ = true;
    bool suspects_all_ = false;
};

} // namespace muster::sharding
