// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the I/O loops reach on the node's loop, and their way there.
#include "detour_delivery.hpp"
#include "report_queue.hpp"
#include "roster.hpp"

namespace muster::transport {

/// The node's loop.
struct NodeSide {
    NodeSide(Context& of_node, Roster::Listener listener)
        : context(of_node), roster(std::move(listener)), reports(of_node), detours(of_node) {}

    void look_at(const Destination& peer) {
        if (const TransportHandler* const handler = context.reporter.handler())
            roster.look_at(peer, *handler, context.now());
    }

    Context& context; ///< its reporter has the node's handler
    Roster roster;
    ReportQueue reports;
    DetourDelivery detours;
    /// From the start until the last loop has stopped, which is later than the reporter's end.
    TransportHandler* session_handler = nullptr;
    std::uint64_t renewals = 0; ///< how often the node has taken a new uid
};

/// What one thread sends this way arrives in order, unless the transport is gone. An I/O loop never owns the
/// NodeSide, which therefore ends on the node's loop. Thread-safe.
class WayToNode {
public:
    WayToNode(net::Runtime& node, std::weak_ptr<NodeSide> side) noexcept
        : node_(&node), side_(std::move(side)) {}

    /// Calls `action(side)` on the node's loop.
    template <class Action>
    void post(Action action) const {
        node_->post([weak = side_, action = std::move(action)]() mutable {
            if (const std::shared_ptr<NodeSide> side = weak.lock()) action(*side);
        });
    }
    /// The same through the ReportQueue.
    template <class Action>
    void report(Action action) const {
        post([action = std::move(action)](NodeSide& side) mutable {
            side.reports.add([&side, queued = std::move(action)]() mutable { queued(side); });
        });
    }

private:
    net::Runtime* node_;
    std::weak_ptr<NodeSide> side_;
};

} // namespace muster::transport
