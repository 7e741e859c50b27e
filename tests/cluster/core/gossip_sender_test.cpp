// SPDX-License-Identifier: Apache-2.0
// Who is sent the installed state, and what the sender notes of it (protocol.md §6.1, §6.2, §6.5).
#include "cluster/core/gossip_sender.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>
#include <map>

namespace muster::testing {
namespace {

struct GossipSenderTest : ::testing::Test {
    void accuse(const UniqueAddress& observer, const UniqueAddress& subject) {
        core.held().install(
            core.gossip().with_reachability(core.gossip().reachability().unreachable(observer, subject)));
    }

    CoreState core = core_of(a, all_up({a, b, c, d}));
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    Effects out;
};

TEST_F(GossipSenderTest, SendsOnlyToMembersThatThisNodeCanReach) {
    accuse(a, b);
    accuse(c, d); // what others say does not matter
    for (const UniqueAddress& to : {a, b, c, d, node("x"), node("c", 2)}) {
        sender.send_gossip(to, out);
        sender.send_status(to, out);
    }
    EXPECT_EQ(targets<GossipEnvelope>(out), (std::vector{c.address(), d.address()}));
    EXPECT_EQ(targets<GossipStatus>(out), (std::vector{c.address(), d.address()}));
}

TEST_F(GossipSenderTest, ABookSaysWhichVersionItsPeerWasSentInFull) {
    const Hash128 version = core.gossip().version_id();
    sender.send_status(b, out);
    EXPECT_FALSE(books.was_sent(b, version));
    sender.send_gossip(b, out);
    sender.send_welcome(c, out);
    EXPECT_TRUE(books.was_sent(b, version));
    EXPECT_TRUE(books.was_sent(c, version));
    accuse(a, d);
    sender.send_gossip(d, out); // not sent, so not noted
    EXPECT_FALSE(books.was_sent(d, core.gossip().version_id()));
}

TEST_F(GossipSenderTest, ABurstGoesToFiveDifferentMembersOrToAllOfFewer) {
    EXPECT_EQ(sender.burst(out), 3U);
    out.clear();
    std::vector<UniqueAddress> nodes{a, b, c, d};
    for (const char* host : {"e", "f", "g", "h"}) nodes.push_back(node(host));
    const CoreState large = core_of(a, all_up(nodes));
    EXPECT_EQ(GossipSender(large, books, versions).burst(out), 5U);
    auto sent_to = targets<GossipEnvelope>(out);
    std::ranges::sort(sent_to);
    EXPECT_EQ(std::ranges::unique(sent_to).size(), 0U);
    EXPECT_EQ(sent_to.size(), 5U);
}

TEST_F(GossipSenderTest, AMessageAboutVersionsCountsFromAReachableMemberToExactlyThisIncarnation) {
    accuse(a, b);
    EXPECT_TRUE(may_tell(core, c, a));
    EXPECT_FALSE(may_tell(core, c, node("a", 2)));
    EXPECT_FALSE(may_tell(core, b, a));
    EXPECT_FALSE(may_tell(core, node("x"), a));
    EXPECT_FALSE(may_tell(core, node("c", 2), a));
}

// --- deltas (protocol.md §6.6)

/// The deltas that were sent, by receiver; null for a whole gossip alone.
std::map<UniqueAddress, GossipDeltaPtr> deltas(const Effects& out) {
    std::map<UniqueAddress, GossipDeltaPtr> all;
    for (const auto& m : sent<GossipEnvelope>(out)) all[m.to] = m.delta;
    return all;
}

TEST_F(GossipSenderTest, WhoShowedAKnownVersionIsToldWhatChangedSinceAndOthersAll) {
    const GossipPtr before = core.membership()->gossip;
    versions.remember(before);
    books.note_held(b, before->version_id());
    books.note_held(c, Hash128{1, 1}); // which this node never had
    accuse(a, d);
    for (const UniqueAddress& to : {b, c}) sender.send_gossip(to, out);
    const auto told = deltas(out);
    ASSERT_NE(told.at(b), nullptr);
    EXPECT_EQ(told.at(b)->base, before->version_id());
    EXPECT_EQ(told.at(b)->version_id, core.gossip().version_id());
    EXPECT_EQ(told.at(c), nullptr);
}

TEST_F(GossipSenderTest, WhoHasSeenTheSettledVersionIsToldWhatChangedSince) {
    const GossipPtr settled = std::make_shared<const Gossip>(core.gossip().clear_seen().seen(b));
    versions.settle(settled);
    accuse(a, d);
    for (const UniqueAddress& to : {b, c}) sender.send_gossip(to, out);
    EXPECT_NE(deltas(out).at(b), nullptr);
    EXPECT_EQ(deltas(out).at(c), nullptr) << "it had not seen it";
    out.clear();
    books.note_held(b, Hash128{1, 1});
    sender.send_gossip(b, out);
    EXPECT_NE(deltas(out).at(b), nullptr) << "it has shown one since that is unknown here, but keeps that";
    out.clear();
    sender.send_whole_gossip(b, out);
    EXPECT_EQ(deltas(out).at(b), nullptr) << "unless it says that it does not";
}

TEST_F(GossipSenderTest, WhatALeaderSentToAllIsKnownHoweverManyVersionsItSendsToSomeAfterwards) {
    const Hash128 relayed = core.gossip().version_id();
    for (const UniqueAddress& to : {b, c, d}) sender.send_gossip(to, out);
    sender.note_relayed();
    books.note_held(d, relayed);
    for (std::size_t i = 0; i <= KnownVersions::kept_max; ++i) {
        core.held().install(core.gossip().increment(a));
        sender.send_gossip(b, out);
        versions.remember(std::make_shared<const Gossip>(core.gossip().increment(c)));
    }
    out.clear();
    sender.send_gossip(d, out);
    ASSERT_NE(deltas(out).at(d), nullptr);
    EXPECT_EQ(deltas(out).at(d)->base, relayed);
}

TEST_F(GossipSenderTest, AfterManyChangesAMemberIsTakenToHoldWhatItWasSentOrTheLeaderSent) {
    std::vector<UniqueAddress> nodes{a, b, c, d};
    for (const char* host : {"e", "f", "g", "h", "i", "j", "k", "l"}) nodes.push_back(node(host));
    CoreState large = core_of(a, all_up(nodes));
    GossipSender to_many(large, books, versions);
    const auto base_for = [&](const UniqueAddress& to) {
        out.clear();
        to_many.send_gossip(to, out);
        return deltas(out).at(to)->base;
    };
    const Hash128 settled = large.gossip().version_id();
    versions.settle(large.membership()->gossip);
    large.held().install(large.gossip().increment(a));
    const Hash128 leaders = large.gossip().version_id();
    versions.remember_leaders(large.membership()->gossip);
    EXPECT_EQ(base_for(b), settled) << "that is certain, and little has changed since";

    Reachability rows;
    for (std::size_t observer = 0; observer < 5; ++observer)
        for (std::size_t subject = 5; subject < nodes.size(); ++subject)
            rows = rows.unreachable(nodes[observer], nodes[subject]);
    large.held().install(large.gossip().with_reachability(rows).increment(a));
    const Hash128 sent = large.gossip().version_id();
    EXPECT_EQ(base_for(b), leaders);
    large.held().install(large.gossip().increment(a));
    EXPECT_EQ(base_for(b), sent);
    EXPECT_EQ(base_for(c), leaders);
    books.note_lack(c);
    EXPECT_EQ(base_for(c), settled) << "it says that it does not";
}

} // namespace
} // namespace muster::testing
