// SPDX-License-Identifier: Apache-2.0
#include "host.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::chrono::minutes prune_interval{1};

} // namespace

Host::Host(const GroupSettings& settings, Roster& roster, Standings& standings, Holdings& holdings,
           const ShardDirectory& directory, Placement& placement, Port& port)
    : settings_(settings), roster_(roster), standings_(standings), holdings_(holdings), directory_(directory),
      placement_(placement), port_(port), tenures_(settings, roster, port),
      arrivals_(settings, roster, holdings, tenures_, port),
      departures_(roster, standings, holdings, tenures_, port) {}

void Host::on(NodeId from, Offer offer) {
    const FencingToken routed = directory_.tenure(offer.shard);
    arrivals_.on(from, std::move(offer), routed);
}

/// As MovePlan judges it. An advisor of 0.15.0 does not know that rule.
bool Host::has_older_build(NodeId participant) const {
    const Standing* const standing = standings_.of(participant);
    if (standing == nullptr || standing->nested_fields.count >= settings_.nested_fields) return false;
    const auto own = roster_.entries().find(roster_.self());
    return own == roster_.entries().end() ||
           roster_.participant(participant)->member.app_version() <= own->second.member.app_version();
}

void Host::on(NodeId from, const Suggest& suggest) {
    for (const auto& [shard, target] : suggest.moves) {
        if (departures_.target(shard) == target) continue;
        const bool is_free = holdings_.find(shard) != nullptr && departures_.target(shard) == NodeId::None;
        // An advisor behind a broken link lacks the target's standing. The target would pass the shard back.
        const Standing* const standing = standings_.of(target);
        const bool is_shunned = standing != nullptr && std::ranges::binary_search(standing->shunned, shard);
        if (is_free && !is_shunned && !homeless_.contains(shard) && target != roster_.self() &&
            roster_.participant(target) && !has_older_build(target))
            departures_.start(shard, target, from);
        else
            roster_.send(from, Decline{shard});
    }
}

void Host::on_dismissed(NodeId node) {
    arrivals_.on_dismissed(node);
    departures_.on_dismissed(node);
    tenures_.on_dismissed(node);
}

void Host::on_stray(NodeId sender, Shard shard, Stamp stamp) {
    arrivals_.on_message(shard, stamp);
    const Tenures::Tenure* const known = tenures_.find(shard);
    if (known && stamp_of(known->name) != stamp) tenures_.on_stray(sender, shard);
}

void Host::create(std::span<const Shard> shards, FencingToken tenure, StateOrigin origin, bool is_unlent) {
    for (const Shard shard : shards) {
        if (holdings_.find(shard)) continue;
        holdings_.add(shard, {}, origin, is_unlent);
        tenures_.start(shard, tenure, tenure, {});
        homeless_.insert(shard);
        undecided_.insert(shard);
    }
}

void Host::halt() {
    departures_.abort_all();
    arrivals_.clear();
}

void Host::tend(Instant now) {
    if (now >= prune_at_) {
        prune_at_ = now + prune_interval;
        tenures_.prune();
    }
    tenures_.set_advisor(standings_.advisor());
    for (bool has_work = true; has_work; has_work = !undecided_.empty()) {
        for (const Shard shard : arrivals_.take_arrived()) undecided_.insert(shard);
        while (const auto shard = holdings_.take_changed()) {
            if (holdings_.find(*shard)->phase == Holdings::Phase::Running)
                tenures_.announce(*shard, now);
            else if (departures_.target(*shard) != NodeId::None)
                departures_.on_parked(*shard, now);
            else
                undecided_.insert(*shard);
        }
        const bool has_news = !undecided_.empty() || chosen_at_version_ != standings_.version();
        if (choose_more_at_ ? now >= *choose_more_at_ : has_news) choose_targets(now);
        for (const Shard shard : std::exchange(undecided_, {})) begin_or_move(shard, now);
        departures_.tend(now);
        for (const Shard shard : departures_.take_aborted()) undecided_.insert(shard);
    }
    tenures_.tend(now);
    if (holdings_.is_leaving()) tend_farewell(now);
}

bool Host::must_move(Shard shard, const Standing& own) const {
    if (departures_.target(shard) != NodeId::None) return false;
    return own.is_leaving || homeless_.contains(shard) ||
           (std::ranges::binary_search(own.shunned, shard) && !holdings_.pinned().contains(shard));
}

bool Host::has_forced_moves(const Standing& own) const {
    if (!own.is_leaving && own.shunned.empty() && homeless_.empty()) return false;
    return std::ranges::any_of(holdings_.all(), [&](const auto& one) { return must_move(one.first, own); });
}

std::vector<Placement::Position> Host::positions(const Standing& own) const {
    std::vector<Placement::Position> all(settings_.count);
    for (Shard shard = 0; shard < settings_.count; ++shard)
        all[shard] = {.owner = directory_.host(shard), .needs_advice = false};
    for (const auto& [shard, held] : holdings_.all())
        all[shard] = {.owner = homeless_.contains(shard) ? NodeId::None : roster_.self(),
                      .target = departures_.target(shard),
                      .needs_advice = must_move(shard, own)};
    return all;
}

void Host::choose_targets(Instant now) {
    choose_more_at_.reset();
    chosen_at_version_ = standings_.version();
    const Standing* const own = standings_.of(roster_.self());
    if (!own || !has_forced_moves(*own)) return;

    const Placement::Advice advice =
        placement_.advise(settings_.placement, standings_.hosts(), positions(*own));
    for (const auto* const list : {&advice.homes, &advice.moves})
        for (const auto& [shard, target] : *list)
            if (target != roster_.self() && holdings_.find(shard) && must_move(shard, *own) &&
                standings_.can_receive(target))
                departures_.start(shard, target, NodeId::None);
    if (advice.stopped_at) choose_more_at_ = now + Placement::batch_pause;

    // A leaver may still give them to a host that is no home.
    if (!homeless_.empty()) chosen_at_version_ = 0;
    const auto placed_end = advice.stopped_at ? homeless_.lower_bound(*advice.stopped_at) : homeless_.end();
    undecided_.insert(homeless_.begin(), placed_end);
    homeless_.erase(homeless_.begin(), placed_end);
}

void Host::begin_or_move(Shard shard, Instant now) {
    const Holdings::Held* const held = holdings_.find(shard);
    if (!held || homeless_.contains(shard)) return;
    if (held->phase == Holdings::Phase::Running) tenures_.announce(shard, now);
    if (held->phase == Holdings::Phase::Parked && !held->token && departures_.target(shard) == NodeId::None)
        holdings_.begin(shard, tenures_.next_token(shard));
}

/// The removal of this node fails the asks to it. So senders must know before then which to send again.
void Host::tend_farewell(Instant now) {
    has_passed_on_ = false;
    if (!departures_.is_empty() || choose_more_at_) return;
    if (!farewell_ || farewell_->commits != departures_.commits()) {
        farewell_ = Farewell{departures_.commits(), {}, now + port_.patience() * limits::farewell_timeout};
        tenures_.tell_departures(now);
        if (tenures_.has_departures())
            for (const auto& [id, entry] : roster_.entries())
                if (entry.profile) farewell_->hails[id] = standings_.hail(id);
    }
    std::erase_if(farewell_->hails, [&](const auto& one) {
        return now >= farewell_->deadline || !roster_.participant(one.first) ||
               standings_.has_answered(one.first, one.second) || standings_.accused().contains(one.first);
    });
    has_passed_on_ = farewell_->hails.empty() && departures_.are_commits_delivered();
}

Instant Host::next_due() const noexcept {
    const bool awaits_replies =
        farewell_ && !farewell_->hails.empty() && departures_.is_empty() && !choose_more_at_;
    return std::min({tenures_.next_due(), departures_.next_due(), choose_more_at_.value_or(Instant::max()),
                     awaits_replies ? farewell_->deadline : Instant::max()});
}

} // namespace muster::sharding
