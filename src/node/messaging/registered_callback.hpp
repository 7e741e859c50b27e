// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Releases a callback of the application when its Registration ends (internals/node.md, Ended callbacks).
///
/// The tables of timers, watches and observers forget ended entries late, so they get only a reference to the
/// callback. The callback is never destroyed during its own call, nor under a lock.
#include "asks/loop_messaging.hpp"
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/sync_function.hpp>
#include <mutex>
#include <utility>
#include <vector>

namespace muster {

enum class CallbackRuns : std::uint8_t { Once, Repeatedly };

/// Thread-safe.
template <class... Arguments>
class RegisteredCallback {
public:
    using Function = SyncFunction<void(Arguments...)>;
    RegisteredCallback(CallbackRuns runs, Function function) : function_(std::move(function)), runs_(runs) {}

    /// Does nothing after release().
    void call(Arguments... arguments) {
        {
            const std::scoped_lock lock{mutex_};
            if (is_released_) return;
            ++users_;
            was_called_ = true;
        }
        const auto leave = [](RegisteredCallback* self) { self->drop_user(); };
        const std::unique_ptr<RegisteredCallback, decltype(leave)> running{this, leave};
        function_(arguments...);
    }
    bool expects_call() const {
        const std::scoped_lock lock{mutex_};
        return runs_ == CallbackRuns::Repeatedly || !was_called_;
    }
    /// Destroys the function now, or when its running call returns.
    void release() noexcept {
        {
            const std::scoped_lock lock{mutex_};
            if (std::exchange(is_released_, true)) return;
        }
        drop_user();
    }

private:
    void drop_user() noexcept {
        {
            const std::scoped_lock lock{mutex_};
            if (--users_ != 0) return;
        }
        function_ = nullptr;
    }

    Function function_;
    const CallbackRuns runs_;
    mutable std::mutex mutex_; ///< of everything below
    unsigned users_ = 1;       ///< the running calls, and one until release()
    bool was_called_ = false;
    bool is_released_ = false;
};

/// Runs `release` in a task of `loop`. Returns false if the loop is closed.
///
/// A callback may own other registrations. Those of the same loop are released by the same task, so a task
/// that was posted after the outermost end() runs after all of them.
inline bool post_callback_release(const LoopMessaging& loop, UniqueFunction<void()> release) {
    struct Releases {
        const LoopMessaging* owner;
        std::vector<UniqueFunction<void()>> nested;
    };
    static thread_local Releases* running = nullptr;
    if (running && running->owner == &loop) {
        running->nested.push_back(std::move(release));
        return true;
    }
    return loop.post([owner = &loop, first = std::move(release)]() mutable {
        Releases releases{owner, {}};
        Releases* const outer = std::exchange(running, &releases);
        first();
        while (!releases.nested.empty())
            for (auto& next : std::exchange(releases.nested, {})) next();
        running = outer;
    });
}

/// Ends the entry in a table, and then releases its callback.
template <class Callback>
class CallbackEntry final : public Registration::Entry {
public:
    CallbackEntry(Registration listed, std::shared_ptr<Callback> callback,
                  std::weak_ptr<LoopMessaging> loop) noexcept
        : listed_(std::move(listed)), callback_(std::move(callback)), loop_(std::move(loop)) {}
    ~CallbackEntry() override { listed_.detach(); }

    void end() noexcept override {
        listed_.end();
        // A callback that the loop is done with belongs to its Registration alone, and ends with it.
        const auto loop = callback_->expects_call() ? loop_.lock() : nullptr;
        if (!loop || loop->is_stopped() ||
            !post_callback_release(*loop, [callback = callback_] { callback->release(); }))
            callback_->release();
    }

private:
    Registration listed_;
    const std::shared_ptr<Callback> callback_;
    const std::weak_ptr<LoopMessaging> loop_;
};

/// `add` gets a function that calls `function`, puts it into a table of `loop`, and returns its Registration.
template <class... Arguments, class Add>
Registration register_callback(std::weak_ptr<LoopMessaging> loop, CallbackRuns runs,
                               SyncFunction<void(Arguments...)> function, const Add& add) {
    using Callback = RegisteredCallback<Arguments...>;
    auto callback = std::make_shared<Callback>(runs, std::move(function));
    Registration listed = add([callback](Arguments... arguments) { callback->call(arguments...); });
    return Registration{
        std::make_shared<CallbackEntry<Callback>>(std::move(listed), std::move(callback), std::move(loop))};
}

} // namespace muster
