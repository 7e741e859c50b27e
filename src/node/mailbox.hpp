// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A bounded queue between the Runtime's thread and a handler on an executor.
#include "delivery_port.hpp"
#include <list>
#include <map>
#include <memory>
#include <muster/node/dispatcher.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// The context of a Delivery whose handler runs behind a mailbox.
struct detail::MailboxCall {
    Mailbox* mailbox;
    const boost::asio::any_io_executor* executor;
};

/// At most one job is posted or running, which serializes the handler on any executor. Thread-safe.
class Mailbox : public std::enable_shared_from_this<Mailbox> {
public:
    static result<void> validate(const std::string& path, const MailboxOptions& options);
    Mailbox(std::string path, Dispatcher::Handler handler, MailboxOptions options);

    /// Stores the tell, or drops and counts it. Runtime's thread. `port` is null without a node.
    void put(const ReceivedTell& tell, Delivery::Port* port);
    /// Skips the tells from `peer` until the result is destroyed. Those of other peers are still handled.
    [[nodiscard]] std::shared_ptr<void> pause(const Address& peer);
    /// Drops all tells from now on. Only a job that was posted before still uses the executor. `life` is kept
    /// until a running call of the handler has returned.
    void end(std::shared_ptr<HandlerLife> life) noexcept;

private:
    enum class Drop : std::uint8_t { Full, Ended, ExecutorStopped };
    enum class JobState : std::uint8_t { None, Posted, Overdue, Running };
    class Job;
    struct Item {
        Item(const KeptTell& borrowed, const ReceivedTell& received, Delivery::Port* node);
        ReceivedTell view() const noexcept;
        std::size_t bytes() const noexcept;

        KeptTell tell;
        std::optional<UniqueAddress> from;
        std::shared_ptr<DeliveryGate> gate;
        std::shared_ptr<Delivery::Port> port;
    };
    using Items = std::list<Item>;
    struct PausedPeer {
        std::size_t pauses = 0;
        Items skipped; ///< older than all of this peer's tells in ready_
    };
    struct HeldLane {
        std::shared_ptr<DeliveryGate> gate;
        std::optional<UniqueAddress> from;
        std::shared_ptr<void> hold;
    };

    // Under mutex_:
    bool is_full() const noexcept;
    std::optional<Drop> refusal(const ReceivedTell& tell) const noexcept;
    void hold_lane(const Item& item);
    void release_lanes();
    void watch_executor(const std::shared_ptr<Delivery::Port>& port);

    void post_if_needed(std::unique_lock<std::mutex> lock);
    void run(const boost::asio::any_io_executor& executor);
    Items take();
    void handle(const Item& item, const boost::asio::any_io_executor& executor);
    void resume(const Address& peer);
    void check_executor(const std::shared_ptr<Delivery::Port>& port, std::uint64_t jobs_before);
    void close(Drop reason) noexcept;
    static void drop(const ReceivedTell& tell, const Delivery::Port* port, Drop reason);

    const std::string path_; ///< or prefix
    const Dispatcher::Handler handler_;

    /// Held while posting, so that end() waits for that. A stopped executor may call close() from post().
    std::recursive_mutex executor_mutex_;
    boost::asio::any_io_executor executor_; ///< empty once closed: a strand must not outlive its context
    const MailboxOptions options_;          ///< without the executor

    std::mutex mutex_;
    Items ready_;
    std::map<Address, PausedPeer> paused_;
    std::size_t tells_ = 0; ///< ready and skipped
    std::size_t bytes_ = 0;
    std::vector<HeldLane> held_;
    JobState job_ = JobState::None;
    std::uint64_t jobs_ = 0; ///< posted so far
    bool is_watching_ = false;
    std::optional<Drop> closed_;
    std::shared_ptr<HandlerLife> ending_; ///< while the last job runs
};

} // namespace muster
