// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The parts of one HubTransport, wired: associations, acceptor, claims, messages.
#include "deadlock_detector.hpp"
#include "neighbours.hpp"
#include "transport/association/association.hpp"
#include "transport/association/association_table.hpp"
#include "transport/association/message_routes.hpp"
#include "transport/common/context.hpp"
#include "transport/common/handler_adapter.hpp"
#include "transport/connecting/acceptor.hpp"
#include "transport/connecting/claim_check.hpp"
#include "transport/connecting/link_renewal.hpp"
#include "transport/connecting/name_prefetch.hpp"
#include "transport/connecting/same_host.hpp"
#include "transport/connecting/silent_connections.hpp"
#include <chrono>
#include <memory>
#include <string_view>
#include <vector>

namespace muster::transport {

class Hub;

/// Answers the questions of links from the parts of a Hub.
class HubView final : public NodeView {
public:
    explicit HubView(Hub& hub) noexcept : hub_(hub) {}
    Identity identity() const override;
    bool stops() const override;
    bool acquainted(const Address& address) const override;
    bool has_place_for_stranger() const override;
    bool has_place_for_silent() override;
    Quarantined quarantine_of(const UniqueAddress& node) override;
    std::optional<SideReport> side_report_for(const UniqueAddress& dialler,
                                              bool is_quarantined) const override;
    bool is_claimed(const UniqueAddress& peer) override;
    wire::Interner& interner() override;
    MemoryBudget& text_memory() override;
    std::optional<wire::SameHostOffer> same_host_offer() override;
    bool redeem(const UniqueAddress& peer, const wire::SameHostToken& token) override;
    Pair* pair_with(const Address& address) override;
    std::optional<wire::Pairing> pairing_for(const Address& to) override;
    bool keeps(const UniqueAddress& peer) const override;

private:
    Hub& hub_;
};

/// The TransportControl of a Hub that serves all peers itself.
class HubControl final : public TransportControl {
public:
    explicit HubControl(Hub& hub) noexcept : hub_(hub) {}
    void add_service(const wire::ServiceFrame& frame, FrameService& service) override;
    bool send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to,
                    std::span<const std::byte> fields) override;
    void pause_senders(const wire::PauseRules& rules) override;
    void close_intake() override;
    void count_last_senders(const std::shared_ptr<std::atomic<std::size_t>>& count) override;
    void refuse_tells_to(const UniqueAddress& leaver) override;
    void stop_intake() override;
    void set_own_side(const OwnSide& side) override;
    void keep_silent_connections(std::span<const UniqueAddress> monitors) override;
    std::optional<Errc> shortage() override;
    std::shared_ptr<wire::ExcessBudget> excess_budget() const override;
    std::span<net::Runtime* const> loops() const noexcept override { return {}; }
    bool owes_reply(std::size_t /*loop*/) const override { return false; }
    void when_settled(UniqueFunction<void()> action) override { action(); }
    void after_replies(const Address& /*peer*/, UniqueFunction<void()> action) override { action(); }
    void mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane) override;

private:
    Hub& hub_;
};

/// Shared by the transport and its coroutines. All on the Runtime's thread unless marked "any thread".
/// No part knows it: each reports through the observer interface that its own folder declares.
class Hub : public Context, private LinkObserver, private ClaimObserver, private AssociationObserver {
public:
    Hub(net::Runtime& runtime, TcpTransportOptions options, std::unique_ptr<Guard> guard,
        std::unique_ptr<net::Listener> listener, UniqueAddress self);
    /// For an I/O loop of the transport whose part on the node's loop is `node`. It has no TCP listener.
    Hub(net::Runtime& io_loop, const Context& node);
    virtual ~Hub();

    // --- the transport's interface
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink);
    void quarantine(const UniqueAddress& node, bool harmless);
    /// Only records it, for a peer that another loop serves.
    void note_quarantine(const UniqueAddress& node, bool harmless);
    void expect(const UniqueAddress& node);
    void renew_incarnation(Uid uid);
    void shutdown(Instant deadline, UniqueFunction<void()> done);
    /// The transport or its Runtime is destroyed: aborts everything; the coroutines keep the Hub until they
    /// have ended.
    void abandon();

    /// The first step of start(): gives `control` to the node, and offers the features of its services.
    HandlerAdapter& attach(TransportHandler& handler, TransportControl& control);
    /// The second step: accepts and makes connections. A further call replaces the node and the sink.
    void serve(ReportTarget& node, std::shared_ptr<RemoteMessageSink> sink);

    PeerTraffic traffic(const Address& peer); ///< any thread
    std::optional<Errc> shortage() { return acceptor_.shortage(); }
    /// As TransportControl::refuse_tells_to().
    void refuse_tells_to(const UniqueAddress& leaver);
    /// As TransportControl::mark_tells(), for the peers of this Hub.
    void mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane);
    /// As Guard::hear_knocks() asks, for the peers of this Hub.
    bool answers_knock(const wire::Token& held, const wire::Token& challenge);

    InboundSessions& sessions() noexcept { return sessions_; }
    AssociationTable& table() noexcept { return table_; } ///< any thread: get()
    ClaimCheck& claims() noexcept { return claims_; }
    SilentConnections& silent() noexcept { return silent_; }
    MessageRoutes& routes() noexcept { return routes_; }

protected:
    Acceptor& acceptor() noexcept { return acceptor_; }
    void listen_on_this_host() { same_host_.open(); }
    /// renew_incarnation() without its log record.
    void take_uid(Uid uid);
    void retry_delivery() { sessions_.scheduler().retry(); }
    virtual void gate_opened(const Address& peer);

private:
    friend class HubView;

    void inbound_established(LiveLink& link) override;
    void inbound_proven(const std::shared_ptr<LiveLink>& link) override;
    void inbound_silent(LiveLink& link) override { acceptor_.silent(link); }
    void inbound_ended(LiveLink& link) override;
    void peer_stops(const UniqueAddress& node) override;
    void answer(const UniqueAddress& peer, const ClusterMessage& message) override {
        routes_.send(peer, message);
    }
    void claimed(const UniqueAddress& peer, Settled done) override { claims_.settle(peer, std::move(done)); }

    void answered_at_its_address(const UniqueAddress& node) override;
    std::vector<std::shared_ptr<LiveLink>> mute_links(const UniqueAddress& peer, Instant since) override;
    bool is_connected(const UniqueAddress& peer) override;

    void runs(Association& association) override { table_.runs(association); }
    void rests(Association& association) override { table_.rests(association); }
    void stranger_dial_ended() override { routes_.stranger_dial_ended(); }

    std::shared_ptr<Hub> share() { return {shared_from_this(), this}; }
    std::vector<std::shared_ptr<LiveLink>> links_of(const UniqueAddress& peer);
    net::Task<bool> answer_knock(wire::Token held, wire::Token challenge);
    void check_deadlines();
    void state_pause_rules(const Address& peer);
    void renew_links();
    void leave_neighbours();
    void confirm_delivered(const Hub& sender);
    void drop_all();
    static net::Task<void> finish(std::shared_ptr<Hub> hub, Instant deadline, UniqueFunction<void()> done);
    static net::Task<void> outlive(std::shared_ptr<Hub> hub);

    HubView view_{*this};
    HubControl control_{*this};
    std::optional<HandlerAdapter> adapter_; ///< from attach() on
    ReceiveBudget budget_{*this, [this](const Address& peer) { gate_opened(peer); }};
    InboundSessions sessions_{*this, budget_};
    const LinkServices link_services_{*this, view_, *this, sessions_};
    SameHostSocket same_host_{*this};
    Acceptor acceptor_;
    ClaimCheck claims_{*this, acceptor_, *this};
    const AssociationServices association_services_{{link_services_, acceptor_, same_host_, claims_}, *this};
    AssociationTable table_{*this, association_services_};
    MessageRoutes routes_{*this, table_, acceptor_};
    SilentConnections silent_{*this, acceptor_};
    LinkRenewal renewal_{*this};
    NamePrefetch names_{*this};
    DeadlockDetector deadlocks_;
    std::shared_ptr<Neighbours> neighbours_; ///< from start() until drop_all()
    bool abandoned_ = false;
};

} // namespace muster::transport
