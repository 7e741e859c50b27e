// SPDX-License-Identifier: Apache-2.0
#include "late_posts.hpp"

#include "base/own_thread.hpp"

namespace muster::net {

void LatePosts::serve(LoopContext& loop) {
    std::unique_lock lock{mutex_};
    is_stopped_ = false;
    loops_.push_back(&loop);
    LoopQueue waiting = loop.divert_posts(shared_from_this());
    if (waiting.empty()) return;

    ++last_ticket_;
    while (LoopTask* const task = waiting.pop()) add(last_ticket_, {&loop, task});
    await(last_ticket_, lock);
}

void LatePosts::stop() noexcept {
    {
        const std::scoped_lock lock{mutex_};
        is_stopped_ = true;
        for (LoopContext* const loop : std::exchange(loops_, {})) loop->end_diversion();
    }
    changed_.notify_all();
    thread_.joinable() ? thread_.join() : run();
}

bool LatePosts::destroy(LoopContext& loop, LoopTask* task) {
    std::unique_lock lock{mutex_};
    if (is_stopped_) return false;
    if (std::this_thread::get_id() == thread_.get_id()) {
        add(posts_.begin()->first, {&loop, task});
    } else {
        add(++last_ticket_, {&loop, task});
        await(last_ticket_, lock);
    }
    return true;
}

void LatePosts::add(std::uint64_t ticket, Post post) {
    if (posts_.empty()) task_began_at_ = Clock::now();
    posts_.emplace(ticket, post);
}

void LatePosts::await(std::uint64_t ticket, std::unique_lock<std::mutex>& lock) {
    try {
        if (!thread_.joinable()) thread_ = own_thread("muster-discard", [this] { run(); });
    } catch (const std::system_error&) {
        return; // the next post or stop() makes up for it
    }
    changed_.notify_all();
    while (!posts_.empty() && posts_.begin()->first <= ticket && Clock::now() < task_began_at_ + patience)
        changed_.wait_until(lock, task_began_at_ + patience);
}

void LatePosts::run() {
    std::unique_lock lock{mutex_};
    for (;;) {
        changed_.wait(lock, [this] { return is_stopped_ || !posts_.empty(); });
        if (posts_.empty()) return;
        const Post post = posts_.begin()->second;
        task_began_at_ = Clock::now();
        lock.unlock();
        post.loop->destroy_diverted(post.task);
        lock.lock();
        posts_.erase(posts_.begin());
        changed_.notify_all();
    }
}

} // namespace muster::net
