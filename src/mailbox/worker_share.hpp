// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WorkerShare: a token bucket that admits the tells of local workers to a mailbox which other senders keep
/// full (flow-control.md, Beside an endless stream). The workers would otherwise wait for room for ever.
///
/// The bucket starts empty, refills at a quarter of the mailbox's progress, and holds half a mailbox.
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace muster::detail::mail {

/// Not thread-safe.
class WorkerShare {
public:
    /// The limits of the mailbox.
    WorkerShare(std::size_t tells_max, std::size_t bytes_max) noexcept
        : tells_max_(price_of(tells_max) / 2), bytes_max_(price_of(bytes_max) / 2) {}

    /// The mailbox has taken a tell of this size.
    void refill(std::size_t bytes) noexcept {
        tells_ = std::min(tells_ + 1, tells_max_);
        bytes_ = std::min(bytes_ + static_cast<std::int64_t>(bytes), bytes_max_);
    }
    bool is_empty() const noexcept { return tells_ <= 0 || bytes_ <= 0; }
    /// A tell may overdraw the bucket, so no tell is too large for it.
    bool try_take(std::size_t bytes) noexcept {
        if (is_empty()) return false;
        tells_ -= price_of(1);
        bytes_ -= price_of(bytes);
        return true;
    }

private:
    static std::int64_t price_of(std::size_t amount) noexcept {
        return 4 * static_cast<std::int64_t>(amount);
    }

    const std::int64_t tells_max_;
    const std::int64_t bytes_max_;
    std::int64_t tells_ = 0;
    std::int64_t bytes_ = 0;
};

} // namespace muster::detail::mail
