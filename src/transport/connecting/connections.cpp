// SPDX-License-Identifier: Apache-2.0
#include "connections.hpp"

namespace muster::transport {
namespace {

/// A process that ends closes its sockets first. How long it may still take, and how often this node looks.
constexpr std::chrono::milliseconds process_end_max{100};
constexpr std::chrono::milliseconds process_end_step{1};

net::Task<void> watch_end(std::shared_ptr<Context> context, UniqueAddress peer,
                          std::unique_ptr<net::PeerProcess> process) {
    for (std::chrono::milliseconds waited{0}; waited < process_end_max; waited += process_end_step) {
        if (process->has_ended()) {
            context->reporter.link(peer, LinkEvent::ProcessEnded);
            co_return;
        }
        auto slept = co_await context->runtime.sleep_for(process_end_step);
        if (!slept) co_return;
    }
}

net::Task<void> leave_and_linger(std::shared_ptr<Context> context,
                                 std::shared_ptr<net::Connection> connection, Slice frame) {
    const AbortAt enough{context->runtime, context->now() + linger_max, connection};
    const std::vector<Slice> parts{std::move(frame)};
    auto sent = co_await connection->send(parts);
    if (!sent) co_return;
    connection->close(net::Close::Graceful);
    for (;;) {
        auto received = co_await connection->receive();
        if (!received) co_return;
    }
}

} // namespace

net::Task<ConnectOutcome> connect_to(Context& context, Address address, net::ConnectOptions options,
                                     net::NamedBy by) {
    const Instant deadline = options.deadline;
    ConnectOutcome outcome;
    auto resolved = co_await context.runtime.resolve(*address.host, *address.port, deadline, by);
    if (!resolved) {
        outcome.error = resolved.error();
        co_return outcome;
    }
    const std::vector<net::Endpoint> endpoints = std::move(*resolved);
    outcome.is_resolved = true;
    outcome.is_refused = !endpoints.empty();
    if (endpoints.empty())
        outcome.error = Error{Errc::not_found, address.to_string(), "the name has no address", {}};
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
        const Instant now = context.now();
        options.deadline = now + (deadline - now) / static_cast<std::int64_t>(endpoints.size() - i);
        auto connection = co_await context.runtime.connect(endpoints[i], options);
        if (connection) {
            outcome = {context.decorated(std::move(*connection), net::ConnectionRole::Dialled), std::nullopt,
                       true, false};
            break;
        }
        outcome.error = connection.error();
        outcome.is_refused = outcome.is_refused && connection.error() == Errc::refused;
        if (connection.error() == Errc::cancelled) break;
    }
    co_return outcome;
}

void leave_connection(Context& context, std::shared_ptr<net::Connection> connection, Slice goodbye) {
    context.tasks.spawn(
        leave_and_linger(context.shared_from_this(), std::move(connection), std::move(goodbye)));
}

void expect_process_end(Context& context, const UniqueAddress& peer,
                        std::unique_ptr<net::PeerProcess> process) {
    context.tasks.spawn(watch_end(context.shared_from_this(), peer, std::move(process)));
}

} // namespace muster::transport
