// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The listener for atomr-cluster nodes, and the connections that they open. Runtime's thread.
#include "context.hpp"
#include "transport/link/memory_budget.hpp"
#include <muster/net/task_group.hpp>

namespace muster::transport::atomr {

/// Only reads: the crate discards whatever arrives on a connection that it opened.
class Inbound {
public:
    /// `listener` may be null; then nothing is received.
    Inbound(Context& context, std::unique_ptr<net::Listener> listener);

    void start(std::shared_ptr<RemoteMessageSink> sink);
    /// Closes the listener and all connections. No tell is delivered afterwards.
    void stop();
    net::TaskGroup& tasks() noexcept { return tasks_; }

private:
    class Reader;
    net::Task<void> accept_loop(std::shared_ptr<Context> keep);
    net::Task<void> serve(std::shared_ptr<Context> keep, std::unique_ptr<net::Connection> connection);

    Context& context_;
    std::unique_ptr<net::Listener> listener_;
    std::shared_ptr<RemoteMessageSink> sink_;
    MemoryBudget assembly_budget_;
    std::size_t connections_ = 0;
    std::size_t yielding_ = 0; ///< readers that wait for the next loop iteration
    net::Notifier connection_ended_;
    net::TaskGroup tasks_;
};

} // namespace muster::transport::atomr
