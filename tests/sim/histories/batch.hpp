// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Plays many histories. The process forks where two histories diverge, so their common prefix is simulated
/// once, and a failed assertion in a node ends only the histories that reach it.
#include "outcome.hpp"
#include <functional>
#include <span>

namespace muster::histories {

/// `histories` must be sorted. `report` runs in a child process, in up to `jobs` of them at once. A history
/// whose process dies gets no report.
void play_batch(std::span<const History> histories, std::size_t jobs,
                const std::function<void(const History&, const Outcome&)>& report);

} // namespace muster::histories
