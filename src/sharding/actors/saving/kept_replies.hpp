// SPDX-License-Identifier: Apache-2.0
#pragma once
/// KeptReplies: the recent replies of one entity, by the names of their rows.
#include "sharding/actors/stored/stored_row.hpp"
#include <list>
#include <map>

namespace muster::sharding {

class KeptReplies {
public:
    static constexpr std::chrono::hours kept_for{1};
    /// A node of 0.5.0 reads them all at once, and keeps no more than this.
    static constexpr std::size_t count_max = 4096;
    static constexpr std::size_t bytes_max = std::size_t{4} << 20;

    const KeptReply* find(std::string_view name) const {
        const auto found = by_name_.find(name);
        return found == by_name_.end() ? nullptr : &*found->second;
    }
    /// Its name is new.
    void add(KeptReply reply) {
        bytes_ += reply.bytes.size();
        const auto at = replies_.insert(replies_.end(), std::move(reply));
        by_name_.emplace(at->name, at);
    }
    void remove(std::string_view name) {
        const auto entry = by_name_.extract(name);
        if (!entry) return;
        bytes_ -= entry.mapped()->bytes.size();
        replies_.erase(entry.mapped());
    }
    /// The name of the oldest, while there are too many.
    std::optional<std::string> surplus() const {
        if (replies_.size() <= 1 || (replies_.size() <= count_max && bytes_ <= bytes_max))
            return std::nullopt;
        return replies_.front().name;
    }

private:
    std::list<KeptReply> replies_; ///< the oldest first
    std::map<std::string_view, std::list<KeptReply>::iterator> by_name_;
    std::size_t bytes_ = 0;
};

} // namespace muster::sharding
