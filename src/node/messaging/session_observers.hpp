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

    /// A session that has lost only muster's own messages concerns only the library's services.
    enum class For : std::uint8_t { Application, Service };

    Registration add(Callback callback, For whom = For::Application) {
        auto added = std::make_shared<Observer>(std::move(callback));
        added->whom = whom;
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
            if (!observer->is_over && (end.unconfirmed != 0 || observer->whom == For::Service))
                observer->callback(end);
    }

private:
    struct Observer final : Registration::Entry {
        explicit Observer(Callback call) : callback(std::move(call)) {}
        void end() noexcept override { is_over = true; }
        Callback callback;
        For whom = For::Application;
        std::atomic<bool> is_over{false};
    };
    using Observers = std::vector<std::shared_ptr<Observer>>;

    std::mutex mutex_;
    Observers observers_;
    SweepThreshold sweep_;
};

} // namespace muster
