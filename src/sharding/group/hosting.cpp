// SPDX-License-Identifier: Apache-2.0
#include "hosting.hpp"

#include "node/messaging/messaging.hpp"
#include <algorithm>
#include <boost/asio/strand.hpp>

namespace muster::sharding {

Hosting::Hosting(const NodeServices& node, const ShardGroupOptions& options, std::string path, ShardHost host,
                 std::optional<OwnershipLease> lease, HostListener listener) {
    const boost::asio::any_io_executor executor = std::exchange(host.executor, {});
    const Loops& loops = node.messaging().loops();
    const std::size_t workers = host.on_workers ? std::min(loops.size() - 1, options.count) : 0;
    context_.reset(new HostContext{node, options.name, std::move(path), options.call_timeout,
                                   std::move(lease), std::move(listener), std::move(host),
                                   RunTable{options.count}});
    const auto add_queue = [this](std::shared_ptr<LoopMessaging> loop, boost::asio::any_io_executor strand) {
        queues_.push_back(
            mail::Mailbox::make<HostQueue>(context_, queues_.size(), std::move(loop), std::move(strand)));
    };
    for (std::size_t worker = 0; worker < workers; ++worker) add_queue(loops[1 + worker], {});
    if (executor) add_queue(nullptr, boost::asio::make_strand(executor));
    if (queues_.empty()) add_queue(loops.front(), {});
    non_participants_.emplace(queues_.size());
}

std::size_t Hosting::entities() const {
    const std::scoped_lock lock{entities_mutex_};
    return context_->host.entities && !context_->is_stopped ? context_->host.entities() : 0;
}

bool Hosting::waits_for_lease() const noexcept {
    return std::ranges::any_of(queues_, [](const auto& queue) { return queue->waits_for_lease(); });
}

bool Hosting::has_waiting_messages() const noexcept {
    return !std::ranges::all_of(queues_, [](const auto& queue) { return queue->is_empty(); });
}

void Hosting::retry() const {
    for (const auto& queue : queues_) queue->retry();
}

void Hosting::stop() {
    {
        const std::scoped_lock lock{entities_mutex_};
        context_->is_stopped = true;
    }
    for (const auto& queue : queues_) queue->stop();
}

void Hosting::add_sender(NodeId sender) { senders_.insert_or_assign(sender, Sender{queues_.size()}); }

/// A queue that is behind has handled everything up to its mark, and the others have nothing left.
std::uint64_t Hosting::last_handled(NodeId sender) const {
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

void Hosting::receive(const Delivery& delivery) {
    const std::optional<Envelope> envelope = Envelope::read(delivery.payload());
    if (!envelope) {
        context_->node.count("sharding.messages.dropped.malformed");
        return delivery.fail(context_->name + ": the message was not sent through a ShardGroup");
    }
    const auto found = delivery.from() ? senders_.find(id_of(*delivery.from())) : senders_.end();
    Sender& sender = found != senders_.end() ? found->second : *non_participants_;
    sender.received = envelope->sequence;
    if (envelope->shard == Envelope::marker) return receive_marker(delivery, sender, envelope->sequence);
    const std::size_t index = index_of(envelope->shard);
    if (queues_[index]->try_deliver(delivery.raw(), *envelope)) return;
    sender.queued[index] = envelope->sequence;
    queues_[index]->put_from_loop(delivery.raw(), origin_of(sender, delivery.raw()));
}

const MarkedOrigin& Hosting::origin_of(Sender& sender, const ReceivedTell& tell) const {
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
void Hosting::receive_marker(const Delivery& delivery, Sender& sender, std::uint64_t sequence) const {
    mail::Token passed;
    if (delivery.is_question())
        passed =
            mail::make_token([replies = context_->node.messaging().port()->replies, to = delivery.sender()] {
                if (!to.is_nobody())
                    replies->send(to.node(), {.target_path = to.path(), .priority = true}, {});
            });
    for (std::size_t queue = 0; queue < queues_.size(); ++queue) {
        if ((*sender.handled)[queue].sequence.load(std::memory_order_acquire) == sender.queued[queue])
            continue;
        sender.queued[queue] = sequence;
        queues_[queue]->put_token(mail::make_token([marks = sender.handled, queue, sequence, passed] {
            (*marks)[queue].sequence.store(sequence, std::memory_order_release);
        }));
    }
}

bool Hosting::needs_poll() const noexcept {
    return std::ranges::any_of(
        queues_, [](const auto& queue) { return queue->waits_for_lease() || queue->pauses_lanes(); });
}

std::vector<Shard> Hosting::poll(Duration elapsed) {
    std::vector<Shard> overdue;
    for (const auto& queue : queues_) {
        std::ranges::copy(queue->age_calls(elapsed), std::back_inserter(overdue));
        queue->age_pauses(elapsed);
        if (queue->waits_for_lease()) queue->retry();
    }
    return overdue;
}

} // namespace muster::sharding
