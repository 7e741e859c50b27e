// SPDX-License-Identifier: Apache-2.0
#include "history.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace muster::sim {
namespace {

std::string name_process(ShardHistory::Process process) {
    return fmt::format("node {} (incarnation {})", process.node, process.life);
}

} // namespace

void ShardHistory::began(Process owner, std::size_t shard, FencingToken token) {
    const auto [at, is_first] = shards_.try_emplace(shard);
    Shard& known = at->second;
    if (!is_first) check_succession(known, owner, shard, token);
    first_begins_.emplace(owner, begins_++);
    known.owner = owner;
    known.token = token;
    known.has_run = known.has_ended = false;
    known.failures_before = failures_;
}

void ShardHistory::check_succession(Shard& before, Process owner, std::size_t shard, FencingToken token) {
    const bool has_failed = failed_.contains(before.owner);
    if (before.has_run && !before.has_ended && !has_failed)
        report_("shard-two-owners", fmt::format("{} begins shard {}, but {} has neither ended it nor failed",
                                                name_process(owner), shard, name_process(before.owner)));
    if (token <= before.token)
        report_("shard-token",
                fmt::format("{} begins shard {} with token {}.{}, after {}.{} on {}", name_process(owner),
                            shard, token.epoch, token.counter, before.token.epoch, before.token.counter,
                            name_process(before.owner)));
    // A process that failed after the end may have received the state.
    if (!has_failed && failures_ == before.failures_before) return;
    std::uint64_t remembered_from = begins_;
    for (const auto& [host, first_begin] : first_begins_)
        if (!failed_.contains(host) && !leaving_.contains(host))
            remembered_from = std::min(remembered_from, first_begin);
    for (auto& [key, entity] : before.entities) {
        entity.may_be_lost = true;
        if (entity.begins_before <= remembered_from) entity.may_be_forgotten = true;
    }
}

void ShardHistory::ended(Process owner, std::size_t shard) {
    // A former owner may learn late that it has lost the shard.
    const auto at = shards_.find(shard);
    if (at == shards_.end() || at->second.owner != owner) return;
    at->second.has_ended = true;
    at->second.failures_before = failures_;
}

void ShardHistory::failed(Process process) {
    failed_.insert(process);
    ++failures_;
}

ShardHistory::Shard* ShardHistory::owned(Process owner, std::size_t shard, const char* act) {
    const auto at = shards_.find(shard);
    if (at != shards_.end() && at->second.owner == owner && !at->second.has_ended) return &at->second;
    const std::string why = at == shards_.end() ? "before any node began it"
                            : at->second.owner == owner
                                ? "after ending it"
                                : "after " + name_process(at->second.owner) + " began it";
    report_("shard-two-owners", fmt::format("{} {} shard {} {}", name_process(owner), act, shard, why));
    return nullptr;
}

void ShardHistory::runs(Process owner, std::size_t shard) {
    if (Shard* const known = owned(owner, shard, "runs")) known->has_run = true;
}

void ShardHistory::created(Process owner, std::size_t shard, std::size_t key, StateOrigin origin) {
    Shard* const known = owned(owner, shard, "creates an entity in");
    if (known == nullptr || origin == StateOrigin::HandedOver) return;
    const EntityState before = std::exchange(known->entities[key], {});
    if (before.handled == 0 || before.may_be_forgotten || (before.may_be_lost && origin == StateOrigin::Lost))
        return;
    report_("shard-state", fmt::format("entity {} of shard {} starts on {} without its state, and {}", key,
                                       shard, name_process(owner),
                                       before.may_be_lost ? "is not notified of the loss"
                                                          : "no node that held the state has failed"));
}

void ShardHistory::accepted(const Message& message) {
    streams_[{message.sender, message.key}].under_way.insert(message.number);
}

void ShardHistory::delivered(Process owner, std::size_t shard, const Message& message,
                             std::uint64_t handled) {
    Shard* const known = owned(owner, shard, "handles a message for");
    if (known == nullptr) return;
    known->has_run = true;
    EntityState& entity = known->entities[message.key];
    if (handled != entity.handled)
        report_("shard-state", fmt::format("entity {} on {} remembers {} messages, but it handled {}",
                                           message.key, name_process(owner), handled, entity.handled));
    entity = {.handled = handled + 1, .begins_before = begins_};
    Stream& stream = streams_[{message.sender, message.key}];
    if (stream.last && message.number <= *stream.last)
        report_("entity-order",
                fmt::format("entity {} on {} received message {} from {} after message {}", message.key,
                            name_process(owner), message.number, name_process(message.sender), *stream.last));
    stream.last = message.number;
    stream.under_way.erase(message.number);
}

void ShardHistory::expect_all_delivered() {
    for (const auto& [route, stream] : streams_)
        if (!stream.under_way.empty())
            return report_("entity-lost",
                           fmt::format("entity {} never received {} tells from {}, starting at number {}",
                                       route.second, stream.under_way.size(), name_process(route.first),
                                       *stream.under_way.begin()));
}

} // namespace muster::sim
