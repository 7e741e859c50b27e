// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a Dispatcher uses of the node that it belongs to. Mailboxes keep it beyond the end of the node.
#include "asks.hpp"
#include "node_access.hpp"
#include "replies.hpp"
#include "wire/ask_path.hpp"
#include <muster/cluster/state/membership.hpp>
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

struct HandlerLife;

/// What a node uses of its Dispatcher.
class NodeHandlers {
public:
    virtual ~NodeHandlers() = default;
    /// Null if no handler serves the path.
    virtual std::shared_ptr<HandlerLife> life_of(std::string_view path) = 0;
    /// Calls the dead-letter hook, and passes on what it throws.
    virtual void show_dead_letter(const Delivery& lost) = 0;
};

class Delivery::Port : public std::enable_shared_from_this<Port> {
public:
    Port(NodeAccess access, std::shared_ptr<Replies> sender, Metrics& metrics)
        : node(std::move(access)), replies(std::move(sender)), mailboxes(metrics),
          unhandled(metrics.counter("node.tells.dropped.no_sink")),
          forwards(metrics.counter("node.forwards")),
          forwards_failed(metrics.counter("node.forwards.dropped.failed")),
          forwards_looped(metrics.counter("node.forwards.dropped.hop_limit")),
          self(node.transport->self().address().to_string()),
          ask_front(self + std::string{wire::ask_path_front}) {}

    /// `target` without this node's address.
    std::string_view own_path(std::string_view target) const noexcept {
        if (!target.starts_with('/') && target.starts_with(self)) target.remove_prefix(self.size());
        return target;
    }
    bool is_member(const UniqueAddress& peer) const {
        const auto state = membership();
        return state && state->latest().has_member(peer);
    }
    /// The last tells of a member that leaves may be handled after its removal.
    bool may_forward(const UniqueAddress& peer) const {
        const auto state = membership();
        return state && (state->latest().has_member(peer) || state->latest().is_tombstoned(peer));
    }

    const NodeAccess node;
    const std::shared_ptr<Replies> replies;
    // The counters are valid while the Dispatcher delivers, and inside node.pass().
    const MailboxCounters mailboxes;
    Counter& unhandled;
    Counter& forwards;
    Counter& forwards_failed;
    Counter& forwards_looped;
    const std::string self;      ///< this node's address
    const std::string ask_front; ///< and what a question's path has before its number

    // Set before the node starts.
    std::weak_ptr<NodeHandlers> handlers;
    /// The last published state; null once the node has ended. Any thread.
    std::function<std::shared_ptr<const MembershipState>()> membership;
    // For the Dispatcher, while it delivers.
    std::function<void(std::uint64_t number, const ReceivedTell&)> on_answer;
    std::function<bool(const ReceivedTell&)> on_watch_tell; ///< false if the tell is refused
};

class Mailbox;

/// Where an async_reply goes, and what it pauses while it waits.
struct detail::ReplyRoute {
    std::shared_ptr<Replies> replies;
    Address to;
    std::string target_path;
    std::optional<std::string> sender_path{};
    Address peer{}; ///< from which the request came
    std::shared_ptr<DeliveryGate> gate{};
    std::weak_ptr<Mailbox> mailbox{};
};

} // namespace muster
