// SPDX-License-Identifier: Apache-2.0
#include "model.hpp"

#include "base/failover_role.hpp"
#include <algorithm>

namespace muster::lease_model {
namespace {

using namespace std::chrono_literals;

constexpr auto removal_margin = 20s;
constexpr auto short_length = 4s;

UniqueAddress address_of(std::size_t node) {
    return {Address::remote("akka.tcp", "test", "h" + std::to_string(node), 2551),
            Uid{static_cast<std::int64_t>(node) + 1}};
}

std::size_t index_of(const UniqueAddress& node) { return static_cast<std::size_t>(node.uid().value - 1); }

Member member_with(std::size_t node, MemberStatus status) {
    const auto age = status == MemberStatus::Joining ? Member::never_up : static_cast<std::int32_t>(node) + 1;
    return {address_of(node), status, {std::string{detail::failover_role}}, age};
}

ClusterEvent event_of(const Member& member) {
    switch (member.status()) {
    case MemberStatus::Joining: return MemberJoined{member};
    case MemberStatus::Leaving: return MemberLeft{member};
    case MemberStatus::Removed: return MemberRemoved{member, MemberStatus::Down, removal_margin};
    default: return MemberUp{member};
    }
}

bool is_among(const Nodes& nodes, std::size_t node) { return std::ranges::count(nodes, node) != 0; }

} // namespace

Cluster::Cluster(const Setup& setup) : setup_(setup) {
    std::vector<Member> members;
    std::vector<ClusterEvent> events;
    SbrDecree first{address_of(0)};
    for (std::size_t node = 0; node <= setup.electors; ++node) {
        nodes_.push_back({ownership::Protocol{std::make_shared<KeepMajorityStrategy>(), removal_margin,
                                              short_length, node == setup.old ? Duration{} : contact_length},
                          SbrModel{address_of(node), "default"}});
        if (node == setup.electors) break;
        events.push_back(event_of(members.emplace_back(member_with(node, MemberStatus::Up))));
        first.entries.push_back({address_of(node), ElectorStatus::Voting});
    }
    electorate_ = std::make_shared<const SbrElectorate>(SbrElectorate{}.after(first));
    for (std::size_t node = 0; node < setup.electors; ++node) {
        nodes_[node].members = members;
        publish(node, events, true);
        learn_last_decree(node);
        nodes_[node].protocol.set_wanted(true, clock(node));
    }
    run_for(7s);
}

Instant Cluster::clock(std::size_t node) const {
    return Instant{1h} + elapsed_ * (node == setup_.slow ? 95 : 105) / 100;
}

bool Cluster::decree(std::size_t node, ElectorStatus status, const Nodes& learners, bool is_in_force) {
    SbrElectorate voters = *electorate_;
    voters.is_in_force = true;
    std::vector<UniqueAddress> absent = voters.nodes_with(ElectorStatus::Voting);
    std::erase_if(absent, [&](const UniqueAddress& one) { return is_among(learners, index_of(one)); });
    const ownership::View& view = nodes_[0].protocol.view();
    if (!view.keeps_quorum_without(std::make_shared<const SbrElectorate>(voters), absent)) return false;
    if (!electorate_->is_in_force) return true; // the members vote by their statuses

    const SbrDecree change{address_of(0), is_in_force, {{address_of(node), status}}};
    electorate_ = std::make_shared<const SbrElectorate>(electorate_->after(change));
    for (const std::size_t learner : learners) learn_last_decree(learner);
    return true;
}

void Cluster::learn_last_decree(std::size_t learner) {
    Node& node = nodes_[learner];
    node.mandate = {.electorate = electorate_};
    node.model.set_electorate(electorate_);
    node.protocol.on_mandate(node.mandate, clock(learner));
    flush(learner);
}

void Cluster::set_status(std::size_t node, MemberStatus status, const Nodes& learners) {
    const Member changed = member_with(node, status);
    for (const std::size_t learner : learners) {
        std::vector<Member>& members = nodes_[learner].members;
        std::erase_if(members, [node](const Member& one) { return index_of(one.unique_address()) == node; });
        if (status != MemberStatus::Removed) members.push_back(changed);
        std::ranges::sort(members, {}, &Member::unique_address);
        const auto learns = [&](const Member& one) {
            return is_among(learners, index_of(one.unique_address()));
        };
        publish(learner, {event_of(changed)}, std::ranges::all_of(members, learns));
    }
}

void Cluster::start_joiner() {
    Node& joiner = nodes_.back();
    joiner.members = nodes_.front().members;
    joiner.protocol.set_wanted(true, clock(setup_.electors));
}

void Cluster::release(std::size_t node) {
    nodes_[node].protocol.release();
    flush(node);
}

void Cluster::publish(std::size_t node, const std::vector<ClusterEvent>& events, bool has_converged) {
    Node& at = nodes_[node];
    auto gossip = std::make_shared<const Gossip>(Gossip::from_parts(at.members, {}, {}, {}, {}).value());
    auto state = std::make_shared<const MembershipState>(address_of(node), "default", std::move(gossip));
    at.model = SbrModel::from_state(*state);
    at.model.count_downed();
    at.model.set_electorate(at.mandate.electorate);
    at.protocol.on_published(std::move(state), events, has_converged, &at.model, clock(node));
    flush(node);
}

void Cluster::cut_off(std::size_t node, std::optional<std::size_t> kept) {
    for (std::size_t other = 0; other < nodes_.size(); ++other)
        if (other != kept) nodes_[node].cut.push_back(other);
}

void Cluster::take_over(std::size_t claimant) {
    claimant_ = claimant;
    claimed_at_ = elapsed_;
    nodes_[claimant].protocol.add_call({.id = 1, .takes_over = true});
    flush(claimant);
}

void Cluster::flush(std::size_t node) {
    ownership::Protocol& protocol = nodes_[node].protocol;
    while (const auto progress = protocol.advance({clock(node), {}}))
        if (progress->epoch != 0) takeover_time_ = elapsed_ - claimed_at_;
    for (auto& [address, message] : protocol.take_outbox(clock(node))) {
        const std::size_t to = index_of(address);
        if (is_among(nodes_[node].cut, to) || is_among(nodes_[to].cut, node)) continue;
        if (message.is_request() && setup_.dropped != Rule::None) {
            if (setup_.dropped == Rule::HolderAnnounces) message.contact = contact_length;
            message.electorate = electorate_->id.version;
        }
        in_flight_.push_back({node, to, message.encode()});
    }
}

void Cluster::deliver(const Packet& packet) {
    auto message = ownership::Message::decode(std::as_bytes(std::span{packet.bytes})).value();
    if (packet.to == setup_.old) message.contact = {};
    nodes_[packet.to].protocol.on_message(address_of(packet.from), message, clock(packet.to));
    flush(packet.to);
}

void Cluster::run_for(Duration duration) {
    for (const Duration end = elapsed_ + duration; elapsed_ < end;) {
        elapsed_ += step;
        for (const Packet& packet : std::exchange(in_flight_, {})) deliver(packet);
        for (std::size_t node = 0; node < nodes_.size(); ++node)
            if (nodes_[node].protocol.due() <= clock(node)) flush(node);
        for (std::size_t node = 0; takeover_time_ && node < nodes_.size(); ++node)
            if (nodes_[node].protocol.valid_until() > clock(node) &&
                nodes_[claimant_].protocol.view().find(address_of(node)) == nullptr)
                has_had_two_owners_ = true;
    }
}

} // namespace muster::lease_model
