// SPDX-License-Identifier: Apache-2.0
/// A node that joins its data center through another one leaves the old members running (protocol.md §13).
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::sim::data_center_joiner_test {
namespace {

using namespace std::chrono_literals;

/// The machines 0 and 1 are in the data center east. The old members of west are 2, 3 and 4.
class JoinerOfADataCenter : public testing::Test {
protected:
    static constexpr std::size_t joiner = 5;

    void form(SbrSettings resolver) {
        resolver_ = std::move(resolver);
        for (std::size_t node = 0; node < joiner; ++node) world_.start(node);
        ASSERT_TRUE(world_.run_until_agreed(30s)) << world_.disagreement();
        world_.run_for(10s);
    }
    void form_with_lease() { form({.strategy = "lease-majority", .lease_implementation = "memory"}); }
    void expect_joiner_waits() {
        world_.run_for(150s);
        ASSERT_TRUE(world_[joiner].running());
        EXPECT_EQ(world_[joiner].snapshot().self_status(), MemberStatus::WeaklyUp);
    }
    void expect_all_meet() {
        world_.heal();
        EXPECT_TRUE(world_.run_until_agreed(60s)) << world_.disagreement();
        EXPECT_EQ(world_.running().size(), world_.size());
    }

    WorldOptions options() {
        WorldOptions made{.nodes = 6, .seed_nodes = 1, .keep_events = false};
        made.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            const std::string data_center = node < 2 ? "east" : "west";
            config.daemon.cluster.multi_dc.self_data_center = data_center;
            config.daemon.sbr = resolver_;
            if (resolver_.lease_implementation.empty()) return;
            config.daemon.lease = std::make_shared<InMemoryLease>(leases_, data_center, std::to_string(node));
        };
        return made;
    }

    SbrSettings resolver_;
    std::shared_ptr<InMemoryLeaseStore> leases_ =
        std::make_shared<InMemoryLeaseStore>([this] { return world_.now(); });
    World world_{options()};
};

TEST_F(JoinerOfADataCenter, TakesNoLeaseDuringAnOutage) {
    form_with_lease();
    world_.partition({2, 3, 4});
    world_.start(joiner);
    expect_joiner_waits();
    EXPECT_GT(world_[joiner].log->count("cluster.data_center.waiting"), 0U);
    expect_all_meet();
}

TEST_F(JoinerOfADataCenter, TakesNoLeaseIfItIsCutOffBeforeTheOutageIsReported) {
    form_with_lease();
    world_.partition({2, 3, 4});
    world_.start(joiner);
    world_.run_for(1s);
    world_.partition({joiner});
    expect_joiner_waits();
    EXPECT_EQ(world_[joiner].log->count("cluster.data_center.waiting"), 2U);
}

} // namespace
} // namespace muster::sim::data_center_joiner_test
