// SPDX-License-Identifier: Apache-2.0
#include "hosting.hpp"

#include "entities/shards/limits.hpp"
#include <algorithm>
#include <boost/asio/strand.hpp>

namespace muster::sharding {

Hosting::Hosting(const NodeInternals& node, const ShardGroupOptions& options, std::string path,
                 ShardHost host, std::optional<OwnershipLease> lease, HostListener listener,
                 bool watches_keys, EntitiesOf entities_of, UnloadSome unload_some)
    : tenures_(lease ? options.count : 0) {
    const boost::asio::any_io_executor executor = std::exchange(host.executor, {});
    const std::size_t workers = host.on_workers ? std::min(node.workers().size(), options.count) : 0;
    context_.reset(new HostContext{node, node.messenger(), options.name, std::move(path),
                                   options.call_timeout, std::move(lease), std::move(listener),
                                   std::move(host), RunTable{options.count}, WaitingKeys{watches_keys},
                                   std::move(entities_of), std::move(unload_some)});
    const auto add_queue = [this](std::optional<std::size_t> loop, boost::asio::any_io_executor strand) {
        queues_.push_back(std::make_shared<HostQueue>(context_, loop, std::move(strand)));
    };
    for (std::size_t worker = 0; worker < workers; ++worker) add_queue(1 + worker, {});
    if (executor) add_queue(std::nullopt, boost::asio::make_strand(executor));
    if (queues_.empty()) add_queue(0, {});
}

std::size_t Hosting::entities() const {
    const std::scoped_lock lock{entities_mutex_};
    return context_->host.entities && !context_->is_stopped ? context_->host.entities() : 0;
}

std::size_t Hosting::moves_at_once(std::size_t shards) const {
    if (!context_->entities_of) return limits::moves_at_once;
    const std::size_t fitting = limits::paused_keys * shards / (entities() + 1);
    // One shard ends on each loop while another is sent.
    return std::max(queues_.size() + 1, std::min(fitting, limits::moves_at_once));
}

bool Hosting::has_long_walk() const noexcept {
    return std::ranges::any_of(queues_, [](const auto& queue) { return queue->has_long_walk(); });
}

bool Hosting::waits_for_lease() const noexcept {
    return std::ranges::any_of(queues_, [](const auto& queue) { return queue->waits_for_lease(); });
}

bool Hosting::has_waiting_messages() const noexcept {
    const auto has_some = [](const Tenure& tenure) { return tenure.mailbox && !tenure.mailbox->is_empty(); };
    return std::ranges::any_of(tenures_, has_some);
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

void Hosting::open_queue(Shard shard, Stamp stamp) {
    close_queue(shard);
    Tenure& tenure = tenures_.at(shard);
    const std::scoped_lock lock{tenure.mutex};
    tenure.stamp = stamp;
}

std::vector<Mark> Hosting::handled(Shard shard) const {
    const auto& mailbox = tenures_.at(shard).mailbox;
    return mailbox ? mailbox->handled() : std::vector<Mark>{};
}

std::vector<Mark> Hosting::close_queue(Shard shard) {
    Tenure& tenure = tenures_.at(shard);
    std::unique_lock lock{tenure.mutex};
    tenure.stamp.reset();
    const std::shared_ptr<ShardMailbox> mailbox = std::exchange(tenure.mailbox, nullptr);
    lock.unlock();
    return mailbox ? mailbox->end() : std::vector<Mark>{};
}

void Hosting::set_running(Shard shard, std::optional<FencingToken> token) {
    context_->table.set(shard, token);
    if (const auto& mailbox = tenures_.at(shard).mailbox; mailbox && token) mailbox->wake();
}

void Hosting::receive(const Delivery& delivery) {
    const std::optional<Envelope> envelope = Envelope::read(delivery.payload());
    if (!envelope || !delivery.from() || envelope->shard >= context_->table.size()) {
        context_->node.count("sharding.messages.dropped.malformed");
        return delivery.fail(context_->name + ": the message was not sent through a ShardGroup");
    }
    const Shard shard = envelope->shard;
    if (tenures_.empty()) return; // this node was a host before its group restarted
    Tenure& tenure = tenures_[shard];
    if (tenure.stamp != envelope->stamp) [[unlikely]] {
        // The sender still has the message, and sends it again when it learns of the tenure.
        context_->listener.on_stray(id_of(*delivery.from()), shard, envelope->stamp);
        if (tenure.stamp != envelope->stamp) return;
    }
    if (!tenure.mailbox) [[unlikely]] {
        auto made = queue_of(shard).make_mailbox<ShardMailbox>();
        if (!made) return queue_of(shard).drop(delivery.raw(), mail::Drop::Ended);
        const std::scoped_lock lock{tenure.mutex};
        tenure.mailbox = std::move(made);
    }
    if (envelope->wants_receipt && !context_->table.has(shard)) [[unlikely]]
        report_pause(*delivery.from(), shard);
    tenure.mailbox->receive(delivery.raw(), *envelope);
}

mail::DirectRecipient::Way Hosting::take(const ReceivedTell& tell, const mail::Origin& origin,
                                         const mail::InboxBatches& batches) {
    const std::optional<Envelope> envelope = Envelope::read(tell.payload);
    if (!envelope || envelope->shard >= tenures_.size()) return Way::Detour; // receive() reports it
    Tenure& tenure = tenures_[envelope->shard];
    const std::scoped_lock lock{tenure.mutex};
    if (!tenure.mailbox || tenure.stamp != envelope->stamp) [[unlikely]]
        return Way::Fence;

    if (envelope->wants_receipt && !context_->table.has(envelope->shard)) [[unlikely]]
        report_pause(*tell.from, envelope->shard);
    tenure.mailbox->receive(tell, *envelope, origin, batches);
    return Way::Direct;
}

void Hosting::report_pause(const UniqueAddress& sender, Shard shard) const {
    context_->listener.on_handled(id_of(sender), Receipts{{Receipt{.shard = shard, .is_paused = true}}});
}

std::vector<Shard> Hosting::poll(Duration elapsed) {
    std::vector<Shard> overdue;
    for (const auto& queue : queues_) {
        std::ranges::copy(queue->age_calls(elapsed), std::back_inserter(overdue));
        if (has_lease()) queue->retry();
    }
    return overdue;
}

} // namespace muster::sharding
