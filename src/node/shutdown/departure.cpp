// SPDX-License-Identifier: Apache-2.0
#include "departure.hpp"

#include "base/mutants.hpp"
#include "last_senders.hpp"
#include "node/messaging/handlers/open_calls.hpp"
#include "wire/recipient_gate.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <string_view>
#include <utility>

namespace muster {
namespace {

constexpr std::string_view departure_task = "muster.leave";
/// A node that never was a member may still have tells in flight over established links.
constexpr std::chrono::milliseconds stranger_shutdown_timeout{250};
/// Only a transport that closes before its phase times out counts the tells that it gives up.
constexpr std::chrono::milliseconds transport_phase_reserve{100};
constexpr std::size_t stopping_calls_max = 64;

bool is_leave(ShutdownReason reason) noexcept {
    return reason == ShutdownReason::Requested || reason == ShutdownReason::Leaving;
}

/// The tasks of services are named by their paths.
bool is_task_of_application(std::string_view name) {
    return name != membership_task && name != departure_task && !name.starts_with('/');
}

} // namespace

Departure::Departure(net::Runtime& runtime, const std::shared_ptr<RuntimeGate>& gate,
                     const DaemonConfig& config, ClusterCore& core, const Messaging& messaging,
                     Listener listener)
    : runtime_(runtime), config_(config), core_(core), messaging_(messaging), port_(*messaging.port()),
      listener_(std::move(listener)),
      membership_(std::make_shared<GracefulLeave>(runtime, config, core, listener_.feed)),
      shutdown_(std::make_shared<ShutdownRunner>(
          runtime, gate, phases_of(config),
          ShutdownRunner::Listener{[this](ShutdownPhase phase) { return membership_->latest_end(phase); },
                                   [this] {
                                       are_phases_over_ = true;
                                       phase_changed_.notify();
                                   }})),
      waiter_(runtime, gate), phase_changed_(runtime), service_waits_(runtime) {
    membership_->add_tasks(*shutdown_, listener_.on_exited);
    for (const ShutdownPhase phase :
         {ShutdownPhase::ClusterExiting, ShutdownPhase::BeforeActorSystemTerminate,
          ShutdownPhase::ActorSystemTerminate})
        add_phase_task(phase);
}

net::Task<void> Departure::run() {
    // The application's first phases run, the shards move, and the node becomes Exiting.
    const bool is_exiting = co_await hold(ShutdownPhase::ClusterExiting);
    if (is_exiting && is_graceful() && !MUSTER_MUTANT(leave_not_flushed)) {
        later_tasks_ = shutdown_->time_of_tasks_after(ShutdownPhase::ClusterExiting, is_task_of_application);
        co_await first_round();
        co_await second_round();
        co_await send_queued();
        co_await end_routing();
        co_await flush();
    }
    if (routing_ == Routing::Needed) routing_ = Routing::GivenUp;
    release(ShutdownPhase::ClusterExiting);

    // The node confirms its exit, and is removed.
    const bool may_drain = co_await hold(ShutdownPhase::BeforeActorSystemTerminate);
    if (may_drain) {
        const Instant began = runtime_.monotonic_now();
        const Instant phase_end = held_->timeout_at;
        if (is_graceful()) co_await drain();
        co_await finish_workers(began, phase_end);
    }
    release(ShutdownPhase::BeforeActorSystemTerminate);

    // The transport closes even if the shutdown was cut short.
    static_cast<void>(co_await hold(ShutdownPhase::ActorSystemTerminate));
    co_await close_transport();
    release(ShutdownPhase::ActorSystemTerminate);

    while (!are_phases_over_) static_cast<void>(co_await phase_changed_.wait());
    membership_->stop();
    service_waits_.cancel();
    co_await service_waits_.join();
}

// --- inputs

void Departure::begin(ShutdownReason reason) {
    if (shutdown_->reason()) {
        if (reason == ShutdownReason::Downed) membership_->on_downed(*shutdown_);
        return;
    }
    if (!budget_ && leave_time_ && is_leave(reason))
        set_exit_deadline(runtime_.monotonic_now() + *leave_time_);
    if (!budget_) budget_.emplace(config_, runtime_.monotonic_now());
    if (is_leave(reason) && transport_control_ != nullptr && !MUSTER_MUTANT(leave_not_flushed)) {
        flush_ = std::make_shared<LeaveFlush>(*transport_control_);
        flush_->mark(core_.state()->latest()); // a peer may be removed before the wait begins
    }
    if (const auto queues = queues_.lock(); queues && is_leave(reason))
        queues->on_leave_begun(runtime_.monotonic_now());
    shutdown_->start(reason);
}

void Departure::abandon() {
    if (shutdown_->reason()) return;
    is_abandoned_ = true;
    if (!budget_) budget_.emplace(config_, runtime_.monotonic_now());
    shutdown_->start(ShutdownReason::Requested, ShutdownPhase::ClusterShutdown);
}

void Departure::remove_task(ShutdownPhase phase, const std::string& name) {
    if (name != membership_task && name != departure_task) shutdown_->remove_task(phase, name);
}

std::optional<StoppingCall> Departure::call_of_this_thread(const Delivery::Port& port,
                                                           boost::asio::cancellation_slot awaiter) {
    std::optional<StoppingCall> call;
    const std::shared_ptr<const NodeHandlers> handlers = port.handlers.lock();
    if (!handlers) return call;
    handlers->for_each_mailbox([&call](const mail::Mailbox& mailbox) {
        if (const auto position = mailbox.call_of_this_thread()) call = {mailbox.weak_from_this(), *position};
    });
    if (!awaiter.is_connected()) return call;
    handlers->mailboxes_with_calls.for_each([&call, awaiter](mail::Mailbox& mailbox) {
        if (const auto position = static_cast<HandlerMailbox&>(mailbox).open_calls()->position_of(awaiter))
            call = {.mailbox = mailbox.weak_from_this(), .position = *position, .is_suspended = true};
    });
    return call;
}

void Departure::add_stopping_call(StoppingCall call) {
    call.since = runtime_.monotonic_now();
    std::erase_if(stopping_calls_, [&call](const StoppingCall& earlier) {
        return earlier.position == call.position && earlier.mailbox.lock() == call.mailbox.lock();
    });
    if (stopping_calls_.size() < stopping_calls_max) stopping_calls_.push_back(std::move(call));
}

void Departure::on_published(const MembershipState& state) {
    was_member_ = was_member_ || core_.is_joined();
    if (core_.is_stopped() && !removed_at_) removed_at_ = runtime_.monotonic_now();
    if (flush_) flush_->observe(state.latest());
    membership_->on_published(state);
}

ShutdownReason Departure::end_reason() const {
    return membership_->end_reason(shutdown_->reason().value_or(ShutdownReason::Requested));
}

bool Departure::is_graceful() const { return !is_abandoned_ && is_leave(end_reason()); }

// --- the phases

/// The other tasks of a phase may send, may wait for tells, and may start more work. So they come first,
/// unless there is no work to finish.
void Departure::add_phase_task(ShutdownPhase phase) {
    shutdown_->add_task(phase, std::string{departure_task}, [this, phase](UniqueFunction<void()> done) {
        auto take = [this, phase, done = std::move(done)]() mutable {
            held_ = HeldPhase{phase, shutdown_->phase_ends_at(), std::move(done)};
            phase_changed_.notify();
        };
        if (phase == ShutdownPhase::ActorSystemTerminate || !is_graceful()) return take();
        if (phase == ShutdownPhase::ClusterExiting && flush_) flush_->mark(core_.state()->latest());
        shutdown_->after_other_tasks(std::string{departure_task}, std::move(take));
    });
}

net::Task<bool> Departure::hold(ShutdownPhase phase) {
    while (!are_phases_over_ && (!held_ || held_->phase < phase))
        static_cast<void>(co_await phase_changed_.wait());
    const bool is_held = !are_phases_over_ && held_->phase == phase;
    co_return is_held;
}

void Departure::release(ShutdownPhase phase) {
    if (held_ && held_->phase == phase) std::exchange(held_, std::nullopt)->done();
}

// --- the steps of a member

/// All peers are served, because the calls may need their tells. Only the senders of a mailbox that is full
/// or overrun are paused: they would replace its backlog as fast as it is handled.
net::Task<void> Departure::first_round() {
    struct Round final : detail::LeaveBacklog {
        Round(const Departure& of, transport::TransportControl* control)
            : mailboxes(of.mailbox_lists(), of.stopping_calls_), transport(control) {}
        Instant awaited_until(Instant now) override {
            const Instant until = mailboxes.awaited_until(now);
            const std::optional<wire::PauseRules> pauses = mailboxes.take_pauses();
            if (pauses && until != finished && transport != nullptr) transport->pause_senders(*pauses);
            return until;
        }
        std::string describe() const override { return mailboxes.describe(); }

        MailboxRound mailboxes;
        transport::TransportControl* transport;
    };
    if (transport_control_ != nullptr) transport_control_->excess_budget()->accepts_bursts = false;
    auto round = waiter_.work_off(std::make_shared<Round>(*this, transport_control_), rounds_end());
    static_cast<void>(co_await std::move(round));
}

net::Task<void> Departure::second_round() {
    if (transport_control_ != nullptr) {
        transport_control_->close_intake();
        auto senders = waiter_.work_off(std::make_shared<LastSenders>(*transport_control_), rounds_end());
        const bool have_arrived = co_await std::move(senders);
        if (!have_arrived) unfinished_senders_ = std::make_shared<std::atomic<std::size_t>>(0);
    }
    auto arrivals = work_off_arrivals(rounds_end());
    static_cast<void>(co_await std::move(arrivals));
    auto mailboxes = work_off_mailboxes(rounds_end());
    co_await std::move(mailboxes);
}

net::Task<void> Departure::flush() {
    if (!flush_) co_return;
    flush_->start(core_.state()->latest(), port_.replies->watch_waiting(), runtime_.monotonic_now());
    if (!core_.is_joined()) co_return; // it does not wait for silent seeds
    auto confirmed = waiter_.work_off(flush_, rounds_end());
    static_cast<void>(co_await std::move(confirmed));
}

// --- the steps after the removal

/// The node's own tells are refused at its end, so that a timer or a handler that keeps telling itself has no
/// tell accepted that nobody would handle.
net::Task<void> Departure::drain() {
    const Instant began = runtime_.monotonic_now();
    const End drain_end = [this, removed_at = removed_at_.value_or(began), phase_end = held_->timeout_at](
                              Instant) { return std::min(budget_->drain_end(removed_at), phase_end); };
    if (transport_control_ != nullptr) {
        const LeaveWaiter::Start stop_intake = [this](const mail::Token& token) {
            if (unfinished_senders_) transport_control_->count_last_senders(unfinished_senders_);
            transport_control_->stop_intake();
            transport_control_->when_settled([token] {});
        };
        auto stopped = waiter_.pass_token(stop_intake, drain_end, {});
        static_cast<void>(co_await std::move(stopped));
    }
    auto drained = work_off_follow_ups(Drain::Intake::Stopped, drain_end);
    static_cast<void>(co_await std::move(drained));

    port_.refuses_own_tells = true;
    wake_local_tells(port_.loops);
    if (transport_control_ != nullptr) transport_control_->refuse_tells_to(core_.self());
    const End last_calls_end = [this, began, drain_end,
                                least = runtime_.monotonic_now() + LeaveBudget::last_work_time](Instant) {
        return std::min(std::max(drain_end(began), least), budget_->last_work_end(began));
    };
    auto arrivals = work_off_arrivals(last_calls_end);
    const bool have_arrived = co_await std::move(arrivals);
    has_given_up_arrivals_ = !have_arrived;
    auto mailboxes = work_off_mailboxes(last_calls_end);
    co_await std::move(mailboxes);
}

/// Nothing can cancel a plain handler, so the workers get the rest of the phase.
net::Task<void> Departure::finish_workers(Instant began, Instant phase_end) {
    cancel_calls(); // a suspended call could hold the token for ever
    const LeaveWaiter::Start pass = [this](const mail::Token& token) {
        messaging_.drain_workers([token] {});
    };
    const End end = [this, began, phase_end](Instant) {
        return std::min(budget_->last_work_end(began), phase_end);
    };
    auto handled = waiter_.pass_token(pass, end, {});
    static_cast<void>(co_await std::move(handled));
}

net::Task<void> Departure::close_transport() {
    if (!core_.is_stopped()) listener_.feed([this](const Now& now, Effects& out) { core_.stop(now, out); });
    listener_.on_transport_closing();
    if (is_graceful()) {
        if (transport_control_ != nullptr) transport_control_->stop_intake(); // the drain may not have run
        log_unfinished_work();
    }
    cancel_calls(); // while the failures of their asks can still be sent

    // A node that never was a member sends no farewell, and does not wait for silent seeds.
    const Instant now = runtime_.monotonic_now();
    const Instant phase_end = are_phases_over_
                                  ? now + config_.transport_shutdown_timeout + LeaveBudget::exit_reserve
                                  : held_->timeout_at;
    Instant end =
        now + (was_member_ ? config_.transport_shutdown_timeout
                           : std::min(config_.transport_shutdown_timeout, stranger_shutdown_timeout));
    if (flush_) end = std::min(end, phase_end - transport_phase_reserve);
    const Instant deadline = std::max(now, std::min(end, budget_->transport_end(now)));

    // Waiting replies were answered Queued. The last third of the time is left for their confirmation.
    const LeaveWaiter::Start close = [this, deadline, time = deadline - now](const mail::Token& token) {
        port_.replies->flush(time - time / 3, [transport = port_.node.transport, deadline, token] {
            transport->shutdown(deadline, [kept = token]() mutable { kept.reset(); });
        });
    };
    const End timeout = [phase_end](Instant /*began*/) { return phase_end; };
    const Counter& dropped = runtime_.metrics().counter("transport.tells.dropped.shutdown");
    const auto dropped_before = dropped.value();
    auto closing = waiter_.pass_token(close, timeout, {});
    const bool has_closed = co_await std::move(closing);
    // The queue to this node itself has no session that would report its loss.
    if (has_given_up_arrivals_)
        dropped_own_tells_ = static_cast<std::size_t>(dropped.value() - dropped_before);
    if (!has_closed) co_return;

    const LeaveWaiter::Start finish = [this, end](const mail::Token& token) {
        const Instant closed_at = runtime_.monotonic_now();
        const Instant last = std::min(std::max(end, closed_at + LeaveBudget::last_work_time),
                                      budget_->last_tells_end(closed_at));
        messaging_.finish_mailboxes(runtime_, last, [kept = token]() mutable { kept.reset(); });
    };
    auto last_tells = waiter_.pass_token(finish, timeout, {});
    static_cast<void>(co_await std::move(last_tells));
}

// --- what the steps wait for

Departure::End Departure::rounds_end() const {
    return [this](Instant began) {
        return is_graceful() && !core_.is_stopped() ? budget_->rounds_end(later_tasks_) : began;
    };
}

std::vector<const MailboxList*> Departure::mailbox_lists() const {
    const std::shared_ptr<const NodeHandlers> handlers = port_.handlers.lock(); // the node keeps them
    return {&handlers->mailboxes_on_loops, &handlers->mailboxes_on_executors};
}

net::Task<void> Departure::work_off_mailboxes(End end) {
    auto mailboxes = waiter_.work_off(std::make_shared<MailboxRound>(mailbox_lists(), stopping_calls_), end);
    static_cast<void>(co_await std::move(mailboxes));

    if (const auto queues = queues_.lock()) {
        auto readers = waiter_.work_off(queues->mark_unread(), std::move(end));
        static_cast<void>(co_await std::move(readers));
    }
}

net::Task<bool> Departure::work_off_arrivals(End end) {
    const LeaveWaiter::Start pass = [this](mail::Token token) {
        keep_behind_own_tells(messaging_, std::move(token));
    };
    auto own_tells = waiter_.pass_token(pass, end, "the tells of this node to itself");
    const bool have_arrived = co_await std::move(own_tells);

    const std::vector<const MailboxList*> lists(1, &port_.feeders);
    auto feeders = waiter_.work_off(std::make_shared<MailboxRound>(lists, stopping_calls_), end);
    const bool are_passed_on = co_await std::move(feeders);
    const bool is_finished = have_arrived && are_passed_on;
    co_return is_finished;
}

net::Task<bool> Departure::work_off_follow_ups(Drain::Intake intake, End end) {
    const auto rounds = std::make_shared<Drain>(runtime_, messaging_, intake);
    const LeaveWaiter::Start start = [&rounds](const mail::Token& token) {
        rounds->start([kept = token]() mutable { kept.reset(); });
    };
    auto drained = waiter_.pass_token(start, std::move(end), {});
    co_return co_await std::move(drained);
}

// --- what is left

std::size_t Departure::stopping_calls_in(const mail::Mailbox& mailbox) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        stopping_calls_, [&mailbox](const StoppingCall& call) { return call.runs_in(mailbox); }));
}

/// A call that awaits the leave is cancelled too, but is no loss.
void Departure::cancel_calls() {
    if (!port_.has_ended_calls)
        port_.handlers.lock()->mailboxes_with_calls.for_each([this](const mail::Mailbox& mailbox) {
            cancelled_stopping_calls_ += stopping_calls_in(mailbox);
        });
    messaging_.end_calls();
}

/// The running call of a plain handler counts, because it can no longer reply or tell.
std::size_t Departure::unhandled_tells() const {
    std::size_t tells = dropped_own_tells_;
    port_.handlers.lock()->for_each_mailbox([&](const mail::Mailbox& mailbox) {
        const bool counts_call = !mailbox.call_counts() && stopping_calls_in(mailbox) == 0;
        tells += counts_call ? mailbox.unfinished() : mailbox.unhandled_tells();
    });
    port_.feeders.for_each([&tells](const mail::Mailbox& queue) { tells += queue.unhandled_tells(); });
    const std::size_t abandoned =
        port_.abandoned_tells; // last, because a tell enters it before it leaves its mailbox
    return tells + abandoned - std::min(abandoned, cancelled_stopping_calls_);
}

void Departure::log_unfinished_work() const {
    const std::size_t tells = unhandled_tells();
    const std::uint64_t responders = port_.responders.still_open();
    if (tells == 0 && responders == 0) return;

    runtime_.metrics().counter("node.drain.unfinished.tells").add(tells);
    runtime_.metrics().counter("node.drain.unfinished.responders").add(responders);
    runtime_.log().warning(
        "node.drain.incomplete", {},
        {{"tells", std::to_string(tells)},
         {"responders", std::to_string(responders)},
         {"advice", "the node stops sending before this work is done; raise exit-deadline for a backlog, and "
                    "reply to kept asks in a shutdown task"}});
}

std::vector<Error> Departure::report_losses() const {
    std::vector<Error> losses;
    if (is_abandoned_ || !is_leave(shutdown_->reason().value_or(ShutdownReason::Downed))) return losses;
    if (MUSTER_MUTANT(leave_not_flushed)) return losses;
    const auto fail = [&losses](std::string advice) {
        losses.push_back(Error{Errc::timed_out, "leave", std::move(advice)});
    };

    if (const std::optional<std::uint64_t> tells = flush_ ? flush_->unconfirmed() : std::nullopt) {
        runtime_.log().warning("node.leave.unconfirmed", {}, {{"tells", std::to_string(*tells)}});
        fail(fmt::format("{} {} unconfirmed", *tells, *tells == 1 ? "tell is" : "tells are"));
    }
    const std::size_t tells = unhandled_tells();
    const std::size_t senders = unfinished_senders_ ? unfinished_senders_->load() : 0;
    if (tells == 0 && senders == 0) return losses;
    runtime_.log().warning("node.leave.unhandled", {},
                           {{"tells", std::to_string(tells)}, {"senders", std::to_string(senders)}});
    if (tells != 0)
        fail(fmt::format("{} confirmed {} unhandled", tells, tells == 1 ? "tell is" : "tells are"));
    if (senders != 0)
        fail(
            fmt::format("the last tells of {} {} are undelivered", senders, senders == 1 ? "node" : "nodes"));
    return losses;
}

} // namespace muster
