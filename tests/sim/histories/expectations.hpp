// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the tests of histories share.
#include "player.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <string>
#include <string_view>

namespace muster::histories {

inline bool is_safe(const Outcome& outcome) {
    return outcome.has_recovered() && !outcome.had_second_cluster();
}
inline bool never_splits(const Outcome& outcome) {
    return is_safe(outcome) && !outcome.had_revival && !outcome.had_two_sides;
}
inline bool never_ends(const Outcome& outcome) { return never_splits(outcome) && !outcome.had_no_member; }
inline bool stops_nobody(const Outcome& outcome) {
    return never_ends(outcome) && outcome.unordered_stops == 0;
}
inline bool waits_for_an_operator(const Outcome& outcome) {
    return outcome.stays_down && !outcome.had_second_cluster();
}

inline bool contains(std::string_view text, std::string_view part) {
    return text.find(part) != std::string_view::npos;
}
inline bool has_logged(const Outcome& outcome, std::string_view text) { return contains(outcome.log, text); }

using Rule = bool (*)(const Outcome&);

inline testing::AssertionResult satisfies(Rule rule, const Outcome& outcome) {
    return rule(outcome) ? testing::AssertionSuccess() : testing::AssertionFailure() << outcome.log;
}

inline testing::AssertionResult holds(Rule rule, const History& history) {
    return satisfies(rule, play(history, {.log_level = LogLevel::Off}))
           << "replay: muster-histories " << to_text(history);
}

/// Plays the history with the seeds from 1 to `seeds`.
inline testing::AssertionResult holds(Rule rule, std::string_view text, std::uint64_t seeds = 1) {
    History history = parse_history(text);
    for (history.setup.seed = 1; history.setup.seed <= seeds; ++history.setup.seed)
        if (testing::AssertionResult verdict = holds(rule, history); !verdict) return verdict;
    return testing::AssertionSuccess();
}

inline ClusterSetup setup_of(std::string_view settings) { return parse_history(settings).setup; }

inline void forbid_bootstrap(RemoteAdapterConfig& config) {
    config.daemon.cluster.bootstrap = false;
    config.daemon.cluster.bootstrap_expect = 0;
}

inline void apply_all(Player& player, std::string_view events) {
    for (const Event& event : parse_history(events).events) player.apply(event);
}

inline bool is_up(sim::World& world, std::size_t machine) {
    return world[machine].running() && world[machine].snapshot().self_status() == MemberStatus::Up;
}

/// Whether one of the machines is Up at any moment before `time`.
inline bool is_any_up_before(Player& player, Millis time, const Machines& machines) {
    sim::World& world = player.world();
    const auto is_any_up = [&] {
        return std::ranges::any_of(machines, [&](std::size_t machine) { return is_up(world, machine); });
    };
    return world.run_until(is_any_up, time - player.now());
}

inline bool are_all_up_before(Player& player, Millis time, const Machines& machines) {
    sim::World& world = player.world();
    const auto are_all_up = [&] {
        return std::ranges::all_of(machines, [&](std::size_t machine) { return is_up(world, machine); });
    };
    return world.run_until(are_all_up, time - player.now());
}

/// What `muster bootstrap` gets from the node on `machine`.
inline result<ForcedBootstrap> force_bootstrap(sim::World& world, std::size_t machine,
                                               const Machines& off = {}) {
    std::vector<Address> addresses;
    addresses.reserve(off.size());
    for (const std::size_t other : off) addresses.push_back(world[other].address);
    const auto outcome = std::make_shared<std::optional<result<ForcedBootstrap>>>();
    world[machine].daemon().force_bootstrap(
        std::move(addresses), [outcome](result<ForcedBootstrap> ended) { *outcome = std::move(ended); });
    world.run_until([&] { return outcome->has_value(); }, std::chrono::seconds{15});
    return outcome->value();
}

} // namespace muster::histories
