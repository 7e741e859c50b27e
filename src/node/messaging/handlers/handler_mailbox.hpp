// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HandlerMailbox: an application's handler behind a mailbox, on a loop or on an executor.
#include "ask_admission.hpp"
#include "base/fork.hpp"
#include "delivery_port.hpp"
#include "mailbox/direct_recipient.hpp"
#include "mailbox/executor_runner.hpp"
#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace muster {

class CallRun;
class CoroutineCallee;
class OpenCalls;

/// The context of a Delivery whose handler runs behind a mailbox.
struct detail::MailboxCall {
    /// `tell` is from a mailbox.
    static const MailboxCall& of(const Delivery& tell) noexcept { return *tell.call_; }

    mail::Mailbox* mailbox;
    const boost::asio::any_io_executor* executor;
    const mail::Origin* origin;
    mutable CallValue* value = nullptr; ///< in the call of a coroutine, until it is used
};

/// Thread-safe.
class HandlerMailbox final : public mail::Mailbox {
public:
    /// `port` is null without a node. Errors: invalid_argument.
    static result<std::shared_ptr<HandlerMailbox>> open(std::string name, Dispatcher::Handler handler,
                                                        const MailboxOptions& options,
                                                        const std::shared_ptr<Delivery::Port>& port,
                                                        mail::ExecutorRunners& runners);
    /// The same for a coroutine. With neither worker nor executor, the mailbox is on the node's loop.
    struct WithCoroutine {
        std::shared_ptr<HandlerMailbox> mailbox;
        std::shared_ptr<mail::CoroutineRecipient> recipient;
    };
    static result<WithCoroutine> open_for_coroutine(std::string name, Dispatcher::CoroutineHandler handler,
                                                    const MailboxOptions& options,
                                                    const std::shared_ptr<Delivery::Port>& port);
    HandlerMailbox(std::string name, mail::Place place, Dispatcher::Handler handler,
                   const MailboxOptions& options, const std::shared_ptr<Delivery::Port>& port,
                   std::size_t loop);

    /// For a tell that the Dispatcher of `port` is delivering on this thread.
    void put_delivered(const ReceivedTell& tell, Delivery::Port* port) {
        if (port && (!inbox() || inbox()->is_fed_by(*port->node.gate))) [[likely]]
            return put_from_loop(tell, port->origin_of(tell));
        put(tell, *Delivery::Port::make_origin(tell, port));
    }
    /// For a tell that an I/O loop of the node of `origin` is delivering on this thread.
    void put_from_io_loop(const ReceivedTell& tell, const mail::Origin& origin,
                          const mail::InboxBatches& batches) {
        if (is_on_loop_of(origin.port.get())) [[likely]]
            return put(tell, origin, batches.of(loop_));
        put(tell, origin);
    }
    /// Drops all tells from now on, and cancels the open calls. `life` is kept until the last call has ended,
    /// and what the handler has sent is on its way.
    void end(std::shared_ptr<void> life) noexcept;
    /// After end(): as Registration::Entry::wait().
    void wait_for_calls() const noexcept;
    /// Whether it runs on a loop of the node of `port`.
    bool is_on_loop_of(const Delivery::Port* port) const noexcept { return port && port == home_.get(); }
    std::size_t loop() const noexcept { return loop_; }

    // For coroutine handlers.
    /// Not a mailbox that subscribers share, which the end of its node closes only if it is stalled.
    bool may_defer_stall() const noexcept { return is_coroutine() && home_ != nullptr; }
    /// Whether its handler is a coroutine on the own loop of that node.
    bool is_coroutine_on_loop_of(const Delivery::Port* port) const noexcept {
        return is_coroutine() && loop_ == 0 && is_on_loop_of(port);
    }
    // If so.
    CoroutineCallee& callee() const noexcept { return *callee_; }
    void call_in_run(const Delivery& tell, const mail::Origin& origin,
                     const boost::asio::any_io_executor& executor, CallRun& run) noexcept;
    /// Just before a call. If false, the tell was an ask that has expired, and has failed.
    bool admits(const Delivery& tell, const Delivery::Port* port);

    /// What a call of its coroutine reads beside this object; null without one. Only for prefetching.
    std::array<const void*, 3> call_memory() const noexcept;
    /// Null until the mailbox has one.
    OpenCalls* open_calls() const noexcept { return open_calls_.load(std::memory_order_acquire); }
    /// As NodeInternals::add_coroutine(). `list` gets the mailbox with its first coroutine.
    std::shared_ptr<mail::CoroutineRecipient> add_coroutine(Dispatcher::CoroutineHandler handler,
                                                            MailboxList& list);
    /// Keeps `token` until the tells that wait in the own queue now and the open calls are done.
    void keep_behind_calls(const mail::Token& token);
    /// After Port::has_ended_calls was set.
    void end_calls_of(Delivery::Port& port);
    /// Null on an executor.
    std::shared_ptr<LoopMessaging> home_loop() const noexcept {
        return home_ ? home_->loops[loop_] : nullptr;
    }
    /// Those of its loop, or new ones on an executor.
    std::shared_ptr<ParkedCalls> parked_calls() const {
        return home_ ? home_->parked_calls[loop_] : std::make_shared<ParkedCalls>();
    }
    /// Inside handle(): when `ask` was admitted. Empty unless it is an ask that may expire.
    std::optional<Instant> admitted_at(const Delivery& ask) const noexcept;
    /// Where the calls run: the call of such an ask has ended.
    void note_call_took(Instant admitted_at, const Delivery::Port& port) {
        admission_->note_handled(admitted_at, port);
    }
    /// Counts the tell, and fails it if it is an ask.
    static void report_drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason,
                            bool is_for_coroutine);
    std::optional<mail::CallCounts> call_counts() const noexcept override;

    const ForkStamp fork_stamp{};

private:
    bool handle(const ReceivedTell& tell, const mail::Origin& origin,
                const mail::Caller& caller) noexcept override;
    /// `path` is the own path of `tell`.
    template <class Handler>
    void call_handler(const ReceivedTell& tell, std::string_view path, const mail::Origin& origin,
                      const boost::asio::any_io_executor& executor, const Handler& handler) noexcept;
    bool is_coroutine() const noexcept { return callee_ != nullptr; }
    void drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason) override;
    void on_lane_paused(const mail::Origin& origin) override;
    void begin_deferred_stall() override;
    mail::BacklogMonitor* backlog_monitor(const mail::Origin& origin) const noexcept override {
        return origin.port ? origin.port->backlogs.get() : nullptr;
    }
    std::optional<Instant> node_time(const mail::Origin& origin) const override;
    std::size_t open_calls_before(std::uint64_t position) const noexcept override;
    bool expires_asks(const mail::Origin& origin) const noexcept override {
        return expires_asks_of(origin.port.get());
    }
    bool expires_asks_of(const Delivery::Port* port) const noexcept {
        return port != nullptr && asks_expire_.value_or(port->asks_expire);
    }
    bool may_expire(const ReceivedTell& tell, const Delivery::Port* port) const noexcept {
        return tell.time && expires_asks_of(port);
    }
    void make_open_calls(std::size_t calls_max, bool has_strand);
    /// On a loop, after the last call.
    void release_handler(std::shared_ptr<void> life);
    void watch_executor(const std::shared_ptr<Delivery::Port>& port);
    void check_executor(const std::shared_ptr<Delivery::Port>& port, std::uint64_t activity_before);

    Dispatcher::Handler handler_;       ///< first, since the Inbox prefetches the line behind the base class
    CoroutineCallee* callee_ = nullptr; ///< null unless handler_ only opens its calls, and then kept by that
    const std::shared_ptr<Delivery::Port> home_; ///< null on an executor
    const std::size_t loop_;
    std::atomic<OpenCalls*> open_calls_{nullptr};
    std::unique_ptr<AskAdmission> admission_; ///< made for the first ask that may expire
    const std::chrono::milliseconds executor_timeout_;
    const std::optional<bool> asks_expire_;
    std::atomic<bool> is_watching_{false};
    std::once_flag has_open_calls_;
    std::shared_ptr<OpenCalls> open_calls_owner_;
};

} // namespace muster
