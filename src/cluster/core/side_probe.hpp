// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The request for a side report, and its reply (protocol.md §5.14).
#include "cluster/protocol/bootstrap_messages.hpp"
#include "cluster_identity.hpp"
#include <memory>

namespace muster {

inline ClusterProbe side_probe(const CoreState& core, const ClusterIdentity& identity, std::uint64_t nonce) {
    const ClusterProbeQuery query{.voters_digest = std::nullopt, .wants_side = true};
    return {core.self(), nonce, identity.claim(), std::make_shared<const ClusterProbeQuery>(query)};
}

/// Null if the sender was not asked for a side report.
inline const SideReport* side_report_in(const ClusterInfo& m) noexcept {
    if (!m.detail) return nullptr;
    const std::optional<SideReport>& side = m.detail->side;
    return side ? &*side : nullptr;
}

} // namespace muster
