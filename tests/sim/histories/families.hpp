// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Histories that are too long for the enumeration. Each family aims at one way to a second cluster, or to an
/// outage that needs an operator.
#include "history.hpp"

namespace muster::histories {

/// In both families, every machine returns and every fault ends.
enum class RandomFamily : std::uint8_t {
    /// A node is isolated while others restart or are added, so the votes move on without it. The members
    /// that it knows then restart and reach it, but not the new ones.
    Moving,
    /// After some restarts and isolations, machines lose power. Some of them return, while the others stay
    /// off, cut off or frozen for so long that notes can form a cluster. That may happen twice.
    Outages,
};

struct FamilyOptions {
    std::optional<RandomFamily> family{}; ///< absent: both
    std::optional<std::size_t> nodes{};   ///< 3 to 7; absent: 3 to 5 in random histories, and otherwise 3
    /// In random histories, all or some machines then have a folder, and disks fail.
    bool has_folders = false;
    std::uint64_t seed = 1; ///< of the first history; each further one has the next
};

/// These throw std::invalid_argument for an unknown family, or a number of nodes that is out of range.
RandomFamily parse_family(std::string_view text);
std::vector<History> draw_histories(std::size_t count, const FamilyOptions& options);
/// One machine is off for good, beside each of eleven other events. Each machine takes each part.
std::vector<History> double_events(const FamilyOptions& options);

} // namespace muster::histories
