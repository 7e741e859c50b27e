// SPDX-License-Identifier: Apache-2.0
#include "relay.hpp"

#include "base/backlog.hpp"
#include "base/dropped_asks.hpp"
#include <algorithm>

namespace muster::transport {
namespace {

constexpr std::size_t report_bytes = 1024;
/// A decoded membership state is larger than its frame, and has no size that is cheap to find. This lets at
/// most 32 of them wait.
constexpr std::size_t whole_state_bytes = std::size_t{32} << 10;
/// A heartbeat is estimated below it.
constexpr std::size_t small_report_bytes_max = 2 * report_bytes;

std::size_t estimated_bytes(const ClusterMessage& message, std::size_t frame_bytes) noexcept {
    const bool has_state =
        std::holds_alternative<GossipEnvelope>(message) || std::holds_alternative<Welcome>(message);
    return std::max(frame_bytes, has_state ? whole_state_bytes : report_bytes);
}

} // namespace

Relay::Relay(Context& loop, WayToNode node)
    : loop_(loop), node_(std::move(node)),
      dropped_(loop.runtime.metrics().counter("transport.io_loops.reports.dropped")) {}

// --- what the node has said

void Relay::set_standing(const Address& address, Standing standing) {
    if (standing.is_default())
        known_.erase(address);
    else
        known_[address].standing = std::move(standing);
}

bool Relay::is_acquainted(const Address& address) const {
    const auto found = known_.find(address);
    return found != known_.end() && found->second.standing.is_acquainted;
}

Standing::Incarnation Relay::standing_of(const UniqueAddress& node) const {
    const auto found = known_.find(node.address());
    return found == known_.end() ? Standing::Incarnation{} : found->second.standing.of(node.uid());
}

bool Relay::may_dial_extra(DialPriority priority) {
    const auto index = static_cast<std::size_t>(priority);
    const DialCredit before = dial_credits_->at(index).exchange(DialCredit::BeingRepaid);
    if (before == DialCredit::BeingRepaid) return false;

    node_.report([credits = dial_credits_, index, priority](NodeSide& node) {
        const bool is_paid = node.context.reporter.may_dial_extra(priority);
        credits->at(index) = is_paid ? DialCredit::Available : DialCredit::Unpaid;
    });
    return before == DialCredit::Available;
}

// --- reports that may be dropped

template <class Report>
void Relay::pass_if_room(const std::shared_ptr<WaitingBytes>& waiting, std::size_t bytes, Report report) {
    if (waiting->load(std::memory_order_relaxed) >= waiting_bytes_max) return dropped_.add();
    waiting->fetch_add(bytes, std::memory_order_relaxed);
    node_.report([waiting, bytes, dropped = &dropped_, report = std::move(report)](NodeSide& node) mutable {
        waiting->fetch_sub(bytes, std::memory_order_relaxed);
        try {
            report(node);
        } catch (const std::bad_alloc&) { // as on a link of the node's own loop, the process goes on
            dropped->add();
        }
    });
}

/// Calls `take(reporter)` if the node still listens to `peer` when the message arrives there.
template <class Take>
void Relay::pass_message(const UniqueAddress& peer, std::size_t bytes, Take take) {
    const auto found = known_.find(peer.address());
    const WaitingMessages& waiting = found == known_.end() ? waiting_of_strangers_ : found->second.waiting;
    pass_if_room(bytes <= small_report_bytes_max ? waiting.small : waiting.large, bytes,
                 [peer, renewals = renewals_, take = std::move(take)](NodeSide& node) mutable {
                     Context& context = node.context;
                     if (context.reporter.handler() == nullptr)
                         context.counters.messages_shutdown.add();
                     else if (renewals != node.renewals)
                         context.counters.messages_other_incarnation.add();
                     else if (context.quarantine_of(peer) != Quarantined::No)
                         context.counters.messages_quarantined.add();
                     else
                         take(context.reporter);
                 });
}

/// For a report that is repeated while its cause lasts.
template <class Tell>
void Relay::pass_notice(Tell tell) {
    pass_if_room(waiting_notices_, report_bytes, [tell = std::move(tell)](NodeSide& node) {
        if (TransportHandler* const handler = node.context.reporter.handler()) tell(*handler);
    });
}

void Relay::on_message(const UniqueAddress& peer, ClusterMessage message, Instant received) {
    const std::size_t bytes = estimated_bytes(message, loop_.message_bytes);
    pass_message(peer, bytes, [peer, message = std::move(message), received](Reporter& node) mutable {
        node.handler()->on_message(peer, std::move(message), received);
    });
}

void Relay::on_metadata_frame(const UniqueAddress& peer, std::span<const std::byte> fields) {
    pass_message(peer, report_bytes + fields.size(), [peer, copy = Slice::copy_of(fields)](Reporter& node) {
        if (wire::MetadataEndpoint* const endpoint = node.metadata())
            endpoint->on_metadata_frame(peer, copy.bytes());
    });
}

void Relay::on_grant_frame(const UniqueAddress& peer, std::span<const std::byte> fields) {
    pass_message(peer, report_bytes + fields.size(), [peer, copy = Slice::copy_of(fields)](Reporter& node) {
        if (wire::GrantEndpoint* const endpoint = node.grants()) endpoint->on_grant_frame(peer, copy.bytes());
    });
}

void Relay::on_grant_unsent(const UniqueAddress& to, std::span<const std::byte> fields) {
    pass_message(to, report_bytes, [to, copy = Slice::copy_of(fields)](Reporter& node) {
        if (wire::GrantEndpoint* const endpoint = node.grants()) endpoint->on_grant_unsent(to, copy.bytes());
    });
}

void Relay::on_quarantined_by(const UniqueAddress& peer) {
    pass_if_room(waiting_notices_, report_bytes, [peer, renewals = renewals_](NodeSide& node) {
        if (renewals == node.renewals) node.context.reporter.quarantined_by(peer);
    });
}

void Relay::on_connect_refused(const Address& peer) {
    pass_if_room(waiting_notices_, report_bytes, [peer](NodeSide& node) {
        node.look_at(peer); // so that an address where nobody lives becomes inactive
        node.context.reporter.connect_refused(peer);
    });
}

void Relay::on_handshake_refused(const Address& peer, const Error& why) {
    pass_if_room(waiting_notices_, report_bytes, [peer, why](NodeSide& node) {
        node.look_at(peer); // the loop may have taken a seed for a non-member
        node.context.reporter.handshake_refused(peer, why);
    });
}

void Relay::on_other_address(const Address& dialled, const Address& advertised) {
    pass_notice(
        [dialled, advertised](TransportHandler& node) { node.on_other_address(dialled, advertised); });
}

void Relay::on_lookup_delayed(const Address& peer) {
    pass_notice([peer](TransportHandler& node) { node.on_lookup_delayed(peer); });
}

void Relay::on_quarantined_seen(const UniqueAddress& peer) {
    pass_notice([peer](TransportHandler& node) { node.on_quarantined_seen(peer); });
}

void Relay::on_features_missing(const UniqueAddress& peer, std::uint64_t features) {
    pass_notice([peer, features](TransportHandler& node) { node.on_features_missing(peer, features); });
}

void Relay::on_stalled(const Address& peer) {
    pass_notice([peer](TransportHandler& node) { node.on_stalled(peer); });
}

void Relay::on_lane_backlog(const muster::detail::Backlog& sample) {
    pass_notice([sample](TransportHandler& node) { node.on_lane_backlog(sample); });
}

// --- reports that always arrive

/// The end of a link fails the asks to its peer, so its replies must be queued for the node's loop by then.
void Relay::on_link(const UniqueAddress& peer, LinkEvent event) {
    sink_->flush();
    node_.report([peer, event](NodeSide& node) {
        node.look_at(peer);
        node.context.reporter.link(peer, event);
    });
}

void Relay::on_session_ended(const SessionEnd& end) {
    node_.report([end](NodeSide& node) {
        if (node.session_handler != nullptr) node.session_handler->on_session_ended(end);
    });
}

void Relay::on_asks_dropped(const muster::detail::DroppedAsks& asks) {
    node_.report([asks](NodeSide& node) { node.context.reporter.asks_dropped(asks); });
}

void Relay::on_stall_ended(const Address& peer) {
    node_.report([peer](NodeSide& node) { node.context.reporter.stall_ended(peer); });
}

void Relay::on_metadata_link(const UniqueAddress& peer, bool has_feature) {
    node_.report([peer, has_feature](NodeSide& node) {
        if (wire::MetadataEndpoint* const endpoint = node.context.reporter.metadata())
            endpoint->on_metadata_link(peer, has_feature);
    });
}

} // namespace muster::transport
