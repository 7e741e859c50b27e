// SPDX-License-Identifier: Apache-2.0
#include "round.hpp"

#include <algorithm>
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds pause_timeout{1};
constexpr std::chrono::minutes postponed_for{1};
/// Owners are published together, so that a round costs few messages per participant. The wait doubles.
constexpr std::chrono::milliseconds publish_after_min{10};
constexpr std::chrono::milliseconds publish_after_max{320};

} // namespace

Round::Round(const GroupSettings& settings, Roster& roster, Epoch epoch, bool is_last)
    : settings_(settings), roster_(roster), epoch_(epoch), is_last_(is_last), shards_(settings.count),
      publish_after_(publish_after_min) {
    for (const auto& [id, entry] : roster.entries())
        if (entry.takes_part()) participants_.push_back(id);
    awaited_ = {participants_.begin(), participants_.end()};
    for (const NodeId id : participants_) roster_.send(id, Claim{epoch_});
}

void Round::on(NodeId from, const Report& report) {
    if (phase_ != Phase::Claiming || awaited_.erase(from) == 0) return;
    has_existed_ = has_existed_ || report.has_existed;
    if (!report.is_leaving && roster_.entries().at(from).profile->is_host)
        staying_hosts_.insert(from);
    else if (!report.is_leaving)
        has_staying_proxy_ = true;
    for (const Holding& holding : report.holdings) {
        Entry& entry = shards_[holding.shard];
        // An interrupted transfer leaves two equal copies.
        if (entry.holder == NodeId::None) {
            ++held_;
        } else if (holding.copy > entry.copy) {
            surplus_[entry.holder].push_back(holding.shard);
        } else {
            surplus_[from].push_back(holding.shard);
            continue;
        }
        entry = {.holder = from, .copy = holding.copy, .is_pinned = holding.is_pinned};
    }
}

void Round::plan(Placement& placement, bool creates, Instant now) {
    std::vector<Shard> created;
    for (Shard shard = 0; creates && shard < shards_.size(); ++shard) {
        if (shards_[shard].holder != NodeId::None) continue;
        shards_[shard].holder = roster_.self();
        created.push_back(shard);
    }
    held_ += created.size();
    assign_targets(placement);

    Plan plan = common_plan();
    plan.created_as = has_existed_ ? StateOrigin::Lost : StateOrigin::First;
    plan.has_existed = has_existed_ || held_ > 0;
    for (const NodeId id : participants_) {
        plan.discard = std::move(surplus_[id]);
        plan.create = id == roster_.self() ? created : std::vector<Shard>{};
        roster_.send(id, plan);
    }
    phase_ = Phase::Pausing;
    awaited_ = {participants_.begin(), participants_.end()};
    if (!releases_.empty()) pause_deadline_ = now + pause_timeout;
}

void Round::assign_targets(Placement& placement) {
    std::vector<Member> hosts;
    hosts.reserve(staying_hosts_.size());
    for (const NodeId id : staying_hosts_) hosts.push_back(roster_.entries().at(id).member);
    const bool is_sticky = settings_.placement == ShardPlacement::Sticky;
    const NodeId oldest_host = hosts.empty() ? NodeId::None : id_of(oldest(hosts)->unique_address());
    if (!hosts.empty() && !is_sticky) placement.update(hosts);
    for (Shard shard = 0; shard < shards_.size(); ++shard) {
        Entry& entry = shards_[shard];
        if (entry.holder == NodeId::None) continue;
        const bool sticks = entry.is_pinned || (is_sticky && entry.copy != Copy::Empty);
        if (is_last_ || hosts.empty() || (sticks && staying_hosts_.contains(entry.holder)))
            entry.target = entry.holder;
        else
            entry.target = is_sticky ? oldest_host : placement.owner(shard);
        if (is_last_) releases_.try_emplace(entry.holder);
        if (entry.target != entry.holder) releases_[entry.holder].moves.push_back({shard, entry.target});
    }
}

Plan Round::common_plan() {
    Plan plan{.epoch = epoch_, .owners = participants_};
    plan.routes.reserve(shards_.size());
    for (Entry& entry : shards_) {
        entry.is_published = !is_last_ && entry.copy == Copy::Running && entry.target == entry.holder;
        if (entry.holder != NodeId::None && !entry.is_published) ++unsettled_;
        const auto index = std::ranges::lower_bound(participants_, entry.holder) - participants_.begin();
        plan.routes.push_back(entry.is_published ? static_cast<std::uint32_t>(index + 1) : 0);
    }
    for (const auto& [source, release] : releases_) plan.sources.push_back(source);
    if (!staying_hosts_.empty())
        plan.remaining = Remaining::Hosts;
    else if (has_staying_proxy_)
        plan.remaining = Remaining::Proxies;
    return plan;
}

void Round::on(NodeId from, const Paused& paused) {
    if (phase_ != Phase::Pausing || awaited_.erase(from) == 0) return;
    for (const Mark& mark : paused.marks)
        if (const auto release = releases_.find(mark.node); release != releases_.end())
            release->second.marks.push_back({from, mark.sequence});
    if (awaited_.empty()) order_moves();
}

/// Every participant has paused the moving shards and discarded its surplus copies.
void Round::order_moves() {
    phase_ = Phase::Moving;
    pause_deadline_ = Instant::max();
    for (auto& [source, release] : std::exchange(releases_, {})) {
        release.epoch = epoch_;
        roster_.send(source, std::move(release));
    }
    for (Shard shard = 0; shard < shards_.size(); ++shard) {
        const Entry& entry = shards_[shard];
        if (entry.holder != NodeId::None && entry.copy < Copy::Busy) order_begin(shard);
    }
}

void Round::order_begin(Shard shard) {
    Entry& entry = shards_[shard];
    if (is_last_ || phase_ != Phase::Moving || entry.holder != entry.target) return;
    entry.copy = Copy::Busy;
    roster_.send(entry.holder, Begin{epoch_, shard, ++counter_});
}

void Round::on(NodeId from, const Progress& progress) {
    Entry& entry = shards_[progress.shard];
    if (entry.holder != from || entry.is_published) return;
    if (progress.step == Step::Postponed) {
        entry.target = entry.holder;
        has_postponed_ = true;
    }
    if (progress.step == Step::Running || progress.step == Step::Postponed) {
        entry.copy = Copy::Running;
        if (is_last_ || entry.target != entry.holder) return; // it moves, or the plan is yet to be made
        entry.is_published = true;
        --unsettled_;
        unpublished_.push_back({progress.shard, from});
        return;
    }
    if (progress.step == Step::HandedOver) entry.holder = entry.target;
    if (progress.step == Step::Pinned) entry.target = entry.holder;
    entry.copy = Copy::Parked;
    order_begin(progress.shard);
}

void Round::tend(Instant now) {
    if (std::exchange(has_postponed_, false)) retry_at_ = now + postponed_for;
    if (now >= retry_at_) phase_ = Phase::Failed;
    if (now >= pause_deadline_) { // nothing was released, so the shards can go on where they are
        phase_ = Phase::Failed;
        pause_deadline_ = Instant::max();
        for (Shard shard = 0; shard < shards_.size(); ++shard)
            if (const Entry& entry = shards_[shard]; entry.copy == Copy::Running && !entry.is_published)
                unpublished_.push_back({shard, entry.holder});
    }
    if (unpublished_.empty()) return;
    if (unsettled_ == 0 || has_failed() || now >= publish_at_) return publish();
    if (publish_at_ == Instant::max()) publish_at_ = now + publish_after_;
}

void Round::publish() {
    const Message routes = Routes{epoch_, std::exchange(unpublished_, {})};
    for (const NodeId id : participants_) roster_.send(id, routes);
    publish_at_ = Instant::max();
    publish_after_ = std::min<Duration>(2 * publish_after_, publish_after_max);
}

Instant Round::next_due() const noexcept { return std::min({pause_deadline_, publish_at_, retry_at_}); }

} // namespace muster::sharding
