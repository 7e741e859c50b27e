// SPDX-License-Identifier: Apache-2.0
#include "rejoin.hpp"

#include "emit.hpp"
#include <algorithm>
#include <iterator>
#include <memory>

namespace muster {
namespace {

constexpr Duration rejoin_round_interval = std::chrono::milliseconds{250};
/// Any member admits a node, so a large cluster need not be dialled at once.
constexpr std::size_t rejoin_fanout = 8;
/// A reply counts until the voter's next turn, and this much longer.
constexpr Duration rejoin_reply_margin = std::chrono::seconds{2};

} // namespace

Hash128 digest_of_voters(const Address& self, std::span<const Address> voters) {
    const auto digest_of = [](const Address& node) {
        return Hasher("muster.former_voter").add(node.to_string()).finish();
    };
    Hash128 sum = digest_of(self);
    for (const Address& voter : voters) sum = sum + digest_of(voter);
    return sum;
}

Rejoin::Rejoin(CoreState& core, const FormerCluster& former)
    : core_(core), former_id_(former.id),
      voters_digest_(digest_of_voters(core.self().address(), former.voters)) {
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
        const auto query = std::make_shared<const ClusterProbeQuery>(
            ClusterProbeQuery{voter.digest.value_or(voters_digest_)});
        send(out, voter.address, ClusterProbe{core_.self(), voter.nonce, {.deployment = deployment}, query});
    }
}

bool Rejoin::on_info(const ClusterInfo& m, const Hash128& deployment, Effects& out) {
    const auto find_sender = [&] {
        return std::ranges::lower_bound(voters_, m.from.address(), {}, &Voter::address);
    };
    auto voter = find_sender();
    if (voter == voters_.end() || voter->address != m.from.address()) return false;
    if (voter->nonce == 0 || voter->nonce != m.nonce) return false;
    if (m.detail && !add_voters(m.detail->voters, out)) return false;
    voter = find_sender();
    if (m.detail && !m.detail->voters.empty())
        voter->digest = digest_of_voters(voter->address, m.detail->voters);

    // Rounds begin at join ticks, so each may come late.
    const auto rounds = static_cast<Duration::rep>(voters_.size() / rejoin_fanout);
    voter->reply_expires = voter->asked_at + 2 * rounds * rejoin_round_interval + rejoin_reply_margin;
    voter->nonce = 0;

    const bool is_ours = m.claim.deployment == deployment || (former_id_ && m.claim.cluster == former_id_);
    if (m.claim.is_member)
        voter->reply = is_ours ? Reply::Member : Reply::OtherDeployment;
    else if (m.detail && m.detail->standing == JoinStanding::SentJoin)
        voter->reply = Reply::Joining;
    else
        voter->reply = m.claim.cluster ? Reply::Stopping : Reply::InNoCluster;
    return voter->reply == Reply::Member;
}

bool Rejoin::add_voters(std::span<const Address> named, Effects& out) {
    const auto is_new = [this](const Address& node) {
        return node != core_.self().address() &&
               !std::ranges::binary_search(voters_, node, {}, &Voter::address);
    };
    std::vector<Address> added;
    std::ranges::copy_if(named, std::back_inserter(added), is_new);
    if (added.empty()) return true;
    if (voters_.size() + added.size() > voters_max) {
        count(out, "cluster.rejoin.replies_dropped");
        return false;
    }

    for (Address& node : added) voters_.push_back({.address = std::move(node), .is_own = false});
    std::ranges::sort(voters_, {}, &Voter::address);
    voters_digest_ = digest_of_voters(core_.self().address(), voters());
    return true;
}

std::vector<Address> Rejoin::voters() const {
    std::vector<Address> all;
    all.reserve(voters_.size());
    for (const Voter& voter : voters_) all.push_back(voter.address);
    return all;
}

/// Those that have replied are named too: they may be reachable only from here, and wait for others in turn.
std::vector<Address> Rejoin::voters_for(const ClusterProbeQuery& query) const {
    if (!query.voters_digest || *query.voters_digest == voters_digest_) return {};
    return voters();
}

bool Rejoin::is_cluster_gone(Instant now) const {
    return std::ranges::all_of(
        voters_, [now](const Voter& voter) { return voter.recent_reply(now) == Reply::InNoCluster; });
}

const char* Rejoin::describe(const Voter& voter, Instant now) noexcept {
    switch (voter.recent_reply(now)) {
    case Reply::None:
        return voter.is_own ? "it was a voter of this node's last cluster, and does not reply"
                            : "it was a voter of another waiting node's last cluster, and does not reply";
    case Reply::Joining: return "it is joining a cluster";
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
        if (voter.recent_reply(now) != Reply::InNoCluster)
            all.push_back(
                {voter.address, describe(voter, now), {}, false, voter.recent_reply(now) == Reply::None});
    return all;
}

bool Rejoin::has_voter_in_own_cluster(Instant now) const {
    return std::ranges::any_of(voters_, [now](const Voter& voter) {
        const Reply reply = voter.recent_reply(now);
        return reply == Reply::Member || reply == Reply::Stopping;
    });
}

bool Rejoin::has_voter_in_other_cluster(Instant now) const {
    return std::ranges::any_of(
        voters_, [now](const Voter& voter) { return voter.recent_reply(now) == Reply::OtherDeployment; });
}

bool Rejoin::take_report_turn(Instant now) {
    const Instant next = now + core_.settings().seed_node_timeout;
    if (!next_report_) next_report_ = next;
    if (now < *next_report_) return false;
    next_report_ = next;
    return true;
}

} // namespace muster
