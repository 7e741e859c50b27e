// SPDX-License-Identifier: Apache-2.0
#include "journal.hpp"

#include <algorithm>

namespace muster::histories {

std::string name_of(const sim::World::Node& node) {
    return 'n' + std::to_string(node.index) + '#' + std::to_string(node.lives);
}

void Journal::follow(const sim::World::Node& node) { logs_.emplace_back(name_of(node), node.log); }

std::string Journal::text_since(Instant origin) const {
    const WallTime wall_start = sim::NetworkOptions{}.wall_start;
    std::vector<Line> lines = notes_;
    for (const auto& [name, log] : logs_) {
        for (const LogRecord& record : log->records()) {
            const std::string dated = record.to_line();
            lines.emplace_back(world_.began() + Millis{record.when.ms - wall_start.ms},
                               name + dated.substr(dated.find(' ')));
        }
    }
    std::ranges::stable_sort(lines, {}, &Line::first);

    std::string text;
    for (const auto& [when, line] : lines)
        if (when >= origin) text += to_text(std::chrono::floor<Millis>(when - origin)) + '\t' + line + '\n';
    return text;
}

} // namespace muster::histories
