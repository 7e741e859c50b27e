// SPDX-License-Identifier: Apache-2.0
#include "outlet.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// Beyond it all are flushed and forgotten.
constexpr std::size_t outlet_peers_max = 4096;

} // namespace

Outlet::Outlet(net::Runtime& worker, std::shared_ptr<SendPort> port, std::size_t loop)
    : worker_(worker), port_(std::move(port)), loop_(*port_->loops[loop]), local_(port_, loop_.room_waker()) {
}

/// By a timer, because posted tasks that post each other run ahead of timers and I/O.
void Outlet::post(UniqueFunction<void()> action) const {
    loop_.post([&worker = worker_, action = std::move(action)]() mutable {
        worker.schedule(worker.monotonic_now(), std::move(action));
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
        if (is_waiting_ && is_behind_waiting(tell)) [[unlikely]]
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
    if (!room().may_wait(tell, WaitKind::Tell)) {
        lock.unlock();
        done(TellResult::Full);
        return {};
    }
    begin_wait(tell);
    WaitingRoom::Calls one = WaitingRoom::call_to_send(tell, WaitKind::Tell, std::move(done));
    return WaitTicket{[weak = weak_from_this(), number = room_->add(one)] {
        const std::shared_ptr<Outlet> self = weak.lock();
        return self ? self->withdraw(number) : WaitTicket::Done{};
    }};
}

result<void> Outlet::when_room(const Tell& refused, UniqueFunction<void()> callback) {
    WaitingRoom::Calls one = WaitingRoom::call_for_room(refused, std::move(callback));
    const std::scoped_lock lock{mutex_};
    WaitingRoom& calls = room();
    begin_wait(refused);
    if (calls.add(one) == 0) return WaitingRoom::too_many_calls_for_room();
    return {};
}

transport::WaitingRoom& Outlet::room() {
    if (room_) return *room_;
    WaitingRoom::Queues& mailboxes = *this;
    return room_.emplace(mailboxes, WaitingRoom::Limits{port_->waiting_tells_max, port_->waiting_bytes_max});
}

WaitTicket::Done Outlet::withdraw(WaitingRoom::Number number) {
    std::unique_lock lock{mutex_};
    WaitingRoom::Calls withdrawn = room_->withdraw(number);
    lock.unlock();
    if (!withdrawn.empty()) loop_.room_waker()->wake(); // for the calls behind it
    return withdrawn.empty() ? WaitTicket::Done{} : withdrawn.front().take_done();
}

bool Outlet::has_room_or_wakes(const Tell& tell) {
    return loop_.refuses_tells() || local_.has_room_or_wakes(tell);
}

void Outlet::begin_wait(const Tell& refused) {
    if (!is_waiting_) arm_waker();
    is_waiting_ = true;
    if (unoffered_lines_ != 0) ++unoffered_lines_;
    if (has_room_or_wakes(refused)) loop_.room_waker()->wake();
}

void Outlet::arm_waker() {
    loop_.room_waker()->arm([weak = weak_from_this()] {
        if (const std::shared_ptr<Outlet> self = weak.lock()) self->post([self] { self->begin_round(); });
    });
}

void Outlet::begin_round() {
    if (!is_waiting_) return;
    arm_waker();
    std::unique_lock lock{mutex_};
    unoffered_lines_ = room_->line_count();
    lock.unlock();
    retry_waiting();
}

/// The room stops after some refusals, so a round with many lines takes several loop iterations.
void Outlet::retry_waiting() try {
    std::unique_lock lock{mutex_};
    room_->admit();
    unoffered_lines_ -= std::min(unoffered_lines_, WaitingRoom::refusals_max);
    room_->report_room([this](const WaitingRoom::Call& call) {
        return !room_->has_line(call.flow()) && has_room_or_wakes(call.tell());
    });
    ended_.splice(ended_.end(), room_->take_ended());
    lock.unlock();
    while (!ended_.empty()) {
        UniqueFunction<void()> complete = ended_.front().take_completion();
        ended_.pop_front();
        complete();
    }

    lock.lock();
    is_waiting_ = room_->waits_for_room();
    if (!is_waiting_) {
        unoffered_lines_ = 0;
        loop_.room_waker()->disarm();
    } else if (unoffered_lines_ != 0 && !std::exchange(is_retry_posted_, true)) {
        post([self = shared_from_this()] {
            self->is_retry_posted_ = false;
            if (self->is_waiting_) self->retry_waiting();
        });
    }
} catch (...) {
    offered_ = nullptr;
    post(
        [self = shared_from_this()] { self->begin_round(); }); // for the calls behind the one that has thrown
    throw;
}

std::optional<TellResult> Outlet::offer(const WaitingRoom::Call& call) {
    offered_ = &call.tell();
    const TellResult told = tell(port_->published.state()->self.address(), call.tell());
    offered_ = nullptr;
    if (told != TellResult::Full) return told;
    if (has_room_or_wakes(call.tell())) loop_.room_waker()->wake();
    return std::nullopt;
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
