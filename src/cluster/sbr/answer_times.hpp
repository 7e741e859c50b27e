// SPDX-License-Identifier: Apache-2.0
#pragma once
/// When each elector last answered a roll call, to this node or to another one (protocol.md §15.5).
///
/// In a large cluster, a member that asks everybody is the first to stall when CPU is short. So each member
/// asks only a few others, and their replies carry this table, as in a gossip-style failure detector.
///
/// No time in the table is later than the answer that it stands for. Tables pass only between nodes with the
/// same version of the electorate, so a node whose Down has been decreed learns of no later answer.
#include "cluster/protocol/electorate.hpp"
#include <muster/time.hpp>
#include <vector>

namespace muster {

class AnswerTimes {
public:
    /// Keeps the times of the electors that remain. Null empties the table.
    void follow(const SbrElectoratePtr& electorate);

    /// Ignores a node without an entry.
    void note(const UniqueAddress& node, Instant asked_at);
    /// Takes the table in the reply to a request of `asked_at`, if that is of this version.
    void merge(const SbrElectorateInfo& reply, Instant asked_at);
    /// The table for a reply; null if it is empty.
    std::shared_ptr<const SbrElectorateInfo> report(Instant now) const;

    std::size_t count_since(Instant time) const noexcept;
    /// Sorted.
    std::vector<UniqueAddress> answered_since(Instant time) const;

private:
    static constexpr Instant never = Instant::min();

    SbrElectoratePtr electorate_;
    std::vector<Instant> times_; ///< one for each of its entries
};

} // namespace muster
