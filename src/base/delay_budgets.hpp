// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How much delay each window may add to the round trip of a connection.
///
/// The windows of tells, of metadata and of hand-overs measure the same connection, so each sees the queues
/// of the others. The assertions say which of them must not give way to which.
#include <chrono>

namespace muster::delay_budgets {

/// transport::FlightWindow. Its margin grows with the path's delay, and a flood aims at half of the margin.
inline constexpr std::chrono::milliseconds flight_margin_min{60};
inline constexpr std::chrono::milliseconds flight_margin_max{400};
/// metadata::SendWindow grows below the first delay, and shrinks above the second.
inline constexpr std::chrono::milliseconds metadata_queueing_min{40};
inline constexpr std::chrono::milliseconds metadata_queueing_max{100};
/// sharding::HandoverWindow shrinks above this delay.
inline constexpr std::chrono::milliseconds handover_queueing_max{200};
/// Above the limit of priority tells, that window adds at most this delay, and at most one round trip. It is
/// under a tenth of the default contact time (§23.5), which is what a lease can spare before it waives
/// contact.
inline constexpr std::chrono::milliseconds handover_headroom_max{50};

static_assert(flight_margin_min <= flight_margin_max, "a longer path gets no smaller margin");
static_assert(2 * metadata_queueing_min <= metadata_queueing_max,
              "the metadata window does not shrink for its own last step of growth");
static_assert(flight_margin_min / 2 < metadata_queueing_min,
              "on a short path, the metadata window grows beside a flood that is at its aim");
static_assert(flight_margin_min < metadata_queueing_max,
              "on a short path, a flood within its margin does not shrink the metadata window");
static_assert(2 * flight_margin_min < handover_queueing_max,
              "on a short path, floods in both directions do not shrink the window of a hand-over");
// On a long path, a flood that uses its whole margin does shrink the other two windows.
static_assert(flight_margin_max / 2 <= handover_queueing_max,
              "on any path, a flood aims at no more delay than a hand-over accepts");

} // namespace muster::delay_budgets
