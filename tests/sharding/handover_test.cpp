// SPDX-License-Identifier: Apache-2.0
/// Hand-overs on links with delay and a limited rate: how fast they are, and what passes beside them.
#include "entities/shards/protocol/handover_window.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using sharding::HandoverWindow;

/// The giver has all shards of all types, and leaves. It is the youngest member, so it renews its lease
/// through the lanes that carry its states.
class HandoverOnALink : public testing::Test {
protected:
    void form() {
        sim::WorldOptions options{.nodes = heirs + 1 + bystanders, .seed_nodes = 1};
        options.config.transport.priority_bytes_max = lane_bytes;
        options.config.transport.association_bytes_max = path_bytes;
        options.config.daemon.leave_timeout = leave_timeout;
        options.links.delay.min = options.links.delay.max = round_trip / 2;
        options.links.bytes_per_second = link_rate;
        options.network.window_bytes = std::size_t{64} << 20;
        options.network.hash_payloads = false;
        world.emplace(std::move(options));
        world->start_all();
        world->run_for(10s);
        arrived.resize(types);
        start_types(heirs);
        world->run_for(8s);
        for (std::size_t node = 0; node < heirs; ++node) start_types(node);
        world->run_for(2s);
        ASSERT_EQ(running_on_giver(), types * shards);
    }
    void start_types(std::size_t node) {
        for (std::size_t type = 0; type < types; ++type) {
            const auto begin = [this, node, type](const ShardStart& start) {
                if (node != heirs && start.state == state_of(start.shard)) ++arrived[type];
            };
            const ShardGroupOptions options{
                .name = "type " + std::to_string(type),
                .count = shards,
                .placement = heirs == 1 ? ShardPlacement::Sticky : ShardPlacement::Balanced,
                .weight = heirs > 1 && node == heirs ? ShardGroup::weight_max : 1};
            const ShardHost host{.begin = begin,
                                 .end = [this](std::size_t shard) { return state_of(shard); },
                                 .receive = [](std::size_t, std::string_view, const Delivery&) {}};
            groups.emplace_back(ShardGroup::start((*world)[node].daemon(), options, host).value());
        }
    }
    std::string state_of(std::size_t shard) const {
        return std::string(shard % 4 == 3 && has_empty_shards ? 0 : state_bytes, 's') + std::to_string(shard);
    }
    sim::World::Node& giver() { return (*world)[heirs]; }
    sim::World::Node& heir() { return (*world)[0]; }
    std::int64_t giver_metric(std::string_view name) {
        return giver().running() ? giver().runtime->metrics().value(name) : 0;
    }
    std::size_t running_on_giver() { return giver_metric("sharding.shards.running"); }
    bool is_complete() const { return std::ranges::min(arrived) == shards; }
    /// From then on the giver may stop at any time.
    bool is_nearly_complete() const { return std::ranges::min(arrived) >= shards * 3 / 4; }

    Duration time_until(const std::function<bool()>& done) {
        const Instant start = world->now();
        if (!world->run_until(done, 120s)) throw std::runtime_error{"timed out"};
        return world->now() - start;
    }
    /// Leaves, and returns the bytes of states per second.
    double rate_of_leave() {
        giver().daemon().leave();
        const std::chrono::duration<double> took = time_until([this] { return is_complete(); });
        return static_cast<double>(types * shards * state_bytes) / took.count();
    }
    /// Leaves, and meanwhile sends priority tells of `bytes` and watches to the heir, one at a time. Expects
    /// that all arrive and that the giver keeps its lease. Returns the longest time that one took.
    Duration longest_wait_beside_leave(std::size_t bytes) {
        bool has_arrived = false;
        const Registration handler =
            heir().daemon().receive("/user/probe", [&](const Delivery&) { has_arrived = true; }).value();
        const ActorAddress nobody = ActorAddress::of(heir().address, "/user/nobody").value();
        const OwnershipLease lease{giver().daemon()};
        const std::string payload(bytes, 'p');
        const Tell probe{.target_path = "/user/probe", .payload = payload_of(payload), .priority = true};

        Duration longest{};
        for (giver().daemon().leave(); !is_nearly_complete(); has_arrived = false) {
            EXPECT_TRUE(lease.is_valid());
            EXPECT_EQ(giver_metric("node.ownership.messages.dropped"), 0);
            EXPECT_EQ(giver_metric("sharding.offers.aborted"), 0);
            EXPECT_EQ(giver().daemon().tell(heir().address, probe), TellResult::Queued);
            std::optional<ActorFate> fate;
            const Registration watch = giver().daemon().watch(nobody, [&](ActorFate told) { fate = told; });
            longest =
                std::max(longest, time_until([&] { return has_arrived && fate == ActorFate::NoHandler; }));
            world->run_for(round_trip + 21ms); // until the probe is confirmed
        }
        return longest;
    }

    /// Sends priority tells to the heir until one is refused, and returns how many were accepted.
    std::size_t fill_priority_lane() {
        std::size_t tells = 0;
        while (giver().daemon().tell(heir().address, urgent) == TellResult::Queued) ++tells;
        return tells;
    }

    const std::string urgent_payload = std::string(3000, 'u');
    const Tell urgent{.target_path = "/user/urgent", .payload = payload_of(urgent_payload), .priority = true};

    Duration round_trip = 30ms;
    std::uint64_t link_rate = 125'000'000;
    std::size_t lane_bytes = TcpTransportOptions{}.priority_bytes_max;
    std::size_t path_bytes = TcpTransportOptions{}.association_bytes_max;
    std::optional<std::chrono::milliseconds> leave_timeout;
    std::size_t heirs = 1;
    std::size_t bystanders = 0;
    std::size_t types = 1;
    std::size_t shards = 64;
    std::size_t state_bytes = 1'000'000;
    bool has_empty_shards = false;

    std::vector<std::size_t> arrived; ///< intact states, by type
    std::optional<sim::World> world;
    std::vector<std::optional<ShardGroup>> groups; ///< those of the giver first
};

TEST_F(HandoverOnALink, MovesMoreThanTheLanePerRoundTrip) {
    form();
    EXPECT_GT(rate_of_leave(), 45e6);
}

TEST_F(HandoverOnALink, ALongPathNeedsNoLargerLane) {
    round_trip = 100ms;
    shards = 160;
    form();
    EXPECT_GT(rate_of_leave(), 30e6);
}

TEST_F(HandoverOnALink, ASmallLaneWaitsForNoDelayedAcknowledgement) {
    round_trip = 2ms;
    lane_bytes = path_bytes = std::size_t{32} << 10;
    shards = 4;
    form();
    EXPECT_GT(rate_of_leave(), 8e6);
}

TEST_F(HandoverOnALink, ManySmallShardsFillALongPathToo) {
    round_trip = 70ms;
    shards = 2000;
    state_bytes = 10'000;
    form();
    EXPECT_GT(rate_of_leave(), 6e6);
}

TEST_F(HandoverOnALink, EachHeirHasItsOwnWindow) {
    round_trip = 100ms;
    heirs = 4;
    shards = 120;
    form();
    EXPECT_GT(rate_of_leave(), 20e6);
}

TEST_F(HandoverOnALink, FillsASlowLinkWithTheStatesOfSeveralTypes) {
    link_rate = 1'250'000;
    types = 4;
    shards = 2;
    form();
    EXPECT_GT(rate_of_leave(), 0.9 * 1'250'000); // so hardly a byte is sent twice
}

TEST_F(HandoverOnALink, FillsALinkWhoseWindowIsSmallerThanASegment) {
    link_rate = 125'000;
    shards = 2;
    form();
    EXPECT_GT(rate_of_leave(), 0.9 * 125'000);
}

TEST_F(HandoverOnALink, LeasesAndWatchesWaitBrieflyOnASlowLink) {
    link_rate = 125'000;
    types = 6;
    shards = 8;
    state_bytes = 50'000;
    form();
    EXPECT_LT(longest_wait_beside_leave(8), 2 * HandoverWindow::queueing_max);
    time_until([this] { return is_complete(); });
}

TEST_F(HandoverOnALink, LeasesAndWatchesWaitBrieflyOnALongPathThatIsFull) {
    link_rate = 50'000'000;
    form();
    EXPECT_LT(longest_wait_beside_leave(8), 2 * HandoverWindow::queueing_max);
    time_until([this] { return is_complete(); });
}

TEST_F(HandoverOnALink, MayTakeAllOfARaisedLeaveTimeout) {
    leave_timeout = 100s;
    link_rate = 125'000;
    shards = 12;
    form();
    heir().daemon().leave(giver().address);
    EXPECT_GT(time_until([this] { return is_complete(); }), 95s);
}

TEST_F(HandoverOnALink, ShardsKeepRunningWhileOthersWaitForASlowLink) {
    link_rate = 1'250'000;
    state_bytes = 200'000;
    has_empty_shards = true; // after one of these, the next states seem small too
    form();
    giver().daemon().leave();
    std::size_t most_paused = 0;
    time_until([&] {
        most_paused = std::max(most_paused, shards - arrived[0] - running_on_giver());
        return is_nearly_complete();
    });
    EXPECT_LT(most_paused, 2 * sharding::limits::moves_at_once); // some are on the link
}

TEST_F(HandoverOnALink, ATypeThatIsDestroyedLeavesTheWindowToTheOthers) {
    types = 2;
    shards = 24;
    form();
    giver().daemon().leave();
    time_until([this] { return arrived[1] >= 4; });
    groups[0].reset();
    EXPECT_LT(time_until([this] { return arrived[1] == shards; }), 900ms);
}

TEST_F(HandoverOnALink, AllTypesNoticeAFrozenHeirWhileTheyWaitForTheWindow) {
    bystanders = 1; // the giver's lease needs contact with some member
    link_rate = 1'250'000;
    types = 12;
    shards = 1;
    form();
    giver().daemon().leave();
    world->run_for(1s);
    ASSERT_EQ(running_on_giver(), 0U);
    world->pause(0, 2s);
    EXPECT_LT(time_until([this] { return running_on_giver() == types; }), 1500ms);
    time_until([this] { return is_complete(); });
}

TEST_F(HandoverOnALink, NoticesAFrozenHeirBehindALargeWindow) {
    bystanders = 1; // as above
    form();
    giver().daemon().leave();
    time_until([this] { return arrived[0] >= shards / 3; });
    ASSERT_EQ(giver_metric("sharding.offers.aborted"), 0);
    world->pause(0, 2s);
    EXPECT_LT(time_until([this] { return giver_metric("sharding.offers.aborted") != 0; }), 1500ms);
    time_until([this] { return is_complete(); });
}

class HandoverOfSeveralTypes : public HandoverOnALink, public testing::WithParamInterface<std::size_t> {
protected:
    HandoverOfSeveralTypes() {
        lane_bytes = GetParam() << 10U;
        types = 6;
        shards = 24;
        state_bytes = lane_bytes / 5;
    }
};

TEST_P(HandoverOfSeveralTypes, LeavesAnEighthOfTheLaneToLeasesAndOtherTells) {
    form();
    const std::size_t header_bytes = 128;
    longest_wait_beside_leave(lane_bytes / 8 - header_bytes);
    time_until([this] { return is_complete(); });
}

TEST_P(HandoverOfSeveralTypes, PriorityTellsGetFullAtTheSameLimitAsWithoutIt) {
    form();
    const Registration handler = heir().daemon().receive("/user/urgent", [](const Delivery&) {}).value();
    const std::size_t alone = fill_priority_lane();
    EXPECT_LE(alone, lane_bytes / urgent_payload.size());
    EXPECT_GE(alone, lane_bytes / (urgent_payload.size() + 64));
    world->run_for(2s);

    giver().daemon().leave();
    time_until([this] { return arrived[0] >= shards / 2; });
    const std::size_t beside = fill_priority_lane();
    EXPECT_LE(beside, alone + 1); // a lease renewal may be under way either time
    EXPECT_GE(beside, alone - 1);
    time_until([this] { return is_complete(); });
}

TEST_F(HandoverOnALink, GoesOnWhilePriorityTellsKeepTheirQueueFull) {
    lane_bytes = std::size_t{128} << 10;
    shards = 8;
    state_bytes = 200'000;
    form();
    const Registration handler = heir().daemon().receive("/user/urgent", [](const Delivery&) {}).value();
    giver().daemon().leave();
    world->run_until([this] { return running_on_giver() < shards; }, 10s);
    const Instant deadline = world->now() + 50 * round_trip;
    time_until([&] {
        fill_priority_lane();
        return is_nearly_complete() || world->now() > deadline;
    });
    EXPECT_TRUE(is_nearly_complete());
}

TEST_P(HandoverOfSeveralTypes, StarvesNoType) {
    path_bytes = lane_bytes; // the types compete for a window that cannot grow
    form();
    giver().daemon().leave();
    EXPECT_LT(time_until([this] { return std::ranges::max(arrived) == shards; }), 60 * round_trip);
    EXPECT_GE(std::ranges::min(arrived), shards * 2 / 3);
}

INSTANTIATE_TEST_SUITE_P(LaneKibibytes, HandoverOfSeveralTypes, testing::Values(64, 1024, 2048));

/// One sender that always has states, on a path with an unlimited queue.
class HandoverWindowOnAPath : public testing::Test {
protected:
    /// Returns the window after `time` on such a path.
    double window_after(Duration time, Duration round_trip, std::int64_t bytes_per_second) {
        for (const Instant end = now_ + time; now_ < end; acknowledgements_.pop_front()) {
            while (const std::size_t bytes = sender_.request()) {
                written_ += bytes;
                sender_.on_written(written_, now_);
                busy_until_ = std::max(busy_until_, now_) +
                              Duration{1s} * static_cast<std::int64_t>(bytes) / bytes_per_second;
                acknowledgements_.emplace_back(busy_until_ + round_trip, written_);
            }
            now_ = std::max(now_, acknowledgements_.front().first);
            sender_.on_progress(acknowledgements_.front().second, written_, now_);
        }
        return static_cast<double>(sender_.window_bytes());
    }

private:
    HandoverWindow::Sender sender_{std::make_shared<HandoverWindow>(1U << 20U, 8U << 20U), [] {}};
    Instant now_{};
    Instant busy_until_{};
    std::uint64_t written_ = 0;
    std::deque<std::pair<Instant, std::uint64_t>> acknowledgements_;
};

TEST_F(HandoverWindowOnAPath, FollowsTheRateDownAndUp) {
    EXPECT_GT(window_after(200ms, 30ms, 100'000'000), 850'000);
    EXPECT_NEAR(window_after(5s, 30ms, 500'000), 115'000, 30'000);
    EXPECT_GT(window_after(500ms, 30ms, 100'000'000), 850'000);
}

TEST_F(HandoverWindowOnAPath, StaysWithinTheLaneOnAShortPath) {
    EXPECT_LT(window_after(1s, 200us, 125'000'000), 1U << 20U);
}

TEST_F(HandoverWindowOnAPath, AddsOneRoundTripToFillALongPath) {
    EXPECT_NEAR(window_after(2s, 30ms, 50'000'000), 3'000'000, 200'000);
}

TEST_F(HandoverWindowOnAPath, AddsAtMostFiftyMillisecondsToFillALongerPath) {
    EXPECT_NEAR(window_after(5s, 150ms, 12'500'000), 2'500'000, 200'000);
}

TEST_F(HandoverWindowOnAPath, LeavesAnEighthOfTheQueueOnAnyPath) {
    const double window = window_after(5s, 100ms, 125'000'000);
    EXPECT_GT(window, 6U << 20U);
    EXPECT_LT(window, 7U << 20U);
}

TEST_F(HandoverWindowOnAPath, RecoversFromADelayThatItDoesNotCause) {
    window_after(1s, 2ms, 100'000'000);
    EXPECT_GT(window_after(10s, 400ms, 100'000'000), 850'000);
}

} // namespace
} // namespace muster::test
