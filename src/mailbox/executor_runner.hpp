// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ExecutorRunner: runs mailboxes on an application's executor.
#include "mailbox.hpp"
#include <array>
#include <boost/asio/any_io_executor.hpp>
#include <boost/circular_buffer.hpp>
#include <memory>
#include <mutex>
#include <vector>

namespace muster::detail::mail {

/// The ready mailboxes of one executor, which its jobs take in turn. While a mailbox is ready, one job is
/// posted and has not started. So a handler that blocks a thread of a pool holds up no other mailbox.
/// Thread-safe.
class ExecutorRunner : public std::enable_shared_from_this<ExecutorRunner> {
public:
    /// While it exists, the jobs for this thread's tells are not posted. So many tells need one post.
    class Batch {
    public:
        Batch() noexcept;
        ~Batch();
        Batch(const Batch&) = delete;
        Batch& operator=(const Batch&) = delete;

    private:
        friend class ExecutorRunner;
        static constexpr std::size_t runners_max = 8;
        Batch* outer_;
        std::array<std::shared_ptr<ExecutorRunner>, runners_max> runners_;
        std::size_t count_ = 0;
    };

    /// With one user.
    explicit ExecutorRunner(boost::asio::any_io_executor executor) noexcept
        : executor_(std::move(executor)) {}

    /// Adds a user if this runs on `executor`.
    bool join(const boost::asio::any_io_executor& executor);
    /// After the last user only a job that was posted before uses the executor.
    void leave() noexcept;
    void add_ready(std::shared_ptr<Mailbox> mailbox);

private:
    class Job;
    using Ready = boost::circular_buffer<std::shared_ptr<Mailbox>>;

    void post_if_needed() noexcept;
    void run(const boost::asio::any_io_executor& executor);
    void push(std::shared_ptr<Mailbox> mailbox);
    void on_stopped() noexcept;

    /// Held while posting, so that leave() waits for that. A stopped executor destroys a job inside post().
    std::recursive_mutex executor_mutex_;
    boost::asio::any_io_executor executor_; ///< empty without users: a strand must not outlive its context
    std::size_t users_ = 1;

    std::mutex mutex_; ///< of everything below
    Ready ready_;      ///< holds a mailbox at most once
    bool is_posted_ = false;
    bool has_stopped_ = false;
};

/// Finds the runner of an executor. Executors can only be compared, so it remembers the latest ones.
/// Thread-safe.
class ExecutorRunners {
public:
    /// The caller is one of its users.
    std::shared_ptr<ExecutorRunner> of(const boost::asio::any_io_executor& executor);

private:
    static constexpr std::size_t remembered_max = 64;
    std::mutex mutex_;
    std::vector<std::weak_ptr<ExecutorRunner>> latest_;
};

} // namespace muster::detail::mail
