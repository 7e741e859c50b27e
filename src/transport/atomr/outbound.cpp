// SPDX-License-Identifier: Apache-2.0
#include "outbound.hpp"

#include "net/staggered_connect.hpp"
#include "net/waiter.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::transport::atomr {
namespace {

/// The least time between two connection attempts, also if the first succeeded.
constexpr std::chrono::milliseconds dial_interval{250};

} // namespace

Outbound::Outbound(Context& context, net::TaskGroup& tasks, Address peer)
    : context_(context), tasks_(tasks), peer_(std::move(peer)), ready_(context.runtime),
      queue_(std::make_shared<SendQueue>(context, ready_)) {}

void Outbound::start() { tasks_.spawn(run(context_.shared_from_this())); }

void Outbound::close() {
    queue_->close();
    ready_.notify();
}

void Outbound::abandon() {
    queue_->close();
    context_.counters.dropped_shutdown.add(queue_->drop_all(TellResult::NoRoute));
    queue_->detach();
}

net::Task<void> Outbound::run(std::shared_ptr<Context> /*keep*/) {
    while (!tasks_.stopping() && !(queue_->is_closed() && queue_->empty())) {
        if (queue_->empty())
            co_await ready_.wait();
        else if (!link_ || link_->has_ended)
            co_await connect();
        else
            co_await write_chunk();
    }
    context_.counters.dropped_shutdown.add(queue_->drop_all(TellResult::NoRoute));
    // The peer closes once it has read everything, which ends watch().
    if (link_ && !std::exchange(link_->has_ended, true)) link_->connection->close(net::Close::Graceful);
    link_.reset();
}

net::Task<void> Outbound::connect() {
    link_.reset();
    const Instant deadline = std::max(context_.now(), next_dial_) + context_.options.connect_timeout;
    Error error;
    do {
        if (context_.now() < next_dial_) co_await context_.runtime.sleep_until(next_dial_);
        if (tasks_.stopping()) co_return;
        auto connection = co_await dial(deadline);
        next_dial_ = context_.now() + dial_interval;
        if (tasks_.stopping()) co_return;
        if (connection) {
            link_ = std::make_shared<Link>();
            link_->connection = std::move(*connection);
            tasks_.spawn(watch(context_.shared_from_this(), link_));
            co_return;
        }
        context_.counters.connects_failed.add();
        error = std::move(connection).error();
    } while (next_dial_ < deadline && !queue_->is_closed());

    const std::size_t dropped = queue_->drop_all(TellResult::Unreachable);
    context_.counters.dropped_unreachable.add(dropped);
    context_.runtime.log().warning("transport.atomr.connect.failed", peer_.to_string(),
                                   {{"error", error.message()}, {"dropped_tells", fmt::to_string(dropped)}});
}

net::Task<result<std::unique_ptr<net::Connection>>> Outbound::dial(Instant deadline) {
    std::string host = peer_.host.value_or("");
    auto endpoints = co_await context_.runtime.resolve(std::move(host), peer_.port.value_or(0), deadline);
    if (!endpoints) co_return endpoints.error();
    if (endpoints->empty())
        co_return Error{
            Errc::not_found, peer_.host_port(), "the host name did not resolve to an address", {}};

    net::ConnectOptions options;
    options.deadline = deadline;
    options.silence_max = std::max<Duration>(keepalive_timeout, context_.options.frame_timeout);
    auto connecting = net::connect_staggered(context_.runtime, {.endpoints = std::move(*endpoints)}, options);
    net::ConnectAttempts attempts = co_await std::move(connecting);
    if (const auto& error = attempts.errors.back(); error && !attempts.connection) co_return *error;
    co_return std::move(attempts.connection);
}

net::Task<void> Outbound::write_chunk() {
    const Counters& counters = context_.counters;
    const SendQueue::Chunk chunk = queue_->take();
    const auto time_out = [this] {
        abort(*link_, context_.counters.links_timed_out, "transport.atomr.link.closed",
              {"cause", "a write did not finish within frame_timeout; the peer does not read"});
    };
    const net::TimerGuard timer{
        context_.runtime,
        context_.runtime.schedule(context_.now() + context_.options.frame_timeout, time_out)};
    const std::span<const Slice> parts{&chunk.bytes, 1};
    auto sent = co_await link_->connection->send(parts);
    if (sent) {
        counters.sent.add(chunk.tells);
    } else if (tasks_.stopping()) {
        counters.dropped_shutdown.add(chunk.tells);
    } else {
        counters.dropped_link_ended.add(chunk.tells);
        abort(*link_, counters.links_broken, "transport.atomr.link.broken",
              {"error", sent.error().message()});
    }
    queue_->release(chunk);
}

/// Notices the end of the connection at once, so that the next tell is not written into a dead one.
net::Task<void> Outbound::watch(std::shared_ptr<Context> /*keep*/, std::shared_ptr<Link> link) {
    const Counters& counters = context_.counters;
    counters.outbound.add(1);
    auto received = co_await link->connection->receive();
    counters.outbound.add(-1);
    if (received)
        abort(*link, counters.frames_malformed, "transport.atomr.link.closed",
              {"cause", "the peer sent data, which atomr-cluster never does on an accepted connection"});
    else if (!tasks_.stopping())
        abort(*link, counters.links_broken, "transport.atomr.link.broken",
              {"error", received.error().message()});
}

void Outbound::abort(Link& link, Counter& counter, std::string_view code, LogField detail) {
    if (std::exchange(link.has_ended, true)) return;
    counter.add();
    context_.runtime.log().warning(code, peer_.to_string(), {std::move(detail)});
    link.connection->close(net::Close::Abort);
}

} // namespace muster::transport::atomr
