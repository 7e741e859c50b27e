// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A stream is a named series of events, which its one producer numbers from 1. Its entity takes each number
/// once and in order, counts the event, and publishes it. It does not store the events.
#include <cstdint>
#include <muster/sharding/durable_actor.hpp>
#include <muster/sharding/topics.hpp>
#include <string>

namespace streaming {

struct Event {
    static constexpr auto manifest = "event";
    std::string stream;
    std::uint64_t number = 0;
    std::string text;
};
struct Progress {
    std::uint64_t last = 0;  // all events up to this number are counted
    std::uint64_t bytes = 0; // of their texts
};
struct GetProgress {
    static constexpr auto manifest = "get-progress";
    using Reply = Progress;
};

struct Stream : muster::DurableActor<Stream, Event, GetProgress> {
    explicit Stream(const muster::Topics& node_topics) : topics(node_topics) {}
    const muster::Topics& topics;
    Progress state;

    void on(const Event& event) {
        if (event.number != state.last + 1) return; // a repetition, or it follows a lost event
        state.last = event.number;
        state.bytes += event.text.size();
        entity_context().publish(topics, "events/" + event.stream, event);
    }
    Progress on(GetProgress) const { return state; }
};

} // namespace streaming
