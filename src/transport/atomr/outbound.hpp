// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The connection to one configured atomr-cluster peer. Runtime's thread.
#include "context.hpp"
#include "send_queue.hpp"
#include <muster/net/task_group.hpp>

namespace muster::transport::atomr {

/// Connects when there is something to send. Nothing is acknowledged, so no frame is written twice.
class Outbound {
public:
    /// `tasks` outlives this object.
    Outbound(Context& context, net::TaskGroup& tasks, Address peer);

    /// Any thread.
    const std::shared_ptr<SendQueue>& queue() const noexcept { return queue_; }
    void start();
    /// Refuses further tells. The tasks write the queued ones, close the connection and end.
    void close();
    /// Drops the queued tells and detaches the queue. Once, after the tasks were cancelled.
    void abandon();

private:
    struct Link {
        std::unique_ptr<net::Connection> connection;
        bool has_ended = false;
    };
    net::Task<void> run(std::shared_ptr<Context> keep);
    net::Task<void> connect();
    net::Task<result<std::unique_ptr<net::Connection>>> dial(Instant deadline);
    net::Task<void> write_chunk();
    net::Task<void> watch(std::shared_ptr<Context> keep, std::shared_ptr<Link> link);
    void abort(Link& link, Counter& counter, std::string_view code, LogField detail);

    Context& context_;
    net::TaskGroup& tasks_;
    const Address peer_;
    net::Notifier ready_;
    const std::shared_ptr<SendQueue> queue_;
    std::shared_ptr<Link> link_;
    Instant next_dial_{};
};

} // namespace muster::transport::atomr
