// SPDX-License-Identifier: Apache-2.0
#include "bootstrap_quorum.hpp"

#include "emit.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// Supporters confirm with each InitJoin. One that stopped may have restarted and forgotten its commitment.
constexpr Duration commit_counts_for = std::chrono::seconds{3};

} // namespace

void BootstrapQuorum::propose() noexcept {
    if (!committed_to_ && !std::exchange(is_proposing_, true)) ++attempt_;
}

void BootstrapQuorum::abandon() noexcept {
    is_proposing_ = false;
    commits_.clear();
}

void BootstrapQuorum::send_commit(Effects& out) const {
    send(out, committed_to_->from.address(),
         BootstrapCommit{core_.self(), committed_to_->from, committed_to_->attempt});
}

void BootstrapQuorum::on_candidate(const Address& node, Effects& out) const {
    if (is_proposing_) send(out, node, BootstrapRequest{core_.self(), attempt_});
    if (committed_to_) send_commit(out); // released if that attempt is over
}

void BootstrapQuorum::on_request(const BootstrapRequest& m, Effects& out) {
    // Of two proposers the lower address goes on.
    if (is_proposing_ && core_.self().address() < m.from.address()) return;
    abandon();
    const bool is_free =
        !committed_to_ || (committed_to_->from.address() == m.from.address() &&
                           (committed_to_->from != m.from || committed_to_->attempt < m.attempt));
    if (is_free) committed_to_ = m;
    send_commit(out); // to an earlier proposer: released if that attempt is over
}

void BootstrapQuorum::on_commit(const BootstrapCommit& m, Instant now, Effects& out) {
    // A member releases nobody: its supporters have to join it.
    if (core_.is_initialized() || core_.phase() == CorePhase::AwaitingIncarnation) return;
    if (!is_proposing_ || m.proposer != core_.self() || m.attempt != attempt_) {
        count(out, "cluster.bootstrap.ignored");
        return send(out, m.from, BootstrapRelease{core_.self(), m.proposer, m.attempt});
    }
    std::erase_if(commits_, [&](const auto& commit) { return !is_fresh(commit.second, now); });
    if (commits_.size() >= commits_max) return count(out, "cluster.bootstrap.ignored");
    commits_.insert_or_assign(m.from.address(), now);
}

void BootstrapQuorum::on_release(const BootstrapRelease& m, Effects& out) {
    if (committed_to_ && committed_to_->from == m.proposer && committed_to_->attempt == m.attempt &&
        m.from.address() == m.proposer.address())
        committed_to_.reset();
    else
        count(out, "cluster.bootstrap.ignored");
}

void BootstrapQuorum::on_gone(const Address& node) noexcept {
    commits_.erase(node);
    if (committed_to_ && committed_to_->from.address() == node) committed_to_.reset();
}

bool BootstrapQuorum::is_fresh(Instant confirmed, Instant now) const noexcept {
    const ClusterSettings& settings = core_.settings();
    // The classic preset repeats InitJoin only after the seed timeout.
    const Duration pause = settings.seed_ask_again_after ? Duration{} : settings.seed_node_timeout;
    return now - confirmed < commit_counts_for + pause;
}

std::size_t BootstrapQuorum::supporters(Instant now) const {
    if (!is_proposing_) return 0;
    const auto counts = [&](const auto& commit) { return is_fresh(commit.second, now); };
    return 1 + static_cast<std::size_t>(std::ranges::count_if(commits_, counts));
}

} // namespace muster
