// SPDX-License-Identifier: Apache-2.0
#include "host_queue.hpp"

#include "base/ensure.hpp"
#include "base/what_of.hpp"
#include "entities/shards/plain_entities/entity_table.hpp"
#include "interruption.hpp"
#include "mailbox/executor_runner.hpp"
#include "net/application_calls.hpp"
#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

constexpr std::size_t posted_actions_max = 65'536;
/// The most actions in one job. On a loop the job also ends with its time budget.
constexpr std::size_t actions_per_job = 256;
/// A batch of walks may last half as long as the loop's other work since the previous one, up to this time.
/// So a host with slow handlers still hands its shards over before its leave times out.
constexpr Duration walk_budget_max = std::chrono::milliseconds{10};

/// Fewer entities stay in the caches. Their number is checked again after some messages.
constexpr std::size_t prefetched_entities_min = 4096;
constexpr std::size_t unprefetched_messages = 1024;

/// A cancelled end has this long to unwind before ShardHost::end_at_timeout is called.
constexpr std::chrono::seconds unwind_time_max{1};

/// The plain begin that this thread is in.
struct Beginning {
    const HostContext* group = nullptr;
    std::size_t shard = 0;
    FencingToken token{};
};
thread_local Beginning beginning;

// These keep the argument alive for a coroutine that takes it by reference, and catch what a function
// throws before it returns its awaitable.
boost::asio::awaitable<void> await_begin(const ShardHost& host, ShardStart start) {
    auto call = host.async_begin(std::move(start));
    co_await std::move(call);
}

boost::asio::awaitable<std::string> await_end(const ShardHost& host, std::size_t shard) {
    auto call = host.async_end(shard);
    co_return co_await std::move(call);
}

} // namespace

std::optional<FencingToken> HostContext::token(std::size_t shard) const noexcept {
    const auto own = beginning.group == this && beginning.shard == shard ? std::optional{beginning.token}
                                                                         : table.token(shard);
    return own && !is_stopped && has_lease() ? own : std::nullopt;
}

HostQueue::HostQueue(std::shared_ptr<HostContext> context, std::optional<std::size_t> loop,
                     boost::asio::any_io_executor strand)
    : context_(std::move(context)), loop_(loop), strand_(std::move(strand)),
      runner_(loop_ ? nullptr : std::make_shared<mail::ExecutorRunner>(strand_)) {
    if (!loop) return;
    context_->node.with_runtime([this, index = *loop](net::Runtime& own) {
        runtime_ = index == 0 ? &own : context_->node.workers()[index - 1];
    });
}

HostQueue::~HostQueue() {
    if (runner_) runner_->leave();
}

Instant HostQueue::now() const {
    Instant time{};
    context_->node.with_runtime([&time](net::Runtime& runtime) { time = runtime.monotonic_now(); });
    return time;
}

// --- actions

bool HostQueue::post(UniqueFunction<void()> action) {
    std::unique_lock lock{mutex_};
    if (context_->is_stopped) return false;
    if (posted_ == posted_actions_max) {
        lock.unlock();
        context_->node.count("sharding.actions.refused.full");
        return false;
    }
    ++posted_;
    add_action({std::move(action), true});
    return true;
}

void HostQueue::post_own(UniqueFunction<void()> action) {
    const std::scoped_lock lock{mutex_};
    if (!context_->is_stopped) add_action({std::move(action)});
}

void HostQueue::post_next_batch(UniqueFunction<void()> action) {
    const std::scoped_lock lock{mutex_};
    if (context_->is_stopped) return;
    submit_next_batch([queue = shared_from_this(), action = std::move(action)]() mutable {
        queue->post_own(std::move(action));
    });
}

/// mutex_ is held, so that stop() does not return while the executor is in use here.
void HostQueue::submit(UniqueFunction<void()> job) {
    if (context_->is_stopped) return;
    if (loop_)
        context_->messenger.post(*loop_, std::move(job));
    else
        boost::asio::post(strand_, std::move(job));
}

/// mutex_ is held, on the queue's own thread.
void HostQueue::submit_next_batch(UniqueFunction<void()> job) {
    if (!runtime_) return submit(std::move(job));
    if (!context_->is_stopped) runtime_->schedule(runtime_->monotonic_now(), std::move(job));
}

/// mutex_ is held.
void HostQueue::add_action(Action action) {
    actions_.push_back(std::move(action));
    has_actions_ = true;
    if (!std::exchange(is_scheduled_, true)) submit([queue = shared_from_this()] { queue->run_actions(); });
}

void HostQueue::run_actions() {
    net::TimeBudget budget = time_budget();
    for (std::size_t count = 0; count < actions_per_job && !budget.is_over(); ++count) {
        const Next next = run_action();
        if (next == Next::Nothing || (next == Next::Mail && has_mail_.exchange(false))) break;
        if (!loop_ && has_calls_) break;
    }
    const std::scoped_lock lock{mutex_};
    is_scheduled_ = !actions_.empty();
    if (is_scheduled_) submit_next_batch([queue = shared_from_this()] { queue->run_actions(); });
}

HostQueue::Next HostQueue::run_action() {
    Action action;
    Next next = Next::Action;
    {
        const std::scoped_lock lock{mutex_};
        if (actions_.empty()) return Next::Nothing;
        action = std::move(actions_.front());
        actions_.pop_front();
        has_actions_ = !actions_.empty();
        if (action.is_posted) --posted_;
        MUSTER_ENSURE(posted_ <= actions_.size(), "the application's actions are among those that wait");
        if (action.is_posted && posted_ == actions_.size()) next = Next::Mail;
    }
    const GateGuard guard{gate_};
    try {
        net::note_application_call();
        if (guard && !context_->is_stopped) action.run();
    } catch (...) {
        note_thrown(what_of(std::current_exception()));
    }
    return next;
}

// --- walks

void HostQueue::walk(Shard shard, WalkSome some) {
    auto walks = walks_.lock();
    const std::scoped_lock lock{mutex_};
    if (!walks) {
        walks_ = walks = std::make_shared<Walks>();
        submit([queue = shared_from_this(), walks] { queue->run_walks(walks, net::TimeBudget::usual_time); });
    }
    walks->push_back({shard, std::move(some)});
    walked_.insert(shard);
}

void HostQueue::run_walks(const std::shared_ptr<Walks>& walks, Duration time) {
    for (net::TimeBudget budget{runtime_, time}; !walks->empty(); walks->pop_front()) {
        if (!advance(walks->front(), budget)) break;
        const std::scoped_lock lock{mutex_};
        walked_.erase(walked_.find(walks->front().shard));
    }
    has_long_walk_ = !walks->empty();
    if (walks->empty()) return walks_.reset();

    const auto loop_time = [loop = runtime_] { return loop ? loop->monotonic_now() : Instant{}; };
    const std::scoped_lock lock{mutex_};
    submit_next_batch([queue = shared_from_this(), walks, loop_time, since = loop_time()] {
        const Duration share = (loop_time() - since) / 2;
        queue->run_walks(walks, std::clamp(share, net::TimeBudget::usual_time, walk_budget_max));
    });
}

/// True if the walk has ended.
bool HostQueue::advance(Walk& walk, net::TimeBudget& budget) {
    const GateGuard guard{gate_};
    try {
        return !guard || context_->is_stopped || walk.some(budget);
    } catch (...) {
        note_thrown(what_of(std::current_exception()));
        return true;
    }
}

// --- messages

/// mutex_ is held.
mail::Place HostQueue::join_place() {
    if (loop_) return context_->messenger.inbox(*loop_);
    if (runner_->join(strand_)) return runner_;
    // The executor has stopped, as the mailbox will find.
    return std::make_shared<mail::ExecutorRunner>(strand_);
}

/// mutex_ is held.
void HostQueue::keep(std::weak_ptr<mail::Mailbox> mailbox) {
    if (mailboxes_.size() == mailboxes_.capacity())
        std::erase_if(mailboxes_, [](const auto& one) { return one.expired(); });
    mailboxes_.push_back(std::move(mailbox));
}

std::vector<std::shared_ptr<mail::Mailbox>> HostQueue::mailboxes() {
    std::vector<std::shared_ptr<mail::Mailbox>> all;
    const std::scoped_lock lock{mutex_};
    for (const auto& weak : mailboxes_)
        if (auto mailbox = weak.lock()) all.push_back(std::move(mailbox));
    return all;
}

void HostQueue::run_due_actions(const mail::Caller& caller) {
    if (has_actions_.load(std::memory_order_relaxed)) [[unlikely]] {
        note_mail();
        net::TimeBudget budget = time_budget();
        for (std::size_t count = 0;
             count < actions_per_job && !budget.is_over() && run_action() == Next::Action;)
            ++count;
    }
    caller.yields = has_calls_.load(std::memory_order_relaxed);
}

void HostQueue::add_receipt(NodeId sender, const Receipt& receipt) {
    const std::scoped_lock lock{mutex_};
    const bool is_first = receipts_.empty();
    receipts_[sender].receipts.push_back(receipt);
    if (is_first) submit([queue = shared_from_this()] { queue->send_receipts(); });
}

void HostQueue::send_receipts() {
    std::unique_lock lock{mutex_};
    auto due = std::exchange(receipts_, {});
    lock.unlock();
    for (auto& [sender, receipts] : due) context_->listener.on_handled(sender, std::move(receipts));
}

void HostQueue::prefetch(std::span<const ReceivedTell> tells) {
    const HostContext& group = *context_;
    const GateGuard guard{gate_};
    until_prefetch_ = unprefetched_messages;
    if (!guard) return;
    if (!group.entities_of || group.is_stopped || group.host.entities() < prefetched_entities_min) return;
    std::array<std::pair<const EntityTable*, std::uint32_t>, prefetched_max> found;
    std::size_t count = 0;
    for (const ReceivedTell& tell : tells.first(std::min(tells.size(), prefetched_max))) {
        const auto envelope = tell.target_path == group.path ? Envelope::read(tell.payload) : std::nullopt;
        if (!envelope || !group.table.has(envelope->shard)) continue;
        if (const EntityTable* const table = group.entities_of(envelope->shard))
            found[count++] = {table, table->prefetch_slot(envelope->key)};
    }
    for (const auto& [table, hash] : std::span{found}.first(count)) table->prefetch_entity(hash);
    until_prefetch_ = std::max<std::size_t>(count, 1);
}

bool HostQueue::may_deliver() {
    if (context_->has_lease()) [[likely]]
        return true;
    if (!waits_for_lease_.exchange(true)) context_->listener.on_waiting();
    return false;
}

void HostQueue::deliver(ReceivedTell tell, const Envelope& envelope) {
    const HostContext& group = *context_;
    const GateGuard guard{gate_};
    if (!guard || group.is_stopped || !group.host.receive) [[unlikely]]
        return fail_not_running(tell, "shard " + std::to_string(envelope.shard) +
                                          " does not run here, or takes no messages");
    tell.payload = envelope.payload;
    arrived_at_ = envelope.sent_at;
    const Delivery delivery = group.node.delivery(tell, group.path);
    try {
        net::note_application_call();
        group.host.receive(envelope.shard, envelope.key, delivery);
    } catch (...) {
        const std::string what = what_of(std::current_exception());
        note_thrown(what);
        delivery.fail(what);
    }
}

void HostQueue::retry() {
    if (waits_for_lease_.exchange(false)) wake_messages();
}

void HostQueue::hold_tells(bool holds) {
    holds_tells_ = holds;
    if (!holds) context_->node.post([queue = shared_from_this()] { queue->wake_messages(); });
}

void HostQueue::wake_messages() {
    for (const auto& mailbox : mailboxes()) mailbox->wake();
    context_->listener.on_retry();
}

void HostQueue::drop(const ReceivedTell& tell, mail::Drop reason) const {
    if (reason != mail::Drop::Full)
        return fail_not_running(tell, "the shard does not run here: its host has stopped");
    context_->node.count("sharding.messages.dropped.inbox_full");
    context_->node.delivery(tell, context_->path).fail(context_->name + ": its host's inbox is full");
}

void HostQueue::fail_not_running(const ReceivedTell& tell, const std::string& why) const {
    context_->node.count("sharding.messages.dropped.not_running");
    context_->node.delivery(tell, context_->path)
        .fail(as_interrupted({Errc::closed, {}, context_->name + ": " + why}));
}

void HostQueue::note_thrown(const std::string& what) const {
    context_->node.count("sharding.handler.failed");
    context_->node.log(LogLevel::Warning, "sharding.handler.threw",
                       {{"group", context_->name}, {"cause", what}});
}

// --- begin and end

void HostQueue::call_begin(ShardStart start) {
    post_own([this, start = std::move(start)]() mutable { begin(std::move(start)); });
}

void HostQueue::call_end(Shard shard) {
    post_own([this, shard] { end(shard); });
}

boost::asio::any_io_executor HostQueue::executor() {
    const std::scoped_lock lock{mutex_};
    return loop_ ? context_->messenger.executor(*loop_) : strand_;
}

HostQueue::Signal HostQueue::start_call(Shard shard, bool has_fallback) {
    const std::scoped_lock lock{mutex_};
    busy_for_.reset();
    has_calls_ = true;
    return (calls_[shard] = {std::make_shared<boost::asio::cancellation_signal>(), std::nullopt,
                             has_fallback})
        .signal;
}

void HostQueue::finish_call(Shard shard, const std::exception_ptr& thrown, std::string state) {
    {
        const std::scoped_lock lock{mutex_};
        calls_.erase(shard);
        has_calls_ = !calls_.empty();
        busy_for_.reset();
    }
    context_->listener.on_returned(shard, thrown ? Returned{Returned::Kind::Threw, what_of(thrown)}
                                                 : Returned{Returned::Kind::Succeeded, std::move(state)});
}

void HostQueue::begin(ShardStart start) {
    MUSTER_ENSURE(gate_.is_held_by_this_thread(), "stop() can wait for each call of the application");
    const auto shard = static_cast<Shard>(start.shard);
    if (!context_->has_lease()) return context_->listener.on_returned(shard, {Returned::Kind::NotCalled});
    const Signal signal = start_call(shard);
    if (context_->host.async_begin) {
        auto finish = [queue = shared_from_this(), shard, signal](const std::exception_ptr& thrown) {
            if (!thrown) queue->gate_.pass([&] { queue->begun_.insert(shard); });
            queue->finish_call(shard, thrown, {});
        };
        return boost::asio::co_spawn(executor(), await_begin(context_->host, std::move(start)),
                                     boost::asio::bind_cancellation_slot(signal->slot(), std::move(finish)));
    }
    std::exception_ptr thrown;
    begun_.insert(shard);
    const Beginning outer = std::exchange(beginning, {context_.get(), shard, start.token});
    try {
        context_->host.begin(std::move(start));
    } catch (...) {
        thrown = std::current_exception();
        begun_.erase(shard);
    }
    beginning = outer;
    finish_call(shard, thrown, {});
}

void HostQueue::end(Shard shard) {
    MUSTER_ENSURE(gate_.is_held_by_this_thread(), "stop() can wait for each call of the application");
    const Signal signal = start_call(shard, context_->host.async_end && context_->host.end_at_timeout);
    if (!context_->unload_some) begun_.erase(shard);
    send_receipts(); // the group's goodbye may follow the end
    if (context_->host.async_end) {
        auto finish = [queue = shared_from_this(), shard, signal](const std::exception_ptr& thrown,
                                                                  std::string state) {
            queue->on_async_end(shard, signal, thrown, std::move(state));
        };
        return boost::asio::co_spawn(executor(), await_end(context_->host, shard),
                                     boost::asio::bind_cancellation_slot(signal->slot(), std::move(finish)));
    }
    std::exception_ptr thrown;
    std::string state;
    try {
        state = context_->host.end(shard);
    } catch (...) {
        thrown = std::current_exception();
    }
    on_ended(shard, thrown, std::move(state));
}

void HostQueue::on_async_end(Shard shard, const Signal& signal, const std::exception_ptr& thrown,
                             std::string state) {
    std::unique_lock lock{mutex_};
    const auto call = calls_.find(shard);
    if (call == calls_.end() || call->second.signal != signal) return; // end_at_timeout() has finished it
    const bool is_cancelled = call->second.cancelled_for.has_value();
    lock.unlock();
    // One that has completed just before its cancellation has the state.
    if (!is_cancelled || !thrown) return on_ended(shard, thrown, std::move(state));
    gate_.pass([&] { end_at_timeout(shard, signal); });
}

void HostQueue::end_at_timeout(Shard shard, const Signal& signal) {
    MUSTER_ENSURE(gate_.is_held_by_this_thread(), "stop() can wait for each call of the application");
    {
        const std::scoped_lock lock{mutex_};
        const auto call = calls_.find(shard);
        if (call == calls_.end() || call->second.signal != signal || context_->is_stopped) return;
    }
    std::exception_ptr thrown;
    std::string state;
    try {
        state = context_->host.end_at_timeout(shard);
    } catch (...) {
        thrown = std::current_exception();
    }
    on_ended(shard, thrown, std::move(state));
}

void HostQueue::on_ended(Shard shard, const std::exception_ptr& thrown, std::string state) {
    if (thrown || !context_->unload_some) return finish_call(shard, thrown, std::move(state));
    start_call(shard); // with a new signal, so that a cancelled end that returns later is ignored
    walk(shard, [this, shard](net::TimeBudget& budget) { return unload_some(shard, budget); });
}

bool HostQueue::unload_some(Shard shard, net::TimeBudget& budget) {
    std::exception_ptr thrown;
    std::optional<std::string> state;
    try {
        state = context_->unload_some(shard, budget);
        if (!state) return false;
    } catch (...) {
        thrown = std::current_exception();
    }
    begun_.erase(shard);
    finish_call(shard, thrown, std::move(state).value_or(""));
    return true;
}

/// mutex_ is held. True if the executor is so stuck that the call counts as failed after all.
bool HostQueue::age_fallback(Shard shard, Call& call, Duration elapsed) {
    const Duration before = std::exchange(*call.cancelled_for, *call.cancelled_for + elapsed);
    if (before < unwind_time_max && *call.cancelled_for >= unwind_time_max)
        add_action({[this, shard, signal = call.signal] { end_at_timeout(shard, signal); }});
    call.has_fallback =
        *call.cancelled_for < unwind_time_max || busy_for_.value_or(Duration{}) < context_->call_timeout;
    return !call.has_fallback;
}

/// mutex_ is held.
void HostQueue::probe_executor() {
    if (is_on_node_loop() || std::exchange(is_probing_, true)) return;
    submit([queue = shared_from_this()] {
        const std::scoped_lock lock{queue->mutex_};
        queue->is_probing_ = false;
        queue->busy_for_.reset();
    });
}

std::vector<Shard> HostQueue::age_calls(Duration elapsed) {
    std::vector<Shard> overdue;
    const std::scoped_lock lock{mutex_};
    const auto add_elapsed = [elapsed](std::optional<Duration>& time) {
        time = time ? *time + elapsed : Duration{};
    };
    if (is_probing_) add_elapsed(busy_for_);
    for (auto& [shard, call] : calls_) {
        if (call.cancelled_for && call.has_fallback && age_fallback(shard, call, elapsed))
            overdue.push_back(shard);
        if (call.age >= context_->call_timeout) continue;
        if (!is_probing_ && !walked_.contains(shard)) add_elapsed(call.age);
        if (call.age.value_or(Duration{}) + busy_for_.value_or(Duration{}) < context_->call_timeout) continue;
        call.age = context_->call_timeout;
        if (call.has_fallback)
            call.cancelled_for = Duration{};
        else
            overdue.push_back(shard);
        add_action({[signal = call.signal] { signal->emit(boost::asio::cancellation_type::terminal); }});
    }
    if (!calls_.empty()) probe_executor();
    return overdue;
}

void HostQueue::stop() {
    gate_.close();
    std::unique_lock lock{mutex_};
    const auto actions = std::exchange(actions_, {});
    const auto strand = std::exchange(strand_, {});
    const auto runner = std::exchange(runner_, nullptr);
    auto cancel = [calls = std::exchange(calls_, {})] {
        for (const auto& [shard, call] : calls) call.signal->emit(boost::asio::cancellation_type::terminal);
    };
    lock.unlock();
    if (context_->host.async_begin || context_->host.async_end) {
        if (loop_)
            context_->messenger.post(*loop_, std::move(cancel));
        else
            boost::asio::post(strand, std::move(cancel));
    }
    for (const auto& mailbox : mailboxes()) mailbox->close(mail::Drop::Ended);
    if (runner) runner->leave();
    while (context_->host.end && !begun_.empty()) end_at_stop(begun_.extract(begun_.begin()).value());
}

void HostQueue::end_at_stop(Shard shard) {
    try {
        context_->host.end(shard);
        for (bool is_unloaded = !context_->unload_some; !is_unloaded;) {
            net::TimeBudget budget{nullptr};
            is_unloaded = context_->unload_some(shard, budget).has_value();
        }
    } catch (...) {
        note_thrown(what_of(std::current_exception()));
    }
}

} // namespace muster::sharding
