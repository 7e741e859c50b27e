// SPDX-License-Identifier: Apache-2.0
#include "cluster/failure/cross_dc_heartbeats.hpp"
#include <muster/cluster/failure/heartbeat_sender.hpp>

#include "../sbr_support.hpp"
#include <gtest/gtest.h>

namespace {

using namespace muster;
using std::chrono::milliseconds;
using test::hosts;
using test::ms;

/// Nodes a, b, c, .. with uids 1, 2, 3, ..
UniqueAddress node(char host) { return test::node(std::string(1, host), host - 'a' + 1); }
std::string text(const std::vector<UniqueAddress>& nodes) { return hosts(nodes); }

// --- between data centers

Member dc_member(const std::string& dc, char host, std::int32_t up, MemberStatus status = MemberStatus::Up) {
    return Member(node(host), status, {"dc-" + dc}, up);
}

MultiDcSettings dc_settings(std::size_t connections) {
    MultiDcSettings settings;
    settings.self_data_center = "one";
    settings.cross_dc_connections = connections;
    return settings;
}

TEST(CrossDcHeartbeats, TheOldestMonitorTheOldestOfEveryOtherDataCenter) {
    CrossDcHeartbeats heartbeats(node('a'), dc_settings(2));
    heartbeats.update(std::vector{dc_member("one", 'a', 2), dc_member("one", 'b', 1),
                                  dc_member("two", 'd', 3), dc_member("two", 'e', 1),
                                  dc_member("two", 'f', 2), dc_member("three", 'g', 1)});
    EXPECT_TRUE(heartbeats.is_active());
    EXPECT_EQ(text(heartbeats.receivers()), "efg");
}

TEST(CrossDcHeartbeats, JoiningAndWeaklyUpMembersTakeNoPart) {
    CrossDcHeartbeats heartbeats(node('a'), dc_settings(2));
    heartbeats.update(std::vector{dc_member("one", 'a', Member::never_up, MemberStatus::WeaklyUp),
                                  dc_member("two", 'e', 1)});
    EXPECT_FALSE(heartbeats.is_active());
    heartbeats.update(std::vector{dc_member("one", 'a', 1),
                                  dc_member("two", 'e', Member::never_up, MemberStatus::Joining)});
    EXPECT_FALSE(heartbeats.is_active()); // one data center only takes part
    EXPECT_EQ(text(heartbeats.receivers()), "");
}

TEST(CrossDcHeartbeats, TheYoungerOnesAreDormantUntilTheyAreAmongTheOldestAndStayActiveThen) {
    CrossDcHeartbeats heartbeats(node('b'), dc_settings(1));
    const Member a = dc_member("one", 'a', 1);
    const Member b = dc_member("one", 'b', 2);
    const Member c = dc_member("two", 'c', 1);
    heartbeats.update(std::vector{a, b, c});
    EXPECT_FALSE(heartbeats.is_active());
    EXPECT_EQ(text(heartbeats.receivers()), "");
    heartbeats.update(std::vector{b, c});
    EXPECT_TRUE(heartbeats.is_active());
    heartbeats.update(std::vector{a, b, c});
    EXPECT_TRUE(heartbeats.is_active());
    EXPECT_EQ(text(heartbeats.receivers()), "c");
}

TEST(CrossDcHeartbeats, DetectorsOfDroppedReceiversAreForgottenAndThoseOfNewOnesKept) {
    CrossDcHeartbeats heartbeats(node('a'), dc_settings(1));
    heartbeats.update(std::vector{dc_member("one", 'a', 1), dc_member("two", 'd', 5)});
    heartbeats.on_reply(node('d'), ms(0));
    heartbeats.update(
        std::vector{dc_member("one", 'a', 1), dc_member("two", 'd', 5), dc_member("two", 'c', 4)});
    EXPECT_EQ(text(heartbeats.receivers()), "c");
    EXPECT_FALSE(heartbeats.detectors().is_monitoring(node('d')));
    heartbeats.on_reply(node('c'), ms(0));
    heartbeats.update(std::vector{dc_member("one", 'a', 1), dc_member("two", 'c', 4)});
    EXPECT_TRUE(heartbeats.detectors().is_monitoring(node('c')));
    EXPECT_FALSE(heartbeats.on_reply(node('d'), ms(0)).has_value());
}

// --- the reference's sender

TEST(HeartbeatSender, ANewPeerIsDueAtOnceAndAgainAfterItsInterval) {
    HeartbeatSender sender;
    sender.add_peer(node('b'), milliseconds{1000}, ms(0));
    sender.add_peer(node('c'), milliseconds{3000}, ms(0));
    EXPECT_EQ(text(sender.due_peers(ms(0))), "bc");
    for (const char host : std::string("bc")) sender.record_tick(node(host), ms(0));
    EXPECT_EQ(text(sender.due_peers(ms(999))), "");
    EXPECT_EQ(text(sender.due_peers(ms(1000))), "b");
    EXPECT_EQ(text(sender.due_peers(ms(3000))), "bc");
}

TEST(HeartbeatSender, ALateTickIsNotMadeUpFor) {
    HeartbeatSender sender;
    sender.add_peer(node('b'), milliseconds{1000}, ms(0));
    sender.record_tick(node('b'), ms(5500));
    EXPECT_EQ(text(sender.due_peers(ms(6499))), "");
    EXPECT_EQ(text(sender.due_peers(ms(6500))), "b");
}

TEST(HeartbeatSender, CountsTicksPerPeer) {
    HeartbeatSender sender;
    sender.add_peer(node('b'), milliseconds{1000}, ms(0));
    sender.add_peer(node('c'), milliseconds{1000}, ms(0));
    sender.record_tick(node('b'), ms(0));
    sender.record_tick(node('b'), ms(1000));
    sender.record_tick(node('x'), ms(1000));
    EXPECT_EQ(sender.ticks_per_peer(),
              (std::map<UniqueAddress, std::uint64_t>{{node('b'), 2}, {node('c'), 0}}));
    sender.add_peer(node('b'), milliseconds{2000}, ms(1000));
    EXPECT_EQ(sender.find(node('b'))->ticks, 2U);
    EXPECT_TRUE(sender.remove_peer(node('b')));
    EXPECT_FALSE(sender.remove_peer(node('b')));
    EXPECT_EQ(sender.peer_count(), 1U);
}

} // namespace
