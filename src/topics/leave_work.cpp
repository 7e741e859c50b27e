// SPDX-License-Identifier: Apache-2.0
#include "leave_work.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace muster::topics {

void LeaveWork::on_leave_begun(Instant now) {
    began_ = now;
    has_readers_ = std::ranges::any_of(subscribers_->queues(), &SubscriptionQueue::has_been_read);
    released_before_ = publisher_->released();
}

/// Later messages do not prolong the wait. A queue stays in the list although its reader seems to have ended,
/// because that may be busy with another subscription.
std::shared_ptr<detail::LeaveBacklog> LeaveWork::mark_unread() {
    std::vector<std::pair<std::shared_ptr<SubscriptionQueue>, std::uint64_t>> marks;
    for (const auto& queue : subscribers_->queues()) {
        const std::uint64_t end = queue->end_position();
        if (end != 0) marks.emplace_back(queue, end);
    }
    return detail::backlog_of("the readers of topics", [marks = std::move(marks)](Instant /*now*/) {
        const bool has_unread = std::ranges::any_of(
            marks, [](const auto& mark) { return mark.first->has_unread_before(mark.second); });
        Instant until = detail::LeaveBacklog::finished;
        for (const auto& [queue, end] : marks) until = std::max(until, queue->awaited_until(end, has_unread));
        return until;
    });
}

/// A full mailbox makes room only after it has worked off its backlog, and shows no progress meanwhile. So
/// only the leave's budget ends the wait.
std::shared_ptr<detail::LeaveBacklog> LeaveWork::unsent() {
    return detail::backlog_of("subscribers to make room for this node's publications",
                              [self = shared_from_this()](Instant /*now*/) {
                                  self->unsent_ = self->publisher_->owed_copies();
                                  self->held_before_ = self->publisher_->held();
                                  return self->unsent_ == 0U ? detail::LeaveBacklog::finished
                                                             : detail::LeaveBacklog::as_long_as_possible;
                              });
}

void LeaveWork::report_losses() const {
    if (!began_) return;
    const std::size_t owed = publisher_->owed_copies();
    const std::size_t later = std::min<std::size_t>(owed, publisher_->held() - held_before_);
    report(unsent_ ? *unsent_ + later : owed, " publications for slow subscribers were not sent in time");

    std::size_t in_backlogs = 0;
    std::size_t without_reader = 0;
    for (const auto& queue : subscribers_->queues()) {
        const SubscriptionQueue::Unread unread = queue->unread(*began_);
        (unread.is_backlog ? in_backlogs : without_reader) += unread.messages;
    }
    report(in_backlogs, " messages were not read in time; end a subscription when its reader ends");
    if (without_reader != 0)
        services_.log(LogLevel::Warning, "sharding.topics.left_unread",
                      {{"messages", std::to_string(without_reader)}});
}

void LeaveWork::on_topics_destroyed() const {
    const DaemonSnapshot state = services_.snapshot();
    if (state.shutdown_reason && !state.stopped)
        report(publisher_->owed_copies(), " publications were unsent when the Topics were destroyed");
}

void LeaveWork::report(std::size_t count, std::string_view what) const {
    if (count == 0) return;
    Error loss{Errc::timed_out, "topics", std::to_string(count).append(what)};
    services_.log(LogLevel::Error, "sharding.topics.leave_incomplete", {{"cause", loss.advice}});
    services_.fail_leave(std::move(loss));
}

} // namespace muster::topics
