// SPDX-License-Identifier: Apache-2.0
#include "outlet.hpp"

#include <utility>

namespace muster {
namespace {

/// Beyond it all are flushed and forgotten.
constexpr std::size_t outlet_peers_max = 4096;

} // namespace

Outlet::Outlet(net::Runtime& worker, std::shared_ptr<SendPort> port, std::size_t loop)
    : worker_(worker), port_(std::move(port)), loop_(*port_->loops[loop]), local_(port_) {}

void Outlet::post_after(Duration pause, UniqueFunction<void()> action) const {
    loop_.post([&worker = worker_, pause, action = std::move(action)]() mutable {
        worker.schedule(worker.monotonic_now() + pause, std::move(action));
    });
}

Outlet::Peer& Outlet::peer_at(const Address& address) {
    if (last_peer_ && last_peer_->first == address) [[likely]]
        return last_peer_->second;
    const auto found = peers_.find(address);
    last_peer_ = found == peers_.end() ? nullptr : &*found;
    if (last_peer_) return last_peer_->second;
    if (peers_.size() >= outlet_peers_max) {
        flush();
        known_nodes_.clear();
        peers_.clear();
    }
    TellRoute route;
    port_->node.gate->pass([&](net::Runtime&) { route = port_->node.transport->route(address); });
    const bool is_self = address == port_->published.state()->self.address();
    return peers_.emplace(address, Peer{teller_for(route), is_self}).first->second;
}

bool Outlet::is_behind_waiting(const Tell& tell) {
    if (&tell == offered_ || !local_.is_ordinary(tell)) return false;
    const std::scoped_lock lock{mutex_};
    return room_->has_line(transport::flow_of(tell.target_path));
}

inline TellResult Outlet::send(Peer& peer, const Tell& tell) {
    if (loop_.refuses_tells()) [[unlikely]]
        return TellResult::NoRoute;
    if (!is_flush_posted_) [[unlikely]]
        post_flush();
    peer.was_used = true;
    if (peer.is_self) {
        if (has_retry_ && is_behind_waiting(tell)) [[unlikely]]
            return TellResult::Full;
        if (const auto told = local_.tell(tell)) return *told;
    }
    if (!std::exchange(peer.has_gathered, true)) gathering_.push_back(&peer);
    return peer.teller->tell(tell);
}

TellResult Outlet::tell(const Address& to, const Tell& tell) { return send(peer_at(to), tell); }

TellResult Outlet::tell_actor(const ActorAddress& to, const Tell& tell) {
    const detail::ActorNode* const node = detail::ActorAccess::node(to);
    auto known = known_nodes_.find(node);
    if (known == known_nodes_.end()) [[unlikely]] {
        Peer& peer = peer_at(to.node());
        if (known_nodes_.size() >= outlet_peers_max) known_nodes_.clear();
        known = known_nodes_.emplace(node, KnownNode{to, &peer}).first;
    }
    return send(*known->second.peer, tell);
}

WaitTicket Outlet::tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done) {
    Peer& peer = peer_at(to);
    if (!peer.is_self || !local_.is_ordinary(tell)) {
        peer.teller->flush();
        WaitTicket ticket;
        port_->node.gate->pass([&](net::Runtime&) {
            ticket = port_->node.transport->tell_when_room(to, tell, std::move(done));
        });
        return ticket;
    }
    if (const TellResult told = send(peer, tell); told != TellResult::Full) {
        done(told);
        return {};
    }
    std::unique_lock lock{mutex_};
    if (!room_) {
        WaitingRoom::Queues& mailboxes = *this;
        room_.emplace(mailboxes, WaitingRoom::Limits{port_->waiting_tells_max, port_->waiting_bytes_max});
    }
    if (!room_->may_wait(tell, WaitKind::Tell)) {
        lock.unlock();
        done(TellResult::Full);
        return {};
    }
    if (!has_retry_) schedule_retry();
    WaitingRoom::Calls one = WaitingRoom::call_to_send(tell, WaitKind::Tell, std::move(done));
    return WaitTicket{[weak = weak_from_this(), number = room_->add(one)] {
        const std::shared_ptr<Outlet> self = weak.lock();
        return self ? self->withdraw(number) : WaitTicket::Done{};
    }};
}

WaitTicket::Done Outlet::withdraw(WaitingRoom::Number number) {
    std::unique_lock lock{mutex_};
    WaitingRoom::Calls withdrawn = room_->withdraw(number);
    lock.unlock();
    return withdrawn.empty() ? WaitTicket::Done{} : withdrawn.front().take_done();
}

void Outlet::schedule_retry() {
    worker_.schedule(worker_.monotonic_now() + local_retry_interval,
                     [self = shared_from_this()] { self->retry_waiting(); });
    has_retry_ = true;
}

void Outlet::retry_waiting() try {
    std::unique_lock lock{mutex_};
    room_->admit();
    ended_.splice(ended_.end(), room_->take_ended());
    lock.unlock();
    while (!ended_.empty()) {
        UniqueFunction<void()> complete = ended_.front().take_completion();
        ended_.pop_front();
        complete();
    }
    lock.lock();
    has_retry_ = room_->has_lines();
    if (has_retry_) schedule_retry();
} catch (...) {
    offered_ = nullptr;
    schedule_retry(); // for the calls behind the one whose callback has thrown
    throw;
}

std::optional<TellResult> Outlet::offer(const WaitingRoom::Call& call) {
    offered_ = &call.tell();
    const TellResult told = tell(port_->published.state()->self.address(), call.tell());
    offered_ = nullptr;
    return told == TellResult::Full ? std::nullopt : std::optional{told};
}

void Outlet::keep_until_sent(mail::Token token) {
    local_.keep_until_dispatched(token);
    flush();
}

void Outlet::post_flush() {
    worker_.post([self = shared_from_this()] {
        self->is_flush_posted_ = false;
        self->flush();
    });
    is_flush_posted_ = true;
}

void Outlet::flush() {
    for (Peer* const peer : gathering_) {
        peer->has_gathered = false;
        peer->teller->flush();
    }
    gathering_.clear();
    local_.flush();
}

void Outlet::trim() {
    flush();
    last_peer_ = nullptr;
    const auto is_unused = [](auto& entry) { return !std::exchange(entry.second.was_used, false); };
    for (auto at = peers_.begin(); at != peers_.end();) {
        if (!is_unused(*at)) {
            ++at;
            continue;
        }
        known_nodes_.clear();
        at = peers_.erase(at);
    }
}

} // namespace muster
