// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How services take part in the leave of their node (internals/leave.md). A service says what it waits for,
/// and the leave decides how long it may, polls it, and logs a long wait.
#include <memory>
#include <muster/time.hpp>
#include <muster/unique_function.hpp>
#include <string>
#include <utility>

namespace muster::detail {
namespace mail {
class Mailbox;
}

/// Accepted work for which a leave waits. The node's loop.
class LeaveBacklog {
public:
    static constexpr Instant finished = Instant::min();
    static constexpr Instant as_long_as_possible = Instant::max();

    virtual ~LeaveBacklog() = default;
    /// When to give the rest up, unless a later call moves that time. Called every few milliseconds.
    virtual Instant awaited_until(Instant now) = 0;
    /// What is left, for the log. Empty if the wait is not worth a line.
    virtual std::string describe() const = 0;
};

/// A backlog with a constant description.
template <class AwaitedUntil>
std::shared_ptr<LeaveBacklog> backlog_of(std::string description, AwaitedUntil end_of_wait) {
    struct Described final : LeaveBacklog {
        Described(std::string its_text, AwaitedUntil its_poll)
            : text(std::move(its_text)), poll(std::move(its_poll)) {}
        Instant awaited_until(Instant now) override { return poll(now); }
        std::string describe() const override { return text; }
        std::string text;
        AwaitedUntil poll;
    };
    return std::make_shared<Described>(std::move(description), std::move(end_of_wait));
}

/// Accepted messages that a service keeps outside of mailboxes and the transport. The service itself fails
/// the leave if some are left. The node's loop.
class LeaveQueues {
public:
    virtual ~LeaveQueues() = default;
    virtual void on_leave_begun(Instant now) = 0;
    /// Whether the application had read from an open queue when the leave began.
    virtual bool has_readers() const = 0;
    /// What the readers have to finish now. It is awaited after each wait for the mailboxes.
    virtual std::shared_ptr<LeaveBacklog> mark_unread() = 0;
    /// What has yet to be passed to the transport. It is awaited after the second round.
    virtual std::shared_ptr<LeaveBacklog> unsent() = 0;
    /// Whether such messages have been passed on since the leave began.
    virtual bool has_sent_late() const = 0;
};

/// The node's loop.
class LeaveSteps {
public:
    /// For a shutdown task. Calls `done` once the backlog is finished or given up, unless the node ends
    /// first.
    virtual void work_off(std::shared_ptr<LeaveBacklog> backlog, UniqueFunction<void()> done) = 0;
    /// A queue that passes arrived tells on to the mailboxes of handlers. The second round waits for it
    /// first.
    virtual void add_feeder(std::weak_ptr<mail::Mailbox> queue) = 0;
    /// For topics, in place of earlier ones.
    virtual void set_queues(std::weak_ptr<LeaveQueues> queues) = 0;

    // For shard groups. Only a member can reach entities, so a group routes for the work of the handlers.
    /// Whether the node ends gracefully, and its handlers may have accepted work.
    virtual bool has_handlers() const = 0;
    /// For a group that routes through the rounds. The node stays a member until it calls the result.
    virtual UniqueFunction<void()> add_router() = 0;
    /// False once `group` should stop routing; it logs if that leaves work behind. A group that does not
    /// route `through_rounds` gets a few seconds from the first call in each shutdown phase.
    virtual bool needs_routing(const std::string& group, bool through_rounds) = 0;
    /// Until when the last host of a group, which has stopped routing at `began`, may wait for its shards.
    virtual Instant last_shards_end(Instant began) const = 0;

protected:
    ~LeaveSteps() = default;
};

} // namespace muster::detail
