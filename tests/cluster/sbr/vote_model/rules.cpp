// SPDX-License-Identifier: Apache-2.0
#include "rules.hpp"

#include "cluster/sbr/blame.hpp"
#include "cluster/sbr/electorate.hpp"
#include "cluster/sbr/paxos.hpp"
#include "cluster/state/voters.hpp"
#include <algorithm>
#include <bit>
#include <utility>

namespace muster::vote_model {
namespace {

std::vector<UniqueAddress> addresses_of(unsigned nodes) {
    std::vector<UniqueAddress> addresses;
    for (std::size_t i = 0; i < nodes_max; ++i)
        if (has(nodes, i)) addresses.push_back(address_of(i));
    return addresses;
}

Mask mask_of(const std::vector<UniqueAddress>& addresses) {
    Mask nodes = 0;
    for (std::size_t i = 0; i < nodes_max; ++i)
        if (std::ranges::binary_search(addresses, address_of(i))) nodes |= only(i);
    return nodes;
}

MemberStatus member_status(Status status) {
    switch (status) {
    case Status::Joining: return MemberStatus::Joining;
    case Status::Up: return MemberStatus::Up;
    case Status::Leaving: return MemberStatus::Leaving;
    case Status::Exiting: return MemberStatus::Exiting;
    default: return MemberStatus::Down;
    }
}

bool strategy_keeps(const DowningStrategy& strategy, const SbrModel& model, Mask side) {
    const SbrModel partition = model.split_from(addresses_of(~unsigned{side}));
    return strategy.decide(partition).decision == DowningDecision::DownUnreachable;
}

/// The `running` nodes that gossip from `self` reaches.
Mask component_of(std::size_t self, Mask running, const Topology& topology) {
    Mask reached = only(self);
    for (std::size_t hop = 1; hop < nodes_max; ++hop)
        for (std::size_t i = 0; i < nodes_max; ++i)
            if (has(reached, i)) reached |= static_cast<Mask>(running & ~topology[i]);
    return reached;
}

Acceptor acceptor_of(Ballots ballots) {
    return {.promised = {ballots.promised, 0}, .accepted = {ballots.accepted, 0}, .value = {}};
}
Ballots ballots_of(const Acceptor& acceptor) {
    return {static_cast<std::uint8_t>(acceptor.promised.round),
            static_cast<std::uint8_t>(acceptor.accepted.round)};
}

} // namespace

const UniqueAddress& address_of(std::size_t node) {
    static const std::vector<UniqueAddress> all = [] {
        std::vector<UniqueAddress> made;
        for (const char* host : {"a", "b", "c", "d", "e"})
            made.emplace_back(Address::remote("akka.tcp", "sys", host, 1), Uid{1});
        return made;
    }();
    return all.at(node);
}

Rules::Rules(Deployment deployment, Dropped dropped) : deployment_(std::move(deployment)), dropped_(dropped) {
    for (std::size_t i = 0; i < deployment_.roles.size(); ++i)
        if (deployment_.roles[i] == 'g') non_voting_ |= only(i);
}

std::vector<Member> Rules::members_of(View view) const {
    std::vector<Member> members;
    const std::size_t size = deployment_.roles.size();
    for (std::size_t i = 0; i < size; ++i) {
        const Status status = status_of(view, i);
        if (status == Status::Unknown || status == Status::Settled) continue;
        const auto number = static_cast<std::int32_t>((i + size - deployment_.oldest.value_or(0)) % size + 1);
        std::vector roles{std::string(1, has(non_voting_, i) ? 'x' : deployment_.roles[i])};
        if (has(non_voting_, i) && !drops(Dropped::IgnoreNonVoting)) roles.emplace_back(NON_VOTING_ROLE);
        members.emplace_back(address_of(i), member_status(status), std::move(roles),
                             status == Status::Joining ? Member::never_up : number);
    }
    return members;
}

SbrModel Rules::model_of(View view, std::size_t self, bool counts_downed) const {
    SbrModel model(address_of(self), "default");
    if (counts_downed) model.count_downed();
    model.add_new(members_of(view));
    return model;
}

bool Rules::takes_relayed(View relayed, View own) {
    if (drops(Dropped::RefuseRelayedDecision)) return true;
    const auto state_of = [this](View view) {
        std::vector<Tombstone> removed;
        for (const UniqueAddress& node : addresses_of(having(view, Status::Settled)))
            removed.push_back({node, {}});
        return muster::Gossip::from_parts(members_of(view), {}, {}, {}, std::move(removed)).value();
    };
    const auto [known, is_new] = takes_relayed_.try_emplace(std::uint64_t{relayed} << 32U | own);
    if (is_new) known->second = !has_decision_about_voter(state_of(relayed), state_of(own));
    return known->second;
}

Rules::AtNode& Rules::at(View view, std::size_t self) {
    return at_.try_emplace(std::uint64_t{view} * nodes_max + self, *this, view, self).first->second;
}

Rules::AtNode::AtNode(const Rules& rules, View view, std::size_t self)
    : rules_(rules), model_(rules.model_of(view, self, !rules.drops(Dropped::CountDowned))),
      is_joining_(status_of(view, self) == Status::Joining) {}

bool Rules::AtNode::compute_is_quorum(Mask voters) const {
    const DowningStrategy& strategy = *rules_.deployment_.strategy;
    if (rules_.drops(is_joining_ ? Dropped::JoinerHasNoQuorum : Dropped::AllowForOtherViews))
        return strategy_keeps(strategy, model_, voters);
    return muster::is_quorum(strategy, model_, addresses_of(voters));
}

bool Rules::AtNode::is_quorum(Mask voters) {
    std::optional<bool>& known = quorums_[voters];
    if (!known) known = compute_is_quorum(voters);
    return *known;
}

bool Rules::AtNode::is_answering_quorum(Mask answered) const {
    return muster::is_answering_quorum(*rules_.deployment_.strategy, model_, addresses_of(answered));
}

Mask Rules::AtNode::value_to_propose(Mask found, Mask wanted) {
    const bool is_complete = not_yet_downed(found) == 0;
    if (rules_.drops(is_complete ? Dropped::RepeatFoundValue : Dropped::CompleteFoundValue)) found = 0;
    if (is_complete && rules_.drops(Dropped::RepeatDowned)) return found | wanted;
    std::optional<Mask>& known = values_[found * masks + wanted];
    if (!known) known = mask_of(muster::value_to_propose(model_, addresses_of(found), addresses_of(wanted)));
    return *known;
}

Mask Rules::AtNode::not_yet_downed(Mask value) {
    std::optional<Mask>& known = remaining_[value];
    if (!known) known = mask_of(muster::not_yet_downed(model_, addresses_of(value)));
    return *known;
}

bool Rules::prepare(Ballots& acceptor, std::uint8_t ballot) const {
    Acceptor real = acceptor_of(acceptor);
    const bool promises = real.prepare({ballot, 0});
    acceptor = ballots_of(real);
    return promises;
}

bool Rules::accept(Ballots& acceptor, std::uint8_t ballot) const {
    if (drops(Dropped::RefuseLowerBallot)) acceptor.promised = 0;
    Acceptor real = acceptor_of(acceptor);
    const bool accepts = real.accept({ballot, 0}, {});
    acceptor = ballots_of(real);
    return accepts;
}

Mask Rules::downed_by_verdict(View view, std::size_t self, const Topology& topology) const {
    SbrModel model = model_of(view, self, false);
    const Mask members = downable(view);
    const Mask component = component_of(self, members, topology);
    Reachability records;
    Mask unreachable = 0;
    for (std::size_t i = 0; i < nodes_max; ++i) {
        if (!has(component, i)) continue;
        unreachable |= static_cast<Mask>(topology[i] & members & ~only(self));
        for (const UniqueAddress& subject : addresses_of(topology[i] & members))
            records = records.unreachable(address_of(i), subject);
    }
    const unsigned leaders = between(view, Status::Up, Status::Leaving) & ~unsigned{unreachable};
    if (unreachable == 0 || std::cmp_not_equal(std::countr_zero(leaders), self)) return 0;
    for (const UniqueAddress& node : addresses_of(unreachable))
        model.add_unreachable(Member(*model.find(node)));
    model.set_reachability(records);
    model.set_seen_by(addresses_of(component));
    const DowningStrategy& strategy = *deployment_.strategy;
    return mask_of(nodes_to_down(strategy, model, verdict_of(strategy, model, SbrIndirect::Blamed)).nodes);
}

bool Rules::allows_early(View view, Mask wanted) const {
    const std::size_t removed = addresses_of(having(view, Status::Settled)).size();
    return leaves_majority(model_of(view, 0, true), addresses_of(wanted),
                           drops(Dropped::CountUnreplaced) ? 0 : removed);
}

bool Rules::keeps(View view, std::size_t self, Mask side) const {
    return strategy_keeps(*deployment_.strategy, model_of(view, self, false), side);
}

} // namespace muster::vote_model
