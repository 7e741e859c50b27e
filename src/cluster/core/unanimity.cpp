// SPDX-License-Identifier: Apache-2.0
#include "unanimity.hpp"

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include <algorithm>
#include <memory>
#include <utility>

namespace muster {
namespace {

constexpr Duration unanimity_ask_interval = std::chrono::milliseconds{250};
/// Every node begins as a proposer, so each asks only this many more nodes than have confirmed to it.
constexpr std::size_t unanimity_fanout = 8;
/// A lookup older than this permits no bootstrap.
constexpr Duration second_round_lasts = std::chrono::seconds{5};
/// The next lookup to end may have begun before the last confirmation of the first round.
constexpr unsigned lookups_between_rounds = 2;

} // namespace

Unanimity::Unanimity(const CoreState& core, BootstrapQuorum& quorum, bool has_discovery)
    : core_(core), quorum_(quorum), has_discovery_(has_discovery), attempt_(quorum.attempt()),
      nonce_(core.random()() | 1U) {}

Unanimity::Node* Unanimity::find(const Address& address) noexcept {
    const auto found = std::ranges::lower_bound(nodes_, address, {}, &Node::address);
    return found != nodes_.end() && found->address == address ? &*found : nullptr;
}

void Unanimity::require(std::span<const Address> nodes) {
    if (std::ranges::equal(nodes, nodes_, {}, {}, &Node::address)) return;

    std::vector<Node> required;
    required.reserve(nodes.size());
    for (const Address& address : nodes) {
        const Node* const known = find(address);
        required.push_back(known != nullptr ? *known : Node{address});
    }
    nodes_ = std::move(required);
    return_to_first_round();
}

void Unanimity::excuse(std::span<const Address> nodes, Instant from) {
    excused_from_ = from;
    for (Node& node : nodes_)
        node.is_excused = !node.uid && node.answer == Answer::None && sorted_contains(nodes, node.address);
}

// --- answers

void Unanimity::confirm(Node& node, Uid uid) {
    node.is_excused = false;
    node.answer = Answer::None;
    if (node.uid == uid) {
        node.has_repeated = round_ == Round::Second;
        return;
    }
    node.uid = uid;
    return_to_first_round();
}

void Unanimity::note(Node& node, Answer answer) {
    const bool objects = answer == Answer::InCluster || answer == Answer::SentJoin;
    node.answer = answer;
    if (objects) node.uid.reset();
    if (std::exchange(node.is_excused, false) || objects) return_to_first_round();
}

void Unanimity::on_commit(const UniqueAddress& node) {
    Node* const found = find(node.address());
    if (found == nullptr) return;
    // A forced attempt must first know the former voters that this process names.
    if (quorum_.rule() != BootstrapRule::Forced || found->replier == node.uid()) confirm(*found, node.uid());
}

bool Unanimity::on_info(const ClusterInfo& m) {
    Node* const node = find(m.from.address());
    if (node == nullptr || m.nonce != nonce_ || !m.detail) return false;

    node->replier = m.from.uid();
    node->is_voter = m.detail->standing != JoinStanding::NonVoting;
    switch (m.detail->standing) {
    case JoinStanding::NonVoting: confirm(*node, m.from.uid()); break;
    case JoinStanding::InCluster: note(*node, Answer::InCluster); break;
    case JoinStanding::SentJoin: note(*node, Answer::SentJoin); break;
    case JoinStanding::Waiting: note(*node, Answer::Uncommitted); break;
    case JoinStanding::JoinsOnly:
        note(*node, quorum_.rule() == BootstrapRule::Forced ? Answer::Uncommitted : Answer::JoinsOnly);
        break;
    }
    return true;
}

void Unanimity::on_contact(const Address& node) {
    Node* const found = find(node);
    if (found != nullptr && (found->answer == Answer::None || found->answer == Answer::Closed))
        note(*found, Answer::Handshake);
}

void Unanimity::on_closed(const Address& node) {
    if (Node* const found = find(node); found != nullptr && found->answer == Answer::None)
        note(*found, Answer::Closed);
}

// --- rounds

bool Unanimity::has_confirmed(const Node& node) const noexcept {
    return round_ == Round::Second ? node.has_repeated : node.uid.has_value();
}

bool Unanimity::is_round_complete() const {
    return std::ranges::all_of(nodes_,
                               [this](const Node& node) { return node.is_excused || has_confirmed(node); });
}

bool Unanimity::is_reached(Instant now) const {
    return is_running() && round_ == Round::Second && now < second_round_ends_ && is_round_complete();
}

void Unanimity::return_to_first_round() noexcept {
    if (std::exchange(round_, Round::First) != Round::Second) return;
    for (Node& node : nodes_) node.has_repeated = false;
}

void Unanimity::on_lookup_ended() noexcept {
    if (awaits_lookup()) --lookups_left_;
}

void Unanimity::begin_second_round(Instant now) {
    quorum_.renew();
    attempt_ = quorum_.attempt();
    nonce_ = core_.random()() | 1U;
    round_ = Round::Second;
    second_round_ends_ = now + second_round_lasts;
    next_ask_ = now;
    for (Node& node : nodes_) node.answer = Answer::None;
}

void Unanimity::advance(const ClusterProbeQuery& query, Instant now, Effects& out) {
    if (!is_running()) return;

    if (round_ == Round::Second && now >= second_round_ends_) {
        for (Node& node : nodes_)
            if (!node.has_repeated) node.uid.reset();
        return_to_first_round();
    }
    if (round_ == Round::First && is_round_complete() &&
        (now >= excused_from_ || std::ranges::none_of(nodes_, &Node::is_excused))) {
        round_ = Round::Lookup;
        lookups_left_ = has_discovery_ ? lookups_between_rounds : 0;
    }
    if (round_ == Round::Lookup && lookups_left_ == 0) begin_second_round(now);

    if (now < next_ask_) return;
    next_ask_ = now + unanimity_ask_interval;
    ask(query, out);
}

void Unanimity::ask(const ClusterProbeQuery& query, Effects& out) {
    const auto has_uid = [](const Node& node) { return node.uid.has_value(); };
    std::size_t budget = unanimity_fanout + static_cast<std::size_t>(std::ranges::count_if(nodes_, has_uid));
    if (quorum_.rule() == BootstrapRule::Forced) budget = nodes_.size();

    const ClusterProbe probe{core_.self(), nonce_, {}, std::make_shared<const ClusterProbeQuery>(query)};
    for (std::size_t i = 0; i < nodes_.size() && budget > 0; ++i) {
        next_node_ %= nodes_.size();
        const Node& node = nodes_[next_node_++];
        if (has_confirmed(node)) continue;
        --budget;
        send(out, node.address, probe);
        quorum_.request(node.address, out);
    }
}

// --- reports

const Address* Unanimity::member() const noexcept {
    const auto found = std::ranges::find(nodes_, Answer::InCluster, &Node::answer);
    return found == nodes_.end() ? nullptr : &found->address;
}

const Address* Unanimity::withholding_lowest_voter() const {
    const auto has_committed = [](const Node& node) { return node.is_voter && node.uid.has_value(); };
    const auto lowest = std::ranges::find_if(nodes_, &Node::is_voter);
    if (lowest == nodes_.end() || lowest->answer != Answer::Uncommitted || has_committed(*lowest))
        return nullptr;
    return std::ranges::any_of(nodes_, has_committed) ? &lowest->address : nullptr;
}

const char* Unanimity::describe(Answer answer) noexcept {
    switch (answer) {
    case Answer::None: break;
    case Answer::Closed: return "connections to it are accepted, and closed during the handshake";
    case Answer::Handshake: return "a process accepts connections there, but does not reply";
    case Answer::InCluster: return "it is in a cluster";
    case Answer::SentJoin: return "it is joining a cluster";
    case Answer::JoinsOnly: return "it is in no cluster, but has no-bootstrap";
    case Answer::Uncommitted: return "it is in no cluster, but waits for a node or supports another attempt";
    }
    return "it does not reply";
}

std::vector<BootstrapHold> Unanimity::missing() const {
    std::vector<BootstrapHold> all;
    for (const Node& node : nodes_)
        if (!node.is_excused && !has_confirmed(node))
            all.push_back({node.address, describe(node.answer), {}, false, node.answer == Answer::None});
    return all;
}

bool Unanimity::is_held_by(Answer answer) const {
    return std::ranges::any_of(nodes_, [&](const Node& node) {
        return !node.is_excused && !has_confirmed(node) && node.answer == answer;
    });
}

void Unanimity::check() const {
    for (const Node& node : nodes_) {
        MUSTER_ENSURE(!node.is_excused || !node.uid, "a node that has confirmed is not excused");
        MUSTER_ENSURE(round_ == Round::First || node.is_excused || node.uid,
                      "the first round ends with all nodes");
        MUSTER_ENSURE(round_ == Round::Second || !node.has_repeated, "only the second round repeats");
    }
}

} // namespace muster
