// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Blames the members that lack descriptors or memory for their broken links (protocol.md §15.4, Shortages).
/// This only chooses what is put to the vote, so a wrong or missing report cannot split the cluster.
#include "failure_history.hpp"

namespace muster {

/// Takes the broken links that `with_shortage` (sorted) explain out of `grounds`. Returns the verdict on
/// those members, which is Stay unless a healthy majority remains, or nullopt if they explain no link.
/// `model` must have an electorate.
std::optional<DowningVerdict> verdict_on_shortages(const DowningStrategy& strategy, const SbrModel& model,
                                                   std::span<const UniqueAddress> with_shortage,
                                                   DowningGrounds& grounds);

} // namespace muster
