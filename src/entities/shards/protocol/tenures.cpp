// SPDX-License-Identifier: Apache-2.0
#include "tenures.hpp"

#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "base/split_mix64.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// Other hosts may learn of a removal later, and a missing mark would make the sender repeat messages.
constexpr unsigned absences_max = 5;

void merge_marks(std::vector<Mark>& marks, const std::vector<Mark>& newer) {
    for (const Mark& mark : newer) {
        const auto at = std::ranges::lower_bound(marks, mark.node, {}, &Mark::node);
        if (at == marks.end() || at->node != mark.node)
            marks.insert(at, mark);
        else
            at->sequence = std::max(at->sequence, mark.sequence);
    }
}

} // namespace

Stamp stamp_of(FencingToken tenure) noexcept { return Stamp{SplitMix64(tenure.epoch)() + tenure.counter}; }

Tenures::Tenures(const GroupSettings& settings, Roster& roster, Port& port)
    : settings_(settings), roster_(roster), port_(port) {}

const Tenures::Tenure* Tenures::find(Shard shard) const noexcept {
    const auto at = tenures_.find(shard);
    return at == tenures_.end() ? nullptr : &at->second;
}

void Tenures::start(Shard shard, FencingToken name, FencingToken since, std::vector<Mark> marks) {
    std::ranges::sort(marks, {}, &Mark::node);
    // A sender that still uses an earlier tenure here relies on these marks, whatever `since` is.
    if (const Tenure* const earlier = find(shard)) merge_marks(marks, earlier->marks);
    const FencingToken floor{settings_.epoch_floor + 1, 0};
    if (checks_invariants && find(shard)) check_succession(*find(shard), std::max(name, floor));
    tenures_.insert_or_assign(
        shard,
        Tenure{name, since, {roster_.self(), roster_.instance()}, std::move(marks), std::max(name, floor)});
    // Later epochs must exceed this shard's, also if this node has missed its survey.
    roster_.promise(std::max(roster_.promised(), name.epoch));
    roster_.note_existence();
    port_.open_queue(shard, stamp_of(name));
    if (checks_invariants) check(tenures_.at(shard));
}

FencingToken Tenures::next_token(Shard shard) {
    FencingToken& token = tenures_.at(shard).last_token;
    ++token.counter;
    if (checks_invariants)
        MUSTER_ENSURE(is_here(tenures_.at(shard)) && token > tenures_.at(shard).name,
                      "only a shard's host issues tokens, each above the name of its tenure");
    return token;
}

const Tenures::Tenure& Tenures::update(Shard shard) {
    Tenure& tenure = tenures_.at(shard);
    merge_marks(tenure.marks, port_.handled(shard));
    if (checks_invariants) check(tenure);
    return tenure;
}

void Tenures::pass_on(Shard shard, FencingToken name, Participant heir) {
    Tenure& tenure = tenures_.at(shard);
    merge_marks(tenure.marks, port_.close_queue(shard));
    tenure.name = name;
    tenure.host = heir;
    tenure.told.clear();
    tenure.departure = known_departures_.add();
    if (checks_invariants) check(tenure);
    tell(roster_.self(), shard);
}

void Tenures::end_all(Instant now) {
    for (auto& [shard, tenure] : tenures_)
        if (is_here(tenure)) pass_on(shard, next_token(shard), {});
    tell_departures(now);
}

void Tenures::tell(NodeId node, Shard shard) {
    if (!roster_.participant(node)) return;
    const Tenure& tenure = tenures_.at(shard);
    const auto mark = std::ranges::lower_bound(tenure.marks, node, {}, &Mark::node);
    const std::uint64_t handled = mark != tenure.marks.end() && mark->node == node ? mark->sequence : 0;
    Whereabouts& message = outgoing_[node];
    message.routes.push_back({shard, tenure.name, tenure.since, tenure.host.node, handled});
    if (message.routes.size() == limits::routes_per_message) roster_.send(node, std::exchange(message, {}));
}

void Tenures::flush() {
    for (auto& [node, message] : std::exchange(outgoing_, {}))
        if (!message.routes.empty()) roster_.send(node, std::move(message));
}

void Tenures::announce(Shard shard, Instant now) {
    if (std::exchange(tenures_.at(shard).is_announced, true)) return;
    tell(roster_.self(), shard);
    if (advisor_ != roster_.self()) tell(advisor_, shard);
    batch_.insert(shard);
    batch_timer_.start(roster_.entries().size(), port_.patience(), now);
}

void Tenures::set_advisor(NodeId advisor) {
    if (std::exchange(advisor_, advisor) == advisor || advisor == roster_.self()) return;
    tell_running(advisor);
}

void Tenures::tell_running(NodeId node) {
    for (const auto& [shard, tenure] : tenures_)
        if (is_here(tenure) && tenure.is_announced) tell(node, shard);
}

void Tenures::on(NodeId from, const MarkRequest& request) {
    for (const Shard shard : request.shards)
        if (tenures_.contains(shard)) tell(from, shard);
}

void Tenures::on_admitted(NodeId node) {
    for (auto& [shard, tenure] : tenures_) tenure.told.erase(node);
    known_departures_.forget(node);
    tell_running(node);
    flush(); // ahead of this node's Standing
}

void Tenures::on_stray(NodeId sender, Shard shard) {
    const auto at = tenures_.find(shard);
    if (at != tenures_.end() && roster_.participant(sender) && at->second.told.insert(sender).second)
        tell(sender, shard);
}

void Tenures::tell_departures(Instant now) {
    std::vector<std::pair<std::uint64_t, Shard>> departures;
    for (const auto& [shard, tenure] : tenures_)
        if (!is_here(tenure)) departures.emplace_back(tenure.departure, shard);
    std::ranges::sort(departures, std::greater{});

    for (const auto& [id, entry] : roster_.entries()) {
        if (!entry.profile) continue;
        const std::uint64_t known = known_departures_.known_to(id, port_.patience(), now);
        for (const auto& [departure, shard] : departures) {
            if (departure <= known) break;
            tell(id, shard);
        }
        known_departures_.on_told(id);
    }
    flush();
}

bool Tenures::has_departures() const {
    return std::ranges::any_of(tenures_, [this](const auto& one) { return !is_here(one.second); });
}

void Tenures::send_batch() {
    const std::set<Shard> shards = std::exchange(batch_, {});
    if (roster_.participant(advisor_)) return;
    // A shard that has moved on is included, since its heir may be out of a sender's reach.
    for (const auto& [id, entry] : roster_.entries())
        for (const Shard shard : shards) tell(id, shard);
}

void Tenures::tend(Instant now) {
    if (batch_timer_.expire(now)) send_batch();
    flush();
}

void Tenures::prune() {
    std::map<NodeId, unsigned> absences;
    const auto is_long_gone = [&](const Mark& mark) {
        if (roster_.entries().contains(mark.node)) return false;
        const auto before = absences_.find(mark.node);
        return (absences[mark.node] = (before == absences_.end() ? 0 : before->second) + 1) > absences_max;
    };
    for (auto& [shard, tenure] : tenures_) {
        if (is_here(tenure)) update(shard);
        std::erase_if(tenure.marks, is_long_gone);
        std::erase_if(tenure.told, [this](NodeId node) { return !roster_.participant(node); });
        if (checks_invariants) check(tenure);
    }
    absences_ = std::move(absences);
}

std::vector<Sighting> Tenures::sightings() const {
    std::vector<Sighting> all;
    all.reserve(tenures_.size());
    for (const auto& [shard, tenure] : tenures_) all.push_back({shard, tenure.name, tenure.host});
    return all;
}

void Tenures::check(const Tenure& tenure) {
    MUSTER_ENSURE(tenure.name <= tenure.last_token, "the next token is above the name of the tenure");
    MUSTER_ENSURE(std::ranges::is_sorted(tenure.marks, {}, &Mark::node), "marks ascend by node");
}

void Tenures::check_succession(const Tenure& earlier, FencingToken next) const {
    MUSTER_ENSURE(!is_here(earlier), "a shard has one tenure at a time");
    MUSTER_ENSURE(earlier.last_token <= next, "a shard that returns continues above its earlier tokens");
}

} // namespace muster::sharding
