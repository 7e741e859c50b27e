// SPDX-License-Identifier: Apache-2.0
#include "thread_starter.hpp"

#include "own_thread.hpp"
#include <sys/resource.h>

namespace muster {
namespace {

thread_local ThreadStarter* starter_of_this_thread = nullptr;

} // namespace

ThreadStarter::Scheduling ThreadStarter::Scheduling::current() noexcept {
    // On Linux, 0 means the calling thread in each of these calls.
    Scheduling now;
    ::sched_getaffinity(0, sizeof now.cpus, now.cpus.data());
    now.policy = ::sched_getscheduler(0);
    ::sched_getparam(0, &now.parameters);
    now.nice = ::getpriority(PRIO_PROCESS, 0);
    return now;
}

bool ThreadStarter::Scheduling::operator==(const Scheduling& other) const noexcept {
    return CPU_EQUAL_S(sizeof cpus, cpus.data(), other.cpus.data()) && policy == other.policy &&
           parameters.sched_priority == other.parameters.sched_priority && nice == other.nice;
}

result<std::unique_ptr<ThreadStarter>> ThreadStarter::create() try {
    std::unique_ptr<ThreadStarter> starter{new ThreadStarter};
    starter->spare_ = own_thread("muster-starter", [self = starter.get()] { self->serve(); });
    return starter;
} catch (const std::system_error& why) {
    return no_thread(why, "muster-starter");
}

ThreadStarter::~ThreadStarter() {
    {
        const std::scoped_lock lock{mutex_};
        is_stopped_ = true;
    }
    changed_.notify_one();
    if (spare_.joinable()) spare_.join();
}

ThreadStarter::Scope::Scope(ThreadStarter& starter) noexcept
    : outer_(std::exchange(starter_of_this_thread, &starter)) {}

ThreadStarter::Scope::~Scope() { starter_of_this_thread = outer_; }

std::thread ThreadStarter::launch(UniqueFunction<void()> body) {
    ThreadStarter* const starter = starter_of_this_thread;
    if (starter == nullptr || starter->made_.is_inherited() || starter->original_ == Scheduling::current())
        return std::thread{std::move(body)};

    std::packaged_task<std::thread()> request{[&body] {
        const AllSignalsBlocked blocked;
        return std::thread{std::move(body)};
    }};
    std::future<std::thread> started = request.get_future();
    {
        const std::scoped_lock lock{starter->mutex_};
        starter->request_ = std::move(request);
    }
    starter->changed_.notify_one();
    return started.get();
}

void ThreadStarter::serve() {
    std::unique_lock lock{mutex_};
    for (;;) {
        changed_.wait(lock, [this] { return is_stopped_ || request_.valid(); });
        if (is_stopped_) return;
        std::exchange(request_, {})();
    }
}

} // namespace muster
