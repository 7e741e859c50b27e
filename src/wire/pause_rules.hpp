// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The paths that a receiver has paused at a sender (flow-control.md, Which paths are paused).
#include "ask_path.hpp"
#include "base/incarnation_path.hpp"
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace muster::wire {

/// One path, or all paths that begin with it.
struct PathPattern {
    std::string path;
    bool is_prefix = false;
    bool operator==(const PathPattern&) const = default;
};

/// For looking a PathPattern up.
struct PatternView {
    std::string_view path;
    bool is_prefix = false;
};

/// Puts a prefix right before the patterns that it covers. It also takes a PatternView.
struct PatternOrder {
    using is_transparent = void;
    bool operator()(const auto& left, const auto& right) const noexcept {
        const int order = std::string_view{left.path}.compare(right.path);
        return order < 0 || (order == 0 && left.is_prefix && !right.is_prefix);
    }
};

template <class Value>
using PatternMap = std::map<PathPattern, Value, PatternOrder>;

/// The paths of one recipient.
struct RecipientPaths {
    PathPattern pattern;
    std::vector<PathPattern> exceptions{}; ///< below a prefix: the paths that have a handler of their own
};

/// True pauses the paths of a pattern. False makes them an exception to a paused prefix.
using PauseRules = PatternMap<bool>;
/// Of one session.
inline constexpr std::size_t pause_rules_max = 4096;

inline std::shared_ptr<const RecipientPaths> paths_of_target(std::string_view target) {
    return std::make_shared<const RecipientPaths>(RecipientPaths{{std::string{handler_path_of(target)}}});
}

/// The entry of a PatternMap that decides for `target`: its exact path, or else its longest prefix. Null if
/// there is none, and for muster's reserved paths.
template <class Map>
auto* match_pattern(Map& patterns, std::string_view target) noexcept {
    const std::string_view path = handler_path_of(target);
    auto found = patterns.end();
    if (!path.starts_with(reserved_path_front)) {
        found = patterns.find(PatternView{path, false});
        for (std::size_t size = path.size(); size != 0 && found == patterns.end(); --size)
            if (path[size - 1] == '/') found = patterns.find(PatternView{path.substr(0, size), true});
    }
    return found == patterns.end() ? nullptr : &*found;
}

} // namespace muster::wire
