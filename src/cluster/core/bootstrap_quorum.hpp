// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The commitments that bootstrap-expect requires (protocol.md §5.3).
#include "core_state.hpp"
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>

namespace muster {

/// A node supports one attempt at a time, its own or another's, and a commitment has no timeout. Two attempts
/// that each need more than half of the nodes therefore cannot both succeed.
class BootstrapQuorum {
public:
    static constexpr std::size_t commits_max = 1024;

    explicit BootstrapQuorum(const CoreState& core) noexcept : core_(core) {}

    /// Starts an attempt, unless one runs or this node is committed to another's.
    void propose() noexcept;
    /// Ends the own attempt. Its supporters are released when they next ask.
    void abandon() noexcept;
    /// `node` has sent InitJoin to a node that wants to bootstrap.
    void on_candidate(const Address& node, Effects& out) const;
    void on_request(const BootstrapRequest& m, Effects& out);
    void on_commit(const BootstrapCommit& m, Instant now, Effects& out);
    void on_release(const BootstrapRelease& m, Effects& out);
    /// No process listens at `node`, so its attempt is over.
    void on_gone(const Address& node) noexcept;
    /// The node that this one is committed to, or null.
    const Address* proposer() const noexcept {
        return committed_to_ ? &committed_to_->from.address() : nullptr;
    }
    /// The nodes that have recently confirmed the own attempt, this one included. 0 without an attempt.
    std::size_t supporters(Instant now) const;

private:
    void send_commit(Effects& out) const;
    bool is_fresh(Instant confirmed, Instant now) const noexcept;

    const CoreState& core_;
    std::uint64_t attempt_ = 0;
    bool is_proposing_ = false;
    std::map<Address, Instant> commits_;
    std::optional<BootstrapRequest> committed_to_;
};

} // namespace muster
