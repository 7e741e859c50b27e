// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PeerReleases: which members run 0.14.0 or later, as LinkWithdrawal needs to know. Gossip does not carry a
/// member's release, and a broken link carries no ask. So each peer is asked when a group first meets it. An
/// incarnation keeps its release, and the groups of a node share the replies.
#include "../protocol/link_withdrawal.hpp"
#include <map>
#include <memory>
#include <muster/node/services.hpp>
#include <optional>
#include <span>

namespace muster::sharding {

/// For the Runtime's thread, except of().
class PeerReleases final : public std::enable_shared_from_this<PeerReleases> {
public:
    explicit PeerReleases(NodeServices node) noexcept : node_(std::move(node)) {}
    /// Creates it if the node has none.
    static std::shared_ptr<PeerReleases> of(const NodeServices& node);

    /// Asks `peer` until it has replied or is no member any more.
    void add(const UniqueAddress& peer);
    /// `hosts` are without this node.
    OtherHosts of_hosts(std::span<const UniqueAddress> hosts) const;

private:
    class Query;
    struct Peer {
        std::optional<bool> is_current; ///< absent until it has replied
        Registration retry;
    };

    void ask(const UniqueAddress& peer);
    void on_outcome(const UniqueAddress& peer, std::optional<bool> is_current);

    const NodeServices node_;
    std::map<UniqueAddress, Peer> peers_; ///< add() drops former members once they may be half of it
};

} // namespace muster::sharding
