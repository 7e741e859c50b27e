// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A further event loop of a Runtime, on a thread of its own (runtime.md, Workers and I/O loops).
///
/// An *owned loop* is a worker or an I/O loop, and its *owner* is the Runtime that has started it. It is used
/// in this order: launch(), request_stop(), join(), terminate(), destruction. A back end adds the sockets.
#include "detached_socket.hpp"
#include "io_loops.hpp"
#include "loop_context.hpp"
#include "resolver.hpp"
#include "runtime_owner.hpp"
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>

namespace muster::net {

struct LoopRole {
    enum class Kind : std::uint8_t { Worker, IoLoop };
    Kind kind = Kind::Worker;
    std::size_t index = 0;
};

class OwnedLoop : public Runtime, public IoLoopOwner {
public:
    /// Errors: a lack of threads.
    result<void> launch(std::size_t resolve_queue_max);
    void request_stop() noexcept { loop_.stop(); }
    /// Waits for the running handler.
    void join() noexcept;
    /// Destroys its coroutines and queued work.
    void terminate() noexcept;
    /// As LoopContext::discard_work(), after join().
    void discard_work() noexcept;
    /// As LoopContext::destroy_late_posts().
    bool destroy_late_posts() noexcept { return loop_.destroy_late_posts(); }
    /// Closes the loop's own descriptors, after discard_work().
    virtual void release_io() noexcept = 0;

    LoopContext& loop() const noexcept { return loop_; }
    const LoopRole& role() const noexcept { return role_; }
    /// Takes the descriptor of `socket`, whose owner has the same back end. This loop's thread.
    /// Errors: no_memory, limit_reached.
    virtual result<std::unique_ptr<Connection>> adopt(DetachedSocket& socket) = 0;

    boost::asio::any_io_executor executor() noexcept final { return loop_.get_executor(); }
    Instant monotonic_now() const noexcept final { return loop_.now(); }
    WallTime wall_now() const noexcept final { return owner_.wall_now(); }
    TimerId schedule(Instant when, UniqueFunction<void()> action) final;
    bool cancel(TimerId id) noexcept final { return loop_.cancel_timer(id); }
    Task<result<std::vector<Endpoint>>> resolve(std::string host, std::uint16_t port, Instant deadline,
                                                NamedBy by) final;
    void fill_entropy(std::span<std::byte> out) final { owner_.fill_entropy(out); }
    void post(UniqueFunction<void()> action) final;
    bool in_runtime_thread() const noexcept final { return loop_.running_in_this_thread(); }
    void run() final {}
    void run_until(Instant) final {}
    void stop() noexcept final {}
    void start_thread() final {}
    Logger& log() noexcept final { return owner_.log(); }
    Metrics& metrics() noexcept final { return owner_.metrics(); }
    const std::shared_ptr<ChunkPool>& chunks() noexcept final { return owner_.chunks(); }
    result<Runtime*> worker(std::size_t index) final { return owner_.worker(index); }
    result<Runtime*> io_loop(std::size_t index) final { return io_loop_of(owner_, index); }

protected:
    /// The derived class keeps `loop`, and `process`, which is a part of it.
    OwnedLoop(Runtime& owner, LoopRole role, LoopContext& loop, RuntimeOwner& process) noexcept
        : owner_(owner), role_(role), loop_(loop), process_(process) {}

    virtual void close_loop() noexcept = 0;

private:
    bool is_worker() const noexcept { return role_.kind == LoopRole::Kind::Worker; }
    void serve();
    void report_exception();

    Runtime& owner_;
    const LoopRole role_;
    LoopContext& loop_;
    RuntimeOwner& process_;
    std::optional<Resolver> resolver_; ///< from launch() until terminate()
    std::thread thread_;
};

/// An owned loop on epoll, which counts its sockets and timers in `metrics`.
/// Errors: no_descriptors, no_memory.
result<std::unique_ptr<OwnedLoop>> make_epoll_loop(Runtime& owner, LoopRole role, const IdlePolicy& idle,
                                                   std::shared_ptr<Metrics> metrics);

} // namespace muster::net
