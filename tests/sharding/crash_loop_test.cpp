// SPDX-License-Identifier: Apache-2.0
/// A host that keeps crashing keeps no shard away.
#include "../support/behind_proxy.hpp"
#include "tally_cluster.hpp"

namespace muster::test {
namespace {

class HostInACrashLoop : public TallyCluster {
protected:
    /// Takes three seconds, of which the host runs for one.
    void crash_and_restart(std::size_t host) {
        world->crash(host);
        world->run_for(2s);
        world->start(host);
        world->run_for(1s);
    }
    std::size_t shards_on_hosts_before(std::size_t end) {
        std::size_t count = 0;
        for (std::size_t host = 0; host < end; ++host) count += shards_on(host).size();
        return count;
    }
};

TEST_F(HostInACrashLoop, LeavesItsShardsToTheOthersUntilItHasStayedUp) {
    form(5);
    for (int life = 1; life <= 12; ++life) {
        crash_and_restart(4);
        ASSERT_TRUE(life < 4 || shards_on_hosts_before(4) == options.count) << life;
    }
    EXPECT_EQ((*world)[4].runtime->metrics().value("sharding.host.failing"), 1);
    EXPECT_TRUE(get(type(4), 0, 500ms)) << "it still sends";

    world->run_for(55s);
    EXPECT_TRUE(shards_on(4).empty());
    world->run_for(10s);
    EXPECT_FALSE(shards_on(4).empty());
}

TEST_F(HostInACrashLoop, DelaysItsShardsByTwoLeasesAtMost) {
    form(5);
    crash_behind_proxy(*world, 4); // so each process is a member until its successor joins
    for (int life = 0; life < 2; ++life) {
        crash_and_restart(4);
        world->run_for(2s); // so it dies just before the takeover is complete
    }
    world->crash(4);
    world->run_for(1500ms);
    EXPECT_EQ(shards_on_hosts_before(4), options.count);
}

TEST_F(HostInACrashLoop, AtANewAddressDoesNotDelayTheShardsOfItsPredecessor) {
    form(6);
    world->run_for(10s);
    // After a single failure, the takeover would be complete at the removal.
    for (const std::size_t host : {4, 5}) crash_behind_proxy(*world, host);
    world->run_for(1s);
    const std::size_t successor = join();
    ASSERT_TRUE(world->run_until([&] { return !(*world)[0].snapshot().find((*world)[4].address); }, 5s));
    world->run_for(200ms);
    ASSERT_LT(shards_on_hosts_before(4) + shards_on(successor).size(), options.count)
        << "the takeover is under way";

    crash_behind_proxy(*world, successor);
    world->run_for(2500ms);
    EXPECT_EQ(shards_on_hosts_before(4), options.count);
}

TEST_F(HostInACrashLoop, TakesTheShardsOfALeaver) {
    form(2);
    for (int life = 0; life < 5; ++life) crash_and_restart(1);
    ASSERT_EQ(shards_on(0).size(), options.count);
    leave(0);
    EXPECT_EQ(wait_left(0), "ok");
    EXPECT_EQ(shards_on(1).size(), options.count);
}

TEST_F(HostInACrashLoop, DoesNotWaitIfItIsTheOnlyHost) {
    roles[0].is_proxy = roles[1].is_proxy = true;
    form(3);
    for (int life = 0; life < 3; ++life) crash_and_restart(2);
    world->run_for(6s);
    EXPECT_EQ(shards_on(2).size(), options.count);
}

TEST_F(HostInACrashLoop, IsNotOneThatKeepsLeavingGracefully) {
    form(3);
    for (int life = 0; life < 3; ++life) {
        leave(2);
        ASSERT_EQ(wait_left(2), "ok");
        world->start(2);
        ASSERT_TRUE(world->run_until([&] { return !shards_on(2).empty(); }, 5s)) << life;
    }
}

} // namespace
} // namespace muster::test
