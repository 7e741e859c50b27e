// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The part of a transport that runs on one I/O loop.
#include "forwarder.hpp"
#include "net/connection_transfer.hpp"
#include "tls/connection.hpp"
#include "transport/hub.hpp"

namespace muster::transport {

/// An accepted connection between two loops. It counts as an inbound connection meanwhile.
struct MovingConnection {
    MovingConnection(const std::shared_ptr<NodeBudgets>& budgets, Slice first_bytes) noexcept
        : place(budgets, &NodeBudgets::inbound_links), received(std::move(first_bytes)) {
        place.set(1);
    }

    BudgetShare place;
    Slice received;
    std::optional<tls::Connection::Progress> tls; ///< empty if the transport has no TLS
    std::unique_ptr<net::DetachedConnection> socket;
};

/// A Hub without a TCP listener, which reports to a Forwarder and delivers to a LoopSink. It is made on any
/// thread, and then belongs to its I/O loop, except for what a Hub allows on any thread.
class LoopHub final : public Hub {
public:
    /// Without a probe for so many intervals the loop delivers only replies. The node's loop is then blocked,
    /// or waits for a stalled loop, and so could not stop the node if it were removed from the cluster.
    static constexpr int probes_missed_max = 30;

    LoopHub(net::Runtime& loop, std::size_t index, const Context& node, WayToNode way);

    /// `receiver` may be null.
    void begin(const wire::Offer& offer, ServiceTable services, std::unique_ptr<LoopReceiver> receiver,
               Duration probe_interval);
    /// Goes on with the handshake of a connection that the node's loop has accepted.
    void adopt(MovingConnection& moving);
    /// Reports a frame that has no connection as event::FrameUnsent.
    void send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to, const Slice& fields);
    /// `key` is null without TLS.
    void follow_renewal(Uid uid, std::shared_ptr<const tls::IncarnationKey> key);
    /// The node's state comes with each probe.
    void on_probe(unsigned patience, bool has_waiting_handshakes);
    /// The node runs again after a stall.
    void resume_delivery() { deliver_until(now() + probe_awaited_max_); }
    /// Hands on the tells that were delivered so far.
    void flush_tells();
    /// As shutdown(). `done` is a report, behind the last tells and the ends of the sessions.
    void end(Instant deadline, UniqueFunction<void()> done);
    /// As abandon().
    void release();

    Forwarder& forwarder() noexcept { return forwarder_; }
    const WayToNode& way_to_node() const noexcept { return way_; }

private:
    void gate_opened(const Address& peer) override;
    /// Delivers tells until then; for good if it is empty.
    void deliver_until(std::optional<Instant> end);

    const std::size_t index_;
    const WayToNode way_;
    Forwarder forwarder_{*this, way_};
    std::shared_ptr<LoopSink> loop_sink_; ///< from begin() on
    Instant trimmed_at_{};
    Duration probe_awaited_max_{};
    DeadlineTimer probe_overdue_{runtime, [this] { is_delivery_paused = true; }};
};

} // namespace muster::transport
