// SPDX-License-Identifier: Apache-2.0
#include "connections.hpp"

#include <algorithm>
#include <utility>

namespace muster::transport {
namespace {

/// A process that ends closes its sockets first. How long it may still take, and how often this node looks.
constexpr std::chrono::milliseconds process_end_max{100};
constexpr std::chrono::milliseconds process_end_step{1};
/// Well below the seed timeout, which a lookup that hangs would outlast.
constexpr std::chrono::milliseconds lookup_slow_after{500};

bool is_temporary(const Error& lookup) noexcept {
    if (lookup == Errc::not_found) return lookup.cause == boost::system::errc::resource_unavailable_try_again;
    return lookup != Errc::cancelled;
}

net::Task<void> watch_end(std::shared_ptr<Context> context, UniqueAddress peer,
                          std::unique_ptr<net::PeerProcess> process) {
    for (std::chrono::milliseconds waited{0}; waited < process_end_max; waited += process_end_step) {
        if (process->has_ended()) {
            context->reporter.report(event::LinkChanged{peer, LinkEvent::ProcessEnded});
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
                                     net::NamedBy by, std::vector<net::Endpoint> tried) {
    options.uses_descriptor_reserve = true;
    const Instant deadline = options.deadline;
    ConnectOutcome outcome;
    DeadlineTimer slow{context.runtime,
                       [&context, &address] { context.reporter.report(event::LookupDelayed{address}); }};
    if (!net::Endpoint::parse(*address.host, *address.port)) slow.set(context.now() + lookup_slow_after);
    auto resolved = co_await context.runtime.resolve(*address.host, *address.port, deadline, by);
    slow.set(std::nullopt);
    if (!resolved) {
        outcome.error = resolved.error();
        if (is_temporary(resolved.error())) context.reporter.report(event::LookupDelayed{address});
        co_return outcome;
    }
    std::vector<net::Endpoint> endpoints = std::move(*resolved);
    const auto was_tried = [&tried](const net::Endpoint& at) {
        return std::ranges::find(tried, at) != tried.end();
    };
    if (std::ranges::all_of(endpoints, was_tried)) tried.clear();
    std::erase_if(endpoints, was_tried);
    outcome.is_resolved = true;
    outcome.is_refused = !endpoints.empty() && tried.empty();
    if (endpoints.empty())
        outcome.error =
            Error{Errc::not_found, address.to_string(), "the host name did not resolve to an address", {}};
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
        const Instant now = context.now();
        options.deadline = now + (deadline - now) / static_cast<std::int64_t>(endpoints.size() - i);
        auto connection = co_await context.runtime.connect(endpoints[i], options);
        tried.push_back(endpoints[i]);
        if (connection) {
            if (i + 1 == endpoints.size()) tried.clear();
            outcome = {context.decorated(std::move(*connection), net::ConnectionRole::Dialled),
                       std::nullopt,
                       true,
                       false,
                       std::move(tried),
                       context.now() - now};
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
