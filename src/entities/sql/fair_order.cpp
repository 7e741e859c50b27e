// SPDX-License-Identifier: Apache-2.0
#include "fair_order.hpp"

#include "base/ensure.hpp"
#include "batch_limit.hpp"
#include <algorithm>

namespace muster::store {
namespace {

/// A call costs as much as this many bytes of a state.
constexpr std::size_t call_cost = 1024;
constexpr std::size_t item_cost = call_cost / 2;
/// A load lets this many other calls of its type pass.
constexpr std::size_t loads_passed_max = 7;

} // namespace

void FairOrder::add(std::uint64_t id, const Request& request, std::size_t bytes) {
    Type& type = types_[request.claim.scope->type];
    type.cost = std::max(type.cost, cost_now_);
    ++type.usage.calls;
    type.usage.bytes += bytes;
    const std::size_t hash = std::hash<std::string>{}(request.claim.key);
    const bool can_wait = claims_row(request.kind) || request.kind == Kind::Release;
    const std::size_t weight = bytes + item_cost * item_count(request);
    Line& line = can_wait ? type.loads : (weight >= large_bytes_min ? type.large : type.others);
    QueuedKey& key = type.keys.try_emplace(hash, QueuedKey{&line, 0}).first->second;
    key.line->push_back({id, hash, weight});
    ++key.tickets;
    ++queued_;
}

std::uint64_t FairOrder::next() {
    Type& type = std::ranges::min_element(types_, {}, [](const auto& named) {
                     return std::pair{named.second.keys.empty(), named.second.cost};
                 })->second;
    const bool is_load =
        !type.loads.empty() && (type.others.empty() || type.loads_passed == loads_passed_max);
    Line& small = is_load ? type.loads : type.others;
    const bool is_large =
        !type.large.empty() && (small.empty() || type.large_passed >= type.large.front().weight);
    if (!is_large) type.loads_passed = is_load || type.loads.empty() ? 0 : type.loads_passed + 1;
    const Ticket ticket = pop(type, is_large ? type.large : small);
    type.large_passed = is_large || type.large.empty() ? 0 : type.large_passed + call_cost + ticket.weight;
    cost_now_ = type.cost;
    type.cost += call_cost + ticket.weight;
    return ticket.id;
}

void FairOrder::remove(std::uint64_t id, const Request& request, std::size_t bytes, std::size_t reply_bytes) {
    const auto found = types_.find(request.claim.scope->type);
    Type& type = found->second;
    for (Line* line : {&type.loads, &type.others, &type.large})
        if (!line->empty() && line->front().id == id) pop(type, *line);
    type.cost += reply_bytes;
    type.usage.bytes -= bytes;
    if (--type.usage.calls == 0) types_.erase(found);
}

FairOrder::Usage FairOrder::usage_of(const Request& request) const {
    const auto found = types_.find(request.claim.scope->type);
    return found == types_.end() ? Usage{} : found->second.usage;
}

FairOrder::Ticket FairOrder::pop(Type& type, Line& line) {
    const Ticket ticket = line.front();
    line.pop_front();
    if (const auto key = type.keys.find(ticket.key_hash); --key->second.tickets == 0) type.keys.erase(key);
    --queued_;
    return ticket;
}

void FairOrder::check(Usage all) const noexcept {
    Usage sum;
    std::size_t tickets = 0;
    for (const auto& [name, type] : types_) {
        const std::size_t queued = type.loads.size() + type.others.size() + type.large.size();
        MUSTER_ENSURE(queued <= type.usage.calls, "a call that has ended is no longer queued");
        tickets += queued;
        sum.calls += type.usage.calls;
        sum.bytes += type.usage.bytes;
    }
    MUSTER_ENSURE(tickets == queued_, "each queued call has one ticket");
    MUSTER_ENSURE(sum.calls == all.calls && sum.bytes == all.bytes, "the types add up to all waiting calls");
}

} // namespace muster::store
