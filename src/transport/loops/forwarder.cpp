// SPDX-License-Identifier: Apache-2.0
#include "forwarder.hpp"

#include <algorithm>

namespace muster::transport {
namespace {

constexpr std::size_t report_bytes = 1024;
/// A decoded membership state is larger than its frame, and has no size that is cheap to find. This lets at
/// most 32 of them wait.
constexpr std::size_t whole_state_bytes = std::size_t{32} << 10;
/// A heartbeat is estimated below it.
constexpr std::size_t small_report_bytes_max = 2 * report_bytes;

std::size_t estimated_bytes(const Event& event) noexcept {
    if (const auto* const frame = std::get_if<event::FrameReceived>(&event))
        return report_bytes + frame->fields.size();
    const auto* const received = std::get_if<event::Message>(&event);
    if (received == nullptr) return report_bytes;

    const bool has_state = std::holds_alternative<GossipEnvelope>(received->message) ||
                           std::holds_alternative<Welcome>(received->message);
    return std::max(received->frame_bytes, has_state ? whole_state_bytes : report_bytes);
}

} // namespace

Forwarder::Forwarder(Context& loop, WayToNode node)
    : node_(std::move(node)), dropped_(loop.runtime.metrics().counter("transport.io_loops.reports.dropped")) {
}

// --- what the node has said

void Forwarder::set_peer_state(const Address& address, PeerState state) {
    if (state.is_default())
        known_.erase(address);
    else
        known_[address].state = std::move(state);
}

bool Forwarder::is_acquainted(const Address& address) const {
    const auto found = known_.find(address);
    return found != known_.end() && found->second.state.is_acquainted;
}

PeerState::Incarnation Forwarder::state_of(const UniqueAddress& node) const {
    const auto found = known_.find(node.address());
    return found == known_.end() ? PeerState::Incarnation{} : found->second.state.of(node.uid());
}

bool Forwarder::may_dial_extra(DialPriority priority) {
    const auto index = static_cast<std::size_t>(priority);
    const DialCredit before = dial_credits_->at(index).exchange(DialCredit::BeingRepaid);
    if (before == DialCredit::BeingRepaid) return false;

    node_.report([credits = dial_credits_, index, priority](NodeSide& node) {
        const bool is_paid = node.context.reporter.may_dial_extra(priority);
        credits->at(index) = is_paid ? DialCredit::Available : DialCredit::Unpaid;
    });
    return before == DialCredit::Available;
}

// --- events

void Forwarder::report(Event&& event) {
    switch (kind_of(event)) {
    case event::Kind::Traffic: return forward_traffic(std::move(event));
    case event::Kind::Notice: return forward_if_room(waiting_notices_, report_bytes, std::move(event));
    case event::Kind::Change: return forward_change(std::move(event));
    }
}

void Forwarder::forward_change(Event&& event) {
    // The end of a link fails the asks to its peer, so its replies must be queued for the node's loop by
    // then. Likewise the notices of watches must find the peer's tells queued for their workers.
    if (std::holds_alternative<event::LinkChanged>(event) ||
        std::holds_alternative<event::LastTellDelivered>(event))
        sink_->flush();
    node_.report([queued = std::move(event), renewals = renewals_](NodeSide& node) mutable {
        node.deliver(std::move(queued), renewals);
    });
}

void Forwarder::forward_traffic(Event&& event) {
    if (auto* const frame = std::get_if<event::FrameReceived>(&event))
        frame->fields = Slice::copy_of(frame->fields.bytes());

    const auto found = known_.find(peer_of_traffic(event).address());
    const WaitingMessages& waiting = found == known_.end() ? waiting_of_strangers_ : found->second.waiting;
    const std::size_t bytes = estimated_bytes(event);
    forward_if_room(bytes <= small_report_bytes_max ? waiting.small : waiting.large, bytes, std::move(event));
}

void Forwarder::forward_if_room(const std::shared_ptr<WaitingBytes>& waiting, std::size_t bytes,
                                Event&& event) {
    if (waiting->load(std::memory_order_relaxed) >= waiting_bytes_max) return dropped_.add();
    waiting->fetch_add(bytes, std::memory_order_relaxed);
    node_.report([waiting, bytes, dropped = &dropped_, queued = std::move(event),
                  renewals = renewals_](NodeSide& node) mutable {
        waiting->fetch_sub(bytes, std::memory_order_relaxed);
        try {
            node.deliver(std::move(queued), renewals);
        } catch (const std::bad_alloc&) { // as on a link of the node's own loop, the process goes on
            dropped->add();
        }
    });
}

} // namespace muster::transport
