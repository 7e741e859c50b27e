// SPDX-License-Identifier: Apache-2.0
#pragma once
/// UnknownElectors detects that a quorum needs electors which this node's gossip has never listed, so that
/// the node can stop (protocol.md §15.12, Unknown electors).
///
/// A decree can reach a member before the gossip that has the new elector. If all members that know the new
/// elector then end, nobody can accuse or down that elector, so neither the resolver nor unanimity ends the
/// wait.
#include "cluster/protocol/electorate.hpp"
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/cluster/state/gossip.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace muster {

class UnknownElectors {
public:
    /// `removed` is as in DecreeBasis.
    void look(const DowningStrategy& strategy, const SbrModel& model, const Gossip& gossip,
              std::span<const UniqueAddress> removed, Instant now);
    /// The gossip with those electors may have come meanwhile, so the wait begins again.
    void on_stall(Instant now) noexcept {
        if (since_) since_ = now;
    }

    /// 0 while a quorum is left, or all electors are known.
    Duration awaited_for(Instant now) const noexcept { return now - since_.value_or(now); }
    /// What this node waits for. Empty if it does not wait.
    std::string describe() const;

private:
    std::vector<UniqueAddress> nodes_; ///< empty while a quorum is left
    /// A version whose electors were all members or in `removed`. A member that goes enters `removed` and
    /// stays while it has an entry, so this version needs no further pass.
    std::optional<ElectorateId> all_known_in_;
    std::optional<Instant> since_;
};

} // namespace muster
