// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Storage holds what all loops of one type on one node share of their EntityStore: the store itself, the
/// meter of its calls, and the clocks that time its rows. Any thread may use it.
#include "entities/store/store_meter.hpp"
#include "expiry_clock.hpp"
#include "majority_clock.hpp"
#include "node/node_internals.hpp"
#include "store_alarms.hpp"
#include <atomic>
#include <boost/asio/use_awaitable.hpp>
#include <limits>
#include <muster/sharding/entity_store.hpp>
#include <mutex>

namespace muster::sharding {

/// Every reminder is due by then.
inline constexpr WallTime end_of_time{std::numeric_limits<std::int64_t>::max()};

class Storage {
public:
    Storage(NodeInternals node, std::string type, std::shared_ptr<EntityStore> store);

    const std::shared_ptr<const StoreScope>& scope() const noexcept { return scope_; }
    /// Null after stop().
    std::shared_ptr<EntityStore> store() const;
    void stop();

    StoreAlarms& alarms() const noexcept { return *alarms_; }

    /// EntityStore::database_reconnects(), or 0.
    std::uint32_t reconnects() const noexcept { return reconnects_ ? reconnects_->load() : 0; }
    /// The time for kept replies. `now` has this node's clocks.
    TimeBounds time_bounds(Now now) const;
    HostsClock& hosts_clock() noexcept { return hosts_clock_; }
    /// The time for reminders and sends.
    MajorityClock& majority_clock() noexcept { return majority_clock_; }

    /// For the calls of entities, which tell StoreHealth more than its probes do.
    void note_outcome(bool has_succeeded) noexcept {
        std::atomic<bool>& flag = has_succeeded ? has_success_ : has_failure_;
        if (!flag.load(std::memory_order_relaxed)) flag = true;
    }
    bool take_success() noexcept { return has_success_.exchange(false); }
    bool take_failure() noexcept { return has_failure_.exchange(false); }

    /// A key has ended with this row, which has no state. If too many wait, it is left to a RowLap.
    void note_erased(UnusedRow row);
    /// Some of those, as many as fit into one tell.
    std::vector<UnusedRow> take_erased();

    /// For a call that begins now.
    template <class T>
    EntityStore::Done<T> metered(UniqueFunction<void(result<T>)> done, bool is_timed = true) const {
        if (!meter_) return done;
        ++meter_->waiting_calls;
        return [meter = meter_, began_at = meter_->begin(), is_timed,
                done = std::move(done)](result<T> outcome) mutable {
            const bool has_failed = !outcome && outcome.error() != Errc::fenced;
            --meter->waiting_calls;
            meter->end(began_at, has_failed ? 0 : 1, is_timed);
            if (has_failed)
                meter->fail(outcome.error(),
                            outcome.error() == Errc::unreachable || outcome.error() == Errc::timed_out);
            done(std::move(outcome));
        };
    }

    /// Awaits `start(store, done)`.
    template <class T, class Start>
    boost::asio::awaitable<result<T>> call(Start start) {
        return detail::initiate<result<T>>(
            node_.executor(), boost::asio::use_awaitable,
            [this, start = std::move(start)](EntityStore::Done<T> done) mutable {
                if (const auto open = store()) start(*open, metered(std::move(done)));
            });
    }

private:
    const NodeInternals node_;
    const std::shared_ptr<const StoreScope> scope_;
    const std::shared_ptr<StoreAlarms> alarms_ = StoreAlarms::of(node_);
    const std::shared_ptr<const std::atomic<std::uint32_t>> reconnects_;
    HostsClock hosts_clock_;
    MajorityClock majority_clock_;
    std::atomic<bool> has_success_{false};
    std::atomic<bool> has_failure_{false};
    mutable std::mutex mutex_;
    std::shared_ptr<EntityStore> store_;
    std::vector<UnusedRow> erased_;
    std::shared_ptr<muster::store::StoreMeter> meter_; ///< null if the store measures itself
};

} // namespace muster::sharding
