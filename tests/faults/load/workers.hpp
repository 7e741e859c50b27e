// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The use of workers. Built against a release without them, everything stays on the node's loop.
#include <functional>
#include <future>
#include <muster/muster.hpp>
#include <span>

namespace load {

template <class Config>
void set_workers(Config& config, std::size_t count) {
    if constexpr (requires { config.workers; }) config.workers = count;
}

template <class Host>
void set_on_workers(Host& host, bool on_workers) {
    if constexpr (requires { host.on_workers; }) host.on_workers = on_workers;
}

template <class Node>
std::span<muster::net::Runtime* const> workers_of(const Node& node) {
    if constexpr (requires { node.workers(); })
        return node.workers();
    else
        return {};
}

template <class Node, class Handler>
void receive_on_a_worker(Node& node, const std::string& path, const Handler& handler) {
    if constexpr (requires { node.workers(); }) {
        constexpr std::size_t any_worker = SIZE_MAX; // releases lack muster::any_worker
        if (!node.workers().empty())
            return node.receive(path, handler, {.worker = any_worker}).value().detach();
    }
    node.receive(path, handler).value().detach();
}

/// Calls `function` on the worker `index` (modulo their number) and waits for it; without workers, here.
inline bool call_on_worker(const muster::ClusterDaemonHandle& node, std::size_t index,
                           const std::function<bool()>& function) {
    const auto workers = workers_of(node);
    if (workers.empty()) return function();
    std::packaged_task<bool()> task{function};
    auto result = task.get_future();
    workers[index % workers.size()]->post(std::move(task));
    return result.get();
}

} // namespace load
