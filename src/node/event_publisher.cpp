// SPDX-License-Identifier: Apache-2.0
#include "event_publisher.hpp"

#include "common/callbacks.hpp"
#include "net/send_budget.hpp"
#include <chrono>
#include <exception>
#include <utility>

namespace muster {
namespace {

/// The events of a change cannot be divided. After this much of an iteration they wait for the next one.
constexpr auto publication_start_max = std::chrono::milliseconds(20);

/// Subscribers are called on the Runtime's thread, whoever subscribes. After the end of the node there is no
/// way to that thread any more: then they are called on the subscribing one.
ClusterEventBus::Options bus_options(const std::shared_ptr<RuntimeGate>& gate) {
    ClusterEventBus::Options options;
    options.executor = [gate](std::function<void()> work) {
        bool is_posted = false;
        gate->pass([&](net::Runtime& runtime) {
            is_posted = !runtime.in_runtime_thread();
            if (is_posted) runtime.post(std::move(work));
        });
        if (!is_posted) work();
    };
    options.on_failure = [gate](const std::exception_ptr& thrown) { note_thrown(*gate, thrown); };
    return options;
}

} // namespace

EventPublisher::EventPublisher(net::Runtime& runtime, const std::shared_ptr<RuntimeGate>& gate,
                               const ClusterCore& core, Listener listener)
    : runtime_(runtime), core_(core), listener_(std::move(listener)), bus_(bus_options(gate)),
      released_(runtime) {}

void EventPublisher::hold(State state, std::vector<ClusterEvent> events) {
    publications_.push_back({std::move(state), std::move(events)});
    ++held_;
}

void EventPublisher::release_oldest() {
    if (held_ != 0) --held_; // deliver_all() may have released it
    released_.notify();
}

void EventPublisher::set_suspected(std::vector<UniqueAddress> nodes) {
    suspected_ = std::move(nodes);
    released_.notify();
}

net::Task<void> EventPublisher::run() {
    while (true) {
        if (net::SendBudget::of_this_thread().iteration_time() < publication_start_max)
            deliver();
        else if (!timer_.is_set())
            timer_.set(runtime_, runtime_.monotonic_now(), weak_from_this(), &EventPublisher::deliver);
        auto woken = co_await released_.wait();
        if (!woken) co_return;
    }
}

void EventPublisher::deliver() {
    while (publications_.size() > held_) {
        auto next = std::move(publications_.front());
        publications_.pop_front();
        listener_.before_published(*next.state);
        bus_.publish(next.state, std::move(next.events));
        listener_.on_published(std::move(next.state));
    }
    // Not before the held publications, which may add or remove the suspected members.
    if (publications_.empty()) bus_.publish_suspected(suspected_);
    complete_up_waiters();
}

void EventPublisher::deliver_all() {
    held_ = 0;
    deliver();
}

void EventPublisher::when_up(Waiters::Waiter waiter) {
    up_waiters_.add(std::move(waiter));
    complete_up_waiters();
}

/// The bus has the last state that the subscribers have seen.
void EventPublisher::complete_up_waiters() {
    const auto known = bus_.state();
    const bool is_up = known && known->self_status() == MemberStatus::Up;
    if (up_waiters_.empty() || (!is_up && !core_.is_stopped())) return;
    up_waiters_.complete(is_up ? result<void>{} : result<void>{listener_.never_up()});
}

} // namespace muster
