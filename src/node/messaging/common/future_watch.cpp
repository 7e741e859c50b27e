// SPDX-License-Identifier: Apache-2.0
#include "future_watch.hpp"

#include "net/dropped_subscriptions.hpp"
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <muster/node/completion.hpp>
#include <mutex>
#include <string>
#include <utility>

namespace muster {
namespace {

/// It needs no destructor, so a node may be destroyed after it.
struct FutureWatches {
    std::mutex mutex;
    FutureWatch* first = nullptr;
};

FutureWatches& future_watches() {
    static FutureWatches watches;
    return watches;
}

} // namespace

FutureWatch::FutureWatch(std::shared_ptr<RuntimeGate> loop, const void* context, std::size_t index)
    : loop_(std::move(loop)), context_(context), index_(index) {
    const std::scoped_lock lock{future_watches().mutex};
    next_ =
        std::exchange(future_watches().first, this); // NOLINT(cppcoreguidelines-prefer-member-initializer)
}

FutureWatch::~FutureWatch() {
    const std::scoped_lock lock{future_watches().mutex};
    FutureWatch** link = &future_watches().first;
    while (*link != this) link = &(*link)->next_;
    *link = next_;
}

void FutureWatch::note(const void* context) {
    const std::scoped_lock lock{future_watches().mutex};
    for (FutureWatch* watch = future_watches().first; watch; watch = watch->next_)
        if (watch->context_ == context && watch->warn_if_current()) return;
}

bool FutureWatch::warn_if_current() {
    bool is_current = false;
    loop_->pass([&](net::Runtime& runtime) {
        is_current = runtime.in_runtime_thread();
        if (!is_current || std::exchange(has_warned_, true)) return;
        runtime.log().warning(
            "node.future.on_loop", {},
            {{"thread", index_ == 0 ? "the node's loop" : "worker " + std::to_string(index_ - 1)},
             {"advice", "waiting for a future here blocks this thread, possibly forever; use co_await or a "
                        "callback in place of use_future"}});
    });
    return is_current;
}

void detail::note_future(const boost::asio::any_io_executor& loop) {
    ++net::DroppedSubscriptions::started_futures();
    if (loop) FutureWatch::note(&boost::asio::query(loop, boost::asio::execution::context));
}

} // namespace muster
