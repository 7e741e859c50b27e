// SPDX-License-Identifier: Apache-2.0
#include "net/worker_loops.hpp"

#include "base/own_thread.hpp"
#include "base/what_of.hpp"
#include "sockets.hpp"
#include <muster/net/resolver.hpp>
#include <optional>
#include <string>
#include <thread>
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

class WorkerLoops::Worker final : public Runtime {
public:
    Worker(Runtime& parent, std::size_t index, std::unique_ptr<epoll::EpollLoop> loop, const IdlePolicy& idle)
        : parent_(parent), index_(index), loop_(std::move(loop)),
          shared_(std::make_shared<epoll::Shared>(*loop_)),
          resolver_(std::in_place, *this, RuntimeOptions{}.resolve_queue_max) {
        loop_->configure(idle, shared_->metrics);
    }

    void launch() {
        thread_ = own_thread("muster-w" + std::to_string(index_), [this] { serve(); });
    }
    void request_stop() noexcept { loop_->stop(); }
    void join() noexcept {
        MUSTER_ENSURE(!in_runtime_thread(), "a Runtime is not destroyed by one of its workers");
        if (thread_.joinable()) thread_.join();
    }
    void terminate() noexcept {
        resolver_.reset();
        loop_->terminate();
    }

    std::string_view backend() const noexcept override { return "epoll"; }
    boost::asio::any_io_executor executor() noexcept override { return shared_->executor; }
    Instant monotonic_now() const noexcept override { return loop_->now(); }
    WallTime wall_now() const noexcept override { return parent_.wall_now(); }
    TimerId schedule(Instant when, UniqueFunction<void()> action) override {
        return loop_->schedule(when, std::move(action));
    }
    bool cancel(TimerId id) noexcept override { return loop_->cancel_timer(id); }
    Task<result<std::vector<Endpoint>>> resolve(std::string host, std::uint16_t port, Instant deadline,
                                                NamedBy by) override {
        MUSTER_ENSURE(resolver_.has_value(), "no coroutine runs on a terminated worker");
        return resolver_->resolve(std::move(host), port, deadline, by);
    }
    Task<result<std::unique_ptr<Connection>>> connect(Endpoint to, ConnectOptions options) override {
        return epoll::connect(shared_, to, options);
    }
    result<std::unique_ptr<Listener>> listen(Endpoint at, ListenOptions options) override {
        return epoll::listen(shared_, at, options);
    }
    void fill_entropy(std::span<std::byte> out) override { parent_.fill_entropy(out); }
    void post(UniqueFunction<void()> action) override {
        loop_->owner().report_if_orphaned();
        loop_->post(std::move(action));
    }
    bool in_runtime_thread() const noexcept override { return loop_->running_in_this_thread(); }
    void run() override {}
    void run_until(Instant) override {}
    void stop() noexcept override {}
    void start_thread() override {}
    Logger& log() noexcept override { return parent_.log(); }
    Metrics& metrics() noexcept override { return parent_.metrics(); }
    const std::shared_ptr<ChunkPool>& chunks() noexcept override { return parent_.chunks(); }
    result<Runtime*> worker(std::size_t index) override { return parent_.worker(index); }

private:
    void serve() {
        const OnWorker on_worker{{index_, this}};
        loop_->run_catching([this] {
            metrics().counter("runtime.worker.threw").add();
            log().error("runtime.worker.threw", {},
                        {{"worker", std::to_string(index_)}, {"error", what_of(std::current_exception())}});
        });
    }

    Runtime& parent_;
    const std::size_t index_;
    std::unique_ptr<epoll::EpollLoop> loop_;
    std::shared_ptr<epoll::Shared> shared_;
    std::optional<Resolver> resolver_;
    std::thread thread_;
};

WorkerLoops::WorkerLoops(Runtime& parent, const IdlePolicy& idle) : parent_(parent), idle_(idle) {}

WorkerLoops::~WorkerLoops() = default;

result<Runtime*> WorkerLoops::get(std::size_t index) {
    const std::scoped_lock lock{mutex_};
    if (auto ok = check_worker(index, is_stopped_); !ok) return std::move(ok).error();
    if (index >= workers_.size()) workers_.resize(index + 1);
    if (workers_[index]) return workers_[index].get();
    auto loop = epoll::EpollLoop::create();
    if (!loop) return std::move(loop).error();
    auto worker = std::make_unique<Worker>(parent_, index, *std::move(loop), idle_);
    try {
        worker->launch();
    } catch (const std::system_error& why) {
        return no_thread(why, "muster-w" + std::to_string(index));
    }
    workers_[index] = std::move(worker);
    LoopLoan::of(parent_.executor())->note_worker();
    return workers_[index].get();
}

void WorkerLoops::stop() noexcept {
    {
        const std::scoped_lock lock{mutex_};
        is_stopped_ = true;
    }
    for (const auto& worker : workers_)
        if (worker) worker->request_stop();
    for (const auto& worker : workers_)
        if (worker) worker->join();
}

void WorkerLoops::terminate() noexcept {
    for (const auto& worker : workers_)
        if (worker) worker->terminate();
}

} // namespace muster::net
