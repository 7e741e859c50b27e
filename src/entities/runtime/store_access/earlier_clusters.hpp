// SPDX-License-Identifier: Apache-2.0
#pragma once
/// EarlierClusters finds out whether a cluster with a lower generation still runs on this database, as it
/// does beside a cluster that was started by mistake. Its rows must then stay, because the floor that
/// replaces a row would keep that cluster from creating keys (internals/actors.md, Pruning).
///
/// Beats are numbered by the version of their row. An outranked host copies each number that it reads into
/// the version of its type's row in `muster.echoes`. Silence is counted in beats, so an outage of the
/// database does not count.
#include "generation.hpp"

namespace muster::sharding {

/// For one type, on the node's loop. Any thread may destroy it.
class EarlierClusters : public std::enable_shared_from_this<EarlierClusters> {
public:
    EarlierClusters(NodeInternals node, std::shared_ptr<Storage> storage,
                    std::shared_ptr<const Generation> generation);

    /// Writes or reads the echo of a new beat. Call it often. `beats` is as for Generation::watch().
    void tick(bool beats);
    /// Whether another cluster with that generation may still run. Only the host that beats can rule that
    /// out.
    bool may_run(std::uint64_t generation) const noexcept;

private:
    void write_echo(EntityStore& store);
    void read_echo(EntityStore& store);

    const NodeInternals node_;
    const std::shared_ptr<Storage> storage_;
    const std::shared_ptr<const Generation> generation_;
    const KeyClaim row_; ///< every cluster has this fence
    std::uint64_t newest_generation_ = 0;
    // Numbers of beats.
    std::uint64_t beat_ = 0;       ///< the last one that this host has seen
    std::uint64_t first_beat_ = 0; ///< that it has seen with `newest_generation_`
    std::uint64_t read_at_ = 0;
    std::uint64_t echo_ = 0; ///< as it was then
};

} // namespace muster::sharding
