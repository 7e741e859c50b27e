// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Trigger: resumes one waiting coroutine inside the call that fires it.
///
/// A Notifier resumes it behind the loop's ready work. That would delay a heartbeat on a busy loop, and cost
/// an idle node a further task for each.
#include "net/waiter.hpp"
#include <memory>
#include <utility>

namespace muster {

/// For the Runtime's thread. It remembers no fire(), so the coroutine looks for work before it waits. A wait
/// ignores cancellation: to end the coroutine, cancel its TaskGroup and then fire.
class Trigger {
public:
    explicit Trigger(net::Runtime& runtime) : lot_(net::ParkingLot::of(runtime.executor())) {}
    ~Trigger() {
        if (parked_ != nullptr) parked_->trigger = nullptr;
    }
    Trigger(const Trigger&) = delete;
    Trigger& operator=(const Trigger&) = delete;

    /// An Asio operation without a result.
    auto wait() {
        return boost::asio::async_initiate<const boost::asio::deferred_t&, void()>(Park{this},
                                                                                   boost::asio::deferred);
    }
    /// Returns when the coroutine has suspended again or ended.
    void fire() {
        if (parked_ != nullptr) parked_->resume();
    }

private:
    /// It belongs to the ParkingLot, so the coroutine is destroyed with its Runtime.
    struct Parked : net::ParkingLot::Spot {
        ~Parked() override {
            if (trigger != nullptr) trigger->parked_ = nullptr;
        }
        /// Deletes this first.
        virtual void resume() = 0;

        Trigger* trigger = nullptr;
    };
    template <class Handler>
    struct ParkedHandler final : Parked {
        explicit ParkedHandler(Handler waiting) : handler(std::move(waiting)) {}
        void resume() override {
            Handler resumed{std::move(handler)};
            delete this;
            std::move(resumed)();
        }

        Handler handler;
    };
    struct Park {
        template <class Handler>
        void operator()(Handler handler) const {
            MUSTER_ENSURE(trigger->parked_ == nullptr, "one coroutine waits at a time");
            trigger->parked_ = std::make_unique<ParkedHandler<Handler>>(std::move(handler)).release();
            trigger->parked_->trigger = trigger;
            trigger->lot_.park(*trigger->parked_);
        }

        Trigger* trigger;
    };

    net::ParkingLot& lot_;
    Parked* parked_ = nullptr;
};

} // namespace muster
