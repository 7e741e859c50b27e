// SPDX-License-Identifier: Apache-2.0
#include "shard_mailbox.hpp"

#include "base/ensure.hpp"
#include "entities/shards/limits.hpp"
#include <algorithm>
#include <boost/container/static_vector.hpp>

namespace muster::sharding {
namespace {

constexpr mail::Limits shard_limits{.bytes_max = limits::shard_mailbox_bytes_max, .rejects = true};
/// After a call this long, the next messages are queued and so take turns with those of other shards.
constexpr std::chrono::microseconds slow_direct_call{5};
/// After a call this long, the shard's turn on an executor is over.
constexpr std::chrono::microseconds slow_executor_call{100};
constexpr int untimed_calls_max = 31;

} // namespace

ShardMailbox::ShardMailbox(std::shared_ptr<HostQueue> queue, mail::Place place)
    : Mailbox(queue->context().path, std::move(place), shard_limits), queue_(std::move(queue)) {
    share_guards();
}

void ShardMailbox::receive(const ReceivedTell& tell, const Envelope& envelope) {
    HostContext& group = queue_->context();
    if (queue_->is_on_node_loop() && is_empty() && !std::exchange(pace_.was_slow, false)) {
        if (queue_->needs_prefetch()) queue_->prefetch(group.messenger.batch_from(tell));
        if (deliver_timed(tell, envelope, slow_direct_call)) return;
    }
    note_waiting(tell, envelope);
    put_from_loop(tell, group.messenger.origin_of(tell));
    queue_->note_mail();
}

void ShardMailbox::receive(const ReceivedTell& tell, const Envelope& envelope, const mail::Origin& origin,
                           const mail::InboxBatches& batches) {
    MUSTER_ENSURE(!queue_->is_on_node_loop(), "a shard on the node's loop gets all its messages there");
    note_waiting(tell, envelope);
    if (queue_->is_on_strand())
        put(tell, origin);
    else
        put(tell, origin, batches.of(queue_->loop()));
    queue_->note_mail();
}

inline void ShardMailbox::note_waiting(const ReceivedTell& tell, const Envelope& envelope) {
    if (!envelope.is_probe) queue_->context().waiting_keys.add(envelope.key);
    if (tell.sender_path) note_arrival();
}

bool ShardMailbox::handle(const ReceivedTell& tell, const mail::Origin&,
                          const mail::Caller& caller) noexcept {
    queue_->run_due_actions(caller);
    if (caller.block && queue_->needs_prefetch()) prefetch(*caller.block);
    Envelope envelope = Envelope::read(tell.payload).value_or(Envelope{}); // Hosting has checked it
    if (tell.sender_path) envelope.sent_at = arrival_of_next_ask();
    const bool is_timed = queue_->is_on_strand(); // a loop times its mailboxes itself
    if (!(is_timed ? deliver_timed(tell, envelope, slow_executor_call) : deliver(tell, envelope)))
        return false;
    if (tell.sender_path) ++handled_asks_;
    if (is_timed && pace_.was_slow) caller.yields = true;
    if (!envelope.is_probe) queue_->context().waiting_keys.remove(envelope.key);
    return true;
}

void ShardMailbox::note_arrival() {
    const Instant now = queue_->now();
    const std::scoped_lock lock{marks_mutex_};
    if (arrivals_.empty() || now - arrivals_.back().second >= std::chrono::milliseconds{1})
        arrivals_.emplace_back(arrived_asks_, now);
    ++arrived_asks_;
}

Instant ShardMailbox::arrival_of_next_ask() {
    const std::scoped_lock lock{marks_mutex_};
    MUSTER_ENSURE(!arrivals_.empty(), "the arrival of an ask is noted before it is put");
    while (arrivals_.size() > 1 && std::next(arrivals_.begin())->first <= handled_asks_)
        arrivals_.pop_front();
    return arrivals_.front().second;
}

void ShardMailbox::prefetch(mail::Block& block) const {
    boost::container::static_vector<ReceivedTell, HostQueue::prefetched_max> tells;
    for (std::size_t at = block.begin(); at < block.used() && tells.size() < HostQueue::prefetched_max;
         at += block.at(at).size)
        if (!block.at(at).is_token()) tells.push_back(block.at(at).view());
    queue_->prefetch({tells.data(), tells.size()});
}

bool ShardMailbox::deliver_timed(const ReceivedTell& tell, const Envelope& envelope, Duration slow_from) {
    if (pace_.untimed_left > 0) {
        --pace_.untimed_left;
        return deliver(tell, envelope);
    }
    const Instant start = queue_->now();
    if (!deliver(tell, envelope)) return false;
    pace_.was_slow = queue_->now() - start >= slow_from;
    pace_.untimed =
        static_cast<std::uint8_t>(pace_.was_slow ? 0 : std::min(2 * pace_.untimed + 1, untimed_calls_max));
    pace_.untimed_left = pace_.untimed;
    return true;
}

bool ShardMailbox::deliver(const ReceivedTell& tell, const Envelope& envelope) {
    const HostContext& group = queue_->context();
    const NodeId sender = id_of(*tell.from);
    if (!envelope.is_probe && (!group.table.has(envelope.shard) || !queue_->may_deliver())) return false;
    if (queue_->holds_tells() && !envelope.is_probe && !tell.sender_path) return false;
    if (!mark_handled(sender, envelope)) return false;
    if (!envelope.is_probe) queue_->deliver(tell, envelope);
    if (envelope.wants_receipt) [[unlikely]]
        queue_->add_receipt(sender, {envelope.shard, envelope.sequence, !group.table.has(envelope.shard)});
    return true;
}

/// Once a shard has stopped running, handled() covers every message that reaches the application.
bool ShardMailbox::mark_handled(NodeId sender, const Envelope& envelope) {
    const std::scoped_lock lock{marks_mutex_};
    if (is_over_ || (!envelope.is_probe && !queue_->context().table.has(envelope.shard))) return false;
    const auto at = std::ranges::lower_bound(marks_, sender, {}, &Mark::node);
    if (at == marks_.end() || at->node != sender)
        marks_.insert(at, {sender, envelope.sequence});
    else
        at->sequence = envelope.sequence;
    return true;
}

std::vector<Mark> ShardMailbox::handled() const {
    const std::scoped_lock lock{marks_mutex_};
    return marks_;
}

std::vector<Mark> ShardMailbox::end() {
    {
        const std::scoped_lock lock{marks_mutex_};
        MUSTER_ENSURE(!is_over_, "a tenure ends once");
        is_over_ = true;
    }
    close(mail::Drop::Ended);
    return handled();
}

void ShardMailbox::drop(const ReceivedTell& tell, const mail::Origin&, mail::Drop reason) {
    const Envelope envelope = Envelope::read(tell.payload).value_or(Envelope{});
    HostContext& group = queue_->context();
    if (!envelope.is_probe) group.waiting_keys.remove(envelope.key);
    const NodeId sender = id_of(*tell.from);
    std::unique_lock lock{marks_mutex_};
    if (tell.sender_path) ++handled_asks_;
    const bool has_moved = is_over_;
    const bool is_first = has_moved && redirected_.insert(sender).second;
    lock.unlock();
    if (!has_moved && !envelope.is_probe) queue_->drop(tell, reason);
    if (is_first)
        group.node.post([queue = queue_, sender, shard = envelope.shard, stamp = envelope.stamp] {
            queue->context().listener.on_stray(sender, shard, stamp);
        });
}

} // namespace muster::sharding
