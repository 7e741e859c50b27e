// SPDX-License-Identifier: Apache-2.0
// Sockets that another process has, too: a forked child, or the listener's predecessor.
#include "suite.hpp"

#include "../support/forked.hpp"
#include "net/port_wait.hpp"
#include <thread>

namespace muster::net::test {
namespace {

using muster::test::end_of;
using muster::test::fork_child;

class SharedSockets : public RuntimeSuite {};

TEST_P(SharedSockets, OutliveTheCopiesThatAChildDestroys) {
    auto listener = runtime().listen(Endpoint::loopback_v4(0), {}).value();
    Pair pair;
    auto prepare = [&]() -> Task<void> {
        pair = co_await connect_pair();
        CO_ASSERT(pair.client != nullptr);
        const auto sent = co_await send_text(*pair.client, "before");
        CO_ASSERT_OK(sent);
    };
    run(prepare());
    ASSERT_NE(pair.client, nullptr);

    const pid_t child = fork_child([&] {
        pair.client->close(Close::Graceful);
        pair.server->close(Close::Graceful);
        pair = {};
        listener.reset();
        stage().destroy();
        return 0;
    });
    ASSERT_EQ(end_of(child), 0);

    auto go_on = [&]() -> Task<void> {
        const auto sent = co_await send_text(*pair.client, " and after");
        CO_ASSERT_OK(sent);
        const std::string received = co_await receive_text(*pair.server, 16);
        EXPECT_EQ(received, "before and after");
        ConnectOptions options;
        const auto dialled = co_await runtime().connect(listener->local(), std::move(options));
        CO_ASSERT_OK(dialled);
        const auto accepted = co_await listener->accept();
        CO_ASSERT_OK(accepted);
    };
    run(go_on());
}

TEST_P(SharedSockets, AClosedListenerFreesItsPortAlthoughAChildHasACopy) {
    auto listener = runtime().listen(Endpoint::loopback_v4(0), {}).value();
    const Endpoint at = listener->local();
    const pid_t child = fork_child(muster::test::sleep_until_killed);
    listener.reset();
    EXPECT_TRUE(runtime().listen(at, {}));
    muster::test::kill_and_reap(child);
}

TEST_P(SharedSockets, AListenerWaitsForAPortThatIsFreedLate) {
    const auto predecessor = GetParam().make(RuntimeOptions{});
    auto held = predecessor->runtime().listen(Endpoint::loopback_v4(0), {}).value();
    const Endpoint at = held->local();
    const std::jthread kernel{[&held] {
        std::this_thread::sleep_for(20ms);
        held->close();
    }};
    EXPECT_TRUE(runtime().listen(at, {}));
}

TEST_P(SharedSockets, OnlyAPortThatIsHeldStaysTaken) {
    auto held = runtime().listen(Endpoint::loopback_v4(0), {}).value();
    const Endpoint at = held->local();
    EXPECT_TRUE(stays_taken(at));
    held.reset();
    EXPECT_FALSE(stays_taken(at));
}

INSTANTIATE_TEST_SUITE_P(Real, SharedSockets, ::testing::ValuesIn(real_backends()), backend_name);

} // namespace
} // namespace muster::net::test
