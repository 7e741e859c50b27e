// SPDX-License-Identifier: Apache-2.0
/// Two nodes that hold each other's lanes (failures.md).
#include "../support/io_loops_switch.hpp"
#include "lane_holds.hpp"
#include "node_pair.hpp"
#include "wire/service_path.hpp"
#include <boost/json/parse.hpp>

namespace muster::test {
namespace {

struct LaneHolder final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> batch) override {
        if (holds) hold = (*batch.front().gate)->hold();
    }
    bool holds = true;
    std::shared_ptr<void> hold;
};

/// The parameter is the number of I/O loops.
class LaneDeadlocks : public NodePair, public testing::WithParamInterface<std::size_t> {
protected:
    void SetUp() override {
        for (std::size_t i = 0; i < 2; ++i) world.add_host();
        for (std::size_t i = 0; i < 2; ++i) {
            RemoteAdapterConfig config = world.config(i);
            config.daemon.sbr.reset();
            config.transport.io_loops = GetParam();
            small_queues(config);
            world.start(i, config, sinks.emplace_back(std::make_shared<LaneHolder>()));
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    void fill_queue_of(std::size_t from) {
        const std::string payload(kib, 'x');
        while (node(from).tell(worker(1 - from), text(payload)) == TellResult::Queued) {
        }
    }
    void fill_both_and_run(Duration time) {
        fill_queue_of(0);
        fill_queue_of(1);
        world.network.run_for(time);
    }
    std::ptrdiff_t warnings(std::size_t at) {
        return std::ranges::count(world[at].log->records(), std::string_view{"transport.lane.deadlock"},
                                  &LogRecord::code);
    }
    /// The peers that `muster status` names for this node.
    std::string deadlocked_peers(std::size_t at) {
        std::string json;
        node(at).async_ask(world[at].address(), {.target_path = activity_path}, 1s,
                           [&](const result<Answer>& reply) { json = reply.value().payload.text(); });
        world.network.run_for(10ms);
        std::string peers;
        const boost::json::value report = boost::json::parse(json);
        for (const boost::json::value& problem : report.at("problems").as_array())
            if (problem.at("cause") == "Likely deadlock") peers += problem.at("name").as_string().c_str();
        return peers;
    }

    std::vector<std::shared_ptr<LaneHolder>> sinks;
};

TEST_P(LaneDeadlocks, BothNodesNameItUntilItEnds) {
    fill_both_and_run(8s);
    EXPECT_EQ(warnings(0) + warnings(1), 0);
    world.network.run_for(5s);
    for (std::size_t i = 0; i < 2; ++i) {
        EXPECT_EQ(warnings(i), 1);
        EXPECT_EQ(deadlocked_peers(i), world.address_of(1 - i).to_string());
    }
    world.network.run_for(60s);
    EXPECT_EQ(warnings(0), 2);

    sinks[0]->holds = false;
    sinks[0]->hold.reset();
    world.network.run_for(5s);
    EXPECT_EQ(deadlocked_peers(0) + deadlocked_peers(1), "");
}

TEST_P(LaneDeadlocks, ProgressInOneDirectionIsNoDeadlock) {
    for (int round = 0; round < 6; ++round) {
        fill_both_and_run(7s);
        sinks[0]->hold.reset();
    }
    EXPECT_EQ(warnings(0), 0);
    // An I/O loop confirms whole batches, so its peer does not see single tells advance.
    if (GetParam() + forced_io_loops() != 0) return;
    EXPECT_EQ(warnings(1), 0);
}

TEST_P(LaneDeadlocks, AHeldLaneOrAFullQueueAloneIsNoDeadlock) {
    fill_queue_of(0);
    tell(1, 0, 1);
    world.network.run_for(20s);
    EXPECT_EQ(warnings(0) + warnings(1), 0);
}

TEST_P(LaneDeadlocks, APeerThatDoesNotRespondIsNoDeadlock) {
    fill_both_and_run(1s);
    cut(0, 1);
    world.network.run_for(20s);
    EXPECT_EQ(warnings(0) + warnings(1), 0);
}

TEST_P(LaneDeadlocks, SlowMailboxesAreNoDeadlockUntilTheyStop) {
    const MailboxOptions options{.executor = context->get_executor(), .tells_max = 100};
    const auto holds = use_up_held_paths(world.network, node(1), node(0));
    int handled = 0;
    const auto slow = [&](const Delivery&) {
        if (++handled < 30) fill_both_and_run(1s); // the nodes go on, as beside another thread
        if (handled != 30) return;
        EXPECT_EQ(warnings(0), 0);
        world.network.run_for(15s);
        EXPECT_EQ(warnings(0), 1);
    };
    const Registration handler = node(0).receive(path, slow, options).value();
    fill_both_and_run(1s);
    poll();
    EXPECT_GT(handled, 30);
}

INSTANTIATE_TEST_SUITE_P(IoLoops, LaneDeadlocks, testing::Values(0, 2));

} // namespace
} // namespace muster::test
