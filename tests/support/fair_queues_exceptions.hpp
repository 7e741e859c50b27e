// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tests that keep their own settings under MUSTER_TEST_FAIR_QUEUES (io_loops_switch.cpp).
///
/// Each expects a behaviour that fair-queues is meant to change. Any other failure with the setting is a
/// defect, and does not belong here.
#include <array>

namespace muster::test {

/// Shell patterns for the whole name of a test.
inline constexpr std::array fair_queues_exceptions{
    // These choose the setting for each node.
    "*WithoutFairQueues*",
};

} // namespace muster::test
