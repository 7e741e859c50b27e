// SPDX-License-Identifier: Apache-2.0
#include "interim_management.hpp"

namespace muster::config {

result<std::unique_ptr<InterimManagement>>
InterimManagement::start(net::RuntimeOptions runtime, management::ManagementOptions options,
                         ClusterDaemonHandle& node, Duration alive_for, std::uint64_t restarts) {
    runtime.idle = {};
    auto made = make_runtime(Backend::Epoll, std::move(runtime));
    if (!made) return made.error();
    auto interim = std::make_unique<InterimManagement>();
    interim->runtime_ = std::move(*made);
    net::Runtime& loop = *interim->runtime_;
    loop.metrics().counter("node.restarts").add(restarts);
    interim->keep_alive_for(alive_for);

    // The program's own checks and /config may refer to the application that is ending.
    const auto is_in_time = [&loop, &deadline = interim->alive_until_](UniqueFunction<void(bool)> done) {
        done(loop.monotonic_now() < deadline.load());
    };
    options.alive_checks = {{"the application of the downed node does not end", is_in_time}};
    options.ready_checks.clear();
    options.config = {};

    auto server = management::ManagementServer::start(loop, node, std::move(options));
    if (!server) return server.error();
    interim->server_.emplace(std::move(*server));
    loop.start_thread();
    return interim;
}

void InterimManagement::keep_alive_for(Duration time) noexcept {
    alive_until_ = runtime_->monotonic_now() + time;
}

} // namespace muster::config
