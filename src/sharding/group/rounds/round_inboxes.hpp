// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RoundInboxes: the routed messages that are sent as in 0.3.0, and how far each sender's have been handled.
#include "../host_queue.hpp"
#include <map>

namespace muster::sharding {

/// These senders have no window, so all shards of a HostQueue share one mailbox, which pauses lanes. For the
/// Runtime's thread.
class RoundInboxes {
public:
    explicit RoundInboxes(std::span<const std::shared_ptr<HostQueue>> queues);

    /// `queue`: the index of the shard's.
    void receive(const Delivery& delivery, const Envelope& envelope, std::size_t queue);
    void add_sender(NodeId sender) { senders_.insert_or_assign(sender, Sender{queues_.size()}); }
    void remove_sender(NodeId sender) { senders_.erase(sender); }
    /// No message of `sender` up to this sequence number is still waiting. 0 for an unknown sender.
    std::uint64_t last_handled(NodeId sender) const;
    bool is_empty() const noexcept;
    bool pauses_lanes() const noexcept;
    /// Call it regularly while pauses_lanes().
    void age_pauses(Duration elapsed);

private:
    class Inbox;
    /// The sequence number of the last message of one sender that one queue has handled.
    struct alignas(64) HandledMark {
        std::atomic<std::uint64_t> sequence{0};
    };
    struct MarkedOrigin : mail::Origin {
        std::shared_ptr<std::vector<HandledMark>> marks; ///< by queue
    };
    struct Sender {
        explicit Sender(std::size_t queues)
            : handled(std::make_shared<std::vector<HandledMark>>(queues)), queued(queues) {}
        std::shared_ptr<std::vector<HandledMark>> handled;
        std::vector<std::uint64_t> queued; ///< the last sequence number that each queue has got
        std::uint64_t received = 0;
        std::shared_ptr<const MarkedOrigin> origin; ///< of its last message
    };

    const MarkedOrigin& origin_of(Sender& sender, const ReceivedTell& tell) const;
    void receive_marker(const Delivery& delivery, Sender& sender, std::uint64_t sequence) const;

    std::span<const std::shared_ptr<HostQueue>> queues_;
    std::vector<std::shared_ptr<Inbox>> inboxes_; ///< by queue; null until its first message
    std::map<NodeId, Sender> senders_;
    Sender non_participants_;
};

} // namespace muster::sharding
