// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LastTells decides for one inbound session of a leaving node whether tells may still be on their way
/// (leave.md, The second round).
///
/// A sender says when it has sent all of them. But it may be dead, or may have discarded the session with its
/// connection. So each wait also ends after some silence.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <muster/time.hpp>

namespace muster::transport {

class LastTells {
public:
    /// Of a sender that has been sending: longer than a reconnect, or a pause that the cluster tolerates.
    static constexpr std::chrono::seconds silence_max{3};
    /// For the answer of a sender that has been idle for longer.
    static constexpr std::chrono::milliseconds idle_answer_max{200};

    /// Call it about once a second, and before each are_awaited(). `bytes`: all that the ordinary lane has
    /// received.
    void note_received(std::uint64_t bytes, Instant now) noexcept {
        if (bytes != received_) received_at_ = now;
        received_ = bytes;
    }
    /// Tells are undelivered, so the sender may be silent only for lack of credit. Or it shows that it lives.
    void note_backlog(Instant now) noexcept { received_at_ = now; }
    void on_tells_sent() noexcept { are_sent_ = true; }

    bool are_awaited(Instant closing_since, Instant now) const noexcept {
        return !are_sent_ && now < std::max(received_at_ + silence_max, closing_since + idle_answer_max);
    }

private:
    std::uint64_t received_ = 0;
    Instant received_at_ = Instant::min();
    bool are_sent_ = false;
};

} // namespace muster::transport
