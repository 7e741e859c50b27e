// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/atomr.hpp>

#include "inbound.hpp"
#include "net/waiter.hpp"
#include "outbound.hpp"
#include "transport/node_interface.hpp"
#include "transport/open_port.hpp"
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <fmt/format.h>
#include <map>

namespace muster {
namespace transport::atomr {
namespace {

/// The crate may open a connection for each tell of a burst. Linux caps this at net.core.somaxconn.
constexpr int listen_backlog = 4096;

result<std::unique_ptr<net::Listener>> open_listener(net::Runtime& runtime, const AtomrOptions& options) {
    if (options.listen_host.empty()) return std::unique_ptr<net::Listener>{};
    const net::Endpoint at = net::Endpoint::parse(options.listen_host, options.listen_port).value();
    net::ListenOptions listening;
    listening.backlog = listen_backlog;
    listening.silence_max = keepalive_timeout;
    auto listener = runtime.listen(at, listening);
    if (!listener) {
        runtime.metrics().counter("transport.listens.failed").add();
        runtime.log().error("transport.listen.failed", at.to_string(),
                            {{"error", listener.error().message()}});
    }
    return listener;
}

Address advertised_address(const AtomrOptions& options, const Address& self, const net::Endpoint& at) {
    const bool is_wildcard = at.bytes == net::Endpoint{}.bytes;
    std::string host = options.advertised_host;
    if (host.empty()) host = is_wildcard && self.host ? *self.host : options.listen_host;
    return Address::remote("akka.tcp", self.system, std::move(host),
                           options.advertised_port != 0 ? options.advertised_port : at.port);
}

void warn_of_bypassed_tls(Logger& log) {
    log.warning("transport.atomr.bypasses_tls", {},
                {{"advice", "the cluster uses TLS, but atomr-cluster links are neither encrypted nor "
                            "authenticated; restrict them with a firewall or a tunnel"}});
}

} // namespace
} // namespace transport::atomr

/// Owns the listener and the peers, and lives until their coroutines have ended.
class AtomrTransport::Links final : public transport::atomr::Context {
public:
    Links(net::Runtime& loop, AtomrOptions settings, Address node, std::optional<Address> advertised,
          std::unique_ptr<net::Listener> listener)
        : Context(loop, std::move(settings), std::move(node), std::move(advertised)),
          inbound_(*this, std::move(listener)), writers_(loop) {
        for (const Address& peer : options.peers) peers_.try_emplace(peer, *this, writers_, peer);
    }

    /// Null if `address` is no configured peer. Any thread.
    const transport::atomr::Outbound* find(const Address& address) const {
        const auto found = peers_.find(address);
        return found == peers_.end() ? nullptr : &found->second;
    }
    void start(std::shared_ptr<RemoteMessageSink> sink) {
        inbound_.start(std::move(sink));
        for (auto& [address, peer] : peers_) peer.start();
    }
    void shutdown(Instant deadline, UniqueFunction<void()> done) {
        inbound_.stop();
        for (auto& [address, peer] : peers_) peer.close();
        join_then(deadline, std::move(done));
    }
    void abandon() {
        inbound_.stop();
        writers_.cancel();
        for (auto& [address, peer] : peers_) peer.abandon();
        if (!writers_.empty() || !inbound_.tasks().empty()) join_then(now(), [] {});
    }

private:
    /// The completion handler keeps this object alive, so that no task's end destroys its own group.
    void join_then(Instant deadline, UniqueFunction<void()> done) {
        auto ended = [keep = shared_from_this()](const std::exception_ptr&) {};
        boost::asio::co_spawn(runtime.executor(), join(deadline, std::move(done)), std::move(ended));
    }
    net::Task<void> join(Instant deadline, UniqueFunction<void()> done) {
        const net::TimerId timer = runtime.schedule(deadline, [this, weak = weak_from_this()] {
            if (const auto keep = weak.lock()) writers_.cancel();
        });
        co_await inbound_.tasks().join();
        co_await writers_.join();
        runtime.cancel(timer);
        done();
    }

    transport::atomr::Inbound inbound_;
    net::TaskGroup writers_;
    std::map<Address, transport::atomr::Outbound> peers_; ///< its keys never change
};

result<std::unique_ptr<AtomrTransport>>
AtomrTransport::wrap(net::Runtime& runtime, std::shared_ptr<ClusterTransport> inner, AtomrOptions options) {
    namespace atomr = transport::atomr;
    if (!inner) return Error{Errc::invalid_argument, "the inner transport", "pass a non-null transport", {}};
    if (auto ok = options.validate(); !ok) return ok.error();
    if (auto ok = transport::refuse_open_port(options); !ok && runtime.backend() != "sim") return ok.error();
    Address self = inner->self().address();
    if (std::ranges::find(options.peers, self) != options.peers.end())
        return Error{Errc::invalid_argument, "setting atomr.peers", "leave out this node's own address", {}};
    auto listener = atomr::open_listener(runtime, options);
    if (!listener) return listener.error();
    std::optional<Address> advertised;
    if (*listener) advertised = atomr::advertised_address(options, self, (*listener)->local());
    if (inner->is_encrypted()) atomr::warn_of_bypassed_tls(runtime.log());
    auto links = std::make_shared<Links>(runtime, std::move(options), std::move(self), std::move(advertised),
                                         std::move(*listener));
    return std::unique_ptr<AtomrTransport>{new AtomrTransport{std::move(inner), std::move(links)}};
}

AtomrTransport::AtomrTransport(std::shared_ptr<ClusterTransport> inner, std::shared_ptr<Links> links) noexcept
    : inner_(std::move(inner)), links_(std::move(links)) {}

AtomrTransport::~AtomrTransport() { links_->abandon(); }

const std::optional<Address>& AtomrTransport::listener_address() const noexcept {
    return links_->listener_address;
}

void AtomrTransport::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) {
    inner_->start(handler, sink);
    links_->start(std::move(sink));
}

TellResult AtomrTransport::tell(const Address& to, const Tell& tell) {
    const auto* const peer = links_->find(to);
    return peer ? peer->queue()->tell(tell) : inner_->tell(to, tell);
}

TellResult AtomrTransport::tell_actor(const ActorAddress& to, const Tell& tell) {
    const auto* const peer = links_->find(to.node());
    return peer ? peer->queue()->tell(tell) : inner_->tell_actor(to, tell);
}

TellResult AtomrTransport::tell_from_loop(const ActorAddress& to, const Tell& tell) {
    const auto* const peer = links_->find(to.node());
    return peer ? peer->queue()->tell(tell) : detail::TransportAccess::tell_from_loop(*inner_, to, tell);
}

detail::TransportMedium AtomrTransport::medium() const noexcept {
    return detail::TransportAccess::medium(*inner_);
}

TellRoute AtomrTransport::route(const Address& to) {
    const auto* const peer = links_->find(to);
    return peer ? TellRoute{peer->queue()} : inner_->route(to);
}

WaitTicket AtomrTransport::tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                                          WaitKind kind) {
    const auto* const peer = links_->find(to);
    return peer ? peer->queue()->tell_when_room(tell, std::move(done), kind)
                : inner_->tell_when_room(to, tell, std::move(done), kind);
}

void AtomrTransport::shutdown(Instant deadline, UniqueFunction<void()> done) {
    struct Both {
        UniqueFunction<void()> done;
        int running = 2;
    };
    const auto both = std::make_shared<Both>();
    both->done = std::move(done);
    const auto one_done = [both] {
        if (--both->running == 0) both->done();
    };
    links_->shutdown(deadline, one_done);
    inner_->shutdown(deadline, one_done);
}

} // namespace muster
