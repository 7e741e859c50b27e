// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ReceiptExchange: sends a group's receipts from the thread that has handled the messages, and takes them on
/// the I/O loop where they arrive (internals/sharding.md, Receipts). It is a guest of the SharedChannels.
#include "../protocol/shared_channel.hpp"
#include "mailbox/direct_recipient.hpp"
#include "router.hpp"
#include <map>
#include <memory>
#include <mutex>

namespace muster::sharding {

/// Thread-safe.
class ReceiptExchange final : public mail::DirectRecipient {
public:
    /// Both pass the work to the node's loop. Any thread.
    struct Listener {
        std::function<void(NodeId sender, Receipts)> on_unsent;
        std::function<void(NodeId peer)> on_channel_due;
    };

    /// `router` outlives this object.
    ReceiptExchange(NodeInternals node, std::string control_path, std::uint32_t shards, Router& router,
                    Listener listener);
    virtual ~ReceiptExchange() = default;
    ReceiptExchange(const ReceiptExchange&) = delete;
    ReceiptExchange& operator=(const ReceiptExchange&) = delete;

    /// For each participant but this node.
    void add_peer(std::shared_ptr<SharedChannel> channel);
    void remove_peer(NodeId peer);

    void send(NodeId sender, Receipts receipts) const;
    /// For the tells to the control path.
    Way take(const ReceivedTell& tell, const mail::Origin& origin,
             const mail::InboxBatches& batches) override;
    /// As Port::send.
    bool send_segment(const UniqueAddress& to, const std::string& segment) const;

private:
    /// Calls `act(channel, now, send)`, which returns a SharedChannel::Visit. False if nothing was done.
    template <class Act>
    bool visit(NodeId peer, Act act) const;

    const NodeInternals node_;
    const std::string control_path_;
    const std::uint32_t shards_;
    Router& router_;
    const Listener listener_;

    mutable std::mutex mutex_; ///< of channels_
    std::map<NodeId, std::shared_ptr<SharedChannel>> channels_;
};

} // namespace muster::sharding
