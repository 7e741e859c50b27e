// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Restores the gossip between data centers whose nodes have restarted during a cut (protocol.md §13).
///
/// Gossip passes only between nodes that know each other's incarnation, and across data centers only between
/// the oldest. If those have restarted on both sides, each side keeps addressing the dead. A node that then
/// joins its own data center through the other one finds no living member there, and founds it again.
///
/// So this class keeps the nodes that a probe has verified as members of this cluster, but that gossip does
/// not reach. It sends them the whole gossip, and accepts theirs if they are in another data center. It
/// accepts none that would put two groups of one data center together, because each has its own electorate.
#include "core_state.hpp"
#include <cstddef>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster {

class DataCenterReunion {
public:
    /// Verified nodes that are kept. Further ones are ignored, since any one of a data center suffices.
    static constexpr std::size_t peers_max = 64;

    /// `core` must live as long as this.
    explicit DataCenterReunion(const CoreState& core) noexcept : core_(core) {}

    /// Whether another data center has an outage, so that its nodes are to be probed.
    bool is_searching() const { return !lost_data_centers().empty(); }
    /// Once a second, the address of a random member of such a data center.
    std::optional<Address> next_probe(Instant now);
    /// `node` has replied to a probe at its address, as a member of this cluster.
    void on_verified(const UniqueAddress& node, Instant now);
    /// Once a second, sends the gossip to one verified node that it does not reach otherwise.
    void tick(Instant now, Effects& out);
    /// Whether `remote` is to be merged, although this node and its sender do not both know each other.
    bool accepts(const UniqueAddress& from, const Gossip& remote, Instant now) const;

private:
    /// Sorted.
    std::vector<std::string> lost_data_centers() const;

    const CoreState& core_;
    std::map<UniqueAddress, Instant> peers_; ///< when each was last verified
    Instant next_probe_{};
    Instant next_gossip_{};
};

} // namespace muster
