// SPDX-License-Identifier: Apache-2.0
#include "resolver.hpp"

#include "base/own_thread.hpp"
#include "system_lookup.hpp"
#include "waiter.hpp"
#include <algorithm>
#include <boost/asio/this_coro.hpp>
#include <condition_variable>
#include <deque>
#include <fmt/format.h>
#include <map>
#include <mutex>
#include <thread>

namespace muster::net {

namespace asio = boost::asio;

bool RememberedNames::put(const std::string& host, std::vector<Endpoint> addresses, NamedBy by) {
    Entry& entry = names_[host];
    entry.by = std::max(entry.by, by);
    entry.used = ++uses_;
    entry.addresses = std::move(addresses);
    if (names_.size() <= names_max_) return false;
    const auto worth = [](const auto& name) { return std::pair{name.second.by, name.second.used}; };
    names_.erase(std::ranges::min_element(names_, {}, worth));
    return true;
}

const std::vector<Endpoint>* RememberedNames::find(const std::string& host) noexcept {
    const auto known = names_.find(host);
    if (known == names_.end()) return nullptr;
    known->second.used = ++uses_;
    return &known->second.addresses;
}

struct Resolver::Question {
    std::string host;
    NamedBy by;
    auto operator<=>(const Question&) const = default;
};

struct Resolver::Worker {
    std::thread thread;
    bool ended = false; ///< it touches nothing but its own stack any more
};

struct Resolver::State {
    /// Names of one kind that wait for a thread, in the order of asking.
    struct Lane {
        std::size_t busy_max;
        std::size_t busy = 0; ///< threads that look up one of them
        std::deque<Question> queue;
    };
    using Asker = Waiter<std::vector<Endpoint>>;
    struct Pending {
        Instant since;
        std::vector<Asker*> askers;
    };

    State(Runtime& r, std::size_t max, Lookup l)
        : queue_max(max), lookup(std::move(l)), names(r.metrics().counter("net.resolve.names")),
          failed(r.metrics().counter("net.resolve.failed")), late(r.metrics().counter("net.resolve.late")),
          refused(r.metrics().counter("net.resolve.refused")),
          from_memory(r.metrics().counter("net.resolve.from_memory")),
          forgotten(r.metrics().counter("net.resolve.forgotten")), runtime(&r) {}

    Lane& lane_of(const Question& question) {
        if (question.by == NamedBy::Stranger) return strangers_names;
        return remembered.find(question.host) ? known_names : new_names;
    }
    /// The next lane of which a name may be looked up now; null: none.
    Lane* next_lane() {
        for (Lane* lane : {&new_names, &known_names, &strangers_names})
            if (!lane->queue.empty() && lane->busy < lane->busy_max) return lane;
        return nullptr;
    }
    /// How many threads have something to do.
    std::size_t threads_needed() const {
        std::size_t count = 0;
        for (const Lane* lane : {&new_names, &known_names, &strangers_names})
            count += std::min(lane->busy_max, lane->busy + lane->queue.size());
        return std::min(count, threads_max);
    }
    void answer(const Question& question, const Addresses& found) {
        const std::vector<Asker*> waiting = std::move(asked.extract(question).mapped().askers);
        if (waiting.empty()) late.add();
        if (found && remembered.put(question.host, *found, question.by)) forgotten.add();
        for (Asker* asker : waiting) asker->complete(found);
    }

    const std::size_t queue_max;
    const Lookup lookup;
    Counter& names;
    Counter& failed;
    Counter& late;
    Counter& refused;
    Counter& from_memory;
    Counter& forgotten;

    // The Runtime's thread only.
    std::map<Question, Pending> asked; ///< in a lane or being looked up, and who waits for it
    RememberedNames remembered{remembered_max};

    std::mutex mutex; ///< of everything below
    std::condition_variable changed;
    Lane new_names{.busy_max = threads_max};
    Lane known_names{.busy_max = threads_max / 2};
    Lane strangers_names{.busy_max = 1};
    Runtime* runtime; ///< null once the Resolver is gone
    std::deque<Worker> workers;
};

/// One who waits for an answer, until its coroutine goes on or is destroyed.
class Resolver::Ticket {
public:
    Ticket(State& state, const Question& question, State::Asker& asker)
        : state_(state), question_(question), asker_(asker) {
        state_.asked.at(question_).askers.push_back(&asker_);
    }
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;
    ~Ticket() {
        const auto asked = state_.asked.find(question_);
        if (asked == state_.asked.end()) return;
        std::erase(asked->second.askers, &asker_);
        // A known name waits on, since who asked has its last addresses. Strangers could fill their lane with
        // names for which nobody waits any more.
        if (question_.by != NamedBy::Stranger || !asked->second.askers.empty()) return;
        const std::lock_guard lock(state_.mutex);
        if (std::erase(state_.strangers_names.queue, question_) != 0) state_.asked.erase(asked);
    }

private:
    State& state_;
    const Question& question_;
    State::Asker& asker_;
};

Resolver::Resolver(Runtime& runtime, std::size_t queue_max, Lookup lookup)
    : state_(std::make_shared<State>(runtime, queue_max, lookup ? std::move(lookup) : &system_lookup)) {}

Resolver::~Resolver() {
    std::unique_lock lock(state_->mutex);
    state_->runtime = nullptr;
    state_->changed.notify_all();
    state_->changed.wait_for(lock, shutdown_grace,
                             [this] { return std::ranges::all_of(state_->workers, &Worker::ended); });
    for (Worker& worker : state_->workers) {
        if (worker.ended)
            worker.thread.join();
        else
            worker.thread.detach(); // it shares the State
    }
}

/// Puts a question into its lane, unless it is there or being answered.
result<void> Resolver::ask(const std::shared_ptr<State>& state, const Question& question) {
    if (state->asked.contains(question)) return {};
    const std::lock_guard lock(state->mutex);
    std::deque<Question>& queue = state->lane_of(question).queue;
    if (queue.size() >= state->queue_max) {
        state->refused.add();
        return Error{Errc::limit_reached,
                     fmt::format("host \"{}\"", question.host),
                     fmt::format("{} names are already queued for muster-resolve", queue.size()),
                     {}};
    }
    queue.push_back(question);
    if (state->workers.size() < state->threads_needed()) {
        const auto started = start_thread(state);
        if (!started && state->workers.empty()) {
            queue.pop_back();
            return started;
        }
    }
    state->asked.try_emplace(question, State::Pending{state->runtime->monotonic_now(), {}});
    state->names.add();
    state->changed.notify_all();
    return {};
}

result<void> Resolver::start_thread(const std::shared_ptr<State>& state) {
    constexpr const char* name = "muster-resolve";
    Worker& worker = state->workers.emplace_back();
    try {
        worker.thread =
            own_thread(name, [state = state, &worker]() mutable { serve(std::move(state), worker); });
    } catch (const std::system_error& e) {
        state->workers.pop_back();
        return no_thread(e, name);
    }
    return {};
}

void Resolver::serve(std::shared_ptr<State> state, Worker& worker) {
    std::unique_lock lock(state->mutex);
    for (;;) {
        state->changed.wait(lock, [&] { return !state->runtime || state->next_lane(); });
        if (!state->runtime) break;
        State::Lane& lane = *state->next_lane();
        Question question = std::move(lane.queue.front());
        lane.queue.pop_front();
        ++lane.busy;
        lock.unlock();
        Addresses found = state->lookup(question.host);
        lock.lock();
        --lane.busy;
        state->changed.notify_all(); // this thread may go on with another lane
        // Under the lock, so that the Runtime cannot be destroyed meanwhile.
        if (!state->runtime) break;
        state->runtime->post([state, question = std::move(question), found = std::move(found)] {
            state->answer(question, found);
        });
    }
    worker.ended = true;
    state->changed.notify_all();
}

/// Fresh addresses.
Task<Resolver::Addresses> Resolver::look_up(std::shared_ptr<State> state, Question question,
                                            Instant deadline) {
    Runtime& runtime = *state->runtime; // only the destructor, on this thread, changes it
    if (auto asked = ask(state, question); !asked) co_return asked.error();
    State::Asker asker;
    const Ticket ticket(*state, question, asker);
    TimerId id = TimerId::None;
    if (deadline != Instant::max()) {
        auto expire = [&] {
            asker.complete(Error{Errc::timed_out, fmt::format("host \"{}\"", question.host), {}, {}});
        };
        id = runtime.schedule(deadline, std::move(expire));
    }
    const TimerGuard timer{runtime, id};
    auto wait = asker.async_wait(runtime.executor(), Cancellable::Yes, "resolve", asio::deferred);
    auto found = co_await std::move(wait);
    co_return found;
}

Task<Resolver::Addresses> Resolver::resolve(std::string host, std::uint16_t port, Instant deadline,
                                            NamedBy by) {
    if (const auto literal = Endpoint::parse(host, port)) co_return std::vector<Endpoint>{*literal};
    const auto cancellation = co_await asio::this_coro::cancellation_state;
    if (cancellation.cancelled() != asio::cancellation_type::none)
        co_return Error{Errc::cancelled, "resolve", {}, {}};

    const std::shared_ptr<State> state = state_;
    Question question{host, by};
    if (state->remembered.find(host)) {
        // Patience counts from the start of the lookup, so one that hangs delays no later caller.
        const auto pending = state->asked.find(question);
        const Instant since =
            pending == state->asked.end() ? state->runtime->monotonic_now() : pending->second.since;
        deadline = std::min(deadline, since + patience);
    }
    auto fresh = look_up(state, std::move(question), deadline);
    auto found = co_await std::move(fresh);
    if (!found && found.error() != Errc::cancelled) {
        if (const auto* last = state->remembered.find(host)) {
            state->from_memory.add();
            found = *last;
        } else {
            state->failed.add();
        }
    }
    if (found)
        for (Endpoint& address : *found) address.port = port;
    co_return found;
}

} // namespace muster::net
