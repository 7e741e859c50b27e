// SPDX-License-Identifier: Apache-2.0
#include "bystander.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/failure/monitor_graph.hpp"
#include "electorate.hpp"
#include <algorithm>
#include <vector>

namespace muster {
namespace {

/// Monitors accuse each other over a broken link. On demand, only one end monitors the other (§12.11).
bool may_have_broken_link(const SbrModel& model) {
    const Reachability& table = model.reachability();
    const auto is_only_record = [&](const Reachability::Record& own) {
        return std::ranges::count(table.records(), own.subject, &Reachability::Record::subject) == 1;
    };
    return !table.is_reachable(model.self()) ||
           std::ranges::any_of(table.records_of(model.self()), is_only_record);
}

/// The replacements of unreachable monitors do not count.
bool reaches_most_monitors(const SbrModel& model, std::size_t count) {
    const std::vector<Neighbour> monitors =
        MonitorGraph{count}.around(model.self(), {model.all_members(), model.self_data_center()}).nodes;
    const auto lost = std::ranges::count_if(monitors, [&](const Neighbour& monitor) {
        return sorted_contains(model.unreachable(), monitor.node);
    });
    return 2 * lost < std::ssize(monitors);
}

bool reaches_quorum(const DowningStrategy& strategy, const SbrModel& model) {
    if (is_in_clear_majority(strategy, model)) return true;
    std::vector<UniqueAddress> reachable = model.downable();
    std::erase_if(reachable,
                  [&](const UniqueAddress& node) { return sorted_contains(model.unreachable(), node); });
    return is_answering_quorum(strategy, model, reachable);
}

} // namespace

bool is_bystander(const DowningStrategy& strategy, const SbrModel& model, std::size_t monitors) {
    // More than one of three zones, but well below half: a minority need not have found all the others.
    const bool has_lost_many = 5 * model.unreachable().size() >= 2 * model.all_members().size();
    return monitors >= bystander_monitors_min && !has_lost_many && !may_have_broken_link(model) &&
           reaches_most_monitors(model, monitors) && reaches_quorum(strategy, model);
}

} // namespace muster
