// SPDX-License-Identifier: Apache-2.0
// The tells that a new session sends before the reply to its opening.
#include "sessions.hpp"

namespace muster::test {
namespace {

class EarlyData : public Sessions {
protected:
    static constexpr Duration one_way = 10ms;

    EarlyData() { links->set_usual({.delay = {.min = one_way}}); }

    /// Opens the connection, but no session.
    void connect() {
        a.transport->send(Destination{b.address()}, Heartbeat{a.address(), 0, 0});
        network.run_for(1s);
    }
    /// Leaves `a` without the reply to an opening whose tell `b` has delivered.
    void lose_the_reply() {
        connect();
        links->cut_one_way({&b.id, 1}, {&a.id, 1});
        ASSERT_TRUE(tell(a, "/x") && arrives("/x"));
        cut();
    }
    void expect_to_go_on_without_loss() {
        links->heal();
        EXPECT_TRUE(tell(a, "/x") && all_arrive());
        network.run_for(1s);
        EXPECT_EQ(b.sink->next, told);
        EXPECT_TRUE(a.handler.sessions_ended.empty());
    }
};

TEST_F(EarlyData, WaitsForNoReplyOnAnOpenConnection) {
    connect();
    for (const char* const path : {"/priority", "/temp/ask/1", "/x"}) tell(a, path, 1000);
    network.run_for(one_way + 1ms);
    EXPECT_EQ(b.sink->next, told);
}

TEST_F(EarlyData, FollowsTheHandshakeAtOnce) {
    tell(a, "/x");
    network.run_for(5 * one_way + 1ms);
    EXPECT_EQ(b.sink->next, told);
}

TEST_F(EarlyData, IsSentAgainIfTheOpeningWasLost) {
    connect();
    links->cut_one_way({&a.id, 1}, {&b.id, 1});
    tell(a, "/x");
    network.run_for(1ms);
    ASSERT_EQ(a.metric("transport.tells.sent"), 1);
    cut();
    network.run_for(10s);
    expect_to_go_on_without_loss();
}

TEST_F(EarlyData, IsNotDeliveredAgainIfOnlyTheReplyWasLost) {
    lose_the_reply();
    network.run_for(10s);
    expect_to_go_on_without_loss();
}

TEST_F(EarlyData, IsNotDeliveredAgainByAPeerThatHasForgottenTheSession) {
    start(b, {.session_timeout = 1s});
    lose_the_reply();
    network.run_for(5s);
    links->heal();
    expect_end(Reason::Lost, 1);
    EXPECT_TRUE(tell(a, "/x") && arrives("/x"));
}

TEST_F(EarlyData, ArrivesOnceWheneverTheFirstConnectionsBreak) {
    for (Duration first = 1ms; first < 8 * one_way; first += 7ms)
        for (Duration second = 1ms; second < 12 * one_way; second += 9ms) {
            tell(a, "/x", 20'000);
            for (const Duration wait : {first, second}) {
                network.run_for(wait);
                network.reset_connections(a.id, b.id);
            }
            expect_to_go_on_without_loss();
            network.reset_connections(a.id, b.id); // ends the idle session
            network.run_for(10s);
        }
}

TEST_F(EarlyData, HasNoPartOfATellThatIsTooLargeForThePeer) {
    start(b, {.frame_bytes_max = 1 << 20, .tell_bytes_max = 1 << 20});
    ASSERT_TRUE(tell(a, "/large", 2 << 20));
    EXPECT_TRUE(tell(a, "/x") && arrives("/x"));
    EXPECT_EQ(a.metric("transport.tells.dropped.too_large"), 1);
    EXPECT_TRUE(a.handler.sessions_ended.empty());
}

} // namespace
} // namespace muster::test
