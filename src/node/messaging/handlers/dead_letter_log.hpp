// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DeadLetterLog: warns of tells to a path without a handler, because their sender gets no error.
///
/// Each path is named once in an interval. So a flood to one path hides no other path, and a dropped tell
/// that is not logged costs no allocation.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <muster/log.hpp>
#include <muster/transport/transport.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// For one thread; time is passed in.
class DeadLetterLog {
public:
    static constexpr std::chrono::minutes interval{1};
    /// The most paths that are named in one interval. Tells to further paths are only counted.
    static constexpr std::size_t paths_max = 10;
    static constexpr std::size_t path_bytes_max = 200;

    void note(std::string_view path, const ReceivedTell& tell, Instant now, Logger& log) {
        if (now >= interval_ends_) {
            interval_ends_ = now + interval;
            named_.clear();
        }
        path = path.substr(0, path_bytes_max);
        if (named_.size() == paths_max || std::ranges::count(named_, path) != 0) return;

        named_.emplace_back(path);
        log.warning(
            "node.tell.no_handler", tell.from ? tell.from->to_string() : std::string{},
            {{"path", std::string{path}},
             {"advice", "tells to this path are dropped; check its spelling, register its handler before the "
                        "node joins, and keep the Registration, whose end removes the handler"}});
    }

private:
    Instant interval_ends_ = Instant::min();
    std::vector<std::string> named_; ///< in this interval
};

} // namespace muster
