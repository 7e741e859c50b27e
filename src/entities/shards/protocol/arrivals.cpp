// SPDX-License-Identifier: Apache-2.0
#include "arrivals.hpp"

#include <new>

namespace muster::sharding {
namespace {

/// A state that grew part by part would be copied whole on the loop, which would stall the move.
bool reserve_state(Offer& offer) {
    try {
        offer.bytes.reserve(offer.state_bytes);
        return true;
    } catch (const std::bad_alloc&) {
        return false;
    }
}

} // namespace

Arrivals::Arrivals(const GroupSettings& settings, Roster& roster, Holdings& holdings, Tenures& tenures,
                   Port& port)
    : settings_(settings), roster_(roster), holdings_(holdings), tenures_(tenures), port_(port) {}

void Arrivals::on(NodeId from, Offer offer, FencingToken routed) {
    const Shard shard = offer.shard;
    const auto held = offers_.find(shard);
    // A refusal of a repeated offer would make its source abort the first one.
    if (held != offers_.end() && held->second.offer.tenure == offer.tenure) return port_.count(Tally::Stale);
    const Tenures::Tenure* const known = tenures_.find(shard);
    const bool is_stale = offer.tenure <= std::max(highest_[shard], routed) ||
                          (known && offer.tenure <= known->name) || holdings_.find(shard) != nullptr;
    if (is_stale) port_.count(Tally::Stale);
    const bool fits = offer.bytes.size() <= offer.state_bytes && offer.state_bytes <= limits::offer_bytes_max;
    // A survey may miss a host that is not ready.
    if (is_stale || !fits || !settings_.is_host || !roster_.is_ready() || holdings_.is_leaving() ||
        !reserve_state(offer))
        return roster_.send(from, OfferReply{shard, offer.tenure, false});
    highest_[shard] = offer.tenure;
    accept_if_complete(offers_.insert_or_assign(shard, Held{from, std::move(offer)}).first->second);
}

Arrivals::Held* Arrivals::find(NodeId source, Shard shard, FencingToken tenure) {
    const auto at = offers_.find(shard);
    if (at != offers_.end() && at->second.source == source && at->second.offer.tenure == tenure)
        return &at->second;
    port_.count(Tally::Stale);
    return nullptr;
}

void Arrivals::on(NodeId from, const OfferPart& part) {
    Held* const held = find(from, part.shard, part.tenure);
    if (!held) return;
    if (held->is_complete() || part.bytes.size() > held->offer.state_bytes - held->offer.bytes.size())
        return port_.count(Tally::Stale);
    held->offer.bytes += part.bytes;
    accept_if_complete(*held);
}

void Arrivals::accept_if_complete(const Held& held) {
    if (!held.is_complete()) return;
    port_.count(Tally::OfferAccepted);
    roster_.send(held.source, OfferReply{held.offer.shard, held.offer.tenure, true});
}

void Arrivals::on(NodeId from, const Commit& commit) {
    if (!offers_.contains(commit.shard) && proven_.erase(commit.shard) != 0) return;
    const Held* const held = find(from, commit.shard, commit.tenure);
    if (held && held->is_complete())
        take(commit.shard);
    else if (held)
        port_.count(Tally::Stale);
}

void Arrivals::on(NodeId from, const Abort& abort) {
    if (find(from, abort.shard, abort.tenure)) offers_.erase(abort.shard);
}

void Arrivals::on_message(Shard shard, Stamp stamp) {
    const auto at = offers_.find(shard);
    if (at == offers_.end() || !at->second.is_complete() || stamp_of(at->second.offer.tenure) != stamp)
        return;
    proven_.insert(shard);
    take(shard);
}

void Arrivals::on_dismissed(NodeId source) {
    std::erase_if(offers_, [source](const auto& one) { return one.second.source == source; });
}

void Arrivals::take(Shard shard) {
    Offer offer = std::move(offers_.extract(shard).mapped().offer);
    if (holdings_.find(shard)) return port_.count(Tally::Stale); // created anew meanwhile
    port_.count(Tally::OfferCommitted);
    holdings_.add(shard, std::move(offer.bytes), offer.origin, offer.is_unlent);
    tenures_.start(shard, offer.tenure, offer.since, std::move(offer.marks));
    arrived_.push_back(shard);
}

} // namespace muster::sharding
