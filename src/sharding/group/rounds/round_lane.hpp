// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RoundLane: numbers the messages to one host as 0.3.0 does, so that a round can wait until they are
/// handled.
#include "../envelope.hpp"
#include "../lane.hpp"
#include <mutex>

namespace muster::sharding {

/// Thread-safe. Once a shard is paused, last_sent() covers every message that went to it.
class RoundLane {
public:
    RoundLane(const NodeServices& node, const Lane& lane, std::uint64_t first_sequence) noexcept
        : node_(node), lane_(lane), sequence_(first_sequence) {}

    /// As Lane::send.
    TellResult send(const Tell& tell, Envelope envelope, const std::shared_ptr<SentAsk>& ask,
                    std::chrono::milliseconds timeout);
    std::uint64_t last_sent() const;
    void send_marker();
    /// After the last message: whether the host has handled all. Poll it on one thread.
    bool confirm();

private:
    class Confirmation;

    const NodeServices& node_;
    const Lane& lane_;
    std::shared_ptr<Confirmation> confirmation_;
    mutable std::mutex mutex_; ///< of everything below
    std::uint64_t sequence_;
    std::uint64_t last_sent_ = 0;
};

} // namespace muster::sharding
