// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Obtains the link on which this node sends to one address.
#include "acceptor.hpp"
#include "connections.hpp"
#include "handshake_watch.hpp"
#include "live_link.hpp"
#include "transport/link/dialling.hpp"
#include "transport/link/pair.hpp"

namespace muster::transport {

/// Carries out what a Dialling decides about the queues for its address.
class DiallingObserver {
public:
    virtual void carry_out(DiallingActions&& actions) = 0;

protected:
    ~DiallingObserver() = default;
};

struct DialServices {
    const LinkServices& links;
    Acceptor& acceptor;
    SameHostSocket& same_host;
    ClaimCheck& claims;
};

/// Drives a Dialling and a Pair: connects, secures and shakes hands, or takes over the connection that the
/// peer opened. Runtime's thread.
class Dialler final : private LinkSender {
public:
    Dialler(const DialServices& services, const Address& address, DiallingObserver& observer);

    Dialling& dialling() noexcept { return dialling_; }
    const Dialling& dialling() const noexcept { return dialling_; }
    /// Gives the Dialling an input through `call`, and has its actions carried out.
    template <class Call>
    void drive(const Call& call) {
        DiallingActions actions;
        call(dialling_, actions);
        observer_.carry_out(std::move(actions));
    }

    /// Whether the next attempt only asks for a proof, and so ends before its handshake costs anything.
    bool only_asks() const;
    /// One attempt. Null if it failed. `wake` has to be notified after offer().
    net::Task<std::shared_ptr<LiveLink>> dial(net::Notifier& wake);
    /// `theirs` was opened by the peer, which has proven where it lives.
    void offer(const std::shared_ptr<LiveLink>& theirs) noexcept { theirs_ = theirs; }
    /// A node at the address has completed a handshake on another connection than the one being dialled.
    void peer_answers();
    /// The offered link, if it is still open.
    std::shared_ptr<LiveLink> take_theirs();

    /// This node sends on `link` from now on. Starts its reader, if this node dialled it.
    void use(const std::shared_ptr<LiveLink>& link);
    void release() noexcept { link_.reset(); }
    /// Nothing more is sent on `link`.
    void link_ended(LiveLink& link);

    /// On which this node sends. Null: none.
    const std::shared_ptr<LiveLink>& link() const noexcept { return link_; }
    /// The last connection that this node opened, if it is only read any more.
    std::shared_ptr<LiveLink> left_link() const;
    /// The connection that this node opened before `next`, if frames may still arrive on it although the peer
    /// has moved on.
    std::shared_ptr<LiveLink> former_of(LiveLink& next) const;
    Pair& pair();
    /// Somebody has dialled this node and asks, before any handshake, for `challenge` on the connection
    /// `name`. Whether that is this one's, or is about to be.
    bool is_asked(const wire::Token& name, const wire::Token& challenge);

private:
    net::Task<std::shared_ptr<LiveLink>> open_link(net::Notifier& wake);
    net::Task<ConnectOutcome> connect();
    net::Task<std::shared_ptr<LiveLink>> shake_hands(std::shared_ptr<net::Connection> connection);
    bool knock(net::Connection& connection);
    bool named_theirs() const;
    net::Task<bool> secure(std::shared_ptr<net::Connection> connection, Instant deadline,
                           const HandshakeWatch& watch);
    net::Task<std::shared_ptr<LiveLink>> wait_for_theirs(net::Notifier& wake, bool is_certain);
    net::Task<void> leave_the_network(std::shared_ptr<LiveLink> link);
    void shaken(const action::Shaken& shaken) override;
    void failed();
    void handshake_failed(bool for_good, DiallingActions& out);

    const DialServices& services_;
    Context& context_;
    const Address& address_;
    DiallingObserver& observer_;
    Dialling dialling_;
    Pair pair_;
    std::vector<net::Endpoint> tried_; ///< not empty: the name has further addresses than these
    std::shared_ptr<LiveLink> link_;
    std::weak_ptr<LiveLink> opened_; ///< the last one that this node dialled
    std::weak_ptr<LiveLink> theirs_;
    std::weak_ptr<HandshakeWatch> watch_;
    Duration patience_;        ///< of the next HandshakeWatch
    Duration round_trip_{};    ///< of the last connect
    bool elsewhere_ = false;   ///< the last handshake said that the peer's connection stays
    bool for_good_ = false;    ///< of the last handshake that failed
    wire::Token asked_on_{};   ///< the connection of the peer's that the last knock named
    wire::Token their_dial_{}; ///< what a knock of the peer's names while both dial
    /// Since the last link.
    unsigned failed_connects_ = 0;
};

} // namespace muster::transport
