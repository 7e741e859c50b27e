// SPDX-License-Identifier: Apache-2.0
#include "owned_loop.hpp"

#include "base/ensure.hpp"
#include "base/own_thread.hpp"
#include "base/what_of.hpp"
#include "loop_runtime.hpp"
#include "worker_loops.hpp"
#include <new>
#include <utility>

namespace muster::net {

result<void> OwnedLoop::launch(std::size_t resolve_queue_max) {
    const std::string name = (is_worker() ? "muster-w" : "muster-io") + std::to_string(role_.index);
    note_loop_of(*this);
    resolver_.emplace(*this, resolve_queue_max);
    try {
        thread_ = own_thread(name, [this] { serve(); });
    } catch (const std::system_error& why) {
        terminate();
        return no_thread(why, name);
    }
    return {};
}

void OwnedLoop::join() noexcept {
    MUSTER_ENSURE(!in_runtime_thread(), "a Runtime is not destroyed by one of its workers or I/O loops");
    if (thread_.joinable()) thread_.join();
}

void OwnedLoop::terminate() noexcept {
    MUSTER_ENSURE(!thread_.joinable(), "a loop is terminated after its thread has ended");
    resolver_.reset();
    close_loop();
}

void OwnedLoop::discard_work() noexcept {
    resolver_.reset();
    loop_.discard_work();
}

TimerId OwnedLoop::schedule(Instant when, UniqueFunction<void()> action) {
    return loop_.schedule(when, std::move(action));
}

Task<result<std::vector<Endpoint>>> OwnedLoop::resolve(std::string host, std::uint16_t port, Instant deadline,
                                                       NamedBy by) {
    MUSTER_ENSURE(resolver_.has_value(), "no coroutine runs on a terminated loop");
    return resolver_->resolve(std::move(host), port, deadline, by);
}

void OwnedLoop::post(UniqueFunction<void()> action) {
    process_.report_if_orphaned();
    loop_.post(std::move(action));
}

void OwnedLoop::serve() {
    const OnWorker on_worker{is_worker() ? CurrentWorker{role_.index, this} : CurrentWorker{}};
    loop_.run_catching([this] { report_exception(); });
}

/// Called inside the catch clause.
void OwnedLoop::report_exception() {
    const std::string index = std::to_string(role_.index);
    if (is_worker()) {
        metrics().counter("runtime.worker.threw").add();
        log().error("runtime.worker.threw", {},
                    {{"worker", index}, {"error", what_of(std::current_exception())}});
        return;
    }

    try {
        throw;
    } catch (const std::bad_alloc&) {
        throw; // it may have interrupted a step of the protocol, as on the owner's loop
    } catch (...) {
        metrics().counter("runtime.io_loop.threw").add();
        log().error("runtime.io_loop.threw", {},
                    {{"loop", index}, {"error", what_of(std::current_exception())}});
    }
}

} // namespace muster::net
