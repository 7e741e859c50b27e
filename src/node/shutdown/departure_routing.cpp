// SPDX-License-Identifier: Apache-2.0
/// The part of a Departure that shard groups and topics use (internals/leave.md, Shard groups).
#include "departure.hpp"

#include <algorithm>
#include <utility>

namespace muster {

void Departure::work_off(std::shared_ptr<detail::LeaveBacklog> backlog, UniqueFunction<void()> done) {
    service_waits_.spawn(work_off_for_service(std::move(backlog), std::move(done)));
}

net::Task<void> Departure::work_off_for_service(std::shared_ptr<detail::LeaveBacklog> backlog,
                                                UniqueFunction<void()> done) {
    const End end = [this](Instant began) { return budget_->last_messages_end(began); };
    auto worked_off = waiter_.work_off(std::move(backlog), end);
    static_cast<void>(co_await std::move(worked_off));
    if (!service_waits_.stopping()) done();
}

void Departure::set_queues(std::weak_ptr<detail::LeaveQueues> queues) {
    queues_ = std::move(queues);
    if (const auto late = queues_.lock(); late && reason() && is_graceful())
        late->on_leave_begun(runtime_.monotonic_now());
}

/// It follows the rounds, so that a peer that is stuck takes no time from this node's own backlog. Some of
/// the messages may be for this node.
net::Task<void> Departure::send_queued() {
    const auto queues = queues_.lock();
    if (!queues) co_return;
    auto sent = waiter_.work_off(queues->unsent(), rounds_end());
    static_cast<void>(co_await std::move(sent));
    if (!queues->has_sent_late()) co_return;
    auto arrivals = work_off_arrivals(rounds_end());
    static_cast<void>(co_await std::move(arrivals));
    auto mailboxes = work_off_mailboxes(rounds_end());
    co_await std::move(mailboxes);
}

bool Departure::has_handlers() const {
    if (are_phases_over_ || !is_graceful() ||
        !config_.shutdown_phase(ShutdownPhase::BeforeActorSystemTerminate).enabled)
        return false;
    if (const auto queues = queues_.lock(); queues && queues->has_readers()) return true;
    return port_.handler_responders.opened() != 0 ||
           std::ranges::any_of(mailbox_lists(), [](const MailboxList* list) { return list->was_used(); });
}

UniqueFunction<void()> Departure::add_router() {
    std::shared_ptr<void> share = routers_.lock();
    if (!share) routers_ = share = std::make_shared<char>();
    return [share]() mutable { share.reset(); };
}

bool Departure::needs_routing(const std::string& group, bool through_rounds) {
    if (!shutdown_->phase() || !has_handlers()) return false;
    const Routing brief = brief_routing(through_rounds);
    const Routing state = through_rounds ? routing_ : brief;
    if (state != Routing::Needed) log_routing_end(group, state);
    return state == Routing::Needed;
}

/// Its time also passes while all groups route through the rounds. A group whose last host then begins to
/// leave stops at once, because that host waits for it.
Departure::Routing Departure::brief_routing(bool through_rounds) {
    const ShutdownPhase phase = shutdown_->phase().value_or(ShutdownPhase{});
    if (!brief_routing_ || brief_routing_->phase != phase)
        brief_routing_ = std::make_shared<BriefRouting>(
            BriefRouting{phase, runtime_.monotonic_now(), shutdown_->phase_ends_at()});
    if (!through_rounds && !std::exchange(brief_routing_->has_started, true))
        service_waits_.spawn(route_briefly(brief_routing_));
    return brief_routing_->state;
}

net::Task<void> Departure::route_briefly(std::shared_ptr<BriefRouting> routing) {
    const End end = [this, routing](Instant) {
        return budget_->brief_routing_end(routing->began, routing->phase_end);
    };
    // It becomes Exiting when the members have seen that it leaves. Until then they may choose it for more
    // work.
    const auto awaited_until = [this](Instant /*now*/) {
        return core_.state()->self_status() == MemberStatus::Leaving
                   ? detail::LeaveBacklog::as_long_as_possible
                   : detail::LeaveBacklog::finished;
    };
    auto seen = waiter_.work_off(detail::backlog_of({}, awaited_until), end);
    static_cast<void>(co_await std::move(seen));
    if (service_waits_.stopping()) co_return;

    auto drained = work_off_follow_ups(Drain::Intake::Open, end);
    const bool is_finished = co_await std::move(drained);
    routing->state = is_finished ? Routing::Finished : Routing::GivenUp;
}

/// The handlers' Responders and later tells may need entities too. Then the groups send their last messages.
net::Task<void> Departure::end_routing() {
    if (routers_.expired()) co_return;
    const Instant phase_end = held_->timeout_at;
    const End follow_up_end = [this, rounds = rounds_end()](Instant began) {
        return std::min(budget_->follow_up_end(began, later_tasks_), rounds(began));
    };
    auto drained = work_off_follow_ups(Drain::Intake::Open, follow_up_end);
    const bool is_finished = co_await std::move(drained);
    routing_ = is_finished ? Routing::Finished : Routing::GivenUp;

    const auto awaited_until = [this](Instant /*now*/) {
        return routers_.expired() ? detail::LeaveBacklog::finished
                                  : detail::LeaveBacklog::as_long_as_possible;
    };
    const End end = [this, phase_end](Instant began) {
        if (!is_graceful()) return began;
        return std::min(std::max(phase_end, began + LeaveBudget::exit_reserve),
                        budget_->last_work_end(began));
    };
    auto ended = waiter_.work_off(detail::backlog_of({}, awaited_until), end);
    static_cast<void>(co_await std::move(ended));
}

void Departure::log_routing_end(const std::string& group, Routing end) const {
    std::size_t tells = 0;
    port_.handlers.lock()->for_each_mailbox(
        [&tells](const mail::Mailbox& one) { tells += one.unfinished(); });
    const std::uint64_t responders = port_.handler_responders.still_open();
    if (responders == 0 && (tells == 0 || end == Routing::Finished)) return;

    runtime_.log().warning(
        "node.drain.routing_ended", {},
        {{"group", group},
         {"tells", std::to_string(tells)},
         {"responders", std::to_string(responders)},
         {"advice",
          "this work cannot reach the group's entities any more; a backlog can until shortly before "
          "exit-deadline, if a host of the group stays"}});
}

} // namespace muster
