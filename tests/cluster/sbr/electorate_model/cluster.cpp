// SPDX-License-Identifier: Apache-2.0
#include "cluster.hpp"

#include "base/ensure.hpp"
#include <algorithm>

namespace muster::electorate_model {
namespace {

/// Far above what ten nodes need to fall silent.
constexpr std::size_t steps_per_tick_max = 5'000;

bool have_same_members(const Gossip& a, const Gossip& b) {
    return &a == &b || std::ranges::equal(a.members(), b.members(), &Member::same_content);
}

bool considers_itself_up(const Node& node) {
    return node.state().self_status() == MemberStatus::Up &&
           !node.electorate().has(node.state().self, ElectorStatus::Down);
}

bool has_downed(const Node& node, std::size_t other) {
    const Member* const member = node.gossip().find(address_of(other));
    return considers_itself_up(node) && (member != nullptr ? member->status() == MemberStatus::Down
                                                           : node.gossip().is_tombstoned(address_of(other)));
}

} // namespace

/// Each input takes a second, so the clocks order the ballots (protocol.md §19.1).
template <class Input>
void Cluster::feed(std::size_t index, Input input) {
    if (!has(running_, index) || violation_ == Violation::MessageLoop) return;
    Node& fed = *nodes_.at(index);
    const GossipPtr gossip = fed.state().gossip;
    const ElectorateId id = fed.electorate().id;
    wait(std::chrono::seconds{1});

    Effects out;
    fed.set_newly_accused(newly_accused_);
    fed.set_new_members(new_members_);
    fed.set_downed_by_operator(downed_by_operator_);
    input(fed, out);
    if (!fed.react(now_, out)) report(Violation::MessageLoop, "the messages of one input do not end");
    for (Effect& effect : out) {
        auto* const send = std::get_if<effect::Send>(&effect);
        if (send == nullptr) continue;
        if (const auto* const request = std::get_if<VoteRequest>(&send->message))
            in_flight_.push_back({index, node_at(request->to), *request});
        if (const auto* const reply = std::get_if<VoteReply>(&send->message))
            in_flight_.push_back({index, node_at(reply->to), *reply});
    }

    if (id == fed.electorate().id && have_same_members(*gossip, fed.gossip())) return;
    record(fed.describe());
    down_entries_.insert(nodes_at(fed.electorate().nodes_with(ElectorStatus::Down)));
    check_groups(index);
    check_electorate(index);
}

Cluster::Cluster(const Deployment& deployment, NodeSet members, NodeSet previous) : deployment_(&deployment) {
    const std::size_t bootstrap = each_of(members).front();
    for (const std::size_t index : each_of(members))
        join(index, bootstrap, has(previous, index) ? Release::Previous : Release::Current);
    run(members, 3);

    if (violation_ == Violation::None) history_.reset();
    for (const std::size_t index : each_of(members)) {
        MUSTER_ENSURE(considers_itself_up(node(index)), "a cluster without faults forms");
        record(node(index).describe());
    }
}

// --- inputs

void Cluster::join(std::size_t joiner, std::size_t contact, Release release) {
    MUSTER_ENSURE(!has(started_, joiner), "a node starts once");
    nodes_.at(joiner).emplace(joiner, release, *deployment_);
    started_ |= only(joiner);
    running_ |= only(joiner);
    feed(contact, [&](Node& fed, Effects&) { fed.admit(joiner); });
    feed(joiner, [&](Node& fed, Effects&) { fed.receive(contact, node(contact).gossip()); });
}

void Cluster::leave(std::size_t index) {
    feed(index, [](Node& fed, Effects&) { fed.leave(); });
}

void Cluster::stop(NodeSet nodes) {
    if ((running_ & nodes) != 0) record("stopped: " + names_of(running_ & nodes));
    running_ &= ~nodes;
}

void Cluster::depart(std::size_t leaver, NodeSet receivers) {
    stop(only(leaver));
    record(names_of(only(leaver)) + " says goodbye to " + names_of(receivers & running_));
    for (const std::size_t index : each_of(receivers & running_))
        feed(index, [&](Node& fed, Effects&) { fed.note_goodbye(leaver); });
}

void Cluster::make_joiners_weakly_up(std::size_t index) {
    feed(index, [](Node& fed, Effects&) { fed.make_joiners_weakly_up(); });
}

void Cluster::prove_restarts(std::size_t index, NodeSet nodes) {
    record(names_of(only(index)) + " learns of restarts: " + names_of(nodes));
    feed(index, [&](Node& fed, Effects&) { fed.note_restarts(nodes); });
}

void Cluster::down(std::size_t index, NodeSet nodes) {
    record(names_of(only(index)) + " downs without a vote: " + names_of(nodes));
    feed(index, [&](Node& fed, Effects&) { fed.down(nodes); });
}

void Cluster::down_by_operator(std::size_t index, NodeSet nodes) {
    record("an operator answers for " + names_of(nodes));
    downed_by_operator_ |= nodes;
    down(index, nodes);
}

void Cluster::wait(Duration time) noexcept {
    now_.monotonic += time;
    now_.wall.ms += time / std::chrono::milliseconds{1};
}

void Cluster::accuse(std::size_t index, NodeSet nodes) {
    feed(index, [&](Node& fed, Effects&) { fed.accuse(nodes); });
}

void Cluster::tick(std::size_t index, NodeSet verdict) {
    feed(index, [&](Node& fed, Effects& out) { fed.tick(verdict & fed.group(), now_, out); });
}

void Cluster::send_gossip(std::size_t from, std::size_t to) {
    in_flight_.push_back({from, to, node(from).state().gossip});
}

void Cluster::deliver(std::size_t position) {
    const Message message = std::move(in_flight_.at(position));
    lose(position);
    feed(message.to, [&](Node& fed, Effects& out) {
        if (const auto* const gossip = std::get_if<GossipPtr>(&message.content))
            fed.receive(message.from, **gossip);
        else if (const auto* const request = std::get_if<VoteRequest>(&message.content))
            fed.receive(*request, out);
        else
            fed.receive(std::get<VoteReply>(message.content), now_, out);
    });
}

void Cluster::lose(std::size_t position) {
    in_flight_.erase(in_flight_.begin() + static_cast<std::ptrdiff_t>(position));
}

// --- a side without faults

bool Cluster::deliver_oldest(NodeSet side) {
    const auto oldest = std::ranges::find_if(
        in_flight_, [&](const Message& message) { return has(side, message.from) && has(side, message.to); });
    if (oldest == in_flight_.end()) return false;
    deliver(static_cast<std::size_t>(oldest - in_flight_.begin()));
    return true;
}

bool Cluster::spread_gossip(NodeSet side) {
    for (const std::size_t to : each_of(side & running_)) {
        const Hash128 version = node(to).gossip().version_id();
        const Hash128 seen = node(to).gossip().seen_digest();
        const auto is_as_before = [&](const Gossip& gossip) {
            return gossip.seen_digest() == seen && gossip.version_id() == version;
        };
        for (const std::size_t from : each_of(side & running_ & ~only(to))) {
            if (is_as_before(node(from).gossip())) continue;
            feed(to, [&](Node& fed, Effects&) { fed.receive(from, node(from).gossip()); });
            if (!is_as_before(node(to).gossip())) return true;
        }
    }
    return false;
}

void Cluster::spread_only_gossip(NodeSet side) {
    while (spread_gossip(side)) continue;
    lose_all();
}

bool Cluster::step(NodeSet side) { return deliver_oldest(side) || spread_gossip(side); }

void Cluster::deliver_all(NodeSet side) {
    for (std::size_t steps = 0; deliver_oldest(side); ++steps)
        if (steps == steps_per_tick_max) return report(Violation::MessageLoop, "the messages do not end");
}

void Cluster::finish_steps(NodeSet side) {
    for (std::size_t steps = 0; violation_ != Violation::MessageLoop && step(side); ++steps)
        if (steps == steps_per_tick_max) return report(Violation::MessageLoop, "the messages do not end");
}

void Cluster::run(NodeSet side, std::size_t ticks) {
    side &= running_;
    for (std::size_t i = 0; i < ticks; ++i) {
        for (const std::size_t index : each_of(side)) accuse(index, ~side);
        finish_steps(side);
        for (const std::size_t index : each_of(side)) {
            tick(index);
            finish_steps(side);
        }
    }
}

void Cluster::resolve(NodeSet side) {
    side &= running_;
    run(side, 1);
    wait(deployment_->settings.stable_after);
    for (const std::size_t index : each_of(side)) {
        // The first vote may only complete an earlier one.
        for (int votes = 0; votes < 2; ++votes) {
            tick(index, ~side);
            finish_steps(side);
        }
    }
}

// --- safety

void Cluster::record(std::string text) {
    if (violation_ == Violation::None)
        history_ = std::make_shared<const Record>(Record{history_, std::move(text)});
}

void Cluster::report(Violation violation, std::string text) {
    record(std::move(text));
    if (violation_ == Violation::None) violation_ = violation;
}

std::string Cluster::history() const {
    std::string text;
    constexpr std::size_t length_max = 20'000;
    for (const Record* entry = history_.get(); entry != nullptr && text.size() < length_max;
         entry = entry->previous.get())
        text.insert(0, "\n  " + entry->text);
    return text;
}

void Cluster::check_groups(std::size_t index) {
    const Node& changed = node(index);
    for (const Member& member : changed.gossip().members())
        if (remove_unreachable.contains(member.status())) ending_ |= only(node_at(member.unique_address()));
    for (const Tombstone& tombstone : changed.gossip().tombstones()) ending_ |= only(node_at(tombstone.node));

    for (const std::size_t other : each_of(running_ & ~changed.group())) {
        if (has_downed(changed, other) && has_downed(node(other), index) &&
            !are_decreed_down(only(index) | only(other)))
            report(Violation::MutualDowns, "mutual Downs: " + names_of(only(index) | only(other)));
        if (is_in_surviving_group(index) && is_in_surviving_group(other))
            report(Violation::TwoGroups,
                   "two groups: " + names_of(changed.group()) + ", " + names_of(node(other).group()));
    }
}

/// Gossip may spread the Downs of two decrees in either order. None of these nodes can win a vote.
bool Cluster::are_decreed_down(NodeSet nodes) const {
    return std::ranges::any_of(down_entries_, [&](NodeSet down) { return (nodes & ~down) == 0; });
}

/// Such a group has no reason to vote or to stop.
bool Cluster::is_in_surviving_group(std::size_t index) const {
    const NodeSet group = node(index).group();
    return has(group, index) && std::ranges::all_of(each_of(group), [&](std::size_t member) {
               return has(running_, member) && considers_itself_up(node(member)) &&
                      node(member).group() == group;
           });
}

void Cluster::check_electorate(std::size_t index) {
    if (!has(staying(), index)) return;
    const SbrElectorate& electorate = node(index).electorate();
    holders_[electorate.id] |= only(index);
    electors_ |= nodes_at(electorate.nodes_with(ElectorStatus::Voting));

    // Unanimity cannot ask a joiner that only members which have ended knew.
    const NodeSet peers = staying() & (node(index).group() | (has(electors_, index) ? electors_ : 0));
    for (const auto& [id, holders] : holders_)
        if (id.version == electorate.id.version && id != electorate.id && (holders & peers) != 0)
            report(Violation::TwoDecrees, "two decrees: the other is known to " + names_of(holders));

    for (const ElectorateEntry& entry : electorate.entries) {
        std::optional<ElectorateId>& downed = downed_in_.at(node_at(entry.node));
        if (entry.status == ElectorStatus::Down && !downed) downed = electorate.id;
        // A decree is lost if all that know it have ended.
        if (entry.status == ElectorStatus::Voting && downed && downed->version < electorate.id.version &&
            (holders_[*downed] & peers) != 0)
            report(Violation::DownedElector, "a downed member votes: " + names_of(only(node_at(entry.node))));
    }
}

} // namespace muster::electorate_model
