// SPDX-License-Identifier: Apache-2.0
#include "sender.hpp"

#include "base/first_attempt.hpp"
#include "local_replies.hpp"
#include "net/worker_loops.hpp"
#include "outlet.hpp"
#include "transport/node_interface.hpp"
#include <muster/node/awaited_send.hpp>
#include <utility>

namespace muster {

/// Keeps the order with the tells that a worker has gathered.
class Sender::Route final : public TellRoute::Target {
public:
    Route(std::shared_ptr<const Sender> sender, Address to, TellRoute direct)
        : sender_(std::move(sender)), to_(std::move(to)), direct_(std::move(direct)) {}

    TellResult tell(const Tell& tell) override {
        Outlet* const outlet = sender_->outlet();
        return outlet ? outlet->tell(to_, tell) : direct_.tell(tell);
    }
    TellBatchResult tell_batch(std::span<const Tell> tells) override {
        return sender_->outlet() ? Target::tell_batch(tells) : direct_.tell_batch(tells);
    }
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback) override {
        Outlet* const outlet = sender_->outlet();
        if (!outlet) return direct_.when_room(refused, std::move(callback));
        outlet->flush();
        if (!outlet->loop().refuses_tells() && outlet->is_local(to_, refused))
            return outlet->when_room(refused, std::move(callback));
        auto on_worker = [own = outlet->shared_from_this(), call = std::move(callback)]() mutable {
            own->post(std::move(call));
        };
        return direct_.when_room(refused, std::move(on_worker));
    }

private:
    const std::shared_ptr<const Sender> sender_;
    const Address to_;
    const TellRoute direct_;
};

Sender::Sender(ClusterTransport& transport)
    : transport_(transport), self_(transport.self().address()),
      carries_tells_(transport::carries_tells(transport)) {}

Outlet* Sender::find_outlet() const noexcept {
    const net::CurrentWorker worker = net::current_worker();
    if (worker.index >= outlets_.size()) return nullptr;
    Outlet* const outlet = outlets_[worker.index].get();
    return outlet->belongs_to(worker.runtime) ? outlet : nullptr;
}

bool Sender::reply_locally(const Address& to, const Tell& reply) const {
    const std::uint64_t number = wire::ask_number(reply.target_path, reply.ask).value_or(0);
    const std::size_t loop = LoopMessaging::loop_of_ask(number);
    return (number & Asks::local_bit) != 0 && loop < local_replies_.size() && to == self_ &&
           local_replies_[loop]->add(number, reply);
}

TellResult Sender::tell(const Address& to, const Tell& tell) const {
    Outlet* const own = outlet();
    return own ? own->tell(to, tell) : transport_.tell(to, tell);
}

TellResult Sender::tell_actor(const ActorAddress& to, const Tell& tell) const {
    Outlet* const own = outlet();
    return own ? own->tell_actor(to, tell) : transport_.tell_actor(to, tell);
}

std::optional<TellResult> Sender::try_tell(const Address& to, const Tell& tell) const {
    Outlet* const own = outlet();
    if (!carries_tells_ || (own && !detail::CoroutineSends::is_running())) return std::nullopt;
    const FirstAttempt attempt;
    const TellResult told = own ? own->tell(to, tell) : transport_.tell(to, tell);
    return told == TellResult::Full ? std::nullopt : std::optional{told};
}

WaitTicket Sender::tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done) const {
    if (Outlet* const own = outlet()) return own->tell_when_room(to, tell, std::move(done));
    return transport_.tell_when_room(to, tell, std::move(done));
}

TellRoute Sender::route(const Address& to) const {
    TellRoute direct = transport_.route(to);
    if (outlets_.empty()) return direct;
    return TellRoute{std::make_shared<Route>(shared_from_this(), to, std::move(direct))};
}

Error tell_error(TellResult answer, const std::string& to) {
    switch (answer) {
    case TellResult::Queued: break;
    case TellResult::Full:
        return {Errc::limit_reached, to, "too many tells are waiting for queue space to that node", {}};
    case TellResult::NoRoute:
        return {Errc::not_found,
                to,
                "that node leaves, has left or is quarantined, or this node has shut down",
                {}};
    case TellResult::Unreachable:
        return {Errc::unreachable,
                to,
                "the node is unreachable, and the queue of tells to its address is full",
                {}};
    case TellResult::TooLarge:
        return {Errc::too_large, to, "send less, or raise tell-bytes-max on both nodes", {}};
    }
    return {};
}

} // namespace muster
