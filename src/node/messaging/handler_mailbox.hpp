// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HandlerMailbox: an application's handler behind a mailbox, on a loop or on an executor.
#include "ask_admission.hpp"
#include "base/fork.hpp"
#include "delivery_port.hpp"
#include "mailbox/direct_recipient.hpp"
#include "mailbox/executor_runner.hpp"
#include <memory>
#include <string>

namespace muster {

/// The context of a Delivery whose handler runs behind a mailbox.
struct detail::MailboxCall {
    mail::Mailbox* mailbox;
    const boost::asio::any_io_executor* executor;
    const mail::Origin* origin;
};

/// Thread-safe.
class HandlerMailbox final : public mail::Mailbox {
public:
    /// `port` is null without a node. Errors: invalid_argument.
    static result<std::shared_ptr<HandlerMailbox>> open(std::string name, Dispatcher::Handler handler,
                                                        const MailboxOptions& options,
                                                        const std::shared_ptr<Delivery::Port>& port,
                                                        mail::ExecutorRunners& runners);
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
    /// Drops all tells from now on. `life` is kept until a running call has returned, and what the handler
    /// has sent is on its way.
    void end(std::shared_ptr<void> life) noexcept;
    /// Whether it runs on a loop of the node of `port`.
    bool is_on_loop_of(const Delivery::Port* port) const noexcept { return port && port == home_.get(); }
    std::size_t loop() const noexcept { return loop_; }

    const ForkStamp fork_stamp{};

private:
    bool handle(const ReceivedTell& tell, const mail::Origin& origin,
                const mail::Caller& caller) noexcept override;
    void drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason) override;
    void on_lane_paused(const mail::Origin& origin) override;
    mail::BacklogMonitor* backlog_monitor(const mail::Origin& origin) const noexcept override {
        return origin.port ? origin.port->backlogs.get() : nullptr;
    }
    void watch_executor(const std::shared_ptr<Delivery::Port>& port);
    void check_executor(const std::shared_ptr<Delivery::Port>& port, std::uint64_t activity_before);

    Dispatcher::Handler handler_; ///< first, since the Inbox prefetches the line behind the base class
    std::unique_ptr<AskAdmission> admission_;    ///< made for the first ask that may expire
    const std::shared_ptr<Delivery::Port> home_; ///< null on an executor
    const std::size_t loop_;
    const std::chrono::milliseconds executor_timeout_;
    const std::optional<bool> asks_expire_;
    std::atomic<bool> is_watching_{false};
};

} // namespace muster
