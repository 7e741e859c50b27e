// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LeaveWaiter is the one way in which a stopping node waits: it polls a backlog until that is finished or
/// its time is up, and logs a long wait.
#include "mailbox/letters.hpp"
#include "net/runtime_gate.hpp"
#include "node/leave_steps.hpp"
#include <functional>
#include <memory>
#include <muster/net/task_group.hpp>
#include <string>

namespace muster {

/// The node's loop.
class LeaveWaiter {
public:
    static constexpr std::chrono::seconds log_after{2};
    static constexpr std::chrono::seconds log_interval{5};
    /// The end of a wait that began at the argument. It is asked at each poll, because an exit deadline may
    /// be set at any time.
    using End = std::function<Instant(Instant began)>;
    using Start = std::function<void(mail::Token token)>;

    LeaveWaiter(net::Runtime& runtime, std::shared_ptr<RuntimeGate> gate) noexcept
        : runtime_(runtime), gate_(std::move(gate)) {}

    /// True if the backlog was finished, and false if it was given up or the wait was cancelled.
    net::Task<bool> work_off(std::shared_ptr<detail::LeaveBacklog> backlog, End end);
    /// Calls `start` with a token, and waits until its last copy is released, on any thread.
    net::Task<bool> pass_token(Start start, End end, std::string description);

private:
    net::Task<bool> poll(std::shared_ptr<detail::LeaveBacklog> backlog, End end,
                         std::shared_ptr<net::Notifier> wake);
    void explain(const detail::LeaveBacklog& backlog, Instant now, Instant end);

    net::Runtime& runtime_;
    const std::shared_ptr<RuntimeGate> gate_;
    Instant next_log_at_ = Instant::min();
};

} // namespace muster
