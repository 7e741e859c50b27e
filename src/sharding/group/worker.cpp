// SPDX-License-Identifier: Apache-2.0
#include "worker.hpp"

#include "base/what_of.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/strand.hpp>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

constexpr std::size_t posted_actions_max = 65'536;
constexpr std::size_t slice_jobs_max = 256;
/// On the Runtime's thread.
constexpr std::chrono::microseconds slice_time_max{500};

/// The plain begin that this thread is in.
struct Beginning {
    const Worker* worker = nullptr;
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

Worker::Worker(NodeServices node, const ShardGroupOptions& options, std::string path, ShardHost host,
               std::optional<OwnershipLease> lease, Listener listener)
    : node_(std::move(node)), name_(options.name), path_(std::move(path)),
      call_timeout_(options.call_timeout), has_executor_(static_cast<bool>(host.executor)),
      lease_(std::move(lease)), listener_(std::move(listener)), host_(std::move(host)), table_(options.count),
      has_begun_(options.count) {
    if (has_executor_) strand_ = boost::asio::make_strand(std::exchange(host_.executor, {}));
}

bool Worker::runs(std::size_t shard) const noexcept {
    const bool has_begun = table_.has(shard) || (beginning.worker == this && beginning.shard == shard);
    return has_begun && !is_stopped_ && has_lease();
}

std::optional<FencingToken> Worker::token(std::size_t shard) const noexcept {
    const auto token = beginning.worker == this && beginning.shard == shard ? std::optional{beginning.token}
                                                                            : table_.token(shard);
    return token && !is_stopped_ && has_lease() ? token : std::nullopt;
}

std::size_t Worker::entities() const {
    const std::scoped_lock lock{entities_mutex_};
    return host_.entities && !is_stopped_ ? host_.entities() : 0;
}

bool Worker::post(UniqueFunction<void()> action) {
    std::unique_lock lock{mutex_};
    if (is_stopped_) return false;
    if (posted_ == posted_actions_max) {
        lock.unlock();
        node_.count("sharding.actions.refused.full");
        return false;
    }
    ++posted_;
    actions_.push_back({std::move(action), true});
    lock.unlock();
    wake();
    return true;
}

void Worker::post_own(UniqueFunction<void()> action) {
    {
        const std::scoped_lock lock{mutex_};
        if (is_stopped_) return;
        actions_.push_back({std::move(action)});
    }
    wake();
}

void Worker::wake() {
    const std::scoped_lock lock{mutex_};
    if (!std::exchange(is_scheduled_, true)) schedule();
}

/// mutex_ is held, so that stop() does not return while the executor is in use here.
void Worker::schedule() {
    if (is_stopped_) return;
    auto slice = [self = shared_from_this()] { self->run_slice(); };
    if (has_executor_)
        boost::asio::post(strand_, std::move(slice));
    else
        node_.post(std::move(slice));
}

void Worker::run_slice() {
    const auto now = [this] {
        Instant time{};
        if (!has_executor_)
            node_.with_runtime([&](net::Runtime& runtime) { time = runtime.monotonic_now(); });
        return time;
    };
    const Instant start = now();
    is_stalled_ = false;
    for (std::size_t jobs = 0; is_stopped_ || (jobs < slice_jobs_max && now() - start < slice_time_max);
         ++jobs)
        if (!run_job() || has_suspended_call()) break;
    {
        const std::scoped_lock lock{mutex_};
        is_scheduled_ = !actions_.empty() || (!inbox_.is_empty() && !is_stalled_);
        if (is_scheduled_) schedule();
    }
    if (is_stalled_) listener_.on_stalled();
}

/// A slice on the application's executor has no time limit, and no coroutine resumes before it ends.
bool Worker::has_suspended_call() {
    if (!has_executor_) return false;
    const std::scoped_lock lock{mutex_};
    return !calls_.empty();
}

bool Worker::run_job() {
    if (std::exchange(is_message_next_, false) && run_message()) return true;
    return run_action() || run_message();
}

bool Worker::run_action() {
    Action action;
    {
        const std::scoped_lock lock{mutex_};
        if (actions_.empty()) return false;
        action = std::move(actions_.front());
        actions_.pop_front();
        if (action.is_posted) --posted_;
        is_message_next_ = action.is_posted && posted_ == actions_.size();
    }
    const std::scoped_lock lock{call_mutex_};
    try {
        if (!is_stopped_) action.run();
    } catch (...) {
        note_thrown(what_of(std::current_exception()));
    }
    return true;
}

bool Worker::run_message() {
    const std::scoped_lock lock{call_mutex_};
    const Inbox::Item* const item = inbox_.front();
    if (!item) return false;
    auto tell = item->message.view<ReceivedTell>();
    tell.target_path = path_;
    tell.from = item->from ? &*item->from : nullptr;
    tell.gate = item->gate ? &item->gate : nullptr;
    is_delivering_ = true;
    is_stalled_ = !deliver(tell, item->handled);
    is_delivering_ = false;
    if (!is_stalled_) inbox_.pop();
    return !is_stalled_;
}

void Worker::receive(const Delivery& delivery, const Handled& handled) {
    if (!has_executor_ && inbox_.is_empty()) {
        const std::scoped_lock lock{call_mutex_};
        if (deliver(delivery.raw(), handled)) return;
    }
    if (!inbox_.put(delivery.raw(), handled))
        return drop(delivery, "sharding.messages.dropped.inbox_full", "its host's inbox is full");
    if (!is_stalled_) wake();
}

/// call_mutex_ is held. False if the message has to wait for the lease.
bool Worker::deliver(ReceivedTell tell, const Handled& handled) {
    const std::optional<Envelope> envelope = Envelope::read(tell.payload);
    if (envelope) tell.payload = envelope->payload;
    const Delivery delivery = node_.delivery(tell, path_);
    if (!envelope) {
        drop(delivery, "sharding.messages.dropped.malformed",
             "the message was not sent through a ShardGroup");
        return true;
    }
    if (table_.has(envelope->shard) && !is_stopped_ && host_.receive) [[likely]] {
        if (!has_lease()) return false;
        try {
            host_.receive(envelope->shard, envelope->key, delivery);
        } catch (...) {
            const std::string what = what_of(std::current_exception());
            note_thrown(what);
            delivery.fail(what);
        }
    } else if (envelope->shard != Envelope::marker) {
        drop(delivery, "sharding.messages.dropped.not_running",
             "shard " + std::to_string(envelope->shard) + " does not run here, or takes no messages");
    } else if (delivery.is_question()) {
        static_cast<void>(delivery.reply(Tell{.priority = true}));
    }
    if (handled) handled->store(envelope->sequence, std::memory_order_release);
    return true;
}

void Worker::drop(const Delivery& delivery, std::string_view counter, const std::string& why) const {
    node_.count(counter);
    delivery.fail(name_ + ": " + why);
}

void Worker::note_thrown(const std::string& what) const {
    node_.count("sharding.handler.failed");
    node_.log(LogLevel::Warning, "sharding.handler.threw", {{"group", name_}, {"cause", what}});
}

void Worker::call_begin(ShardStart start) {
    post_own([this, start = std::move(start)]() mutable { begin(std::move(start)); });
}

void Worker::call_end(Shard shard) {
    post_own([this, shard] { end(shard); });
}

boost::asio::any_io_executor Worker::executor() {
    const std::scoped_lock lock{mutex_};
    return has_executor_ ? strand_ : node_.executor();
}

Worker::Signal Worker::start_call(Shard shard) {
    const std::scoped_lock lock{mutex_};
    busy_for_.reset();
    return (calls_[shard] = {std::make_shared<boost::asio::cancellation_signal>(), std::nullopt}).signal;
}

void Worker::finish_call(Shard shard, const std::exception_ptr& thrown, std::string state) {
    {
        const std::scoped_lock lock{mutex_};
        calls_.erase(shard);
        busy_for_.reset();
    }
    listener_.on_returned(shard, thrown ? Returned{Returned::Kind::Threw, what_of(thrown)}
                                        : Returned{Returned::Kind::Succeeded, std::move(state)});
}

void Worker::begin(ShardStart start) {
    const auto shard = static_cast<Shard>(start.shard);
    if (!has_lease()) return listener_.on_returned(shard, {Returned::Kind::NotCalled});
    const Signal signal = start_call(shard);
    if (host_.async_begin) {
        auto finish = [self = shared_from_this(), shard, signal](const std::exception_ptr& thrown) {
            const std::scoped_lock lock{self->call_mutex_};
            self->has_begun_[shard] = !thrown;
            self->finish_call(shard, thrown, {});
        };
        return boost::asio::co_spawn(executor(), await_begin(host_, std::move(start)),
                                     boost::asio::bind_cancellation_slot(signal->slot(), std::move(finish)));
    }
    std::exception_ptr thrown;
    has_begun_[shard] = true;
    const Beginning outer = std::exchange(beginning, {this, shard, start.token});
    try {
        host_.begin(std::move(start));
    } catch (...) {
        thrown = std::current_exception();
        has_begun_[shard] = false;
    }
    beginning = outer;
    finish_call(shard, thrown, {});
}

void Worker::end(Shard shard) {
    const Signal signal = start_call(shard);
    has_begun_[shard] = false;
    if (host_.async_end) {
        auto finish = [self = shared_from_this(), shard, signal](const std::exception_ptr& thrown,
                                                                 std::string state) {
            self->finish_call(shard, thrown, std::move(state));
        };
        return boost::asio::co_spawn(executor(), await_end(host_, shard),
                                     boost::asio::bind_cancellation_slot(signal->slot(), std::move(finish)));
    }
    std::exception_ptr thrown;
    std::string state;
    try {
        state = host_.end(shard);
    } catch (...) {
        thrown = std::current_exception();
    }
    finish_call(shard, thrown, std::move(state));
}

/// mutex_ is held.
void Worker::probe_executor() {
    if (!has_executor_ || is_stopped_ || std::exchange(is_probing_, true)) return;
    boost::asio::post(strand_, [self = shared_from_this()] {
        const std::scoped_lock lock{self->mutex_};
        self->is_probing_ = false;
        self->busy_for_.reset();
    });
}

std::vector<Shard> Worker::age_calls(Duration elapsed) {
    std::vector<Shard> overdue;
    {
        const std::scoped_lock lock{mutex_};
        const auto add_elapsed = [elapsed](std::optional<Duration>& time) {
            time = time ? *time + elapsed : Duration{};
        };
        if (is_probing_) add_elapsed(busy_for_);
        for (auto& [shard, call] : calls_) {
            if (call.age >= call_timeout_) continue;
            if (!is_probing_) add_elapsed(call.age);
            if (call.age.value_or(Duration{}) + busy_for_.value_or(Duration{}) < call_timeout_) continue;
            call.age = call_timeout_;
            overdue.push_back(shard);
            actions_.push_back(
                {[signal = call.signal] { signal->emit(boost::asio::cancellation_type::terminal); }});
        }
        if (!calls_.empty()) probe_executor();
    }
    if (!overdue.empty()) wake();
    return overdue;
}

void Worker::stop() {
    {
        const std::scoped_lock lock{entities_mutex_};
        is_stopped_ = true;
    }
    const std::scoped_lock call_lock{call_mutex_};
    std::unique_lock lock{mutex_};
    const auto actions = std::exchange(actions_, {});
    const auto strand = std::exchange(strand_, {});
    auto cancel = [calls = std::exchange(calls_, {})] {
        for (const auto& [shard, call] : calls) call.signal->emit(boost::asio::cancellation_type::terminal);
    };
    lock.unlock();
    if (host_.async_begin || host_.async_end) {
        if (has_executor_)
            boost::asio::post(strand, std::move(cancel));
        else
            node_.post(std::move(cancel));
    }
    while (!is_delivering_ && run_message()) {
    } // drops them; inside a delivery its slice goes on to do so
    for (Shard shard = 0; host_.end && shard < has_begun_.size(); ++shard) {
        if (!has_begun_[shard]) continue;
        has_begun_[shard] = false;
        try {
            host_.end(shard);
        } catch (...) {
            note_thrown(what_of(std::current_exception()));
        }
    }
}

} // namespace muster::sharding
