// SPDX-License-Identifier: Apache-2.0
/// How MemoryTables finds and deletes the rows without a state.
#include "memory_tables.hpp"
#include "row_names.hpp"
#include <algorithm>

namespace muster::store {

bool MemoryTables::is_unused(const Entity& entity) noexcept {
    return entity.fence && !entity.stored.state && entity.reminders.empty() && entity.archive.empty();
}

/// It goes by type and key.
UnusedRowPage MemoryTables::list_unused(const Request& request) {
    const StoreScope& asked = *request.claim.scope;
    const auto& after = std::get<ScanPosition>(request.details);
    UnusedRowPage page{.scan = {.server = server()}};
    auto& other_types = page.other_types.emplace();
    for (auto rows = scopes_.lower_bound({asked.cluster, asked.data_center, after[1]});
         rows != scopes_.end() && rows->first.cluster == asked.cluster &&
         rows->first.data_center == asked.data_center;
         ++rows) {
        const std::string& type = rows->first.type;
        if (type.starts_with("muster.")) continue;
        const auto& all = rows->second.entities;
        const bool resumes = after != ScanPosition{} && type == after[1];
        for (auto at = resumes ? all.upper_bound(after[0]) : all.begin(); at != all.end(); ++at) {
            const auto& [key, entity] = *at;
            if (is_unused(entity))
                (type == asked.type ? page.rows : other_types[type])
                    .push_back({key, entity.fence.value(), entity.stored.version});
            if (++page.scan.rows_read < request.number) continue;
            page.scan.next = scan_cursor({key, type, asked.data_center, asked.cluster, {}});
            return page;
        }
    }
    return page;
}

/// It goes by type and key, and a page ends only between two keys.
WaitingSenderPage MemoryTables::list_senders(const Request& request) const {
    const StoreScope& asked = *request.claim.scope;
    const auto& after = std::get<ScanPosition>(request.details);
    WaitingSenderPage page{.scan = {.server = server()}};
    std::uint64_t keys = 0; // they bound the work too, but only waiting rows count as read, as in a database
    for (auto rows = scopes_.lower_bound({asked.cluster, asked.data_center, after[1]});
         rows != scopes_.end() && rows->first.cluster == asked.cluster &&
         rows->first.data_center == asked.data_center;
         ++rows) {
        const auto& all = rows->second.entities;
        const bool resumes = after != ScanPosition{} && rows->first.type == after[1];
        for (auto at = resumes ? all.upper_bound(after[0]) : all.begin(); at != all.end(); ++at) {
            const Rows& waiting = at->second.reminders;
            for (auto send = waiting.lower_bound(send_name_front);
                 send != waiting.end() && is_send_name(send->first);
                 send = waiting.lower_bound(sender_end(send->first)))
                page.senders.emplace_back(sender_of(send->first));
            page.scan.rows_read += waiting.size();
            if (std::max(page.scan.rows_read, ++keys) < request.number) continue;
            page.scan.next = scan_cursor({at->first, rows->first.type, asked.data_center, asked.cluster, {}});
            return page;
        }
    }
    return page;
}

PruneOutcome MemoryTables::prune(const Request& request) {
    const auto& query = std::get<PruneQuery>(request.details);
    Scope& scope = scopes_[*request.claim.scope];
    KeyFence& floor = scope.shard_fences[query.shard];
    if (query.server != server()) return {0, floor};
    std::uint64_t deleted = 0;
    for (const UnusedRow& listed : query.rows) {
        const auto found = scope.entities.find(listed.key);
        if (found == scope.entities.end() || !is_unused(found->second) ||
            found->second.fence != listed.fence || found->second.stored.version != listed.version)
            continue;
        scope.entities.erase(found);
        ++deleted;
    }
    if (deleted > 0) floor = std::max(floor, query.floor);
    return {deleted, floor};
}

} // namespace muster::store
