// SPDX-License-Identifier: Apache-2.0
#include "tell_delivery.hpp"

namespace muster::transport {

void TellDelivery::hold(Buffer& source) {
    if (hold_ && hold_->repoint(&source)) return;
    drop_hold();
    hold_ = ReceiveHold::create(context_.retained, source);
    held_ = Slice::adopt(hold_, {});
}

/// If a sink retained a payload, it keeps the whole buffer, which is counted.
void TellDelivery::drop_hold() noexcept {
    if (!hold_) return;
    hold_->charge();
    hold_ = nullptr;
    held_ = Slice{};
}

} // namespace muster::transport
