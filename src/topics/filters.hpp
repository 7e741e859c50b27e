// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Topic filters, with the rules of MQTT 5.0, section 4.7.
///
/// The tables and the wire know a subscription by its *pattern*: the name of a topic, or a filter whose
/// wildcards are replaced by control characters. No name has those, so a topic that is called "a/+" differs
/// from that filter, and a filter without a wildcard is a topic.
#include "topic_map.hpp"
#include "window.hpp"
#include <muster/sharding/topic_subscription.hpp>
#include <span>
#include <vector>

namespace muster::topics {

/// Errors: invalid_argument, too_large.
result<void> check_name(std::string_view name, std::string_view kind = "topic name");
/// Errors: invalid_argument, too_large.
result<std::string> pattern_of(TopicOrFilter wanted);
bool is_filter(std::string_view pattern) noexcept;
/// As the program has written it.
std::string spelling_of(std::string_view pattern);
/// The same after "topic" or "filter", for an error.
std::string subject_of(std::string_view pattern);

/// Finds the filters that match a topic. It is a trie of levels, so a look-up visits only filters that match
/// up to some level. A cache spares the topics in use that walk. Not thread-safe, also where it is const.
class FilterIndex {
public:
    struct Match {
        std::string_view pattern;
        TopicKey key{};
    };

    /// These two ignore the name of a topic. A pattern is added once, and then removed once.
    void add(std::string_view pattern) { update(pattern, true); }
    void remove(std::string_view pattern) { update(pattern, false); }

    /// In an order that depends only on the patterns. Valid until the next call of any function.
    std::span<const Match> matches(std::string_view topic) const {
        return nodes_.empty() ? std::span<const Match>{} : look_up(topic);
    }
    /// Visits the entries of `topic` and of its filters. `table` must have all patterns of this index.
    template <class Table, class Visit>
    void visit_entries(Table& table, std::string_view topic, const Visit& visit) const {
        if (const auto found = table.find(topic); found != table.end()) visit(found->second);
        for (const Match& match : matches(topic)) visit(table.find(match.pattern)->second);
    }

private:
    /// At either limit the cache starts afresh.
    static constexpr std::size_t cached_max = 16'384;
    static constexpr std::size_t cached_matches_max = 16 * cached_max;

    struct Node {
        std::size_t filters = 0;     ///< that begin with its levels
        std::optional<TopicKey> key; ///< of the filter that ends here
    };

    void update(std::string_view pattern, bool is_added);
    std::span<const Match> look_up(std::string_view topic) const;
    /// `front` has the levels of a node, each with its '/'. They match `topic` before the offset `at`.
    void walk(std::string& front, std::string_view topic, std::size_t at, std::vector<Match>& found) const;

    TopicMap<Node> nodes_; ///< by the first levels of a pattern
    /// It refers to the keys of nodes_, so each change empties it.
    mutable TopicMap<std::vector<Match>> cache_;
    mutable std::size_t cached_matches_ = 0;
};

} // namespace muster::topics
