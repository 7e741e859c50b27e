// SPDX-License-Identifier: Apache-2.0
/// A node reports every tell that it has accepted and dropped, and no removal that has not happened.
#include "flow_fixture.hpp"

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Node 3 never starts.
class TellsWithoutAConnection : public ThreeNodes {
protected:
    void SetUp() override {
        options.config.transport.association_bytes_max = 64 * 1024;
        start();
        world->add_node();
        node(0).on_session_ended([this](const SessionEnd& end) { ends.push_back(end); }).detach();
        for (int i = 0; i < 100; ++i)
            node(0).async_tell(at(3, "/notes"), text(std::string(1000, 'n')),
                               [this](const result<void>& told) { accepted += told ? 1U : 0U; });
    }
    void expect_reported(SessionEnd::Reason reason) {
        ASSERT_EQ(ends.size(), 1U);
        EXPECT_EQ(ends[0].peer, (UniqueAddress{(*world)[3].address, Uid{}}));
        EXPECT_EQ(ends[0].reason, reason);
        EXPECT_THAT(accepted, testing::AllOf(testing::Gt(50U), testing::Lt(100U)));
        EXPECT_EQ(ends[0].unconfirmed, accepted);
    }

    std::uint64_t accepted = 0;
    std::vector<SessionEnd> ends;
};

TEST_F(TellsWithoutAConnection, AreReportedWhenTheyAreGivenUp) {
    world->run_for(120s);
    expect_reported(SessionEnd::Reason::TimedOut);
}

TEST_F(TellsWithoutAConnection, AreReportedWhenTheirSenderStops) {
    world->leave(0);
    ASSERT_TRUE(world->run_until([this] { return !(*world)[0].running(); }, 60s));
    expect_reported(SessionEnd::Reason::Shutdown);
}

class RemovalsOfAStoppingNode : public ThreeNodes {
protected:
    void SetUp() override {
        start();
        const auto note = [this](const ClusterEvent& event) {
            if (const auto* const removal = std::get_if<MemberRemoved>(&event))
                removed.push_back(removal->member.address());
        };
        node(2).events().subscribe(EventCategory::Member, note).detach();
    }
    void expect_only_its_own() {
        ASSERT_TRUE(world->run_until([this] { return !(*world)[2].running(); }, 120s));
        EXPECT_THAT(removed, testing::ElementsAre((*world)[2].address));
    }

    std::vector<Address> removed;
};

TEST_F(RemovalsOfAStoppingNode, AreOnlyItsOwnAfterALeave) {
    world->leave(2);
    expect_only_its_own();
}

TEST_F(RemovalsOfAStoppingNode, AreOnlyItsOwnAfterAPartition) {
    world->partition({2});
    expect_only_its_own();
}

} // namespace
} // namespace muster::test
