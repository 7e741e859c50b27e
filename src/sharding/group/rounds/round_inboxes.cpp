// SPDX-License-Identifier: Apache-2.0
#include "round_inboxes.hpp"

#include "node/messaging/messaging.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// From 1 MiB on a sender's lane is paused. Senders that cannot be paused at once may add up to 256 MiB.
constexpr mail::Limits message_limits{.bytes_max = std::size_t{1} << 20U,
                                      .reserve_bytes_max = std::size_t{255} << 20U};
/// Without a handled message for this long the lanes resume, because they also carry other tells.
constexpr std::chrono::seconds pause_time_max{30};
/// From here on they stay paused, so that no accepted message is dropped.
constexpr std::size_t unpaused_bytes_max = std::size_t{64} << 20U;

} // namespace

class RoundInboxes::Inbox final : public mail::Mailbox {
public:
    Inbox(std::shared_ptr<HostQueue> queue, mail::Place place)
        : Mailbox(queue->context().path, std::move(place), message_limits), queue_(std::move(queue)) {}

    void age_pauses(Duration elapsed) {
        const bool has_progress = std::exchange(progress_seen_, progress()) != progress();
        if (has_progress) paused_for_ = {};
        if (!pauses_lanes()) return;
        paused_for_ += elapsed;
        if (paused_for_ >= pause_time_max) give_up_pausing(unpaused_bytes_max);
    }

    std::size_t index = 0; ///< of its queue; set before the first message

private:
    bool handle(const ReceivedTell& tell, const mail::Origin& origin,
                const mail::Caller& caller) noexcept override {
        queue_->run_due_actions(caller);
        const Envelope envelope = Envelope::read(tell.payload).value_or(Envelope{}); // Hosting has checked it
        if (!queue_->context().table.has(envelope.shard))
            queue_->fail(tell, "sharding.messages.dropped.not_running",
                         "shard " + std::to_string(envelope.shard) + " does not run here");
        else if (queue_->may_deliver())
            queue_->deliver(tell, envelope);
        else
            return false;
        queue_->context().waiting_keys.remove(envelope.key);
        (*static_cast<const MarkedOrigin&>(origin).marks)[index].sequence.store(envelope.sequence,
                                                                                std::memory_order_release);
        return true;
    }
    void drop(const ReceivedTell& tell, const mail::Origin&, mail::Drop reason) override {
        queue_->context().waiting_keys.remove(Envelope::read(tell.payload).value_or(Envelope{}).key);
        queue_->drop(tell, reason);
    }
    void on_lane_paused(const mail::Origin&) override { queue_->context().listener.on_waiting(); }

    const std::shared_ptr<HostQueue> queue_;
    // The Runtime's thread.
    Duration paused_for_{}; ///< since progress() last changed
    std::uint64_t progress_seen_ = 0;
};

RoundInboxes::RoundInboxes(std::span<const std::shared_ptr<HostQueue>> queues)
    : queues_(queues), inboxes_(queues.size()), non_participants_(queues.size()) {}

/// A queue that is behind has handled everything up to its mark, and the others have nothing left.
std::uint64_t RoundInboxes::last_handled(NodeId sender) const {
    const auto found = senders_.find(sender);
    if (found == senders_.end()) return 0;
    std::uint64_t last = found->second.received;
    for (std::size_t queue = 0; queue < queues_.size(); ++queue) {
        const std::uint64_t handled =
            (*found->second.handled)[queue].sequence.load(std::memory_order_acquire);
        if (handled != found->second.queued[queue]) last = std::min(last, handled);
    }
    return last;
}

void RoundInboxes::receive(const Delivery& delivery, const Envelope& envelope, std::size_t queue) {
    const auto found = delivery.from() ? senders_.find(id_of(*delivery.from())) : senders_.end();
    Sender& sender = found != senders_.end() ? found->second : non_participants_;
    sender.received = envelope.sequence;
    if (envelope.shard == Envelope::marker) return receive_marker(delivery, sender, envelope.sequence);
    std::shared_ptr<Inbox>& inbox = inboxes_[queue];
    if (!inbox) {
        inbox = queues_[queue]->make_mailbox<Inbox>();
        if (!inbox) return queues_[queue]->drop(delivery.raw(), mail::Drop::Ended);
        inbox->index = queue;
    }
    sender.queued[queue] = envelope.sequence;
    queues_[queue]->context().waiting_keys.add(envelope.key);
    inbox->put_from_loop(delivery.raw(), origin_of(sender, delivery.raw()));
    queues_[queue]->note_mail();
}

const RoundInboxes::MarkedOrigin& RoundInboxes::origin_of(Sender& sender, const ReceivedTell& tell) const {
    if (sender.origin && sender.origin->is_of(tell)) [[likely]]
        return *sender.origin;
    auto origin = std::make_shared<MarkedOrigin>();
    if (tell.from) origin->from = *tell.from;
    if (tell.gate) origin->gate = *tell.gate;
    origin->marks = sender.handled;
    sender.origin = std::move(origin);
    return *sender.origin;
}

/// A marker follows the sender's messages through every queue that still has some. An ask is answered when it
/// has passed them all.
void RoundInboxes::receive_marker(const Delivery& delivery, Sender& sender, std::uint64_t sequence) const {
    mail::Token passed;
    if (delivery.is_question())
        passed = mail::make_token(
            [replies = queues_.front()->context().node.messaging().port()->replies, to = delivery.sender()] {
                if (!to.is_nobody())
                    replies->send(to.node(), {.target_path = to.path(), .priority = true}, {});
            });
    for (std::size_t queue = 0; queue < queues_.size(); ++queue) {
        if ((*sender.handled)[queue].sequence.load(std::memory_order_acquire) == sender.queued[queue])
            continue;
        sender.queued[queue] = sequence;
        inboxes_[queue]->put_token(mail::make_token([marks = sender.handled, queue, sequence, passed] {
            (*marks)[queue].sequence.store(sequence, std::memory_order_release);
        }));
    }
}

bool RoundInboxes::is_empty() const noexcept {
    return std::ranges::all_of(inboxes_, [](const auto& inbox) { return !inbox || inbox->is_empty(); });
}

bool RoundInboxes::pauses_lanes() const noexcept {
    return std::ranges::any_of(inboxes_, [](const auto& inbox) { return inbox && inbox->pauses_lanes(); });
}

void RoundInboxes::age_pauses(Duration elapsed) {
    for (const auto& inbox : inboxes_)
        if (inbox) inbox->age_pauses(elapsed);
}

} // namespace muster::sharding
