// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets the simulator count the calls of application code (internals/time-budgets.md, The check).
#include <atomic>

namespace muster::net {

/// While it lives, it sees the calls on the thread that has constructed it.
class ApplicationCallObserver {
public:
    ApplicationCallObserver(const ApplicationCallObserver&) = delete;
    ApplicationCallObserver& operator=(const ApplicationCallObserver&) = delete;

protected:
    ApplicationCallObserver() noexcept;
    ~ApplicationCallObserver();

private:
    friend void note_application_call() noexcept;
    virtual void on_call() noexcept = 0;
    static void notify() noexcept;

    /// Spares a real node the access to a thread-local variable, which is a call in a shared library.
    static std::atomic<bool> was_ever_used;
    ApplicationCallObserver* const outer_;
};

/// Before each call of a handler, hook or callback.
inline void note_application_call() noexcept {
    if (ApplicationCallObserver::was_ever_used.load(std::memory_order_relaxed)) [[unlikely]]
        ApplicationCallObserver::notify();
}

} // namespace muster::net
