// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LoopProbe: finds out whether another loop, a worker or an I/O loop, still runs the tasks that are posted
/// to it.
#include "base/ensure.hpp"
#include <atomic>
#include <memory>

namespace muster::net {

/// At most one probe is under way, so none pile up on a stalled loop. It reads no clock: whoever looks at
/// is_pending() decides how long is too long.
class LoopProbe {
public:
    /// Returns the reply, a function for the task that the caller posts. It may run on any thread, and after
    /// this object has ended.
    [[nodiscard]] auto begin() {
        const bool was_pending = is_pending_->exchange(true);
        MUSTER_ENSURE(!was_pending, "a loop gets the next probe after its reply to the last");
        return [is_pending = is_pending_] { is_pending->store(false); };
    }
    bool is_pending() const noexcept { return is_pending_->load(); }

private:
    std::shared_ptr<std::atomic<bool>> is_pending_ = std::make_shared<std::atomic<bool>>(false);
};

} // namespace muster::net
