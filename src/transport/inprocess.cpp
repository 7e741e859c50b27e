// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/inprocess.hpp>

#include "base/utf8.hpp"
#include "base/what_of.hpp"
#include "hub_transport.hpp"
#include "net/pipe.hpp"
#include "net/runtime_gate.hpp"
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <chrono>
#include <exception>
#include <mutex>
#include <utility>
#include <variant>
#include <vector>

namespace muster {
namespace {

constexpr const char* daemon_starts_transport =
    "a daemon starts its own transport: pass the sink to spawn_daemon, and do not call start_with_inbox";

/// How long the tells of a destroyed transport may take.
constexpr std::chrono::minutes last_tells_time_max{1};

TcpTransportOptions in_process_options() {
    TcpTransportOptions options;
    options.cluster_name = "in-process"; // a registry connects nodes of any system
    options.same_host = SameHost::Off;
    options.handshake_timeout = std::chrono::hours{24}; // the peer has not started yet, or else it resets
    return options;
}

/// Abandons the Hubs of a loop when that begins to destroy its work. An abandoned Hub needs its Runtime no
/// more, so its transport may be destroyed later.
class InProcessHubs final : public boost::asio::execution_context::service {
public:
    static inline boost::asio::execution_context::id id;
    explicit InProcessHubs(boost::asio::execution_context& context) : service(context) {}

    /// Any thread.
    static void add(const std::shared_ptr<transport::Hub>& hub) {
        auto& self = boost::asio::use_service<InProcessHubs>(
            boost::asio::query(hub->runtime.executor(), boost::asio::execution::context));
        const std::scoped_lock lock{self.mutex_};
        std::erase_if(self.hubs_, [](const auto& known) { return known.expired(); });
        self.hubs_.push_back(hub);
    }

private:
    void shutdown() override {
        std::unique_lock lock{mutex_};
        const auto hubs = std::exchange(hubs_, {});
        lock.unlock();
        for (const auto& known : hubs)
            if (const auto hub = known.lock()) hub->abandon();
    }

    std::mutex mutex_;
    std::vector<std::weak_ptr<transport::Hub>> hubs_;
};

/// Passes tells on until its gate closes.
class GatedSink final : public RemoteMessageSink {
public:
    GatedSink(std::shared_ptr<RuntimeGate> gate, std::shared_ptr<RemoteMessageSink> sink) noexcept
        : gate_(std::move(gate)), sink_(std::move(sink)) {}

    void deliver(std::string_view /*target_path*/, std::string_view /*manifest*/, const Slice& /*payload*/,
                 std::optional<std::string_view> /*sender_path*/) override {}
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        gate_->pass([&](net::Runtime&) { sink_->deliver_batch(tells); });
    }

private:
    const std::shared_ptr<RuntimeGate> gate_;
    const std::shared_ptr<RemoteMessageSink> sink_;
};

} // namespace

InProcessRegistry::InProcessRegistry() : pipes_(std::make_shared<net::Pipes>()) {}

std::size_t InProcessRegistry::size() const { return pipes_->size(); }

bool InProcessRegistry::contains(const Address& address) const { return pipes_->contains(address); }

/// The handler of a transport without a daemon, and what any thread may know of a transport's life.
class InProcessClusterTransport::Inbox final : public TransportHandler {
public:
    enum class Starter : std::uint8_t { Nobody, Inbox, Handler };

    Inbox(net::Runtime& runtime, net::Listener& own)
        : listener(own), runtime_gate(lifetime_gate(runtime)), calls(runtime) {}

    void on_message(const UniqueAddress& /*peer*/, ClusterMessage message, Instant /*received*/) override {
        calls.pass([&](net::Runtime& runtime) {
            try {
                if (auto* const status = std::get_if<GossipStatus>(&message))
                    gossip(std::move(*status));
                else if (auto* const envelope = std::get_if<GossipEnvelope>(&message))
                    gossip(std::move(*envelope));
                else
                    runtime.metrics().counter("transport.messages.dropped.no_daemon").add();
            } catch (...) {
                runtime.log().error(
                    "transport.sink.failed", {},
                    {{"target", "the gossip inbox"}, {"error", what_of(std::current_exception())}});
            }
        });
    }
    void on_link(const UniqueAddress& /*peer*/, LinkEvent /*event*/) override {}
    void on_connect_refused(const Address& /*peer*/) override {}
    void on_quarantined_by(const UniqueAddress& /*peer*/) override {}
    bool is_acquainted(const Address& /*address*/) const override { return true; }

    net::Listener& listener; ///< the Hub's
    const std::shared_ptr<RuntimeGate> runtime_gate;
    RuntimeGate calls; ///< of `gossip` and the sink; closed when the transport is destroyed
    UniqueFunction<void(GossipPdu)> gossip;
    std::atomic<Starter> starter{Starter::Nobody};
    std::atomic<bool> has_shut_down{false};
};

InProcessClusterTransport::InProcessClusterTransport(std::shared_ptr<Impl> impl,
                                                     std::shared_ptr<Inbox> inbox) noexcept
    : HubTransport(std::move(impl)), inbox_(std::move(inbox)) {}

result<std::unique_ptr<InProcessClusterTransport>>
InProcessClusterTransport::create(std::shared_ptr<InProcessRegistry> registry, net::Runtime& runtime,
                                  UniqueAddress self) {
    if (!registry) return Error{Errc::invalid_argument, "registry", "pass InProcessRegistry::create()"};
    if (!transport::peers_can_read(self.address()))
        return Error{Errc::invalid_argument, "address " + to_utf8(self.address().to_string()),
                     "use Address::remote or Address::local, with names that have no spaces or separators"};
    auto listener = registry->pipes_->listen(runtime, self.address());
    if (!listener) return listener.error();

    auto inbox = std::make_shared<Inbox>(runtime, **listener);
    auto hub =
        std::make_shared<Impl>(runtime, in_process_options(), nullptr, *std::move(listener), std::move(self));
    hub->pipes = registry->pipes_;
    // A link may open before a daemon has added its services.
    hub->identity.set_offer({.features = wire::features_known});
    InProcessHubs::add(hub);
    return std::unique_ptr<InProcessClusterTransport>{
        new InProcessClusterTransport{std::move(hub), std::move(inbox)}};
}

/// Unless the Hub could still call a handler that ends with the transport, its own loop shuts it down.
InProcessClusterTransport::~InProcessClusterTransport() {
    if (impl_->fork_stamp.is_orphaned()) return;
    inbox_->listener.close();
    inbox_->calls.close();
    inbox_->runtime_gate->pass([this](net::Runtime& runtime) {
        if (inbox_->starter == Inbox::Starter::Handler && !inbox_->has_shut_down) return;
        Impl& hub = *impl_;
        runtime.post(
            [&hub, inbox = inbox_, rest = std::make_unique<HubTransport>(std::move(impl_))]() mutable {
                hub.shutdown(hub.now() + last_tells_time_max, [] {});
                // Not in that callback, which does not wait for a shutdown that has begun before.
                boost::asio::co_spawn(hub.runtime.executor(), hub.tasks.join(),
                                      [inbox, kept = std::move(rest)](const std::exception_ptr&) {});
            });
    });
}

void InProcessClusterTransport::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) {
    if (inbox_->starter.exchange(Inbox::Starter::Handler) == Inbox::Starter::Inbox)
        impl_->log().error("transport.inbox.replaced", {}, {{"advice", daemon_starts_transport}});
    HubTransport::start(handler, std::move(sink));
}

result<void> InProcessClusterTransport::start_with_inbox(UniqueFunction<void(GossipPdu)> gossip_inbox,
                                                         std::shared_ptr<RemoteMessageSink> sink) {
    if (!gossip_inbox) return Error{Errc::invalid_argument, "gossip inbox", "pass a non-empty function"};
    if (auto before = Inbox::Starter::Nobody;
        !inbox_->starter.compare_exchange_strong(before, Inbox::Starter::Inbox))
        return Error{Errc::invalid_argument, "a transport that has started", daemon_starts_transport};
    inbox_->gossip = std::move(gossip_inbox);
    if (sink) sink = std::make_shared<GatedSink>(std::shared_ptr<RuntimeGate>{inbox_, &inbox_->calls}, sink);
    impl_->runtime.post([hub = impl_, inbox = inbox_, gated = std::move(sink)] {
        if (inbox->starter == Inbox::Starter::Inbox && !hub->stopping) hub->start(*inbox, gated);
    });
    return {};
}

void InProcessClusterTransport::send(const Destination& to, const ClusterMessage& message) noexcept {
    if (impl_->runtime.in_runtime_thread()) return HubTransport::send(to, message);
    impl_->runtime.post([hub = impl_, to, message] { hub->routes().send(to, message); });
}

TellResult InProcessClusterTransport::send_remote(const Address& to, const Tell& message) {
    const auto association = impl_->is_unregistered(to) ? nullptr : impl_->association_with(to);
    if (!association) {
        impl_->counters.tells_refused_no_route.add();
        return TellResult::NoRoute;
    }
    // A receiver without room for it withholds the lane's credit.
    return association->tells().tell_in_burst(message, queue_bytes_max);
}

void InProcessClusterTransport::shutdown(Instant deadline, UniqueFunction<void()> done) {
    inbox_->listener.close();
    auto begin = [hub = impl_, inbox = inbox_, deadline, done = std::move(done)]() mutable {
        hub->shutdown(deadline, [inbox, report = std::move(done)]() mutable {
            inbox->has_shut_down = true;
            report();
        });
    };
    if (impl_->runtime.in_runtime_thread()) return begin();
    impl_->runtime.post(std::move(begin));
}

} // namespace muster
