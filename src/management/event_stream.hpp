// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Server-sent events on their way to one client, who may stop reading. Runtime's thread.
#include <cstddef>
#include <deque>
#include <functional>
#include <muster/node/event_bus.hpp>
#include <string>

namespace muster::management {

/// A bounded buffer of text. When events come faster than the client reads, the stream ends: the client
/// notices, connects again and gets the current state, instead of missing something in the middle.
class EventStream {
public:
    explicit EventStream(std::size_t unread_bytes_max) noexcept : unread_bytes_max_(unread_bytes_max) {}

    /// Events of the current state that one take() turns into text.
    static constexpr std::size_t piece_events_max = 256;

    void add(const ClusterEvent& event);
    /// What add() brought so far is the current state. It has room whatever its size, as references to
    /// members that the node holds anyway.
    void state_is_complete() noexcept { is_state_complete_ = true; }
    /// The next piece of the current state; after the last one everything that waits to be sent.
    std::string take();
    bool has_state_left() const noexcept { return !state_.empty(); }
    /// Whether the client was too slow; then nothing is added any more.
    bool overflown() const noexcept { return overflown_; }
    /// Called when there is something to take, or the stream overflowed.
    void on_change(std::function<void()> changed) { changed_ = std::move(changed); }
    /// Keeps the subscription for as long as the stream lives.
    void feed_by(SubscriptionHandle subscription) noexcept { subscription_ = std::move(subscription); }

private:
    std::size_t unread_bytes_max_;
    std::deque<ClusterEvent> state_;
    bool is_state_complete_ = false;
    std::string unread_;
    bool overflown_ = false;
    std::function<void()> changed_;
    SubscriptionHandle subscription_;
};

} // namespace muster::management
