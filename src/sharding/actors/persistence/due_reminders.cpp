// SPDX-License-Identifier: Apache-2.0
#include "due_reminders.hpp"

#include "base/setting_limits.hpp"
#include "row.hpp"
#include "sharding/actors/actor_host.hpp"
#include "sharding/actors/durable/row_names.hpp"

namespace muster::sharding {
namespace {

/// The asks of further ones fail, and they wake the key again.
constexpr std::size_t wakers_max = 16'384;
/// A reminder that is this late may have failed, or ended its process.
constexpr std::int64_t suspect_after_ms = 2000;
constexpr std::int64_t late_reminder_ms = 5000;
/// A sender with this many sends behind a failing one is slowed down.
constexpr std::size_t blocked_sends_max = 1024;
constexpr std::int64_t blocked_sender_pause_ms = 5000;

} // namespace

bool DueReminders::DueRow::is_send() const noexcept { return name.starts_with(send_name_front); }
std::string DueReminders::DueRow::sender() const { return name.substr(0, sender_name_bytes); }

WallTime DueReminders::now() const noexcept { return cell_.host().loop().runtime().wall_now(); }

void DueReminders::queue_step() { cell_.enqueue({.source = EntityLetter::Source::Reminders}); }

void DueReminders::wake(const Wake& wake, Responder waker) {
    if (wakers_.empty() && next_wakers_.empty()) queue_step();
    if (next_wakers_.size() < wakers_max) next_wakers_.push_back(std::move(waker));
    if (wake.now_ms <= now().ms + clock_lead_ms_max) woken_for_ = std::max(woken_for_, WallTime{wake.now_ms});
}

bool DueReminders::needs_commit() const {
    if (!has_next()) return false;
    const detail::ActorHandler* const handler = cell_.host().context().find(rows_[next_].record.manifest);
    return rows_[next_].is_counted || (handler && handler->is_coroutine);
}

boost::asio::awaitable<void> DueReminders::step(Turn& turn) {
    progress_ = has_next() ? Progress::Preparing : Progress::Reading;
    if (has_next()) return handle(turn, rows_[next_]);
    return read();
}

void DueReminders::block(const std::string& sender, std::string_view message) {
    blocked_[sender] += SendWakes::weight_of(message);
    ++blocked_rows_;
}

void DueReminders::skip_blocked() {
    for (; has_next() && rows_[next_].is_send(); ++next_) {
        const DueRow& send = rows_[next_];
        if (changed_.contains(send.name)) continue;
        const bool waits = send.record.attempts > 0 && send.record.time_ms > now().ms;
        if (!waits && (blocked_.empty() || !blocked_.contains(send.sender()))) return;
        block(send.sender(), send.record.payload);
    }
}

/// A paused entity still handles sends, so it passes its pause on. Half of it, so that a cycle comes to rest.
WakeReply DueReminders::pauses_of_senders() const {
    WakeReply reply;
    if (const auto until = cell_.commits() ? cell_.commits()->paused_until() : std::nullopt) {
        const std::int64_t half_ms = (*until - cell_.host().loop().now()) / std::chrono::milliseconds{2};
        for (const DueRow& row : rows_)
            if (row.is_send()) reply.pause_ms[row.sender()] = half_ms;
    }
    for (const auto& [sender, sends] : blocked_)
        if (sends >= blocked_sends_max) reply.pause_ms[sender] = blocked_sender_pause_ms;
    return reply;
}

void DueReminders::end_pass() {
    // Without rows the read may have failed.
    if (!rows_.empty()) cell_.host().context().meter->note_blocked_sends(cell_.key(), blocked_rows_);
    const WakeReply pauses = pauses_of_senders();
    const std::string reply = pauses.pause_ms.empty() ? "" : encode_record(pauses);
    for (Responder& waker : std::exchange(wakers_, {}))
        waker.reply({.manifest = reply_manifest, .payload = payload_of(reply)});
    blocked_.clear();
    blocked_rows_ = 0;
    rows_.clear();
    next_ = 0;
    suspects_one_ = true;
    suspects_all_ = false;
}

bool DueReminders::on_step_ended() {
    if (progress_ != Progress::Reading && progress_ != Progress::Counted) {
        const DueRow& row = rows_[next_++];
        TypeMeter& meter = *cell_.host().context().meter;
        if (is_in_handler())
            meter.note_attempt(cell_.key(), row.title(),
                               row.unreadable ? reminder_back_off.longest
                                              : reminder_back_off.after(row.record.attempts));
        if (has_succeeded() && !row.is_send()) meter.note_attempt(cell_.key(), row.title(), std::nullopt);
        if (row.is_send() && !has_succeeded()) block(row.sender(), row.record.payload);
        if (is_in_handler())
            cell_.host().context().node.count(row.is_send() ? "sharding.sends.failed"
                                                            : "sharding.reminders.failed");
        if (is_in_handler() && !row.is_counted && cell_.commits()) cell_.commits()->add(next_attempt_of(row));
    }
    skip_blocked();
    if (!has_next()) end_pass();
    if (!has_next() && next_wakers_.empty()) return false;
    if (cell_.stays()) {
        queue_step();
        return true;
    }
    // For the next entity. After a failure the store offers them again instead, with a pause.
    if ((has_succeeded() || cell_.fate() == Cell::Fate::None) && !cell_.host().context().is_halted)
        cell_.enqueue({std::string{wake_manifest}, encode_record(Wake{})});
    return false;
}

boost::asio::awaitable<void> DueReminders::read() {
    wakers_ = std::exchange(next_wakers_, {});
    if (const std::int64_t lead = woken_for_.ms - now().ms; lead > 0) {
        auto pause = cell_.host().loop().runtime().sleep_for(
            std::chrono::milliseconds{std::min(lead, clock_lead_ms_max) + 1});
        static_cast<void>(co_await std::move(pause));
    }
    changed_.clear();
    for (const ReminderChange* const change :
         cell_.commits() ? cell_.commits()->unsettled() : std::vector<const ReminderChange*>{}) {
        changed_.insert(change->name);
        if (change->message && change->name.starts_with(send_name_front))
            block(change->name.substr(0, sender_name_bytes), *change->message);
    }
    auto reading = cell_.row().read_reminders(now());
    auto stored = co_await std::move(reading);
    std::ranges::sort(stored.value(), {},
                      [](const StoredReminder& one) { return std::tie(one.due, one.name); });
    for (StoredReminder& one : *stored) {
        auto record = decode_record<ReminderRecord>(one.message);
        DueRow& row = rows_.emplace_back(DueRow{std::move(one.name), one.due, {}});
        if (record)
            row.record = *std::move(record);
        else
            row.unreadable = std::move(one.message);
        if (row.record.attempts == 0 && !row.is_send()) row.record.time_ms = row.due.ms;
    }
}

/// Sends are often late in thousands. So only the first is suspect, unless that has been tried again and
/// again.
bool DueReminders::is_suspect(const DueRow& row) {
    suspects_all_ = suspects_all_ || row.record.attempts > 1;
    if (row.record.attempts > 0) return true;
    return now().ms - row.record.time_ms >= suspect_after_ms &&
           (!row.is_send() || std::exchange(suspects_one_, false) || suspects_all_);
}

/// A send stays due, so that every pass sees what its sender's later ones wait for.
ReminderChange DueReminders::next_attempt_of(const DueRow& row) const {
    ReminderRecord record = row.record;
    const WallTime retry_at =
        now() + (row.unreadable ? reminder_back_off.longest : reminder_back_off.after(record.attempts++));
    if (row.is_send()) record.time_ms = retry_at.ms;
    return {.name = row.name,
            .due = row.is_send() ? row.due : retry_at,
            .wake_at = retry_at,
            .message = row.unreadable.value_or(encode_record(record))};
}

boost::asio::awaitable<void> DueReminders::handle(Turn& turn, DueRow& row) {
    turn.is_const = true;
    if (changed_.contains(row.name)) co_return;
    if (row.name.starts_with(reply_name_front)) {
        auto expiry = finish(row);
        co_return co_await std::move(expiry);
    }
    const ActorContext& context = cell_.host().context();
    turn.rename(row.title());
    // The attempt is stored before the handler, so that one which ends the process counts too.
    if (!row.is_counted && is_suspect(row)) {
        if (row.record.attempts > 0)
            context.report(Trouble::ReminderFailing, cell_.key(), turn.manifest(),
                           {Errc::closed,
                            {},
                            "it has failed at least " + std::to_string(row.record.attempts) +
                                " times, and is tried again"});
        auto counting = cell_.row().write_reminder(next_attempt_of(row));
        co_await std::move(counting);
        row.is_counted = true;
        progress_ = Progress::Counted;
        if (cell_.commits() || changed_.contains(row.name)) co_return;
    }

    progress_ = Progress::InHandler;
    if (const auto late_ms = now().ms - row.due.ms; !row.is_send() && late_ms > late_reminder_ms)
        context.meter->note(TypeMeter::LateReminder,
                            {Errc::timed_out, {}, fmt::format("it runs {} s late", late_ms / 1000)},
                            cell_.key(), turn.manifest());
    const detail::ActorHandler* const handler = context.find(row.record.manifest);
    if (row.unreadable) co_return turn.reject(decode_record<ReminderRecord>(*row.unreadable).error());
    if (!handler) co_return turn.reject(ActorContext::unknown(row.record.manifest));
    turn.is_const = handler->is_const;
    auto job = handler->start(*cell_.actor(), payload_of(row.record.payload), turn);
    if (job.valid()) co_await std::move(job);
    if (turn.take_failure() || turn.is_overdue || cell_.is_doomed()) co_return;
    progress_ = Progress::Succeeded;
    auto finishing = finish(row);
    co_await std::move(finishing);
}

boost::asio::awaitable<void> DueReminders::finish(DueRow& row) {
    Row& own = cell_.row();
    if (std::string state = own.saves_by_itself() ? cell_.encode_state() : "";
        own.saves_by_itself() && own.differs(state)) {
        auto save = own.write(std::move(state));
        co_await std::move(save);
    }
    if (changed_.contains(row.name)) co_return;
    ReminderChange change{.name = row.name, .due = now()};
    if (const auto period = std::min<std::int64_t>(row.record.period_ms, setting_duration_max.count());
        period > 0) {
        change.due.ms += period - std::max<std::int64_t>(change.due.ms - row.record.time_ms, 0) % period;
        change.message = encode_record(ReminderRecord{row.record.manifest, row.record.payload, period});
    }
    change.wake_at = change.due;
    auto write = own.write_reminder(std::move(change));
    co_await std::move(write);
}

} // namespace muster::sharding
