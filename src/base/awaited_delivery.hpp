// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AwaitedDelivery: marks the delivery of an awaited tell by a transport that has no lane to pause.
///
/// The sender of such a tell has been told of success, so a mailbox accepts the tell even beyond its reserve.
/// The mailbox reports that here, and the transport then lets further awaited tells wait.
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

namespace muster::detail {

/// What a mailbox has accepted beyond its reserve.
struct MailboxOverrun {
    const void* mailbox = nullptr; ///< only compared
    /// How many of those bytes the mailbox has not made up for; 0 once it has ended. Any thread. Hold no
    /// lock, because the call may destroy the mailbox and its handler.
    std::function<std::size_t()> bytes_left;
};

/// The mark holds for this thread while the object lives.
class AwaitedDelivery {
public:
    AwaitedDelivery() noexcept : outer_(std::exchange(running_here, this)) {}
    ~AwaitedDelivery() { running_here = outer_; }
    AwaitedDelivery(const AwaitedDelivery&) = delete;
    AwaitedDelivery& operator=(const AwaitedDelivery&) = delete;

    /// Null outside such a delivery.
    static AwaitedDelivery* current() noexcept { return running_here; }

    void report(MailboxOverrun found) { overrun_ = std::make_shared<const MailboxOverrun>(std::move(found)); }
    /// Null if no mailbox has reported one.
    const std::shared_ptr<const MailboxOverrun>& overrun() const noexcept { return overrun_; }

private:
    static inline thread_local AwaitedDelivery* running_here = nullptr;
    AwaitedDelivery* const outer_;
    std::shared_ptr<const MailboxOverrun> overrun_;
};

} // namespace muster::detail
