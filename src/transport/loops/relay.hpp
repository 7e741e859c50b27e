// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The TransportHandler of one I/O loop, which stands in for the node's (io-loops.md, Reports).
#include "cluster/failure/local_load.hpp"
#include "loop_sink.hpp"
#include <array>
#include <atomic>
#include <map>

namespace muster::transport {

/// Passes reports to the node's loop, and answers questions from what the node has last said.
///
/// Messages that wait for the node have a limit for each member, and one for all non-members together, so
/// that no peer displaces another's heartbeats. Large messages count apart from small ones, so that a peer's
/// gossip does not displace its own. Link events and the ends of sessions are never dropped. While the node
/// takes no reports a loop gets no accepted connection, so these come only from the links that it has, and
/// from those that it dials for tells. The thread of the I/O loop.
class Relay final : public TransportHandler,
                    public LocalLoad,
                    public wire::MetadataEndpoint,
                    public wire::GrantEndpoint {
public:
    /// Of one peer's small waiting messages, and of its large ones, by their estimated size.
    static constexpr std::size_t waiting_bytes_max = std::size_t{1} << 20;

    Relay(Context& loop, WayToNode node);

    void start(LoopSink& sink) noexcept { sink_ = &sink; }
    void set_standing(const Address& address, Standing standing);
    void set_patience(unsigned patience) noexcept { patience_ = patience; }
    /// The loop has taken the node's next uid.
    void note_renewal() noexcept { ++renewals_; }

    void on_message(const UniqueAddress& peer, ClusterMessage message, Instant received) override;
    void on_link(const UniqueAddress& peer, LinkEvent event) override;
    void on_connect_refused(const Address& peer) override;
    void on_handshake_refused(const Address& peer, const Error& why) override;
    void on_other_address(const Address& dialled, const Address& advertised) override;
    void on_lookup_delayed(const Address& peer) override;
    void on_quarantined_by(const UniqueAddress& peer) override;
    void on_quarantined_seen(const UniqueAddress& peer) override;
    void on_features_missing(const UniqueAddress& peer, std::uint64_t features) override;
    void on_asks_dropped(const muster::detail::DroppedAsks& asks) override;
    void on_session_ended(const SessionEnd& end) override;
    void on_stalled(const Address& peer) override;
    void on_stall_ended(const Address& peer) override;
    void on_lane_backlog(const muster::detail::Backlog& sample) override;

    bool is_acquainted(const Address& address) const override;
    bool is_member(const UniqueAddress& node) const override { return standing_of(node).is_member; }
    bool keeps_link(const UniqueAddress& peer) const override { return standing_of(peer).keeps_link; }
    unsigned patience() const noexcept override { return patience_; }
    bool may_dial_extra(DialPriority priority) override;

    /// False, because the loop's offer is a copy of the node's.
    bool attach_metadata(wire::MetadataChannel& /*channel*/) override { return false; }
    bool attach_grants(wire::GrantChannel& /*channel*/) override { return false; }
    void on_metadata_link(const UniqueAddress& peer, bool has_feature) override;
    void on_metadata_frame(const UniqueAddress& peer, std::span<const std::byte> fields) override;
    void on_grant_frame(const UniqueAddress& peer, std::span<const std::byte> fields) override;
    void on_grant_unsent(const UniqueAddress& to, std::span<const std::byte> fields) override;

private:
    using WaitingBytes = std::atomic<std::size_t>;
    struct WaitingMessages {
        std::shared_ptr<WaitingBytes> small = std::make_shared<WaitingBytes>(0);
        std::shared_ptr<WaitingBytes> large = std::make_shared<WaitingBytes>(0);
    };
    struct Known {
        Standing standing;
        WaitingMessages waiting;
    };
    /// The loop makes one dial of a priority on credit, and the next once the node's budget has covered it.
    enum class DialCredit : std::uint8_t { Available, BeingRepaid, Unpaid };
    using DialCredits = std::array<std::atomic<DialCredit>, 2>;

    Standing::Incarnation standing_of(const UniqueAddress& node) const;
    template <class Report>
    void pass_if_room(const std::shared_ptr<WaitingBytes>& waiting, std::size_t bytes, Report report);
    template <class Take>
    void pass_message(const UniqueAddress& peer, std::size_t bytes, Take take);
    template <class Tell>
    void pass_notice(Tell tell);

    Context& loop_;
    const WayToNode node_;
    LoopSink* sink_ = nullptr;
    Counter& dropped_;
    std::map<Address, Known> known_; ///< no Standing in it has the default value
    const WaitingMessages waiting_of_strangers_{};
    const std::shared_ptr<WaitingBytes> waiting_notices_ = std::make_shared<WaitingBytes>(0);
    const std::shared_ptr<DialCredits> dial_credits_ = std::make_shared<DialCredits>();
    unsigned patience_ = 1;
    std::uint64_t renewals_ = 0;
};

} // namespace muster::transport
