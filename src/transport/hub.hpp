// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The parts of one TcpClusterTransport, wired: associations, acceptor, claims, messages.
#include "transport/association/association_table.hpp"
#include "transport/association/message_routes.hpp"
#include "transport/common/context.hpp"
#include "transport/connecting/acceptor.hpp"
#include "transport/connecting/claim_check.hpp"
#include "transport/connecting/same_host.hpp"
#include <chrono>
#include <memory>
#include <string_view>
#include <vector>

namespace muster::transport {

class Association;
class LiveLink;

/// Answers the questions of links from the parts of a Hub.
class HubView final : public NodeView {
public:
    explicit HubView(Hub& hub) noexcept : hub_(hub) {}
    Identity identity() const override;
    bool stops() const override;
    bool acquainted(const Address& address) const override;
    bool has_place_for_stranger() const override;
    Quarantined quarantine_of(const UniqueAddress& node) override;
    bool is_claimed(const UniqueAddress& peer) override;
    wire::Interner& interner() override;
    MemoryBudget& text_memory() override;
    std::optional<wire::SameHostOffer> same_host_offer() override;
    bool redeem(const UniqueAddress& peer, const wire::SameHostToken& token) override;
    MemoryBudget& tell_memory() override;
    bool takes_tells(bool acquainted) const override;
    Pair* pair_with(const Address& address) override;
    std::optional<wire::Pairing> pairing_for(const Address& to) override;
    bool keeps(const UniqueAddress& peer) const override;

private:
    Hub& hub_;
};

/// Shared by the transport and its coroutines. All on the Runtime's thread unless marked "any thread".
class Hub : public Context, public std::enable_shared_from_this<Hub> {
public:
    Hub(net::Runtime& runtime, TcpTransportOptions options, std::unique_ptr<Guard> guard,
        std::unique_ptr<net::Listener> listener, UniqueAddress self);
    virtual ~Hub();

    // --- the transport's interface
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink);
    void quarantine(const UniqueAddress& node, bool harmless);
    void expect(const UniqueAddress& node);
    void renew_incarnation(Uid uid);
    void shutdown(Instant deadline, UniqueFunction<void()> done);
    /// The transport is destroyed: aborts everything; the coroutines keep the Hub until they have ended.
    void abandon();

    // --- the parts, for each other
    AssociationTable& table() noexcept { return table_; } ///< any thread: get()
    Acceptor& acceptor() noexcept { return acceptor_; }
    ClaimCheck& claims() noexcept { return claims_; }
    MessageRoutes& routes() noexcept { return routes_; }
    SameHostSocket& same_host() noexcept { return same_host_; }
    NodeView& view() noexcept { return view_; }
    /// For the log: which lines are about the same link.
    std::uint64_t next_link_number() noexcept { return ++links_; }
    /// To be called when a link or association starts: they have deadlines, which the sweep checks.
    void arm_sweep();

    // --- what a link says about its peer
    /// An inbound link has shaken hands: ends the older links that it replaces, and tells the association.
    void inbound_established(LiveLink& link);
    /// The peer that opened `link` lives at its address. The association sends on `link` from now on.
    void inbound_proven(const std::shared_ptr<LiveLink>& link);
    /// `node` answered a question at its address: ends the links to former incarnations.
    void answered_at_its_address(const UniqueAddress& node);
    /// The links with `peer` on which nothing comes from it, as of `since` (Link::is_mute).
    std::vector<std::shared_ptr<LiveLink>> mute_links(const UniqueAddress& peer, Instant since);
    /// `node` says that it stops.
    void stops(const UniqueAddress& node);
    /// The link with `peer` broke: if its `process` has ended, or does within process_end_max, the reporter
    /// says ProcessEnded.
    void expect_end(const UniqueAddress& peer, std::unique_ptr<net::PeerProcess> process);
    /// Sends the Goodbye `frame` on a connection that nothing else uses any more, and lingers, in a task of
    /// its own.
    void leave(std::shared_ptr<net::Connection> connection, Slice frame);

private:
    static net::Task<void> leave_and_linger(std::shared_ptr<Hub> hub,
                                            std::shared_ptr<net::Connection> connection, Slice frame);
    static net::Task<void> watch_end(std::shared_ptr<Hub> hub, UniqueAddress peer,
                                     std::unique_ptr<net::PeerProcess> process);
    static net::Task<void> finish(std::shared_ptr<Hub> hub, Instant deadline, UniqueFunction<void()> done);
    static net::Task<void> outlive(std::shared_ptr<Hub> hub);
    void sweep();

    HubView view_{*this};
    AssociationTable table_{*this};
    SameHostSocket same_host_{*this};
    Acceptor acceptor_;
    ClaimCheck claims_{*this};
    MessageRoutes routes_{*this};
    std::uint64_t links_ = 0; ///< ever begun
    bool abandoned_ = false;
    net::TimerId sweep_timer_ = net::TimerId::None;
};

} // namespace muster::transport
