// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/inprocess.hpp>

#include "base/what_of.hpp"
#include "inprocess/endpoint.hpp"
#include "node_interface.hpp"
#include "route_queues.hpp"
#include <exception>
#include <muster/net/runtime.hpp>
#include <muster/wire/frame.hpp>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace muster {

struct InProcessRegistry::Node final : transport::InProcessEndpoint, transport::InProcessIntake {
    using InProcessEndpoint::InProcessEndpoint;

    void close_intake() override { begin_refusing_peers(); }
    bool has_delivered_last_tells() override { return has_delivered_tells_of_peers(); }
    void refuse_own_tells() override { begin_refusing_itself(); }
};

std::size_t InProcessRegistry::size() const {
    const std::scoped_lock lock{mutex_};
    return nodes_.size();
}

bool InProcessRegistry::contains(const Address& address) const { return find(address) != nullptr; }

std::shared_ptr<InProcessRegistry::Node> InProcessRegistry::find(const Address& address) const {
    const std::scoped_lock lock{mutex_};
    const auto found = nodes_.find(address);
    return found == nodes_.end() ? nullptr : found->second;
}

void InProcessRegistry::remove(const Node& node) {
    const UniqueAddress self = node.address();
    std::vector<std::shared_ptr<Node>> others;
    {
        const std::scoped_lock lock{mutex_};
        const auto found = nodes_.find(self.address());
        if (found != nodes_.end() && found->second.get() == &node) nodes_.erase(found);
        others.reserve(nodes_.size());
        for (const auto& [address, other] : nodes_) others.push_back(other);
    }
    for (const auto& other : others) other->withdraw_tells_of(node);
}

namespace {

/// The handler of a transport without a daemon, which passes gossip to the application's function.
class GossipInboxHandler final : public TransportHandler {
public:
    GossipInboxHandler(net::Runtime& runtime, UniqueFunction<void(GossipPdu)> inbox)
        : runtime_(runtime), inbox_(std::make_shared<UniqueFunction<void(GossipPdu)>>(std::move(inbox))) {}

    void on_message(const UniqueAddress& /*peer*/, ClusterMessage message, Instant /*received*/) override {
        if (auto* const status = std::get_if<GossipStatus>(&message)) return pass(std::move(*status));
        if (auto* const envelope = std::get_if<GossipEnvelope>(&message)) return pass(std::move(*envelope));
        runtime_.metrics().counter("transport.messages.dropped.no_daemon").add();
    }
    void on_link(const UniqueAddress& /*peer*/, LinkEvent /*event*/) override {}
    void on_connect_refused(const Address& /*peer*/) override {}
    void on_quarantined_by(const UniqueAddress& /*peer*/) override {}

private:
    void pass(GossipPdu pdu) {
        // The inbox may destroy the transport, and this object with it.
        const auto inbox = inbox_;
        Logger& log = runtime_.log();
        try {
            (*inbox)(std::move(pdu));
        } catch (...) {
            log.error("transport.sink.failed", {},
                      {{"target", "the gossip inbox"}, {"error", what_of(std::current_exception())}});
        }
    }

    net::Runtime& runtime_;
    std::shared_ptr<UniqueFunction<void(GossipPdu)>> inbox_;
};

constexpr const char* daemon_starts_transport =
    "a daemon starts its own transport: pass the sink to spawn_daemon, and do not call start_with_inbox";

bool too_large(const Tell& tell) {
    return wire::tell_frame_bytes(tell) > wire::frame_bytes_max_default + wire::frame_header_bytes ||
           tell.trace_context.size() > trace_context_bytes_max;
}

} // namespace

struct InProcessClusterTransport::Inbox {
    std::mutex start_mutex;
    std::unique_ptr<TransportHandler> handler; ///< null without start_with_inbox()
};

class InProcessClusterTransport::Route final : public transport::InProcessRoute {
public:
    Route(std::shared_ptr<InProcessRegistry> registry, std::weak_ptr<InProcessRegistry::Node> from,
          Address to)
        : registry_(std::move(registry)), from_(std::move(from)), to_(std::move(to)) {}

    TellResult tell(const Tell& tell) override { return send(tell, {}); }

    bool is_peer_leaving() const noexcept override {
        const auto from = from_.lock();
        const auto target = registry_->find(to_);
        return from && target && target->refuses(*from);
    }

    /// `done` is empty for a plain tell.
    TellResult send(const Tell& tell, UniqueFunction<void(TellResult)> done) {
        const auto from = from_.lock();
        const auto target = registry_->find(to_);
        const bool fits = !too_large(tell);
        if (fits && from && target && !from->has_quarantined(target->address()))
            return target->accept_tell(*from, tell, std::move(done));
        const TellResult refusal = fits ? TellResult::NoRoute : TellResult::TooLarge;
        if (from) from->finish_tell(refusal, std::move(done));
        return refusal;
    }

    /// tell() never answers Full.
    result<void> when_room(const Tell& /*refused*/, UniqueFunction<void()> callback) override {
        const auto from = from_.lock();
        if (!from || !from->post(std::move(callback)))
            return Error{Errc::closed, "when_room", "this node has stopped"};
        return {};
    }

private:
    const std::shared_ptr<InProcessRegistry> registry_;
    const std::weak_ptr<InProcessRegistry::Node> from_;
    const Address to_;
};

InProcessClusterTransport::InProcessClusterTransport(std::shared_ptr<InProcessRegistry> registry,
                                                     net::Runtime& runtime,
                                                     std::shared_ptr<InProcessRegistry::Node> node)
    : registry_(std::move(registry)), runtime_(runtime), node_(std::move(node)),
      inbox_(std::make_shared<Inbox>()) {}

result<std::unique_ptr<InProcessClusterTransport>>
InProcessClusterTransport::create(std::shared_ptr<InProcessRegistry> registry, net::Runtime& runtime,
                                  UniqueAddress self) {
    if (!registry) return Error{Errc::invalid_argument, "registry", "pass InProcessRegistry::create()"};
    auto node = std::make_shared<InProcessRegistry::Node>(runtime, self);
    {
        const std::scoped_lock lock{registry->mutex_};
        if (!registry->nodes_.emplace(self.address(), node).second)
            return Error{Errc::address_in_use,
                         self.address().to_string(),
                         "another node in this process uses this address",
                         {}};
    }
    return std::unique_ptr<InProcessClusterTransport>{
        new InProcessClusterTransport{std::move(registry), runtime, std::move(node)}};
}

InProcessClusterTransport::~InProcessClusterTransport() {
    node_->detach();
    registry_->remove(*node_);
}

UniqueAddress InProcessClusterTransport::self() const { return node_->address(); }

void InProcessClusterTransport::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) {
    const std::scoped_lock lock{inbox_->start_mutex};
    if (inbox_->handler)
        runtime_.log().error("transport.inbox.replaced", {}, {{"advice", daemon_starts_transport}});
    if (auto* const hooks = dynamic_cast<transport::NodeHooks*>(&handler)) hooks->attach_in_process(*node_);
    node_->start(handler, std::move(sink));
}

void InProcessClusterTransport::use_shapes(std::shared_ptr<wire::ShapeDirectory> shapes) {
    node_->use_shapes(std::move(shapes));
}

result<void> InProcessClusterTransport::start_with_inbox(UniqueFunction<void(GossipPdu)> gossip_inbox,
                                                         std::shared_ptr<RemoteMessageSink> sink) {
    if (!gossip_inbox) return Error{Errc::invalid_argument, "gossip inbox", "pass a non-empty function"};
    const std::scoped_lock lock{inbox_->start_mutex};
    if (node_->has_started())
        return Error{Errc::invalid_argument, "a transport that has started", daemon_starts_transport};
    inbox_->handler = std::make_unique<GossipInboxHandler>(runtime_, std::move(gossip_inbox));
    node_->start(*inbox_->handler, std::move(sink));
    return {};
}

void InProcessClusterTransport::send(const Destination& to, const ClusterMessage& message) noexcept {
    const auto target = registry_->find(to.address);
    if (target && node_->has_quarantined(target->address())) {
        runtime_.metrics().counter("transport.messages.dropped.quarantined").add();
        return;
    }
    if (target && target->accept_message(self(), to.uid, message)) return;
    runtime_.metrics().counter("transport.messages.dropped.no_route").add();
    node_->accept_refusal(to.address);
}

TellResult InProcessClusterTransport::tell(const Address& to, const Tell& tell) {
    return Route{registry_, node_, to}.tell(tell);
}

TellRoute InProcessClusterTransport::route(const Address& to) {
    return TellRoute{std::make_shared<Route>(registry_, node_, to)};
}

WaitTicket InProcessClusterTransport::tell_when_room(const Address& to, const Tell& tell,
                                                     WaitTicket::Done done, WaitKind /*kind*/) {
    Route{registry_, node_, to}.send(tell, std::move(done));
    return {};
}

void InProcessClusterTransport::quarantine(const UniqueAddress& node, bool harmless) {
    node_->quarantine(node, harmless);
    const auto target = registry_->find(node.address());
    if (!harmless && target) target->accept_quarantine(self(), node);
}

void InProcessClusterTransport::renew_incarnation(Uid uid) { node_->renew_incarnation(uid); }

void InProcessClusterTransport::shutdown(Instant /*deadline*/, UniqueFunction<void()> done) {
    registry_->remove(*node_);
    node_->shutdown(std::move(done));
}

} // namespace muster
