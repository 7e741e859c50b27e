// SPDX-License-Identifier: Apache-2.0
#include "loop_hub.hpp"

#include "base/ensure.hpp"
#include "net/io_loops.hpp"

namespace muster::transport {
namespace {

constexpr Duration loop_trim_interval = std::chrono::seconds{1};

} // namespace

LoopHub::LoopHub(net::Runtime& loop, std::size_t index, const Context& node, WayToNode way)
    : Hub(loop, node), index_(index), way_(std::move(way)) {
    static_assert(net::io_loops_max <= StrangerDials::unfinished_max, "each loop has a place");
    stranger_dials =
        StrangerDials{(StrangerDials::unfinished_max + options.io_loops - 1 - index) / options.io_loops};
}

void LoopHub::begin(const wire::Offer& offer, ServiceTable services, std::unique_ptr<LoopReceiver> receiver,
                    Duration probe_interval) {
    MUSTER_ENSURE(runtime.in_runtime_thread() && !loop_sink_, "an I/O loop's Hub begins once, on that loop");
    identity.set_offer(offer);
    service_table = std::move(services);
    loop_sink_ = std::make_shared<LoopSink>(*this, index_, way_, std::move(receiver));
    forwarder_.start(*loop_sink_);
    if (!stopping) listen_on_this_host();
    serve(forwarder_, loop_sink_);
    probe_awaited_max_ = probes_missed_max * probe_interval;
    if (!stopping) deliver_until(now() + probe_awaited_max_);
}

void LoopHub::deliver_until(std::optional<Instant> end) {
    probe_overdue_.set(end);
    if (std::exchange(is_delivery_paused, false)) retry_delivery();
}

void LoopHub::adopt(MovingConnection& moving) {
    if (cancelled()) return;
    auto attached = moving.socket->attach(runtime);
    if (attached && moving.tls) attached = guard->resume(std::move(*attached), std::move(*moving.tls));
    if (!attached) {
        counters.handshakes_failed.add();
        log().warning("transport.handshake.failed", {},
                      {{"error", attached.error().message()}, {"side", "acceptor"}});
        return;
    }
    moving.place.set(0);
    acceptor().serve(std::move(*attached), std::move(moving.received));
}

void LoopHub::send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to, const Slice& fields) {
    if (routes().send_frame(frame, to, fields.bytes())) return;
    const ServiceTable::Entry* const entry = service_table.find(frame.number);
    MUSTER_ENSURE(entry != nullptr, "a node sends only the service frames that it has added");
    forwarder_.report(event::FrameUnsent{to, entry->service, fields});
}

void LoopHub::follow_renewal(Uid uid, std::shared_ptr<const tls::IncarnationKey> key) {
    if (guard) guard->set_next_key(std::move(key));
    forwarder_.note_renewal();
    take_uid(uid);
}

void LoopHub::on_probe(unsigned patience, bool has_waiting_handshakes) {
    forwarder_.set_patience(patience);
    node_has_waiting_handshakes = has_waiting_handshakes;
    resume_delivery();
    if (now() - trimmed_at_ < loop_trim_interval) return;
    trimmed_at_ = now();
    loop_sink_->trim();
    table().make_room();
}

void LoopHub::flush_tells() {
    if (loop_sink_) loop_sink_->flush();
}

void LoopHub::gate_opened(const Address& peer) {
    loop_sink_->on_gate_opened();
    Hub::gate_opened(peer);
}

void LoopHub::end(Instant deadline, UniqueFunction<void()> done) {
    deliver_until(std::nullopt);
    shutdown(deadline, [this, done = std::move(done)]() mutable {
        if (loop_sink_) loop_sink_->stop();
        way_.report([report = std::move(done)](NodeSide&) mutable { report(); });
    });
}

void LoopHub::release() {
    probe_overdue_.set(std::nullopt);
    abandon();
    if (loop_sink_) loop_sink_->stop();
}

} // namespace muster::transport
