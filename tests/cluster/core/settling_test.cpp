// SPDX-License-Identifier: Apache-2.0
// Which version is settled, and who is told (protocol.md §6.6); with the core: eager_test.cpp.
#include "cluster/core/settling.hpp"

#include "cluster/state/changes.hpp"
#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

struct SettlingTest : ::testing::Test {
    static Converged converged(const UniqueAddress& from, const Gossip& g) {
        return {from, a, g.version_id(), g.overview().seen};
    }
    bool knows_settled() { return settling.answer(b, core.gossip().seen_digest(), out); }

    CoreState core = core_of(a, all_up({a, b, c, d}));
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    Settling settling{core, sender};
    Effects out;
};

TEST_F(SettlingTest, AVersionIsToldToAllOnceAndAgainWhenTheLastMemberHasSeenIt) {
    core.held().install(core.gossip().clear_seen().seen(a).seen(b).seen(c));
    settling.announce(out);
    settling.announce(out);
    EXPECT_EQ(targets<Converged>(out), (std::vector{b.address(), c.address(), d.address()}));
    out.clear();
    core.held().install(core.gossip().seen(d));
    settling.announce(out);
    settling.announce(out);
    EXPECT_EQ(sent<Converged>(out).size(), 3U);
}

TEST_F(SettlingTest, APeerThatSeesLessOfASettledVersionIsToldWhoHasSeenIt) {
    EXPECT_FALSE(settling.answer(b, Hash128{1, 1}, out)) << "nobody said that it is settled";
    settling.announce(out);
    out.clear();
    EXPECT_TRUE(settling.answer(b, core.gossip().seen_digest(), out));
    EXPECT_TRUE(out.empty());
    EXPECT_TRUE(settling.answer(b, Hash128{1, 1}, out));
    EXPECT_EQ(targets<Converged>(out), std::vector{b.address()});
}

TEST_F(SettlingTest, ConvergedUnitesWhoHasSeenTheInstalledVersion) {
    const Gossip all = core.gossip();
    core.held().install(all.clear_seen().seen(a));
    const auto united = settling.on_converged(converged(b, all), out);
    ASSERT_TRUE(united.has_value());
    EXPECT_EQ(united->seen_digest(), all.seen_digest());
    EXPECT_TRUE(knows_settled());
    const Converged less = converged(b, all.clear_seen().seen(b));
    core.held().install(*united);
    settling.answer_converged(converged(b, all), out);
    EXPECT_TRUE(out.empty());
    settling.answer_converged(less, out);
    EXPECT_EQ(targets<Converged>(out), std::vector{b.address()});
}

TEST_F(SettlingTest, AConvergedThatOvertookItsStateCountsWhenTheStateComes) {
    const Gossip next = core.gossip().mark_down(std::vector{d}).increment(b);
    EXPECT_FALSE(settling.on_converged(converged(b, next.seen(b).seen(c)), out).has_value());
    EXPECT_FALSE(settling.with_known_seen(core.gossip().clear_seen()).seen_by(c)) << "another version";
    core.held().install(settling.with_known_seen(next), Origin::Elsewhere);
    EXPECT_TRUE(core.gossip().seen_by(c));
    EXPECT_FALSE(knows_settled());
    settling.on_new_version();
    EXPECT_TRUE(knows_settled());
}

TEST_F(SettlingTest, WhatNoMemberCanHaveSaidIsIgnored) {
    const Gossip g = core.gossip();
    EXPECT_FALSE(settling.on_converged(converged(node("x"), g), out).has_value());
    EXPECT_FALSE(
        settling.on_converged({b, node("a", 2), g.version_id(), g.overview().seen}, out).has_value());
    EXPECT_FALSE(settling.on_converged({b, a, g.version_id(), SeenSet(9)}, out).has_value());
    EXPECT_EQ(counted(out, "cluster.converged.ignored"), 3U);
    EXPECT_FALSE(knows_settled());
}

} // namespace
} // namespace muster::testing
