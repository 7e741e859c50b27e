// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DroppedSubscriptions: warns of a subscription whose handle is destroyed or overwritten in the loop
/// iteration that made it, before it has delivered anything. Its program has probably not kept the handle.
#include "base/once_a_minute.hpp"
#include "send_budget.hpp"
#include <muster/net/runtime.hpp>
#include <string>
#include <thread>

namespace muster::net {

/// Thread-safe.
class DroppedSubscriptions {
public:
    /// Outside a loop there are no iterations, so a subscription must also end within this time. A discarded
    /// handle lives for microseconds, and a thread that waits for a message keeps it for longer.
    static constexpr std::chrono::microseconds lifetime_max_outside_loop{500};

    /// Counts the operations that this thread has started with use_future. Each ends an iteration, because
    /// the thread waits for it, however briefly.
    static std::uint64_t& started_futures() noexcept {
        static thread_local std::uint64_t count = 0;
        return count;
    }

    /// When and where a subscription was made. Take it last, so that subscribing adds nothing to the
    /// lifetime.
    struct Start {
        static Start now(const Runtime& runtime) noexcept {
            return {std::this_thread::get_id(), SendBudget::of_this_thread().number() + started_futures(),
                    runtime.monotonic_now()};
        }

        std::thread::id thread{};
        std::uint64_t iteration = 0;
        Instant time{};
    };

    /// The calling thread discards a subscription to `subject` that has delivered nothing.
    void on_end_without_delivery(const Start& start, Runtime& runtime, std::string subject) {
        const Start end = Start::now(runtime);
        const bool is_in_loop = SendBudget::of_this_thread().loop() != nullptr;
        if (end.thread != start.thread || end.iteration != start.iteration) return;
        if (!is_in_loop && end.time - start.time > lifetime_max_outside_loop) return;
        if (!warning_.is_due(end.time)) return;
        runtime.log().warning(
            "node.subscription.dropped", {},
            {{"to", std::move(subject)},
             {"advice", "it has ended at once; keep the result of subscribe() or read() for "
                        "as long as you need its messages"}});
    }

private:
    OnceAMinute warning_;
};

} // namespace muster::net
