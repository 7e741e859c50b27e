// SPDX-License-Identifier: Apache-2.0
/// The invariants tell-lost, session-ended and unreachable-under-load.
#include <functional>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

/// Discards the next `to_lose` tells.
class LosingSink final : public RemoteMessageSink {
public:
    LosingSink(int& to_lose, std::shared_ptr<RemoteMessageSink> next)
        : to_lose_(to_lose), next_(std::move(next)) {}
    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override {
        if (to_lose_ > 0)
            --to_lose_;
        else
            next_->deliver(target_path, manifest, payload, sender_path);
    }

private:
    int& to_lose_;
    std::shared_ptr<RemoteMessageSink> next_;
};

/// Two members without a resolver, and a session from node 0 to node 1.
class CheckedSessions : public testing::Test {
protected:
    CheckedSessions() : world(options()) {
        world.checker().expect_sessions();
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(30s));
        tell(1);
        world.run_for(1s);
    }
    WorldOptions options() {
        WorldOptions result{.seed = 3, .nodes = 2};
        result.log_level = LogLevel::Info;
        result.config.daemon.sbr.reset();
        result.make_sink = [this](std::size_t node) {
            return std::make_shared<LosingSink>(to_lose, world.checker().make_sink(node));
        };
        return result;
    }
    void tell(int count) {
        for (int i = 0; i < count; ++i) EXPECT_EQ(world.checker().tell(0, 1), TellResult::Queued);
    }
    void lose_first_of(int count) {
        to_lose = 1;
        tell(count);
    }
    Counter& unconfirmed() {
        return world[0].runtime->metrics().counter("transport.tells.dropped.unconfirmed");
    }

    static std::string violated_by(const std::function<void()>& action) {
        try {
            action();
        } catch (const Violation& violation) {
            return violation.invariant;
        }
        return {};
    }
    std::string violated_within(Duration time) {
        return violated_by([&] { world.run_for(time); });
    }
    std::string violated_at_rest() {
        return violated_by([&] { world.checker().at_rest(); });
    }
    std::string violated_by_partition(Duration length) {
        return violated_by([&] {
            world.partition({0});
            tell(10);
            world.run_for(length);
            world.heal();
            world.run_for(20s);
            world.checker().at_rest();
        });
    }

    int to_lose = 0;
    World world;
};

TEST_F(CheckedSessions, AnUnreportedGapIsALostTell) {
    lose_first_of(10);
    EXPECT_EQ(violated_within(4s), "tell-lost");
}

TEST_F(CheckedSessions, ALostLastTellIsFoundAtRest) {
    lose_first_of(1);
    EXPECT_EQ(violated_at_rest(), "tell-lost");
}

TEST_F(CheckedSessions, ASenderThatLeavesMustReportWhatIsMissing) {
    lose_first_of(1);
    world.leave(0);
    EXPECT_EQ(violated_within(30s), "tell-lost");
}

TEST_F(CheckedSessions, ASenderThatCrashesNeedNotReport) {
    tell(10);
    world.restart(0, 1s);
    EXPECT_EQ(violated_within(60s), "");
    EXPECT_EQ(violated_at_rest(), "");
}

TEST_F(CheckedSessions, ATellThatWaitsForAStoppedNodeIsNotLost) {
    EXPECT_EQ(world.checker().tell(0, world.add_node()), TellResult::Queued);
    EXPECT_EQ(violated_at_rest(), "");
}

TEST_F(CheckedSessions, AReportDoesNotExcuseAGapBetweenConnectedMembers) {
    unconfirmed().add();
    lose_first_of(10);
    EXPECT_EQ(violated_within(4s), "session-ended");
}

TEST_F(CheckedSessions, AReportDoesNotExcuseALostLastTellBetweenConnectedMembers) {
    unconfirmed().add();
    lose_first_of(1);
    EXPECT_EQ(violated_at_rest(), "session-ended");
}

TEST_F(CheckedSessions, ASessionOutlastsAShortPartition) {
    EXPECT_EQ(violated_by_partition(40s), "");
    EXPECT_EQ(unconfirmed().value(), 0U);
}

TEST_F(CheckedSessions, ALongPartitionMayEndASession) {
    EXPECT_EQ(violated_by_partition(70s), "");
    EXPECT_EQ(unconfirmed().value(), 10U);
}

/// Also shows that the checker understands the transport's log record.
TEST_F(CheckedSessions, ASessionMustNotTimeOutEarly) {
    RemoteAdapterConfig expected;
    expected.transport.session_timeout = 120s;
    world.checker().configure(0, expected);
    world.partition({0});
    tell(1);
    EXPECT_EQ(violated_within(70s), "session-ended");
}

TEST_F(CheckedSessions, AnUnreachableNodeIsAViolationWhenNoneIsExpected) {
    world.checker().expect_reachable(true);
    EXPECT_EQ(violated_within(10s), "");
    world[1].runtime->spend(10s);
    EXPECT_EQ(violated_within(10s), "unreachable-under-load");
}

} // namespace
} // namespace muster::sim::test
