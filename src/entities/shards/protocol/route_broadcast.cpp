// SPDX-License-Identifier: Apache-2.0
#include "route_broadcast.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

/// Of hints times participants in one batch, which is about 200 kB. Smaller batches need no forwarding.
constexpr std::size_t direct_hints_max = 10'000;
/// Forwarding saves little among fewer participants, and lets a batch depend on further hosts.
constexpr std::size_t forwarding_participants_min = 32;
/// A forwarder that has died before a batch is accused within this time, also with slow heartbeats.
constexpr std::chrono::seconds forwarder_watched_for{30};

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
    repeat_for_failed_forwarders(now);
    if (to_broadcast_.empty() || standings_.advisor() != roster_.self()) return timer_.cancel();
    timer_.start(roster_.entries().size(), port_.patience(), now);
    if (timer_.expire(now)) broadcast(std::exchange(to_broadcast_, {}), now);
}

void RouteBroadcast::broadcast(const std::set<Shard>& shards, Instant now) {
    const auto participants = static_cast<std::size_t>(std::ranges::count_if(
        roster_.by_age(), [](const auto* entry) { return entry->profile.has_value(); }));
    if (participants < forwarding_participants_min || shards.size() * participants <= direct_hints_max) {
        for (Hints& message : batch_of(shards)) roster_.send_to_all(std::move(message));
        return;
    }

    const Forwarding plan = plan_forwarding(participants);
    for (Hints& message : batch_of(shards)) {
        for (const auto& [forwarder, recipients] : plan.by_forwarder)
            roster_.send(forwarder, ForwardHints{message, recipients});
        roster_.send_to_each(plan.direct, std::move(message));
    }
    for (const auto& [forwarder, recipients] : plan.by_forwarder)
        forwarded_.recipients[forwarder].insert(recipients.begin(), recipients.end());
    forwarded_.shards.insert(shards.begin(), shards.end());
    forwarded_.expires_at = now + port_.patience() * forwarder_watched_for;
}

/// With as many forwarders as each of them has recipients, the busiest node sends the fewest copies.
RouteBroadcast::Forwarding RouteBroadcast::plan_forwarding(std::size_t participants) const {
    std::size_t forwarders_max = 1;
    while (forwarders_max * forwarders_max < participants) ++forwarders_max;

    Forwarding plan;
    std::vector<NodeId> forwarders;
    std::vector<NodeId> recipients;
    for (const Roster::Entry* const entry : roster_.by_age()) {
        if (!entry->profile || entry->id == roster_.self()) continue;
        const Standing* const standing = standings_.of(entry->id);
        // A participant that is not ready may not have met the forwarder yet.
        const bool is_ready = standing != nullptr && standing->is_ready;
        if (forwarders.size() < forwarders_max && can_forward(entry->id))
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

bool RouteBroadcast::can_forward(NodeId node) const {
    return standings_.can_receive(node) && !standings_.accused().contains(node);
}

void RouteBroadcast::repeat_for_failed_forwarders(Instant now) {
    if (forwarded_.shards.empty()) return;
    if (now >= forwarded_.expires_at) forwarded_ = {};
    std::set<NodeId> missed;
    std::erase_if(forwarded_.recipients, [&](const auto& one) {
        const auto& [forwarder, recipients] = one;
        if (can_forward(forwarder)) return false;
        missed.insert(recipients.begin(), recipients.end());
        return true;
    });
    if (missed.empty()) return;

    const std::vector<NodeId> recipients(missed.begin(), missed.end());
    for (Hints& message : batch_of(forwarded_.shards)) roster_.send_to_each(recipients, std::move(message));
}

std::vector<Hints> RouteBroadcast::batch_of(const std::set<Shard>& shards) const {
    std::vector<Hint> hints;
    hints.reserve(shards.size());
    for (const Shard shard : shards) hints.push_back(running_[shard]);
    std::vector<Hints> messages = split(hints);
    for (Hints& message : messages) message.is_for_all = true;
    return messages;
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
