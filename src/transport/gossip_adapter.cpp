// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/gossip_adapter.hpp>

#include "base/incarnation_path.hpp"
#include "base/membership_only.hpp"
#include "link/answer_rate.hpp"
#include "link/join_proofs.hpp"
#include "link/quarantine_list.hpp"
#include "net/runtime_gate.hpp"
#include "node_interface.hpp"
#include "wire/ask_path.hpp"
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <muster/net/runtime.hpp>
#include <mutex>
#include <optional>
#include <utility>
#include <variant>

namespace muster {
namespace {

// The adapters' own messages are heartbeats with sequence numbers that no daemon uses, so that a carrier
// needs no second function for them (wire.md, Gossip packets).
constexpr std::int64_t address_check_nr = INT64_MIN;
constexpr std::int64_t quarantine_notice_nr = INT64_MIN + 1;

/// Without a uid if the message names only an address.
Destination sender_named_in(const ClusterMessage& message) {
    const auto sender = []<class Message>(const Message& m) -> Destination {
        if constexpr (std::is_same_v<Message, Join>)
            return m.node;
        else
            return m.from;
    };
    return std::visit(sender, message);
}

/// A message with the whole membership state can take megabytes.
bool holds_whole_state(const ClusterMessage& message) noexcept {
    return std::holds_alternative<GossipEnvelope>(message) || std::holds_alternative<Welcome>(message);
}

std::int64_t draw_entropy(net::Runtime& runtime) {
    std::int64_t value = 0;
    runtime.fill_entropy(std::as_writable_bytes(std::span{&value, 1}));
    return value;
}

/// The route to every node. It refuses each tell, and logs the reason for the application's first one.
class MembershipOnlyRoute final : public TellRoute::Target {
public:
    explicit MembershipOnlyRoute(std::shared_ptr<RuntimeGate> gate) noexcept : gate_(std::move(gate)) {}

    TellResult tell(const Tell& tell) override {
        const bool is_of_node = without_incarnation(tell.target_path).starts_with(wire::ask_path_front);
        if (is_of_node) return TellResult::NoRoute;
        gate_->pass([&](net::Runtime& runtime) {
            runtime.metrics().counter("transport.tells.refused.no_route").add();
            if (has_logged_.exchange(true)) return;
            runtime.log().error("transport.membership_only", {},
                                {{"refused", "a tell to " + std::string{tell.target_path}},
                                 {"advice", detail::membership_only_advice}});
        });
        return TellResult::NoRoute;
    }
    result<void> when_room(const Tell& /*refused*/, UniqueFunction<void()> /*callback*/) override {
        return Error{Errc::not_supported, "when_room", detail::membership_only_advice};
    }

private:
    const std::shared_ptr<RuntimeGate> gate_;
    std::atomic<bool> has_logged_{false};
};

} // namespace

/// The state of an adapter. Posted work refers to it weakly, because the adapter may end first.
class GossipTransportAdapter::Impl : public std::enable_shared_from_this<Impl> {
public:
    Impl(net::Runtime& runtime, const Address& self, std::shared_ptr<GossipTransport> carrier)
        : runtime_(runtime), gate_(context_gate(runtime)), carrier_(std::move(carrier)),
          route_(std::make_shared<MembershipOnlyRoute>(gate_)), self_(self, Uid{draw_entropy(runtime)}) {}

    // --- any thread
    const TellRoute& route() const noexcept { return route_; }
    UniqueAddress self() const {
        const std::scoped_lock lock{mutex_};
        return self_;
    }
    void post(UniqueFunction<void()> action) {
        gate_->pass([&](net::Runtime& runtime) { runtime.post(std::move(action)); });
    }
    void deliver(GossipPacket packet) {
        gate_->pass([&](net::Runtime& runtime) {
            const std::scoped_lock lock{mutex_};
            if (holds_whole_state(packet.message)) {
                if (waiting_states_ == waiting_states_max) return count("transport.messages.dropped.full");
                ++waiting_states_;
            }
            if (arrivals_.size() == waiting_packets_max) {
                take_oldest();
                count("transport.messages.dropped.full");
            }
            arrivals_.push_back({std::move(packet), runtime.monotonic_now()});
            if (std::exchange(needs_wakeup_, false)) runtime.post(receiver());
        });
    }

    // --- the Runtime's thread
    void start(TransportHandler& handler) {
        handler_ = &handler;
        runtime_.post(receiver());
    }
    void stop() noexcept { handler_ = nullptr; }
    void renew_incarnation(Uid uid) {
        const std::scoped_lock lock{mutex_};
        self_ = {self_.address(), uid};
    }
    void quarantine(const UniqueAddress& node, bool harmless) {
        quarantined_.add(node, runtime_.monotonic_now() + quarantine_for, harmless);
        if (!harmless && handler_ != nullptr && may_be_peer(node.address())) send_notice(node);
    }
    void send(const Destination& to, const ClusterMessage& message) {
        if (handler_ == nullptr) return count("transport.messages.dropped.shutdown");
        if (!may_be_peer(to.address)) return count("transport.messages.dropped.no_route");
        if (quarantine_of(to) != transport::Quarantined::No)
            return count("transport.messages.dropped.quarantined");
        carry(to, message);
    }

private:
    /// The same as the default in TcpTransportOptions.
    static constexpr std::chrono::hours quarantine_for{24};
    static constexpr std::size_t packets_per_iteration = 64;
    /// The most waiting packets that hold a whole membership state. Further such packets are dropped, and
    /// gossip repeats them.
    static constexpr std::size_t waiting_states_max = 256;

    struct Arrival {
        GossipPacket packet;
        Instant at;
    };

    void count(const char* metric) { runtime_.metrics().counter(metric).add(); }
    bool may_be_peer(const Address& address) const noexcept {
        return address.host && address.port && address.system == self_.address().system &&
               address.protocol == self_.address().protocol;
    }
    transport::Quarantined quarantine_of(const Destination& node) {
        if (!node.uid || quarantined_.size() == 0) return transport::Quarantined::No;
        return quarantined_.find({node.address, *node.uid}, runtime_.monotonic_now());
    }
    void carry(const Destination& to, const ClusterMessage& message) {
        if (to.address == self_.address()) return deliver({to, message});
        carrier_->send(to, message);
    }
    void send_own(transport::TokenBucket& rate, const Destination& to, const ClusterMessage& message) {
        if (!rate.take(runtime_.monotonic_now())) return count("transport.messages.dropped.rate");
        carry(to, message);
    }
    void send_notice(const UniqueAddress& node) {
        if (node.address() == self_.address()) return;
        send_own(notice_rate_, node, HeartbeatReply{self_, quarantine_notice_nr, node.uid().value});
    }

    UniqueFunction<void()> receiver() {
        return [weak = weak_from_this()] {
            if (const auto alive = weak.lock()) alive->receive_some();
        };
    }
    /// Under the lock.
    Arrival take_oldest() {
        Arrival oldest = std::move(arrivals_.front());
        arrivals_.pop_front();
        if (holds_whole_state(oldest.packet.message)) --waiting_states_;
        return oldest;
    }
    std::optional<Arrival> next_arrival();
    void receive_some();
    bool is_for_this_node(const Destination& to, const Address& from);
    void receive(Arrival arrival);
    std::optional<ClusterMessage> check_joiners(ClusterMessage message);

    net::Runtime& runtime_;
    const std::shared_ptr<RuntimeGate> gate_;
    const std::shared_ptr<GossipTransport> carrier_;
    const TellRoute route_;

    mutable std::mutex mutex_; ///< of the next four
    UniqueAddress self_;       ///< only the Runtime's thread writes it, and so reads it without the lock
    std::deque<Arrival> arrivals_;
    std::size_t waiting_states_ = 0;
    bool needs_wakeup_ = false; ///< the adapter has started, and no receive_some() is pending

    TransportHandler* handler_ = nullptr;
    transport::QuarantineList quarantined_;
    transport::JoinProofs joins_;
    // Rate limits, because any packet can cause one of the adapter's own messages.
    transport::TokenBucket notice_rate_{std::chrono::milliseconds{1}, 2000};
    transport::TokenBucket proof_rate_{std::chrono::milliseconds{1}, 2000};
};

auto GossipTransportAdapter::Impl::next_arrival() -> std::optional<Arrival> {
    const std::scoped_lock lock{mutex_};
    needs_wakeup_ = arrivals_.empty();
    if (arrivals_.empty()) return std::nullopt;
    return take_oldest();
}

void GossipTransportAdapter::Impl::receive_some() try {
    for (std::size_t i = 0; i < packets_per_iteration; ++i) {
        std::optional<Arrival> next = next_arrival();
        if (!next) return;
        receive(*std::move(next));
    }
    // A timer, so that a flood cannot keep the daemon's timers waiting.
    runtime_.schedule(runtime_.monotonic_now(), receiver());
} catch (...) {
    runtime_.post(receiver()); // the handler has thrown, and no deliver() would post one
    throw;
}

bool GossipTransportAdapter::Impl::is_for_this_node(const Destination& to, const Address& from) {
    if (to.address != self_.address() || !may_be_peer(from)) {
        count("transport.messages.dropped.misaddressed");
        runtime_.log().warning("transport.packet.misaddressed", {},
                               {{"from", from.to_string()},
                                {"to", to.address.to_string()},
                                {"self", self_.address().to_string()},
                                {"advice", "give all nodes one cluster name, and spell each seed as that "
                                           "node spells its own address"}});
        return false;
    }
    if (!to.uid || *to.uid == self_.uid()) return true;
    count("transport.messages.dropped.other_incarnation");
    return false;
}

void GossipTransportAdapter::Impl::receive(Arrival arrival) {
    if (handler_ == nullptr) return count("transport.messages.dropped.shutdown");
    ClusterMessage& message = arrival.packet.message;
    const Destination sender = sender_named_in(message);
    if (!is_for_this_node(arrival.packet.to, sender.address)) return;
    const UniqueAddress peer{sender.address, sender.uid.value_or(Uid{})};

    // A notice passes the quarantine and is never answered, because two sides may have removed each other.
    if (const auto* const reply = std::get_if<HeartbeatReply>(&message);
        reply != nullptr && reply->sequence_nr == quarantine_notice_nr) {
        if (reply->creation_time_ns == self_.uid().value) handler_->on_quarantined_by(peer);
        return;
    }
    if (const auto quarantined = quarantine_of(sender); quarantined != transport::Quarantined::No) {
        count("transport.messages.dropped.quarantined");
        if (quarantined == transport::Quarantined::Yes) send_notice(peer);
        return handler_->on_quarantined_seen(peer);
    }

    std::optional<ClusterMessage> checked = check_joiners(std::move(message));
    if (const std::size_t dropped = joins_.take_dropped(); dropped != 0)
        runtime_.metrics().counter("cluster.join.ignored.unproven").add(dropped);
    if (checked) handler_->on_message(peer, *std::move(checked), arrival.at);
}

/// What the daemon gets for `message`: nothing for a Join or an address check, and the Join for its echo.
std::optional<ClusterMessage> GossipTransportAdapter::Impl::check_joiners(ClusterMessage message) {
    if (const auto* const join = std::get_if<Join>(&message)) {
        const std::int64_t nonce = joins_.hold(*join, draw_entropy(runtime_), runtime_.monotonic_now());
        send_own(proof_rate_, join->node, Heartbeat{self_.address(), address_check_nr, nonce});
        return std::nullopt;
    }
    if (const auto* const check = std::get_if<Heartbeat>(&message);
        check != nullptr && check->sequence_nr == address_check_nr) {
        send_own(proof_rate_, check->from, HeartbeatReply{self_, address_check_nr, check->creation_time_ns});
        return std::nullopt;
    }
    if (const auto* const echo = std::get_if<HeartbeatReply>(&message);
        echo != nullptr && echo->sequence_nr == address_check_nr)
        return joins_.on_echo(echo->from, echo->creation_time_ns, runtime_.monotonic_now());
    return message;
}

GossipTransportAdapter::GossipTransportAdapter(std::shared_ptr<Impl> impl) noexcept
    : impl_(std::move(impl)) {}

result<std::shared_ptr<GossipTransportAdapter>>
GossipTransportAdapter::create(net::Runtime& runtime, const Address& self,
                               std::shared_ptr<GossipTransport> carrier) {
    if (!carrier) return Error{Errc::invalid_argument, "carrier", "pass a non-null GossipTransport"};
    // Peers decode only the normal form of an address.
    const auto normal = Address::parse(self.to_string());
    if (!normal) return normal.error();
    if (!self.host || !self.port || *normal != self)
        return Error{
            Errc::invalid_argument, "address " + self.to_string(),
            "use Address::remote: a node needs a host and a port, which only the carrier interprets"};
    return std::shared_ptr<GossipTransportAdapter>{
        new GossipTransportAdapter{std::make_shared<Impl>(runtime, self, std::move(carrier))}};
}

void GossipTransportAdapter::deliver(GossipPacket packet) { impl_->deliver(std::move(packet)); }

detail::TransportMedium GossipTransportAdapter::medium() const noexcept {
    return detail::TransportMedium::OwnCarrier;
}

UniqueAddress GossipTransportAdapter::self() const { return impl_->self(); }

void GossipTransportAdapter::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> /*sink*/) {
    impl_->start(handler);
}

void GossipTransportAdapter::send(const Destination& to, const ClusterMessage& message) noexcept {
    impl_->send(to, message);
}

TellResult GossipTransportAdapter::tell(const Address& /*to*/, const Tell& tell) {
    return impl_->route().tell(tell);
}

TellRoute GossipTransportAdapter::route(const Address& /*to*/) { return impl_->route(); }

WaitTicket GossipTransportAdapter::tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                                                  WaitKind /*kind*/) {
    impl_->post([done = std::move(done), told = this->tell(to, tell)]() mutable { done(told); });
    return {};
}

void GossipTransportAdapter::quarantine(const UniqueAddress& node, bool harmless) {
    impl_->quarantine(node, harmless);
}

void GossipTransportAdapter::renew_incarnation(Uid uid) { impl_->renew_incarnation(uid); }

void GossipTransportAdapter::shutdown(Instant /*deadline*/, UniqueFunction<void()> done) {
    impl_->stop();
    impl_->post(std::move(done));
}

} // namespace muster
