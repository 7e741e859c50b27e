// SPDX-License-Identifier: Apache-2.0
#include "silent_connections.hpp"

#include "claim_check.hpp"
#include "connections.hpp"
#include "greeting.hpp"
#include <algorithm>
#include <new>
#include <utility>

namespace muster::transport {
namespace {

constexpr Duration silent_dial_pause_min = std::chrono::seconds{1};
constexpr Duration silent_dial_pause_max = std::chrono::minutes{2};
/// The acceptor's keepalives hold the path open. Those of this side only notice that it has given up.
constexpr Duration silent_half_open_timeout = std::chrono::minutes{4};

Slice silent_goodbye() { return goodbye_frame(wire::GoodbyeReason::Link, {}, wire::agreed_by_all); }

/// As leave_connection(), for a connection that another task reads.
net::Task<void> say_silent_goodbye(std::shared_ptr<net::Connection> connection) {
    const std::vector<Slice> parts{silent_goodbye()};
    auto sent = co_await connection->send(parts);
    connection->close(sent ? net::Close::Graceful : net::Close::Abort);
}

} // namespace

SilentConnections::SilentConnections(Context& context, Acceptor& acceptor)
    : context_(context), acceptor_(acceptor), dials_(context.runtime) {}

void SilentConnections::keep(std::span<const UniqueAddress> monitors) {
    if (!std::ranges::includes(monitors_, monitors)) next_dial_ = Instant::min();
    monitors_.assign(monitors.begin(), monitors.end());

    std::vector<UniqueAddress> unused = monitors_;
    for (std::shared_ptr<Witness>& witness : std::exchange(witnesses_, {})) {
        const bool is_outdated = // as in LinkRenewal
            witness->connection && context_.guard && context_.guard->is_outdated(*witness->connection);
        if (!is_outdated && std::erase(unused, witness->peer) != 0)
            witnesses_.push_back(std::move(witness));
        else if (witness->connection)
            close(*witness);
    }

    // Such a connection must not take one of the spare descriptors for good.
    while (witnesses_.size() < connections_max && !unused.empty() && !dials_.stopping() &&
           context_.now() >= next_dial_ && !acceptor_.shortage() &&
           context_.reporter.may_dial_extra(DialPriority::Low)) {
        std::swap(unused[context_.random() % unused.size()], unused.back());
        const auto witness = std::make_shared<Witness>();
        witness->peer = std::move(unused.back());
        unused.pop_back();
        dials_.spawn(open(context_.shared_from_this(), witness));
        witnesses_.push_back(witness);
    }
}

void SilentConnections::stop() {
    dials_.cancel();
    witnesses_.clear();
}

void SilentConnections::close(Witness& witness) {
    witness.linger.emplace(context_.runtime, context_.now() + Link::silent_linger, witness.connection);
    context_.tasks.spawn(say_silent_goodbye(witness.connection));
}

net::Task<void> SilentConnections::open(std::shared_ptr<Context> keep, std::shared_ptr<Witness> witness) {
    try {
        auto dialled = dial(witness->peer);
        witness->connection = co_await std::move(dialled);
    } catch (const std::bad_alloc&) {
        keep->counters.links_no_memory.add();
    }
    if (!witness->connection) {
        std::erase(witnesses_, witness);
        pause_ = std::clamp(2 * pause_, silent_dial_pause_min, silent_dial_pause_max);
        next_dial_ = keep->now() + pause_;
        co_return;
    }

    pause_ = {};
    keep->tasks.spawn(await_end(keep, witness));
    if (std::ranges::count(witnesses_, witness) == 0) close(*witness);
}

net::Task<std::shared_ptr<net::Connection>> SilentConnections::dial(UniqueAddress peer) {
    const Instant deadline = context_.now() + context_.extended(ClaimCheck::question_timeout);
    net::ConnectOptions options;
    options.deadline = deadline;
    options.silence_max = silent_half_open_timeout;
    auto attempt = connect_to(context_, peer.address(), std::move(options), net::NamedBy::Member);
    const ConnectOutcome reached = co_await std::move(attempt);
    const std::shared_ptr<net::Connection>& connection = reached.connection;
    if (!connection) co_return nullptr;

    const AbortAt enough{context_.runtime, deadline, connection};
    wire::Hello hello = make_hello(context_.identity.get(), peer.address());
    hello.lane = question_lane;
    hello.extensions = wire::extensions_with(endpoints_of(connection->local(), connection->remote()));
    auto greeting = greet(context_, connection, std::move(hello));
    const auto greeted = co_await std::move(greeting);
    if (!greeted) co_return nullptr;

    const auto echoed = wire::endpoints(greeted->reply.extensions);
    if (greeted->reply.from == peer && echoed && *echoed && greeted->rest.empty()) co_return connection;
    leave_connection(context_, connection, silent_goodbye());
    co_return nullptr;
}

/// The peer sends nothing but its Goodbye.
net::Task<void> SilentConnections::await_end(std::shared_ptr<Context> keep,
                                             std::shared_ptr<Witness> witness) {
    keep->counters.silent_connections.add(1);
    const auto received = co_await witness->connection->receive();
    keep->counters.silent_connections.add(-1);
    if (std::erase(witnesses_, witness) != 0 && received)
        leave_connection(context_, witness->connection, silent_goodbye());
}

} // namespace muster::transport
