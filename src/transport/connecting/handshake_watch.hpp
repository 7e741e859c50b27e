// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Ends a dialled handshake whose connection is dead (transport.md, Silent handshakes).
#include "claim_check.hpp"
#include <algorithm>
#include <chrono>
#include <utility>

namespace muster::transport {

/// A dialler that waits for a reply sends nothing, so TCP does not tell it of a reset that only the acceptor
/// has seen. Silence alone is no reason to give up, since the peer may be slow or paused. Silence while the
/// peer answers on another connection is. Lives as long as the handshake. Runtime's thread.
class HandshakeWatch {
public:
    /// The silence before the first probe, beyond the handshake's round trips.
    static constexpr Duration patience_min = std::chrono::milliseconds{150};
    /// For the first encrypted handshake with an address: a seed may have hundreds waiting, and a probe is
    /// one more.
    static constexpr Duration first_tls_patience = std::chrono::milliseconds{600};
    /// After the peer has answered elsewhere. With patience_min it outlasts one retransmission (200 ms).
    static constexpr Duration grace = std::chrono::milliseconds{100};

    /// `patience` grows with each probe; the caller keeps it for its next attempt, until one succeeds.
    /// `round_trip`: how long connecting took. `give_up` is called at most once.
    HandshakeWatch(Context& context, ClaimCheck& claims, const Address& address, Duration& patience,
                   Duration round_trip, UniqueFunction<void()> give_up);

    /// A node at the address has completed a handshake on another connection.
    void peer_answers();
    bool has_given_up() const noexcept { return has_given_up_; }

private:
    /// TLS and Hello need one each, and one is for jitter.
    static constexpr int handshake_round_trips = 3;
    /// The first probe may have been reset like the handshake. After the second one the peer is most likely
    /// slow, and further probes only lengthen its queue.
    static constexpr int slow_peer_growth = 8;
    /// A longer connect has repeated its SYN.
    static constexpr Duration connect_round_trip_max = std::chrono::milliseconds{500};

    void check_at(Instant due);
    void check();

    Context& context_;
    ClaimCheck& claims_;
    const Address& address_;
    Duration& patience_;
    const Duration round_trip_;
    const Instant overdue_at_;
    UniqueFunction<void()> give_up_;
    DeadlineTimer timer_;
    Instant due_{};
    bool has_answered_ = false;
    bool has_given_up_ = false;
};

inline HandshakeWatch::HandshakeWatch(Context& context, ClaimCheck& claims, const Address& address,
                                      Duration& patience, Duration round_trip, UniqueFunction<void()> give_up)
    : context_(context), claims_(claims), address_(address), patience_(patience),
      round_trip_(std::min(round_trip, connect_round_trip_max)),
      overdue_at_(context.now() + handshake_round_trips * round_trip_ + patience_min),
      give_up_(std::move(give_up)), timer_(context.runtime, [this] { check(); }) {
    check_at(context_.now() + handshake_round_trips * round_trip_ + context_.stretched(patience_));
}

inline void HandshakeWatch::peer_answers() {
    if (std::exchange(has_answered_, true)) return;
    check_at(std::max(context_.now(), overdue_at_) + round_trip_ + context_.stretched(grace));
}

inline void HandshakeWatch::check_at(Instant due) {
    due_ = due;
    timer_.set(due);
}

inline void HandshakeWatch::check() {
    const Instant now = context_.now();
    // While handshakes queue on this loop, the peer's may well do so too, and they are not served in order.
    // After a stall of this process the reply may be waiting in the socket.
    const bool is_busy = context_.has_waiting_handshakes() || now - due_ > grace;
    if (!is_busy && has_answered_ && context_.reporter.may_dial_extra(DialPriority::High)) {
        has_given_up_ = true;
        give_up_();
    } else if (!is_busy && !has_answered_ && claims_.look_for_life(address_)) {
        // A late node backs off faster: hundreds of them may be waiting for the same seed. The wait grows
        // until it exceeds the handshake's timeout, after which no timer fires.
        patience_ = (patience_ <= patience_min ? 2 : slow_peer_growth) * context_.stretched(patience_);
        check_at(now + handshake_round_trips * round_trip_ + context_.stretched(patience_));
    } else {
        // A handshake that has been slow for long is checked less often: each check wakes the process.
        const Duration wait = has_answered_ ? grace : std::max(grace, (now - overdue_at_) / 8);
        check_at(now + std::max(wait, context_.stretched(grace)));
    }
}

} // namespace muster::transport
