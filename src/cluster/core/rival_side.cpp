// SPDX-License-Identifier: Apache-2.0
#include "rival_side.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

constexpr Duration rival_round_interval = std::chrono::seconds{1};
/// A refused node dials again after at most backoff-max, which is 5 s by default.
constexpr Duration sighting_counts_for = std::chrono::seconds{12};
/// The smaller side stays this long after the meeting, so that the larger one can verify it and raise the
/// alarm.
constexpr Duration rival_yields_after = std::chrono::seconds{1};
/// A side that has counted a member of this one may still yield and refuse dials for this long after the loss
/// of that member. It decides within 1 s, polls its members for up to 5 s, and takes about 1 s to stop.
constexpr Duration rival_stops_within = std::chrono::seconds{8};
/// Removals this close together count as one loss.
constexpr Duration one_loss_within = std::chrono::minutes{1};
constexpr std::ptrdiff_t rival_watchers = 3;
/// Dials per round, while searching and while counting.
constexpr std::size_t search_contacts_max = 4;
constexpr std::size_t census_contacts_max = 64;

} // namespace

// --- whom to look for

void RivalSide::on_published(std::span<const ClusterEvent> events, Instant now) {
    std::erase_if(lost_at_, [now](const auto& item) {
        return now - item.second >= rival_stops_within + sighting_counts_for;
    });
    std::size_t promoted = 0;
    bool has_lost = false;
    for (const ClusterEvent& event : events) {
        const auto* const removed = std::get_if<MemberRemoved>(&event);
        if (const Member* const member = member_of(event); member != nullptr && !member->is_voting()) {
            if (removed == nullptr) continue;
            if (non_voting_.size() == nodes_max) non_voting_.pop_front();
            non_voting_.push_back(member->unique_address());
            continue;
        }
        promoted += std::holds_alternative<MemberUp>(event) ? 1 : 0;
        if (removed != nullptr || std::holds_alternative<MemberDowned>(event))
            note_loss(member_of(event)->unique_address().address(), now);
        if (removed == nullptr || removed->previous == MemberStatus::Exiting) continue;
        if (!std::exchange(has_lost, true)) expire(now);
        if (formers_.size() < nodes_max)
            formers_.try_emplace(removed->member.unique_address(), Former{.removed_at = now});
    }
    if (has_lost) seek_if_outnumbered(promoted, now);
}

/// Of two sides, at least one has lost half of the members that both knew. After other removals nobody dials.
void RivalSide::seek_if_outnumbered(std::size_t promoted, Instant now) {
    const auto is_recent = [now](const auto& item) {
        return now - item.second.removed_at <= one_loss_within;
    };
    const auto kept = std::ranges::count_if(core_.gossip().members(), [](const Member& member) {
        return member.is_voting() && member.status() != MemberStatus::Down &&
               member.up_number() != Member::never_up;
    });
    if (std::ranges::count_if(formers_, is_recent) + static_cast<std::ptrdiff_t>(promoted) < kept) return;
    for (auto& item : formers_) item.second.is_sought = item.second.is_sought || is_recent(item);
}

void RivalSide::on_answered(const UniqueAddress& node) {
    const auto is_predecessor = [&](const auto& item) {
        return item.first.address() == node.address() && item.first != node;
    };
    std::erase_if(formers_, is_predecessor);
    std::erase_if(sightings_, is_predecessor);
}

void RivalSide::expire(Instant now) {
    const Gossip& gossip = core_.gossip();
    std::erase_if(formers_, [&](const auto& item) {
        return !gossip.is_tombstoned(item.first) || !gossip.find_all(item.first.address()).empty();
    });
    std::erase_if(sightings_, [&](const auto& item) {
        return now - item.second.at >= sighting_counts_for || gossip.has_member(item.first);
    });
    if (contact_for_newcomers()) return;
    sightings_.clear();
    met_at_.reset();
}

bool RivalSide::was_non_voting(const UniqueAddress& node) const {
    return std::ranges::find(non_voting_, node) != non_voting_.end();
}

bool RivalSide::is_watcher() const {
    const Gossip& gossip = core_.gossip();
    const Member* const own = gossip.find(core_.self());
    if (own == nullptr) return false;
    const auto is_before = [&](const Member& other) {
        return other.is_voting() && !remove_unreachable.contains(other.status()) &&
               core_.membership()->is_own_dc(other) && Member::age_ordering(other, *own) < 0 &&
               gossip.reachability().is_reachable(other.unique_address());
    };
    return std::ranges::count_if(gossip.members(), is_before) < rival_watchers;
}

bool RivalSide::has_work() const {
    return is_met() ||
           (std::ranges::any_of(formers_, [](const auto& item) { return item.second.is_sought; }) &&
            is_watcher());
}

bool RivalSide::begin_round(Instant now) noexcept {
    if (now < next_round_) return false;
    next_round_ = now + rival_round_interval;
    return true;
}

std::vector<Address> RivalSide::next_contacts(Instant now) {
    std::vector<std::pair<Instant, UniqueAddress>> due;
    for (const auto& [node, former] : formers_)
        if (former.is_sought || is_met()) due.emplace_back(former.contacted_at, node);
    std::ranges::sort(due); // the longest wait first
    std::vector<Address> addresses;
    for (const auto& [since, node] : due) {
        if (addresses.size() == (is_met() ? census_contacts_max : search_contacts_max)) break;
        formers_.at(node).contacted_at = now;
        addresses.push_back(node.address());
    }
    return addresses;
}

// --- counting

void RivalSide::note(const UniqueAddress& node, Sighting sighting) {
    on_answered(node);
    if (sightings_.size() < nodes_max || sightings_.contains(node))
        sightings_.insert_or_assign(node, sighting);
}

void RivalSide::note_loss(const Address& member, Instant now) {
    if (lost_at_.size() < nodes_max || lost_at_.contains(member)) lost_at_.insert_or_assign(member, now);
}

void RivalSide::on_refusal(const UniqueAddress& node, Instant now) {
    note(node, {.at = now, .is_refusal = true});
    if (met_at_) return;
    met_at_ = now;
    next_round_ = now;
}

void RivalSide::on_report(const UniqueAddress& node, const SideReport& report, Instant now) {
    // A node that has just joined this side through another member is unknown here, but knows this node.
    if (!is_met() || report.receiver == SideReport::Receiver::Member || core_.gossip().has_member(node))
        return;
    const auto known = sightings_.find(node);
    if (known == sightings_.end() || !known->second.is_refusal) note(node, {.at = now});
}

std::optional<UniqueAddress> RivalSide::contact_for_newcomers() const {
    for (const auto& [node, sighting] : sightings_)
        if (sighting.is_refusal) return node;
    return std::nullopt;
}

/// The other side may be yielding to this one as it was. So a lost member stays in the count until every
/// sighting shows that the other side has outlasted that, or until its address is seen on the other side.
std::set<Address> RivalSide::own_addresses() const {
    Instant oldest = Instant::max();
    for (const auto& [node, sighting] : sightings_) oldest = std::min(oldest, sighting.at);
    std::set<Address> own;
    for (const auto& [address, lost_at] : lost_at_)
        if (oldest < lost_at + rival_stops_within) own.insert(address);
    for (const auto& [node, sighting] : sightings_) own.erase(node.address());

    for (const Member& member : core_.gossip().members())
        if (member.status() != MemberStatus::Down && member.is_voting())
            own.insert(member.unique_address().address());
    return own;
}

std::optional<UniqueAddress> RivalSide::winner(Instant now) const {
    if (!met_at_ || now - *met_at_ < rival_yields_after) return std::nullopt;
    const auto counts = [this](const auto& item) { return item.second.at >= counts_from_; };
    const auto seen = static_cast<std::size_t>(std::ranges::count_if(sightings_, counts));
    if (seen == 0) return std::nullopt;
    const UniqueAddress& theirs = std::ranges::find_if(sightings_, counts)->first;
    const std::set<Address> own = own_addresses();
    // The uid decides if both sides have a member at the lowest address.
    const auto is_lower = [&](const Member& member) {
        return member.status() != MemberStatus::Down && member.is_voting() &&
               member.unique_address() < theirs;
    };
    const bool has_lowest = std::ranges::any_of(core_.gossip().members(), is_lower) ||
                            (!own.empty() && *own.begin() < theirs.address());
    if (seen > own.size() || (seen == own.size() && !has_lowest)) return theirs;
    return std::nullopt;
}

} // namespace muster
