// SPDX-License-Identifier: Apache-2.0
/// Topics, fail_fast and watches beside a data center whose monitored members are unreachable.
#include "../support/short_times.hpp"
#include <gtest/gtest.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>

namespace muster::test::site_cut {
namespace {

using namespace std::chrono_literals;

struct Program {
    explicit Program(Node& node) : topics(Topics::start(node).value()) {
        node.receive("/user/echo", [](const Delivery& ask) { static_cast<void>(ask.reply(text("here"))); })
            .value()
            .detach();
        feed = topics.subscribe("feed", [this](const Delivery&) { ++heard; }).value();
    }
    Topics topics;
    Registration feed;
    int heard = 0;
};

/// The parameter is cross-dc-connections. The east has two nodes, and the west two more than are monitored.
class BesideAnUnreachableSite : public testing::TestWithParam<std::size_t> {
protected:
    static constexpr std::size_t bystander = 0;
    static constexpr std::size_t caller = 1;
    static constexpr Topics::WaitOptions skip{.skip_unreachable = true};

    static sim::WorldOptions options() {
        sim::WorldOptions made{
            .nodes = GetParam() + 4, .application = sim::each_runs<Program>(), .check = false};
        made.links.delay.min = made.links.delay.max = 20ms;
        made.config = without_early_verdicts(); // so that frozen members stay
        made.config.daemon.sbr->stable_after = 10min;
        made.config.daemon.cluster.multi_dc.cross_dc_connections = GetParam();
        made.configure = [](std::size_t node, RemoteAdapterConfig& config) {
            config.daemon.cluster.multi_dc.self_data_center = node <= caller ? "east" : "west";
        };
        return made;
    }
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(120s));
        world.run_for(5s);
        const std::vector<UniqueAddress> oldest = world[bystander].daemon().monitored();
        for (std::size_t node = caller + 1; node < world.size(); ++node) {
            const UniqueAddress member = world[node].daemon().unique_address();
            (std::ranges::count(oldest, member) != 0 ? monitored : others).insert(node);
            world[caller]
                .daemon()
                .watch_node(
                    member, [this, node](NodeFate) { reported.insert(node); }, 0ms)
                .detach();
        }
        ASSERT_EQ(others.size(), 2U);
    }
    Topics& topics() { return world[caller].program<Program>().topics; }
    void ask(std::size_t node, Duration wait) {
        answer.reset();
        world[caller].daemon().async_ask(
            world[node].node->actor("/user/echo"), {}, 50s, {.fail_fast = true},
            [this](const result<Answer>& got) { answer = got ? Errc{} : got.error().code; });
        world.run_for(wait);
    }
    void publish(int count) {
        if (count == 0) return;
        topics().async_publish("feed", text(body), skip,
                               [this, count](const result<void>&) { publish(count - 1); });
    }
    void freeze_monitored() {
        for (const std::size_t node : monitored) world.pause(node, 5min);
        world.run_for(40s);
    }

    const std::string body = std::string(100'000, 'x');
    std::set<std::size_t> monitored;
    std::set<std::size_t> others;
    std::set<std::size_t> reported; ///< by watches
    std::optional<Errc> answer;
    sim::World world{options()};
};

TEST_P(BesideAnUnreachableSite, ACutEndsEveryWaitForItsMembersAndAccusesNoFurtherOne) {
    world.partition({bystander, caller});
    publish(200);
    std::optional<bool> is_subscribed;
    const Registration news = topics().subscribe("news", [](const Delivery&) {}).value();
    topics().async_subscribed("news", 50s, skip,
                              [&](const result<void>& known) { is_subscribed = known.has_value(); });
    const std::size_t far = *others.begin();
    ask(far, 30s);

    EXPECT_EQ(answer, Errc::reset);
    EXPECT_EQ(is_subscribed, true);
    EXPECT_EQ(world[bystander].program<Program>().heard, 200);
    EXPECT_EQ(reported.size(), monitored.size() + others.size());
    EXPECT_EQ(world[caller].snapshot().state->unreachable_addresses().size(), monitored.size());
    ask(far, 1ms);
    EXPECT_EQ(answer, Errc::unreachable);

    world.heal();
    ASSERT_TRUE(world.run_until_agreed(60s));
    ask(far, 10s);
    EXPECT_EQ(answer, Errc{});
    EXPECT_EQ(world.running().size(), world.size());
}

TEST_P(BesideAnUnreachableSite, AMemberThatAnswersNeverCountsAsUnreachable) {
    freeze_monitored();
    world.pause(caller, 20s);
    world.run_for(30s);
    publish(200);
    world.run_for(20s);
    EXPECT_EQ(reported, monitored);
    for (const std::size_t node : others) {
        EXPECT_EQ(world[node].program<Program>().heard, 200);
        ask(node, 1s);
        EXPECT_EQ(answer, Errc{});
    }
}

TEST_P(BesideAnUnreachableSite, AMemberCountsOnlyWhileItIsSilent) {
    freeze_monitored();
    const std::size_t far = *others.begin();
    world.pause(far, 25s);
    ask(far, 20s);
    EXPECT_EQ(answer, Errc::reset);
    EXPECT_FALSE(reported.contains(*others.rbegin()));
    world.run_for(6s);
    ask(far, 1s);
    EXPECT_EQ(answer, Errc{});
}

INSTANTIATE_TEST_SUITE_P(Monitored, BesideAnUnreachableSite, testing::Values(1U, 5U));

} // namespace
} // namespace muster::test::site_cut
