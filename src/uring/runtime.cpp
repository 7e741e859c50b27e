// SPDX-License-Identifier: Apache-2.0
#include "runtime.hpp"

#include "base/ensure.hpp"
#include "base/own_thread.hpp"
#include "io_loop.hpp"
#include "net/descriptor_table.hpp"
#include "net/loop_runtime.hpp"
#include "net/owned_run.hpp"
#include "self_test.hpp"
#include "sockets.hpp"
#include <boost/algorithm/string/join.hpp>
#include <cerrno>
#include <chrono>
#include <sys/random.h>

namespace muster::uring {
namespace {

WallTime read_wall_clock() noexcept {
    const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
    return {std::chrono::duration_cast<std::chrono::milliseconds>(since_epoch).count()};
}

} // namespace

Runtime::Runtime(const Options& options)
    : log_(options.log_sink ? options.log_sink : stderr_log_sink(), read_wall_clock, options.log),
      owned_(*this, options, [this](net::LoopRole role) { return create_io_loop(role); }) {
    log_.count_into(*metrics_);
}

result<std::unique_ptr<net::Runtime>> Runtime::create(Options options) {
    std::unique_ptr<Runtime> runtime(::new Runtime(options));
    auto trusted = trusted_options(
        options, [](const Options& tried) { return self_test(tried); }, runtime->log_);
    if (!trusted) return trusted.error();
    runtime->trusted_ = *trusted;
    Capabilities found;
    auto context = Context::create(*trusted, *runtime->metrics_, found);
    if (!context) return context.error();
    runtime->context_ = std::move(*context);
    runtime->context_->owner().allow_takeover();
    net::note_loop_of(*runtime);
    runtime->resolver_.emplace(*runtime, options.resolve_queue_max);
    runtime->metrics_->gauge("runtime.backend.uring").set(1);
    auto missing = found.missing();
    if (options.task_run_max != TaskRun::Deferred) {
        std::erase_if(missing, [](const std::string& what) { return what.starts_with("deferred"); });
    }
    if (!missing.empty()) {
        runtime->log_.info("runtime.uring.reduced", "",
                           {{"kernel", found.kernel}, {"missing", boost::algorithm::join(missing, ", ")}});
    }
    return std::unique_ptr<net::Runtime>(std::move(runtime));
}

void Runtime::operator delete(Runtime* runtime, std::destroying_delete_t) noexcept {
    // One without a Context has failed in create().
    net::destroy_if_owned(runtime, !runtime->context_ || runtime->context_->owner().is_this_process());
}

void Runtime::join_threads() noexcept {
    owned_.stop_workers();
    if (thread_.joinable()) {
        MUSTER_ENSURE(!in_runtime_thread(), "a Runtime is not destroyed by its own thread");
        stop();
        thread_.join();
    }
    owned_.stop_io_loops();
    resolver_.reset(); // nothing comes in from its thread any more
}

void Runtime::halt() noexcept {
    join_threads();
    owned_.discard_work(*context_);
}

void Runtime::discard_late_posts() { owned_.discard_late_posts(*context_); }

Runtime::~Runtime() {
    join_threads();
    if (!context_) return;
    // The coroutines die while everything they use is there, also through this Runtime.
    if (owned_.stay_held(*context_)) {
        context_->release_io();
        owned_.keep(std::move(context_));
        return;
    }
    context_->shut_down();
    owned_.terminate(*context_);
}

WallTime Runtime::wall_now() const noexcept { return read_wall_clock(); }

net::TimerId Runtime::schedule(Instant when, UniqueFunction<void()> action) {
    return context_->schedule(when, std::move(action));
}

net::Task<result<std::vector<net::Endpoint>>> Runtime::resolve(std::string host, std::uint16_t port,
                                                               Instant deadline, net::NamedBy by) {
    return resolver_->resolve(std::move(host), port, deadline, by);
}

net::Task<result<std::unique_ptr<net::Connection>>> Runtime::connect(net::Endpoint to,
                                                                     net::ConnectOptions options) {
    return uring::connect(*context_, to, options);
}

result<std::unique_ptr<net::Listener>> Runtime::listen(net::Endpoint at, net::ListenOptions options) {
    return uring::listen(*context_, at, options);
}

void Runtime::fill_entropy(std::span<std::byte> out) {
    while (!out.empty()) {
        const ssize_t got = getrandom(out.data(), out.size(), 0);
        MUSTER_ENSURE(got > 0 || errno == EINTR, "the system has random bytes");
        if (got > 0) out = out.subspan(static_cast<std::size_t>(got));
    }
}

void Runtime::post(UniqueFunction<void()> action) {
    context_->owner().report_if_orphaned();
    context_->post(std::move(action));
}

void Runtime::run() {
    context_->owner().claim_or_abort();
    context_->run();
}

void Runtime::run_until(Instant when) {
    context_->owner().claim_or_abort();
    context_->run_until(when);
}

result<net::Runtime*> Runtime::worker(std::size_t index) {
    if (auto claimed = context_->owner().claim(); !claimed) return claimed.error();
    return owned_.worker(index);
}

result<net::Runtime*> Runtime::io_loop(std::size_t index) {
    if (auto claimed = context_->owner().claim(); !claimed) return claimed.error();
    return owned_.io_loop(index);
}

result<std::unique_ptr<net::OwnedLoop>> Runtime::create_io_loop(net::LoopRole role) {
    auto with_ring = make_io_loop(*this, role, trusted_);
    if (with_ring || with_ring.error() != Errc::no_memory || !trusted_.io_loops_may_use_epoll)
        return with_ring;

    auto with_epoll = net::make_epoll_loop(*this, role, trusted_.idle, metrics_);
    if (!with_epoll) return with_epoll;
    metrics_->gauge("runtime.backend.epoll").set(1);
    const Error& why = with_ring.error();
    log_.warning(
        "runtime.uring.loop_on_epoll", "",
        {{"loop", std::to_string(role.index)}, {"cause", why.cause.message()}, {"advice", why.advice}});
    return with_epoll;
}

void Runtime::start_thread() {
    context_->owner().claim_or_abort();
    MUSTER_ENSURE(!thread_.joinable(), "a Runtime has one thread");
    thread_ = own_thread("muster-loop", [this] { net::run_logging_exceptions(*this); });
}

result<std::unique_ptr<net::Runtime>> make_runtime(Options options) {
    net::reserve_descriptor_table();
    return Runtime::create(std::move(options));
}

} // namespace muster::uring
