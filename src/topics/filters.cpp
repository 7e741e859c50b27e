// SPDX-License-Identifier: Apache-2.0
#include "filters.hpp"

#include "base/ensure.hpp"
#include "base/setting_limits.hpp"
#include <algorithm>
#include <muster/sharding/topics.hpp>

namespace muster::topics {
namespace {

/// '+' and '#' in a pattern (wire.md, Topics).
constexpr std::string_view any_level = "\x01";
constexpr std::string_view any_rest = "\x02";

std::size_t end_of_level(std::string_view text, std::size_t at) noexcept {
    return std::min(text.find('/', at), text.size());
}

} // namespace

result<void> check_name(std::string_view name, std::string_view kind) {
    if (name.size() > Topics::name_bytes_max)
        return Error{Errc::too_large, std::string{kind} + " of " + std::to_string(name.size()) + " bytes",
                     "use at most " + std::to_string(Topics::name_bytes_max)};
    if (name.empty() || !is_label(name))
        return Error{Errc::invalid_argument, std::string{kind},
                     "use non-empty UTF-8 without control characters"};
    return {};
}

result<std::string> pattern_of(TopicOrFilter wanted) {
    const std::string_view text = wanted.text();
    if (auto ok = check_name(text, wanted.filter() ? "topic filter" : "topic name"); !ok)
        return std::move(ok).error();
    std::string pattern{text};
    if (!wanted.filter()) return pattern;

    const auto refusal = [text](Errc code, std::string advice) {
        return Error{code, "filter " + std::string{text}, std::move(advice)};
    };
    std::size_t levels = 0;
    for (std::size_t at = 0; at <= text.size(); at = end_of_level(text, at) + 1) {
        const std::string_view level = text.substr(at, end_of_level(text, at) - at);
        if (++levels > Topics::filter_levels_max)
            return refusal(Errc::too_large,
                           "use at most " + std::to_string(Topics::filter_levels_max) + " levels");
        if (level.find_first_of("+#") == std::string_view::npos) continue;
        if (level.size() != 1)
            return refusal(Errc::invalid_argument, "a wildcard must be a whole level, as in a/+/c or a/#");
        if (level == "#" && at + 1 != text.size())
            return refusal(Errc::invalid_argument, "# must be the last level; + stands for one level");
        pattern[at] = (level == "+" ? any_level : any_rest).front();
    }
    return pattern;
}

bool is_filter(std::string_view pattern) noexcept {
    return pattern.find(any_level) != std::string_view::npos || pattern.ends_with(any_rest);
}

std::string spelling_of(std::string_view pattern) {
    std::string text{pattern};
    std::ranges::replace(text, any_level.front(), '+');
    std::ranges::replace(text, any_rest.front(), '#');
    return text;
}

std::string subject_of(std::string_view pattern) {
    return (is_filter(pattern) ? "filter " : "topic ") + spelling_of(pattern);
}

void FilterIndex::update(std::string_view pattern, bool is_added) {
    if (!is_filter(pattern)) return;
    if (!cache_.empty()) cache_ = decltype(cache_){}; // clear() would visit the whole capacity each time
    cached_matches_ = 0;

    for (std::size_t at = 0; at <= pattern.size(); at = end_of_level(pattern, at) + 1) {
        const std::string_view levels = pattern.substr(0, end_of_level(pattern, at));
        const auto found = nodes_.try_emplace(std::string{levels}).first;
        Node& node = found->second;
        if (levels.size() == pattern.size()) {
            MUSTER_ENSURE(node.key.has_value() != is_added, "a filter is added once, and removed once");
            node.key = is_added ? std::optional{key_of(pattern)} : std::nullopt;
        }
        node.filters = is_added ? node.filters + 1 : node.filters - 1;
        if (node.filters == 0) nodes_.erase(found);
    }
}

std::span<const FilterIndex::Match> FilterIndex::look_up(std::string_view topic) const {
    if (const auto cached = cache_.find(topic); cached != cache_.end()) return cached->second;
    if (cache_.size() == cached_max || cached_matches_ >= cached_matches_max) {
        cache_.clear();
        cached_matches_ = 0;
    }

    std::vector<Match>& found = cache_[std::string{topic}];
    std::string front;
    walk(front, topic, 0, found);
    cached_matches_ += found.size();
    return found;
}

void FilterIndex::walk(std::string& front, std::string_view topic, std::size_t at,
                       std::vector<Match>& found) const {
    const std::size_t front_bytes = front.size();
    const auto enter = [&](std::string_view level, bool is_last) {
        front.resize(front_bytes);
        const auto node = nodes_.find(front.append(level));
        if (node == nodes_.end()) return false;
        if (is_last && node->second.key) found.push_back({node->first, *node->second.key});
        return true;
    };
    const bool takes_wildcards = at != 0 || !topic.starts_with('$');
    if (takes_wildcards) enter(any_rest, true);
    if (at > topic.size()) return;

    const std::size_t end = end_of_level(topic, at);
    if (enter(topic.substr(at, end - at), end == topic.size())) walk(front += '/', topic, end + 1, found);
    if (takes_wildcards && enter(any_level, end == topic.size())) walk(front += '/', topic, end + 1, found);
}

} // namespace muster::topics
