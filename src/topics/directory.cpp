// SPDX-License-Identifier: Apache-2.0
#include "directory.hpp"

#include <algorithm>
#include <muster/ensure.hpp>
#include <utility>

namespace muster::topics {

Directory::Directory(UniqueAddress self, Instance instance, std::size_t topics_max)
    : self_(std::move(self)), instance_(instance), topics_max_(topics_max) {}

std::shared_ptr<const Directory::Nodes> Directory::subscribers(std::string_view topic) const {
    const auto found = subscribers_.find(topic);
    return found == subscribers_.end() ? nullptr : found->second;
}

bool Directory::is_known_to(const UniqueAddress& node, const std::string& topic, std::uint64_t since) const {
    const auto found = peers_.find(node);
    if (found == peers_.end()) return false;
    const Peer& peer = found->second;
    if (peer.is_absent) return peer.answered >= since;
    return peer.instance != Instance::None && !peer.unsent_subscribed.contains(topic) &&
           std::ranges::find(peer.unacknowledged, topic, &Change::topic) == peer.unacknowledged.end();
}

std::optional<Instant> Directory::silent_since(const UniqueAddress& node) const {
    const auto found = peers_.find(node);
    return found == peers_.end() ? std::nullopt : found->second.silent_since;
}

Directory::Progress Directory::progress_towards(const UniqueAddress& node) const {
    const auto found = peers_.find(node);
    if (found == peers_.end()) return Progress::Sending;
    const Peer& peer = found->second;
    const bool is_complete = !peer.is_absent && peer.unsent_subscribed.empty() && peer.unacknowledged.empty();
    return is_complete ? Progress::Complete : Progress::Sending;
}

const Directory::Names& Directory::topics_of(const UniqueAddress& node) const {
    static const Names none;
    const auto found = peers_.find(node);
    return found == peers_.end() ? none : found->second.topics;
}

std::vector<Directory::Send> Directory::goodbyes() const {
    std::vector<Send> sends;
    for (const auto& [node, peer] : peers_)
        if (peer.instance != Instance::None && !peer.is_absent)
            sends.push_back({node, 0, {instance_, peer.instance}});
    return sends;
}

void Directory::set_subscribed(const std::string& topic, bool is_subscribed) {
    const bool has_changed = is_subscribed ? own_.insert(topic).second : own_.erase(topic) != 0;
    if (!has_changed) return;
    set_subscriber(topic, self_, is_subscribed);
    for (auto& [node, peer] : peers_) {
        if (peer.instance == Instance::None || peer.is_absent) continue;
        auto& unsent = is_subscribed ? peer.unsent_subscribed : peer.unsent_unsubscribed;
        auto& reverse = is_subscribed ? peer.unsent_unsubscribed : peer.unsent_subscribed;
        if (reverse.erase(topic) == 0) unsent.insert(topic);
    }
}

void Directory::set_self(const UniqueAddress& self) {
    if (self == self_) return;
    for (const std::string& topic : own_) {
        set_subscriber(topic, self_, false);
        set_subscriber(topic, self, true);
    }
    self_ = self;
}

void Directory::add_member(const UniqueAddress& node) {
    if (node != self_) peers_.try_emplace(node);
}

void Directory::await_member(const UniqueAddress& node) {
    const auto found = peers_.find(node);
    if (node != self_ && (found == peers_.end() || !found->second.is_absent)) awaited_.try_emplace(node);
}

void Directory::remove_member(const UniqueAddress& node) {
    awaited_.erase(node);
    const auto found = peers_.find(node);
    if (found == peers_.end()) return;
    reset(node, found->second);
    peers_.erase(found);
}

bool Directory::on_update(const UniqueAddress& from, const Update& update) {
    const auto found = peers_.find(from);
    if (found == peers_.end()) return false;
    Peer& peer = found->second;
    meet(from, peer, update.from);
    // The acknowledgement tells a sender that addressed an earlier instance to start over.
    if (update.from != peer.instance || update.to != instance_ || peer.is_absent) return true;
    for (const Change& change : update.changes) {
        if (change.is_subscribed == peer.topics.contains(change.topic)) continue;
        if (!change.is_subscribed)
            peer.topics.erase(change.topic);
        else if (peer.topics.size() < topics_max_)
            peer.topics.insert(change.topic);
        else
            return false;
        set_subscriber(change.topic, from, change.is_subscribed);
    }

    if (!update.changes.empty() && update.changes.size() < changes_per_update_max) awaited_.erase(from);
    return true;
}

void Directory::on_goodbye(const UniqueAddress& from, Instance instance) {
    const auto found = peers_.find(from);
    if (found == peers_.end() || instance < found->second.instance) return;
    reset(from, found->second);
    found->second.instance = instance;
    found->second.is_absent = true;
    awaited_.erase(from);
}

void Directory::on_acknowledged(const UniqueAddress& by, std::uint64_t id, Instance instance,
                                Progress progress) {
    Peer* const peer = take_in_flight(by, id);
    if (!peer) return;
    peer->unacknowledged.clear();
    peer->failures = 0;
    peer->silent_since.reset();
    peer->answered = id;
    meet(by, *peer, instance);
    if (progress == Progress::Complete) awaited_.erase(by);
}

void Directory::on_absent(const UniqueAddress& node, std::uint64_t id) {
    Peer* const peer = take_in_flight(node, id);
    if (!peer) return;
    reset(node, *peer);
    peer->is_absent = true;
    awaited_.erase(node);
    peer->answered = id;
}

void Directory::on_failed(const UniqueAddress& node, std::uint64_t id, Instant now) {
    Peer* const peer = take_in_flight(node, id);
    if (!peer) return;
    peer->retry_at = now + retry_back_off.after(peer->failures++);
}

/// By address, because the incarnations at one address share the transport's queue.
void Directory::on_session_ended(const Address& address, Instant now) {
    for (const auto& [node, peer] : peers_)
        if (peer.in_flight != 0 && node.address() == address) on_failed(node, peer.in_flight, now);
}

std::vector<Directory::Send> Directory::take_sends(Instant now) {
    std::vector<Send> sends;
    for (auto& [node, peer] : peers_) {
        ensure_invariants(peer);
        if (peer.is_absent && peer.answered >= recheck_id_) continue;
        if (peer.in_flight != 0 || (peer.retry_at && now < *peer.retry_at)) continue;
        peer.retry_at.reset();
        if (peer.unacknowledged.empty()) fill_update(peer);
        const auto awaited = awaited_.find(node);
        const bool probes = awaited != awaited_.end() && awaited->second.probe_at.value_or(now) <= now;
        if (peer.unacknowledged.empty() && peer.instance != Instance::None && !peer.is_absent && !probes)
            continue;
        if (probes) awaited->second.probe_at = now + probe_interval;
        peer.in_flight = ++last_id_;
        if (!peer.silent_since) peer.silent_since = now;
        sends.push_back({node, peer.in_flight, {instance_, peer.instance, peer.unacknowledged}});
    }
    return sends;
}

std::optional<Instant> Directory::next_retry() const {
    std::optional<Instant> next;
    for (const auto& [node, peer] : peers_)
        if (peer.retry_at && (!next || *peer.retry_at < *next)) next = peer.retry_at;
    for (const auto& [node, awaited] : awaited_) {
        const auto found = peers_.find(node);
        if (found == peers_.end() || found->second.in_flight != 0 || found->second.retry_at) continue;
        if (awaited.probe_at && (!next || *awaited.probe_at < *next)) next = awaited.probe_at;
    }
    return next;
}

void Directory::ensure_invariants(const Peer& peer) const {
    MUSTER_ENSURE(peer.topics.size() <= topics_max_ && peer.unacknowledged.size() <= changes_per_update_max,
                  "a peer's subscriptions and its update keep their limits");
    MUSTER_ENSURE(!peer.is_absent || (peer.topics.empty() && peer.unsent_subscribed.empty() &&
                                      peer.unsent_unsubscribed.empty() && peer.unacknowledged.empty()),
                  "nothing is kept for a peer without a directory");
    MUSTER_ENSURE(peer.in_flight == 0 || !peer.retry_at, "an update is repeated only after it has failed");
}

void Directory::meet(const UniqueAddress& node, Peer& peer, Instance instance) {
    if (instance <= peer.instance) return;
    reset(node, peer);
    peer.instance = instance;
    peer.unsent_subscribed = own_;
}

void Directory::reset(const UniqueAddress& node, Peer& peer) {
    for (const std::string& topic : peer.topics) set_subscriber(topic, node, false);
    const Instance instance = peer.instance;
    peer = Peer{};
    peer.instance = instance;
}

void Directory::set_subscriber(const std::string& topic, const UniqueAddress& node, bool is_subscribed) {
    const auto before = subscribers(topic);
    Nodes nodes = before ? *before : Nodes{};
    if (is_subscribed)
        nodes.push_back(node);
    else
        std::erase(nodes, node);
    if (nodes.empty())
        subscribers_.erase(topic);
    else
        subscribers_[topic] = std::make_shared<const Nodes>(std::move(nodes));
}

Directory::Peer* Directory::take_in_flight(const UniqueAddress& node, std::uint64_t id) {
    const auto found = peers_.find(node);
    if (found == peers_.end() || found->second.in_flight != id) return nullptr;
    found->second.in_flight = 0;
    return &found->second;
}

/// Removals go first, so the peer never holds more than topics_max.
void Directory::fill_update(Peer& peer) {
    for (const bool is_subscribed : {false, true}) {
        auto& unsent = is_subscribed ? peer.unsent_subscribed : peer.unsent_unsubscribed;
        while (!unsent.empty() && peer.unacknowledged.size() < changes_per_update_max)
            peer.unacknowledged.push_back({std::move(unsent.extract(unsent.begin()).value()), is_subscribed});
    }
}

} // namespace muster::topics
