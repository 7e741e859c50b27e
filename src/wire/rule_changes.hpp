// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keeps copies of PauseRules up to date, at a cost that depends on the changes and not on the number of
/// rules. A pattern *covers* itself, and a prefix also covers every pattern below it.
#include "pause_rules.hpp"
#include <memory>
#include <new>
#include <optional>
#include <set>

namespace muster::wire {

/// Patterns that together cover every rule that may have changed. A new object covers all rules.
class ChangedPatterns {
public:
    /// With more patterns than `table_size`, a visit of the whole table costs no more. So it covers all rules
    /// from then on, as it does without memory.
    void add(const PathPattern& pattern, std::size_t table_size) noexcept {
        if (covers_all_) return;
        try {
            if (!patterns_) patterns_ = std::make_unique<Patterns>();
            patterns_->insert(pattern);
            if (patterns_->size() > table_size) add_all();
        } catch (const std::bad_alloc&) {
            add_all();
        }
    }
    void add_all() noexcept {
        patterns_.reset();
        covers_all_ = true;
    }
    void clear() noexcept {
        patterns_.reset();
        covers_all_ = false;
    }

    /// Calls `visit(at)` once for each covered entry of a map or multimap in PatternOrder, in that order.
    /// `visit` may erase the entry at that iterator.
    template <class Map, class Visit>
    void for_each_in(Map& map, const Visit& visit) const {
        if (covers_all_)
            for (auto at = map.begin(); at != map.end();) visit(at++);
        if (!patterns_) return;
        const PathPattern* last = nullptr;
        for (const PathPattern& pattern : *patterns_) {
            if (last != nullptr && covers(*last, pattern)) continue;
            last = &pattern;
            for (auto at = map.lower_bound(pattern); at != map.end() && covers(pattern, at->first);)
                visit(at++);
        }
    }

private:
    using Patterns = std::set<PathPattern, PatternOrder>;

    static bool covers(const PathPattern& pattern, const PathPattern& other) noexcept {
        return pattern.is_prefix ? other.path.starts_with(pattern.path) : other == pattern;
    }

    std::unique_ptr<Patterns> patterns_; ///< null without any, since most sessions never have a rule
    bool covers_all_ = true;
};

/// What has become of a part of the rules. A new object removes all rules.
struct RuleUpdate {
    ChangedPatterns changed;
    PauseRules rules; ///< all that `changed` covers
};

/// Makes `copy` equal to `source` wherever `changed` covers it. Calls `on_change(pattern, pauses)` for each
/// difference, with no value for a removal. Removals come first, so `copy` stays within pause_rules_max.
template <class OnChange>
void copy_changed_rules(const PauseRules& source, const ChangedPatterns& changed, PauseRules& copy,
                        const OnChange& on_change) {
    changed.for_each_in(copy, [&](auto rule) {
        if (source.contains(rule->first)) return;
        on_change(rule->first, std::optional<bool>{});
        copy.erase(rule);
    });
    changed.for_each_in(source, [&](auto rule) {
        const auto& [pattern, pauses] = *rule;
        if (const auto known = copy.find(pattern); known != copy.end() && known->second == pauses) return;
        on_change(pattern, std::optional<bool>{pauses});
        copy[pattern] = pauses;
    });
}

} // namespace muster::wire
