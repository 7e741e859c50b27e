// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Notifies a coroutine from any thread, also while its Runtime is being destroyed.
#include <memory>
#include <muster/net/task_group.hpp>
#include <mutex>
#include <utility>

namespace muster::transport::atomr {

class Wakeup : public std::enable_shared_from_this<Wakeup> {
public:
    Wakeup(net::Runtime& runtime, net::Notifier& notifier) noexcept
        : runtime_(&runtime), notifier_(&notifier) {}

    /// Any thread. Does nothing after close().
    void wake() {
        const std::scoped_lock lock{mutex_};
        if (runtime_ == nullptr || is_posted_) return;
        runtime_->post([self = shared_from_this()] { self->notify(); });
        is_posted_ = true;
    }
    /// On the Runtime's thread, before the notifier or the Runtime is gone.
    void close() {
        const std::scoped_lock lock{mutex_};
        runtime_ = nullptr;
    }

private:
    void notify() {
        const std::scoped_lock lock{mutex_};
        is_posted_ = false;
        if (runtime_ != nullptr) notifier_->notify();
    }

    std::mutex mutex_;
    net::Runtime* runtime_;
    net::Notifier* notifier_;
    bool is_posted_ = false;
};

} // namespace muster::transport::atomr
