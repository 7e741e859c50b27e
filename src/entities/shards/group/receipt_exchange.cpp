// SPDX-License-Identifier: Apache-2.0
#include "receipt_exchange.hpp"

#include "base/incarnation_path.hpp"
#include "wire/shard_segment.hpp"
#include <muster/net/runtime.hpp>

namespace muster::sharding {

ReceiptExchange::ReceiptExchange(NodeInternals node, std::string control_path, std::uint32_t shards,
                                 Router& router, Listener listener)
    : node_(std::move(node)), control_path_(std::move(control_path)), shards_(shards), router_(router),
      listener_(std::move(listener)) {}

void ReceiptExchange::add_peer(std::shared_ptr<SharedChannel> channel) {
    const NodeId peer = id_of(channel->peer());
    const std::scoped_lock lock{mutex_};
    channels_.insert_or_assign(peer, std::move(channel));
}

void ReceiptExchange::remove_peer(NodeId peer) {
    const std::scoped_lock lock{mutex_};
    channels_.erase(peer);
}

bool ReceiptExchange::send_segment(const UniqueAddress& to, const std::string& segment) const {
    // Instances and offsets start again in each process, so a successor could take the segment for its own.
    const std::string path = incarnation_path(to.uid(), control_path_);
    return node_.tell(to.address(), {.target_path = path,
                                     .manifest = wire::shard_segment_manifest,
                                     .payload = payload_of(segment),
                                     .priority = true}) != TellResult::Full;
}

template <class Act>
bool ReceiptExchange::visit(NodeId peer, Act act) const {
    std::unique_lock lock{mutex_};
    const auto found = channels_.find(peer);
    if (found == channels_.end()) return false;
    const std::shared_ptr<SharedChannel> channel = found->second;
    lock.unlock();

    const SharedChannel::Send to_peer = [&](const std::string& segment) {
        return send_segment(channel->peer(), segment);
    };
    SharedChannel::Visit outcome;
    node_.with_runtime(
        [&](net::Runtime& runtime) { outcome = act(*channel, runtime.monotonic_now(), to_peer); });
    if (outcome.calls_for_owner) listener_.on_channel_due(peer);
    return outcome.is_done;
}

void ReceiptExchange::send(NodeId sender, Receipts receipts) const {
    const bool is_sent =
        visit(sender, [&](SharedChannel& channel, Instant now, const SharedChannel::Send& to_peer) {
            return channel.send_receipts(receipts, now, to_peer);
        });
    if (!is_sent) listener_.on_unsent(sender, std::move(receipts));
}

/// No fence is needed: a channel gives a guest no segment before the owner has had the earlier ones.
mail::DirectRecipient::Way ReceiptExchange::take(const ReceivedTell& tell, const mail::Origin& /*origin*/,
                                                 const mail::InboxBatches& /*batches*/) {
    if (tell.manifest != wire::shard_segment_manifest) return Way::Detour;
    const std::optional<Segment> segment = decode_segment(Slice{tell.payload}.text());
    if (!segment) return Way::Detour;

    const NodeId host = id_of(*tell.from);
    std::vector<Receipt> receipts;
    const bool is_taken =
        visit(host, [&](SharedChannel& channel, Instant now, const SharedChannel::Send& to_peer) {
            return channel.take_receipts(*segment, shards_, now, to_peer, receipts);
        });
    for (const Receipt& receipt : receipts)
        if (!router_.confirm_from(host, receipt)) node_.count("sharding.protocol.stale");
    return is_taken ? Way::Direct : Way::Detour;
}

} // namespace muster::sharding
