// SPDX-License-Identifier: Apache-2.0
#include "stored_messages.hpp"

#include "entity_store/row_names.hpp"
#include "send_wakes.hpp"
#include "sharding/actors/common/back_off.hpp"

namespace muster::sharding {
namespace {

/// A waker's clock may be this far ahead, and its reminders are still on time. NTP keeps clocks far closer.
constexpr std::int64_t clock_lead_ms_max = 1000;
/// Far above the loops of a cluster. The asks of further wakers fail, and they wake the key again.
constexpr std::size_t wakers_max = 16'384;
/// A message that is this late may have ended its process: the store offers it again only after 3 s.
constexpr std::int64_t suspect_after_ms = 2000;
/// Above the 3 s after which the store repeats an offer, so that one lost Wake is no cause for concern.
constexpr std::int64_t late_reminder_ms = 5000;
/// One batch of a commit. After that many stored messages, the messages that wait in memory have their go.
constexpr std::size_t turns_in_a_row_max = 1024;
/// A sender with this many sends behind a failing one is slowed down.
constexpr std::size_t blocked_sends_max = 1024;
constexpr std::int64_t blocked_sender_pause_ms = 5000;

} // namespace

StoredMessages::~StoredMessages() {
    for (std::vector<Responder>* const wakers : {&wakers_, &next_wakers_})
        for (Responder& waker : *wakers)
            waker.fail({Errc::closed, {}, "the entity has stopped, or did not start"});
}

void StoredMessages::wake(const Wake& wake, Responder waker) {
    wants_pass_ = true;
    if (waker && next_wakers_.size() < wakers_max) next_wakers_.push_back(std::move(waker));
    if (wake.now_ms <= entity_.wall_now().ms + clock_lead_ms_max)
        woken_for_ = std::max(woken_for_, WallTime{wake.now_ms});
}

void StoredMessages::note_changed(const std::string& name) {
    changed_.insert(name);
    set_after_run_.erase(name);
}

void StoredMessages::set_after_run(ReminderMessage reminder) {
    const std::string name = reminder.name;
    set_after_run_.insert_or_assign(name, std::move(reminder));
    wants_pass_ = true;
}

// --- a pass

void StoredMessages::begin_pass() {
    wants_pass_ = false;
    is_in_pass_ = true;
    wakers_ = std::exchange(next_wakers_, {});
}

boost::asio::awaitable<void> StoredMessages::read_at_activation() {
    begin_pass();
    auto reading = row_.read_rows(WallTime{entity_.wall_now().ms + clock_lead_ms_max});
    auto rows = co_await std::move(reading);
    take_rows(std::move(rows));
}

boost::asio::awaitable<void> StoredMessages::read() {
    if (const std::int64_t lead = woken_for_.ms - entity_.wall_now().ms; lead > 0) {
        const std::chrono::milliseconds time{std::min(lead, clock_lead_ms_max) + 1};
        auto pause = entity_.loop().runtime().sleep_for(time);
        static_cast<void>(co_await std::move(pause));
    }
    changed_.clear();
    for (const ReminderChange* const change : writer_.unsettled()) {
        changed_.insert(change->name);
        if (change->message && store::is_send_name(change->name))
            block(SentMessage{{.name = change->name, .payload = *change->message}});
    }
    auto reading = row_.read_rows(entity_.wall_now());
    auto rows = co_await std::move(reading);
    take_rows(std::move(rows));
}

void StoredMessages::take_rows(std::vector<StoredReminder> rows) {
    has_read_rows_ = !rows.empty();
    std::ranges::sort(rows, {}, [](const StoredReminder& row) { return std::tie(row.due, row.name); });
    const WallTime now = entity_.wall_now();
    for (StoredReminder& stored : rows) {
        StoredRow row = parse_row(std::move(stored));
        if (auto* const send = std::get_if<SentMessage>(&row)) {
            senders_.emplace(send->sender());
            sends_.push_back(std::move(*send));
        } else if (auto* const reply = std::get_if<KeptReply>(&row)) {
            if (reply->expires_at <= now) expired_.push_back(std::move(reply->name));
        } else if (auto& reminder = std::get<ReminderMessage>(row); reminder.next_attempt_at <= now) {
            reminders_.push_back(std::move(reminder));
        } else {
            has_early_reminder_ = wants_pass_ = true;
            woken_for_ = std::max(woken_for_, reminder.next_attempt_at);
        }
    }
}

void StoredMessages::block(const SentMessage& send) {
    blocked_[std::string{send.sender()}] += SendWakes::weight_of(send.payload);
    ++blocked_rows_;
}

void StoredMessages::skip_outdated_rows() {
    for (; !sends_.empty(); sends_.pop_front()) {
        const SentMessage& send = sends_.front();
        if (changed_.contains(send.name)) continue;
        const bool waits = send.attempts > 0 && send.next_attempt_at > entity_.wall_now();
        if (!waits && !blocked_.contains(send.sender())) break;
        block(send);
    }
    while (!reminders_.empty() && changed_.contains(reminders_.front().name)) reminders_.pop_front();
    while (!expired_.empty() && changed_.contains(expired_.back())) expired_.pop_back();
    if (is_in_pass_ && !has_rows()) end_pass();
}

/// A paused entity still handles sends, so it passes its pause on. Half of it, so that a cycle comes to rest.
WakeReply StoredMessages::pauses_of_senders() const {
    WakeReply reply;
    if (const auto until = writer_.paused_until())
        for (const std::string& sender : senders_)
            reply.pause_ms[sender] = (*until - entity_.loop().now()) / std::chrono::milliseconds{2};
    for (const auto& [sender, sends] : blocked_)
        if (sends >= blocked_sends_max) reply.pause_ms[sender] = blocked_sender_pause_ms;
    return reply;
}

void StoredMessages::end_pass() {
    // Without rows the read may have failed.
    if (has_read_rows_) entity_.context().meter->note_blocked_sends(entity_.key(), blocked_rows_);
    const WakeReply pauses = pauses_of_senders();
    const std::string reply = pauses.pause_ms.empty() ? "" : encode_record(pauses);
    for (Responder& waker : std::exchange(wakers_, {}))
        waker.reply({.manifest = reply_manifest, .payload = payload_of(reply)});
    senders_.clear();
    blocked_.clear();
    blocked_rows_ = 0;
    is_in_pass_ = has_read_rows_ = has_early_reminder_ = suspects_all_sends_ = false;
    suspects_one_send_ = true;
}

std::vector<ReminderChange> StoredMessages::end_empty_pass() {
    std::vector<ReminderChange> removals;
    for (std::string& name : std::exchange(expired_, {})) removals.push_back(removal_of(std::move(name)));
    end_pass();
    return removals;
}

// --- choosing the next step

const StoredMessage& StoredMessages::next_message() const {
    if (!sends_.empty()) return sends_.front();
    return reminders_.front();
}

/// Sends are often late in thousands. So only the first is suspect, unless that has been tried again and
/// again.
bool StoredMessages::is_suspect(const StoredMessage& message, bool is_send) const {
    if (message.attempts > 0) return true;
    const bool is_late = entity_.wall_now().ms - message.next_attempt_at.ms >= suspect_after_ms;
    return is_late && (!is_send || suspects_one_send_ || suspects_all_sends_);
}

StoredMessages::Step StoredMessages::advance(std::size_t waiting) {
    if (is_reading_ || attempt_) return Step::None;
    skip_outdated_rows();
    if (!is_in_pass_) {
        if (!wants_pass_) return Step::None;
        begin_pass();
        // A waiting coroutine needs a moment without a commit, which one short pass after another would deny.
        messages_ahead_ = waiting;
        is_reading_ = true;
        entity_.run_task({.name = "reminder", .is_exclusive = false}, read(),
                         [this](const TurnOutcome&) { is_reading_ = false; });
        return Step::Started;
    }

    if (turns_in_a_row_ >= turns_in_a_row_max) {
        turns_in_a_row_ = 0;
        messages_ahead_ = waiting;
    }
    messages_ahead_ = std::min(messages_ahead_, waiting);
    if (messages_ahead_ > 0) return Step::None;

    if (sends_.empty() && reminders_.empty()) {
        if (!writer_.lets_turn_start(false)) return Step::Waits;
        ++turns_in_a_row_;
        ReminderChange removal = removal_of(std::move(expired_.back()));
        expired_.pop_back();
        writer_.write_after_turn(std::move(removal), false);
        return Step::Started;
    }
    const StoredMessage& message = next_message();
    const detail::ActorHandler* const handler = entity_.context().find(message.manifest);
    const bool is_counted_first = is_suspect(message, !sends_.empty());
    const bool may_await = handler && handler->is_coroutine;
    if (!writer_.lets_turn_start(may_await)) return Step::Waits;
    const bool is_quick = writer_.writes_in_batches() && !may_await && !is_counted_first;
    turns_in_a_row_ += is_quick ? 1 : turns_in_a_row_max;
    begin_attempt(is_counted_first);
    return Step::Started;
}

// --- one attempt

StoredMessage& StoredMessages::attempted() {
    return std::visit([](StoredMessage& message) -> StoredMessage& { return message; },
                      attempt_.value().message);
}

void StoredMessages::begin_attempt(bool is_counted_first) {
    const auto take_first = [this](auto& queue) {
        std::string title = title_of(queue.front());
        attempt_.emplace(Attempt{std::move(queue.front()), std::move(title)});
        queue.pop_front();
    };
    if (sends_.empty()) {
        take_first(reminders_);
    } else {
        suspects_one_send_ = suspects_one_send_ && !is_counted_first;
        suspects_all_sends_ = suspects_all_sends_ || sends_.front().attempts > 1;
        take_first(sends_);
    }
    if (!is_counted_first) return run_attempt();

    // The attempt is stored before its turn, so that one which ends the process counts too.
    if (const std::uint64_t attempts = attempted().attempts; attempts > 0)
        entity_.context().report(
            Trouble::ReminderFailing, entity_.key(), attempt_.value().title,
            {Errc::closed, {}, fmt::format("it has failed at least {} times, and is tried again", attempts)});
    writer_.write_before_turn(count_attempt(), [this](const TurnOutcome& written) {
        const bool may_run = entity_.life().handles_messages() && entity_.claim() == TurnOwner::Claim::Valid;
        if (!written.failure && may_run && !changed_.contains(attempted().name)) return run_attempt();
        if (const auto* const send = std::get_if<SentMessage>(&attempt_.value().message)) block(*send);
        end_attempt();
    });
}

ReminderChange StoredMessages::count_attempt() {
    StoredMessage& message = attempted();
    const auto pause =
        message.unreadable ? reminder_back_off.longest : reminder_back_off.after(message.attempts);
    message.next_attempt_at = entity_.wall_now() + pause;
    ++message.attempts;
    attempt_.value().is_counted = true;
    return std::visit([](const auto& counted) { return row_of(counted); }, attempt_.value().message);
}

void StoredMessages::run_attempt() {
    const ActorContext& context = entity_.context();
    const Attempt& attempt = attempt_.value();
    const StoredMessage& message = attempted();
    const auto* const reminder = std::get_if<ReminderMessage>(&attempt.message);
    if (const std::int64_t late_ms = reminder ? entity_.wall_now().ms - reminder->scheduled_at.ms : 0;
        late_ms > late_reminder_ms && message.attempts <= 1)
        context.meter->note(TypeMeter::LateReminder,
                            {Errc::timed_out, {}, fmt::format("it runs {} s late", late_ms / 1000)},
                            entity_.key(), attempt.title);

    const Incoming incoming{.manifest = attempt.title, .payload = message.payload};
    if (const detail::ActorHandler* const handler =
            message.unreadable ? nullptr : context.find(message.manifest))
        return entity_.run_stored_message(*handler, incoming,
                                          [this](const TurnOutcome& outcome) { on_turn_ended(outcome); });
    Call call{context, entity_.key(), incoming};
    call.reject(message.unreadable ? decode_record<ReminderRecord>(*message.unreadable).error()
                                   : ActorContext::unknown(message.manifest));
    on_turn_ended({.refusal = *call.refusal()});
}

void StoredMessages::on_turn_ended(const TurnOutcome& outcome) {
    const ActorContext& context = entity_.context();
    const Attempt& attempt = attempt_.value();
    const auto* const send = std::get_if<SentMessage>(&attempt.message);
    const bool has_succeeded = !outcome.failure && !outcome.refusal && !entity_.life().is_discarded();
    std::optional<ReminderChange> change;
    if (has_succeeded) {
        if (!send) context.meter->note_attempt(entity_.key(), attempt.title, std::nullopt);
        change = change_after_success();
    } else {
        if (!attempt.is_counted && !changed_.contains(attempted().name)) change = count_attempt();
        const std::chrono::milliseconds pause{attempted().next_attempt_at.ms - entity_.wall_now().ms};
        context.meter->note_attempt(entity_.key(), attempt.title, pause);
        context.node.count(send ? "sharding.sends.failed" : "sharding.reminders.failed");
        if (send) block(*send);
    }
    end_attempt();
    writer_.write_after_turn(std::move(change), has_succeeded);
}

std::optional<ReminderChange> StoredMessages::change_after_success() {
    const std::string& name = attempted().name;
    if (changed_.contains(name)) return std::nullopt;
    if (const auto later = set_after_run_.extract(name); later && !entity_.life().is_erased())
        return row_of(later.mapped());
    auto* const reminder = std::get_if<ReminderMessage>(&attempt_.value().message);
    if (!reminder || reminder->period.count() == 0) return removal_of(name);

    // The next tick is on the reminder's grid. Those that it has missed are skipped.
    const WallTime now = entity_.wall_now();
    const std::chrono::milliseconds late{std::max<std::int64_t>(now.ms - reminder->scheduled_at.ms, 0)};
    reminder->next_attempt_at = now + (reminder->period - late % reminder->period);
    reminder->attempts = 0;
    return row_of(*reminder);
}

/// The wakers get their reply also if this turn has ended the entity.
void StoredMessages::end_attempt() {
    attempt_.reset();
    skip_outdated_rows();
}

} // namespace muster::sharding
