// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the atomr-cluster links of one node share.
#include <chrono>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/transport/atomr.hpp>
#include <utility>

namespace muster::transport::atomr {

/// The protocol has no heartbeats, so only TCP keepalive notices a host that has vanished.
inline constexpr std::chrono::seconds keepalive_timeout{120};

struct Counters {
    Metrics& metrics;
    Gauge& inbound = metrics.gauge("transport.atomr.links.inbound");
    Gauge& outbound = metrics.gauge("transport.atomr.links.outbound");
    Gauge& queued_bytes = metrics.gauge("transport.atomr.queued_bytes");
    Counter& accepts_paused = metrics.counter("transport.atomr.accepts.paused");
    Counter& accepts_failed = metrics.counter("transport.atomr.accepts.failed");
    Counter& connects_failed = metrics.counter("transport.atomr.connects.failed");
    Counter& links_broken = metrics.counter("transport.atomr.links.broken");
    Counter& links_timed_out = metrics.counter("transport.atomr.links.timed_out");
    Counter& frames_skipped = metrics.counter("transport.atomr.frames.skipped");
    Counter& frames_malformed = metrics.counter("transport.atomr.frames.malformed");
    Counter& frames_too_large = metrics.counter("transport.atomr.frames.too_large");
    Counter& frames_waited = metrics.counter("transport.atomr.frames.waited");
    Counter& senders_removed = metrics.counter("transport.atomr.senders.removed");
    Counter& sent = metrics.counter("transport.atomr.tells.sent");
    Counter& delivered = metrics.counter("transport.atomr.tells.delivered");
    Counter& refused_full = metrics.counter("transport.atomr.tells.refused.full");
    Counter& refused_too_large = metrics.counter("transport.atomr.tells.refused.too_large");
    Counter& refused_no_route = metrics.counter("transport.atomr.tells.refused.no_route");
    Counter& refused_unreachable = metrics.counter("transport.atomr.tells.refused.unreachable");
    Counter& dropped_forbidden = metrics.counter("transport.atomr.tells.dropped.forbidden");
    Counter& dropped_sink_failed = metrics.counter("transport.atomr.tells.dropped.sink_failed");
    Counter& dropped_unreachable = metrics.counter("transport.atomr.tells.dropped.unreachable");
    Counter& dropped_link_ended = metrics.counter("transport.atomr.tells.dropped.link_ended");
    Counter& dropped_shutdown = metrics.counter("transport.atomr.tells.dropped.shutdown");
};

/// The base of the object that owns all links. Each coroutine keeps that object alive through it.
struct Context : std::enable_shared_from_this<Context> {
    Context(net::Runtime& loop, AtomrOptions settings, Address node, std::optional<Address> listener)
        : runtime(loop), options(std::move(settings)), self(std::move(node)),
          listener_address(std::move(listener)), counters{loop.metrics()} {}
    Instant now() const noexcept { return runtime.monotonic_now(); }

    net::Runtime& runtime;
    const AtomrOptions options;
    const Address self; ///< the node's address in its cluster
    const std::optional<Address> listener_address;
    const Counters counters;
};

} // namespace muster::transport::atomr
