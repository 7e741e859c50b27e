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
    /// Awaited is a paused recipient for which an async_tell of this node waits. That is ordinary
    /// backpressure, and is reported only as the `awaited` of a MailboxDeadlock: a full mailbox `name` that
    /// handles nothing meanwhile.
    enum class Kind : std::uint8_t {
        Mailbox,
        Topic,
        Shard,
        Lane,
        Deadlock,
        Recipient,
        Awaited,
        MailboxDeadlock
    };
    /// Neither direction has advanced for so long at the first sample of a Deadlock.
    static constexpr std::chrono::seconds deadlock_sampled_after{5};
    /// The same for a MailboxDeadlock. Its fifth sample is reported, which is after 10 s.
    static constexpr std::chrono::seconds mailbox_deadlock_sampled_after{6};

    Kind kind{};
    std::string name;
    std::optional<std::size_t> messages{}; ///< absent if the queue counts only bytes
    std::size_t bytes = 0;
    std::uint64_t dropped = 0;  ///< messages dropped or refused since the previous sample
    std::uint64_t activity = 0; ///< of a mailbox: changes whenever it handles a message
    std::string awaited{};
};

} // namespace muster::detail
