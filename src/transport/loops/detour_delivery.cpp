// SPDX-License-Identifier: Apache-2.0
#include "detour_delivery.hpp"

#include "transport/link/turn_budget.hpp"
#include "transport/receiving/tell_delivery.hpp"
#include <algorithm>
#include <muster/ensure.hpp>

namespace muster::transport {

DetourDelivery::DetourDelivery(Context& node)
    : node_(node), next_iteration_(node.runtime, [this] { run(); }) {}

void DetourDelivery::start(std::shared_ptr<RemoteMessageSink> sink, IoLoopUser* user) noexcept {
    sink_ = std::move(sink);
    user_ = user;
}

void DetourDelivery::add(DetourBatch batch) {
    MUSTER_ENSURE(node_.runtime.in_runtime_thread(), "detours end on the node's loop");
    if (is_stopped_) return node_.counters.tells_shutdown.add(batch.tells.unread());

    auto queue = std::ranges::find(queues_, batch.lane, &Queue::lane);
    if (queue == queues_.end()) queue = queues_.insert(queue, Queue{.lane = batch.lane, .batches = {}});
    queue->batches.push_back(std::move(batch));
    schedule();
}

/// By a timer, so that all batches of one iteration share its time limit.
void DetourDelivery::schedule() {
    if (!queues_.empty() && !is_stopped_ && !next_iteration_.is_set()) next_iteration_.set(node_.now());
}

void DetourDelivery::run() {
    const auto keep = node_.shared_from_this(); // a handler may destroy the transport
    const auto is_ready = [](const Queue& queue) { return !queue.lane->account.is_held_by_sink(); };
    const Instant end = node_.now() + TurnBudget::time_max;
    while (!is_stopped_) {
        const auto queue = std::ranges::find_if(queues_, is_ready);
        if (queue == queues_.end()) return;
        const Instant now = node_.now();
        if (now >= end) return schedule();

        const Duration slice = std::max(TurnBudget::time_min, TurnBudget::time_max / std::ssize(queues_));
        queues_.splice(queues_.end(), queues_, queue);
        serve(*queue, std::min(end, now + slice), HeldLanes::Wait);
        if (queue->batches.empty()) queues_.erase(queue);
    }
    stop();
}

void DetourDelivery::serve(Queue& queue, Instant deadline, HeldLanes held) {
    MUSTER_ENSURE(!is_serving_, "the sink is not called from inside itself");
    is_serving_ = true;
    std::array<ReceivedTell, TellDelivery::batch_max> views;
    const auto may_go_on = [&] {
        return !is_stopped_ && (held == HeldLanes::AreDelivered || !queue.lane->account.is_held_by_sink());
    };

    // Calls grow only while the sink proves quick.
    for (std::size_t count = 1; !queue.batches.empty() && may_go_on();
         count = std::min(2 * count, views.size())) {
        DetourBatch& batch = queue.batches.front();
        if (batch.tells.unread() != 0)
            deliver(batch.tells.read(std::span{views}.first(count), queue.lane->gate));
        if (batch.tells.unread() == 0) {
            // From here on the I/O loop may deliver later tells itself, and they must find these queued.
            if (user_ != nullptr && !is_stopped_) user_->publish_detoured();
            const std::size_t bytes = batch.tells.bytes();
            const std::size_t counted = queue.lane->bytes.fetch_sub(bytes, std::memory_order_release);
            MUSTER_ENSURE(counted >= bytes, "a detour has counted the bytes of its batches");
            queue.batches.pop_front();
        }
        if (node_.now() >= deadline) break;
    }
    is_serving_ = false;
}

void DetourDelivery::deliver(std::span<const ReceivedTell> tells) {
    const std::shared_ptr<RemoteMessageSink> sink = sink_;
    if (!sink) return node_.counters.tells_no_sink.add(tells.size());
    try {
        sink->deliver_batch(tells);
        node_.counters.tells_delivered.add(tells.size());
    } catch (...) {
        sink_failed(node_, tells, tells.front().from->address().to_string());
    }
}

template <class Selects>
void DetourDelivery::finish_those(const Selects& selects, HeldLanes held) {
    for (Queue& queue : queues_)
        if (selects(queue)) serve(queue, Instant::max(), held);
    queues_.remove_if([](const Queue& queue) { return queue.batches.empty(); });
    if (is_stopped_) stop();
}

void DetourDelivery::finish(const Address& peer, HeldLanes held) {
    finish_those([&peer](const Queue& queue) { return queue.batches.front().tells.from().address() == peer; },
                 held);
}

void DetourDelivery::finish_all() {
    finish_those([](const Queue&) { return true; }, HeldLanes::AreDelivered);
}

void DetourDelivery::stop() {
    is_stopped_ = true;
    sink_.reset();
    next_iteration_.set(std::nullopt);
    if (is_serving_) return; // the sink still reads a batch, and the caller of serve() comes here again

    for (const Queue& queue : std::exchange(queues_, {}))
        for (const DetourBatch& batch : queue.batches)
            node_.counters.tells_shutdown.add(batch.tells.unread());
}

} // namespace muster::transport
