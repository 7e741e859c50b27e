// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CoroutineCall: one call of a coroutine handler, from its tell to the end of its coroutine
/// (internals/workers.md, Coroutine handlers).
///
/// It owns a copy of the letter, so the handler's Delivery is valid while the coroutine lives. The coroutine
/// owns the call through a CoroutineCall::Owner. So the call ends exactly once: when the coroutine returns or
/// throws, or when a closing loop or executor destroys it. An ask that the handler has not seen through
/// fails.
#include "handler_mailbox.hpp"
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

/// Keeps the calls on an application's executor from running in parallel.
using CallStrand = boost::asio::strand<boost::asio::any_io_executor>;

/// Unless a comment says otherwise, its functions are for the holder of the lock of its OpenCalls.
class CoroutineCall : public boost::intrusive::list_base_hook<>,
                      public std::enable_shared_from_this<CoroutineCall> {
public:
    /// Ends the call when it is destroyed.
    class Owner {
    public:
        explicit Owner(std::shared_ptr<CoroutineCall> call) noexcept : call_(std::move(call)) {}
        Owner(Owner&&) noexcept = default;
        Owner& operator=(Owner&&) = delete;
        Owner(const Owner&) = delete;
        Owner& operator=(const Owner&) = delete;
        ~Owner() {
            if (call_) call_->end();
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

    /// Inside the call of `mailbox` for `tell`. The coroutine is going to run on `executor`.
    CoroutineCall(std::shared_ptr<HandlerMailbox> mailbox, std::shared_ptr<CoroutineCallee> callee,
                  const Delivery& tell, boost::asio::any_io_executor executor);

    // Without the lock.
    /// Where the call runs. The coroutine starts inside this function.
    static void start(Owner call);
    /// It never runs inside this call. Any thread.
    static void start_later(Owner call);

    /// Asks the coroutine to stop. Returns the ask that the caller must fail, without the lock.
    ///
    /// If `spares_own_reply`, and the caller is where the call runs, the ask fails only when the call next
    /// suspends. So a handler can end its own registration, and still reply.
    std::optional<Asker> cancel(bool spares_own_reply, std::string_view cause);
    bool is_cancelled() const noexcept { return is_cancelled_.load(std::memory_order_acquire); }
    /// Whether the call could not end while the calling thread waits for it.
    bool needs_this_thread() const;
    /// The one below its strand. Empty on a loop.
    boost::asio::any_io_executor application_executor() const;
    bool is_of(const CoroutineCallee* callee) const noexcept { return callee == callee_id_; }
    const mail::Origin& origin() const noexcept { return *context_.origin; }
    /// Mailbox::progress() when its tell was taken.
    std::uint64_t position() const noexcept { return position_; }

    bool is_started = false;
    std::vector<mail::Token> kept; ///< until its end

private:
    /// Asio's type for the outermost coroutine of a chain.
    using EntryPoint = boost::asio::awaitable<boost::asio::detail::awaitable_thread_entry_point>;

    static EntryPoint run(Owner owner, std::shared_ptr<CoroutineCall> signal_owner);
    /// While the result lives, an application's io_context does not run out of work. Empty on a loop.
    boost::asio::any_io_executor track_work() const;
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
    void end() noexcept;

    std::shared_ptr<HandlerMailbox> mailbox_;   ///< null after end()
    std::shared_ptr<CoroutineCallee> callee_;   ///< null after end()
    const CoroutineCallee* const callee_id_;    ///< only compared
    const std::shared_ptr<LoopMessaging> loop_; ///< null on an application's executor
    /// The call may await another thread, which posts to the loop even after the end of its Runtime.
    const std::shared_ptr<const void> loop_hold_;
    const boost::asio::any_io_executor executor_;
    const std::thread::id opened_on_ = std::this_thread::get_id();
    const std::uint64_t position_;
    const std::optional<Instant> admitted_at_; ///< of an ask that may expire

    Slice shared_payload_; ///< empty if the payload is in letter_
    mail::Block letter_;
    ReceivedTell tell_;
    const detail::MailboxCall context_;
    const Delivery delivery_;

    boost::asio::cancellation_signal cancellation_;
    std::atomic<bool> is_cancelled_{false};
    std::atomic<bool> is_ask_settled_{false};
};

} // namespace muster
