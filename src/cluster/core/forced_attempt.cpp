// SPDX-License-Identifier: Apache-2.0
#include "forced_attempt.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include "listed.hpp"
#include "rejoin.hpp"
#include <algorithm>
#include <iterator>
#include <utility>

namespace muster {
namespace {

/// A node counts as silent after this time. It covers the pause between two dials, and a lost SYN.
constexpr Duration silent_after = std::chrono::seconds{3};
constexpr Duration own_commit_interval = std::chrono::milliseconds{250};

std::vector<Address> united(const std::vector<Address>& some, const std::vector<Address>& others) {
    std::vector<Address> all;
    std::ranges::set_union(some, others, std::back_inserter(all));
    return all;
}

} // namespace

Error member_forbids_bootstrap(const Address& member) {
    return {Errc::illegal_transition,
            "bootstrap",
            member.host_port() + " is in a cluster, so this would form a second one; let this node join it, "
                                 "or stop that cluster first",
            {}};
}

Error other_bootstrap_goes_first(const Address& proposer) {
    return {Errc::illegal_transition,
            "bootstrap",
            "another operator's bootstrap is under way on " + proposer.host_port() +
                "; if this node has not joined in 15 s, try again",
            {}};
}

ForcedAttempt::ForcedAttempt(const CoreState& core, BootstrapQuorum& quorum,
                             std::vector<Address> confirmed_off, bool has_discovery, Instant now)
    : core_(core), quorum_(quorum), unanimity_(core, quorum, has_discovery),
      confirmed_off_(std::move(confirmed_off)), began_(now), silent_changed_at_(now) {
    update_nodes();
}

void ForcedAttempt::require(std::vector<Address> known) {
    known = sorted_unique(std::move(known));
    if (known == known_) return;
    known_ = std::move(known);
    update_nodes();
}

void ForcedAttempt::update_nodes() {
    std::vector<Address> nodes = united(united(known_, named_), confirmed_off_);
    sorted_erase(nodes, core_.self().address());
    unanimity_.require(nodes);
    unanimity_.excuse(confirmed_off_, began_ + silent_after);
    query_.voters_digest = digest_of_voters(core_.self().address(), nodes);
}

void ForcedAttempt::on_info(const ClusterInfo& m, bool takes_voters, Effects& out) {
    if (!unanimity_.on_info(m) || !m.detail || !takes_voters) return;
    std::vector<Address> named = united(named_, m.detail->voters);
    if (named.size() == named_.size()) return;
    if (named.size() > Rejoin::voters_max) return count(out, "cluster.rejoin.replies_dropped");
    named_ = std::move(named);
    update_nodes();
}

std::optional<result<ForcedBootstrap>> ForcedAttempt::advance(Instant now, Effects& out) {
    if (now >= next_commit_) {
        next_commit_ = now + own_commit_interval;
        quorum_.repeat_commit(out);
    }
    unanimity_.advance(query_, now, out);
    return verdict(now);
}

std::optional<result<ForcedBootstrap>> ForcedAttempt::verdict(Instant now) {
    using Outcome = result<ForcedBootstrap>;
    if (const Address* const member = unanimity_.member()) return Outcome{member_forbids_bootstrap(*member)};
    const bool is_overdue = now - began_ >= BootstrapQuorum::forced_attempt_lasts;
    if (!is_overdue && unanimity_.is_reached(now) && quorum_.proposer() == nullptr)
        return Outcome{ForcedBootstrap{.is_formed = true}};

    const std::vector<BootstrapHold> missing = unanimity_.missing();
    std::vector<BootstrapHold> silent;
    std::ranges::copy_if(missing, std::back_inserter(silent), &BootstrapHold::is_silent);
    // The replies of many nodes take their time, so the wait goes on while they keep coming.
    if (std::exchange(silent_, silent.size()) != silent.size()) silent_changed_at_ = now;
    if (!silent.empty() && (is_overdue || now - silent_changed_at_ >= silent_after))
        return Outcome{ForcedBootstrap{.silent = std::move(silent)}};
    if (is_overdue) return Outcome{overdue(missing)};
    return std::nullopt;
}

Error ForcedAttempt::overdue(const std::vector<BootstrapHold>& missing) const {
    const auto text = [](const BootstrapHold& hold) {
        return hold.node.host_port() + " (" + hold.reason + ')';
    };
    std::string advice = "the list of nodes keeps changing, or its lookup is slow; try again";
    if (!missing.empty())
        advice = "no confirmation from " + listed(missing, text) +
                 "; try again, or stop those processes and confirm them as off";
    else if (const Address* const proposer = quorum_.proposer())
        advice = proposer->host_port() + " does not give up its own attempt; stop it and confirm it as off";
    return {Errc::timed_out, "bootstrap", std::move(advice), {}};
}

} // namespace muster
