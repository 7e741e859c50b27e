// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NodePort is the part of Delivery::Port that every folder of messaging may use (internals/node.md).
#include "base/incarnation_path.hpp"
#include "mailbox/unhandled_tells.hpp"
#include "node_access.hpp"
#include "node_handlers.hpp"
#include "published_state.hpp"
#include <forward_list>
#include <muster/metrics.hpp>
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

/// Always the base of a Delivery::Port, so shared_from_this() gives the whole, which an Origin needs.
class NodePort : public std::enable_shared_from_this<Delivery::Port> {
public:
    NodePort(NodeAccess access, Metrics& metrics)
        : node(std::move(access)), mailboxes(metrics), self(node.transport->self().address().to_string()) {}

    /// `target` without this node's address.
    std::string_view without_address(std::string_view target) const noexcept {
        if (!target.starts_with('/') && target.starts_with(self)) target.remove_prefix(self.size());
        return target;
    }
    /// `target` without this node's address and uid. The path of another incarnation's actor keeps its uid.
    std::string_view own_path(std::string_view target) const noexcept {
        target = without_address(target);
        if (!target.starts_with(incarnation_path_front)) [[likely]]
            return target;
        const IncarnationPrefix& own = prefix();
        return own.begins(target) ? target.substr(own.text().size()) : parse_own_path(target);
    }
    /// Of this node in the published state. Any thread.
    const IncarnationPrefix& prefix() const noexcept { return *prefix_.load(std::memory_order_acquire); }
    /// The node's loop.
    void set_uid(Uid uid);
    /// Counts and logs. Any thread.
    void note_handler_failed(std::string_view target, const std::string& what) const;
    /// Whether a tell of `peer` waits in a mailbox, or its call is running. Any thread.
    bool has_unhandled_tells(const UniqueAddress& peer) const { return unhandled_tells_.has_any_from(peer); }

    const NodeAccess node;
    PublishedState published;
    const MailboxCounters mailboxes;      ///< valid while the Dispatcher delivers, and inside node.pass()
    const std::string self;               ///< this node's address
    std::weak_ptr<NodeHandlers> handlers; ///< set before the node starts

protected:
    /// On its own cache lines, since each tell reads the fields around it.
    alignas(64) mail::UnhandledTells unhandled_tells_;

private:
    /// For the uid of another incarnation, or another spelling of this one's.
    std::string_view parse_own_path(std::string_view path) const noexcept;

    /// One for each uid that this node has had, the latest first. Other threads may still read earlier ones.
    alignas(64) std::forward_list<IncarnationPrefix> prefixes_{IncarnationPrefix{Uid{}}};
    std::atomic<const IncarnationPrefix*> prefix_{&prefixes_.front()};
};

} // namespace muster
