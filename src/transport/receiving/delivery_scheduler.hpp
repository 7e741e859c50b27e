// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shares the loop's time for handlers among the lanes of all sessions (sessions.md, Delivery).
#include "inbound_session.hpp"
#include <vector>

namespace muster::transport {

/// Each lane is in at most one of its queues, once. Runtime's thread.
class DeliveryScheduler {
public:
    explicit DeliveryScheduler(Context& context);

    /// The lane has received a segment.
    /// `reference` refers to `session`, and is kept.
    void add(InboundSession& session, const std::weak_ptr<InboundSession>& reference, wire::Lane lane);
    /// Runs handlers now, unless they have used up the time of this loop iteration.
    void run();
    /// Tries the paused lanes again.
    void retry();
    /// The node's loop has delivered tells from detours, which can now be confirmed.
    void confirm_detoured();
    void stop();

private:
    struct Entry {
        std::weak_ptr<InboundSession> session;
        wire::Lane lane{};
    };
    void serve(Entry entry, Instant deadline);

    Context& context_;
    std::vector<Entry> ready_;
    std::vector<Entry> paused_;
    std::vector<std::weak_ptr<InboundSession>> awaiting_detours_; ///< each at most once
    DeadlineTimer next_iteration_;
    DeadlineTimer memory_poll_;
};

} // namespace muster::transport
