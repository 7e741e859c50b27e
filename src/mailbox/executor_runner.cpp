// SPDX-License-Identifier: Apache-2.0
#include "executor_runner.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

namespace muster::detail::mail {
namespace {

/// After so many tells a job lets other work of its executor run.
constexpr int tells_per_job = 16;

thread_local ExecutorRunner::Batch* open_batch = nullptr;

} // namespace

ExecutorRunner::Batch::Batch() noexcept : outer_(std::exchange(open_batch, this)) {}

ExecutorRunner::Batch::~Batch() {
    open_batch = outer_;
    for (std::size_t i = 0; i < count_; ++i) runners_[i]->post_if_needed();
}

/// An executor that shuts down destroys its jobs without running them, which closes the mailboxes.
class ExecutorRunner::Job {
public:
    Job(std::shared_ptr<ExecutorRunner> runner, boost::asio::any_io_executor executor) noexcept
        : runner_(std::move(runner)), executor_(std::move(executor)) {}
    Job(Job&&) noexcept = default;
    Job& operator=(Job&&) = delete;
    Job(const Job&) = delete;
    Job& operator=(const Job&) = delete;
    ~Job() {
        if (runner_) runner_->on_stopped();
    }
    void operator()() { std::exchange(runner_, nullptr)->run(executor_); }

private:
    std::shared_ptr<ExecutorRunner> runner_;
    boost::asio::any_io_executor executor_;
};

bool ExecutorRunner::join(const boost::asio::any_io_executor& executor) {
    const std::scoped_lock posting{executor_mutex_};
    const std::scoped_lock lock{mutex_};
    if (has_stopped_ || users_ == 0 || executor_ != executor) return false;
    ++users_;
    return true;
}

void ExecutorRunner::leave() noexcept {
    const std::scoped_lock posting{executor_mutex_};
    if (--users_ == 0) executor_ = {};
}

void ExecutorRunner::push(std::shared_ptr<Mailbox> mailbox) {
    if (ready_.full()) ready_.set_capacity(std::max<std::size_t>(4, 2 * ready_.size()));
    ready_.push_back(std::move(mailbox));
}

void ExecutorRunner::add_ready(std::shared_ptr<Mailbox> mailbox) {
    std::unique_lock lock{mutex_};
    if (has_stopped_) {
        lock.unlock();
        return mailbox->close(Drop::ExecutorStopped);
    }
    push(std::move(mailbox));
    if (is_posted_) return;
    lock.unlock();
    Batch* const batch = open_batch;
    if (!batch || batch->count_ == Batch::runners_max) return post_if_needed();
    const auto noted = std::span{batch->runners_}.first(batch->count_);
    if (std::ranges::none_of(noted, [this](const auto& runner) { return runner.get() == this; }))
        batch->runners_[batch->count_++] = shared_from_this();
}

void ExecutorRunner::post_if_needed() noexcept {
    {
        const std::scoped_lock lock{mutex_};
        if (ready_.empty() || std::exchange(is_posted_, true)) return;
    }
    std::unique_lock posting{executor_mutex_};
    const boost::asio::any_io_executor executor = executor_; // leave() may reset the member meanwhile
    if (!executor) {
        posting.unlock();
        return on_stopped();
    }
    try {
        boost::asio::post(executor, Job{shared_from_this(), executor});
    } catch (...) {
        on_stopped();
    }
}

void ExecutorRunner::run(const boost::asio::any_io_executor& executor) {
    const Caller caller{executor};
    int left = tells_per_job;
    const std::function<bool()> may_go_on = [&left, &caller] {
        return (left = caller.yields ? 0 : left - 1) > 0;
    };
    std::unique_lock lock{mutex_};
    is_posted_ = false;
    while (left > 0 && !ready_.empty()) {
        std::shared_ptr<Mailbox> mailbox = std::move(ready_.front());
        ready_.pop_front();
        const bool needs_job = !ready_.empty() && !is_posted_;
        lock.unlock();
        if (needs_job) post_if_needed();
        if (mailbox->take_turn(caller, may_go_on)) add_ready(std::move(mailbox));
        mailbox.reset();
        lock.lock();
    }
    lock.unlock();
    post_if_needed();
}

void ExecutorRunner::on_stopped() noexcept {
    Ready left;
    {
        const std::scoped_lock lock{mutex_};
        has_stopped_ = true;
        left.swap(ready_);
    }
    for (const auto& mailbox : left) mailbox->close(Drop::ExecutorStopped);
}

std::shared_ptr<ExecutorRunner> ExecutorRunners::of(const boost::asio::any_io_executor& executor) {
    const std::scoped_lock lock{mutex_};
    for (auto known = latest_.rbegin(); known != latest_.rend(); ++known) {
        auto runner = known->lock();
        if (!runner || !runner->join(executor)) continue;
        std::iter_swap(known, latest_.rbegin());
        return runner;
    }
    if (latest_.size() == remembered_max) latest_.erase(latest_.begin());
    auto runner = std::make_shared<ExecutorRunner>(executor);
    latest_.push_back(runner);
    return runner;
}

} // namespace muster::detail::mail
