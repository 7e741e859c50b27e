// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The resolver's model without the records that its node does not believe (protocol.md §4.6).
///
/// Only with an electorate does a joiner take the blame for its broken links (§15.4). Without one, these
/// functions leave nothing out.
#include <muster/cluster/sbr/model.hpp>
#include <optional>
#include <vector>

namespace muster {

/// The members that are unreachable only by such records. Sorted.
std::vector<UniqueAddress> accused_by_joiners_only(const SbrModel& model);
/// A model in which those members are reachable. Nothing if there are none.
std::optional<SbrModel> credible_model(const SbrModel& model);
/// As unheard(), without those members.
std::vector<UniqueAddress> credibly_unheard(const SbrModel& model);

} // namespace muster
