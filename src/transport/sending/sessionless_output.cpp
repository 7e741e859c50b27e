// SPDX-License-Identifier: Apache-2.0
#include "sessionless_output.hpp"

namespace muster::transport {
namespace {

/// Large enough to amortise the system call, small enough that a heartbeat does not wait long behind it.
constexpr std::size_t send_bytes_max = 128 * 1024;
/// A Goodbye waits this long for a peer that grants no credit.
constexpr std::chrono::milliseconds goodbye_patience{1000};

} // namespace

/// One lane per send, in turn: the peer tolerates only one send beyond its credit.
std::size_t SessionlessOutput::collect(SendBatch& batch) {
    if (credit_.is_used_up()) return 0;
    for (std::size_t tried = 0; tried < wire::all_lanes.size() && taken_.bytes == 0; ++tried) {
        lane_ = queues_.find(wire::all_lanes[turn_++ % wire::all_lanes.size()]);
        if (lane_) taken_ = lane_->take(parts_, send_bytes_max);
    }
    credit_.spend(taken_.bytes);
    batch.add_all(parts_);
    return taken_.tells;
}

void SessionlessOutput::written(bool succeeded) {
    if (taken_.bytes == 0) return;
    (succeeded ? context_.counters.tells_sent : context_.counters.tells_lost).add(taken_.tells);
    lane_->release(std::exchange(taken_, {}));
}

std::optional<Instant> SessionlessOutput::flush_deadline(wire::GoodbyeReason /*reason*/) {
    if (!credit_.is_used_up() || queues_.empty()) return std::nullopt;
    if (!goodbye_at_) goodbye_at_ = context_.now() + goodbye_patience;
    return goodbye_at_;
}

void SessionlessOutput::detach() {
    context_.counters.tells_lost.add(queues_.sum(&LaneQueue::drop_unfinished));
    queues_.suspend(false);
}

} // namespace muster::transport
