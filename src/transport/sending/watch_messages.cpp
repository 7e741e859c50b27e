// SPDX-License-Identifier: Apache-2.0
#include "watch_messages.hpp"

#include "lane_queue.hpp"
#include <algorithm>
#include <muster/wire/frame.hpp>

namespace muster::transport {

Outbox::Put WatchMessages::put(const Tell& message, const LargeTellsAhead& large) {
    const std::scoped_lock lock{mutex_};
    if (lane_.outbox().probe(0) == Outbox::Put::Closed) return Outbox::Put::Closed;
    if (bytes_ >= bytes_max) return Outbox::Put::Full;

    messages_.push_back({.frame = whole_frame_of(message, wire::tell_frame_bytes(message)),
                         .own = lane_.mark_tells(),
                         .large = large,
                         .large_marks = {}});
    for (const wire::Lane lane : wire::all_lanes)
        if (large[lane] != nullptr) messages_.back().large_marks[lane] = large[lane]->mark_tells();
    bytes_ += sizeof(Message) + messages_.back().frame.size();
    place_admitted();
    // The writer may have taken all predecessors meanwhile, and gone to sleep.
    return messages_.size() == 1 ? Outbox::Put::Wake : Outbox::Put::Queued;
}

void WatchMessages::find_places() {
    const std::scoped_lock lock{mutex_};
    place_admitted();
}

void WatchMessages::place_admitted() {
    while (placed_ != messages_.size() && lane_.place(messages_[placed_].own)) ++placed_;
}

bool WatchMessages::is_first_due() {
    place_admitted();
    if (placed_ == 0) return false;
    Message& first = messages_.front();
    return lane_.outbox().progress().has_passed(first.own.position) &&
           std::ranges::all_of(wire::all_lanes, [&](wire::Lane lane) {
               LaneQueue* const queue = first.large[lane];
               LaneMark& mark = first.large_marks[lane];
               return queue == nullptr || (queue->place(mark) && queue->large().has_taken(mark.large_calls));
           });
}

bool WatchMessages::has_due() {
    const std::scoped_lock lock{mutex_};
    return is_first_due();
}

Outbox::Batch WatchMessages::take(std::vector<Slice>& out) {
    const std::scoped_lock lock{mutex_};
    Outbox::Batch batch;
    for (; is_first_due(); pop()) {
        out.push_back(messages_.front().frame);
        batch.bytes += out.back().size();
        ++batch.frames;
    }
    return batch;
}

void WatchMessages::pop() noexcept {
    bytes_ -= sizeof(Message) + messages_.front().frame.size();
    messages_.pop_front();
    if (placed_ != 0) --placed_;
    if (marked_ != 0) --marked_;
}

void WatchMessages::mark() {
    const std::scoped_lock lock{mutex_};
    marked_ = messages_.size();
}

std::size_t WatchMessages::drop_marked() {
    const std::scoped_lock lock{mutex_};
    const std::size_t dropped = marked_;
    while (marked_ != 0) pop();
    return dropped;
}

} // namespace muster::transport
