// SPDX-License-Identifier: Apache-2.0
#include "net/worker_loops.hpp"

#include <string>
#include <utility>

namespace muster::net {
namespace {

thread_local CurrentWorker worker_of_thread;

} // namespace

CurrentWorker current_worker() noexcept { return worker_of_thread; }

OnWorker::OnWorker(CurrentWorker worker) noexcept : before_(std::exchange(worker_of_thread, worker)) {}

OnWorker::~OnWorker() { worker_of_thread = before_; }

result<void> check_worker(std::size_t index, bool is_ending) {
    const std::string subject = "worker " + std::to_string(index);
    if (index >= Runtime::workers_max)
        return Error{Errc::invalid_argument, subject,
                     "a Runtime has at most " + std::to_string(Runtime::workers_max) + " workers"};
    if (is_ending) return Error{Errc::closed, subject, "its Runtime is being destroyed"};
    return {};
}

} // namespace muster::net
