// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NodeSide holds the state on the node's loop to which the I/O loops pass their events and tells, because
/// the node's handler may run only on that loop. WayToNode posts work from an I/O loop to the NodeSide.
#include "detour_delivery.hpp"
#include "peer_cache.hpp"
#include "report_queue.hpp"
#include "transport/common/handler_adapter.hpp"

namespace muster::transport {

/// Use a NodeSide only on the node's loop.
struct NodeSide {
    NodeSide(Context& of_node, PeerCache::Listener listener, DetourDelivery::OnProgress on_progress)
        : context(of_node), peer_cache(std::move(listener)), reports(of_node),
          detours(of_node, std::move(on_progress)) {}

    void look_at(const Destination& peer) {
        if (context.reporter.is_open()) peer_cache.look_at(peer, adapter->handler(), context.now());
    }
    /// Reports an I/O loop's event to the node, unless it has become obsolete on its way. The loop had
    /// followed `loop_renewals` of the node's renewals when it sent the event.
    void deliver(Event&& event, std::uint64_t loop_renewals);

    Context& context;
    PeerCache peer_cache;
    ReportQueue reports;
    DetourDelivery detours;
    /// From the start until the last loop has stopped, which is later than the reporter's end.
    HandlerAdapter* adapter = nullptr;
    std::uint64_t renewals = 0; ///< how often the node has taken a new uid
    /// No tell or report is wanted any more. The loops read it.
    const std::shared_ptr<std::atomic<bool>> has_ended = std::make_shared<std::atomic<bool>>(false);
};

/// What one thread sends this way arrives in order, unless the transport is gone. An I/O loop never owns the
/// NodeSide, which therefore ends on the node's loop. Thread-safe.
class WayToNode {
public:
    WayToNode(net::Runtime& node, const std::shared_ptr<NodeSide>& side) noexcept
        : node_(&node), side_(side), has_ended_(side->has_ended) {}

    /// Whether the transport has stopped, perhaps without waiting for this loop.
    bool has_node_ended() const noexcept { return has_ended_->load(std::memory_order_relaxed); }

    /// Calls `action(side)` on the node's loop.
    template <class Action>
    void post(Action action) const {
        node_->post([weak = side_, action = std::move(action)]() mutable {
            if (const std::shared_ptr<NodeSide> side = weak.lock()) action(*side);
        });
    }
    /// To the end of the detours. `dropped` counts the tells if the transport is gone.
    void post_tells(std::vector<DetourBatch> batches, Counter& dropped) const {
        node_->post([weak = side_, batches = std::move(batches), &dropped]() mutable {
            const std::shared_ptr<NodeSide> side = weak.lock();
            for (DetourBatch& batch : batches) {
                if (side)
                    side->detours.add(std::move(batch));
                else
                    dropped.add(batch.tells.unread());
            }
        });
    }
    /// As post(), but through the ReportQueue.
    template <class Action>
    void report(Action action) const {
        post([action = std::move(action)](NodeSide& side) mutable {
            side.reports.add([&side, queued = std::move(action)]() mutable { queued(side); });
        });
    }

private:
    net::Runtime* node_;
    std::weak_ptr<NodeSide> side_;
    std::shared_ptr<const std::atomic<bool>> has_ended_;
};

} // namespace muster::transport
