// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The event loop on one io_uring (architecture.md, The event loop).
#include "make_runtime.hpp"
#include "net/loop_context.hpp"
#include "net/loop_loan.hpp"
#include "net/loop_meter.hpp"
#include "net/runtime_owner.hpp"
#include "net/spinner.hpp"
#include "net/waiter.hpp"
#include "operation.hpp"
#include "receive_buffers.hpp"
#include "ring.hpp"
#include <array>
#include <boost/intrusive/list.hpp>
#include <sys/types.h>
#include <utility>

namespace muster::uring {

/// A socket that the loop has to release at its end although a user still holds it.
class Dependent
    : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
public:
    /// The loop is gone: close, and do not touch it any more.
    virtual void orphan() noexcept = 0;

protected:
    ~Dependent() = default;
};

/// A LoopContext whose poll() is one io_uring_enter.
///
/// With deferred task work a ring belongs to one thread for good, while a Runtime may be run by one thread
/// after another. So the end of a run takes every operation back from the kernel, which leaves nothing in
/// flight when the loop is destroyed, and a run on another thread makes a ring of its own.
class Context final : public net::LoopContext {
public:
    struct Counters {
        explicit Counters(Metrics& metrics);
        Counter& turns;
        Counter& enters;
        Counter& waits;
        Counter& wakeups;
        Counter& completions;
        Counter& cancels;
        Counter& rings;
        Counter& no_buffers;
        Counter& copied_bytes;
        Counter& paused;
        Counter& received_bytes;
        Counter& sent_bytes;
        Counter& sent_at_once;
        Counter& connected;
        Counter& connect_failed;
        Counter& accepted;
        Counter& accept_failed;
        Gauge& connections;
        Histogram& lateness;
    };

    /// Errors: as uring::probe().
    static result<std::unique_ptr<Context>> create(const Options& options, Metrics& metrics,
                                                   Capabilities& found);
    ~Context() override;

    Instant now() const noexcept override;
    /// Destroys all coroutines and queued work; the rest goes with the destructor. Nobody runs it any more.
    void shut_down() noexcept { close(); }
    /// Closes the ring, and the sockets that users still hold. The work has been destroyed. Idempotent.
    void release_io() noexcept;
    using LoopContext::closing;
    net::RuntimeOwner& owner() noexcept { return owner_; }

    /// Starts an idle operation: with the next enter, or with the next run when nobody runs.
    void start(Operation& operation);
    /// Makes an operation that is not idle complete soon, with ECANCELED unless it was faster. In place when
    /// the kernel does not have it.
    void cancel(Operation& operation);

    void add(Dependent& dependent) noexcept { dependents_.push_back(dependent); }
    net::ParkingLot& parking_lot() noexcept { return parking_lot_; }
    ReceiveBuffers& buffers(ReceiveKind kind) noexcept { return *buffers_[static_cast<std::size_t>(kind)]; }
    Counters& counters() noexcept { return counters_; }
    /// Counts the turns, for limits per turn.
    std::uint64_t turn() const noexcept { return turn_; }
    /// Notes that `sender` has output. True unless another has, too: in this turn so far, or in the last turn
    /// that had any.
    bool sends_alone(const void* sender) noexcept {
        if (std::exchange(send_turn_, turn_) != turn_) {
            had_several_senders_ = std::exchange(has_several_senders_, false);
            first_sender_ = sender;
        }
        has_several_senders_ = has_several_senders_ || sender != first_sender_;
        return !has_several_senders_ && !had_several_senders_;
    }
    bool multishot_receive() const noexcept { return multishot_receive_; }
    std::size_t receive_queue_bytes_max() const noexcept { return receive_queue_bytes_max_; }

    /// Something to do once per turn before the kernel is entered: connections that were not read from.
    class TurnEnd : public boost::intrusive::list_base_hook<
                        boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
    public:
        virtual void at_turn_end() = 0;

    protected:
        ~TurnEnd() = default;
    };
    void at_turn_end(TurnEnd& what) noexcept {
        if (!what.is_linked()) turn_ends_.push_back(what);
    }

protected:
    void begin_run() override;
    void end_run() noexcept override;
    void poll(Instant deadline) override;
    void wake() noexcept override;

private:
    /// By ReceiveKind.
    using Buffers = std::array<std::unique_ptr<ReceiveBuffers, ReceiveBuffers::Deleter>, 2>;

    /// Polls the eventfd with which other threads end a wait. Each write is an edge, so the counter is never
    /// read, and one request serves all wake-ups.
    class Wakeup final : public Operation {
    public:
        explicit Wakeup(Context& context) noexcept : context_(context) {}
        void prepare(io_uring_sqe& sqe) override;
        void complete(int result, std::uint32_t flags) override;

    private:
        Context& context_;
    };

    Context(const Options& options, Metrics& metrics, std::unique_ptr<Ring> ring, Buffers buffers,
            const Capabilities& found, int wake_descriptor);

    static Ring::Setup ring_setup(const Options& options, TaskRun task_run_max);
    static Buffers make_buffers(const Options& options, bool incremental);
    static result<int> make_wake_descriptor();

    bool reaches_kernel() const noexcept { return attached_ && owner_.is_this_process(); }
    void bind_ring();
    void submit(Operation& operation);
    void run_turn_ends();
    bool spin(Instant deadline);
    void enter();
    void enter_and_wait(Instant deadline);
    std::size_t reap();
    void dispatch(const Completion& completion);
    void request_cancel(const Operation& operation);

    net::RuntimeOwner owner_;
    Counters counters_;
    net::ParkingLot& parking_lot_;
    const std::shared_ptr<net::LoopLoan> loan_ = net::LoopLoan::of(get_executor());
    Ring::Setup ring_setup_;
    std::unique_ptr<Ring> ring_;
    pid_t ring_thread_ = 0; ///< the thread that has enabled ring_, 0 before
    Buffers buffers_;
    Instant next_trim_{}; ///< of buffers_
    net::ThreadMeter meter_{*this};
    net::Spinner spinner_;
    bool multishot_receive_;
    std::size_t receive_queue_bytes_max_;
    int wake_descriptor_;
    Wakeup wakeup_{*this};

    std::uint64_t turn_ = 0;
    std::uint64_t send_turn_ = ~std::uint64_t{0}; ///< the last with output
    const void* first_sender_ = nullptr;          ///< in that turn; only compared
    bool has_several_senders_ = false;
    bool had_several_senders_ = false;
    bool attached_ = false; ///< operations go to the kernel now
    boost::intrusive::list<Operation> in_flight_;
    boost::intrusive::list<Operation> waiting_;
    boost::intrusive::list<TurnEnd, boost::intrusive::constant_time_size<false>> turn_ends_;
    boost::intrusive::list<Dependent, boost::intrusive::constant_time_size<false>> dependents_;
};

} // namespace muster::uring
