// SPDX-License-Identifier: Apache-2.0
/// The Router's part for the shards of this node. Their window is their queue: the shard's loop takes each
/// message out just before it handles it. So whatever is left after a move goes to the next owner.
#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "router.hpp"
#include <fmt/format.h>

namespace muster::sharding {

class Router::LocalWindow final : public mail::Feed {
public:
    LocalWindow(Router& router, Shard shard, HostQueue& queue)
        : Feed(router.path_, queue.context().messenger.inbox(queue.loop())),
          router_(router.owner_.lock(), &router), queue_(queue), shard_(shard) {}

private:
    bool serve(const mail::Caller& caller) noexcept override {
        return router_->serve(shard_, queue_, caller);
    }
    CallGate* call_gate() const noexcept override { return &queue_.gate(); }

    const std::shared_ptr<Router> router_;
    HostQueue& queue_;
    const Shard shard_;
};

Router::Sending::~Sending() {
    std::unique_lock lock{router_.mutex_of(shard_), std::adopt_lock};
    if (checks_invariants && std::uncaught_exceptions() == 0) router_.check(shard_);
    const Path& path = router_.paths_[shard_];
    Traffic* const traffic = path.traffic.get();
    if (!path.local || !traffic || traffic->sent.size() == 0 || std::exchange(traffic->is_scheduled, true))
        return;
    if (!traffic->feed) traffic->feed = std::make_shared<LocalWindow>(router_, shard_, *path.local);
    std::shared_ptr<mail::Feed> feed = traffic->feed;
    lock.unlock();
    mail::Feed::schedule(std::move(feed));
}

void Router::resume_all() {
    for (const Shard shard : busy_shards()) resume(shard);
}

void Router::note_pause(Shard shard, Path& path) noexcept {
    if (!path.local) return;
    path.traffic->is_paused = !path.local->context().table.has(shard);
    if (path.traffic->is_paused) path.traffic->closes_at = Instant::max();
}

bool Router::serve(Shard shard, HostQueue& queue, const mail::Caller& caller) {
    HostContext& group = queue.context();
    queue.run_due_actions(caller);
    // The checks are under the lock, so that no resume() gets lost.
    std::unique_lock lock{mutex_of(shard)};
    Traffic& traffic = *paths_[shard].traffic;
    MUSTER_ENSURE(traffic.is_scheduled, "a local window has one turn at a time");
    if (!paths_[shard].local || traffic.sent.size() == 0 || !group.table.has(shard) || !queue.may_deliver())
        return traffic.is_scheduled = false;
    if (queue.holds_tells()) [[unlikely]] {
        if (Unconfirmed::Records next = traffic.sent.oldest(); !Unconfirmed::pop(next).sender_path)
            return traffic.is_scheduled = false;
    }
    const Slice shared = Unconfirmed::shared_envelope(traffic.sent.records()); // outlives its record
    fmt::basic_memory_buffer<std::byte> copy;
    copy.resize(traffic.sent.oldest().size());
    std::memcpy(copy.data(), traffic.sent.oldest().data(), copy.size());
    forget(traffic, traffic.sent.confirmed() + 1);
    const bool has_more = traffic.is_scheduled = traffic.sent.size() > 0;
    const bool is_room_awaited =
        !traffic.buffer.empty() || !traffic.tells.empty() || traffic.has_waiting_asks();
    if (checks_invariants) check(shard);
    lock.unlock();

    Unconfirmed::Records record{copy.data(), copy.size()};
    const Tell tell = Unconfirmed::pop(record);
    Envelope envelope = *Envelope::read(tell.payload);
    envelope.sent_at = Unconfirmed::sent_at({copy.data(), copy.size()});
    if (is_room_awaited && (envelope.wants_receipt || !has_more)) [[unlikely]]
        flush_soon(shard);
    queue.deliver({.target_path = path_,
                   .manifest = tell.manifest,
                   .sender_path = tell.sender_path,
                   .payload_owner = shared.owner(),
                   .from = &group.messenger.self(queue.loop()),
                   .trace_context = tell.trace_context,
                   .ask = tell.ask},
                  envelope);
    group.waiting_keys.remove(envelope.key);
    return has_more;
}

} // namespace muster::sharding
