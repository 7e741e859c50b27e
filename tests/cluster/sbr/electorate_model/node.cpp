// SPDX-License-Identifier: Apache-2.0
#include "node.hpp"

#include "cluster/core/mandate.hpp"
#include "cluster/state/changes.hpp"

namespace muster::electorate_model {

Node::Node(std::size_t index, Release release, const Deployment& deployment)
    : deployment_(&deployment), release_(release),
      state_(address_of(index), "default", std::make_shared<const Gossip>()), model_(state_.self, "default"),
      consultation_(state_.self) {
    model_.count_downed();
    if (release == Release::Previous) return;
    consultation_.keep_electorate(state_.self);
    consultation_.reconfiguration()->sync().set_heard(true);
}

std::string Node::describe() const {
    std::string text = names_of(only(node_at(state_.self))) + ":";
    for (const Member& member : gossip().members())
        text += " " + names_of(only(node_at(member.unique_address()))) + "=" +
                std::string(to_string(member.status()));
    if (release_ == Release::Previous) return text + "; previous release";

    text += "; version " + std::to_string(electorate().id.version);
    if (!electorate().is_in_force) return text + " suspended";
    const auto listed = [&](ElectorStatus status) {
        return names_of(nodes_at(electorate().nodes_with(status)));
    };
    return text + " voting=" + listed(ElectorStatus::Voting) + " leaving=" + listed(ElectorStatus::Leaving) +
           " down=" + listed(ElectorStatus::Down);
}

void Node::admit(std::size_t joiner) {
    const Member member{address_of(joiner), MemberStatus::Joining, roles_of(joiner)};
    change(gossip().update({&member, 1}));
}

void Node::leave() {
    const std::vector<Member> leaving = to_leaving(gossip(), state_.self.address());
    if (!leaving.empty()) change(gossip().update(leaving));
}

void Node::note_goodbye(std::size_t leaver) {
    goodbyes_ |= only(leaver);
    model_.set_departed(departed());
    if (Reconfiguration* const changes = consultation_.reconfiguration()) changes->invalidate();
}

void Node::make_joiners_weakly_up() {
    if (!state_.is_leader(state_.self)) return;
    const std::vector<Member> changed = state_.joining_to_weakly_up({});
    if (!changed.empty()) change(gossip().update(changed));
}

void Node::down(NodeSet nodes) {
    nodes &= nodes_at(not_yet_down(gossip().members()));
    if (nodes != 0) change(gossip().mark_down(addresses_of(nodes)));
}

void Node::note_restarts(NodeSet nodes) {
    const std::vector<UniqueAddress> ended = addresses_of(nodes & nodes_at(not_yet_down(gossip().members())));
    Reachability records = gossip().reachability();
    for (const UniqueAddress& node : ended) records = records.terminated(state_.self, node);
    if (!ended.empty()) change(gossip().with_reachability(std::move(records)).mark_down(ended));
}

void Node::accuse(NodeSet nodes) {
    Reachability records = gossip().reachability();
    for (const Member& member : gossip().members()) {
        const UniqueAddress& subject = member.unique_address();
        const bool is_accused = has(nodes, node_at(subject));
        if (subject == state_.self || is_accused != records.is_reachable(state_.self, subject)) continue;
        records =
            is_accused ? records.unreachable(state_.self, subject) : records.reachable(state_.self, subject);
    }
    if (records != gossip().reachability()) change(gossip().with_reachability(std::move(records)));
}

/// protocol.md §6.3. The first gossip is the Welcome.
void Node::receive(std::size_t from, const Gossip& theirs) {
    const bool is_sender_known = gossip().members().empty() || gossip().has_member(address_of(from));
    if (!is_sender_known || !theirs.has_member(state_.self)) return;

    if (theirs.version_id() == gossip().version_id()) {
        if (theirs.seen_digest() != gossip().seen_digest()) install(gossip().merge_seen(theirs));
        return;
    }
    const Gossip merged = gossip().merge(theirs);
    if (merged.version_id() == gossip().version_id()) return;
    install((merged.version_id() == theirs.version_id() ? theirs : merged).seen(state_.self));
}

void Node::receive(const VoteRequest& request, Effects& out) {
    if (is_down()) return;
    if (consultation_.reconfiguration() != nullptr && request.phase == VotePhase::Poll &&
        CastingVote::owns(request.ballot))
        out.emplace_back(effect::Send{request.from, consultation_.casting_vote().reply_to(
                                                        request, consultation_.mandate().electorate->id)});
    else if (consultation_.on_request(request, model_, out))
        down(only(node_at(state_.self)));
}

void Node::receive(const VoteReply& reply, const Now& now, Effects& out) {
    if (!is_down())
        carry_out(consultation_.on_reply(reply, *deployment_->strategy, model_, now.monotonic, out));
}

void Node::tick(NodeSet verdict, const Now& now, Effects& out) {
    if (is_down()) return;
    if (Reconfiguration* const changes = consultation_.reconfiguration()) changes->on_tick();
    advance_casting_vote(now.monotonic, out);
    if (verdict == 0)
        consultation_.withdraw();
    else
        consultation_.propose({.nodes = addresses_of(verdict)}, now.monotonic);
    carry_out(consultation_.tick(*deployment_->strategy, model_, Duration::max(), now, out));
}

bool Node::react(const Now& now, Effects& out) {
    constexpr int steps_max = 50;
    for (int steps = 0; steps < steps_max; ++steps) {
        if (release_ == Release::Current) reconfigure(now, out);
        const bool has_led = lead();
        if (!has_led && (release_ == Release::Previous || !consultation_.reconfiguration()->is_due()))
            return true;
    }
    return false;
}

std::vector<UniqueAddress> Node::departed() const {
    std::vector<UniqueAddress> nodes = addresses_of(goodbyes_);
    std::erase_if(nodes, [this](const UniqueAddress& node) {
        const Member* const member = gossip().find(node);
        return member == nullptr ||
               (member->status() != MemberStatus::Leaving && member->status() != MemberStatus::Exiting);
    });
    return nodes;
}

void Node::change(const Gossip& changed) { install(changed_by(state_.self, changed)); }

void Node::install(Gossip next) {
    std::vector<ClusterEvent> events;
    for (const Member& member : gossip().members()) {
        if (const Member* const later = next.find(member.unique_address())) {
            if (member.up_number() != later->up_number()) replaced_ |= newly_accused_;
            continue;
        }
        model_.remove(member);
        events.emplace_back(MemberRemoved{member, member.status()});
    }
    state_.gossip = std::make_shared<const Gossip>(std::move(next));
    update_model();
    replaced_ &= unreachable();

    events.emplace_back(LeaderChanged{{}, state_.leader()});
    if (Reconfiguration* const changes = consultation_.reconfiguration()) changes->on_events(events);
}

void Node::update_model() {
    for (const Member& member : gossip().members()) {
        const UniqueAddress& node = member.unique_address();
        const bool is_lost =
            member.status() == MemberStatus::Down || !gossip().reachability().is_reachable(node);
        if (is_lost && node != state_.self)
            model_.add_unreachable(member);
        else
            model_.add_reachable(member);
    }
    model_.set_reachability(gossip().reachability());
    model_.set_seen_by(gossip().seen_nodes());
    model_.set_departed(departed());
    if (!model_.removed_members().empty() && state_.convergence(departed())) model_.settle_removals();
}

void Node::carry_out(const std::optional<SbrResolution>& resolution) {
    if (resolution) down(nodes_at(resolution->nodes));
}

void Node::advance_casting_vote(Instant now, Effects& out) {
    const bool is_calm = model_.all_unreachable_down_or_exiting() && consultation_.is_calm();
    consultation_.casting_vote().advance(
        {*deployment_->strategy, model_, deployment_->settings.stable_after, is_calm, now}, out);
}

void Node::reconfigure(const Now& now, Effects& out) {
    const Reconfiguration& changes = *consultation_.reconfiguration();
    if (changes.is_due()) {
        if (model_.electorate() != changes.sync().electorate())
            model_.set_electorate(changes.sync().electorate());
        advance_casting_vote(now.monotonic, out);
        // Any unrest counts as lasting, so leavers never wait.
        const auto unrest_since = model_.unreachable().empty() ? std::nullopt : std::optional{Instant{}};
        std::vector<Suspicion> old_accusations = suspicions_of(model_.reachability());
        std::erase_if(old_accusations,
                      [this](const Suspicion& one) { return has(newly_accused_, node_at(one.subject)); });
        const std::vector<UniqueAddress> replaced = addresses_of(
            replaced_ & nodes_at(changes.sync().electorate()->nodes_with(ElectorStatus::Voting)));
        const std::vector<UniqueAddress> new_members = addresses_of(new_members_);
        const std::vector<UniqueAddress> downed_by_operator = addresses_of(downed_by_operator_);
        CastingVote& casting_vote = consultation_.casting_vote();
        const Reconfiguration::Situation at{.settings = deployment_->settings,
                                            .strategy = *deployment_->strategy,
                                            .model = model_,
                                            .state = state_,
                                            .unrest_since = unrest_since,
                                            .now = now.monotonic,
                                            .old_accusations = old_accusations,
                                            .replaced = replaced,
                                            .new_members = new_members,
                                            .awaited = casting_vote.awaited(*deployment_->strategy, model_),
                                            .has_chair_ended_in_time = casting_vote.has_chair_ended_in_time(),
                                            .downed_by_operator = downed_by_operator};
        carry_out(consultation_.reconfigure(at, now.wall, out));
        if (changes.plan().has_lost_its_quorum && !is_down())
            down(nodes_at(consultation_.stop(model_.downable(), state_.self, out)));
    }
    mandate_ = consultation_.mandate();
}

/// protocol.md §9.3 and §9.5. Returns whether the gossip has changed.
bool Node::lead() {
    if (!state_.is_leader(state_.self)) return false;
    const bool has_mandate = release_ == Release::Current;
    const std::vector<UniqueAddress> excused = departed();
    if (!(has_mandate ? may_act_under(mandate_, state_, excused) : state_.convergence(excused))) return false;

    LeaderActions actions = state_.leader_actions({});
    if (has_mandate) restrict_to(mandate_, state_, excused, actions);
    if (actions.empty()) return false;
    change(apply_actions(actions, {}, {}, gossip()));
    return true;
}

} // namespace muster::electorate_model
