// SPDX-License-Identifier: Apache-2.0
#include "net/connection_transfer.hpp"

#include "on_loop.hpp"
#include <boost/asio/post.hpp>
#include <optional>

namespace muster::net::test {
namespace {

using Detached = std::unique_ptr<DetachedConnection>;

Task<result<Detached>> detach_from_loop(Connection& connection) {
    return dynamic_cast<DetachableConnection&>(connection).detach();
}

Task<void> attach_and_use(Runtime& loop, Detached detached, std::function<Task<void>(Connection&)> use) {
    auto attached = detached->attach(loop);
    CO_ASSERT_OK(attached);
    detached.reset();
    co_await use(**attached);
}

Task<void> expect_text(Connection& connection, std::string expected) {
    const std::string received = co_await receive_text(connection, expected.size());
    EXPECT_TRUE(received == expected) << received.size() << " of " << expected.size() << " bytes";
}

Task<void> expect_sent(Connection& connection, std::string text) {
    auto sent = co_await send_text(connection, std::move(text));
    CO_ASSERT_OK(sent);
}

Task<void> expect_end(Connection& connection, Errc expected) {
    auto received = co_await connection.receive();
    CO_ASSERT(!received);
    EXPECT_EQ(received.error().code, expected);
}

class MovedConnections : public RuntimeSuite {
protected:
    /// Moves `connection` to an I/O loop, runs `use` there, and destroys the moved connection.
    Task<void> move_and_use(Connection& connection, const std::function<Task<void>(Connection&)>& use) {
        auto detached = co_await detach_from_loop(connection);
        CO_ASSERT_OK(detached);
        Runtime& loop = io_loop_at(runtime(), 0);
        Task<void> there = on_loop(loop, attach_and_use(loop, std::move(*detached), use));
        co_await std::move(there);
    }

    /// A ring reads ahead meanwhile. The tests hold whether or not it has.
    Task<void> let_bytes_arrive() { static_cast<void>(co_await runtime().sleep_for(5ms)); }

    /// Starts to detach the server's end, and calls `interrupt` while detach() is suspended. On epoll it has
    /// completed by then.
    Task<result<Detached>> detach_interrupted(Pair& pair, const std::function<void(TaskGroup&)>& interrupt) {
        std::optional<result<Detached>> outcome;
        TaskGroup group{runtime()};
        auto detach = [&]() -> Task<void> {
            runtime().post([&] { interrupt(group); });
            auto detached = co_await detach_from_loop(*pair.server);
            outcome.emplace(std::move(detached));
        };
        group.spawn(detach());
        co_await group.join();
        co_await boost::asio::post(runtime().executor(), boost::asio::use_awaitable);
        co_return std::move(*outcome);
    }

    bool detach_suspends() { return runtime().backend() != "epoll"; }
    std::int64_t open_connections() { return runtime().metrics().value("net.connections.open"); }
};

INSTANTIATE_TEST_SUITE_P(Net, MovedConnections, ::testing::ValuesIn(backends()), backend_name);

} // namespace

TEST_P(MovedConnections, KeepUnreadBytesAndWorkInBothDirections) {
    auto body = [&](Endpoint at) -> Task<void> {
        auto pair = co_await connect_pair(at);
        CO_ASSERT(pair.server);
        co_await expect_sent(*pair.client, "read");
        co_await expect_text(*pair.server, "read");
        co_await expect_sent(*pair.server, "before,");
        co_await expect_sent(*pair.client, "unread");
        co_await let_bytes_arrive();

        TaskGroup group{runtime()};
        auto client = [&]() -> Task<void> {
            co_await expect_text(*pair.client, "before,after");
            co_await expect_sent(*pair.client, "later");
        };
        group.spawn(client());
        const std::function<Task<void>(Connection&)> use = [&](Connection& moved) -> Task<void> {
            EXPECT_EQ(moved.local(), pair.server->local());
            EXPECT_EQ(moved.remote(), pair.server->remote());
            EXPECT_EQ(moved.same_user(), at.family == Endpoint::Family::Unix);
            co_await expect_sent(moved, "after");
            co_await expect_text(moved, "unreadlater");
        };
        co_await move_and_use(*pair.server, use);
        co_await group.join();
    };
    run(body(Endpoint::loopback_v4(0)));
    if (stage().real()) run(body(Endpoint::unix_socket()));
}

TEST_P(MovedConnections, KeepTheBytesBeforeAFinAndCanStillReply) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        co_await expect_sent(*pair.client, pattern(20'000));
        pair.client->close(Close::Graceful);
        co_await let_bytes_arrive();

        const std::function<Task<void>(Connection&)> use = [](Connection& moved) -> Task<void> {
            co_await expect_text(moved, pattern(20'000));
            co_await expect_end(moved, Errc::end_of_stream);
            co_await expect_sent(moved, "reply");
            moved.close(Close::Graceful);
        };
        co_await move_and_use(*pair.server, use);
        co_await expect_text(*pair.client, "reply");
        co_await expect_end(*pair.client, Errc::end_of_stream);
    };
    run(body());
}

TEST_P(MovedConnections, KeepAResetThatTheKernelReportsOnlyOnce) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        pair.client->close(Close::Abort);
        co_await expect_end(*pair.server, Errc::reset);

        const std::function<Task<void>(Connection&)> use = [](Connection& moved) {
            return expect_end(moved, Errc::reset);
        };
        co_await move_and_use(*pair.server, use);
    };
    run(body());
}

TEST_P(MovedConnections, KeepEveryByteOfAFlood) {
    const std::string flood = pattern(8U << 20);
    auto body = [&](std::size_t read_before, bool waits) -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        TaskGroup group{runtime()};
        group.spawn(expect_sent(*pair.client, flood));
        std::string received = co_await receive_text(*pair.server, read_before);
        if (waits) co_await let_bytes_arrive();

        const std::function<Task<void>(Connection&)> use = [&](Connection& moved) -> Task<void> {
            const std::string rest = co_await receive_text(moved, flood.size() - received.size());
            received += rest;
        };
        co_await move_and_use(*pair.server, use);
        co_await group.join();
        EXPECT_TRUE(received == flood) << "moved after " << read_before << " bytes";
    };
    for (const std::size_t read_before : {0, 1, 300'000, 2'000'000})
        for (const bool waits : {false, true}) run(body(read_before, waits));
}

TEST_P(MovedConnections, LeaveAClosedHandleAndAreCountedOnce) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        auto detached = co_await detach_from_loop(*pair.server);
        CO_ASSERT_OK(detached);
        EXPECT_EQ(open_connections(), 1);

        co_await expect_end(*pair.server, Errc::closed);
        auto sent = co_await send_text(*pair.server, "lost");
        EXPECT_TRUE(!sent && sent.error() == Errc::closed);
        auto again = co_await detach_from_loop(*pair.server);
        EXPECT_TRUE(!again && again.error() == Errc::closed);
        pair.server->close(Close::Graceful);
        pair.server.reset();
        EXPECT_EQ(open_connections(), 1);

        const std::function<Task<void>(Connection&)> use = [&](Connection& moved) -> Task<void> {
            EXPECT_EQ(open_connections(), 2);
            co_await expect_sent(moved, "open");
            moved.close(Close::Graceful);
        };
        Runtime& loop = io_loop_at(runtime(), 0);
        Task<void> there = on_loop(loop, attach_and_use(loop, std::move(*detached), use));
        co_await std::move(there);
        co_await expect_text(*pair.client, "open");
    };
    run(body());
}

TEST_P(MovedConnections, AreResetWhenDroppedInTransit) {
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        auto detached = co_await detach_from_loop(*pair.server);
        CO_ASSERT_OK(detached);
        io_loop_at(runtime(), 0).post([dropped = std::move(*detached)] {});
        co_await expect_end(*pair.client, Errc::reset);
    };
    run(body());
}

TEST_P(MovedConnections, StayUsableWhenTheMoveIsCancelled) {
    const std::function<void(TaskGroup&)> cancel = [](TaskGroup& group) { group.cancel(); };
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        auto detached = co_await detach_interrupted(pair, cancel);
        CO_ASSERT(detached.has_value() != detach_suspends());
        if (detached) co_return;

        EXPECT_EQ(detached.error(), Errc::cancelled);
        co_await expect_sent(*pair.client, "still here");
        co_await expect_text(*pair.server, "still here");
    };
    run(body());
}

TEST_P(MovedConnections, MayBeClosedOrDestroyedDuringTheMove) {
    auto body = [&](Close how) -> Task<void> {
        auto pair = co_await connect_pair();
        CO_ASSERT(pair.server);
        const std::function<void(TaskGroup&)> destroy = [&](TaskGroup&) {
            pair.server->close(how);
            pair.server.reset();
        };
        auto detached = co_await detach_interrupted(pair, destroy);
        CO_ASSERT(detached.has_value() != detach_suspends());
        if (detached) co_return;

        EXPECT_EQ(detached.error(), Errc::closed);
        const Errc end = how == Close::Abort ? Errc::reset : Errc::end_of_stream;
        co_await expect_end(*pair.client, end);
    };
    run(body(Close::Abort));
    run(body(Close::Graceful));
}

TEST_P(MovedConnections, MayBeInTransitOrAttachedWhenTheRuntimeIsDestroyed) {
    Runtime& loop = io_loop_at(runtime(), 0);
    std::vector<Pair> pairs;
    Detached outliving;
    std::optional<TaskGroup> owners_tasks{std::in_place, runtime()};
    std::optional<TaskGroup> loops_tasks;
    int destroyed = 0;
    const std::function<Task<void>(Connection&)> wait = [&](Connection& moved) -> Task<void> {
        const auto guard = when_destroyed([&destroyed] { ++destroyed; });
        co_await expect_text(moved, "unread");
        static_cast<void>(co_await loop.sleep_until(Instant::max()));
    };
    auto start_waiting = [&](Detached detached) -> Task<void> {
        loops_tasks.emplace(loop).spawn(attach_and_use(loop, std::move(detached), wait));
        static_cast<void>(co_await loop.sleep_for(1ms));
    };
    auto detach_last = [&]() -> Task<void> {
        stage().stop();
        static_cast<void>(co_await detach_from_loop(*pairs.back().server));
    };
    auto body = [&]() -> Task<void> {
        for (int i = 0; i < 3; ++i) {
            auto pair = co_await connect_pair();
            CO_ASSERT(pair.server);
            co_await expect_sent(*pair.client, "unread");
            pairs.push_back(std::move(pair));
        }
        co_await let_bytes_arrive();
        auto first = co_await detach_from_loop(*pairs[0].server);
        auto second = co_await detach_from_loop(*pairs[1].server);
        CO_ASSERT(first && second);
        outliving = std::move(*first);
        Task<void> there = on_loop(loop, start_waiting(std::move(*second)));
        co_await std::move(there);
    };
    run(body());
    owners_tasks->spawn(detach_last());
    stage().run();

    runtime().schedule(Instant::max(), [kept = std::move(pairs)] {});
    stage().destroy();
    EXPECT_EQ(destroyed, 1);
    outliving.reset();
}

} // namespace muster::net::test
