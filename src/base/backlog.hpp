// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Backlog: one sample of a queue that is full. Each layer samples its own queues, and the node's
/// BacklogMonitor reports those that stay full.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace muster::detail {

struct Backlog {
    /// Causes come before their symptoms: a full mailbox fills a topic's window, or pauses a lane.
    /// Deadlock is a queue to the peer `name` that does not advance, while a lane from that peer is held.
    /// Recipient is a recipient that is paused at a sender. The receiver samples that sender's excess as
    /// `bytes`, and the sender samples the refused tells as `dropped`.
    enum class Kind : std::uint8_t { Mailbox, Topic, Shard, Lane, Deadlock, Recipient };
    /// Neither direction has advanced for so long at the first sample of a Deadlock.
    static constexpr std::chrono::seconds deadlock_sampled_after{5};

    Kind kind{};
    std::string name;
    std::optional<std::size_t> messages{}; ///< absent if the queue counts only bytes
    std::size_t bytes = 0;
    std::uint64_t dropped = 0; ///< messages dropped or refused since the previous sample
};

} // namespace muster::detail
