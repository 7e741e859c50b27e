// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LeaveWork is what a leave waits for in topics (internals/leave.md): the messages that readers are working
/// off, and the accepted publications that wait for a node's window. It fails the leave if some are left.
#include "node/leave_steps.hpp"
#include "publisher.hpp"
#include "subscribers.hpp"
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

namespace muster::topics {

/// The node's loop, unless a function says otherwise.
class LeaveWork final : public detail::LeaveQueues, public std::enable_shared_from_this<LeaveWork> {
public:
    LeaveWork(NodeInternals services, std::shared_ptr<Subscribers> subscribers,
              std::shared_ptr<Publisher> publisher) noexcept
        : services_(std::move(services)), subscribers_(std::move(subscribers)),
          publisher_(std::move(publisher)) {}

    void on_leave_begun(Instant now) override;
    bool has_readers() const override { return has_readers_; }
    std::shared_ptr<detail::LeaveBacklog> mark_unread() override;
    std::shared_ptr<detail::LeaveBacklog> unsent() override;
    bool has_sent_late() const override { return publisher_->released() != released_before_; }

    /// When the node stops or the process exits, before the Publisher forgets the members.
    void report_losses() const;
    /// Any thread. Before the Publisher stops, which drops what waits.
    void on_topics_destroyed() const;

private:
    void report(std::size_t count, std::string_view what) const;

    const NodeInternals services_;
    const std::shared_ptr<Subscribers> subscribers_;
    const std::shared_ptr<Publisher> publisher_;
    std::optional<Instant> began_;
    bool has_readers_ = false;
    std::uint64_t released_before_ = 0;
    /// As of the end of the wait. The node's removal later drops those copies, and hides which nodes are
    /// dead.
    std::optional<std::size_t> unsent_;
    std::uint64_t held_before_ = 0; ///< Publisher::held() at that time
};

} // namespace muster::topics
