// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <array>
#include <cstdint>

namespace muster::sim::test {

/// The seeds that found.md and mutants.md recorded before load existed. Later kinds of scenario avoid them.
inline constexpr auto recorded_seeds = std::to_array<std::uint64_t>(
    {1,          2,          3,          4,          10,         19,         48,         56,
     57,         69,         82,         83,         96,         114,        119,        125,
     127,        142,        147,        349,        489,        523,        720,        1247,
     1285,       1425,       2026,       2054,       2093,       2153,       2360,       2839,
     4548,       4894,       5280,       5651,       5798,       6139,       6429,       6658,
     6964,       7511,       7989,       9849,       9894,       700003839,  1000001806, 1000004697,
     1000201082, 3000011284, 3000011754, 3001300152, 3004000094, 3006001079, 3006002193, 3006010195,
     3006010501, 3009002132, 3010000983, 3011000749, 3021012300, 4100009599});

} // namespace muster::sim::test
