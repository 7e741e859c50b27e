// SPDX-License-Identifier: Apache-2.0
#include "tries.hpp"

#include <algorithm>

namespace muster::platform {

bool is_permanent(const Error& error) {
    return error == Errc::permission_denied || error == Errc::invalid_argument || error == Errc::mismatch ||
           error == Errc::not_found;
}

Instant Tries::begin_request() {
    request_at_ = clock_.now();
    return std::min(deadline_, request_at_ + std::max((deadline_ - request_at_) / 2, request_time_min));
}

bool Tries::retry_after(const Error& error) {
    // The last requests are short, so their timeout says less than a server's earlier reply.
    const bool says_less = error == Errc::timed_out && cause_ && *cause_ != Errc::illegal_transition;
    if (!says_less) cause_ = error;
    if (is_permanent(error) || error == Errc::cancelled) return false;
    const Instant now = clock_.now();
    const Duration left = deadline_ - now;
    if (left <= back_off.first) return false;
    // The pause counts from the start of the request, so none follows a request that hung.
    const Instant due = std::min(request_at_ + back_off.after(pauses_++), now + left / 2);
    return due <= now || clock_.sleep_until(due);
}

} // namespace muster::platform
