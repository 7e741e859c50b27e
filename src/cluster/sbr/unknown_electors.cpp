// SPDX-License-Identifier: Apache-2.0
#include "unknown_electors.hpp"

#include "base/sorted_cursor.hpp"
#include "base/sorted_vector.hpp"
#include "electorate.hpp"

namespace muster {

void UnknownElectors::look(const DowningStrategy& strategy, const SbrModel& model, const Gossip& gossip,
                           std::span<const UniqueAddress> removed, Instant now) {
    nodes_.clear();
    if (!model.electorate() || model.electorate()->id == all_known_in_) return since_.reset();

    SortedCursor members{model.all_members(), &Member::unique_address};
    for (const ElectorateEntry& entry : model.electorate()->entries)
        if (entry.status == ElectorStatus::Voting && members.find(entry.node) == nullptr &&
            !sorted_contains(removed, entry.node))
            nodes_.push_back(entry.node);
    if (nodes_.empty()) all_known_in_ = model.electorate()->id;
    // A tombstone may expire, so it does not make an elector known for good.
    std::erase_if(nodes_, [&](const UniqueAddress& node) { return gossip.is_tombstoned(node); });

    if (!nodes_.empty()) {
        std::vector<UniqueAddress> running = model.downable();
        std::erase_if(running, [&](const UniqueAddress& node) { return model.is_departed(node); });
        if (is_quorum(strategy, model, running)) nodes_.clear();
    }
    since_ = nodes_.empty() ? std::nullopt : std::optional{since_.value_or(now)};
}

std::string UnknownElectors::describe() const {
    if (nodes_.empty()) return {};
    const std::string more = nodes_.size() > 1 ? " and " + std::to_string(nodes_.size() - 1) + " more" : "";
    return "no quorum is left without the elector " + nodes_.front().to_string() + more +
           ", which no remaining member knows, so they are about to stop";
}

} // namespace muster
