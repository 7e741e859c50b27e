// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Departure owns the end of a node (internals/leave.md). run() is the list of its steps, a LeaveBudget gives
/// each step its end, and everything that a step waits for is a LeaveBacklog.
///
/// The steps lie between the tasks of coordinated shutdown. The Departure has a task in three phases, and
/// *holds* such a phase while it runs the steps that belong there.
#include "graceful_leave.hpp"
#include "leave_budget.hpp"
#include "leave_flush.hpp"
#include "leave_waiter.hpp"
#include "mailbox_round.hpp"
#include "node/messaging/drain.hpp"
#include "shutdown_runner.hpp"
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// The node's loop. Everything that it refers to must outlive it.
class Departure final : public detail::LeaveSteps {
public:
    struct Listener {
        GracefulLeave::Feed feed;
        /// As `on_exited` of GracefulLeave::add_tasks().
        std::function<void(UniqueFunction<void()>)> on_exited;
        std::function<void()> on_transport_closing;
    };

    Departure(net::Runtime& runtime, const std::shared_ptr<RuntimeGate>& gate, const DaemonConfig& config,
              ClusterCore& core, const Messaging& messaging, Listener listener);

    void attach(transport::TransportControl& control) noexcept { transport_control_ = &control; }
    void add_task(ShutdownPhase phase, std::string name, ShutdownTask task) {
        shutdown_->add_task(phase, std::move(name), std::move(task));
    }
    void remove_task(ShutdownPhase phase, const std::string& name);
    void set_exit_deadline(Instant deadline) { budget_.emplace(config_, runtime_.monotonic_now(), deadline); }
    void set_leave_time(Duration time) noexcept { leave_time_ = time; }
    /// Any thread. Empty unless this thread is in the call of a handler that has a mailbox. After its first
    /// suspension, a call is known only by `awaiter`: the cancellation slot of what its coroutine awaits.
    static std::optional<StoppingCall> call_of_this_thread(const Delivery::Port& port,
                                                           boost::asio::cancellation_slot awaiter);
    void add_stopping_call(StoppingCall call);
    void on_published(const MembershipState& state);

    /// Begins the shutdown. A later call only reports that the node was downed meanwhile.
    void begin(ShutdownReason reason);
    /// In place of begin(): nobody waits for a leave, so peers only see the connections end with Goodbye.
    void abandon();
    /// Waits for the beginning, and completes when the transport has closed and all phases are over.
    net::Task<void> run();
    /// After run(). Logs what the leave has given up, and returns its errors.
    std::vector<Error> report_losses() const;

    /// Empty before the beginning.
    std::optional<ShutdownReason> reason() const noexcept { return shutdown_->reason(); }
    ShutdownReason end_reason() const;
    /// Otherwise the peers refuse what the node sends, or nobody waits for its end.
    bool is_graceful() const;

    // detail::LeaveSteps
    void work_off(std::shared_ptr<detail::LeaveBacklog> backlog, UniqueFunction<void()> done) override;
    void add_feeder(std::weak_ptr<mail::Mailbox> queue) override { port_.feeders.add(std::move(queue)); }
    void set_queues(std::weak_ptr<detail::LeaveQueues> queues) override;
    bool has_handlers() const override;
    UniqueFunction<void()> add_router() override;
    bool needs_routing(const std::string& group, bool through_rounds) override;
    Instant last_shards_end(Instant began) const override { return budget_->last_work_end(began); }

private:
    using End = LeaveWaiter::End;
    enum class Routing : std::uint8_t { Needed, Finished, GivenUp };
    struct HeldPhase {
        ShutdownPhase phase;
        Instant timeout_at;
        UniqueFunction<void()> done;
    };
    /// Of the shard groups that do not route through the rounds, in one phase.
    struct BriefRouting {
        ShutdownPhase phase;
        Instant began;
        Instant phase_end;
        bool has_started = false;
        Routing state = Routing::Needed;
    };

    // departure.cpp: the phases, and the steps in their order
    void add_phase_task(ShutdownPhase phase);
    /// False if the phase is disabled or skipped.
    net::Task<bool> hold(ShutdownPhase phase);
    void release(ShutdownPhase phase);
    net::Task<void> first_round();
    net::Task<void> second_round();
    net::Task<void> flush();
    net::Task<void> drain();
    net::Task<void> finish_workers(Instant began, Instant phase_end);
    net::Task<void> close_transport();

    // departure_routing.cpp: the steps of shard groups and topics
    net::Task<void> send_queued();
    net::Task<void> end_routing();
    net::Task<void> route_briefly(std::shared_ptr<BriefRouting> routing);
    net::Task<void> work_off_for_service(std::shared_ptr<detail::LeaveBacklog> backlog,
                                         UniqueFunction<void()> done);
    Routing brief_routing(bool through_rounds);
    void log_routing_end(const std::string& group, Routing end) const;

    // What the steps wait for.
    /// And then the readers of queues.
    net::Task<void> work_off_mailboxes(End end);
    /// The node's tells to itself and the port's feeders, whose tells are in no handler's mailbox
    /// yet.
    net::Task<bool> work_off_arrivals(End end);
    net::Task<bool> work_off_follow_ups(Drain::Intake intake, End end);
    /// The rounds also end when the node is downed or removed.
    End rounds_end() const;
    std::vector<const MailboxList*> mailbox_lists() const;
    std::size_t stopping_calls_in(const mail::Mailbox& mailbox) const;
    void cancel_calls();
    std::size_t unhandled_tells() const;
    void log_unfinished_work() const;

    net::Runtime& runtime_;
    const DaemonConfig& config_;
    ClusterCore& core_;
    const Messaging& messaging_;
    Delivery::Port& port_;
    const Listener listener_;
    transport::TransportControl* transport_control_ = nullptr; ///< null if the transport has none
    const std::shared_ptr<GracefulLeave> membership_;
    const std::shared_ptr<ShutdownRunner> shutdown_;
    LeaveWaiter waiter_;
    net::Notifier phase_changed_;
    net::TaskGroup service_waits_;

    std::optional<Duration> leave_time_;
    std::optional<LeaveBudget> budget_; ///< set by the beginning at the latest
    Duration later_tasks_{};            ///< as in LeaveBudget::rounds_end()
    std::optional<HeldPhase> held_;
    std::vector<StoppingCall> stopping_calls_;
    std::shared_ptr<LeaveFlush> flush_; ///< null unless the node was asked to leave, and has sessions
    std::weak_ptr<detail::LeaveQueues> queues_;
    std::shared_ptr<BriefRouting> brief_routing_;
    Routing routing_ = Routing::Needed; ///< through the rounds
    /// Owned by each group that routes through the rounds, until it has ended.
    std::weak_ptr<void> routers_;
    /// The sessions whose last tells have not arrived. Null unless the second round has given them up.
    std::shared_ptr<std::atomic<std::size_t>> unfinished_senders_;
    std::size_t cancelled_stopping_calls_ = 0;
    bool has_given_up_arrivals_ = false; ///< in the drain
    std::size_t dropped_own_tells_ = 0;  ///< by the transport, when it has closed
    std::optional<Instant> removed_at_;
    bool was_member_ = false;
    bool is_abandoned_ = false;
    bool are_phases_over_ = false;
};

} // namespace muster
