// SPDX-License-Identifier: Apache-2.0
#include "rejoin.hpp"

#include "emit.hpp"
#include "listed.hpp"
#include <algorithm>

namespace muster {
namespace {

constexpr Duration rejoin_round_interval = std::chrono::milliseconds{250};
/// Any member admits a node, so a large cluster need not be dialled at once.
constexpr std::size_t rejoin_fanout = 8;
/// A reply counts until the voter's next turn, and this much longer.
constexpr Duration rejoin_reply_margin = std::chrono::seconds{2};
constexpr const char* rejoin_advice =
    "start the missing nodes, or repair the network; if they have stopped for good, restart this process";

} // namespace

Rejoin::Rejoin(CoreState& core, const FormerCluster& former) : core_(core), former_id_(former.id) {
    for (const Address& voter : former.voters) voters_.push_back({.address = voter});
}

void Rejoin::tick(const Hash128& deployment, Instant now, Effects& out) {
    if (now < next_round_) return;
    next_round_ = now + rejoin_round_interval;

    for (std::size_t i = 0; i < std::min(rejoin_fanout, voters_.size()); ++i) {
        Voter& voter = voters_[next_voter_];
        next_voter_ = (next_voter_ + 1) % voters_.size();
        if (voter.nonce == 0) {
            voter.nonce = core_.random()() | 1U;
            voter.asked_at = now;
        }
        send(out, voter.address, ClusterProbe{core_.self(), voter.nonce, {.deployment = deployment}});
    }
}

bool Rejoin::on_info(const ClusterInfo& m, const Hash128& deployment) {
    const auto voter = std::ranges::lower_bound(voters_, m.from.address(), {}, &Voter::address);
    if (voter == voters_.end() || voter->address != m.from.address()) return false;
    if (voter->nonce == 0 || voter->nonce != m.nonce) return false;

    // Rounds begin at join ticks, so each may come late.
    const auto rounds = static_cast<Duration::rep>(voters_.size() / rejoin_fanout);
    voter->reply_expires = voter->asked_at + 2 * rounds * rejoin_round_interval + rejoin_reply_margin;
    voter->nonce = 0;

    const bool is_ours = m.claim.deployment == deployment || (former_id_ && m.claim.cluster == former_id_);
    if (m.claim.is_member)
        voter->reply = is_ours ? Reply::Member : Reply::OtherDeployment;
    else
        voter->reply = m.claim.cluster ? Reply::Stopping : Reply::InNoCluster;
    return voter->reply == Reply::Member;
}

bool Rejoin::is_cluster_gone(Instant now) const {
    return std::ranges::all_of(
        voters_, [now](const Voter& voter) { return voter.recent_reply(now) == Reply::InNoCluster; });
}

const char* Rejoin::describe(Reply reply) noexcept {
    switch (reply) {
    case Reply::None: return "it was a voter of this node's last cluster, and does not reply";
    case Reply::Stopping: return "it is still in a cluster, but admits no node";
    case Reply::Member: return "it is a member, but has not admitted this node yet";
    case Reply::OtherDeployment: return "it is now a member of a cluster with other seeds";
    case Reply::InNoCluster: break;
    }
    return "it is in no cluster";
}

std::vector<BootstrapHold> Rejoin::holds(Instant now) const {
    std::vector<BootstrapHold> all;
    for (const Voter& voter : voters_)
        if (const Reply reply = voter.recent_reply(now); reply != Reply::InNoCluster)
            all.push_back({voter.address, describe(reply), rejoin_advice});
    return all;
}

void Rejoin::report_wait(Instant now, Effects& out) {
    const Instant next = now + core_.settings().seed_node_timeout;
    if (!next_report_) next_report_ = next;
    if (now < *next_report_) return;
    next_report_ = next;

    const std::vector<BootstrapHold> missing = holds(now);
    LogFields fields;
    if (missing.empty())
        fields = {{"reason", "the last cluster has ended, and no node has formed a new one"},
                  {"advice", "start the first seed, and as many nodes as bootstrap-expect requires"}};
    else
        fields = {{"waits_for", listed(missing, [](const BootstrapHold& h) { return h.node.host_port(); })},
                  {"reason", "these voters of the last cluster may still run it"},
                  {"advice", rejoin_advice}};
    count(out, "cluster.rejoin.waiting");
    log(out, LogLevel::Warning, "cluster.rejoin.waiting", {}, std::move(fields));
}

} // namespace muster
