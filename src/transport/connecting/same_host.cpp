// SPDX-License-Identifier: Apache-2.0
#include "same_host.hpp"

#include "greeting.hpp"
#include "transport/common/context.hpp"
#include "transport/link/handshake.hpp"
#include <algorithm>
#include <bit>
#include <utility>

namespace muster::transport {

void SameHostSocket::open() {
    if (context_.options.same_host == SameHost::Off) return;
    const auto report = [this](const Error& error) {
        context_.log().warning("transport.same_host.no_socket", {}, {{"error", error.message()}});
    };
    if (const std::string& path = context_.options.same_host_directory; !path.empty()) {
        auto directory = net::SocketDirectory::open(path);
        if (!directory) {
            report(directory.error());
            return;
        }
        directory_ = std::move(*directory);
        directory_->remove_abandoned();
    }
    auto listening = context_.runtime.listen(socket({}), {.uses_descriptor_reserve = true});
    if (listening)
        listener_ = std::move(*listening);
    else if (listening.error() != Errc::not_supported)
        report(listening.error());
}

void SameHostSocket::close() {
    if (!listener_ || is_closed_) return;
    is_closed_ = true;
    listener_->close();
    if (directory_ && !made_.is_foreign()) directory_->remove(listener_->local());
}

net::Endpoint SameHostSocket::socket(const std::array<std::uint8_t, 16>& number) const {
    return directory_ ? directory_->socket(number) : net::Endpoint::unix_socket(number);
}

std::optional<wire::SameHostOffer> SameHostSocket::offer() const {
    if (!listener_) return std::nullopt;
    wire::SameHostOffer offer{.socket = std::bit_cast<decltype(offer.socket)>(listener_->local().bytes)};
    context_.runtime.fill_entropy(offer.token);
    return offer;
}

bool SameHostSocket::admits(net::Connection& connection) const {
    if (connection.same_user()) return true;
    context_.counters.same_host_refused.add();
    context_.log().debug("transport.same_host.stranger", connection.remote().to_string(), {});
    connection.close(net::Close::Abort);
    return false;
}

void SameHostSocket::failed(const UniqueAddress& peer, std::string_view why) const {
    context_.counters.same_host_failed.add();
    context_.log().debug("transport.same_host.failed", peer.address().to_string(),
                         {{"error", std::string{why}}});
}

net::Task<std::optional<SameHostSocket::Reached>> SameHostSocket::reach(UniqueAddress peer,
                                                                        wire::SameHostOffer offer) {
    if (context_.options.same_host == SameHost::Off) co_return std::nullopt;
    if (!context_.options.same_host_directory.empty() && !directory_)
        co_return std::nullopt; // it was refused
    const Instant deadline = context_.now() + reach_timeout;
    const auto at = socket(std::bit_cast<std::array<std::uint8_t, 16>>(offer.socket));
    net::ConnectOptions options{.deadline = deadline};
    auto connected = co_await context_.runtime.connect(at, std::move(options));
    if (!connected) co_return std::nullopt;
    // Checked before anything is sent, so that a process that took over the socket's name gets no token.
    if (!(*connected)->same_user()) {
        failed(peer, "the socket belongs to another user");
        co_return std::nullopt;
    }
    const std::shared_ptr<net::Connection> connection =
        context_.decorated(std::move(*connected), net::ConnectionRole::Dialled);
    if (!connection) co_return std::nullopt;
    const AbortAt enough{context_.runtime, deadline, connection};
    const Identity mine = context_.identity.get();
    wire::Hello hello = make_hello(mine, peer.address());
    hello.extensions = wire::extensions_with(offer.token);
    auto greeted = co_await greet(context_, connection, std::move(hello));
    const auto agreement = greeted ? agreement_with(mine, peer, greeted->reply) : std::nullopt;
    if (!agreement) {
        failed(peer, !greeted ? "the peer's socket did not reply"
                              : "the peer's socket refused the handshake or belongs to another node");
        co_return std::nullopt;
    }
    co_return Reached{connection, *agreement, std::move(greeted->rest)};
}

} // namespace muster::transport
