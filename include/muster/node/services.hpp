// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NodeServices: what a layer above the node, such as an actor system, needs beyond ClusterDaemonHandle.
#include <chrono>
#include <cstdint>
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/sync_function.hpp>
#include <muster/unique_function.hpp>
#include <string_view>

namespace muster {

/// A reference to a node. Copyable, for any thread. It may outlive the node, its handle and its Runtime, and
/// does not keep the node running.
class NodeServices {
public:
    explicit NodeServices(const ClusterDaemonHandle& node);

    /// Calls `use` inside this call, unless the node has ended; says whether it did. The Runtime and its
    /// metrics stay valid until `use` returns. `use` must not block.
    bool with_runtime(const SyncFunction<void(net::Runtime&)>& use) const;
    /// Runs `action` on the Runtime's thread, never inside this call. False once the node has ended.
    bool post(UniqueFunction<void()> action) const;
    /// Adds to a counter, which it looks up by name. Nothing once the node has ended.
    void count(std::string_view counter, std::uint64_t amount = 1) const;
    /// As ClusterDaemonHandle::call_after, but always on the Runtime's thread.
    Registration call_after(std::chrono::milliseconds delay, SyncFunction<void()> callback) const;
    /// As ClusterDaemonHandle::snapshot.
    DaemonSnapshot snapshot() const;

private:
    friend class NodeInternals;
    std::shared_ptr<ClusterDaemonHandle::Daemon> daemon_;
};

} // namespace muster
