// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The callbacks of ClusterDaemonHandle::on_session_ended.
#include "base/sweep_threshold.hpp"
#include <atomic>
#include <functional>
#include <memory>
#include <muster/node/dispatcher.hpp>
#include <mutex>
#include <utility>
#include <vector>

namespace muster {

/// Thread-safe. Callbacks are called and destroyed outside the lock.
class SessionObservers {
public:
    using Callback = std::function<void(const SessionEnd&)>;

    Registration add(Callback callback) {
        auto added = std::make_shared<Observer>(std::move(callback));
        Observers before;
        const std::scoped_lock lock{mutex_};
        if (sweep_.is_reached(observers_.size())) before = observers_; // destroyed after the lock
        sweep_.sweep_if_reached(observers_, [](const auto& observer) { return observer->is_over.load(); });
        observers_.push_back(added);
        return Registration{std::move(added)};
    }
    void notify(const SessionEnd& end) {
        std::unique_lock lock{mutex_};
        const Observers current = observers_;
        lock.unlock();
        for (const auto& observer : current)
            if (!observer->is_over) observer->callback(end);
    }

private:
    struct Observer final : Registration::Entry {
        explicit Observer(Callback call) : callback(std::move(call)) {}
        void end() noexcept override { is_over = true; }
        Callback callback;
        std::atomic<bool> is_over{false};
    };
    using Observers = std::vector<std::shared_ptr<Observer>>;

    std::mutex mutex_;
    Observers observers_;
    SweepThreshold sweep_;
};

} // namespace muster
