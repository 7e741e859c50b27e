// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendPort adds to the AskPort the node's Replies, and the limits of what it sends to peers and to itself.
#include "mailbox/backlog_monitor.hpp"
#include "node/messaging/asks/ask_port.hpp"
#include "replies.hpp"
#include "sender.hpp"

namespace muster::wire {
struct ExcessBudget;
}

namespace muster {

class SendPort : public AskPort {
public:
    SendPort(NodeAccess access, std::shared_ptr<Replies> sender, Loops all_loops, Metrics& metrics)
        : AskPort(std::move(access), std::move(all_loops), metrics), replies(std::move(sender)) {}

    /// When a transport with sessions starts. The node's loop.
    void use_fair_queues(std::shared_ptr<wire::ExcessBudget> budget) {
        excess_budget = std::move(budget);
        if (const auto dispatcher = handlers.lock()) dispatcher->enable_prefix_pauses();
    }

    const std::shared_ptr<Replies> replies;
    std::atomic<std::size_t> tell_bytes_max{SIZE_MAX}; ///< of the transport, if it is known
    /// Of the transport, or its defaults.
    std::atomic<std::size_t> association_bytes_max{std::size_t{8} << 20};
    std::atomic<std::size_t> priority_bytes_max{std::size_t{1} << 20};
    std::atomic<std::size_t> waiting_tells_max{65'536};
    std::atomic<std::size_t> waiting_bytes_max{std::size_t{64} << 20};
    std::atomic<std::uint64_t> handlers_added{0};
    std::atomic<bool> refuses_own_tells{false};        ///< the node is about to end
    std::shared_ptr<mail::BacklogMonitor> backlogs;    ///< set before the node starts
    std::shared_ptr<wire::ExcessBudget> excess_budget; ///< null on a GossipTransportAdapter; the node's loop
    /// The queues that pass arrived tells on to the handlers. A leave waits for them too.
    MailboxList feeders;
};

} // namespace muster
