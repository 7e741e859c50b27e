// SPDX-License-Identifier: Apache-2.0
#pragma once
/// KeptReplies: what one entity knows of its kept replies. The *recent* ones are in memory, and older ones in
/// the store's *archive* (internals/actors.md, Kept replies). It does no I/O.
#include "entities/runtime/durable_messages/stored_row.hpp"
#include <list>
#include <map>

namespace muster::sharding {

class KeptReplies {
public:
    /// A key reads all recent ones at once, and keeps no more than this.
    static constexpr std::size_t recent_count_max = 4096;
    static constexpr std::size_t recent_bytes_max = std::size_t{4} << 20;
    /// Of one EntityStore::find_archived_replies().
    static constexpr std::size_t lookup_names_max = 256;

    KeptReplies(std::vector<StoredReminder> recent_rows, bool has_archive);

    /// False if find() needs a lookup in the archive first.
    bool knows(std::string_view name) const;
    /// Null also for one that has expired.
    const KeptReply* find(std::string_view name, WallTime now) const;
    /// Whether find() has anything to check for its expiry.
    bool contains(std::string_view name) const { return find(name, WallTime{INT64_MIN}) != nullptr; }
    void forget_lookup() noexcept { looked_up_.clear(); }
    /// No reply was added while the lookup ran.
    void take_lookup(const std::vector<std::string>& names, std::vector<StoredReminder> rows);

    /// Forgets the oldest ones if they have expired. The store deletes them by itself.
    void forget_expired(WallTime now);
    /// Returns the names of those that it pushes out, which the commit must move to the archive.
    std::vector<std::string> add(KeptReply reply);
    /// Such a commit has succeeded.
    void note_archived(const std::vector<std::string>& names);

private:
    using List = std::list<KeptReply>;
    void append(KeptReply reply);
    KeptReply take(List::iterator reply);

    List recent_; ///< the oldest first
    std::map<std::string_view, List::iterator> recent_by_name_;
    std::size_t recent_bytes_ = 0;
    std::map<std::string, KeptReply, std::less<>> leaving_; ///< until their commit has succeeded
    std::map<std::string, std::optional<KeptReply>, std::less<>> looked_up_;
    bool has_archive_;
};

/// When a reply that is kept now expires. Replies expire together, so that the store deletes them in bulk.
WallTime expiry_of_reply(WallTime now, std::chrono::milliseconds kept_for) noexcept;

} // namespace muster::sharding
