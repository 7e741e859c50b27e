// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Turns runs the coroutines of the entities on one ActorLoop. Every resumption passes through this class, so
/// that a turn is cancelled at its deadline, and does not resume while the node lacks its ownership lease.
#include "call.hpp"
#include "entities/runtime/common/actor_loop.hpp"
#include "entities/runtime/common/loop_memory.hpp"
#include "step_order.hpp"
#include "turn_meter.hpp"
#include "turn_owner.hpp"
#include <array>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/intrusive/list.hpp>
#include <deque>
#include <map>

namespace muster::sharding {

class ForeignResumes;
class Turns;

/// A coroutine that serves one call after another. co_spawn costs more than a short turn, and never completes
/// inside its call.
class Turn final : public Call, public boost::intrusive::list_base_hook<> {
public:
    /// For AskExpiry.
    struct Timed {
        std::uint16_t handler = 0;
        Instant began_at;
    };

    Turn(Turns& turns, const ActorContext& context, std::shared_ptr<ActorLoop> loop);

    TurnOwner* owner = nullptr; ///< null between two calls
    TurnPlan plan;
    TurnCompletion completion;
    std::exception_ptr thrown;
    std::optional<Timed> timed;
    TurnTiming timing;
    std::optional<EntityLetter> tell; ///< of a transaction, since message() does not outlast a suspension
    detail::StateAccess access = detail::StateAccess::MayChange;
    bool is_from_sender = false;
    bool is_overdue = false; ///< and reported

    bool is_last_hook() const noexcept override;
    std::chrono::milliseconds limit_timeout(std::chrono::milliseconds timeout) const noexcept override;

private:
    friend class Turns;

    /// The completion handler of the idle coroutine.
    struct Parked {
        alignas(std::max_align_t) std::array<std::byte, 64> handler{};
        void (*release)(void* handler, bool resumes) = nullptr;
    };

    Turns* turns_; ///< null once abandoned
    const std::shared_ptr<ActorLoop> loop_;
    std::shared_ptr<Turn> self_;      ///< while it is open
    std::shared_ptr<ActorBase> keep_; ///< for the destructors in an abandoned coroutine
    boost::asio::awaitable<void> job_;
    Parked parked_;
    boost::asio::cancellation_signal signal_;
    Instant deadline_{}; ///< in Turns::running_time()
    std::string chain_;
    std::string trace_context_;
    ReturnAddress asker_;
    bool is_launching_ = false;
    bool has_suspended_ = false;
    bool has_ended_ = false;
    ForeignResumes* foreign_ = nullptr; ///< null except in sim::EntityKit; the turn's owners keep it alive
    StepOrder order_;
};

/// Every resumption goes through the loop's gate, and waits while the node has no lease.
class Turns {
public:
    Turns(const ActorContext& context, std::shared_ptr<ActorLoop> loop, LoopMemory& memory, TurnMeter& meter);
    ~Turns();
    Turns(const Turns&) = delete;
    Turns& operator=(const Turns&) = delete;

    /// `message` must outlive run(). The plan's name takes the place of its manifest.
    Turn& open(TurnOwner& owner, const TurnPlan& plan, const Incoming& message);
    /// True if `job` has ended. Otherwise TurnOwner::on_resumed_to_end() follows, unless the turn is
    /// abandoned.
    bool run(Turn& turn, boost::asio::awaitable<void> job);
    /// After it has ended, or in place of run().
    void close(Turn& turn);
    /// The turns of these keys never resume, and their asks fail. The keys must be destroyed next.
    void abandon(const std::function<bool(const TurnOwner&)>& is_chosen, const Error& why);
    /// Lets the turns go on that have waited for TurnOwner::verify_claim().
    void on_verified(const TurnOwner& owner);

    /// The running turn, if `executor` is its own. Else null.
    static Turn* current_on(const boost::asio::any_io_executor& executor) noexcept;
    /// Calls `step` as the turn's executor would, unless the turn has to wait; says whether it did. On the
    /// turn's loop, with no code of the application on the stack.
    static bool try_resume(Turn& turn, const std::function<void()>& step);

private:
    friend class Turn;
    class Executor;
    struct Park;
    struct Held {
        std::shared_ptr<Turn> turn;
        UniqueFunction<void()> resume;
    };

    static boost::asio::awaitable<void> serve(Turn& turn);
    static void release(Turn& turn, bool resumes);
    template <class Function>
    static void on_ready(const std::shared_ptr<Turn>& turn, Function function);
    std::shared_ptr<Turn> launch();
    /// False if the turn must never resume.
    template <class Function>
    bool resume(Turn& turn, Function& function);
    static bool is_in_doubt(const Turn& turn) noexcept;
    void hold(Held step);
    void resume_held();
    /// The loop's clock, less the time for which the loop was frozen or had no lease.
    Instant running_time() const noexcept;
    void watch(Turn& turn, Duration time);
    void unwatch(Turn& turn) noexcept;
    void set_tick(Instant running);
    void on_tick();
    Turn* most_urgent() noexcept;
    void on_deadline(Turn& turn);
    std::shared_ptr<Turn> abandon(Turn& turn);
    static void cancel(Turn& turn);

    const ActorContext& context_;
    const std::shared_ptr<ActorLoop> loop_;
    LoopMemory& memory_;
    TurnMeter& meter_;
    std::uint64_t last_id_ = 0;
    std::vector<std::shared_ptr<Turn>> idle_;
    // Each in the order of the deadlines.
    boost::intrusive::list<Turn> suspended_;
    boost::intrusive::list<Turn> cancelled_;
    Alarm tick_{[this] { on_tick(); }};
    Duration stalled_for_{};                                ///< the sum of the ticks' delays
    std::deque<Held> held_;                                 ///< until the lease holds again
    std::map<const TurnOwner*, std::vector<Held>> doubted_; ///< until their key has verified its claim
    Alarm lease_alarm_{[this] { resume_held(); }};
};

} // namespace muster::sharding
