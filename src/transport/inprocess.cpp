// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/inprocess.hpp>

#include "link/quarantine_list.hpp"
#include "link/room_waiters.hpp"
#include <exception>
#include <fmt/format.h>
#include <muster/net/runtime.hpp>
#include <muster/wire/frame.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

/// The registry's entry of a node. Outlives its transport: routes and posted deliveries hold it.
struct InProcessRegistry::Node : std::enable_shared_from_this<Node> {
    /// As TcpTransportOptions has it.
    static constexpr std::chrono::hours quarantine_for{24};

    Node(net::Runtime& r, UniqueAddress s) : runtime(&r), self(std::move(s)) {}

    /// Runs `deliver(node)` on this node's thread once it has started. False when it is gone. Any thread.
    /// Counts `dropped`, if that is a name, when it has ended by then.
    template <class Deliver>
    bool post(const char* dropped, Deliver deliver) {
        const std::scoped_lock lock{mutex};
        if (!runtime) return false;
        auto action = [node = shared_from_this(), dropped, deliver = std::move(deliver)]() mutable {
            if (node->handler)
                deliver(*node);
            else if (dropped)
                node->count(dropped);
        };
        if (started)
            runtime->post(std::move(action));
        else
            waiting.push_back(std::move(action));
        return true;
    }
    /// Any thread.
    void count(const char* metric) {
        const std::scoped_lock lock{mutex};
        if (runtime) runtime->metrics().counter(metric).add();
    }
    /// Of the sink. Any thread.
    void log_failure(std::string_view target, std::string_view error) {
        const std::scoped_lock lock{mutex};
        if (runtime)
            runtime->log().error("transport.sink.failed", {},
                                 {{"target", std::string{target}}, {"error", std::string{error}}});
    }
    UniqueAddress address() const {
        const std::scoped_lock lock{mutex};
        return self;
    }
    std::optional<Instant> now() const {
        const std::scoped_lock lock{mutex};
        return runtime ? std::optional{runtime->monotonic_now()} : std::nullopt;
    }
    /// Converts a time of `sender` to this node's clock. Any thread.
    detail::AskTime to_local(const detail::AskTime& time, const Node& sender) const {
        const std::optional<Instant> there = sender.now();
        const std::optional<Instant> here = now();
        if (!there || !here) return {};
        return {*here + (time.deadline - *there), time.timeout};
    }
    void quarantine(const UniqueAddress& other, bool harmless) {
        const std::scoped_lock lock{mutex};
        quarantined.add(other, runtime->monotonic_now() + quarantine_for, harmless);
    }
    /// Whether nothing goes to `other`, nor is taken from there. Any thread.
    bool has_quarantined(const UniqueAddress& other) {
        const std::scoped_lock lock{mutex};
        return runtime && quarantined.find(other, runtime->monotonic_now()) != transport::Quarantined::No;
    }

    mutable std::mutex mutex;
    net::Runtime* runtime; // null: gone
    UniqueAddress self;
    bool started = false;
    std::vector<UniqueFunction<void()>> waiting; // before start()
    transport::QuarantineList quarantined;

    // This node's thread:
    TransportHandler* handler = nullptr;
    std::shared_ptr<RemoteMessageSink> sink;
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

namespace {

bool too_large(const Tell& tell) {
    return wire::tell_frame_bytes(tell) > wire::frame_bytes_max_default + wire::frame_header_bytes ||
           tell.trace_context.size() > trace_context_bytes_max;
}

} // namespace

class InProcessClusterTransport::Route final : public TellRoute::Target {
public:
    Route(std::shared_ptr<InProcessRegistry> registry, std::weak_ptr<InProcessRegistry::Node> from,
          Address to)
        : registry_(std::move(registry)), from_(std::move(from)), to_(std::move(to)) {}

    TellResult tell(const Tell& tell) override {
        const auto from = from_.lock();
        if (too_large(tell)) {
            if (from) from->count("transport.tells.refused.too_large");
            return TellResult::TooLarge;
        }
        const auto target = registry_->find(to_);
        if (!from) return TellResult::NoRoute;
        const auto time = tell.time && target ? target->to_local(tell.time, *from) : detail::AskTime{};
        auto deliver = [kept = KeptTell{tell}, sender = from->address(),
                        time](InProcessRegistry::Node& node) {
            const Tell& told = kept.view(); // with memory of its own, since it was moved here
            if (node.has_quarantined(sender)) return node.count("transport.tells.dropped.quarantined");
            if (!node.sink) return node.count("transport.tells.dropped.no_sink");
            const ReceivedTell received{.target_path = told.target_path,
                                        .manifest = told.manifest,
                                        .sender_path = told.sender_path,
                                        .payload = told.payload,
                                        .payload_owner = told.payload_owner,
                                        .from = &sender,
                                        .trace_context = told.trace_context,
                                        .time = time};
            const std::shared_ptr<RemoteMessageSink> sink = node.sink; // it may destroy the transport
            try {
                sink->deliver_batch({&received, 1});
                node.count("transport.tells.delivered");
            } catch (const std::exception& e) {
                node.count("transport.tells.dropped.sink_failed");
                node.log_failure(told.target_path, e.what());
            } catch (...) {
                node.count("transport.tells.dropped.sink_failed");
                node.log_failure(told.target_path, "an exception of unknown type");
            }
        };
        if (target && !from->has_quarantined(target->address()) &&
            target->post("transport.tells.dropped.shutdown", std::move(deliver))) {
            from->count("transport.tells.sent");
            return TellResult::Queued;
        }
        from->count("transport.tells.refused.no_route");
        return TellResult::NoRoute;
    }

    /// There is no queue that could be full.
    result<void> when_room(const Tell& /*refused*/, UniqueFunction<void()> callback) override {
        const auto from = from_.lock();
        if (!from) return transport::route_has_ended();
        const std::scoped_lock lock{from->mutex};
        if (!from->runtime) return transport::route_has_ended();
        from->runtime->post(std::move(callback));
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
    : registry_(std::move(registry)), runtime_(runtime), node_(std::move(node)) {}

result<std::unique_ptr<InProcessClusterTransport>>
InProcessClusterTransport::create(std::shared_ptr<InProcessRegistry> registry, net::Runtime& runtime,
                                  UniqueAddress self) {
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
    {
        const std::scoped_lock lock{registry_->mutex_};
        const auto found = registry_->nodes_.find(node_->self.address());
        if (found != registry_->nodes_.end() && found->second == node_) registry_->nodes_.erase(found);
    }
    const std::scoped_lock lock{node_->mutex};
    node_->runtime = nullptr;
    node_->handler = nullptr;
    node_->sink.reset();
    node_->waiting.clear();
}

UniqueAddress InProcessClusterTransport::self() const { return node_->address(); }

void InProcessClusterTransport::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) {
    node_->handler = &handler;
    node_->sink = std::move(sink);
    const std::scoped_lock lock{node_->mutex};
    node_->started = true;
    for (auto& action : std::exchange(node_->waiting, {})) runtime_.post(std::move(action));
}

void InProcessClusterTransport::send(const Destination& to, const ClusterMessage& message) noexcept {
    const auto target = registry_->find(to.address);
    if (target && node_->has_quarantined(target->address())) {
        runtime_.metrics().counter("transport.messages.dropped.quarantined").add();
        return;
    }
    auto deliver = [message, from = node_->self, uid = to.uid](InProcessRegistry::Node& node) {
        Metrics& metrics = node.runtime->metrics();
        if (uid && *uid != node.self.uid())
            metrics.counter("transport.messages.dropped.other_incarnation").add();
        else if (node.has_quarantined(from))
            metrics.counter("transport.messages.dropped.quarantined").add();
        else
            node.handler->on_message(from, message, node.runtime->monotonic_now());
    };
    if (target && target->post("transport.messages.dropped.shutdown", std::move(deliver))) return;
    runtime_.metrics().counter("transport.messages.dropped.no_route").add();
    node_->post(nullptr, [address = to.address](InProcessRegistry::Node& node) {
        node.handler->on_connect_refused(address);
    });
}

TellResult InProcessClusterTransport::tell(const Address& to, const Tell& tell) {
    return Route{registry_, node_, to}.tell(tell);
}

TellRoute InProcessClusterTransport::route(const Address& to) {
    return TellRoute{std::make_shared<Route>(registry_, node_, to)};
}

void InProcessClusterTransport::tell_when_room(const Address& to, const Tell& tell,
                                               UniqueFunction<void(TellResult)> done) {
    const TellResult result = this->tell(to, tell);
    runtime_.post([done = std::move(done), result]() mutable { done(result); });
}

void InProcessClusterTransport::quarantine(const UniqueAddress& node, bool harmless) {
    node_->quarantine(node, harmless);
    const auto target = registry_->find(node.address());
    if (harmless || !target) return;
    target->post(nullptr, [by = node_->self, node](InProcessRegistry::Node& there) {
        if (there.self == node) there.handler->on_quarantined_by(by);
    });
}

void InProcessClusterTransport::renew_incarnation(Uid uid) {
    UniqueAddress renewed{node_->self.address(), uid};
    const std::scoped_lock lock{node_->mutex};
    node_->self = std::move(renewed);
}

void InProcessClusterTransport::shutdown(Instant /*deadline*/, UniqueFunction<void()> done) {
    {
        const std::scoped_lock lock{registry_->mutex_};
        const auto found = registry_->nodes_.find(node_->self.address());
        if (found != registry_->nodes_.end() && found->second == node_) registry_->nodes_.erase(found);
    }
    // Behind whatever was posted before: that is still delivered.
    runtime_.post([node = node_, done = std::move(done)]() mutable {
        node->handler = nullptr;
        node->sink.reset();
        done();
    });
}

} // namespace muster
