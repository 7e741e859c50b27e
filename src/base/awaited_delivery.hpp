// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AwaitedDelivery: marks the delivery of an awaited tell by a transport that has no lane to pause.
///
/// The sender of an awaited tell has already been told of success, so a mailbox accepts the tell even beyond
/// the mailbox's reserve. The mailbox reports the overrun to this object, and the transport then makes
/// further awaited tells wait.
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

namespace muster::detail {

/// What a mailbox has accepted beyond its reserve.
struct MailboxOverrun {
    const void* mailbox = nullptr; ///< only compared
    /// Returns how many bytes of the overrun the mailbox has yet to work off; 0 once the mailbox has ended.
    /// Any thread. Hold no lock, because the call may destroy the mailbox and its handler.
    std::function<std::size_t()> bytes_left;
};

/// While this object lives, the tell that this thread delivers counts as awaited.
class AwaitedDelivery {
public:
    AwaitedDelivery() noexcept : outer_(std::exchange(running_here, this)) {}
    ~AwaitedDelivery() { running_here = outer_; }
    AwaitedDelivery(const AwaitedDelivery&) = delete;
    AwaitedDelivery& operator=(const AwaitedDelivery&) = delete;

    /// Null unless this thread is delivering an awaited tell.
    static AwaitedDelivery* current() noexcept { return running_here; }

    void report(MailboxOverrun found) { overrun_ = std::make_shared<const MailboxOverrun>(std::move(found)); }
    /// Null if no mailbox has reported an overrun.
    const std::shared_ptr<const MailboxOverrun>& overrun() const noexcept { return overrun_; }

private:
    static inline thread_local AwaitedDelivery* running_here = nullptr;
    AwaitedDelivery* const outer_;
    std::shared_ptr<const MailboxOverrun> overrun_;
};

} // namespace muster::detail
