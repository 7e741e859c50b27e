// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RecentDownings: the downed members that a process has seen, and whether each is back.
///
/// A cluster looks healthy again within seconds of a downing, although the downed member has lost its state
/// in memory. The gossip keeps only a tombstone, which a graceful leave makes too. So each node keeps this
/// list for the operator, and a downed node passes the list on to its next incarnation.
#include "cluster/core/rejoin.hpp"
#include <chrono>
#include <cstddef>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/state/events.hpp>
#include <muster/cluster/state/membership.hpp>
#include <muster/log.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

class ClusterDaemonHandle;

/// Thread-safe; time is passed in.
class RecentDownings {
public:
    /// Beyond this number the oldest entry is forgotten.
    static constexpr std::size_t entries_max = 32;
    static constexpr std::chrono::hours shown_for{24};

    /// `former` is null in a process's first incarnation.
    explicit RecentDownings(const FormerCluster* former);
    /// Valid as long as the handle, also after the node's end.
    static RecentDownings& of(const ClusterDaemonHandle& node);

    /// `before` is the state that `published` replaces. Logs node.rejoined for each downed member whose
    /// successor has become Up.
    void on_published(const MembershipState& before, const effect::Publish& published, WallTime now,
                      Logger& log);
    /// An incarnation that is listed already keeps the earlier of the two times.
    void add(const UniqueAddress& node, WallTime now);
    /// Oldest first, and including the entries that are older than `shown_for`.
    std::vector<DownedMember> list() const;

    /// One line for each entry: the two times in milliseconds (0 if it is not back), the uid and the address.
    std::string encode() const;
    /// Adds the entries of another node as add() does, up to the first malformed one.
    void merge(std::string_view encoded);

private:
    void insert(DownedMember entry);
    /// Returns when the predecessor of `node` was downed, if `node` is the first to replace it.
    std::optional<WallTime> note_up(const UniqueAddress& node, WallTime now);

    mutable std::mutex mutex_;
    std::vector<DownedMember> entries_;
};

} // namespace muster
