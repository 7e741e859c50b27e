// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OpenCalls: the calls of coroutine handlers behind one mailbox (internals/workers.md, Coroutine handlers).
///
/// A call is *open* from the moment its tell is taken until its coroutine has ended. While the limit is
/// reached the mailbox is stalled, or stalls at its next letter, so it takes no tell that cannot start. Only
/// a mailbox that several subscribers share can exceed the limit: one message opens a call for each, and
/// these start one by one.
///
/// Most calls never suspend. So a call in a parked coroutine begins *unlisted*: without the lock, an entry in
/// the list or a reference count. It is listed when it first suspends, or earlier by any thread that takes
/// the lock to end calls or wait for them. At most one call is unlisted, inside the call of its mailbox.
#include "base/brief_mutex.hpp"
#include "coroutine_call.hpp"
#include "mailbox/coroutine_recipient.hpp"
#include "stuck_call_watch.hpp"
#include <atomic>
#include <boost/intrusive/list.hpp>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <vector>

namespace muster {

/// Thread-safe. A null `callee` stands for all calls.
class OpenCalls {
public:
    // Why an ask fails.
    static constexpr std::string_view handler_ended = "its handler has ended during the call";
    static constexpr std::string_view node_ended = "its node has ended during the call";
    static constexpr std::string_view executor_stopped = "its handler's executor has stopped during the call";

    /// `has_strand`: the mailbox's executor is a CallStrand, or the mailbox is on a loop.
    OpenCalls(const std::shared_ptr<HandlerMailbox>& mailbox, std::size_t calls_max, bool has_strand);

    /// As CoroutineRecipient::open_call(). It drops the tell if the callee, the mailbox or the node has
    /// ended.
    void open(CoroutineCallee& callee, const Delivery& tell);
    /// The same for a caller that has an owner of `mailbox`, which is that of this object. Until a call
    /// suspends, a parked coroutine goes on with the tells of `run`, which may be null.
    void open_in(HandlerMailbox& mailbox, CoroutineCallee& callee, const Delivery& tell, CallRun* run);
    /// Gives the tell to `call`, whose coroutine is about to go on. False if it was dropped instead.
    bool begin_unlisted(CoroutineCall& call, HandlerMailbox& mailbox, CoroutineCallee& callee,
                        const Delivery& tell);
    /// Stalls the mailbox if the limit is reached, and watches for stuck calls. `port` may be null.
    void stall(HandlerMailbox& mailbox, const std::shared_ptr<Delivery::Port>& port);
    /// Lists the unlisted call, if there is one.
    void list_running() noexcept { static_cast<void>(lock_all()); }
    /// For the thread that has begun `call`. False if the call was listed.
    bool take_back(CoroutineCall& call) noexcept {
        CoroutineCall* expected = &call;
        return unlisted_.compare_exchange_strong(expected, nullptr);
    }
    /// For a call that has ended. Returns the tokens that it has kept. `is_at_home`: the caller is on the
    /// loop or in the strand of `mailbox`.
    std::vector<mail::Token> remove(CoroutineCall& call, HandlerMailbox& mailbox, bool is_at_home) noexcept;

    /// Cancels the open calls, and fails their asks.
    void cancel(const CoroutineCallee* callee);
    /// The same for the calls of the tells that have come to `port`. It counts them as abandoned.
    void cancel_for_end_of(Delivery::Port& port);
    /// Keeps `token` until the calls have ended that have started so far.
    void keep(const mail::Token& token, const CoroutineCallee* callee);
    /// Blocks until no call that has started is open, unless one of them needs this thread.
    void wait(const CoroutineCallee* callee);

    /// Empty once all callees and their calls have ended.
    std::optional<mail::CallCounts> counts() const;
    /// calls_max if so many calls were suspended together since the mailbox was last found empty, or else 0.
    std::size_t reached_limit() const noexcept { return has_reached_limit_ ? calls_max_ : 0; }
    /// As Mailbox::open_calls_before().
    std::size_t count_before(std::uint64_t position) const;
    /// The position of the call on this thread whose coroutine gives that slot to what it awaits.
    std::optional<std::uint64_t> position_of(boost::asio::cancellation_slot awaiter);

private:
    friend class CoroutineCallee;

    bool is_at_limit() const noexcept { return open_ >= calls_max_; }
    std::shared_ptr<CoroutineCall> new_call(const HandlerMailbox& mailbox,
                                            const boost::asio::any_io_executor& executor) const;
    /// The lock, with every open call in the list.
    std::unique_lock<BriefMutex> lock_all() noexcept;
    /// Under the lock.
    void list(CoroutineCall& call) noexcept;
    /// For a call that cannot begin in a parked coroutine.
    void open_new(HandlerMailbox& mailbox, CoroutineCallee& callee, const Delivery& tell);
    /// After the callee, the mailbox or the node has ended. False if `call` must run, to end as a listed one.
    bool withdraw(CoroutineCall& call, const CoroutineCallee& callee, const Delivery& tell);
    /// After a call was left open.
    void note_suspended(HandlerMailbox& mailbox, const mail::Origin& origin);
    void cancel_if(const std::function<bool(const CoroutineCall&)>& is_chosen, bool spares_own_reply,
                   std::string_view cause);

    const std::weak_ptr<HandlerMailbox> mailbox_;
    const std::size_t calls_max_;
    /// Null if the mailbox has neither a loop nor a strand. Each call then gets a strand of its own.
    const std::shared_ptr<ParkedCalls> parked_;
    std::atomic<CoroutineCall*> unlisted_{nullptr};
    std::atomic<std::size_t> open_{0};    ///< the size of calls_
    std::atomic<std::size_t> callees_{0}; ///< that have not ended
    std::atomic<bool> has_reached_limit_{false};
    const std::shared_ptr<StuckCallWatch> watch_;

    mutable BriefMutex mutex_; ///< of everything below
    std::uint32_t waiting_threads_ = 0;
    std::atomic<std::uint32_t> removals_{
        0}; ///< what those threads wait on; it rises only while there are any
    boost::intrusive::list<CoroutineCall, boost::intrusive::constant_time_size<false>>
        calls_;                                 ///< oldest first
    std::list<CoroutineCall::Owner> unstarted_; ///< at most one for each subscriber of a topic
    std::uint64_t ended_ = 0;
};

/// One coroutine handler. Each of its calls shares it, so the handler's captures outlive the last call.
class CoroutineCallee final : public mail::CoroutineRecipient,
                              public std::enable_shared_from_this<CoroutineCallee> {
public:
    CoroutineCallee(std::shared_ptr<OpenCalls> calls, Dispatcher::CoroutineHandler handler) noexcept
        : calls_(std::move(calls)), handler_(std::move(handler)) {
        ++calls_->callees_;
    }

    void open_call(const Delivery& tell) override { calls_->open(*this, tell); }
    void end() noexcept override {
        if (has_ended_.exchange(true)) return;
        calls_->cancel(this);
        --calls_->callees_;
    }
    void wait() noexcept override { calls_->wait(this); }
    void keep_until_calls_end(const std::shared_ptr<void>& token) noexcept override {
        calls_->keep(token, this);
    }

    bool has_ended() const noexcept { return has_ended_; }
    Dispatcher::CoroutineHandler& handler() noexcept { return handler_; }

private:
    const std::shared_ptr<OpenCalls> calls_;
    Dispatcher::CoroutineHandler handler_;
    std::atomic<bool> has_ended_{false};
};

} // namespace muster
