// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SideSource gives the node's side report to the handshakes on all loops (protocol.md §5.14). The report
/// describes this node's side of a split cluster. A quarantine lets no message pass, so only a HelloReply can
/// carry the report between two nodes of which one has quarantined the other.
#include "cluster/protocol/own_side.hpp"
#include <mutex>
#include <optional>

namespace muster::transport {

/// Thread-safe.
class SideSource {
public:
    void set(const OwnSide& side) {
        const std::scoped_lock lock{mutex_};
        side_ = side;
    }

    /// Nothing if neither node seems to have quarantined the other.
    std::optional<SideReport> report_for(const UniqueAddress& dialler, bool is_quarantined,
                                         Instant now) const {
        std::unique_lock lock{mutex_};
        if (!side_ || !(is_quarantined || side_->has_met_other_side)) return std::nullopt;
        const OwnSide side = *side_;
        lock.unlock();

        if (!is_quarantined && side.state->latest().has_member(dialler)) return std::nullopt;
        return side.report_for(dialler, now);
    }

private:
    mutable std::mutex mutex_;
    std::optional<OwnSide> side_;
};

} // namespace muster::transport
