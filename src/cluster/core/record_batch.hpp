// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Batches the accusations and withdrawals of one monitor, as Rapid batches its alerts (protocol.md §12.4).
#include "cluster/failure/local_health.hpp"
#include "core_state.hpp"
#include <muster/cluster/protocol/effects.hpp>

namespace muster {

/// Each change of a monitor's records is a version that the leader must merge. The first one is written at
/// once, and opens a window. What the detectors find within it is written at its end, in one change, so an
/// accusation that is refuted by then is never written. Reads no clock.
class RecordBatch {
public:
    RecordBatch(const CoreState& core, const LocalHealth& health) noexcept : core_(core), health_(health) {}

    /// This node has changed its records.
    void on_written(Instant now) noexcept;
    /// True: the records must wait for the timer, which is set.
    bool defers(Instant now, Effects& out);
    void on_timer() noexcept { is_timer_set_ = false; }

private:
    const CoreState& core_;
    const LocalHealth& health_;
    Instant window_end_ = Instant::min();
    bool is_timer_set_ = false;
};

} // namespace muster
