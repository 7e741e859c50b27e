// SPDX-License-Identifier: Apache-2.0
#include "io_loop.hpp"

#include "context.hpp"
#include "sockets.hpp"
#include "stream.hpp"
#include <cerrno>
#include <fmt/format.h>
#include <sys/resource.h>
#include <utility>

namespace muster::uring {
namespace {

class RingIoLoop final : public net::OwnedLoop {
public:
    RingIoLoop(net::Runtime& owner, net::LoopRole role, std::unique_ptr<Context> context)
        : OwnedLoop(owner, role, *context, context->owner()), context_(std::move(context)) {}

    std::string_view backend() const noexcept override { return "uring"; }
    net::Task<result<std::unique_ptr<net::Connection>>> connect(net::Endpoint to,
                                                                net::ConnectOptions options) override {
        return uring::connect(*context_, to, options);
    }
    result<std::unique_ptr<net::Listener>> listen(net::Endpoint at, net::ListenOptions options) override {
        return uring::listen(*context_, at, options);
    }
    result<std::unique_ptr<net::Connection>> adopt(net::DetachedSocket& socket) override {
        return std::make_unique<Connection>(Stream::adopt(*context_, socket), context_->get_executor());
    }
    void release_io() noexcept override { context_->release_io(); }

private:
    void close_loop() noexcept override { context_->shut_down(); }

    std::unique_ptr<Context> context_;
};

/// The advice of explain_setup_failure() names a limit that suits one ring.
std::string advice_for_further_ring(const Options& options) {
    rlimit limit{};
    if (getrlimit(RLIMIT_MEMLOCK, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return "free memory, or use fewer I/O loops";

    const std::size_t ring_bytes =
        options.completion_entries * sizeof(io_uring_cqe) + options.submission_entries * sizeof(io_uring_sqe);
    return fmt::format("raise the limit of locked memory, now {} KiB (ulimit -l, LimitMEMLOCK=), of which "
                       "each ring may take {} KiB, or use fewer I/O loops or backend epoll",
                       limit.rlim_cur / 1024, ring_bytes / 1024);
}

} // namespace

result<std::unique_ptr<net::OwnedLoop>> make_io_loop(net::Runtime& owner, net::LoopRole role,
                                                     const Options& options) {
    Capabilities found;
    auto context = Context::create(options, owner.metrics(), found);
    if (context) return std::make_unique<RingIoLoop>(owner, role, std::move(*context));

    Error why = std::move(context).error();
    if (why.cause.value() == ENOMEM) why.advice = advice_for_further_ring(options);
    return why;
}

} // namespace muster::uring
