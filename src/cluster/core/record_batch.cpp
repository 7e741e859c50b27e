// SPDX-License-Identifier: Apache-2.0
#include "record_batch.hpp"

#include "emit.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// The leader's work for a version grows with the number of members.
constexpr Duration record_window_per_member = std::chrono::milliseconds{1};

} // namespace

void RecordBatch::on_written(Instant now) noexcept {
    const auto members = static_cast<Duration::rep>(core_.gossip().members().size());
    // The reaper writes whatever is due, so a record is never later than detection_max() allows.
    window_end_ = now + std::min<Duration>(health_.stretch(record_window_per_member * members),
                                           core_.settings().unreachable_nodes_reaper_interval);
}

bool RecordBatch::defers(Instant now, Effects& out) {
    if (now >= window_end_) return false;
    if (!std::exchange(is_timer_set_, true)) {
        count(out, "cluster.reaper.batched");
        set_timer(out, CoreTimer::RecordWindow, 0, window_end_ - now);
    }
    return true;
}

} // namespace muster
