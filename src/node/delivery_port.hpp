// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a Dispatcher uses of the node that it belongs to. Mailboxes keep it beyond the end of the node.
#include "asks.hpp"
#include "node_access.hpp"
#include "replies.hpp"
#include "wire/ask_path.hpp"
#include <muster/metrics.hpp>
#include <muster/node/dispatcher.hpp>
#include <muster/transport/transport.hpp>
#include <string>

namespace muster {

struct MailboxCounters {
    explicit MailboxCounters(Metrics& metrics)
        : paused(&metrics.counter("node.mailbox.paused")),
          failed(&metrics.counter("node.mailbox.handler_failed")),
          full(&metrics.counter("node.mailbox.dropped.full")),
          ended(&metrics.counter("node.mailbox.dropped.ended")),
          stopped(&metrics.counter("node.mailbox.dropped.executor_stopped")) {}
    Counter* paused;
    Counter* failed;
    Counter* full;
    Counter* ended;
    Counter* stopped;
};

class Delivery::Port : public std::enable_shared_from_this<Port> {
public:
    Port(NodeAccess access, std::shared_ptr<Replies> sender, Asks& waiting, Metrics& metrics)
        : node(std::move(access)), replies(std::move(sender)), mailboxes(metrics), asks(waiting),
          unhandled(metrics.counter("node.tells.dropped.no_sink")),
          self(node.transport->self().address().to_string()),
          ask_front(self + std::string{wire::ask_path_front}) {}
    const NodeAccess node;
    const std::shared_ptr<Replies> replies;
    // These three are valid while the Dispatcher delivers, and inside node.pass().
    const MailboxCounters mailboxes;
    Asks& asks;
    Counter& unhandled;
    const std::string self;      ///< this node's address
    const std::string ask_front; ///< and what a question's path has before its number
};

class Mailbox;

/// Where an async_reply goes, and what it pauses while it waits.
struct detail::ReplyRoute {
    std::shared_ptr<Replies> replies;
    Address to;
    std::string target_path;
    std::optional<std::string> sender_path{};
    std::shared_ptr<DeliveryGate> gate{};
    std::weak_ptr<Mailbox> mailbox{};
};

} // namespace muster
