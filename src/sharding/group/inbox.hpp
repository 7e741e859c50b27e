// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Inbox: received messages that wait for the host's executor or for the lease. Thread-safe.
#include "kept_message.hpp"
#include <atomic>
#include <deque>
#include <memory>
#include <muster/time.hpp>
#include <mutex>
#include <vector>

namespace muster::sharding {

/// The sequence number of a sender's last handled message.
using Handled = std::shared_ptr<std::atomic<std::uint64_t>>;

class Inbox {
public:
    /// From here on a sender's lane is paused, until half has been handled.
    static constexpr std::size_t pause_bytes = std::size_t{1} << 20;
    /// Without a handled message for this long the lanes resume, because they also carry other tells.
    static constexpr std::chrono::seconds pause_time_max{30};
    /// From here on they stay paused, so that no accepted message is dropped.
    static constexpr std::size_t unpaused_bytes_max = std::size_t{64} << 20;
    /// For senders that cannot be paused at once.
    static constexpr std::size_t bytes_max = std::size_t{256} << 20;

    struct Item {
        KeptMessage message;
        std::optional<UniqueAddress> from;
        std::shared_ptr<DeliveryGate> gate;
        Handled handled; ///< null if the sender is no participant
    };

    /// False if it is full.
    bool put(const ReceivedTell& tell, Handled handled);
    /// Null if it is empty. Valid until pop(); both are for one thread at a time.
    const Item* front();
    void pop();
    bool is_empty() const noexcept { return bytes_ == 0; }
    bool has_pauses() const noexcept { return has_pauses_; }
    /// Call it regularly while has_pauses().
    void age_pauses(Duration elapsed);

private:
    using Pause = std::pair<std::shared_ptr<DeliveryGate>, std::shared_ptr<void>>;

    bool may_pause() const noexcept { return paused_for_ < pause_time_max || bytes_ >= unpaused_bytes_max; }

    std::mutex mutex_;
    std::deque<Item> items_;
    std::atomic<std::size_t> bytes_{0};
    std::vector<Pause> pauses_;
    std::atomic<bool> has_pauses_{false};
    Duration paused_for_{}; ///< since the last pop()
};

} // namespace muster::sharding
