// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Makes a full mailbox hold a whole lane, and not only its own recipient.
#include <gtest/gtest.h>
#include <memory>
#include <muster/sim/world.hpp>
#include <string>
#include <vector>

namespace muster::test {

/// Fills the table of held recipients that `to` keeps for the lane from `from`, until the result is
/// destroyed.
[[nodiscard]] inline std::vector<std::shared_ptr<void>>
use_up_held_paths(sim::Network& network, ClusterDaemonHandle& from, ClusterDaemonHandle& to) {
    constexpr std::size_t held_paths_max = 4096;
    std::vector<std::shared_ptr<void>> holds;
    const auto fill_table = [&](const Delivery& first) {
        while (holds.size() < held_paths_max)
            holds.push_back((*first.raw().gate)->hold_recipient_at("/" + std::to_string(holds.size())));
    };
    const Registration filler = to.receive("/fill", fill_table).value();
    EXPECT_EQ(from.tell(to.address(), {.target_path = "/fill"}), TellResult::Queued);
    network.run_for(std::chrono::milliseconds{100});
    EXPECT_EQ(holds.size(), held_paths_max);
    return holds;
}

} // namespace muster::test
