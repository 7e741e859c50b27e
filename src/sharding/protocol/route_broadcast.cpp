// SPDX-License-Identifier: Apache-2.0
#include "route_broadcast.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

/// Of hints times participants in one batch, which is about 200 kB. Smaller batches need no forwarding.
constexpr std::size_t direct_hints_max = 10'000;
/// Forwarding saves little among fewer participants, and lets a batch depend on further hosts.
constexpr std::size_t forwarding_participants_min = 32;

} // namespace

RouteBroadcast::RouteBroadcast(const GroupSettings& settings, Roster& roster, const Standings& standings,
                               Port& port)
    : roster_(roster), standings_(standings), port_(port), running_(settings.is_host ? settings.count : 0) {}

void RouteBroadcast::on(NodeId from, const Whereabouts& whereabouts) {
    if (running_.empty() || !roster_.participant(from)) return;
    // A host greets a newcomer with routes that the others have, and then sends its standing.
    const bool is_news = standings_.of(from) != nullptr;
    for (const Route& route : whereabouts.routes) {
        // A former owner names the heir before the shard has begun there.
        if (route.host != from || route.tenure <= running_[route.shard].tenure) continue;
        running_[route.shard] = {route.shard, route.tenure, route.since, route.host};
        if (is_news) to_broadcast_.insert(route.shard);
    }
}

void RouteBroadcast::on(const Hints& hints) {
    if (running_.empty()) return;
    for (const Hint& hint : hints.hints) {
        if (hint.tenure < running_[hint.shard].tenure) continue;
        running_[hint.shard] = hint;
        if (hints.is_for_all) to_broadcast_.erase(hint.shard);
    }
}

void RouteBroadcast::on(NodeId from, const Locate& locate) {
    if (running_.empty()) return;
    std::vector<Hint> hints;
    for (const auto& [shard, known] : locate.shards) {
        const Hint& hint = running_[shard];
        if (hint.tenure > known && roster_.participant(hint.host)) hints.push_back(hint);
    }
    for (Hints& message : split(hints)) roster_.send(from, std::move(message));
}

void RouteBroadcast::on_admitted(NodeId node) {
    if (!roster_.participant(node) || standings_.advisor() != roster_.self()) return;
    std::vector<Hint> hints;
    for (const Hint& hint : running_)
        if (hint.host != roster_.self() && roster_.participant(hint.host)) hints.push_back(hint);
    for (Hints& message : split(hints)) roster_.send(node, std::move(message));
}

void RouteBroadcast::tend(Instant now) {
    if (to_broadcast_.empty() || standings_.advisor() != roster_.self()) return timer_.cancel();
    timer_.start(roster_.entries().size(), port_.patience(), now);
    if (!timer_.expire(now)) return;

    std::vector<Hint> hints;
    hints.reserve(to_broadcast_.size());
    for (const Shard shard : std::exchange(to_broadcast_, {})) hints.push_back(running_[shard]);
    broadcast(hints);
}

void RouteBroadcast::broadcast(std::span<const Hint> hints) {
    const std::size_t participants = roster_.entries().size();
    const bool is_large =
        participants >= forwarding_participants_min && hints.size() * participants > direct_hints_max;
    const std::optional<Forwarding> forwarding = is_large ? std::optional{plan_forwarding()} : std::nullopt;
    for (Hints& message : split(hints)) {
        message.is_for_all = true;
        if (!forwarding) {
            roster_.send_to_all(std::move(message));
            continue;
        }
        for (const auto& [forwarder, recipients] : forwarding->by_forwarder)
            roster_.send(forwarder, ForwardHints{message, recipients});
        roster_.send_to_each(forwarding->direct, std::move(message));
    }
}

/// With as many forwarders as each of them has recipients, the busiest node sends the fewest copies.
RouteBroadcast::Forwarding RouteBroadcast::plan_forwarding() const {
    std::size_t forwarders_max = 1;
    while (forwarders_max * forwarders_max < roster_.entries().size()) ++forwarders_max;

    Forwarding plan;
    std::vector<NodeId> forwarders;
    std::vector<NodeId> recipients;
    for (const Roster::Entry* const entry : roster_.by_age()) {
        if (!entry->profile || entry->id == roster_.self()) continue;
        const Standing* const standing = standings_.of(entry->id);
        // A participant that is not ready may not have met the forwarder yet.
        const bool is_ready = standing != nullptr && standing->is_ready;
        const bool can_forward = entry->profile->forwards_hints && standings_.can_receive(entry->id);
        if (can_forward && forwarders.size() < forwarders_max)
            forwarders.push_back(entry->id);
        else
            (is_ready ? recipients : plan.direct).push_back(entry->id);
    }

    if (forwarders.empty()) plan.direct.insert(plan.direct.end(), recipients.begin(), recipients.end());
    for (std::size_t first = 0; first < forwarders.size(); ++first) {
        std::vector<NodeId>& share = plan.by_forwarder[forwarders[first]];
        for (std::size_t i = first; i < recipients.size(); i += forwarders.size())
            share.push_back(recipients[i]);
    }
    return plan;
}

std::vector<Hints> RouteBroadcast::split(std::span<const Hint> hints) {
    std::vector<Hints> messages;
    for (const Hint& hint : hints) {
        if (messages.empty() || messages.back().hints.size() == limits::routes_per_message)
            messages.emplace_back();
        messages.back().hints.push_back(hint);
    }
    return messages;
}

} // namespace muster::sharding
