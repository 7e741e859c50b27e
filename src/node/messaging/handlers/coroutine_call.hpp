// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CoroutineCall: runs the calls of coroutine handlers, one after the other, each from its tell to the end of
/// the handler's coroutine (internals/workers.md, Coroutine handlers).
///
/// It has a copy of the letter, so the handler's Delivery is valid while the handler runs. Its own coroutine
/// awaits the handler, and then *parks* until the object gets another tell, because a co_spawn costs more
/// than the rest of a call. Only OpenCalls resumes it, so no call begins inside other code of the
/// program. An object whose call was cancelled is not used again, since the signal may still be on its way.
///
/// That coroutine owns the object through a CoroutineCall::Owner. So a call ends exactly once: when its
/// handler returns or throws, or when a closing loop or executor destroys it. An ask that the handler has not
/// seen through fails.
#include "block_stash.hpp"
#include "call_letter.hpp"
#include "handler_mailbox.hpp"
#include "parked_calls.hpp"
#include "parked_handler.hpp"
#include <atomic>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/strand.hpp>
#include <boost/intrusive/list_hook.hpp>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace muster {

class CoroutineCallee;
class OpenCalls;

/// Keeps the calls on an application's executor from running in parallel.
using CallStrand = boost::asio::strand<boost::asio::any_io_executor>;

/// Unless a comment says otherwise, its functions are for the holder of the lock of its OpenCalls.
class CoroutineCall : public boost::intrusive::list_base_hook<>,
                      public std::enable_shared_from_this<CoroutineCall> {
public:
    /// Ends the present call when it is destroyed.
    class Owner {
    public:
        explicit Owner(std::shared_ptr<CoroutineCall> call) noexcept : call_(std::move(call)) {}
        Owner(Owner&&) noexcept = default;
        Owner& operator=(Owner&&) = delete;
        Owner(const Owner&) = delete;
        Owner& operator=(const Owner&) = delete;
        ~Owner() {
            if (call_ && call_->has_call()) call_->end(/*is_at_home=*/false);
        }
        CoroutineCall* operator->() const noexcept { return call_.get(); }

    private:
        std::shared_ptr<CoroutineCall> call_;
    };

    /// An ask that has to fail. It can do so after its call has ended.
    struct Asker {
        void fail(std::string_view cause) const;

        std::shared_ptr<Delivery::Port> port;
        Address node;
        std::string path;
    };

    /// Its coroutine is going to run on `executor`, which belongs to `loop` unless that is null.
    CoroutineCall(std::shared_ptr<LoopMessaging> loop, boost::asio::any_io_executor executor,
                  std::shared_ptr<ParkedCalls> parked);

    // Without the lock.
    /// Prepares the next call, inside the call of `mailbox` for `tell`. Until keep(), it refers to all three,
    /// and to the bytes of `tell` too if it `begins_now` and its handler does not keep them.
    void assign(HandlerMailbox& mailbox, CoroutineCallee& callee, const Delivery& tell, bool begins_now);
    /// In place of a start.
    void unassign() noexcept;
    /// For a new object, where the call runs. The handler starts inside this function, unless the executor
    /// never blocks.
    static void start(Owner call);
    /// The same for one that was parked. The caller keeps it. True if the call has ended unlisted. The
    /// coroutine then waits for the caller to park it again. Before that it takes what it can from `run`.
    bool resume(CallRun* run = nullptr);
    /// Hands the suspended coroutine to `parked_`.
    static void park(std::shared_ptr<CoroutineCall> call);
    void end_parked() noexcept { suspended_.reset(); }
    /// It never runs inside this call. Any thread.
    static void start_later(Owner call);

    /// When the call is listed: takes the references with which it can outlast the call of its mailbox.
    void keep(std::shared_ptr<HandlerMailbox> mailbox) noexcept;
    /// Asks the coroutine to stop. Returns the ask that the caller must fail, without the lock.
    ///
    /// If `spares_own_reply`, and the caller is where the call runs, the ask fails only when the call next
    /// suspends. So a handler can end its own registration, and still reply.
    std::optional<Asker> cancel(bool spares_own_reply, std::string_view cause);
    bool is_cancelled() const noexcept { return is_cancelled_.load(std::memory_order_acquire); }
    /// Whether the call could not end while the calling thread waits for it.
    bool needs_this_thread() const;
    /// Whether the call runs on this thread, and its coroutine gives that slot to what it awaits.
    bool awaits_here_with(boost::asio::cancellation_slot slot) const {
        return runs_in_this_thread() && slot == awaiting_slot_;
    }
    /// The one below its strand. Empty on a loop.
    boost::asio::any_io_executor application_executor() const;
    bool is_of(const CoroutineCallee* callee) const noexcept { return callee == callee_; }
    const mail::Origin& origin() const noexcept { return *context_.origin; }
    /// Mailbox::progress() when its tell was taken.
    std::uint64_t position() const noexcept { return position_; }

    bool is_started = true;        ///< false while it waits for the end of another call
    std::vector<mail::Token> kept; ///< until its end

private:
    boost::asio::awaitable<void> serve();
    /// An operation that completes in resume(), at once if a call is assigned already.
    auto next_call();
    bool has_call() const noexcept { return calls_.load(std::memory_order_relaxed) != nullptr; }
    OpenCalls& calls() const noexcept { return *calls_.load(std::memory_order_relaxed); }
    /// Lists the call, if nobody has.
    void ensure_listed() noexcept;
    /// It may be used after the call's loop was destroyed.
    const boost::asio::any_io_executor& lasting_executor() const noexcept;
    /// Not on a loop.
    const CallStrand& strand() const noexcept;
    bool runs_in_this_thread() const;
    /// Empty if the tell is no ask, or if the ask has been dealt with.
    std::optional<Asker> take_asker();
    void note_skipped() const;
    void note_returned();
    void note_thrown(const std::exception_ptr& thrown);
    /// After the handler has returned. False if the call needs end().
    bool end_unlisted() noexcept;
    /// After end_unlisted(). True if the next call has begun.
    bool take_next_tell();
    /// `is_at_home`: this is the mailbox's loop or strand. A handler may have moved to another executor.
    void end(bool is_at_home) noexcept;

    const std::shared_ptr<LoopMessaging> loop_; ///< null on an application's executor
    /// A call may await another thread, which posts to the loop even after the end of its Runtime.
    const std::shared_ptr<const void> loop_hold_;
    const boost::asio::any_io_executor executor_;
    const std::shared_ptr<ParkedCalls> parked_; ///< null if it serves only one call
    ParkedHandler suspended_;
    boost::asio::cancellation_signal cancellation_;
    boost::asio::cancellation_slot awaiting_slot_; ///< used only where the call runs
    std::atomic<bool> is_cancelled_{false};

    // Of the present call.
    std::atomic<OpenCalls*> calls_{nullptr}; ///< null if there is none
    CoroutineCallee* callee_ = nullptr;
    std::atomic<bool> is_listed_{false};
    bool has_ended_unlisted_ = false;               ///< until resume() returns
    std::shared_ptr<HandlerMailbox> mailbox_;       ///< null unless it is listed
    std::shared_ptr<CoroutineCallee> callee_owner_; ///< likewise
    CallRun* run_ = nullptr;                        ///< valid inside resume(), and may be null
    std::thread::id opened_on_;
    std::uint64_t position_ = 0;
    std::optional<Instant> admitted_at_; ///< of an ask that may expire
    std::atomic<bool> is_ask_settled_{false};

    CallLetter letter_;
    detail::CallValue value_;
    detail::MailboxCall context_{nullptr, &executor_, nullptr};
    std::optional<Delivery> delivery_;
    BlockStash blocks_;
};

} // namespace muster
