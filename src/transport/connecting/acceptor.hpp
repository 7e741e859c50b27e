// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The listeners of one transport and the connections that peers opened to it.
#include "accepted_links.hpp"
#include "link_services.hpp"
#include "same_host.hpp"
#include "transport/link/inbound_places.hpp"
#include "wire/extensions.hpp"
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/wire/handshake.hpp>
#include <optional>
#include <string_view>
#include <vector>

namespace muster::transport {

/// Accepts connections and keeps their links, at most inbound_connections_max. Runtime's thread.
class Acceptor {
public:
    /// On an I/O loop `listener` is null.
    Acceptor(const LinkServices& services, SameHostSocket& same_host,
             std::unique_ptr<net::Listener> listener);
    ~Acceptor();

    void start();
    /// Runs the link of an accepted connection, of which another loop may have `received` the first bytes.
    void serve(std::unique_ptr<net::Connection> connection, Slice received = {});
    /// Accepts nothing more. The links stay.
    void close_listener();
    /// See TransportControl.
    std::optional<Errc> shortage();

    // --- the present links, in the order of arrival
    bool empty() const noexcept { return links().empty(); }
    std::size_t size() const noexcept { return links().size(); }
    const std::vector<std::shared_ptr<LiveLink>>& links() const noexcept { return links_.all(); }
    void close_all(wire::GoodbyeReason reason, std::string_view detail);
    /// The links whose Hello named `peer`.
    std::vector<std::shared_ptr<LiveLink>> links_of(const UniqueAddress& peer) const;
    /// Whether `peer` got this token on a connection that is open. It is used up then.
    bool redeem(const UniqueAddress& peer, const wire::SameHostToken& token) const;
    /// Whether an open link's Hello named this address.
    bool hears_from(const Address& address) const;
    /// Whether an open link's Hello named this address under another uid.
    bool hears_from_another(const UniqueAddress& peer) const;
    /// The name of a connection that is open or about to be, and whose Hello named this address (wire.md,
    /// Both ways).
    std::optional<wire::Token> held_from(const Address& address) const;
    void sweep(Instant now);

    // --- for the links
    /// Whether one more link of a stranger (neither member nor seed) may stay.
    bool has_place_for_stranger() const;
    /// Silent connections leave half of the places to the links. The loop with the listener also takes none
    /// during a shortage().
    bool has_place_for_silent();
    /// `link` is silent: ends the earlier silent connection from its address.
    void silent(const LiveLink& link);
    /// `link` is open: ends older links that it replaces, but no proven one. False when it only continues one
    /// of them.
    bool established(LiveLink& link);
    /// `link` has ended. If its peer is still on the connection from which it came, that one goes on.
    void hand_back(LiveLink& link) const;
    /// The peer of `link` lives at its address: ends all links that other processes opened in its name.
    void proven(LiveLink& link);
    void ended(LiveLink& link);

private:
    net::Task<void> accept_loop(std::shared_ptr<Context> keep, net::Listener& listener);
    void accepted(std::unique_ptr<net::Connection> connection);
    bool takes_too_many(const net::Endpoint& from) const;
    bool make_place();
    std::size_t strangers() const;
    void publish_counts();

    const LinkServices& services_;
    Context& context_;
    SameHostSocket& same_host_;
    const std::unique_ptr<net::Listener> listener_;
    InboundPlaces places_;
    AcceptedLinks links_;
    std::optional<Errc> accept_error_; ///< while the TCP listener waits to try again
    BudgetShare link_count_;
    BudgetShare stranger_count_; ///< as of the last link that opened or ended, or the last sweep
};

} // namespace muster::transport
