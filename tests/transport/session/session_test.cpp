// SPDX-License-Identifier: Apache-2.0
// Sessions between whole transports on simulated hosts.
#include "sessions.hpp"

namespace muster::test {
namespace {

TEST_F(Sessions, DeliverEveryTellOnceAndInOrderAcrossAThousandResets) {
    for (int round = 0; round < 1000; ++round) {
        for (int i = 0; i < 8; ++i) tell(a, "/user/" + std::to_string((round * 8 + i) % 5000), 500);
        for (const char* const path : {"/priority", "/temp/ask/1", "/mixed"})
            tell(a, path, round % 100 == 0 ? 300'000 : 2000);
        const std::int64_t before = b.metric("transport.bytes.received");
        ASSERT_TRUE(within(500ms, [&] { return b.metric("transport.bytes.received") > before + 9000; }))
            << round;
        network.reset_connections(a.id, b.id);
    }
    EXPECT_TRUE(all_arrive());
    EXPECT_EQ(a.metric("transport.sessions.opened"), 1);
    EXPECT_GT(a.metric("transport.sessions.resumed"), 900);
    EXPECT_TRUE(a.handler.sessions_ended.empty());
}

TEST_F(Sessions, LetHeartbeatsPassLargeTellsOnASlowLinkAndStillFillIt) {
    links->set(a.id, b.id, {.bytes_per_second = 125'000});
    fill(a, "/x", 200'000);
    EXPECT_LT(longest_silence(), 200ms);
    EXPECT_GE(b.sink->next["/x"], 5);
    EXPECT_EQ(a.metric("transport.side_channels.opened"), 0);
}

TEST_F(DecoratedSessions, MoveHeartbeatsToASecondConnectionWhileTheStreamIsStuck) {
    black_hole = true;
    tell(a, "/x", 5000);
    EXPECT_LT(longest_silence(), 450ms);
    EXPECT_GE(a.metric("transport.links.stalled"), 2);
    EXPECT_GE(log->count("transport.link.stalled"), 1U);
    black_hole = false;
    EXPECT_TRUE(all_arrive());
    network.run_for(6s);
    EXPECT_EQ(b.metric("transport.links.inbound"), 1);
}

TEST_F(DecoratedSessions, KeepHeartbeatsOnTheSecondConnectionWhileTheStreamHasNoReplacement) {
    black_hole = true;
    tell(a, "/x", 5000);
    longest_silence(1s);
    refuses = true;
    EXPECT_LT(longest_silence(5s), 200ms);
    EXPECT_EQ(a.metric("transport.links.stalled"), 1);
}

TEST_F(DecoratedSessions, KeepBothSecondConnectionsWhileOneSideWaitsForItsResumption) {
    black_hole = true;
    tell(a, "/x", 5000);
    const std::string large(5000, '0');
    const Tell back{.target_path = "/x", .payload = std::as_bytes(std::span{large})};
    ASSERT_EQ(b.transport->tell(a.address(), back), TellResult::Queued);
    network.run_for(41s);
    // The stuck stream is replaced every 3 s, so each new dial waits for a random backoff of up to 5 s.
    within(5s,
           [&] { return a.metric("transport.links.inbound") + b.metric("transport.links.inbound") == 3; });
    EXPECT_EQ(a.metric("transport.side_channels.opened") + b.metric("transport.side_channels.opened"), 2);
    EXPECT_EQ(a.metric("transport.links.inbound") + b.metric("transport.links.inbound"), 3);
}

TEST_F(DecoratedSessions, WithoutHeartbeatsOpenASecondConnectionOnlyInTimeToReplaceTheStream) {
    black_hole = true;
    tell(a, "/x", 5000);
    network.run_for(1900ms);
    EXPECT_EQ(a.metric("transport.side_channels.opened"), 0);
    black_hole = false;
    EXPECT_TRUE(within(1200ms, [&] { return b.sink->next == told; }));
}

TEST_F(DecoratedSessions, OfALateNodeWaitLongerBeforeTheyDial) {
    a.handler.lateness = 8;
    black_hole = true;
    tell(a, "/x", 5000);
    longest_silence(1s);
    EXPECT_EQ(a.metric("transport.side_channels.opened"), 0);
    longest_silence(4500ms);
    EXPECT_EQ(a.metric("transport.side_channels.opened"), 1);
    EXPECT_EQ(a.metric("transport.links.stalled"), 0);
    longest_silence(1s);
    EXPECT_EQ(a.metric("transport.links.stalled"), 1);
}

TEST_F(DecoratedSessions, DialOnlyWithinTheBudgetAndForHeartbeatsFirst) {
    a.handler.affordable = {DialPriority::High};
    black_hole = true;
    tell(a, "/x", 5000);
    network.run_for(5s);
    EXPECT_EQ(a.metric("transport.side_channels.opened"), 0);
    longest_silence(200ms);
    EXPECT_EQ(a.metric("transport.side_channels.opened"), 1);
    EXPECT_EQ(a.metric("transport.links.stalled"), 0) << "a peer that has just answered gets time to read";
    a.handler.affordable.clear();
    longest_silence(2s);
    EXPECT_EQ(a.metric("transport.links.stalled"), 1) << "renewals must not wait for the budget";
}

TEST_F(Sessions, PauseOneLaneOfOnePeerForAsLongAsItsGateIsHeld) {
    hold_three(a);
    fill(a, "/x", 5000);
    network.run_for(5min);
    EXPECT_FALSE(tell(a, "/x", 5000)) << "unconfirmed tells keep their room";
    EXPECT_TRUE(tell(a, "/priority") && arrives("/priority"));
    EXPECT_TRUE(tell(a, "/temp/ask/7") && arrives("/temp/ask/7"));
    EXPECT_TRUE(tell(c, "/y") && arrives("/y"));
    EXPECT_EQ(b.sink->next["/x"], 0);
    b.sink->hold.reset();
    EXPECT_TRUE(all_arrive());
}

TEST_F(Sessions, HaveLanesAndGatesAtTheOwnAddressToo) {
    hold_three(b);
    EXPECT_TRUE(tell(b, "/temp/ask/7") && arrives("/temp/ask/7"));
    EXPECT_EQ(b.sink->next["/x"], 0);
    b.sink->hold.reset();
    EXPECT_TRUE(all_arrive());
}

TEST_F(Sessions, ConfirmAFragmentedTellWithoutDelay) {
    for (std::size_t i = 0; i < 8; ++i) {
        ASSERT_TRUE(tell(a, "/x", 4'500'000 + i * 70'000) && arrives("/x"));
        network.run_for(2ms);
    }
}

TEST_F(Sessions, OfNonMembersThatHaveStoppedTakeNoPlace) {
    start(b, {.inbound_connections_max = 3});
    for (std::uint16_t port = 1; port < 10; ++port) {
        start(a, {.listen_port = port});
        b.handler.acquainted.clear();
        ASSERT_TRUE(tell(a, "/x") && arrives("/x")) << port;
        a.transport->shutdown(network.now() + 1s, [] {});
        network.run_for(2s);
    }
}

TEST_F(Sessions, LimitThePriorityLane) {
    fill(a, "/priority", 100'000);
    EXPECT_EQ(told["/priority"], 10);
    EXPECT_TRUE(tell(a, "/x") && all_arrive());
}

TEST_F(Sessions, GiveAMemberItsShareWhileAnotherHasUsedUpTheBudget) {
    start(b, {.retained_bytes_max = 1 << 20});
    fill(a, "/keep", 5000);
    network.run_for(1s);
    EXPECT_LT(b.sink->kept.size() * 5000, 3U << 20U);
    fill(c, "/y", 5000);
    EXPECT_TRUE(arrives("/y"));
    network.run_for(2min);
    EXPECT_TRUE(a.handler.sessions_ended.empty()) << "a peer that withholds credit is alive";
}

TEST_F(Sessions, OutliveAPartitionThatIsShorterThanTheirTimeout) {
    hold_three(a);
    cut();
    b.sink->hold.reset();
    tell(a, "/x");
    network.run_for(45s);
    links->heal();
    EXPECT_TRUE(all_arrive());
}

TEST_F(Sessions, EndAtTheirTimeoutAndAreFollowedByANewOne) {
    hold_three(a);
    cut();
    tell(a, "/x");
    network.run_for(58s);
    EXPECT_TRUE(a.handler.sessions_ended.empty());
    expect_end(Reason::TimedOut, 4);
    links->heal();
    network.run_for(10s);
    EXPECT_TRUE(tell(a, "/priority") && arrives("/priority"));
}

TEST_F(Sessions, EndWhenThePeerHasForgottenThemAndKeepWhatWasNotSent) {
    start(b, {.session_timeout = 1s});
    hold_three(a);
    cut();
    network.run_for(5s);
    b.sink->hold.reset();
    tell(a, "/y");
    links->heal();
    expect_end(Reason::Lost, 3);
    EXPECT_TRUE(arrives("/y"));
}

TEST_F(Sessions, EndWhenThePeerIsRemoved) {
    hold_three(a);
    a.transport->quarantine(b.transport->self(), false);
    expect_end(Reason::Removed, 3);
}

TEST_F(Sessions, EndWhenThePeerRestarts) {
    hold_three(a);
    start(b);
    expect_end(Reason::Restarted, 3);
    EXPECT_TRUE(tell(a, "/y") && arrives("/y"));
    EXPECT_EQ(b.sink->next["/x"], 0);
}

TEST_F(Sessions, ReportNoLossOfOwnTellsToAPeerThatHasStopped) {
    use_all_lanes();
    const UniqueAddress peer = b.transport->self();
    b.transport->shutdown(network.now() + 1s, [] {});
    tell_own();
    tell_own();
    a.transport->quarantine(peer, true);
    network.run_for(1s);
    EXPECT_TRUE(a.handler.sessions_ended.empty());
    EXPECT_EQ(log->count("transport.session.ended"), 0U);
    EXPECT_EQ(a.metric("transport.sessions.own_tells_dropped"), 8);
}

TEST_F(Sessions, ReportTheApplicationsTellsAmongOwnOnes) {
    use_all_lanes();
    cut();
    tell_own();
    for (const char* const path : {"/priority", "/temp/ask/1", "/x"}) tell(a, path);
    tell_own();
    a.transport->quarantine(b.transport->self(), true);
    expect_end(Reason::Removed, 3);
}

TEST_F(Sessions, DoNotSetOwnTellsThatStayQueuedAgainstALoss) {
    hold_three(a);
    cut();
    network.run_for(10ms);
    tell_own();
    a.transport->renew_incarnation(Uid{77});
    expect_end(Reason::Restarted, 3);
}

TEST_F(Sessions, ReportATimeoutWithOnlyOwnTellsButCountAndLogNoneAsTheApplications) {
    use_all_lanes();
    cut();
    tell_own();
    network.run_for(68s);
    EXPECT_THAT(a.handler.sessions_ended,
                testing::ElementsAre(testing::FieldsAre(testing::_, Reason::TimedOut, 0U)));
    EXPECT_EQ(a.metric("transport.tells.dropped.unconfirmed"), 0);
    EXPECT_EQ(a.metric("transport.sessions.own_tells_dropped"), 4);
    EXPECT_EQ(log->count("transport.session.ended"), 0U);
}

TEST_F(Sessions, ReportOnlyTheApplicationsTellsAtATimeout) {
    use_all_lanes();
    cut();
    tell_own();
    a.runtime->post([this] {
        const std::string large(5000, 'x');
        const Tell report{.target_path = "/temp/ask/8",
                          .payload = std::as_bytes(std::span{large}),
                          .sender_path = "/temp/ask/muster/activity"};
        EXPECT_EQ(a.transport->tell(b.address(), report), TellResult::Queued);
    });
    tell(a, "/x");
    network.run_for(58s);
    expect_end(Reason::TimedOut, 1);
}

TEST_F(Sessions, ReportTheApplicationsPriorityTellsToReservedPaths) {
    use_all_lanes();
    cut();
    a.runtime->post([this] {
        for (const char* const path :
             {"/temp/ask/muster/topic/0000000000000007/system/topic/news", "/temp/ask/via/1/user/x"})
            EXPECT_EQ(a.transport->tell(b.address(), {.target_path = path, .priority = true}),
                      TellResult::Queued);
    });
    network.run_for(58s);
    expect_end(Reason::TimedOut, 2);
}

TEST_F(Sessions, ThatNeverBeginCountOnlyTheApplicationsTells) {
    cut();
    tell_own();
    tell(a, "/x");
    ASSERT_TRUE(within(200s, [&] { return !a.handler.sessions_ended.empty(); }));
    EXPECT_EQ(a.metric("transport.tells.dropped.unreachable"), 1);
    EXPECT_EQ(a.metric("transport.sessions.own_tells_dropped"), 4);
}

TEST_F(Sessions, DeliverNothingOfAQuarantinedSender) {
    hold_three(a);
    b.transport->quarantine(a.transport->self(), false);
    b.sink->hold.reset();
    expect_end(Reason::Removed, 3);
    EXPECT_EQ(b.sink->next["/x"], 0);
}

TEST_F(Sessions, MakeAShutdownWaitForDeliveryAcrossAReset) {
    const auto heal = [this] {
        links->heal();
        network.retry_lost();
    };
    expect_shutdown_to_outwait([this] { cut(); }, heal);
}

TEST_F(DecoratedSessions, MakeAShutdownWaitWhileHandshakesFail) {
    expect_shutdown_to_outwait([this] { refuses = true; }, [this] { refuses = false; });
}

TEST_F(Sessions, EndAtTheDeadlineOfAShutdownBeforeItCompletes) {
    hold_three(a);
    std::size_t reported = 0;
    a.transport->shutdown(network.now() + 2s, [&] { reported = a.handler.sessions_ended.size(); });
    network.run_for(2s);
    EXPECT_EQ(reported, 1U);
    expect_end(Reason::Shutdown, 3);
}

} // namespace
} // namespace muster::test
