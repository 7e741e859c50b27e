// SPDX-License-Identifier: Apache-2.0
#include "call_queue.hpp"

#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "batch_limit.hpp"
#include <fmt/format.h>

namespace muster::store {
namespace {

constexpr int ticks_per_timeout = 40;
/// Small calls wait for the round that is under way, so it has only about 1 MiB of large ones.
constexpr std::size_t large_call_weight = 8;

std::size_t reply_bytes(const Outcome& outcome) {
    if (!outcome) return 0;
    if (const auto* stored = std::get_if<StoredState>(&*outcome))
        return stored->state ? stored->state->size() : 0;
    if (const auto* row = std::get_if<StoredEntityRow>(&*outcome))
        return row->stored.state ? row->stored.state->size() : 0;
    const auto* rows = std::get_if<std::vector<StoredReminder>>(&*outcome);
    if (const auto* page = std::get_if<WaitingRowPage>(&*outcome)) rows = &page->rows;
    if (const auto* page = std::get_if<UpcomingRowPage>(&*outcome)) rows = &page->rows;
    std::size_t bytes = 0;
    if (rows != nullptr)
        for (const StoredReminder& row : *rows) bytes += row.message.size();
    return bytes;
}

std::shared_ptr<StoreMeter> meter_named(std::string_view name) {
    constexpr std::string_view front = "entity store ";
    if (name.starts_with(front)) name.remove_prefix(front.size());
    return std::make_shared<StoreMeter>(
        std::string{name}, [] { return Instant{std::chrono::steady_clock::now().time_since_epoch()}; });
}

} // namespace

std::size_t Job::bytes() const noexcept {
    return request.claim.key.size() + request.name.size() + request.value.size() +
           bytes_of(request.reminders) + request.reminders.size() * sizeof(ReminderChange) +
           detail_bytes(request);
}

CallQueue::CallQueue(std::string name, std::chrono::milliseconds timeout)
    : meter(meter_named(name)), name_(std::move(name)), timeout_(timeout) {}

void CallQueue::push(Call call) {
    if (fork_stamp.is_orphaned()) return call.done(orphaned_by_fork(name_));
    if (auto ok = check_limits(call.request); !ok) return call.done(ok.error());
    auto job = std::make_shared<Job>();
    job->request = std::move(call.request);
    std::unique_lock lock{mutex_};
    const bool is_closed = stop_.stop_requested();
    if (is_closed || !has_room_for(*job)) {
        lock.unlock();
        return call.done(is_closed ? closed_error() : backlog_error());
    }
    const std::uint64_t id = next_id_++;
    job->id = id;
    bytes_ += job->bytes();
    order_.add(id, job->request, job->bytes());
    waiting_.emplace_hint(waiting_.end(), id, Waiting{std::move(job), std::move(call.done), tick_});
    meter->waiting_calls.store(waiting_.size(), std::memory_order_relaxed);
    // Under the lock, because the call's completion may destroy the store.
    if (std::exchange(is_clock_idle_, false)) needs_clock_.notify_one();
    if (checks_invariants) check();
    has_work_.notify_one();
}

/// One type may fill the queue. A further quarter is kept for the types that have less than a sixteenth.
bool CallQueue::has_room_for(const Job& job) const {
    const auto fits = [&job](FairOrder::Usage used, std::size_t sixteenths) {
        return used.calls < pending_calls_max / 16 * sixteenths &&
               used.bytes + job.bytes() <= pending_bytes_max / 16 * sixteenths;
    };
    const FairOrder::Usage all{waiting_.size(), bytes_};
    return fits(all, 16) || (fits(all, 20) && fits(order_.usage_of(job.request), 1));
}

bool CallQueue::take(Jobs& jobs, std::size_t count_max, std::chrono::milliseconds pause,
                     std::size_t items_max) {
    std::unique_lock lock{mutex_};
    if (pause.count() > 0) has_work_.wait_for(lock, pause, [this] { return stop_.stop_requested(); });
    std::erase_if(jobs, [](const auto& job) { return job->is_completed.load(); });
    for (const auto& job : jobs)
        if (auto& tick = waiting_.at(job->id).progress_tick; job->is_held_up && !tick) tick = progress_tick_;
    has_work_.wait(lock, [&] { return stop_.stop_requested() || !jobs.empty() || order_.has_next(); });
    for (std::size_t count = 0, items = 0, bytes = 0;
         order_.has_next() && count < count_max && items < items_max && bytes < batch_bytes_max; ++count) {
        jobs.push_back(waiting_.at(order_.next()).job);
        items += item_count(jobs.back()->request);
        const std::size_t size = jobs.back()->bytes();
        bytes += size >= FairOrder::large_bytes_min ? large_call_weight * size : size;
    }
    if (checks_invariants) check();
    return !stop_.stop_requested();
}

void CallQueue::complete(std::vector<std::pair<std::uint64_t, Outcome>> outcomes) {
    Completions completions;
    completions.reserve(outcomes.size());
    std::unique_lock lock{mutex_};
    if (!outcomes.empty()) progress_tick_ = tick_;
    for (auto& [id, outcome] : outcomes)
        if (const auto entry = waiting_.find(id); entry != waiting_.end())
            remove(entry, std::move(outcome), completions);
    if (checks_invariants) check();
    lock.unlock();
    deliver(std::move(completions));
}

void CallQueue::set_problem(std::optional<Error> problem) {
    const std::scoped_lock lock{mutex_};
    problem_ = std::move(problem);
}

void CallQueue::set_server(const ServerView& server) noexcept {
    if (*reconnects_ != server.reconnects) *reconnects_ = server.reconnects;
    clock_offset_.store(server.clock_offset.value_or(unknown_clock), std::memory_order_relaxed);
}

std::optional<WallTime> CallQueue::database_clock() const noexcept {
    const std::chrono::milliseconds offset = clock_offset_.load(std::memory_order_relaxed);
    if (offset == unknown_clock) return std::nullopt;
    return WallTime{(steady_time() + offset).count()};
}

void CallQueue::keep_time() {
    const auto is_closed = [this] { return stop_.stop_requested(); };
    while (true) {
        std::unique_lock lock{mutex_};
        is_clock_idle_ = waiting_.empty();
        needs_clock_.wait(lock, [&] { return is_closed() || !is_clock_idle_; });
        if (needs_clock_.wait_for(lock, Duration{timeout_} / ticks_per_timeout, is_closed)) return;
        ++tick_;
        Completions completions;
        const auto is_overdue = [this](std::uint64_t since) { return since + ticks_per_timeout < tick_; };
        for (auto next = waiting_.begin(); next != waiting_.end() && is_overdue(next->second.first_tick);)
            if (const auto entry = next++; is_overdue(entry->second.progress_tick.value_or(progress_tick_)))
                remove(entry, timeout_of(*entry->second.job), completions);
        if (!completions.empty()) meter->fail(completions.front().second.error(), is_overdue(progress_tick_));
        if (checks_invariants) check();
        lock.unlock();
        deliver(std::move(completions));
    }
}

void CallQueue::close() {
    Completions completions;
    std::unique_lock lock{mutex_};
    stop_.request_stop();
    while (!waiting_.empty()) remove(waiting_.begin(), closed_error(), completions);
    if (checks_invariants) check();
    lock.unlock();
    has_work_.notify_all();
    needs_clock_.notify_all();
    deliver(std::move(completions));
}

void CallQueue::remove(Table::iterator entry, Outcome outcome, Completions& completions) {
    Waiting& waiting = entry->second;
    waiting.job->is_completed = true;
    bytes_ -= waiting.job->bytes();
    order_.remove(entry->first, waiting.job->request, waiting.job->bytes(), reply_bytes(outcome));
    completions.emplace_back(std::move(waiting.done), std::move(outcome));
    waiting_.erase(entry);
    meter->waiting_calls.store(waiting_.size(), std::memory_order_relaxed);
}

Error CallQueue::timeout_of(const Job& job) const {
    if (!problem_) return {Errc::timed_out, name_, fmt::format("no result within {} ms", timeout_.count())};
    Error error = *problem_;
    if (job.was_sent || error != Errc::unreachable) error.code = Errc::timed_out;
    return error;
}

void CallQueue::deliver(Completions completions) {
    for (auto& [done, outcome] : completions) done(std::move(outcome));
}

void CallQueue::check() const noexcept {
    order_.check({waiting_.size(), bytes_});
    MUSTER_ENSURE(meter->waiting_calls.load(std::memory_order_relaxed) == waiting_.size(),
                  "the gauge shows the waiting calls");
    if (waiting_.empty()) return;
    MUSTER_ENSURE(!stop_.stop_requested(), "a closed queue has completed all calls");
    MUSTER_ENSURE(!is_clock_idle_, "the clock runs while a call can time out");
    const Waiting& oldest = waiting_.begin()->second;
    const Waiting& newest = waiting_.rbegin()->second;
    MUSTER_ENSURE(!oldest.job->is_completed && !newest.job->is_completed, "a completed call does not wait");
    MUSTER_ENSURE(oldest.first_tick <= newest.first_tick && newest.first_tick <= tick_,
                  "calls wait in the order of their start");
}

} // namespace muster::store
