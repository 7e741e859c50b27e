// SPDX-License-Identifier: Apache-2.0
/// The Router's way to the transport. A worker sends its first message to a shard at once. Further ones stay
/// in the window until its running handlers have returned, and then take the lane's lock together. Whoever
/// sends to the shard meanwhile sends them first, so the node's order holds.
///
/// A worker's Teller cannot batch these. It keeps tells where no other thread can send them, but an owner
/// must get a shard's messages in the order of their numbers, whichever threads have sent them. Deferring has
/// no queue of its own, and copies nothing.
#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "router.hpp"
#include <boost/container/static_vector.hpp>
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::size_t deferred_bytes_max = 4096;
constexpr std::size_t tells_per_batch = 32;
static_assert(deferred_bytes_max < wire::referred_payload_bytes_min,
              "a deferred envelope lies in its record");

} // namespace

TellResult Router::transmit(Shard shard, Path& path, const Tell& routed, std::size_t bytes) {
    Traffic& traffic = *path.traffic;
    const std::size_t loop = used_by_worker_.empty() ? 0 : node_.current_loop();
    // A caller that waits elsewhere may block this worker, as with a future.
    const bool may_wait =
        loop != 0 && (routed.ask.value == 0 || NodeInternals::loop_of_ask(routed.ask.value) == loop);
    if (may_wait && may_defer(shard, loop) && bytes <= traffic.accepted_bytes &&
        traffic.deferred_bytes + bytes <= deferred_bytes_max && has_valid_texts(routed)) {
        traffic.deferred_bytes += bytes;
        return TellResult::Queued;
    }
    if (traffic.deferred_bytes != 0 && !send_deferred(path, traffic.sent.newest_record_bytes()))
        return TellResult::Full;
    const TellResult told = path.owner->route.tell(routed);
    traffic.accepted_bytes = told == TellResult::Queued ? std::max(traffic.accepted_bytes, bytes) : 0;
    if (told == TellResult::Full &&
        (!traffic.buffer.empty() || !traffic.tells.empty() || traffic.has_waiting_asks())) [[unlikely]]
        await_room(*path.owner, routed);
    return told;
}

/// If the application's own calls have reached the limit of when_room, the next receipt or scan tries again.
void Router::await_room(HostRoute& host, const Tell& refused) {
    const bool is_large = is_fragmented(refused);
    if (host.awaits_room[is_large].exchange(true)) return;
    const auto on_room = [this, owner = owner_, node = host.node, is_large] {
        const auto group = owner.lock();
        if (!group) return;
        if (const auto peer = peers_.find(node); peer != peers_.end())
            peer->second.awaits_room[is_large] = false;
        wake_();
    };
    if (!host.route.when_room(refused, on_room)) host.awaits_room[is_large] = false;
}

bool Router::may_defer(Shard shard, std::size_t loop) {
    using enum UsedShards::Use;
    UsedShards& own = used_by_worker_[loop - 1];
    if (own.shards.empty()) {
        own.by_shard.resize(paths_.size());
        messenger_.post(loop, [this, &own, loop, group = owner_.lock()] {
            MUSTER_ENSURE(node_.current_loop() == loop, "only a worker itself uses its list of shards");
            for (const Shard used : own.shards) {
                if (std::exchange(own.by_shard[used], None) != Deferred) continue;
                const std::scoped_lock lock{mutex_of(used)};
                if (!send_deferred(paths_[used])) flush_soon(used);
                if (checks_invariants) check(used);
            }
            own.shards.clear();
        });
    }
    const bool is_first = own.by_shard[shard] == None;
    if (is_first) own.shards.push_back(shard);
    own.by_shard[shard] = is_first ? Sent : Deferred;
    return !is_first;
}

bool Router::send_deferred(Path& path, std::size_t newer_bytes) {
    Traffic& traffic = *path.traffic;
    while (path.owner && traffic.deferred_bytes != 0) {
        MUSTER_ENSURE(!path.local && traffic.deferred_bytes + newer_bytes <= traffic.sent.records().size(),
                      "deferred messages are the end of a remote shard's window");
        auto unsent =
            traffic.sent.records().last(traffic.deferred_bytes + newer_bytes).first(traffic.deferred_bytes);
        boost::container::static_vector<Tell, tells_per_batch> batch;
        for (auto records = unsent; !records.empty() && batch.size() < tells_per_batch;) {
            Tell& tell = batch.emplace_back(Unconfirmed::pop(records));
            tell.target_path = path.owner->target.path();
            // The transport recognises a recent text by its address.
            if (tell.manifest == batch.front().manifest) tell.manifest = batch.front().manifest;
        }
        auto [done, refusal] = path.owner->route.tell_batch({batch.data(), batch.size()});
        if (refusal != TellResult::Queued && refusal != TellResult::Full) {
            node_.count("sharding.messages.dropped.unsendable");
            node_.fail_ask(batch[done++].ask.value, path.owner->target, refusal);
        }
        if (done != 0)
            traffic.deferred_bytes -=
                static_cast<std::size_t>(std::to_address(batch[done - 1].payload.end()) - unsent.data());
        if (refusal != TellResult::Full) continue;
        await_room(*path.owner, batch[done]);
        return false;
    }
    return true;
}

} // namespace muster::sharding
