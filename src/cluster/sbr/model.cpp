// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/sbr/model.hpp>

#include "base/sorted_cursor.hpp"
#include "base/sorted_vector.hpp"
#include "cluster/protocol/electorate.hpp"
#include <algorithm>
#include <functional>
#include <iterator>
#include <muster/cluster/sbr/strategy.hpp>

namespace muster {

namespace {

bool by_node(const Member& member, const UniqueAddress& node) noexcept {
    return member.unique_address() < node;
}

bool is_down_or_exiting(MemberStatus status) noexcept {
    return status == MemberStatus::Down || status == MemberStatus::Exiting;
}
bool is_joining(MemberStatus status) noexcept {
    return status == MemberStatus::Joining || status == MemberStatus::WeaklyUp;
}

bool counts(MemberStatus status, SbrCounting counting) noexcept {
    if (is_down_or_exiting(status)) return false;
    if (is_joining(status)) return counting.possibly_up;
    return !(counting.not_possibly_exiting && status == MemberStatus::Leaving);
}

/// An elector as a strategy reads it. It shares the memory of `known`, the member in the gossip, if there is
/// one.
Member elector_of(const ElectorateEntry& entry, const Member* known, std::string_view data_center) {
    const auto up_number = static_cast<std::int32_t>(entry.up_number);
    if (known != nullptr && known->status() == MemberStatus::Up && known->up_number() == up_number)
        return *known;
    if (known != nullptr) return known->with_same_identity(entry.node, MemberStatus::Up, up_number);
    std::vector<std::string> roles = entry.roles;
    std::erase_if(roles, [](const std::string& role) { return role.starts_with(DC_ROLE_PREFIX); });
    roles.push_back(dc_role(data_center));
    return {entry.node, MemberStatus::Up, std::move(roles), up_number};
}

auto member_cursor(std::span<const Member> members) noexcept {
    return SortedCursor{members, [](const Member& member) -> const auto& { return member.unique_address(); }};
}

/// SbrModel::is_unreachable() for all electors in their order, in one pass.
auto lost_elector_test(const SbrModel& model, bool counts_downed) {
    return [&model, counts_downed, members = member_cursor(model.all_members()),
            unreachable = SortedCursor<UniqueAddress>{model.unreachable()}](const Member& elector) mutable {
        const UniqueAddress& node = elector.unique_address();
        const Member* const member = members.find(node);
        return member == nullptr || unreachable.find(node) != nullptr || model.is_departed(node) ||
               (counts_downed && member->status() == MemberStatus::Down);
    };
}

} // namespace

std::vector<UniqueAddress> IndirectlyConnected::all() const {
    std::vector<UniqueAddress> both;
    std::set_union(by_cycle.begin(), by_cycle.end(), by_seen.begin(), by_seen.end(),
                   std::back_inserter(both));
    return both;
}

SbrModel::SbrModel(UniqueAddress self, std::string self_data_center)
    : self_(std::move(self)), self_data_center_(std::move(self_data_center)) {}

bool SbrModel::is_ignored(const Member& member) const noexcept {
    return !member.is_voting() || member.data_center() != self_data_center_;
}

bool SbrModel::add(const Member& member) {
    if (is_ignored(member)) return false;
    const auto place = std::lower_bound(members_.begin(), members_.end(), member.unique_address(), by_node);
    if (place != members_.end() && *place == member)
        *place = member;
    else
        members_.insert(place, member);
    return true;
}

void SbrModel::add_new(std::span<const Member> members) {
    std::vector<Member> fresh;
    for (const Member& member : members)
        if (!is_ignored(member) && find(member.unique_address()) == nullptr) fresh.push_back(member);
    fresh = sorted_unique(std::move(fresh));
    const auto known = static_cast<std::ptrdiff_t>(members_.size());
    members_.reserve(members_.size() + fresh.size()); // most join at once, and then the list rarely grows
    members_.insert(members_.end(), std::make_move_iterator(fresh.begin()),
                    std::make_move_iterator(fresh.end()));
    std::inplace_merge(members_.begin(), members_.begin() + known, members_.end());
}

bool SbrModel::add_unreachable(const Member& member) {
    if (!add(member)) return false;
    sorted_insert(unreachable_, member.unique_address());
    return true;
}

bool SbrModel::add_reachable(const Member& member) {
    if (!add(member)) return false;
    sorted_erase(unreachable_, member.unique_address());
    return true;
}

std::size_t SbrModel::remove(std::span<const Member> members) {
    std::vector<UniqueAddress> gone;
    for (const Member& member : members)
        if (!is_ignored(member)) gone.push_back(member.unique_address());
    gone = sorted_unique(std::move(gone));
    const auto is_gone = [&](const UniqueAddress& node) { return sorted_contains(gone, node); };
    if (downed_count_ && !electorate_) keep_counting(gone);
    std::erase_if(members_, [&](const Member& member) { return is_gone(member.unique_address()); });
    std::erase_if(unreachable_, is_gone);
    return gone.size();
}

/// A member that left in order was Exiting. For any other this node may have missed the Down.
void SbrModel::keep_counting(std::span<const UniqueAddress> gone) {
    for (const UniqueAddress& node : gone) {
        const Member* member = find(node);
        if (member == nullptr || member->status() == MemberStatus::Exiting || is_departed(node)) continue;
        auto downed = member->copy_with_status(MemberStatus::Down);
        if (downed) removed_.push_back(*std::move(downed));
    }
    removed_ = sorted_unique(std::move(removed_));
}

void SbrModel::settle_removals() noexcept {
    // Convergence does not wait for Joining members; but who was downed may have made one Up, which it alone
    // knows.
    const auto knows = [this](const Member& member) {
        return remove_unreachable.contains(member.status()) ||
               sorted_contains(seen_by_, member.unique_address());
    };
    if (!removed_.empty() && std::ranges::all_of(members_, knows)) removed_.clear();
}

void SbrModel::set_electorate(std::shared_ptr<const SbrElectorate> electorate) {
    electorate_ = electorate && electorate->is_in_force ? std::move(electorate) : nullptr;
    electors_.clear();
    if (!electorate_) return;
    removed_.clear();
    electors_.reserve(electorate_->entries.size());
    auto known = member_cursor(members_);
    for (const ElectorateEntry& entry : electorate_->entries)
        if (entry.status == ElectorStatus::Voting)
            electors_.push_back(elector_of(entry, known.find(entry.node), self_data_center_));
}

void SbrModel::set_reachability(const Reachability& reachability) {
    if (reachability.is_all_reachable()) {
        reachability_ = Reachability();
        return;
    }
    // Rows are in the order of their observers, so each of those is looked up once. And when many members die
    // there are ten rows about each.
    const std::vector<UniqueAddress> subjects = reachability.all_unreachable_or_terminated();
    const auto is_known = [this](const UniqueAddress& node) { return find(node) != nullptr; };
    const bool all_subjects = std::ranges::all_of(subjects, is_known);
    const UniqueAddress* observer = nullptr;
    bool is_observer_known = false;
    reachability_ = reachability.filter([&](const Reachability::Record& row) {
        if (observer == nullptr || *observer != row.observer) is_observer_known = is_known(row.observer);
        observer = &row.observer;
        return row.status != ReachabilityStatus::Reachable && is_observer_known &&
               (all_subjects || is_known(row.subject));
    });
}

void SbrModel::set_seen_by(std::vector<UniqueAddress> seen_by) {
    seen_by_ = std::move(seen_by);
    // Events list the members in member order, and there are many events.
    const auto out_of_order = [](const UniqueAddress& a, const UniqueAddress& b) { return !(a < b); };
    if (std::adjacent_find(seen_by_.begin(), seen_by_.end(), out_of_order) != seen_by_.end())
        seen_by_ = sorted_unique(std::move(seen_by_));
}

void SbrModel::note_informed() {
    if (unreachable_.empty() || std::ranges::includes(informed_, seen_by_)) return;
    std::vector<UniqueAddress> all;
    std::ranges::set_union(informed_, seen_by_, std::back_inserter(all));
    informed_ = std::move(all);
}

void SbrModel::note_informed(const UniqueAddress& node) { sorted_insert(informed_, node); }

bool SbrModel::is_informed(const UniqueAddress& node) const noexcept {
    return sorted_contains(seen_by_, node) || sorted_contains(informed_, node);
}

std::vector<UniqueAddress> SbrModel::accused_by_silent_only() const {
    std::vector<UniqueAddress> by_silent, by_others;
    for (const Reachability::Record& row : reachability_.records()) {
        const bool is_silent = sorted_contains(unreachable_, row.observer) && !is_informed(row.observer);
        (is_silent ? by_silent : by_others).push_back(row.subject);
    }
    by_silent = sorted_unique(std::move(by_silent));
    by_others = sorted_unique(std::move(by_others));
    std::erase_if(by_silent, [&](const UniqueAddress& node) { return sorted_contains(by_others, node); });
    return by_silent;
}

bool SbrModel::are_reachable_informed() const {
    if (seen_by_.empty()) return true;
    const std::vector<UniqueAddress> doubtful = accused_by_silent_only();
    return std::ranges::all_of(members_, [&](const Member& member) {
        const UniqueAddress& node = member.unique_address();
        // A leader that is gone may have made a Joining one Up.
        const bool is_asked = node != self_ && counts(member.status(), {.possibly_up = true}) &&
                              (!is_lost(member) || sorted_contains(doubtful, node)) && !is_departed(node);
        return !is_asked || is_informed(node);
    });
}

std::vector<UniqueAddress> SbrModel::informed() const {
    std::vector<UniqueAddress> accused;
    std::ranges::set_intersection(unreachable_, informed_, std::back_inserter(accused));
    std::vector<UniqueAddress> all;
    std::ranges::set_union(seen_by_, accused, std::back_inserter(all));
    return all;
}

const Member* SbrModel::find(const UniqueAddress& node) const noexcept {
    const auto place = std::lower_bound(members_.begin(), members_.end(), node, by_node);
    return place != members_.end() && place->unique_address() == node ? &*place : nullptr;
}

bool SbrModel::is_departed(const UniqueAddress& node) const noexcept {
    return !departed_.empty() && sorted_contains(departed_, node);
}

bool SbrModel::is_unreachable(const UniqueAddress& node) const noexcept {
    if (sorted_contains(unreachable_, node)) return true;
    if (electorate_ && (find(node) == nullptr || is_departed(node)))
        return electorate_->has(node, ElectorStatus::Voting);
    if (!downed_count_) return false;
    if (const Member* member = find(node)) return member->status() == MemberStatus::Down;
    const auto place = std::lower_bound(removed_.begin(), removed_.end(), node, by_node);
    return place != removed_.end() && place->unique_address() == node;
}

bool SbrModel::is_lost(const Member& member) const noexcept {
    if (electorate_) return is_unreachable(member.unique_address());
    return (downed_count_ && member.status() == MemberStatus::Down) ||
           sorted_contains(unreachable_, member.unique_address());
}

std::size_t SbrModel::downed() const noexcept {
    if (!downed_count_) return 0;
    const auto down = std::count_if(members_.begin(), members_.end(),
                                    [](const Member& m) { return m.status() == MemberStatus::Down; });
    return removed_.size() + static_cast<std::size_t>(down);
}

template <class Keep>
std::vector<Member> SbrModel::select(SbrCounting counting, Keep keep) const {
    std::vector<Member> selected;
    if (electorate_) {
        for (const Member& elector : electors_)
            if (keep(elector)) selected.push_back(elector);
        return selected;
    }
    const auto is_counted = [&](const Member& member) {
        const bool is_downed = downed_count_ && member.status() == MemberStatus::Down;
        return (is_downed || counts(member.status(), counting)) && !is_departed(member.unique_address());
    };
    for (const Member& member : members_)
        if (is_counted(member) && keep(member)) selected.push_back(member);
    if (removed_.empty()) return selected;
    const auto present = static_cast<std::ptrdiff_t>(selected.size());
    std::copy_if(removed_.begin(), removed_.end(), std::back_inserter(selected), keep);
    std::inplace_merge(selected.begin(), selected.begin() + present, selected.end());
    return selected;
}

std::vector<Member> SbrModel::members(SbrCounting counting) const {
    return select(counting, [](const Member&) { return true; });
}
std::vector<Member> SbrModel::reachable_members(SbrCounting counting) const {
    if (electorate_) return select(counting, std::not_fn(lost_elector_test(*this, downed_count_)));
    return select(counting, [this](const Member& m) { return !is_lost(m); });
}
std::vector<Member> SbrModel::unreachable_members(SbrCounting counting) const {
    if (electorate_) return select(counting, lost_elector_test(*this, downed_count_));
    return select(counting, [this](const Member& m) { return is_lost(m); });
}
std::vector<Member> SbrModel::joining() const {
    return select({.possibly_up = true}, [](const Member& m) { return is_joining(m.status()); });
}

std::vector<UniqueAddress> SbrModel::downable() const {
    std::vector<UniqueAddress> nodes;
    for (const Member& member : members_)
        if (counts(member.status(), {.possibly_up = true})) nodes.push_back(member.unique_address());
    return nodes;
}

IndirectlyConnected SbrModel::indirectly_connected() const {
    IndirectlyConnected found;
    if (reachability_.is_all_reachable()) return found;
    const std::vector<UniqueAddress> observers = reachability_.all_observers();
    const std::vector<UniqueAddress> subjects = reachability_.all_unreachable_or_terminated();
    // The node marks others and is marked: its rows still travel, so it is not simply gone.
    if (!seen_required_)
        std::set_intersection(observers.begin(), observers.end(), subjects.begin(), subjects.end(),
                              std::back_inserter(found.by_cycle));
    // The node is marked unreachable, and yet has seen a gossip that says so: information still flows.
    for (const Reachability::Record& row : reachability_.records()) {
        if (!is_informed(row.subject)) continue;
        found.by_seen.push_back(row.observer);
        found.by_seen.push_back(row.subject);
    }
    found.by_seen = sorted_unique(std::move(found.by_seen));
    return found;
}

bool SbrModel::has_indirectly_connected() const { return !indirectly_connected().empty(); }

SbrModel SbrModel::without_indirectly_connected() const {
    const IndirectlyConnected indirect = indirectly_connected();
    const std::vector<UniqueAddress> may_be_downed = downable();
    SbrModel reduced = *this;
    reduced.reachability_ = reachability_.filter([&](const Reachability::Record& row) {
        const auto both_in = [&](const std::vector<UniqueAddress>& set) {
            return sorted_contains(set, row.observer) && sorted_contains(set, row.subject);
        };
        return both_in(may_be_downed) && !both_in(indirect.by_cycle) && !both_in(indirect.by_seen);
    });
    reduced.unreachable_ = reduced.reachability_.all_unreachable_or_terminated();
    return reduced;
}

SbrModel SbrModel::split_from(std::vector<UniqueAddress> lost) const {
    SbrModel split = *this;
    split.require_seen();
    split.reachability_ = reachability_.filter([&](const Reachability::Record& row) {
        return sorted_contains(lost, row.subject) && !sorted_contains(lost, row.observer);
    });
    split.unreachable_ = std::move(lost);
    return split;
}

bool SbrModel::all_unreachable_down_or_exiting() const noexcept {
    return std::all_of(unreachable_.begin(), unreachable_.end(), [this](const UniqueAddress& node) {
        const Member* member = find(node);
        return member != nullptr && (is_down_or_exiting(member->status()) || is_departed(node));
    });
}

// --- from decision to nodes

namespace {

std::vector<UniqueAddress> intersection(const std::vector<UniqueAddress>& a,
                                        const std::vector<UniqueAddress>& b) {
    std::vector<UniqueAddress> both;
    std::set_intersection(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(both));
    return both;
}
std::vector<UniqueAddress> difference(const std::vector<UniqueAddress>& a,
                                      const std::vector<UniqueAddress>& b) {
    std::vector<UniqueAddress> rest;
    std::set_difference(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(rest));
    return rest;
}
std::vector<UniqueAddress> united(const std::vector<UniqueAddress>& a, const std::vector<UniqueAddress>& b) {
    std::vector<UniqueAddress> all;
    std::set_union(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(all));
    return all;
}

/// protocol.md §15.4: beside the indirectly connected there may be a plain partition, on which a second
/// decision is taken without them.
NodesToDown down_indirectly_connected(const DowningStrategy& strategy, const SbrModel& model) {
    const std::vector<UniqueAddress> downable = model.downable();
    const std::vector<UniqueAddress> indirect = model.indirectly_connected().all();
    NodesToDown result{intersection(downable, indirect), {}, false};
    if (difference(model.unreachable(), indirect).empty()) return result;

    const SbrModel reduced = model.without_indirectly_connected();
    const DowningDecision second = strategy.decide(reduced).decision;
    if (is_indirect(second)) return {downable, difference(downable, result.nodes), true};
    const NodesToDown more = nodes_to_down(strategy, reduced, second);
    result.additional = difference(more.nodes, result.nodes);
    result.nodes = united(result.nodes, more.nodes);
    return result;
}

} // namespace

NodesToDown nodes_to_down(const DowningStrategy& strategy, const SbrModel& model, DowningDecision decision) {
    switch (decision) {
    case DowningDecision::Stay: return {};
    case DowningDecision::DownUnreachable:
    case DowningDecision::AcquireLeaseAndDownUnreachable:
        return {intersection(model.downable(), model.unreachable()), {}, false};
    case DowningDecision::DownReachable:
        return {difference(model.downable(), model.unreachable()), {}, false};
    case DowningDecision::DownAll: return {model.downable(), {}, false};
    case DowningDecision::DownIndirectlyConnected:
    case DowningDecision::AcquireLeaseAndDownIndirectlyConnected:
        return down_indirectly_connected(strategy, model);
    case DowningDecision::ReverseDownIndirectlyConnected:
        return {united(intersection(model.downable(), model.indirectly_connected().all()),
                       difference(model.downable(), model.unreachable())),
                {},
                false};
    case DowningDecision::DownSelfQuarantinedByRemote:
        return {intersection(model.downable(), {model.self()}), {}, false};
    }
    return {};
}

NodesToDown nodes_to_down(const DowningStrategy& strategy, const SbrModel& model,
                          const DowningVerdict& verdict) {
    const std::vector<UniqueAddress> downable = model.downable();
    if (verdict.lost) {
        std::vector<UniqueAddress> there = intersection(downable, *verdict.lost);
        switch (verdict.decision) {
        case DowningDecision::DownUnreachable:
        case DowningDecision::AcquireLeaseAndDownUnreachable: return {std::move(there), {}, false};
        case DowningDecision::DownIndirectlyConnected:
        case DowningDecision::AcquireLeaseAndDownIndirectlyConnected: {
            std::vector<UniqueAddress> all = united(intersection(downable, verdict.blamed), there);
            return {std::move(all), std::move(there), false};
        }
        case DowningDecision::DownReachable:
        // A denied lease means that the other side stays: then all of this side goes, blamed or not.
        case DowningDecision::ReverseDownIndirectlyConnected: return {difference(downable, there), {}, false};
        default: break;
        }
    }
    return nodes_to_down(strategy, model, verdict.decision);
}

SbrModel SbrModel::from_state(const MembershipState& state) {
    SbrModel model(state.self, state.self_data_center);
    for (const Member& member : state.members()) {
        const bool down = member.status() == MemberStatus::Down && member.unique_address() != state.self;
        down ? model.add_unreachable(member) : model.add(member);
    }
    for (const UniqueAddress& node : state.dc_reach_no_outside().all_unreachable_or_terminated()) {
        const Member* member = model.find(node);
        if (member != nullptr && node != state.self) model.add_unreachable(Member(*member));
    }
    model.set_reachability(state.latest().reachability());
    model.set_seen_by(state.latest().seen_nodes());
    return model;
}

} // namespace muster
