// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Stands in for the node on one I/O loop (io-loops.md, Reports).
#include "loop_sink.hpp"
#include <array>
#include <atomic>
#include <map>

namespace muster::transport {

/// Passes events to the node's loop, and answers queries from what the node has last said.
///
/// Messages that wait for the node have a limit for each member, and one for all non-members together, so
/// that no peer displaces another's heartbeats. Large messages count apart from small ones, so that a peer's
/// gossip does not displace its own. Link events and the ends of sessions are never dropped. While the node
/// takes no reports a loop gets no accepted connection, so these come only from the links that it has, and
/// from those that it dials for tells. The thread of the I/O loop.
class Forwarder final : public ReportTarget {
public:
    /// Of one peer's small waiting messages, and of its large ones, by their estimated size.
    static constexpr std::size_t waiting_bytes_max = std::size_t{1} << 20;

    Forwarder(Context& loop, WayToNode node);

    void start(LoopSink& sink) noexcept { sink_ = &sink; }
    void set_peer_state(const Address& address, PeerState state);
    void set_patience(unsigned patience) noexcept { patience_ = patience; }
    /// The loop has taken the node's next uid.
    void note_renewal() noexcept { ++renewals_; }

    void report(Event&& event) override;
    bool is_acquainted(const Address& address) const override;
    bool is_member(const UniqueAddress& node) const override { return state_of(node).is_member; }
    bool keeps_link(const UniqueAddress& peer) const override { return state_of(peer).keeps_link; }
    unsigned patience() const noexcept override { return patience_; }
    bool may_dial_extra(DialPriority priority) override;

private:
    using WaitingBytes = std::atomic<std::size_t>;
    struct WaitingMessages {
        std::shared_ptr<WaitingBytes> small = std::make_shared<WaitingBytes>(0);
        std::shared_ptr<WaitingBytes> large = std::make_shared<WaitingBytes>(0);
    };
    struct Known {
        PeerState state;
        WaitingMessages waiting;
    };
    /// The loop makes one dial of a priority on credit, and the next once the node's budget has covered it.
    enum class DialCredit : std::uint8_t { Available, BeingRepaid, Unpaid };
    using DialCredits = std::array<std::atomic<DialCredit>, 2>;

    PeerState::Incarnation state_of(const UniqueAddress& node) const;
    void forward_change(Event&& event);
    void forward_traffic(Event&& event);
    void forward_if_room(const std::shared_ptr<WaitingBytes>& waiting, std::size_t bytes, Event&& event);

    const WayToNode node_;
    LoopSink* sink_ = nullptr;
    Counter& dropped_;
    std::map<Address, Known> known_; ///< no PeerState in it has the default value
    const WaitingMessages waiting_of_strangers_{};
    const std::shared_ptr<WaitingBytes> waiting_notices_ = std::make_shared<WaitingBytes>(0);
    const std::shared_ptr<DialCredits> dial_credits_ = std::make_shared<DialCredits>();
    unsigned patience_ = 1;
    std::uint64_t renewals_ = 0;
};

} // namespace muster::transport
