// SPDX-License-Identifier: Apache-2.0
#include "blocking_loop.hpp"

#include <muster/net/asio_runtime.hpp>

namespace muster::platform {

result<std::unique_ptr<BlockingLoop>> BlockingLoop::create() {
    auto runtime = net::make_asio_runtime();
    if (!runtime) return runtime.error();
    return std::make_unique<BlockingLoop>(std::move(*runtime));
}

BlockingLoop::BlockingLoop(std::unique_ptr<net::Runtime> runtime)
    : runtime_(std::move(runtime)), tasks_(*runtime_) {}

void BlockingLoop::cancel() {
    runtime_->post([this] { tasks_.cancel(); });
}

net::Task<void> BlockingLoop::stop_after(net::Task<void> task) {
    co_await std::move(task);
    runtime_->stop();
}

void BlockingLoop::run_to_end(net::Task<void> task) {
    tasks_.spawn(stop_after(std::move(task)));
    if (tasks_.empty()) return;
    runtime_->run();
    // The task leaves its group a loop iteration after it has stopped the Runtime.
    while (!tasks_.empty()) runtime_->run_until(runtime_->monotonic_now());
}

} // namespace muster::platform
