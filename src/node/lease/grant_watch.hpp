// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides when another owner's grant of a lease has expired, without comparing two machines' clocks.
#include <algorithm>
#include <chrono>
#include <muster/cluster/sbr/lease.hpp>
#include <optional>
#include <string>

namespace muster {

/// What this process knows about one version of a grant, by its own monotonic clock.
struct GrantWatch {
    Instant since{};                   ///< the grant existed at this time
    std::optional<Instant> made_after; ///< it did not exist yet at this time

    /// The answer to an acquire by an owner with `own_time_to_live`: NotHeld while `owner` is known to be
    /// alive, otherwise Watching. nullopt: the grant has expired.
    std::optional<LeaseAnswer> refusal(const std::string& owner, std::chrono::milliseconds time_to_live,
                                       std::chrono::milliseconds own_time_to_live, Instant now) const {
        using std::chrono::milliseconds;
        const Duration unchanged_for = now - since;
        if (unchanged_for >= time_to_live) return std::nullopt;
        const Duration remaining = time_to_live - unchanged_for;
        const bool alive = made_after && now - *made_after < time_to_live;
        // A grant with a longer time to live than this owner's is not waited for: the settings differ.
        LeaseAnswer answer(alive || remaining > own_time_to_live ? LeaseOutcome::NotHeld
                                                                 : LeaseOutcome::Watching);
        const auto again = std::min(std::chrono::ceil<milliseconds>(remaining), own_time_to_live / 20);
        answer.watch =
            LeaseAnswer::Watch{owner, unchanged_for, time_to_live, std::max(again, milliseconds{1})};
        return answer;
    }
};

} // namespace muster
