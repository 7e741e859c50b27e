// SPDX-License-Identifier: Apache-2.0
#include "enumeration.hpp"

#include <algorithm>
#include <array>
#include <muster/sim/random.hpp>
#include <set>
#include <utility>

namespace muster::histories {
namespace {

using namespace std::chrono_literals;
using Times = std::vector<Millis>;
/// Sorted, so simultaneous events have only one order.
using Outline = std::vector<Event>;
using Outlines = std::set<Outline>;

// In an outline, these kinds stand for their variants.
constexpr Kind restart = Kind::Leave;
constexpr Kind isolation = Kind::Cut;

constexpr std::array<std::size_t, 3> first_members{1, 2, 3};
/// An added node has the lowest address, and so becomes the leader, or the highest.
constexpr std::array<std::size_t, 2> spare_machines{0, 4};
constexpr std::size_t all_variants = SIZE_MAX;

/// The lengths of events, and when an event may begin.
struct TimeGrid {
    Times restarts;
    Times isolations;
    Times after_begin{1500ms};    ///< of the previous event
    Times after_end{-1500ms, 2s}; ///< of all earlier events
};

/// A machine is added once, and has at most one restart and one isolation at a time.
bool conflicts(const Event& a, const Event& b) {
    if (a.machines != b.machines || a.kind != b.kind) return false;
    return a.kind == Kind::Start || (a.at <= b.end() && b.at <= a.end());
}

/// Inserts a copy of the outline for each further event that can begin at that time.
void extend(const Outline& outline, Millis at, const TimeGrid& grid, Outlines& out) {
    const auto add = [&](const Event& next) {
        if (std::ranges::any_of(outline, [&](const Event& event) { return conflicts(event, next); })) return;
        Outline longer = outline;
        longer.insert(std::ranges::upper_bound(longer, next), next);
        out.insert(std::move(longer));
    };
    Machines targets{first_members.begin(), first_members.end()};
    for (const Event& event : outline)
        if (event.kind == Kind::Start && event.at < at) targets.push_back(event.machines.front());

    for (const std::size_t machine : targets) {
        for (const Millis length : grid.restarts) add({at, restart, {machine}, length});
        for (const Millis length : grid.isolations) add({at, isolation, {machine}, length});
    }
    for (const std::size_t machine : spare_machines) add({at, Kind::Start, {machine}});
}

Times next_begins(const Outline& outline, const TimeGrid& grid) {
    if (outline.empty()) return {0s};
    const Millis begin = outline.back().at;
    const Millis end = std::ranges::max(outline, {}, &Event::end).end();

    Times times = grid.after_begin;
    for (Millis& time : times) time += begin;
    for (const Millis offset : grid.after_end)
        if (end > begin && end + offset > begin) times.push_back(end + offset);
    return times;
}

Outlines all_outlines(std::size_t events, const TimeGrid& grid) {
    Outlines outlines{Outline{}};
    for (std::size_t count = 0; count < events; ++count)
        for (const Outline& outline : std::exchange(outlines, {}))
            for (const Millis at : next_begins(outline, grid)) extend(outline, at, grid, outlines);
    return outlines;
}

/// The machines of `outline` are positions in an order of the first members.
void insert_in_each_order(const Outline& outline, Outlines& out) {
    auto order = first_members;
    do {
        Outline placed = outline;
        for (Event& event : placed) event.machines = {order.at(event.machines.front())};
        std::ranges::sort(placed);
        out.insert(std::move(placed));
    } while (std::ranges::next_permutation(order).found);
}

/// One node is isolated while another restarts. The third restarts too, and returns just after the isolation.
Outlines isolations_in_rollout(const Times& lengths) {
    Outlines outlines;
    for (const Millis length : lengths) {
        const Event isolated{1500ms, isolation, {2}, length};
        for (const Millis lead : Times{1500ms, 6s})
            insert_in_each_order(
                {{0s, restart, {0}, 3s}, isolated, {isolated.end() - lead, restart, {1}, lead + 500ms}},
                outlines);
    }
    return outlines;
}

/// Adds any fourth event: early in the isolation, just before its end, or when the third node has returned.
Outlines disturbed_rollouts(const Times& lengths) {
    Outlines outlines;
    for (const Outline& rollout : isolations_in_rollout(lengths)) {
        const Millis end = rollout[1].end();
        for (const Millis at : Times{6s, end - 500ms, end + 2s}) extend(rollout, at, {{1s}, {10s}}, outlines);
    }
    return outlines;
}

/// An isolated node misses the return of a removed one, which then restarts together with the third.
Outlines restarts_after_missed_join() {
    Outlines outlines;
    for (const Millis at : Times{14s, 16s, 18s})
        insert_in_each_order({{0s, restart, {0}, 12s},
                              {11s, isolation, {2}, 8s},
                              {at, restart, {0}, 1s},
                              {at, restart, {1}, 1s}},
                             outlines);
    return outlines;
}

/// A joiner becomes an elector beside a paused node, and crashes with the other member before they have
/// removed that node. That window lasts about 150 ms, so these steps are short.
Outlines crashes_after_election() {
    Outlines outlines;
    for (Millis at = 14500ms; at <= 16s; at += 100ms)
        insert_in_each_order({{0s, restart, {0}, 12s},
                              {11s, Kind::Pause, {2}, 8s},
                              {at, Kind::Crash, {0}, 1s},
                              {at, Kind::Crash, {1}, 1s}},
                             outlines);
    return outlines;
}

/// An added node is isolated during its join. After 1 ms it is usually admitted, and its Welcome is on its
/// way.
Outlines isolations_in_join() {
    Outlines outlines;
    for (const std::size_t machine : spare_machines)
        for (const Millis at : Times{1ms, 2ms})
            for (const Millis length : Times{13s, 40s})
                outlines.insert({{0s, Kind::Start, {machine}}, {at, isolation, {machine}, length}});
    return outlines;
}

/// The outlines with any one further event at one of these times.
Outlines extended(const Outlines& outlines, const Times& begins, const TimeGrid& grid) {
    Outlines longer;
    for (const Outline& outline : outlines)
        for (const Millis at : begins) extend(outline, at, grid, longer);
    return longer;
}

/// An operator on an isolated node downs the other two, which remove that node in turn. A `spare` machine is
/// isolated with it, and joins its side.
Outlines downed_majorities(Millis length, std::optional<std::size_t> spare = {}) {
    Outlines outlines;
    for (const std::size_t machine : first_members) {
        Machines others{first_members.begin(), first_members.end()};
        std::erase(others, machine);
        Outline outline{{0s, isolation, {machine}, length}, {6s, Kind::Down, others, {}, machine}};
        if (spare) {
            outline.front().machines.push_back(*spare);
            outline.push_back({10s, Kind::Start, {*spare}});
        }
        outlines.insert(std::move(outline));
    }
    return outlines;
}

/// An operator on one node downs another, before the resolver has decided. Any of the three may be isolated.
Outlines single_downs() {
    Outlines outlines;
    auto order = first_members;
    do {
        const Event down{1s, Kind::Down, {order[0]}, {}, order[1]};
        outlines.insert({down});
        for (const std::size_t machine : first_members)
            outlines.insert({{0s, isolation, {machine}, 13s}, down});
    } while (std::ranges::next_permutation(order).found);
    return outlines;
}

struct Family {
    Outlines outlines;
    std::size_t variants_max = 1; ///< of each outline
    std::size_t every = 1;        ///< one outline in this many is played
};

/// The lengths lie on both sides of failover-after (3 s), crash-after (4 s), stable-after (20 s), and the
/// time after which a side without a quorum has stopped (35 s).
std::vector<Family> families() {
    const Times lengths{500ms, 2s, 3500ms, 6s, 13s, 24s, 40s};
    const TimeGrid brief{{1s}, {10s}};
    return {
        {all_outlines(1, {lengths, lengths}), all_variants},
        {all_outlines(2, {{1s, 12s}, {2s, 13s, 40s}, {0s, 1500ms, 5s}}), 2},
        {all_outlines(3, {{1s}, {5s}}), 2},
        {all_outlines(3, {{3s}, {13s}}), 2},
        {all_outlines(3, {{12s}, {24s}, {5s}, {-1500ms}}), 2},
        {all_outlines(4, {{3s}, {13s}}), 1, 32},
        {isolations_in_rollout({13s, 18s, 24s, 40s}), all_variants},
        {disturbed_rollouts({13s, 18s}), 4},
        {restarts_after_missed_join(), 8},
        {crashes_after_election(), 2},
        {isolations_in_join(), all_variants},
        {extended(isolations_in_join(), {12s}, brief)},
        // Further events come before the two sides have formed, while they are apart, and as they meet.
        {downed_majorities(30s), all_variants},
        {extended(downed_majorities(13s), {1500ms, 8s, 11500ms, 13500ms}, brief), 2},
        {extended(downed_majorities(30s), {1500ms, 15s, 28500ms, 30500ms}, {{1s, 12s}, {10s}}), 2},
        {extended(extended(downed_majorities(30s), {1500ms, 8s}, brief), {15s, 28500ms}, brief), 1, 3},
        {extended(downed_majorities(30s, spare_machines.front()), {1500ms, 15s, 28500ms}, brief)},
        {extended(downed_majorities(30s, spare_machines.back()), {1500ms, 15s, 28500ms}, brief)},
        {single_downs(), 2},
        {extended(single_downs(), {2500ms}, brief), 1, 2},
    };
}

std::vector<Kind> variants_of(Kind kind) {
    if (kind == restart) return {Kind::Leave, Kind::Crash};
    if (kind == isolation) return {Kind::Cut, Kind::Reject, Kind::Pause};
    return {kind};
}

std::set<History> choose_variants(const History& outline, std::size_t count_max, sim::Random& random) {
    std::size_t count = 2; // with and without shards
    for (const Event& event : outline.events) count *= variants_of(event.kind).size();

    // Every second variant has shards, so two variants cover both.
    const std::uint64_t first = random.below(2);
    std::set<History> chosen;
    while (chosen.size() < std::min(count, count_max)) {
        History variant = outline;
        variant.setup.has_shards = (first + chosen.size()) % 2 == 0;
        for (Event& event : variant.events) {
            const std::vector<Kind> kinds = variants_of(event.kind);
            event.kind = kinds[random.below(kinds.size())];
        }
        chosen.insert(std::move(variant));
    }
    return chosen;
}

} // namespace

std::vector<History> enumerate_histories(const EnumerationOptions& options) {
    const ClusterSetup setup{.members = Machines(first_members.begin(), first_members.end()),
                             .failover_after = options.failover_after,
                             .seed = options.seed};
    sim::Random random{options.seed};
    std::set<History> all;
    for (const Family& family : families())
        for (const Outline& outline : family.outlines)
            if (random.below(family.every) == 0)
                all.merge(choose_variants({setup, outline}, family.variants_max, random));

    // A fixed stride could fall in step with the machines or the kinds, and always miss one.
    std::vector<History> kept;
    for (const History& history : all)
        if (random.below(options.every) == 0 && history.events.size() <= options.events_max &&
            (!options.with || has_kind(history, *options.with)))
            kept.push_back(history);
    return kept;
}

} // namespace muster::histories
